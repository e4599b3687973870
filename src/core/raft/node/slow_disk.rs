//! Keeps a member serving while its disk is slower than those of a quorum.
//!
//! - A committed entry is on a quorum of disks, so it is applied before this member's own sync.
//! - A follower still acknowledges only synced entries. Meanwhile it sends *receipts*: heartbeat
//!   responses with the last index that it has in memory. A receipt lets the leader send further
//!   entries, and never counts towards a commit. etcd ignores that index.
//! - A leader whose disk stays slow transfers its leadership.
//!
//! `docs/internals/failover.md` explains why this is safe.

use raft::{
    GetEntriesContext, ProgressState,
    eraftpb::{EntryType, Message, MessageType},
};

use super::{COMMITTED_BYTES_MAX, Node};
use crate::{LogPoint, convert};

/// A follower accepts no further entries while it has this many bytes that are not synced.
const UNSYNCED_BYTES_MAX: usize = 64 * 1024 * 1024;
/// A working disk writes at least this many bytes in a tick.
const BYTES_PER_TICK_MIN: usize = 1024 * 1024;
/// A disk is slow when it has lagged for this many election timeouts.
const SLOW_AFTER_ELECTIONS: usize = 2;
/// A member transfers its leadership for a slow disk at most once in this many election timeouts.
const TRANSFER_PAUSE_ELECTIONS: usize = 60;
/// With a disk that syncs nothing, it tries again after this many.
const STALLED_TRANSFER_PAUSE_ELECTIONS: usize = 2;
/// What the `raft` crate keeps of each batch of its output until all earlier writes are synced.
const BYTES_PER_READY: usize = 64;

/// How this member's disk compares with those of a quorum.
#[derive(Default)]
pub(super) struct DiskLag {
    /// The commit index at the last tick. The disk lags if it lacks that entry a tick later.
    committed: u64,
    /// Rises with each tick at which the disk lags, and falls with each other one.
    lagging_ticks: usize,
    /// Ticks since the last sync ended, or since nothing was left to write.
    pub stalled_ticks: usize,
    /// Set when `lagging_ticks` reaches its limit, and cleared when it is 0 again.
    pub is_slow: bool,
    /// `None` before the first attempt to transfer leadership.
    ticks_since_transfer: Option<usize>,
    /// The number of the last batch of output of the `raft` crate.
    pub last_ready: u64,
    /// The index of the last change of membership that was committed before its sync.
    unsynced_change: u64,
    /// The index of the last receipt, and the term in which it was sent.
    receipt: LogPoint,
}

impl DiskLag {
    /// Whether the disk has lagged recently.
    pub(super) fn lags(&self) -> bool {
        self.lagging_ticks > 0
    }
}

impl Node {
    /// Whether so many entries wait for the disk that the caller must drop further appends.
    pub fn is_log_backlog_full(&self) -> bool {
        let Some(oldest) = self.unsynced.front() else {
            return false;
        };
        let readies = (self.disk.last_ready - oldest) as usize;
        self.raw.store().unsynced_bytes() + readies * BYTES_PER_READY >= UNSYNCED_BYTES_MAX
    }

    /// Whether a follower must ignore all messages, because each answer would take more memory.
    pub(super) fn is_out_of_backlog(&self) -> bool {
        self.has_disk_stalled() && self.is_log_backlog_full() && !self.is_leader()
    }

    /// Whether the disk has stalled, and this member cannot apply further entries without it.
    pub(super) fn is_blocked_by_disk(&self) -> bool {
        self.has_disk_stalled() && (self.is_log_backlog_full() || self.change_awaits_sync())
    }

    /// Whether no sync has ended for two election timeouts, beyond the time that the bytes need.
    pub(super) fn has_disk_stalled(&self) -> bool {
        let ticks_to_write = self.raw.store().oldest_unsynced_bytes() / BYTES_PER_TICK_MIN;
        self.disk.stalled_ticks >= self.slow_after_ticks() + ticks_to_write
    }

    /// Whether a committed change of membership waits for the disk, and all later entries with it.
    fn change_awaits_sync(&self) -> bool {
        let is_next = self.disk.unsynced_change > self.delivered;
        is_next || !self.held_entries.is_empty()
    }

    fn slow_after_ticks(&self) -> usize {
        SLOW_AFTER_ELECTIONS * self.options.election_ticks
    }

    /// Compares the disk with those of the quorum, and transfers leadership if it stays behind.
    pub(super) fn tick_disk(&mut self) {
        let slow_after = self.slow_after_ticks();
        let is_writing = !self.unsynced.is_empty() && self.install.is_none();
        let log = &self.raw.raft.raft_log;
        let disk = &mut self.disk;
        let lags = is_writing && log.persisted < disk.committed;
        disk.committed = log.committed;
        disk.stalled_ticks = if is_writing {
            disk.stalled_ticks + 1
        } else {
            0
        };
        disk.ticks_since_transfer = disk.ticks_since_transfer.map(|ticks| ticks + 1);
        disk.lagging_ticks = if lags {
            slow_after.min(disk.lagging_ticks + 1)
        } else {
            disk.lagging_ticks.saturating_sub(1)
        };

        if !disk.is_slow && disk.lagging_ticks == slow_after {
            disk.is_slow = true;
            tracing::warn!("the disk of the raft log is slower than those of the other members");
        } else if disk.is_slow && !disk.lags() {
            disk.is_slow = false;
            tracing::info!("the disk of the raft log has caught up");
        }
        if (lags && disk.is_slow) || self.is_blocked_by_disk() {
            let elections = if self.has_disk_stalled() {
                STALLED_TRANSFER_PAUSE_ELECTIONS
            } else {
                TRANSFER_PAUSE_ELECTIONS
            };
            self.transfer_to_faster_member("the disk of the raft log is slow", elections);
        }
    }

    /// Transfers leadership, unless this member has tried that within this many election timeouts.
    /// `reason` is logged.
    pub(super) fn transfer_to_faster_member(&mut self, reason: &str, elections: usize) {
        let pause = elections * self.options.election_ticks;
        if self
            .disk
            .ticks_since_transfer
            .is_some_and(|ticks| ticks < pause)
        {
            return;
        }
        let Some(target) = self.transfer_target() else {
            return;
        };
        tracing::warn!(
            target = %format!("{target:x}"),
            "{reason}; transferring leadership"
        );
        self.disk.ticks_since_transfer = Some(0);
        self.transfer_leader(target);
    }

    /// Adds committed entries that are not synced here to the effects. The `raft` crate returns
    /// them only after the sync. A change of membership always waits for that.
    pub(super) fn deliver_unsynced(&mut self) {
        let log = &self.raw.raft.raft_log;
        let is_next_unsynced = (log.persisted..log.committed).contains(&self.delivered);
        let awaits_snapshot = log.persisted < self.received.index;
        if !is_next_unsynced || awaits_snapshot || self.change_awaits_sync() {
            return;
        }
        let entries = log
            .slice(
                self.delivered + 1,
                log.committed + 1,
                COMMITTED_BYTES_MAX,
                GetEntriesContext::empty(false),
            )
            .expect("entries stay in memory until they are synced");
        for entry in entries {
            if entry.get_entry_type() != EntryType::EntryNormal {
                self.disk.unsynced_change = entry.index;
                break;
            }
            self.delivered = entry.index;
            let (committed, _) = convert::committed(entry);
            self.out.committed.push(committed);
        }
    }

    /// Returns a receipt for an acknowledgement that must wait for a lagging disk.
    pub(super) fn receipt_for(&mut self, held: &Message) -> Option<Message> {
        let is_acknowledgement =
            held.get_msg_type() == MessageType::MsgAppendResponse && !held.reject;
        // The leader answers a receipt with an append, so only progress may cause another one.
        let last = self.disk.receipt;
        let is_progress = (held.term, held.index) > (last.term, last.index);
        if !self.disk.lags() || !is_acknowledgement || !is_progress {
            return None;
        }
        self.disk.receipt = LogPoint {
            index: held.index,
            term: held.term,
        };
        let mut receipt = held.clone();
        receipt.set_msg_type(MessageType::MsgHeartbeatResponse);
        Some(receipt)
    }

    /// Repeats the last receipt in a response to a heartbeat, because it may have been lost.
    pub(super) fn repeat_receipt(&self, message: &mut Message) {
        let is_response = message.get_msg_type() == MessageType::MsgHeartbeatResponse;
        if is_response && message.term == self.disk.receipt.term && !self.is_log_backlog_full() {
            message.index = self.disk.receipt.index;
        }
    }

    /// Lets a leader continue after the entries for which `response` is a receipt.
    pub(super) fn take_receipt(&mut self, response: &Message) {
        let raft = &self.raw.raft;
        let is_current = response.term == raft.term && response.index <= raft.raft_log.last_index();
        if !self.is_leader() || !is_current {
            return;
        }
        let Some(follower) = self.raw.raft.mut_prs().get_mut(response.from) else {
            return;
        };
        if response.index <= follower.matched {
            return;
        }
        match (response.get_msg_type(), follower.state) {
            (MessageType::MsgHeartbeatResponse, ProgressState::Replicate) => {
                follower.ins.free_to(response.index);
            }
            (MessageType::MsgHeartbeatResponse, ProgressState::Probe) => {
                follower.become_replicate();
                follower.next_idx = response.index + 1;
            }
            (MessageType::MsgAppendResponse, _) if response.reject => {
                self.probe_unacknowledged(response.from, response.index);
            }
            _ => {}
        }
    }

    /// Probes a follower at `index` if it has sent only receipts in this term. After a lost
    /// message, the `raft` crate would go back to the start of the log, and send a snapshot.
    pub(super) fn probe_unacknowledged(&mut self, member: u64, index: u64) {
        if let Some(follower) = self.raw.raft.mut_prs().get_mut(member)
            && follower.state == ProgressState::Replicate
            && follower.matched == 0
        {
            follower.become_probe();
            follower.next_idx = index + 1;
        }
    }
}
