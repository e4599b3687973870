//! One member of a Raft cluster: inputs change its state, and [`Node::poll`] returns the effects.
//!
//! The `raft` crate runs in its asynchronous mode. Log entries count as appended at once, and as
//! durable when [`Node::persisted`] reports it. This decides when a message may be sent:
//!
//! - A leader sends appends while its own write is still being synced.
//! - A follower's votes and append acknowledgements wait until the write they rest on is durable.
//! - Heartbeat responses and forwarded requests never wait. They promise nothing about the log.
//!
//! A heartbeat response also confirms a read-index round. That is safe: it reports that this member
//! had not voted in a higher term *when it responded*, and such a vote is sent only once it is
//! durable.

mod followers;
mod probes;
mod retention;

use std::{
    collections::{BTreeMap, VecDeque},
    sync::Arc,
};

use bytes::Bytes;
use quorate_proto::peer as wire;
use raft::{
    Config, ProgressState, RawNode, ReadOnlyOption, SnapshotStatus, StateRole,
    eraftpb::{Entry, EntryType, Message, MessageType},
};

use self::probes::Probes;
use super::{
    AppliedState, Committed, Configuration, EntryKind, HardState, Leadership, LogPoint, LogState,
    LogStore, LogWrite, MembershipChange, ProposeError, ReadReady, Status, conf_change, convert,
    deferred_messages::{Deferral, DeferredMessages},
    effects::Effects,
    last_contact::LastContact,
    log_growth::LogGrowth,
    logging, message_checks,
    raft_storage::RaftStorage,
    random::ElectionTimeouts,
    read_context, removed_member,
    removed_member::RemovalNotice,
};

/// The leader sends a follower at most this many appends that are not acknowledged yet. Source:
/// etcd 3.7, `server/etcdserver/raft.go`.
const APPENDS_IN_FLIGHT_MAX: usize = 512;
/// A leader refuses proposals while this many bytes are not committed ([`ProposeError::Backlog`]).
const UNCOMMITTED_BYTES_MAX: u64 = 32 * 1024 * 1024;
/// One poll returns about this many bytes of committed entries, so a long log is replayed in parts.
const COMMITTED_BYTES_MAX: u64 = 4 * 1024 * 1024;
/// Deferred messages are dropped after this many election timeouts.
const DEFERRED_FOR_ELECTIONS: usize = 3;

/// The settings of a node, fixed while it runs.
#[derive(Clone, Copy, Debug)]
pub struct NodeOptions {
    /// The id of this member, which must not be 0.
    pub id: u64,
    /// Shortest election timeout in ticks; the actual one is up to twice as long. At least 2.
    pub election_ticks: usize,
    /// Seed of the election timeouts. Members need different seeds, or their elections collide.
    pub election_seed: u64,
    pub pre_vote: bool,
    /// A number that differs at each start, so read-index responses for an earlier run are ignored.
    pub start_nonce: u64,
    /// Bytes of durable entries that are kept in memory for followers.
    pub window_bytes_max: usize,
    /// The size limit for the entries of one append, in bytes.
    pub append_bytes_max: u64,
    /// The log is truncated only if at least this many entries can be removed.
    pub cut_entries_min: u64,
    /// Beyond about this size, flushed entries are kept only for followers that are catching up.
    pub kept_bytes_max: u64,
}

/// One member's Raft state machine.
pub struct Node {
    raw: RawNode<RaftStorage>,
    options: NodeOptions,
    election_timeouts: ElectionTimeouts,
    /// Effects for the next poll, in addition to those of the `raft` crate.
    out: Effects,
    /// Numbers of writes that are not durable yet, ascending.
    unsynced: VecDeque<u64>,
    /// Messages and committed entries that wait for a write, in order.
    held: VecDeque<HeldBack>,
    install: Option<PendingInstall>,
    /// Truncation of the log that is written with the next write.
    cut: Option<LogPoint>,
    /// Membership changes that are committed and not applied, by index.
    changes: BTreeMap<u64, MembershipChange>,
    /// The position of the last received snapshot. It contains all membership changes up to there.
    received: LogPoint,
    deferred: DeferredMessages,
    log_growth: LogGrowth,
    last_contact: LastContact,
    probes: Probes,
    removal_notice: RemovalNotice,
    hard_state: HardState,
    leadership: Leadership,
    /// See [`Self::hold_committed`].
    hold_committed: bool,
    /// The highest index reported as applied. The `raft` crate may learn it later.
    applied: u64,
    /// The time in milliseconds since 1970, set by the caller. See [`super::term_max`] for its use.
    pub unix_millis: u64,
}

/// Messages and committed entries that are released when write `after` is durable.
struct HeldBack {
    after: u64,
    messages: Vec<Message>,
    committed: Vec<Committed>,
}

/// A received snapshot that is being installed. Log writes are collected here until it is.
struct PendingInstall {
    point: LogPoint,
    write: LogWrite,
}

impl Node {
    /// Starts a node on a log that [`super::recover()`] has prepared. `applied` is from the
    /// backend.
    ///
    /// # Panics
    /// If the state is inconsistent.
    pub fn new(
        options: NodeOptions,
        log: Arc<dyn LogStore>,
        state: &LogState,
        applied: AppliedState,
    ) -> Self {
        assert!(
            options.election_ticks >= 2,
            "a heartbeat must fit in an election timeout"
        );
        let applied_index = applied.index;
        let config = Config {
            id: options.id,
            election_tick: options.election_ticks,
            heartbeat_tick: 1,
            applied: applied_index,
            max_size_per_msg: options.append_bytes_max,
            max_inflight_msgs: APPENDS_IN_FLIGHT_MAX,
            check_quorum: true,
            pre_vote: options.pre_vote,
            read_only_option: ReadOnlyOption::Safe,
            batch_append: true,
            max_uncommitted_size: UNCOMMITTED_BYTES_MAX,
            max_committed_size_per_ready: COMMITTED_BYTES_MAX,
            ..Config::default()
        };
        let storage = RaftStorage::new(log, state, applied, options.window_bytes_max);
        let raw = RawNode::new(&config, storage, &logging::logger())
            .expect("options and recovered state are checked");
        Self {
            raw,
            election_timeouts: ElectionTimeouts::new(options.election_seed),
            options,
            out: Effects::default(),
            unix_millis: 0,
            unsynced: VecDeque::new(),
            held: VecDeque::new(),
            install: None,
            cut: None,
            changes: BTreeMap::new(),
            received: LogPoint::default(),
            deferred: DeferredMessages::default(),
            log_growth: LogGrowth::default(),
            last_contact: LastContact::default(),
            probes: Probes::default(),
            removal_notice: RemovalNotice::default(),
            hard_state: state.hard_state,
            leadership: Leadership {
                term: state.hard_state.term,
                ..Leadership::default()
            },
            hold_committed: false,
            applied: applied_index,
        }
    }

    /// Advances the time by one tick, which is one heartbeat interval.
    pub fn tick(&mut self) {
        self.deferred
            .tick(DEFERRED_FOR_ELECTIONS * self.options.election_ticks);
        self.last_contact.tick();
        self.probes.tick();
        self.shrink_window();
        if self.may_campaign() {
            self.set_election_timeout();
            self.raw.tick();
        }
        if self.raw.raft.state != StateRole::Leader
            && self.removal_notice.tick(self.options.election_ticks)
        {
            let raft = &self.raw.raft;
            let notice =
                removed_member::notice(self.options.id, raft.term, raft.raft_log.commit_info());
            let voters = raft.prs().conf().voters().ids();
            self.out.send.extend(voters.iter().map(|to| wire::Message {
                to,
                ..notice.clone()
            }));
        }
    }

    /// Replaces the election timeout of the `raft` crate by one from the seed, when a wait begins.
    fn set_election_timeout(&mut self) {
        if self.raw.raft.election_elapsed == 0 {
            let wait = self.election_timeouts.draw(self.options.election_ticks);
            self.raw.raft.set_randomized_election_timeout(wait);
        }
    }

    /// Whether this member may campaign. It may not:
    /// - as the only voter, until its whole log is durable: it would be the leader immediately
    /// - while a snapshot is installed: the `raft` crate would read entries that are removed
    fn may_campaign(&self) -> bool {
        let raft = &self.raw.raft;
        let is_written =
            self.unsynced.is_empty() && raft.raft_log.persisted == raft.raft_log.last_index();
        let alone_and_writing = raft.prs().is_singleton() && !is_written;
        raft.state == StateRole::Leader || !(alone_and_writing || self.is_behind_log())
    }

    /// Whether the log starts after the applied index, because a snapshot is being installed.
    fn is_behind_log(&self) -> bool {
        self.raw.raft.raft_log.applied < self.raw.store().start().index
    }

    /// Reports that this member was removed from the cluster before this start.
    pub fn set_removed(&mut self) {
        self.removal_notice.set_removed();
    }

    /// Skips most of the first election timeout: no leader exists when a whole cluster starts.
    /// Source: etcd 3.7, `server/etcdserver/server.go`.
    pub fn skip_first_wait(&mut self) {
        for _ in 1..self.options.election_ticks {
            self.set_election_timeout();
            self.raw.tick();
        }
    }

    /// Starts an election now, unless committed membership changes are not applied yet.
    pub fn campaign(&mut self) {
        if self.may_campaign() {
            // An error means that no election was started.
            let _ = self.raw.campaign();
        }
    }

    /// Proposes entries: all are accepted, or none. A follower forwards them to the leader.
    pub fn propose(&mut self, batch: &[Bytes]) -> Result<(), ProposeError> {
        if batch.is_empty() {
            return Ok(());
        }
        let entries = batch
            .iter()
            .map(|data| Entry {
                data: data.clone(),
                ..Default::default()
            })
            .collect();
        self.propose_entries(entries)
    }

    /// Proposes a membership change. The state machine gets `context` as the data of the entry.
    /// Returns [`ProposeError::ChangePending`] on a leader whose previous change is not applied
    /// yet.
    pub fn propose_change(
        &mut self,
        change: MembershipChange,
        context: Bytes,
    ) -> Result<(), ProposeError> {
        if self.has_pending_change() {
            return Err(ProposeError::ChangePending);
        }
        let mut entry = Entry::default();
        entry.set_entry_type(EntryType::EntryConfChange);
        entry.data = conf_change::encode(change);
        entry.context = context;
        self.propose_entries(vec![entry])
    }

    /// Whether this member leads, and its log may have a membership change that is not applied yet.
    pub fn has_pending_change(&self) -> bool {
        self.raw.raft.state == StateRole::Leader && self.raw.raft.has_pending_conf()
    }

    fn propose_entries(&mut self, entries: Vec<Entry>) -> Result<(), ProposeError> {
        if self.raw.raft.leader_id == 0 {
            return Err(ProposeError::NoLeader);
        }
        if self.raw.raft.lead_transferee.is_some() {
            return Err(ProposeError::Transferring);
        }
        let mut message = Message::default();
        message.set_msg_type(MessageType::MsgPropose);
        message.from = self.options.id;
        message.set_entries(entries.into());
        self.raw
            .raft
            .step(message)
            .map_err(|_| ProposeError::Backlog)
    }

    /// Processes a message from another member. An invalid one is logged and dropped. Returns the
    /// proposals that it forwards; the caller passes them to [`Self::propose`].
    pub fn step(&mut self, message: wire::Message) -> Vec<Bytes> {
        if self.raw.raft.prs().get(message.from).is_some() {
            self.last_contact.record(message.from);
        }
        let own_term = self.raw.raft.term;
        let last_index = self.raw.raft.raft_log.last_index();
        let plausible = message_checks::check(&message, own_term, last_index, self.unix_millis);
        if plausible.is_ok() {
            message_checks::assert_log_is_complete(&message, own_term, last_index);
            let log = &self.raw.raft.raft_log;
            if message.index == log.committed {
                message_checks::assert_same_beginning(&message, own_term, log.commit_info());
            }
        }
        match plausible.and_then(|()| convert::from_wire(message, self.options.id)) {
            Ok(message) if convert::only_forwards_proposals(&message) => {
                return message
                    .entries
                    .into_iter()
                    .map(|entry| entry.data)
                    .collect();
            }
            Ok(message) => self.step_checked(message),
            Err(bad) => tracing::warn!("dropped a message from a peer: {bad}"),
        }
        Vec::new()
    }

    /// Whether the snapshot of this index was accepted and is being, or will be, installed.
    pub fn installs_snapshot(&self, index: u64) -> bool {
        let waiting = self
            .raw
            .snap()
            .map(|snapshot| snapshot.get_metadata().index);
        waiting == Some(index)
            || self
                .install
                .as_ref()
                .is_some_and(|install| install.point.index == index)
    }

    fn step_checked(&mut self, message: Message) {
        let Some(message) = self.deferred.defer(message, self.deferral()) else {
            return;
        };
        let asks = matches!(
            message.get_msg_type(),
            MessageType::MsgAppendResponse | MessageType::MsgReadIndex
        );
        if asks && self.is_removed_leader() {
            return;
        }
        // Only a leader has a leadership to transfer.
        if message.get_msg_type() == MessageType::MsgTransferLeader
            && self.raw.raft.state != StateRole::Leader
        {
            return;
        }
        // This member can't campaign now, so it ignores these messages. A leadership transfer then
        // times out. A late vote would make it leader if it has become the only voter.
        let stands = matches!(
            message.get_msg_type(),
            MessageType::MsgTimeoutNow
                | MessageType::MsgRequestPreVoteResponse
                | MessageType::MsgRequestVoteResponse
        );
        if stands && !self.may_campaign() {
            return;
        }
        self.drop_obsolete_probes(&message);
        if let Err(error) = self.raw.step(message) {
            tracing::debug!("the consensus library dropped a message: {error}");
        }
    }

    /// Starts a read-index round; [`Effects::reads`] returns `request` when it ends. A leader
    /// change or a lost message aborts it silently. Retry with another number: numbers must not
    /// repeat.
    pub fn read_index(&mut self, request: u64) {
        let context = read_context::encode(self.options.id, self.options.start_nonce, request);
        let entry = Entry {
            data: context,
            ..Default::default()
        };
        let mut message = Message::default();
        message.set_msg_type(MessageType::MsgReadIndex);
        message.set_entries(vec![entry].into());
        self.step_checked(message);
    }

    /// Transfers leadership to `member`. A follower forwards the request to its leader. The attempt
    /// is abandoned after one election timeout.
    pub fn transfer_leader(&mut self, member: u64) {
        self.raw.transfer_leader(member);
    }

    /// Reports that sending to this member failed.
    pub fn report_unreachable(&mut self, member: u64) {
        self.probes.clear(member);
        self.raw.report_unreachable(member);
    }

    /// Reports how a snapshot transfer to this member ended.
    pub fn report_snapshot(&mut self, member: u64, ok: bool) {
        self.raw.report_snapshot(
            member,
            if ok {
                SnapshotStatus::Finish
            } else {
                SnapshotStatus::Failure
            },
        );
    }

    /// Reports that all writes up to this number are durable.
    pub fn persisted(&mut self, number: u64) {
        while self
            .unsynced
            .front()
            .is_some_and(|&waiting| waiting <= number)
        {
            self.unsynced.pop_front();
        }
        self.raw.mut_store().persisted(number);
        self.shrink_window();
        self.on_persist(number);
        while self.held.front().is_some_and(|held| held.after <= number) {
            let held = self.held.pop_front().expect("just seen");
            for message in held.messages {
                convert::to_wire(message, self.options.append_bytes_max, &mut self.out.send);
            }
            self.out.committed.extend(held.committed);
        }
        self.advance_applied();
    }

    /// Drops entries from memory that are applied here, and that all active followers have.
    fn shrink_window(&mut self) {
        let raft = &self.raw.raft;
        let followers = raft.prs().iter().filter(|(_, peer)| {
            raft.state == StateRole::Leader && peer.state == ProgressState::Replicate
        });
        let needed = followers
            .map(|(_, peer)| peer.matched)
            .fold(self.applied, u64::min);
        self.raw.mut_store().shrink_window(needed);
    }

    fn on_persist(&mut self, number: u64) {
        if !self.is_removed_leader() {
            self.raw.on_persist_ready(number);
        }
    }

    /// Whether this member leads although it was removed. It continues to lead, so that its
    /// heartbeats announce that the change is committed. An append may be lost or refused, and the
    /// other members may be too few to learn of it without this one.
    ///
    /// It must neither commit entries nor serve reads, because the `raft` crate assumes for both
    /// that the leader is a voter.
    fn is_removed_leader(&self) -> bool {
        self.raw.raft.state == StateRole::Leader
            && self.raw.raft.prs().get(self.options.id).is_none()
    }

    /// Reports that entries up to `index` are applied in memory.
    pub fn applied(&mut self, index: u64) {
        self.applied = self.applied.max(index);
        self.advance_applied();
    }

    fn advance_applied(&mut self) {
        let log = &self.raw.raft.raft_log;
        let may = self.applied.min(log.committed).min(log.persisted);
        if may > log.applied {
            self.raw.advance_apply_to(may);
        }
    }

    /// Reports that the membership change at `index` was applied, or refused (`accepted` is false)
    /// and has no effect. `expected` is the state machine's configuration. Returns the one in
    /// force.
    ///
    /// # Panics
    /// If there is no such change, or the two configurations differ.
    pub fn conf_change_applied(
        &mut self,
        index: u64,
        accepted: bool,
        expected: &Configuration,
    ) -> Configuration {
        let Some(change) = self.changes.remove(&index) else {
            assert!(
                index <= self.received.index,
                "only committed changes are applied"
            );
            // The snapshot received meanwhile contains the change, and its configuration is in
            // force.
            return self.configuration();
        };
        let state = if accepted {
            self.raw
                .apply_conf_change(&change.to_raft())
                .expect("what the state machine accepted the library does too")
        } else {
            self.raw.raft.prs().conf().to_conf_state()
        };
        let configuration = convert::configuration(&state);
        assert_eq!(
            &configuration, expected,
            "the change at {index} means the same to consensus and to the state machine"
        );
        if accepted && matches!(change, MembershipChange::Remove(id) if id == self.options.id) {
            self.removal_notice.set_removed();
        }
        configuration
    }

    /// The membership change at `index`, if it is committed and not applied.
    #[cfg(test)]
    pub(super) fn change_at(&self, index: u64) -> Option<MembershipChange> {
        self.changes.get(&index).copied()
    }

    /// Reports that the received snapshot is installed in the backend. The log is reset to it. The
    /// leader gets an acknowledgement when that is durable.
    ///
    /// # Panics
    /// If no snapshot, or another one, was being installed.
    pub fn snapshot_installed(&mut self, state: AppliedState) {
        let install = self.install.take().expect("a state was being installed");
        assert_eq!(
            install.point,
            state.point(),
            "the installed state is the one that was received"
        );
        self.applied = self.applied.max(state.index);
        self.raw.mut_store().set_durable_state(state);
        let mut write = install.write;
        write.reset = Some(install.point);
        let hard_state = write.hard_state.get_or_insert(self.hard_state);
        hard_state.commit = hard_state.commit.max(install.point.index);
        self.out.write = Some(write);
    }

    /// The role, term and log positions of this member.
    pub fn status(&self) -> Status {
        let raft = &self.raw.raft;
        let leads = raft.state == StateRole::Leader;
        let alone = leads && raft.prs().is_singleton() && !self.is_removed_leader();
        Status {
            term: raft.term,
            leader: raft.leader_id,
            role: convert::role(raft.state),
            committed: raft.raft_log.committed,
            applied: self.applied,
            last_index: raft.raft_log.last_index(),
            decides_alone: alone && raft.commit_to_current_term(),
        }
    }

    /// The configuration in force.
    pub fn configuration(&self) -> Configuration {
        convert::configuration(&self.raw.raft.prs().conf().to_conf_state())
    }

    /// Turns backpressure from an overloaded state machine on or off. While it is on, committed
    /// entries alone cause no effects. A limited batch of them still accompanies each other effect.
    pub fn hold_committed(&mut self, hold: bool) {
        self.hold_committed = hold;
    }

    /// Whether the `raft` crate has nothing to report but committed entries.
    fn only_committed(&self) -> bool {
        let raft = &self.raw.raft;
        let hard_state = HardState {
            term: raft.term,
            vote: raft.vote,
            commit: raft.raft_log.committed,
        };
        let leads = raft.state == StateRole::Leader;
        raft.msgs.is_empty()
            && raft.read_states.is_empty()
            && raft.raft_log.unstable_entries().is_empty()
            && self.raw.snap().is_none()
            && hard_state == self.hard_state
            && (raft.leader_id, leads) == (self.leadership.leader, self.leadership.is_self)
    }

    /// Returns the next effects. After each batch of inputs, call it until it returns `None`.
    pub fn poll(&mut self) -> Option<Effects> {
        self.release_deferred();
        if self.raw.store().take_postponed_sending() {
            self.send_more();
        }
        if self.raw.has_ready() && !(self.hold_committed && self.only_committed()) {
            self.take_ready();
        }
        if self.out.is_empty() {
            self.raw.store().end_turn();
            return None;
        }
        Some(std::mem::take(&mut self.out))
    }

    /// Whether [`Self::poll`] has more log entries for followers, even without further inputs.
    pub fn has_more_to_send(&self) -> bool {
        self.raw.store().is_sending_postponed()
    }

    fn take_ready(&mut self) {
        let mut ready = self.raw.ready();
        let number = ready.number();
        let raft = &self.raw.raft;
        let hard_state = HardState {
            term: raft.term,
            vote: raft.vote,
            commit: raft.raft_log.committed,
        };
        self.hard_state.assert_allows(hard_state);
        let elected =
            (hard_state.term, hard_state.vote) != (self.hard_state.term, self.hard_state.vote);
        self.hard_state = hard_state;
        self.update_leadership(ready.ss().is_some());

        for read in ready.take_read_states() {
            self.out
                .reads
                .extend(self.read_ready(&read.request_ctx, read.index));
        }
        let committed = self.take_committed(ready.take_committed_entries());
        let entries = ready.take_entries();
        let received = ready.snapshot().get_metadata();
        let received = (received.index > 0).then_some(LogPoint {
            index: received.index,
            term: received.term,
        });

        // The commit of a membership change is durable before the change takes effect, so that a
        // restart never goes back behind it.
        let changes_membership = committed
            .iter()
            .any(|entry| entry.kind == EntryKind::ConfChange);
        if elected || !entries.is_empty() || changes_membership || received.is_some() {
            let mut write = LogWrite {
                number,
                hard_state: Some(hard_state),
                cut: self.cut.take(),
                ..LogWrite::default()
            };
            write.entries = entries.iter().map(convert::log_entry).collect();
            if let Some(point) = received {
                self.raw.mut_store().reset(number, point);
            }
            if let Some(last) = entries.last() {
                self.log_growth.appended(
                    last.index,
                    entries.iter().map(|entry| entry.data.len() as u64).sum(),
                );
            }
            self.raw.mut_store().append(number, entries);
            self.write(write, received);
        }
        let now = self.limit_probes(ready.take_messages());
        let later = ready.take_persisted_messages();
        self.raw.advance_append_async(ready);

        let mut held = Vec::new();
        for message in now {
            convert::to_wire(message, self.options.append_bytes_max, &mut self.out.send);
        }
        for message in later {
            if self.unsynced.is_empty() || convert::needs_no_sync(message.get_msg_type()) {
                convert::to_wire(message, self.options.append_bytes_max, &mut self.out.send);
            } else {
                held.push(message);
            }
        }
        self.release_or_hold(number, held, committed, changes_membership);
    }

    fn write(&mut self, mut write: LogWrite, received: Option<LogPoint>) {
        self.unsynced.push_back(write.number);
        match (&mut self.install, received) {
            (_, Some(point)) => {
                write.cut = None;
                self.changes.clear();
                // The snapshot contains the entries that still wait for a write; they must not
                // follow it.
                self.held.iter_mut().for_each(|held| held.committed.clear());
                self.received = point;
                self.install = Some(PendingInstall { point, write });
                self.out.install_snapshot = Some(point);
            }
            (Some(install), None) => install.write.merge(write),
            (None, None) => match &mut self.out.write {
                Some(earlier) => earlier.merge(write),
                None => self.out.write = Some(write),
            },
        }
    }

    /// Releases messages and committed entries, or holds them until the writes they rest on are
    /// durable. Committed entries stay in order.
    fn release_or_hold(
        &mut self,
        number: u64,
        messages: Vec<Message>,
        committed: Vec<Committed>,
        wait: bool,
    ) {
        let Some(&last) = self.unsynced.back() else {
            self.on_persist(number);
            self.out.committed.extend(committed);
            return;
        };
        let entries_wait = wait || self.held.iter().any(|held| !held.committed.is_empty());
        let mut held = HeldBack {
            after: last,
            messages,
            committed: Vec::new(),
        };
        if entries_wait {
            held.committed = committed;
        } else {
            self.out.committed.extend(committed);
        }
        if !held.messages.is_empty() || !held.committed.is_empty() {
            self.held.push_back(held);
        }
    }

    fn take_committed(&mut self, entries: Vec<Entry>) -> Vec<Committed> {
        let mut taken = Vec::with_capacity(entries.len());
        for entry in entries {
            let (committed, change) = convert::committed(entry);
            if let Some(change) = change {
                self.changes.insert(committed.index, change);
            }
            taken.push(committed);
        }
        taken
    }

    fn update_leadership(&mut self, changed: bool) {
        let raft = &self.raw.raft;
        if !changed && raft.term == self.leadership.term {
            return;
        }
        let leadership = Leadership {
            term: raft.term,
            leader: raft.leader_id,
            is_self: raft.state == StateRole::Leader,
        };
        if leadership != self.leadership {
            self.leadership = leadership;
            self.out.leadership = Some(leadership);
        }
    }

    /// Returns the finished read-index round, unless another member or an earlier run began it.
    fn read_ready(&self, context: &[u8], index: u64) -> Option<ReadReady> {
        let request = read_context::decode(context, self.options.id, self.options.start_nonce)?;
        Some(ReadReady { request, index })
    }

    /// Whether this leader has yet to commit in its term. Until then it can't know the commit
    /// index.
    pub(super) fn awaits_first_commit(&self) -> bool {
        self.raw.raft.state == StateRole::Leader && !self.raw.raft.commit_to_current_term()
    }

    fn deferral(&self) -> Deferral {
        let raft = &self.raw.raft;
        let leads = raft.state == StateRole::Leader;
        Deferral {
            reads: self.awaits_first_commit(),
            changes: leads && (raft.has_pending_conf() || raft.lead_transferee.is_some()),
        }
    }

    fn release_deferred(&mut self) {
        // The messages keep waiting until there is a leader to which they can be forwarded.
        if self.deferred.is_empty() || self.raw.raft.leader_id == 0 {
            return;
        }
        let leads = self.raw.raft.state == StateRole::Leader;
        for message in self.deferred.release(leads, self.deferral()) {
            self.step_checked(message);
        }
    }

    /// First and last index of the log.
    #[cfg(test)]
    pub(crate) fn log_span(&self) -> (u64, u64) {
        (
            self.raw.store().start().index + 1,
            self.raw.raft.raft_log.last_index(),
        )
    }
}
