//! The apply thread: applies committed entries in batches and delivers the outcomes to waiting
//! requests. The only member of a cluster applies single entries on the raft thread: see
//! [`SharedApplyLoop`].

use std::{
    sync::Arc,
    time::{Duration, Instant},
    vec::Drain,
};

use parking_lot::Mutex;
use quorate_config::{MemoryShares, Share};
use quorate_platform::major_page_faults;
use quorate_raft::{Committed, EntryKind};
use quorate_runtime::clock::Clock;
use quorate_security::users::Authenticator;
use quorate_state::{
    apply::{
        Applied, Applier, Effect, Fault, Reads, SharedState, first_written_key,
        request_written_keys,
    },
    mvcc::{RevisionChanges, StoredRevisions},
};
use quorate_storage::backend::{Backend, Durable};
use tokio::sync::mpsc::{UnboundedReceiver, unbounded_channel};

use super::{
    apply_progress::ApplyProgress,
    cold_index::{ColdIndex, receive_group},
};
use crate::{
    admission::memory::{Account, Phase},
    consensus::{
        node_handle::NodeHandle,
        pending_requests::{ApplyTimes, Delivery, PendingRequests},
        tasks::{ApplyTask, Progress, QueuedTask},
    },
    corruption::compact_hashes::CompactHashes,
    disk::{
        flush_signal::FlushSignal,
        sweep_progress::{SweepProgress, holds::HoldReason},
    },
    leases::clock::LeaseClock,
    metrics::{AppliedCounts, Metrics, stages::NAME_BYTES_MAX},
    watch::handle::WatchHandle,
};

/// Longest time to apply a batch before its outcomes are delivered. So early entries of a large
/// batch do not wait for the later ones.
const BATCH_TIME_MAX: Duration = Duration::from_millis(20);
/// How often a wait for the flusher checks whether that has stopped.
const FLUSHER_CHECK_INTERVAL: Duration = Duration::from_millis(200);

/// Installs the received snapshot of this index and opens it.
pub type InstallReceived = Box<dyn Fn(u64) -> Result<Arc<dyn Durable>, String> + Send>;

/// The parts of the apply thread.
pub struct ApplyLoop {
    /// Unlike crossbeam's channel, this one does not spin before it sleeps.
    pub tasks: UnboundedReceiver<QueuedTask>,
    /// Shared with the flusher, which locks it while it closes a generation.
    pub applier: Arc<Mutex<Applier>>,
    pub backend: Arc<Backend>,
    pub node: NodeHandle,
    pub pending_requests: Arc<PendingRequests>,
    pub progress: Arc<ApplyProgress>,
    pub leases: Arc<LeaseClock>,
    pub flush: FlushSignal,
    pub shares: MemoryShares,
    pub sweep: Arc<SweepProgress>,
    pub watch: WatchHandle,
    pub compact_hashes: Arc<CompactHashes>,
    pub metrics: Arc<Metrics>,
    pub auth: Arc<Authenticator>,
    pub state: SharedState,
    pub install_received: InstallReceived,
    pub member_id: u64,
    pub on_members_changed: Box<dyn Fn() + Send>,
    pub clock: Clock,
    /// The last known leader; 0 before the first one.
    pub known_leader: u64,
    /// The leader at present; 0 while there is none.
    pub leader: u64,
}

/// The apply loop of a running member, which two threads may use in turn.
pub struct SharedApplyLoop {
    /// `None` after a fault, so that nothing more is applied.
    apply: Mutex<Option<ApplyLoop>>,
    on_fault: Box<dyn Fn(Fault) + Send + Sync>,
}

impl SharedApplyLoop {
    /// Returns the loop, and the work of the apply thread. That ends after the node loop.
    pub fn new(
        mut apply: ApplyLoop,
        on_fault: impl Fn(Fault) + Send + Sync + 'static,
    ) -> (Arc<Self>, impl FnOnce()) {
        // The thread waits for tasks without the lock, so it takes the queue out of the loop.
        let mut tasks = std::mem::replace(&mut apply.tasks, unbounded_channel().1);
        let shared = Arc::new(Self {
            apply: Mutex::new(Some(apply)),
            on_fault: Box::new(on_fault),
        });
        let of_thread = Arc::clone(&shared);
        let work = move || {
            let mut cold_index = ColdIndex::default();
            let mut group = Vec::new();
            while let Some(entries) = receive_group(&mut tasks, &mut group) {
                let is_cold = cold_index.check(entries, major_page_faults);
                let mut group = group.drain(..);
                of_thread.run(&mut of_thread.apply.lock(), |apply| {
                    if is_cold {
                        return apply.do_tasks_with_cold_index(group, &mut cold_index);
                    }
                    group.try_for_each(|(queued, task)| apply.do_task(task, queued))
                });
            }
        };
        (shared, work)
    }

    /// Applies a proposal on the calling thread if no task comes before it. Returns whether it did.
    ///
    /// For a single client, waking the apply thread would be a fifth of the CPU time of a put.
    pub fn try_apply(&self, entry: &Committed) -> bool {
        let Some(mut slot) = self.apply.try_lock() else {
            return false;
        };
        let Some(apply) = slot.as_ref() else {
            return false;
        };
        // Within one term, the only member has no other tasks than entries.
        let is_next =
            entry.index == apply.progress.index() + 1 && entry.term == apply.progress.term();
        if entry.kind != EntryKind::Proposal || !is_next {
            return false;
        }
        self.run(&mut slot, |apply| {
            apply.apply_entries(std::slice::from_ref(entry), apply.clock.now())
        });
        true
    }

    /// Runs `work` on the loop in `slot`. After a fault or a panic, the slot stays empty.
    fn run(
        &self,
        slot: &mut Option<ApplyLoop>,
        work: impl FnOnce(&mut ApplyLoop) -> Result<(), Fault>,
    ) {
        let Some(mut apply) = slot.take() else { return };
        match work(&mut apply) {
            Ok(()) => *slot = Some(apply),
            Err(fault) => {
                drop(apply);
                (self.on_fault)(fault);
            }
        }
    }
}

impl ApplyLoop {
    /// Does the next task, if there is one. Returns whether it installed a snapshot.
    ///
    /// # Errors
    /// The [`Fault`] for which the member must stop.
    pub fn step(&mut self) -> Result<bool, Fault> {
        // A closed queue has no more tasks.
        let Ok((queued, task)) = self.tasks.try_recv() else {
            return Ok(false);
        };
        let installs = matches!(task, ApplyTask::InstallSnapshot { .. });
        self.do_task(task, queued)?;
        Ok(installs)
    }

    /// Whether a task waits.
    pub fn has_work(&self) -> bool {
        !self.tasks.is_empty()
    }

    /// Whether the member stops without the remaining tasks. Its log keeps their entries.
    fn is_abandoned(&self) -> bool {
        self.flush.is_stopped()
    }

    fn do_task(&mut self, task: ApplyTask, queued: Instant) -> Result<(), Fault> {
        match task {
            _ if self.is_abandoned() => Ok(()),
            ApplyTask::Entries(entries) => self.apply_entries(&entries, queued),
            ApplyTask::Leadership {
                term,
                leader,
                is_self,
            } => {
                self.note_leader(leader);
                self.leases.leadership(term, is_self);
                Ok(())
            }
            ApplyTask::InstallSnapshot { index, .. } => self.install(index),
        }
    }

    /// Records the present leader, or 0 for none. The proposals of waiting requests may be lost
    /// with the previous one.
    fn note_leader(&mut self, leader: u64) {
        let leader_before = std::mem::replace(&mut self.leader, leader);
        if leader == 0 {
            return;
        }
        // A leader that returns after it was lost counts too. Source: etcd 3.7,
        // `server/etcdserver/raft.go`.
        if leader != leader_before {
            self.metrics.leader_changes_seen.inc();
        }
        if leader == self.known_leader {
            return;
        }
        self.known_leader = leader;
        self.pending_requests.leader_changed();
    }

    /// Applies all entries, in as many batches as needed. `committed` is when they were queued.
    fn apply_entries(&self, mut entries: &[Committed], committed: Instant) -> Result<(), Fault> {
        let applying_since = &self.metrics.activity.applying_since;
        *applying_since.lock() = Some(committed);
        while !entries.is_empty() && !self.is_abandoned() {
            let batch = self.apply_batch(entries, committed)?;
            let last = &entries[batch.entries - 1];
            entries = &entries[batch.entries..];
            self.publish(batch, last);
            self.wait_for_flusher();
        }
        *applying_since.lock() = None;
        Ok(())
    }

    /// Does these tasks, and lets the disk read for many entries at a time.
    fn do_tasks_with_cold_index(
        &mut self,
        mut tasks: Drain<'_, QueuedTask>,
        cold_index: &mut ColdIndex,
    ) -> Result<(), Fault> {
        // The entries that may be applied before leaves are requested again.
        let mut prepared = 0;
        while let Some((queued, task)) = tasks.next() {
            let ApplyTask::Entries(entries) = task else {
                self.do_task(task, queued)?;
                continue;
            };
            let mut rest = &entries[..];
            while !rest.is_empty() && !self.is_abandoned() {
                if prepared == 0 {
                    let later = tasks.as_slice().iter().flat_map(|(_, task)| task.entries());
                    let disk = self.backend.state().durable.read()?;
                    let request = |entry| request_written_keys(&*disk, entry);
                    let upcoming = rest.iter().chain(later);
                    prepared = cold_index.prepare(upcoming, major_page_faults(), request)?;
                }
                let (now, afterwards) = rest.split_at(prepared.min(rest.len()));
                self.apply_entries(now, queued)?;
                prepared -= now.len();
                rest = afterwards;
            }
        }
        Ok(())
    }

    /// Applies entries until [`BATCH_TIME_MAX`] has passed or the generation is full, and at least
    /// one.
    fn apply_batch(
        &self,
        entries: &[Committed],
        committed: Instant,
    ) -> Result<AppliedBatch, Fault> {
        let started = self.clock.now();
        let mut batch = AppliedBatch::default();
        batch.outcomes.reserve_exact(entries.len());
        let mut applier = self.applier.lock();
        // The generation is closed only under that lock.
        let generation = Arc::clone(&self.backend.state().active);
        let mut began = self.clock.now();
        for entry in entries {
            // A proposal reads for its response only if its client waits at this member.
            let mut memory = None;
            let mut applied = applier.apply(entry, |id| {
                memory = self.pending_requests.memory_of(id);
                let budget = memory.as_ref().map(|memory| {
                    let stored_keys = self.flush.stored_keys();
                    memory
                        .account
                        .range_budget_for_write(stored_keys, memory.reserved_bytes)
                });
                budget.map_or(Reads::NONE, Reads::within)
            })?;
            if let Some(audited) = applied.audited.take()
                && let Some(audit) = self.auth.audit()
                && !self.pending_requests.has_client(applied.id)
            {
                // The request of a client that waits here writes its own line.
                let (author, change) = *audited;
                audit.record_applied(entry.index, author, &change);
            }
            let finished = self.clock.now();
            if let Some(operation) = applied.operation {
                self.record_duration(entry, operation, applied.outcome.is_ok(), finished - began);
            }
            let times = ApplyTimes {
                committed,
                began,
                finished,
            };
            batch.add(applied, times, memory.as_ref().map(|it| &it.account));
            // A small entry may add many bytes, as a delete of long keys does.
            let is_full = generation.bytes() > self.generation_bytes_max();
            if is_full || finished - started >= BATCH_TIME_MAX {
                break;
            }
            began = finished;
        }
        applier.end_batch();
        self.flush
            .count_applied(&entries[..batch.entries], self.clock.now() - started);

        self.flush
            .request_if_full(generation.bytes(), generation.len());
        Ok(batch)
    }

    /// Reports a batch that ends with `last` to readers, watchers, waiting requests and Raft.
    fn publish(&self, batch: AppliedBatch, last: &Committed) {
        let AppliedBatch {
            outcomes,
            changes,
            effects,
            counts,
            ..
        } = batch;
        self.progress
            .set_role(&self.state.members.read(), self.member_id);
        self.progress.set_users_revision(self.state.auth.revision());
        // Renewals rely on the leases being as new as the applied index.
        self.leases.applied(last.term, &effects, self.clock.now());
        let is_new_term = last.term != self.progress.term();
        self.progress.advance(last.index, last.term);
        counts.add_to(&self.metrics, &changes, &effects);
        if !changes.is_empty() && self.watch.active() {
            self.watch
                .publish(changes.into_iter().map(Arc::new).collect());
        }
        self.handle_effects(&effects);
        self.pending_requests.deliver(outcomes.into_iter());
        // A job may stop this member because of an alarm, whose request must get its outcome first.
        if is_new_term || effects.iter().any(Effect::changes_cluster) {
            self.progress.cluster_changed.notify_waiters();
        }
        self.node.progress(Progress::Applied(last.index));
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
            let key = first_written_key(entry).map(|key| {
                let start = &key[..key.len().min(NAME_BYTES_MAX)];
                start.escape_ascii().to_string()
            });
            tracing::warn!(
                ?took,
                "expected-duration" = ?expected,
                operation,
                key,
                index,
                bytes,
                "apply request took too long"
            );
        }
    }

    /// Passes on and logs what entries have changed besides keys and leases.
    fn handle_effects(&self, effects: &[Effect]) {
        for effect in effects {
            match effect {
                Effect::ConfChange {
                    index,
                    accepted,
                    configuration,
                } => {
                    self.node.progress(Progress::ConfChange {
                        index: *index,
                        accepted: *accepted,
                        configuration: configuration.clone(),
                    });
                    // A snapshot for a new member is read from the disk, and must list that member.
                    self.flush.request_flush();
                }
                Effect::MemberRemoved { member } => {
                    tracing::info!(member_id = %format!("{member:x}"), "removed member");
                    (self.on_members_changed)();
                    if *member == self.member_id {
                        tracing::warn!(
                            "this member was removed from the cluster; it stops when most other \
                             members have confirmed that"
                        );
                    }
                }
                Effect::Compacted { revision, previous } => {
                    // The hash covers what was readable until now, and the events of earlier
                    // revisions need their previous values. So their holds come first.
                    let hold = self.sweep.hold(HoldReason::Events, *previous);
                    self.watch.keep_until_delivered(hold);
                    let members = self.state.members.read();
                    self.compact_hashes
                        .add(&self.backend, *revision, *previous, &members);
                    self.sweep.compacted(*revision);
                }
                Effect::RevisionRaised { revision } => {
                    tracing::info!(revision, "raised the revision of the restored cluster");
                    self.watch.reset();
                }
                Effect::MembersChanged => (self.on_members_changed)(),
                Effect::ClusterVersion { version } => {
                    tracing::info!(cluster_version = %version, "set cluster version");
                }
                Effect::FormatRaised { format } => {
                    tracing::info!(format, "raised the format of the cluster");
                }
                Effect::AlarmRaised { kind, member } => {
                    tracing::warn!(
                        alarm = ?kind,
                        member_id = %format!("{member:x}"),
                        "alarm raised"
                    );
                }
                Effect::LeaseGranted { .. }
                | Effect::LeaseRevoked { .. }
                | Effect::LeaseCheckpointed { .. } => {}
            }
        }
    }

    /// Returns the size of the active generation above which apply waits. Another one is flushed.
    fn generation_bytes_max(&self) -> usize {
        self.shares.get(Share::Unflushed) / 2
    }

    /// Waits for the flusher if the changes in memory have used up their share.
    fn wait_for_flusher(&self) {
        if self.backend.has_room(self.generation_bytes_max()) {
            return;
        }
        self.flush.request_flush();
        let has_room = || {
            self.backend
                .wait_for_room(self.generation_bytes_max(), FLUSHER_CHECK_INTERVAL)
        };
        if !has_room() {
            let overlay_bytes = self.backend.unflushed_bytes();
            tracing::warn!(overlay_bytes, "apply waits for the disk");
            while !self.flush.is_stopped() && !has_room() {}
        }
    }

    /// Replaces the whole state by the received snapshot of this index.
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
        self.sweep.begin_replacing();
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

        self.progress
            .set_role(&self.state.members.read(), self.member_id);
        self.progress.set_users_revision(self.state.auth.revision());
        self.leases.reload();
        self.progress.advance(applied.index, applied.term);
        self.progress.cluster_changed.notify_waiters();
        (self.on_members_changed)();
        self.watch.reset();
        self.node.progress(Progress::SnapshotInstalled(applied));
        self.metrics.snapshot_apply_in_progress.set(0);
        Ok(())
    }
}

/// The results of the entries that were applied under one lock.
#[derive(Default)]
struct AppliedBatch {
    entries: usize,
    /// The outcome of each proposal, with its id.
    outcomes: Vec<(u64, Delivery)>,
    changes: Vec<RevisionChanges>,
    effects: Vec<Effect>,
    counts: AppliedCounts,
}

impl AppliedBatch {
    /// Adds the result of one entry, and charges what it has read to `memory`.
    fn add(&mut self, applied: Applied, times: ApplyTimes, memory: Option<&Arc<Account>>) {
        self.entries += 1;
        self.counts.outcome(&applied.outcome);
        // No request waits for an entry without an id.
        if applied.id != 0 {
            let delivery = Delivery {
                outcome: Ok(applied.outcome),
                charge: memory
                    .filter(|_| applied.read_bytes > 0)
                    .map(|memory| memory.charge(Phase::Result, applied.read_bytes)),
                times: Some(times),
            };
            self.outcomes.push((applied.id, delivery));
        }
        self.changes.extend(applied.changes);
        self.effects.extend(applied.effects);
    }
}
