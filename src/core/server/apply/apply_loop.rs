//! The apply thread: applies committed entries in batches and delivers the outcomes to waiting
//! requests. The only member of a cluster applies single entries on the raft thread: see
//! [`SharedApplyLoop`].

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use parking_lot::{Mutex, RwLock};
use quorate_raft::{Committed, EntryKind};
use quorate_state::{
    apply::{Applied, Applier, Effect, Fault, Reads},
    membership::Membership,
    mvcc::StoredRevisions,
};
use quorate_storage::backend::{Backend, Durable};
use tokio::sync::mpsc::{UnboundedReceiver, unbounded_channel};

use super::apply_progress::ApplyProgress;
use crate::{
    runtime::clock::Clock,
    server::{
        admission::response_budget::ResponseBudget,
        consensus::{
            node_handle::NodeHandle,
            pending_requests::{Delivery, PendingRequests},
            tasks::{ApplyTask, Progress},
        },
        corruption::compact_hashes::CompactHashes,
        disk::{flusher::FlushSignal, sweep_progress::SweepProgress},
        leases::clock::LeaseClock,
        metrics::{AppliedCounts, Metrics},
        watch::watch_loop::WatchHandle,
    },
};

/// Memory for changes that are not on disk yet. Above it, apply waits for the flusher.
const OVERLAY_BYTES_MAX: usize = 512 * 1024 * 1024;

/// Longest time to apply a batch before its outcomes are delivered. So early entries of a large
/// batch do not wait for the later ones.
const BATCH_TIME_MAX: Duration = Duration::from_millis(20);

/// Installs the received snapshot of this index and opens it.
pub(crate) type InstallReceived = Box<dyn Fn(u64) -> Result<Arc<dyn Durable>, String> + Send>;

/// The parts of the apply thread.
pub struct ApplyLoop {
    /// Each task with the time at which it was queued. Unlike crossbeam's channel, this one does
    /// not spin before it sleeps.
    pub tasks: UnboundedReceiver<(Instant, ApplyTask)>,
    /// Shared with the flusher, which locks it while it closes a generation.
    pub applier: Arc<Mutex<Applier>>,
    pub backend: Arc<Backend>,
    pub node: NodeHandle,
    pub pending_requests: Arc<PendingRequests>,
    pub response_budget: Arc<ResponseBudget>,
    pub progress: Arc<ApplyProgress>,
    pub leases: Arc<LeaseClock>,
    pub flush: FlushSignal,
    pub sweep: Arc<SweepProgress>,
    pub watch: WatchHandle,
    pub compact_hashes: Arc<CompactHashes>,
    pub metrics: Arc<Metrics>,
    pub install_received: InstallReceived,
    pub member_id: u64,
    pub members: Arc<RwLock<Membership>>,
    pub on_members_changed: Box<dyn Fn() + Send>,
    pub clock: Clock,
    /// The last known leader; 0 before the first one.
    pub known_leader: u64,
    /// The leader at present; 0 while there is none.
    pub leader: u64,
}

/// The apply loop of a running member, which two threads may use in turn.
pub(crate) struct SharedApplyLoop {
    /// `None` after a fault, so that nothing more is applied.
    apply: Mutex<Option<ApplyLoop>>,
    on_fault: Box<dyn Fn(Fault) + Send + Sync>,
}

impl SharedApplyLoop {
    /// Returns the loop, and the work of the apply thread. That ends after the node loop.
    pub(crate) fn new(
        mut apply: ApplyLoop,
        on_fault: impl Fn(Fault) + Send + Sync + 'static,
    ) -> (Arc<Self>, impl FnOnce()) {
        let mut tasks = std::mem::replace(&mut apply.tasks, unbounded_channel().1);
        let shared = Arc::new(Self {
            apply: Mutex::new(Some(apply)),
            on_fault: Box::new(on_fault),
        });
        (Arc::clone(&shared), move || {
            while let Some(task) = tasks.blocking_recv() {
                shared.run(&mut shared.apply.lock(), |apply| apply.take(task));
            }
        })
    }

    /// Applies a proposal on the calling thread if no task comes before it. Returns whether it did.
    ///
    /// For a single client, waking the apply thread would be a fifth of the CPU time of a put.
    pub(crate) fn try_apply(&self, entry: &Committed) -> bool {
        // Within one term, the only member has no other tasks than entries.
        let is_next = |apply: &ApplyLoop| {
            (apply.progress.index() + 1, apply.progress.term()) == (entry.index, entry.term)
        };
        let idle = self.apply.try_lock().filter(|apply| {
            entry.kind == EntryKind::Proposal && apply.as_ref().is_some_and(is_next)
        });
        idle.map(|mut apply| {
            self.run(&mut apply, |apply| {
                apply.entries(std::slice::from_ref(entry), apply.clock.now())
            })
        })
        .is_some()
    }

    fn run(
        &self,
        slot: &mut Option<ApplyLoop>,
        work: impl FnOnce(&mut ApplyLoop) -> Result<(), Fault>,
    ) {
        *slot = slot.take().and_then(|mut apply| {
            work(&mut apply)
                .map(|()| apply)
                .map_err(&self.on_fault)
                .ok()
        });
    }
}

impl ApplyLoop {
    /// Does the next task, if there is one. Returns whether it installed a snapshot.
    ///
    /// # Errors
    /// The [`Fault`] for which the member must stop.
    pub fn step(&mut self) -> Result<bool, Fault> {
        // A closed queue has no more tasks.
        let Ok(task) = self.tasks.try_recv() else {
            return Ok(false);
        };
        let installs = matches!(task.1, ApplyTask::InstallSnapshot { .. });
        self.take(task)?;
        Ok(installs)
    }

    /// Whether a task waits.
    pub fn has_work(&self) -> bool {
        !self.tasks.is_empty()
    }

    fn take(&mut self, (queued, task): (Instant, ApplyTask)) -> Result<(), Fault> {
        match task {
            ApplyTask::Entries(entries) => self.entries(&entries, queued),
            ApplyTask::Leadership {
                term,
                leader,
                is_self,
            } => {
                // A leader that returns after it was lost counts too. Source: etcd 3.7,
                // `server/etcdserver/raft.go`.
                if std::mem::replace(&mut self.leader, leader) != leader && leader != 0 {
                    self.metrics.leader_changes_seen.inc();
                }
                if leader != 0 && leader != self.known_leader {
                    self.pending_requests.leader_changed();
                    if std::mem::replace(&mut self.known_leader, leader) != 0
                        && self.members.read().is_etcd_mode()
                    {
                        self.pending_requests.expire_early(self.clock.now());
                    }
                }
                self.leases.leadership(term, is_self);
                Ok(())
            }
            ApplyTask::InstallSnapshot { index, .. } => self.install(index),
        }
    }

    fn entries(&self, mut entries: &[Committed], committed: Instant) -> Result<(), Fault> {
        while !entries.is_empty() {
            entries = &entries[self.batch(entries, committed)?..];
        }
        Ok(())
    }

    /// Applies entries until the time limit, at least one. Returns how many.
    fn batch(&self, entries: &[Committed], committed: Instant) -> Result<usize, Fault> {
        let started = self.clock.now();
        let mut outcomes = Vec::with_capacity(entries.len());
        let mut changes = Vec::new();
        let mut effects = Vec::new();
        let mut counts = AppliedCounts::default();
        let mut applied = 0;
        let mut applier = self.applier.lock();
        let mut now = self.clock.now();
        while applied < entries.len() && (applied == 0 || now - started < BATCH_TIME_MAX) {
            let entry = &entries[applied];
            applied += 1;
            let reads = |id| {
                if self.pending_requests.has(id) {
                    Reads::within(self.response_budget.effort_for_write())
                } else {
                    Reads::NONE
                }
            };
            let Applied {
                id,
                operation,
                outcome,
                read_bytes,
                changes: changed,
                effects: caused,
            } = applier.apply(entry, reads)?;
            let began = std::mem::replace(&mut now, self.clock.now());
            if let Some(operation) = operation {
                self.record_duration(entry, operation, outcome.is_ok(), now - began);
            }
            counts.outcome(&outcome);
            if id != 0 {
                let charge = (read_bytes > 0).then(|| self.response_budget.charge(read_bytes));
                outcomes.push((
                    id,
                    Delivery {
                        outcome: Ok(outcome),
                        charge,
                        times: Some([committed, began, now]),
                    },
                ));
            }
            changes.extend(changed);
            effects.extend(caused);
        }
        applier.end_batch();
        let bytes = self.backend.state().active.bytes();
        self.flush
            .request_if_full(bytes, self.backend.state().active.len());
        drop(applier);
        let last = &entries[applied - 1];
        self.progress.set_role(&self.members.read(), self.member_id);
        self.progress.advance(last.index, last.term);
        counts.add_to(&self.metrics, &changes, &effects);
        if !changes.is_empty() && self.watch.active() {
            self.watch
                .publish(changes.into_iter().map(Arc::new).collect());
        }
        self.leases.applied(last.term, &effects, self.clock.now());
        self.effects(&effects);
        self.pending_requests.deliver(outcomes.into_iter());
        self.node.progress(Progress::Applied(last.index));
        self.wait_for_flusher(bytes);
        Ok(applied)
    }

    /// Counts the time that an entry took to apply, and logs it if it was too long.
    fn record_duration(
        &self,
        entry: &Committed,
        operation: &'static str,
        succeeded: bool,
        took: Duration,
    ) {
        self.metrics.applied(operation, succeeded, took);
        let expected = self.flush.slow_apply();
        if took > expected {
            self.metrics.slow_apply.inc();
            let index = entry.index;
            let bytes = entry.data.len();
            tracing::warn!(?took, "expected-duration" = ?expected, operation, index, bytes, "apply request took too long");
        }
    }

    fn effects(&self, effects: &[Effect]) {
        for effect in effects {
            match effect {
                Effect::ConfChange {
                    index,
                    accepted,
                    configuration,
                } => {
                    let index = *index;
                    let accepted = *accepted;
                    let configuration = configuration.clone();
                    self.node.progress(Progress::ConfChange {
                        index,
                        accepted,
                        configuration,
                    });
                    // A snapshot for a new member is read from the disk, and must list that member.
                    self.flush.now();
                }
                Effect::MemberRemoved { member } => {
                    tracing::info!(member_id = %format!("{member:x}"), "removed member");
                    (self.on_members_changed)();
                    if *member == self.member_id {
                        tracing::warn!(
                            "this member was removed from the cluster; it stops when most other members have confirmed that"
                        );
                    }
                }
                Effect::Compacted { revision, previous } => {
                    // The hash covers what was readable until now, so it must come before the
                    // sweep.
                    self.compact_hashes.add(
                        &self.backend,
                        *revision,
                        *previous,
                        self.members.read().is_etcd_mode(),
                    );
                }
                // Watchers read the new revisions from history.
                Effect::MembersChanged => (self.on_members_changed)(),
                Effect::ClusterVersion { version } => {
                    tracing::info!(cluster_version = %version, "set cluster version")
                }
                Effect::FormatRaised { format } => {
                    tracing::info!(format, "raised the format of the cluster");
                }
                Effect::AlarmRaised { kind, member } => {
                    tracing::warn!(alarm = ?kind, member_id = %format!("{member:x}"), "alarm raised");
                }
                Effect::LeaseGranted { .. }
                | Effect::LeaseRevoked { .. }
                | Effect::LeaseCheckpointed { .. } => {}
            }
        }
    }

    /// Waits for the flusher if the `bytes` of the active generation are too many.
    fn wait_for_flusher(&self, bytes: usize) {
        if bytes > OVERLAY_BYTES_MAX {
            tracing::warn!(overlay_bytes = bytes, "apply waits for the disk");
            self.flush.now();
            self.backend.wait_flushed(|| self.flush.is_stopped());
        }
    }

    fn install(&self, index: u64) -> Result<(), Fault> {
        // After a fault this stays at 1, because the member stops during the installation.
        self.metrics.snapshot_apply_in_progress.set(1);
        let mut applier = self.applier.lock();
        let installed = self
            .metrics
            .snap_fsync_duration
            .observe_closure_duration(|| (self.install_received)(index));
        let durable = installed.map_err(|error| Fault::Received { index, error })?;
        let revisions = StoredRevisions::read(durable.read()?.as_ref())?;
        let had_authentication = applier.has_authentication();
        self.sweep.end_pins();
        applier.install(durable)?;
        self.sweep.reset(revisions.compact, revisions.swept);
        if applier.has_authentication() && !had_authentication {
            self.watch.end_open_streams();
        }
        let applied = applier.applied().clone();
        drop(applier);
        assert!(
            applied.index >= index,
            "a received state is at least as new as its message"
        );
        self.progress.set_role(&self.members.read(), self.member_id);
        self.progress.advance(applied.index, applied.term);
        self.leases.reload();
        (self.on_members_changed)();
        self.watch.reset();
        self.node.progress(Progress::SnapshotInstalled(applied));
        self.metrics.snapshot_apply_in_progress.set(0);
        Ok(())
    }
}
