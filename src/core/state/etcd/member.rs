//! Makes the state of a member in etcd mode from etcd's database.

use std::sync::Arc;

use quorate_raft::{AppliedState, LogPoint};
use quorate_storage::{
    backend::{Backend, Durable, Table, table::meta},
    bbolt::{Database, ReadAt},
};

use super::{
    error::{EtcdFileError, Result},
    extensions::Extensions,
    import::{import, records_hash},
    inspect::is_unused,
};
use crate::{
    apply::{Applier, SharedState, encode_applied},
    membership::Membership,
    mvcc::Flush,
};

/// Fills an empty store with a database, whose cluster has these `members` at position `at` of the
/// log. `progress` is called with the bytes that are converted.
///
/// # Errors
/// The database is damaged, or the store cannot be written or has another hash afterwards.
pub fn import_member(
    file: &Database<impl ReadAt>,
    (members, at): (&Membership, LogPoint),
    store: &Arc<dyn Durable>,
    progress: &mut dyn FnMut(u64),
) -> Result<()> {
    // A member that was killed during its first start may lack buckets.
    let expected = if is_unused(file)? {
        0
    } else {
        import(file, store.as_ref(), progress)?
    };
    Extensions::read(file)?.add_to(store)?;
    begin_etcd_mode(members, at, store)?;
    let found = records_hash(store.read()?.as_ref())?;
    if found == expected {
        Ok(())
    } else {
        Err(EtcdFileError::OtherHash { found, expected })
    }
}

/// Puts an imported store into etcd mode, with these members at position `at` of the log.
///
/// # Errors
/// If the store cannot be read or written.
pub fn begin_etcd_mode(
    members: &Membership,
    LogPoint { index, term }: LogPoint,
    store: &Arc<dyn Durable>,
) -> Result<()> {
    let applied = encode_applied(&AppliedState {
        index,
        term,
        configuration: members.configuration(),
        ..AppliedState::default()
    });
    store.commit(&mut |batch| batch.put(Table::Meta, meta::APPLIED, &applied))?;
    let state = SharedState::load(Arc::new(Backend::open(Arc::clone(store))?))?;
    state.enter_etcd_mode(members);
    let closed = Applier::open(state)?
        .close_generation()
        .expect("no generation was closed before");
    Ok(Flush::new(closed.state, closed.generation, None)?.commit()?)
}
