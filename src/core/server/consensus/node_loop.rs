//! The node loop: runs consensus as a task of the thread "raft". That thread also has the
//! connections to the other members, so a message passes between the loop and its socket without
//! waking a thread.
//!
//! One turn ([`NodeLoop::turn`]):
//! 1. Take everything from the mailbox.
//! 2. Pass it to the node: reports, messages, ticks, proposals, reads, in this order.
//! 3. Carry out the node's effects until there are none. Messages to other members and committed
//!    entries are sent before the log is written.
//!
//! With other members, the thread "wal" writes the log while the loop continues. The only member
//! writes the log in the turn itself. Requests that arrive during the sync form the next batch.

mod changes;
mod commit_notices;
mod forwarded;
mod queued_proposals;
mod reads;
mod stalled_disk;

use std::{
    collections::VecDeque,
    future::poll_fn,
    panic::AssertUnwindSafe,
    sync::Arc,
    time::{Duration, Instant},
};

use futures_util::FutureExt;
use quorate_raft::{
    AppliedState, Committed, Configuration, Effects, Leadership, LogFault, LogStore, LogWrite,
    Node, NodeOptions, Role, recover,
};
use quorate_state::apply::Proposal;
use quorate_storage::wal::{LogWriter, panic_text};
use tokio::{
    sync::watch,
    task::{spawn_blocking, yield_now},
    time::{sleep, timeout_at},
};

use self::{
    changes::QueuedChanges, commit_notices::CommitNotices, forwarded::ForwardedProposals,
    queued_proposals::QueuedProposals, reads::PendingReads, stalled_disk::StalledDisk,
};
use super::{
    mailbox::{Control, Inbox, Mailbox, WakeOn},
    node_handle::{NodeHandle, PublishedStatus},
    tasks::ApplyTask,
};
use crate::{
    peer::{SharedTransport, message_type},
    runtime::clock::Clock,
    server::{metrics::Metrics, unavailable::Unavailable},
};

/// Missed ticks that are made up for after a pause. More would only cause needless elections.
const MISSED_TICKS_MAX: u32 = 2;
/// Bytes of committed entries that may wait for the apply thread. Beyond that, committed entries
/// stay in the log, and a follower accepts no further entries.
const APPLY_BACKLOG_BYTES_MAX: usize = 32 * 1024 * 1024;
/// How long a stopping leader tries to transfer leadership.
const TRANSFER_TIMEOUT: Duration = Duration::from_millis(500);

/// Settings of the node loop.
#[derive(Clone, Copy, Debug)]
pub struct LoopOptions {
    pub node: NodeOptions,
    /// Length of a tick.
    pub tick: Duration,
    /// How long a proposal waits for a leader.
    pub request_timeout: Duration,
    /// Entries kept in the log below the flushed state for followers that are behind.
    pub catch_up_entries: u64,
    /// Skips most of the first election timeout.
    pub initial_election_tick_advance: bool,
}

/// Makes log writes durable in groups, in the background. Dropping it finishes the writes it has
/// accepted.
pub trait GroupWriter: Send {
    /// Queues a write. After a fault, writes are discarded.
    fn write(&mut self, write: LogWrite);
}

impl GroupWriter for LogWriter {
    fn write(&mut self, write: LogWrite) {
        LogWriter::write(self, write);
    }
}

/// Called with the number of the last durable write, or with the fault after which nothing more is
/// written.
pub type Persisted = Box<dyn Fn(Result<u64, LogFault>) + Send>;

/// Starts a group writer.
pub type StartWriter = Box<dyn Fn(Persisted) -> std::io::Result<Box<dyn GroupWriter>> + Send>;

/// A group writer with its own thread.
pub(crate) fn group_writer(log: Arc<dyn LogStore>) -> StartWriter {
    Box::new(move |persisted| Ok(Box::new(LogWriter::start(Arc::clone(&log), persisted)?)))
}

/// Where the loop sends its results. All of these are called in the loop's turns and must not
/// block.
pub struct Wiring {
    /// Sends tasks to the apply thread, in order. The queue needs no separate limit: see
    /// `APPLY_BACKLOG_BYTES_MAX`.
    pub apply: Box<dyn FnMut(ApplyTask) + Send>,
    pub transport: SharedTransport,
    /// Called when a proposal is given up before a leader accepted it.
    pub dropped: Box<dyn FnMut(u64, Unavailable) + Send>,
    /// Called when the received snapshot with this index will not be installed, because this member
    /// no longer needs it.
    pub snapshot_refused: Box<dyn FnMut(u64) + Send>,
    /// Called once, when there is another member for the first time.
    pub start_writer: StartWriter,
    pub clock: Clock,
    pub metrics: Arc<Metrics>,
}

/// Drives the Raft node of one member, turn by turn.
pub struct NodeLoop {
    options: LoopOptions,
    node: Node,
    log: Arc<dyn LogStore>,
    writer: Option<Box<dyn GroupWriter>>,
    /// Number of the last write that was passed to the writer; 0 if all are durable.
    writing: u64,
    mailbox: Arc<Mailbox>,
    inbox: Inbox,
    published: Arc<PublishedStatus>,
    leadership: watch::Sender<Leadership>,
    wiring: Wiring,
    /// Applies an entry at once if it can. Only a member that is alone uses it, because it sends no
    /// heartbeats.
    pub(crate) try_apply: Box<dyn Fn(&Committed) -> bool + Send>,
    queued_proposals: QueuedProposals,
    forwarded: ForwardedProposals,
    queued_changes: QueuedChanges,
    commit_notices: CommitNotices,
    stalled_disk: StalledDisk,
    reads: PendingReads,
    backlog: Backlog,
    is_sole_voter: bool,
    is_alone: bool,
    /// The commit index when this member became the only one. A removed member may have served
    /// entries up to it to clients before they are applied here.
    alone_since_index: u64,
    first_wait_skipped: bool,
    next_tick: Instant,
    transfer_deadline: Option<Instant>,
}

/// What follows a turn.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Turn {
    /// Another turn, when there is work or when the next tick is due.
    Continue,
    /// No further turn: the loop was told to stop.
    Stopped,
}

impl NodeLoop {
    /// Reconciles the log with `applied`, the state in the backend, and prepares the first turn.
    ///
    /// # Errors
    /// When the log does not fit the state, or cannot be read or written.
    pub fn new(
        options: LoopOptions,
        log: Arc<dyn LogStore>,
        applied: AppliedState,
        wiring: Wiring,
    ) -> Result<(NodeHandle, Self), LogFault> {
        let state = recover(&*log, &applied)?;
        let mailbox = Arc::new(Mailbox::default());
        let published = Arc::new(PublishedStatus::default());
        let (leadership_out, leadership) = watch::channel(Leadership::default());
        let handle = NodeHandle {
            mailbox: Arc::clone(&mailbox),
            published: Arc::clone(&published),
            leadership,
        };
        let node = Node::new(options.node, Arc::clone(&log), &state, applied);
        let now = wiring.clock.now();
        let node_loop = Self {
            is_sole_voter: node.configuration().is_sole_voter(options.node.id),
            is_alone: node.configuration().is_alone(options.node.id),
            alone_since_index: 0,
            next_tick: now + options.tick,
            options,
            node,
            log,
            writer: None,
            writing: 0,
            mailbox,
            inbox: Inbox::default(),
            published,
            leadership: leadership_out,
            wiring,
            try_apply: Box::new(|_| false),
            queued_proposals: QueuedProposals::default(),
            forwarded: ForwardedProposals::default(),
            queued_changes: QueuedChanges::default(),
            stalled_disk: StalledDisk::new(options.tick * options.node.election_ticks as u32, now),
            commit_notices: CommitNotices::default(),
            reads: PendingReads::default(),
            backlog: Backlog::default(),
            first_wait_skipped: !options.initial_election_tick_advance,
            transfer_deadline: None,
        };
        Ok((handle, node_loop))
    }

    /// Notes that this member was removed from its cluster before it started.
    pub fn was_removed(&mut self) {
        self.node.set_removed();
    }

    /// Runs turns until [`NodeHandle::stop`] or a fault. `fault` receives the text for the
    /// operator.
    pub async fn run(mut self, handle: NodeHandle, fault: impl FnOnce(String)) {
        let ended = AssertUnwindSafe(self.run_turns()).catch_unwind().await;
        let writer = self.writer.take();
        self.end();
        match ended {
            Ok(Ok(())) => {}
            Ok(Err(log_fault)) => fault(log_fault.to_string()),
            Err(panic) => fault(format!(
                "consensus broke an invariant: {}; {:?}",
                panic_text(&*panic),
                handle.status()
            )),
        }
        // This waits for the disk, which must not block the links. The writer reports its own
        // panics.
        let _ = spawn_blocking(|| drop(writer)).await;
    }

    async fn run_turns(&mut self) -> Result<(), LogFault> {
        self.begin()?;
        while self.turn()? == Turn::Continue {
            if self.node.has_more_to_send() {
                // The next turn reads the log for a follower. The links must send and receive all
                // else first.
                sleep(Duration::from_millis(1)).await;
            } else if self.has_work() {
                yield_now().await;
            } else {
                let mailbox = &self.mailbox;
                let wake_on = self.wakes_on();
                // After a timeout, a turn is due as well.
                let _ = timeout_at(
                    self.next_turn().into(),
                    poll_fn(|cx| mailbox.poll_work(cx, wake_on)),
                )
                .await;
            }
        }
        Ok(())
    }

    /// Prepares the first turn.
    ///
    /// # Errors
    /// A fault of the log.
    pub fn begin(&mut self) -> Result<(), LogFault> {
        self.campaign_early();
        self.handle_effects()
    }

    /// Whether the next turn has anything to do before the next tick.
    pub fn has_work(&self) -> bool {
        self.node.has_more_to_send() || self.mailbox.has_work(self.wakes_on())
    }

    /// When the next turn is due, even if the mailbox stays empty.
    pub fn next_turn(&self) -> Instant {
        self.commit_notices
            .due()
            .map_or(self.next_tick, |due| due.min(self.next_tick))
    }

    fn wakes_on(&self) -> WakeOn {
        let must_elect = self.is_sole_voter && self.node.status().role != Role::Leader;
        WakeOn {
            applied: must_elect || self.backlog.is_full(),
            reads: !self.reads.has_round(),
        }
    }

    /// Takes everything from the mailbox and does one turn, without waiting.
    ///
    /// # Errors
    /// A fault of the log.
    pub fn turn(&mut self) -> Result<Turn, LogFault> {
        self.mailbox.take(&mut self.inbox);
        let now = self.wiring.clock.now();
        let mut inbox = std::mem::take(&mut self.inbox);
        let notices = self.commit_notices.release(&inbox.messages, now);
        if !notices.is_empty() {
            self.wiring.transport.send(notices);
        }
        self.take_reports(&mut inbox)?;
        self.take_messages(&mut inbox);
        if now >= self.next_tick {
            self.next_tick = self.tick(now, self.next_tick);
        }
        self.campaign_early();
        self.take_proposals(&mut inbox, now);
        self.reads.take(&mut inbox.reads);
        let stop = inbox.stop;
        inbox.clear();
        // Keeps the allocated memory for the next turn.
        self.inbox = inbox;
        if let Some(transfer) = stop
            && !self.begin_transfer(transfer, now)
        {
            return Ok(Turn::Stopped);
        }
        self.handle_effects()?;
        while self.submit_waiting(now) {
            self.handle_effects()?;
        }
        if let Some(until) = self.transfer_deadline
            && (now >= until || self.node.status().role != Role::Leader)
        {
            return Ok(Turn::Stopped);
        }
        Ok(Turn::Continue)
    }

    fn take_reports(&mut self, inbox: &mut Inbox) -> Result<(), LogFault> {
        for control in inbox.controls.drain(..) {
            match control {
                Control::Persisted(result) => {
                    let number = result?;
                    self.node.persisted(number);
                    self.stalled_disk.persisted(number, self.wiring.clock.now());
                    if number == self.writing {
                        self.writing = 0;
                    }
                }
                Control::ConfChange {
                    index,
                    accepted,
                    configuration,
                } => {
                    let configuration =
                        self.node
                            .conf_change_applied(index, accepted, &configuration);
                    self.configuration_changed(&configuration);
                }
                Control::SnapshotInstalled(state) => {
                    self.configuration_changed(&state.configuration);
                    self.backlog.applied(state.index);
                    self.node.snapshot_installed(state);
                }
                Control::Unreachable(member) => {
                    if member == self.node.status().leader {
                        self.forwarded.clear();
                    }
                    self.node.report_unreachable(member);
                }
                Control::SnapshotSent { member, ok } => self.node.report_snapshot(member, ok),
                Control::TransferLeader(member) => self.node.transfer_leader(member),
                Control::HandOver => {
                    if let Some(target) = self.node.transfer_target() {
                        self.node.transfer_leader(target);
                    }
                }
                // The caller may be gone.
                Control::Followers(reply) => drop(reply.send(self.node.followers())),
            }
        }
        if inbox.applied > 0 {
            self.backlog.applied(inbox.applied);
            self.node.applied(inbox.applied);
        }
        if let Some(state) = inbox.flushed.take() {
            self.node.flushed(state, self.options.catch_up_entries);
        }
        Ok(())
    }

    fn configuration_changed(&mut self, configuration: &Configuration) {
        let id = self.options.node.id;
        self.is_sole_voter = configuration.is_sole_voter(id);
        self.is_alone = configuration.is_alone(id);
        self.alone_since_index = self.node.status().committed;
    }

    fn publish_status(&self) {
        let status = self.node.status();
        self.published.update(
            &status,
            self.is_alone && status.applied >= self.alone_since_index,
        );
    }

    fn take_messages(&mut self, inbox: &mut Inbox) {
        self.node.unix_millis = self.wiring.clock.unix_millis();
        for message in inbox.messages.drain(..) {
            // The leader sends dropped entries again. By then the state machine may have caught up.
            if message.r#type == message_type::APPEND
                && !message.entries.is_empty()
                && self.backlog.is_full()
            {
                continue;
            }
            let state = message
                .snapshot
                .as_ref()
                .filter(|_| message.r#type == message_type::SNAPSHOT)
                .map(|state| state.index);
            let proposals = self.node.step(message);
            inbox
                .proposal_ids
                .extend(std::iter::repeat_n(0, proposals.len()));
            inbox.proposals.extend(proposals);
            if let Some(index) = state.filter(|&index| !self.node.installs_snapshot(index)) {
                (self.wiring.snapshot_refused)(index);
            }
        }
    }

    /// Ticks once for each interval that has passed, up to a limit. Returns when the next tick is
    /// due.
    fn tick(&mut self, now: Instant, due: Instant) -> Instant {
        let (missed, next) = ticks_due(now, due, self.options.tick);
        for _ in 0..missed {
            self.node.tick();
        }
        if missed > 1 && !self.is_alone && self.node.status().role == Role::Leader {
            self.wiring.metrics.heartbeat_send_failures.inc();
        }
        if let Some(request) = self.reads.retry(now) {
            self.wiring.metrics.slow_read_indexes.inc();
            self.node.read_index(request);
        }
        for id in self
            .queued_proposals
            .expire(now)
            .into_iter()
            .chain(self.queued_changes.expire(now))
        {
            (self.wiring.dropped)(id, Unavailable::Timeout);
        }
        self.forwarded.expire(now);
        self.transfer_if_disk_stalled(now);
        next
    }

    /// Starts elections early. A sole voter needs no election timeout. Members of a larger cluster
    /// skip most of the first one.
    fn campaign_early(&mut self) {
        if self.is_sole_voter {
            if self.node.status().role != Role::Leader {
                self.node.campaign();
            }
        } else if !self.first_wait_skipped && self.node.configuration().voters.len() > 1 {
            self.first_wait_skipped = true;
            if self.node.status().leader == 0 {
                self.node.skip_first_wait();
            }
        }
    }

    /// Submits what had to wait: proposals, membership changes, and a round for pending reads.
    /// Returns whether there was anything to submit.
    fn submit_waiting(&mut self, now: Instant) -> bool {
        let mut offered = self.offer_proposals();
        let node = &mut self.node;
        offered |= self
            .queued_changes
            .offer(|change, context| node.propose_change(change, context));
        if self.reads.is_idle() {
            return offered;
        }
        let round = self.reads.begin(node.status().leader, now);
        if let Some(request) = round {
            node.read_index(request);
        }
        round.is_some() || offered
    }

    fn take_proposals(&mut self, inbox: &mut Inbox, now: Instant) {
        let deadline = now + self.options.request_timeout;
        for (id, data) in inbox.proposal_ids.drain(..).zip(inbox.proposals.drain(..)) {
            if !self.queued_proposals.push(deadline, id, data) {
                (self.wiring.dropped)(id, Unavailable::TooManyRequests);
            }
        }
        self.offer_proposals();
        for change in inbox.changes.drain(..) {
            let id = change.id;
            if !self.queued_changes.push(deadline, change) {
                (self.wiring.dropped)(id, Unavailable::TooManyRequests);
            }
        }
        let node = &mut self.node;
        self.queued_changes
            .offer(|change, context| node.propose_change(change, context));
    }

    /// Offers queued proposals to the node. Returns whether it accepted any.
    fn offer_proposals(&mut self) -> bool {
        let node = &mut self.node;
        let forwarded = &mut self.forwarded;
        let leads = node.status().role == Role::Leader;
        self.queued_proposals.offer(|owners, proposals| {
            if !leads && !forwarded.has_capacity_for(proposals) || node.propose(proposals).is_err()
            {
                return false;
            }
            if !leads {
                let own = owners.iter().zip(proposals).filter(|((_, id), _)| *id != 0);
                own.for_each(|((deadline, id), data)| forwarded.add(*id, data.len(), *deadline));
            }
            true
        })
    }

    /// Transfers leadership to a member with a working disk if this member's disk is stalled.
    fn transfer_if_disk_stalled(&mut self, now: Instant) {
        let Some(stalled) = self.stalled_disk.find_stall(now) else {
            return;
        };
        if let Some(target) = self.node.successor_of_stalled_leader(stalled.last_index) {
            tracing::warn!(stalled_for = ?stalled.duration, target = %format!("{target:x}"), "the disk of the raft log is stalled; transferring leadership");
            self.node.transfer_leader(target);
        }
    }

    /// Starts the transfer of leadership of a stopping leader. Returns whether the loop must
    /// continue for it.
    fn begin_transfer(&mut self, transfer: bool, now: Instant) -> bool {
        let target = if transfer {
            self.node.transfer_target()
        } else {
            None
        };
        let Some(target) = target else { return false };
        self.node.transfer_leader(target);
        self.transfer_deadline.get_or_insert(now + TRANSFER_TIMEOUT);
        true
    }

    fn handle_effects(&mut self) -> Result<(), LogFault> {
        loop {
            self.node.hold_committed(self.backlog.is_full());
            let Some(effects) = self.node.poll() else {
                break;
            };
            self.publish_status();
            let Effects {
                mut send,
                write,
                committed,
                install_snapshot,
                reads,
                leadership,
            } = effects;
            if let Some(leadership) = leadership {
                self.leadership_changed(leadership);
            }
            if !send.is_empty() {
                // A member must learn of its removal before the link to it is closed.
                if !self.node.has_pending_change() {
                    self.commit_notices
                        .delay(&mut send, self.wiring.clock.now());
                }
                self.wiring.transport.send(send);
            }
            self.send_to_apply(committed);
            if let Some(point) = install_snapshot {
                (self.wiring.apply)(ApplyTask::InstallSnapshot {
                    index: point.index,
                    term: point.term,
                });
            }
            for read in reads {
                self.reads.answer(read);
            }
            if let Some(write) = write {
                self.write(write)?;
            }
        }
        self.publish_status();
        Ok(())
    }

    fn send_to_apply(&mut self, committed: Vec<Committed>) {
        let Some(last) = committed.last() else { return };
        if !self.forwarded.is_empty() {
            committed
                .iter()
                .filter_map(|entry| Proposal::id_of(&entry.data))
                .for_each(|id| self.forwarded.committed(id));
        }
        self.backlog.push(
            last.index,
            committed.iter().map(|entry| entry.data.len()).sum(),
        );
        if !(self.is_alone && committed.len() == 1 && (self.try_apply)(last)) {
            (self.wiring.apply)(ApplyTask::Entries(committed));
        }
    }

    fn write(&mut self, write: LogWrite) -> Result<(), LogFault> {
        let number = write.number;
        if self.is_alone && self.writing == 0 {
            self.log.write(std::slice::from_ref(&write))?;
            self.node.persisted(number);
            return Ok(());
        }
        if self.writer.is_none() {
            let mailbox = Arc::clone(&self.mailbox);
            let done = move |result| mailbox.control(Control::Persisted(result));
            let started = (self.wiring.start_writer)(Box::new(done));
            self.writer = Some(started.map_err(|error| LogFault::Io {
                place: self.log.place(),
                detail: error.to_string(),
            })?);
        }
        let writer = self.writer.as_mut().expect("just started");
        self.writing = number;
        let bytes = write.entries.iter().map(|entry| entry.data.len()).sum();
        self.stalled_disk.writing(
            number,
            self.node.status().last_index,
            bytes,
            self.wiring.clock.now(),
        );
        writer.write(write);
        Ok(())
    }

    fn leadership_changed(&mut self, leadership: Leadership) {
        let Leadership {
            term,
            leader,
            is_self,
        } = leadership;
        tracing::info!(term, leader = %format!("{leader:x}"), is_self, "leadership changed");
        self.reads.leader_changed(leader);
        self.forwarded.clear();
        self.leadership.send_replace(leadership);
        (self.wiring.apply)(ApplyTask::Leadership {
            term,
            leader,
            is_self,
        });
    }

    /// Ends all waiting requests with an error.
    pub fn end(&mut self) {
        let left = self.mailbox.close();
        self.reads.fail(Unavailable::Stopped);
        let changes = left.changes.into_iter().map(|change| change.id);
        for id in self
            .queued_proposals
            .drain()
            .chain(self.queued_changes.drain())
            .chain(left.proposal_ids)
            .chain(changes)
        {
            (self.wiring.dropped)(id, Unavailable::Stopped);
        }
        // Dropping the writer finishes its queued writes.
        self.writer = None;
    }
}

/// Committed entries that wait for the apply thread: the last index and size of each batch.
#[derive(Default)]
struct Backlog {
    batches: VecDeque<(u64, usize)>,
    bytes: usize,
}

impl Backlog {
    fn push(&mut self, last: u64, bytes: usize) {
        self.batches.push_back((last, bytes));
        self.bytes += bytes;
    }

    fn applied(&mut self, index: u64) {
        while let Some(&(last, bytes)) = self.batches.front()
            && last <= index
        {
            self.batches.pop_front();
            self.bytes -= bytes;
        }
    }

    fn is_full(&self) -> bool {
        self.bytes > APPLY_BACKLOG_BYTES_MAX
    }
}

/// Returns how many ticks to make up for at `now` when one was due at `due`, and when the next one
/// is due.
fn ticks_due(now: Instant, due: Instant, tick: Duration) -> (u32, Instant) {
    let missed = now.saturating_duration_since(due).as_nanos() / tick.as_nanos().max(1) + 1;
    if missed > u128::from(MISSED_TICKS_MAX) {
        return (MISSED_TICKS_MAX, now + tick);
    }
    (missed as u32, due + tick * missed as u32)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn missed_ticks_are_limited_after_a_pause() {
        let due = Instant::now();
        let tick = Duration::from_millis(100);
        assert_eq!(ticks_due(due, due, tick), (1, due + tick));
        assert_eq!(
            ticks_due(due + tick / 2, due, tick),
            (1, due + tick),
            "being late once doesn't shift the later ones"
        );
        assert_eq!(ticks_due(due + tick, due, tick), (2, due + tick * 2));
        let late = due + tick * 1000;
        assert_eq!(ticks_due(late, due, tick), (MISSED_TICKS_MAX, late + tick));
    }

    #[test]
    fn backlog_holds_what_is_not_applied() {
        let mut backlog = Backlog::default();
        backlog.push(10, APPLY_BACKLOG_BYTES_MAX);
        backlog.push(12, 1);
        assert!(backlog.is_full());
        backlog.applied(11);
        assert!(!backlog.is_full());
        assert_eq!(backlog.bytes, 1);
    }
}
