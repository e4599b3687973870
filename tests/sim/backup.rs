//! Takes a backup of a simulated member in etcd's format, restores it, and compares both.

use std::{error::Error, sync::Arc};

use quorate_state::{
    apply::SharedState,
    etcd::{export, import},
    mvcc::hash_kv,
};
use quorate_storage::{
    backend::{Backend, Durable},
    bbolt::{Database, measure, write},
};
use quorate_testing::MemoryStore;

/// Checks that a restored backup of this state has the same history, leases and revision of users.
pub(crate) fn check_backup(state: Arc<dyn Durable>) -> Result<(), Box<dyn Error>> {
    let disk = state.read()?;
    let mut file = Vec::new();
    let bytes = measure(|file| export(disk.as_ref(), file))?;
    write(&mut file, bytes, |file| export(disk.as_ref(), file))?;
    let restored = Arc::new(MemoryStore::default());
    import(
        &Database::open(file.as_slice())?,
        restored.as_ref(),
        &mut |_| {},
    )?;
    let before = summary(state)?;
    let after = summary(restored)?;
    if before == after {
        Ok(())
    } else {
        Err(format!("{before} is restored as {after}").into())
    }
}

fn summary(state: Arc<dyn Durable>) -> Result<String, Box<dyn Error>> {
    let state = SharedState::load(Arc::new(Backend::open(state)?))?;
    let leases: Vec<_> = state
        .lessor
        .read()
        .iter()
        .map(|(id, lease)| (id, lease.seconds_left(), lease.keys()))
        .collect();
    Ok(format!(
        "{:?}",
        (hash_kv(&state.store, 0)?, leases, state.auth.revision())
    ))
}
