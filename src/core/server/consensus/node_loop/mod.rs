//! The node loop: runs consensus as a task of the thread "raft". That thread also has the
//! connections to the other members, so a message passes between the loop and its socket without
//! waking a thread.
//!
//! One turn ([`NodeLoop::turn`]):
//! 1. Take everything from the mailbox.
//! 2. Pass it to the node ([`inputs`]): reports, messages, [`ticks`], proposals, reads, in this
//!    order.
//! 3. Carry out the node's [`effects`] until there are none. Messages to other members and
//!    committed entries are sent before the log is written.
//!
//! With other members, the thread "wal" writes the log while the loop continues. The only member
//! writes the log in the turn itself. Requests that arrive during the sync form the next batch.

mod apply_backlog;
mod commit_notices;
mod effects;
pub mod in_flight;
mod inputs;
mod proposing;
mod queued_changes;
mod queued_proposals;
mod reads;
#[cfg(test)]
mod tests;
mod ticks;

use std::{
    future::poll_fn,
    panic::AssertUnwindSafe,
    sync::{Arc, atomic::Ordering},
    time::{Duration, Instant},
};

use futures_util::FutureExt;
use quorate_peer::SharedTransport;
use quorate_platform::Timer;
use quorate_raft::{
    AppliedState, Committed, Leadership, LogFault, LogStore, Node, NodeOptions, Role, recover,
};
use quorate_runtime::{blocking::spawn_blocking, clock::Clock};
use tokio::{sync::watch, task::yield_now, time::sleep};

use self::{
    apply_backlog::Backlog, commit_notices::CommitNotices, in_flight::InFlight,
    proposing::Resending, queued_changes::QueuedChanges, queued_proposals::QueuedProposals,
    reads::PendingReads, ticks::Heartbeats,
};
use super::{
    freezes::Freezes,
    group_writer::{GroupWriter, StartWriter},
    mailbox::{Inbox, Mailbox, WakeOn},
    node_handle::{NodeHandle, PublishedStatus, TRANSFER_TIMEOUT},
    tasks::ApplyTask,
};
use crate::{metrics::Metrics, unavailable::Unavailable};

/// How long a member that [needs no ticks](NodeLoop::needs_no_ticks) sleeps.
const TICK_PAUSE_ALONE: Duration = Duration::from_secs(60);
/// How long a stopping leader waits for a successor, after it has done its part of the transfer.
const SUCCESSOR_TIMEOUT: Duration = Duration::from_millis(500);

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
    /// Bytes of proposals that a follower forwards before it waits for their commit.
    pub forwarded_bytes_max: usize,
    /// Skips most of the first election timeout.
    pub initial_election_tick_advance: bool,
}

/// Where the loop sends its results. All of these are called in the loop's turns and must not
/// block.
pub struct Wiring {
    /// Sends tasks to the apply thread, in order. The queue needs no separate limit: see
    /// `APPLY_BACKLOG_BYTES_MAX`.
    pub apply: Box<dyn FnMut(ApplyTask) + Send>,
    pub transport: SharedTransport,
    /// Called when a proposal is given up. The error shows whether it may still be applied.
    pub dropped: Box<dyn FnMut(u64, Unavailable) + Send>,
    /// Called when the received snapshot with this index will not be installed, because this member
    /// no longer needs it.
    pub snapshot_refused: Box<dyn FnMut(u64) + Send>,
    /// Returns whether other members may run etcd.
    pub may_have_etcd: Box<dyn Fn() -> bool + Send>,
    /// Returns the argument of [`Node::is_apply_backlog_full`].
    pub space_for_backlog: Box<dyn Fn() -> u64 + Send>,
    pub on_effects: OnEffects,
    /// Called once, when there is another member for the first time.
    pub start_writer: StartWriter,
    pub clock: Clock,
    pub freezes: Arc<Freezes>,
    pub metrics: Arc<Metrics>,
}

/// Sees all effects of the node before they are carried out, and may add to their messages.
pub type OnEffects = Box<dyn Fn(&mut quorate_raft::Effects) + Send>;

/// Applies an entry on the calling thread, if the apply thread is idle. Returns whether it did.
pub type TryApply = Box<dyn Fn(&Committed) -> bool + Send>;

/// Drives the Raft node of one member, turn by turn.
pub struct NodeLoop {
    options: LoopOptions,
    node: Node,
    log: Arc<dyn LogStore>,
    writer: Option<Box<dyn GroupWriter>>,
    /// Number of the last write that was passed to the writer; 0 if all are durable.
    writing: u64,
    /// Whether proposals wait in this turn, because their cancellations may be unread after a freeze.
    is_thawing: bool,
    mailbox: Arc<Mailbox>,
    inbox: Inbox,
    published: Arc<PublishedStatus>,
    leadership: watch::Sender<Leadership>,
    wiring: Wiring,
    /// Applies an entry at once if it can. Only a member that is alone uses it, because it sends no
    /// heartbeats.
    try_apply: Option<TryApply>,
    queued_proposals: QueuedProposals,
    in_flight: InFlight,
    forwarded_bytes_max: usize,
    /// Whether proposals are bound to a term, which etcd cannot do.
    binds_proposals: bool,
    next_proposal_number: u64,
    resending: Resending,
    queued_changes: QueuedChanges,
    commit_notices: CommitNotices,
    reads: PendingReads,
    backlog: Backlog,
    /// Whether the last turn has left committed entries for the next one.
    has_postponed_entries: bool,
    is_sole_voter: bool,
    is_alone: bool,
    /// The commit index when this member became the only one. A removed member may have served
    /// entries up to it to clients before they are applied here.
    alone_since_index: u64,
    first_wait_skipped: bool,
    last_tick: Instant,
    next_tick: Instant,
    /// Whether this member has handed its leadership over, and knows no new leader yet.
    awaits_successor: bool,
    /// When the loop ends at the latest, once it was told to stop.
    stop_deadline: Option<Instant>,
    /// When a stopping member ends its wait for a successor.
    successor_due: Option<Instant>,
}

/// Why the loop cannot continue.
#[derive(Debug, thiserror::Error)]
enum LoopFault {
    #[error(transparent)]
    Log(#[from] LogFault),
    #[error("the timer of the raft thread failed: {0}; check the limit of open files")]
    Timer(#[from] std::io::Error),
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
        let node = Node::new(options.node, Arc::clone(&log), &state, applied)?;
        *published.history.lock() = node.history();
        let now = wiring.clock.now();
        let node_loop = Self {
            is_sole_voter: node.configuration().is_sole_voter(options.node.id),
            is_alone: node.configuration().is_alone(options.node.id),
            alone_since_index: 0,
            last_tick: now,
            next_tick: now + options.tick,
            options,
            node,
            log,
            writer: None,
            writing: 0,
            is_thawing: false,
            mailbox,
            inbox: Inbox::default(),
            published,
            leadership: leadership_out,
            binds_proposals: !(wiring.may_have_etcd)(),
            wiring,
            try_apply: None,
            queued_proposals: QueuedProposals::default(),
            in_flight: InFlight::default(),
            forwarded_bytes_max: options.forwarded_bytes_max,
            next_proposal_number: 1,
            resending: Resending::default(),
            queued_changes: QueuedChanges::default(),
            commit_notices: CommitNotices::default(),
            reads: PendingReads::default(),
            backlog: Backlog::default(),
            has_postponed_entries: false,
            first_wait_skipped: !options.initial_election_tick_advance,
            awaits_successor: false,
            stop_deadline: None,
            successor_due: None,
        };
        Ok((handle, node_loop))
    }

    /// Notes that this member was removed from its cluster before it started.
    pub fn was_removed(&mut self) {
        self.node.set_removed();
    }

    /// Runs turns until [`NodeHandle::stop`] or a fault. `fault` receives the text for the
    /// operator.
    pub async fn run(
        mut self,
        handle: NodeHandle,
        try_apply: TryApply,
        fault: impl FnOnce(String),
    ) {
        self.try_apply = Some(try_apply);
        scopeguard::defer! { handle.published.has_ended.store(true, Ordering::Release); }
        let ended = AssertUnwindSafe(self.run_turns()).catch_unwind().await;
        // The member begins to stop first, so that its listeners know why the requests end.
        match ended {
            Ok(Ok(())) => {}
            Ok(Err(reason)) => fault(reason.to_string()),
            Err(panic) => fault(format!(
                "consensus broke an invariant: {}; {:?}",
                panic_text(&*panic),
                handle.status()
            )),
        }
        let writer = self.writer.take();
        self.end();
        // This waits for the disk, which must not block the links. The writer reports its own
        // panics.
        let _ = spawn_blocking(|| drop(writer)).await;
    }

    /// Runs turns until one stops the loop or the log fails. Waits while there is no work.
    async fn run_turns(&mut self) -> Result<(), LoopFault> {
        self.begin()?;
        // The runtime's timers wake the thread twice for each tick: once more to sort themselves.
        let timer = Timer::new()?;
        let mut timer_due = None;
        while self.turn()? == Turn::Continue {
            if self.has_more_to_read() {
                // The links must send and receive all else first.
                sleep(Duration::from_millis(1)).await;
            } else if self.has_work() {
                yield_now().await;
            } else {
                let next_turn = self.next_turn();
                if timer_due.replace(next_turn) != Some(next_turn) {
                    timer.set(next_turn);
                }
                let wake_on = self.wakes_on();
                tokio::select! {
                    biased;
                    () = poll_fn(|cx| self.mailbox.poll_work(cx, wake_on)) => {}
                    fired = timer.fired() => {
                        fired?;
                        timer_due = None;
                    }
                }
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
        self.has_more_to_read() || self.mailbox.has_work(self.wakes_on())
    }

    /// Whether the next turn reads the log, for a follower or for the apply thread.
    fn has_more_to_read(&self) -> bool {
        self.node.has_more_to_send() || self.has_postponed_entries
    }

    /// When the next turn is due, even if the mailbox stays empty.
    pub fn next_turn(&self) -> Instant {
        if self.needs_no_ticks() {
            return self.next_tick + TICK_PAUSE_ALONE;
        }
        self.commit_notices
            .due()
            .map_or(self.next_tick, |due| due.min(self.next_tick))
    }

    /// Returns which reports must wake the loop. Applied entries matter at once only if they let a
    /// sole voter campaign, or shorten a full backlog. New reads wait for a round in progress.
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
        self.is_thawing = self.wiring.freezes.holds_proposals(now);
        let mut inbox = std::mem::take(&mut self.inbox);
        let notices = self.commit_notices.release(&inbox.messages, now);
        if !notices.is_empty() {
            self.wiring.transport.send(notices);
        }
        self.take_reports(&mut inbox)?;
        let heartbeats = Heartbeats::among(&inbox.messages);
        self.take_messages(&mut inbox, now);
        if let Some(index) = self.node.fork() {
            return Err(LogFault::Forked { index });
        }
        // The last messages of a stopped member must not make it seem alive.
        for member in inbox.stopped.drain(..) {
            self.node.report_stopped(member);
        }
        self.tick_if_due(now, &heartbeats);
        self.campaign_early();
        self.resend_if_due(now);
        self.take_proposals(&mut inbox, now);
        if !inbox.abandoned.is_empty() {
            self.drop_abandoned(&inbox.abandoned);
        }
        if !inbox.withdrawn.is_empty() {
            self.drop_queued(&inbox.withdrawn);
        }
        self.reads.take(&mut inbox.reads);
        let stop = inbox.stop;
        inbox.clear();
        // Keeps the allocated memory for the next turn.
        self.inbox = inbox;

        if let Some(stop) = stop {
            if !stop.transfer {
                return Ok(Turn::Stopped);
            }
            self.node.begin_leaving();
            self.stop_deadline.get_or_insert(now + TRANSFER_TIMEOUT);
        }
        if let Some(deadline) = self.stop_deadline {
            let must_stay = self.is_needed_for_successor(now) || self.node.awaits_first_entry();
            if now >= deadline || !must_stay {
                return Ok(Turn::Stopped);
            }
        }

        self.handle_effects()?;
        while self.submit_waiting(now) {
            self.handle_effects()?;
        }
        if self.node.status().is_cut_off {
            // Each caller decides how long its client should wait here.
            self.reads.fail(Unavailable::NoLeader);
        }
        self.wiring
            .freezes
            .expect_ticks(!self.needs_no_ticks(), now);
        Ok(Turn::Continue)
    }

    /// Begins or continues a transfer of leadership. Returns `false` if this member does not lead,
    /// or no other one can take over.
    fn hand_over(&mut self) -> bool {
        let Some(target) = self.node.transfer_target() else {
            return false;
        };
        self.node.transfer_leader(target);
        self.awaits_successor = true;
        true
    }

    /// Whether a stopping member must go on: to hand over, or because its successor may need its
    /// vote.
    fn is_needed_for_successor(&mut self, now: Instant) -> bool {
        let hands_over = self.hand_over();
        if self.node.is_transfer_under_way() {
            self.successor_due = None;
        }
        let is_overdue = now >= *self.successor_due.get_or_insert(now + SUCCESSOR_TIMEOUT);
        hands_over || (self.awaits_successor && self.node.status().leader == 0 && !is_overdue)
    }

    /// Ends all waiting requests with an error.
    pub fn end(&mut self) {
        let left = self.mailbox.close();
        self.reads.fail(Unavailable::Stopped);
        let queued = self
            .queued_proposals
            .drain()
            .chain(self.queued_changes.drain());
        let left_changes = left.changes.into_iter().map(|change| change.id);
        for id in queued.chain(left.proposal_ids).chain(left_changes) {
            (self.wiring.dropped)(id, Unavailable::Stopped);
        }
        // Dropping the writer finishes its queued writes.
        self.writer = None;
    }
}

/// Returns the message of a caught panic.
fn panic_text(panic: &(dyn std::any::Any + Send)) -> &str {
    let owned = panic.downcast_ref::<String>().map(String::as_str);
    let text = owned.or_else(|| panic.downcast_ref::<&str>().copied());
    text.unwrap_or("panicked")
}
