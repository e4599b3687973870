//! Applies the commands for leases.

use quorate_proto::etcdserverpb::{LeaseCheckpointRequest, LeaseGrantRequest};
use quorate_storage::backend::BackendError;

use super::{
    etcd_mode::EtcdSettings,
    memory_limit::MemoryLimit,
    outcome::{Applied, Effect},
    reply::Reply,
    shared_state::SharedState,
};
use crate::{
    lease::LEASE_TTL_SECS_MAX,
    mvcc::{WriteTxn, WriterDisk},
    refusal::{MemoryRefusal, Refusal},
};

/// For at most this many keys of a revoked lease, apply asserts that they belong to it. Each check
/// reads the disk while all other writes wait.
const CHECKED_KEYS_MAX: usize = 10_000;

/// Adds a lease. Outside etcd mode, the proposing member has already checked its TTL.
pub(super) fn grant(
    state: &SharedState,
    settings: EtcdSettings,
    request: &LeaseGrantRequest,
    limit: MemoryLimit,
) -> Applied {
    let id = request.id;
    let mut ttl_secs = request.ttl;
    if state.etcd_mode().checks_ttl_when_applied {
        if ttl_secs > LEASE_TTL_SECS_MAX {
            return Applied::refused(Refusal::LeaseTtlTooLarge);
        }
        ttl_secs = ttl_secs.max(settings.lease_ttl_secs_min);
    }
    let mut lessor = state.lessor.write();
    if lessor.get(id).is_none() && limit.is_exceeded_by_leases(&lessor) {
        return Applied::refused(MemoryRefusal::Leases.into());
    }
    let is_new = lessor.grant(id, ttl_secs, &state.generation());
    if !is_new {
        return Applied::refused(Refusal::LeaseExists);
    }
    let revision = state.store.current_revision();
    Applied::done(
        Reply::LeaseGranted {
            revision,
            id,
            ttl_secs,
        },
        vec![Effect::LeaseGranted { id, ttl_secs }],
    )
}

/// Stores the remaining times that the leader has counted.
pub(super) fn checkpoint(state: &SharedState, request: &LeaseCheckpointRequest) -> Applied {
    let mut lessor = state.lessor.write();
    let generation = state.generation();
    let mut effects = Vec::with_capacity(request.checkpoints.len());
    for checkpoint in &request.checkpoints {
        lessor.checkpoint(checkpoint.id, checkpoint.remaining_ttl, &generation);
        effects.push(Effect::LeaseCheckpointed {
            id: checkpoint.id,
            remaining_secs: checkpoint.remaining_ttl,
        });
    }
    Applied::done(Reply::Done, effects)
}

/// Deletes a lease and all its keys, in key order and in one revision.
pub(super) fn revoke(
    state: &SharedState,
    disk: &mut WriterDisk,
    id: i64,
) -> Result<Applied, BackendError> {
    let mut lessor = state.lessor.write();
    let mut txn = WriteTxn::begin(&state.store, disk);
    let Some(keys) = lessor.remove(id, txn.generation()) else {
        return Ok(Applied::refused(Refusal::LeaseNotFound));
    };
    for key in keys.iter().take(CHECKED_KEYS_MAX) {
        assert!(
            txn.get(&key)?
                .is_some_and(|found| found.version.lease == id),
            "an attached key exists and names its lease"
        );
    }
    txn.delete_keys(&keys);
    let changes = txn.end();
    let reply = Reply::LeaseRevoked {
        revision: state.store.current_revision(),
        keys,
    };
    Ok(Applied {
        changes,
        ..Applied::done(reply, vec![Effect::LeaseRevoked { id }])
    })
}
