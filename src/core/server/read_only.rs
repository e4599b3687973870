//! A member that only reads a state: it has no consensus, no apply thread and no background jobs.
//!
//! It counts as the leader of a cluster of one, so its reads are linearizable. Nothing expires or is
//! compacted. A proposal would never be answered, so the caller must refuse all writes.

use std::{sync::Arc, time::Duration};

use parking_lot::RwLock;
use quorate_config::ServerConfig;
use quorate_peer::NoPeers;
use quorate_raft::{Role, Status};
use quorate_runtime::clock::Clock;
use quorate_security::users::Authenticator;
use quorate_state::{
    apply::SharedState,
    membership::{Member, Membership, cluster_id},
    mvcc::StoredRevisions,
};
use quorate_storage::backend::{BackendError, Generation};

use super::{
    admission::parts::AdmissionParts,
    apply::apply_progress::ApplyProgress,
    cluster_clock::ClusterClock,
    consensus::node_handle::NodeHandle,
    disk::{flush_signal::FlushSignal, parts::DiskParts, sweep_progress::SweepProgress},
    handle::{Identity, QuorumParts, ServerHandle, ServerParts},
    leases::clock::LeaseClock,
    metrics::Metrics,
};

/// The only term of such a member.
const TERM: u64 = 1;

impl ServerHandle {
    /// Returns a member that reads `state`, which must have no changes in memory. In that state's
    /// list of members, `own` replaces all others and their alarms.
    ///
    /// # Errors
    /// If the state file cannot be read.
    pub fn read_only(
        mut state: SharedState,
        own: Member,
        config: ServerConfig,
        auth: Authenticator,
        metrics: Arc<Metrics>,
    ) -> Result<Self, BackendError> {
        let identity = Identity {
            cluster_id: cluster_id(vec![own.id]),
            member_id: own.id,
        };
        let mut members = Membership::default();
        members.set(own, &Generation::default());
        state.members = Arc::new(RwLock::new(members));
        state.alarms = Arc::default();

        let progress = ApplyProgress::default();
        progress.advance(0, TERM);
        let clock = Clock::System;
        let leases = LeaseClock::new(Arc::clone(&state.lessor), Duration::ZERO, clock.now());
        leases.leadership(TERM, true);
        leases.applied(TERM, &[], clock.now());
        Ok(Self::new(ServerParts {
            cluster_clock: Arc::new(ClusterClock::new(clock.clone(), state.clone())),
            identity,
            node: sole_leader(identity.member_id),
            progress: Arc::new(progress),
            leases: Arc::new(leases),
            auth: Arc::new(auth),
            transport: Arc::new(NoPeers),
            admission: AdmissionParts::without_consensus(config.memory_shares(), &config),
            disk: disk_parts(&state, &config)?,
            quorum: QuorumParts::default(),
            // The request that has found the damage reports it, and there is nothing to stop.
            on_fault: Arc::new(drop),
            state,
            config,
            metrics,
            clock,
        }))
    }
}

fn sole_leader(id: u64) -> NodeHandle {
    let status = Status {
        term: TERM,
        leader: id,
        role: Role::Leader,
        decides_alone: true,
        ..Status::default()
    };
    let node = NodeHandle::disconnected();
    node.published.update(&status, true);
    node
}

fn disk_parts(state: &SharedState, config: &ServerConfig) -> Result<DiskParts, BackendError> {
    let durable = Arc::clone(&state.store.backend().state().durable);
    let StoredRevisions { compact, swept, .. } = StoredRevisions::read(durable.read()?.as_ref())?;
    let sweep = Arc::new(SweepProgress::new(compact, swept));
    let (flush, _) = FlushSignal::new(config.warning_apply_duration);
    flush.set_disk_sizes(durable.sizes()?);
    Ok(DiskParts::new(flush, sweep).0)
}
