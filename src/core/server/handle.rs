//! [`ServerHandle`]: the entry point for requests. It proposes commands, and
//! [makes reads linearizable](super::linearizable).

use std::{
    ops::Deref,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64},
    },
    time::{Duration, Instant},
};

use bytes::Bytes;
use crossbeam_utils::atomic::AtomicCell;
use parking_lot::Mutex;
use prost::Message;
use quorate_config::{ServerConfig, limits};
use quorate_peer::SharedTransport;
use quorate_proto::etcdserverpb::{AlarmRequest, ResponseHeader, alarm_request::AlarmAction};
use quorate_runtime::clock::{self, Clock};
use quorate_security::{
    audit::Change,
    users::{Authenticator, Caller},
};
use quorate_state::{
    alarm::AlarmKind,
    apply::{Command, MemoryLimit, Proposal, Reply, SharedState},
    auth::Author,
    membership::{FORMAT_OF_MEMORY_LIMITS, Member, MemberChange, Membership, Operation},
    refusal::{MemoryRefusal, Refusal},
};
use scopeguard::ScopeGuard;

use super::{
    admission::{
        memory::Account,
        users::Users,
        write_deposit::Deposit,
        write_queue::{WritePermit, WriteQueue, Writer},
    },
    apply::apply_progress::ApplyProgress,
    consensus::{
        freezes::Freezes,
        node_handle::NodeHandle,
        pending_requests::{Delivery, PendingRequests, ReplyMemory},
        shared_reads::SharedReads,
    },
    corruption::compact_hashes::CompactHashes,
    disk::{flush_signal::FlushSignal, sweep_progress::SweepProgress},
    history::rules::conflicts::Conflict,
    leases::clock::LeaseClock,
    metrics::{Metrics, stages::Stage},
    unavailable::Unavailable,
};

/// The ids of this member and its cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Identity {
    pub cluster_id: u64,
    pub member_id: u64,
}

/// The parts of a running member that requests and background jobs use.
pub struct ServerParts {
    pub identity: Identity,
    pub config: ServerConfig,
    /// The clock for everything that waits on behalf of a request.
    pub clock: Clock,
    pub metrics: Arc<Metrics>,
    /// Stops this member, with the reason for the log.
    pub on_fault: Arc<dyn Fn(String) + Send + Sync>,

    /// The state machine, for reading.
    pub state: SharedState,
    /// The index and term of the last applied entry.
    pub progress: Arc<ApplyProgress>,
    pub leases: Arc<LeaseClock>,
    /// Tokens, passwords and the audit log.
    pub auth: Arc<Authenticator>,

    /// The raft thread.
    pub node: NodeHandle,
    /// The links to the other members.
    pub transport: SharedTransport,
    pub admission: AdmissionParts,
    pub disk: DiskParts,
    pub(crate) quorum: QuorumParts,
}

/// What limits the requests of clients, and holds those that wait.
pub struct AdmissionParts {
    /// The account for work without a connection. It leads to the budget of all clients.
    pub memory: Arc<Account>,
    pub users: Users,
    pub write_queue: WriteQueue,
    /// The proposals that wait for their outcome.
    pub pending_requests: Arc<PendingRequests>,
    pub freezes: Arc<Freezes>,
}

impl AdmissionParts {
    /// Returns the number of writes that wait for capacity.
    pub fn waiting_writes(&self) -> usize {
        self.write_queue.waiting() + self.users.waiting_writes()
    }
}

/// The work on the state file, and the space for it.
pub struct DiskParts {
    /// The flush thread.
    pub flush: FlushSignal,
    pub sweep: Arc<SweepProgress>,
    pub compact_hashes: Arc<CompactHashes>,
    /// Bytes of the writes that have passed the check for space, and are not applied yet.
    pub reserved_space: AtomicU64,
    /// Bytes of new data for which a quorum of disks has space. `None` if no other voter reports it.
    pub quorum_space: AtomicCell<Option<u64>>,
    /// Bytes of the writes that have passed the check for space since `quorum_space` was set.
    pub written_since_report: AtomicU64,
    /// When a write that was refused for a full disk last made this member cut its log.
    pub last_cut_for_space: AtomicCell<Option<Instant>>,
    /// The index of the last snapshot that a leader has offered to this member, or 0.
    pub offered_snapshot: AtomicU64,
}

impl DiskParts {
    /// Begins the sweep of a compaction that waits for a later flush or for a backup. Call it before
    /// a wait for that sweep, which would otherwise begin up to a second later.
    pub fn end_rest_of_sweep(&self) {
        let is_waiting = self.sweep.may_rest() || self.sweep.is_held();
        if is_waiting && self.sweep.slice(i64::MAX).is_some() {
            self.flush.request_flush();
        }
    }
}

/// The beginning of a standby's last successful linearizable read.
#[derive(Clone, Copy, Debug)]
pub struct UpToDate {
    pub at: Instant,
    /// The same moment in milliseconds since 1970.
    pub unix_millis: u64,
}

/// What this member asks the others, and what they have answered.
#[derive(Default)]
pub(crate) struct QuorumParts {
    pub shared_reads: SharedReads,
    /// The groups of renewals, which wait for a read index but not for its entries.
    pub shared_renewals: SharedReads<Result<u64, Unavailable>>,
    /// The last index that was not committed in time; 0 if there was none.
    pub overdue_index: Arc<AtomicU64>,
    /// Set when the other members have removed this one. It stops then.
    pub removed: Arc<AtomicBool>,
    /// See [`ServerHandle::up_to_date`].
    pub up_to_date: Mutex<Option<UpToDate>>,
    /// See [`ServerHandle::conflicts`].
    pub conflicts: Mutex<Vec<Conflict>>,
}

/// The entry point for requests. It is cheap to clone, and dereferences to its [`ServerParts`].
#[derive(Clone)]
pub struct ServerHandle(Arc<ServerParts>);

impl Deref for ServerHandle {
    type Target = ServerParts;

    fn deref(&self) -> &ServerParts {
        &self.0
    }
}

impl ServerHandle {
    /// Wraps the parts, and records whether this member is a learner.
    pub fn new(parts: ServerParts) -> Self {
        parts
            .progress
            .set_role(&parts.state.members.read(), parts.identity.member_id);
        Self(Arc::new(parts))
    }

    /// Proposes a command of this member itself.
    ///
    /// # Errors
    /// [`Unavailable`] if there is no verdict within the request timeout.
    pub async fn propose(&self, command: Command) -> Result<Result<Reply, Refusal>, Unavailable> {
        self.propose_for(&Author::default(), Writer::default(), command)
            .await
    }

    /// Adds an entry to the log that changes nothing, and waits until it is applied here. No alarm
    /// refuses it, and etcd knows it too.
    ///
    /// # Errors
    /// Those of [`Self::propose`].
    pub async fn propose_without_effect(&self) -> Result<(), Unavailable> {
        let list_alarms = Command::Alarm(AlarmRequest::default());
        self.propose(list_alarms).await.map(drop)
    }

    /// Proposes a command for a user, and waits until it is applied here or refused.
    ///
    /// # Errors
    /// [`Unavailable`] if there is no verdict within the request timeout. The command may still be
    /// applied.
    pub async fn propose_for(
        &self,
        author: &Author,
        writer: Writer<'_>,
        mut command: Command,
    ) -> Result<Result<Reply, Refusal>, Unavailable> {
        let timer = self
            .metrics
            .time_request(command.name(), Stage::Admission.begin());
        if let Some(refusal) = self.refuse_unauthenticated(author, &command).await? {
            return Ok(Err(refusal));
        }
        let deposit = Deposit::of(&command, &self.state.store);
        let user = author.user.as_str();

        let mut author = author.clone();
        let mut nested = None;
        if self.state.etcd_mode().allows_only_etcd_entries {
            // In etcd, new peer URLs are a change of membership.
            if let Command::MemberUpdate(update) = command {
                let member = Member {
                    id: update.id,
                    peer_urls: update.peer_ur_ls,
                    ..Member::default()
                };
                return Box::pin(self.propose_change(MemberChange::new(Operation::Update, member)))
                    .await;
            }
            match self.state.adapt_to_etcd(&mut author, &mut command) {
                Ok(ranges) => nested = ranges,
                Err(refusal) => return Ok(Err(refusal)),
            }
        }

        // A write waits in its encoded form. A decoded transaction may take many times as much
        // memory.
        let memory_limit = self.memory_limit();
        let encode = Proposal::prepare(author, &command, memory_limit);
        // etcd 3.4 serves clients of the v2 API that have closed their sending side.
        let needs_client = !matches!(command, Command::Tree(_));
        drop(command);
        let mut permit = self.admit_write(deposit, user, writer).await?;
        if !self.is_confirmed(writer) {
            // A client that does not answer must not keep the capacity from others.
            drop(permit);
            // The future is boxed, so that it does not enlarge the future of every write.
            permit = Box::pin(self.admit_after_freeze(deposit, user, writer)).await?;
        }
        if needs_client && writer.has_gone() {
            return Err(Unavailable::ClientGone);
        }
        let enqueue = |id| {
            let data = encode(id);
            // A request may be as large as in etcd.
            self.check_size(data.len() - memory_limit.encoded_len())?;
            self.node.queue_proposal(id, data)
        };
        let mut outcome = self.outcome_of(permit, writer, enqueue).await?;
        if let Err(Refusal::Memory(reason)) = outcome {
            self.report_lack_of_memory(reason);
        }
        if let Ok(reply) = &mut outcome {
            timer.succeeded(clock::now());
            // The reply must have the shape of the request before it was adapted to etcd.
            if let Some(nested) = nested {
                nested.unnest(reply);
            }
        }
        Ok(outcome)
    }

    /// Counts a refusal, and logs it whenever their number has doubled.
    fn report_lack_of_memory(&self, reason: MemoryRefusal) {
        let counter = &self.metrics.writes_refused_for_memory;
        counter.inc();
        let refusals = counter.get();
        if refusals.is_power_of_two() {
            let (_, smallest) = self.smallest_member(&self.state.members.read());
            tracing::warn!(
                %reason,
                refusals,
                smallest_member_id = %format!("{smallest:x}"),
                "refused a write that needs more memory than a member has; delete large ranges \
                 in parts, attach fewer keys to leases, or give all members more memory"
            );
        }
    }

    /// Writes a change to the audit log that this member has made without a client's request.
    pub async fn audit_own_change(&self, change: Option<Change>) {
        if let (Some(audit), Some(change)) = (self.auth.audit(), change) {
            audit.record(&Caller::default(), &change, "ok").await;
        }
    }

    /// Proposes a change of membership, and waits until it is applied here or refused.
    pub(super) async fn propose_change(
        &self,
        mut change: MemberChange,
    ) -> Result<Result<Reply, Refusal>, Unavailable> {
        // To consensus, 0 means "no member". It accepts no such entry in its log.
        if change.step().member() == 0 {
            return Ok(Err(Refusal::MemberNotFound));
        }
        let as_etcd = self.state.etcd_mode().changes_members_as_etcd;
        change.learners_max = self.config.max_learners as u64;
        // etcd checks the quorum only before it proposes a change.
        change.strict = self.config.strict_reconfig_check && !as_etcd;
        let enqueue = |id| {
            change.proposal = id;
            if as_etcd {
                change.etcd_data = change.to_etcd();
            }
            let context = Bytes::from(change.encode_to_vec());
            self.check_size(context.len())?;
            self.node.queue_change(id, change.step(), context)
        };
        self.outcome_of(None, Writer::default(), enqueue).await
    }

    /// Waits for the turn of a command. Commands with priority have no deposit, and need no permit.
    async fn admit_write(
        &self,
        deposit: Option<Deposit>,
        user: &str,
        writer: Writer<'_>,
    ) -> Result<Option<WritePermit>, Unavailable> {
        let admitted = if let Some(deposit) = deposit {
            if deposit.bytes > self.config.max_request_bytes {
                return Err(Unavailable::TooLarge);
            }
            let admitted = if user.is_empty() {
                let timeout = self.config.request_timeout();
                let queue = &self.admission.write_queue;
                queue.admit(deposit, writer, &self.clock, timeout).await
            } else {
                // The future is boxed, so that it does not enlarge the future of every write.
                Box::pin(self.admit_write_of_user(deposit, user, writer)).await
            };
            admitted.map(Some)
        } else if self.node.status().committed > self.progress.index() + limits::APPLY_BACKLOG_MAX {
            Err(Unavailable::TooManyRequests)
        } else {
            Ok(None)
        };
        admitted.inspect_err(|_| self.metrics.writes_refused.inc())
    }

    /// Whether the client cannot have cancelled its write unnoticed, during a freeze of this member.
    fn is_confirmed(&self, writer: Writer<'_>) -> bool {
        let freezes = &self.admission.freezes;
        let is_confirmed = |connection| freezes.is_confirmed(connection, self.clock.now());
        writer.confirmation.is_none_or(is_confirmed)
    }

    /// Like [`Self::admit_write`], but first waits until the client is known to be still there.
    async fn admit_after_freeze(
        &self,
        deposit: Option<Deposit>,
        user: &str,
        writer: Writer<'_>,
    ) -> Result<Option<WritePermit>, Unavailable> {
        let admitted = async {
            loop {
                if let Some(connection) = writer.confirmation {
                    let confirmed = self.admission.freezes.confirm(connection);
                    let confirmed = writer.unless_gone(confirmed).await;
                    confirmed.ok_or(Unavailable::ClientGone)?;
                }
                let permit = self.admit_write(deposit, user, writer).await?;
                if self.is_confirmed(writer) {
                    return Ok(permit);
                }
            }
        };
        let admitted = self.clock.timeout(self.config.request_timeout(), admitted);
        admitted.await.unwrap_or(Err(Unavailable::NotProposed))
    }

    /// Waits behind the other connections of the user, and then behind other users.
    async fn admit_write_of_user(
        &self,
        deposit: Deposit,
        name: &str,
        writer: Writer<'_>,
    ) -> Result<WritePermit, Unavailable> {
        let AdmissionParts {
            users, write_queue, ..
        } = &self.admission;
        let clock = &self.clock;
        let user = users.get(name);
        let start = clock.now();
        let wait_max = writer.wait_max(self.config.request_timeout());
        let time_left = || wait_max.saturating_sub(clock.now() - start);

        user.write_queue
            .set_capacity(users.write_capacity(&user.account, start));
        let of_user = user
            .write_queue
            .admit(deposit, writer, clock, time_left())
            .await?;
        let as_user = Writer {
            account: Some(&user.write_account),
            ..writer
        };
        let permit = write_queue
            .admit(deposit, as_user, clock, time_left())
            .await?;
        Ok(permit.with_permit_of_user(of_user))
    }

    /// Waits until the rate of a user permits one more request. Most users have no limit.
    ///
    /// # Errors
    /// [`Unavailable::TooManyRequests`] after `wait_max`, or if the client has gone.
    pub async fn wait_for_rate(
        &self,
        name: &str,
        client: Writer<'_>,
        wait_max: Duration,
    ) -> Result<(), Unavailable> {
        let rate = || self.state.rates.read().of(name);
        let Some(present_rate) = rate() else {
            return Ok(());
        };
        let user = self.admission.users.get(name);
        if user.try_pay(present_rate, self.clock.now()) {
            return Ok(());
        }
        self.metrics.rate_limited.inc();
        Stage::Rate.begin();
        let waiting = self
            .clock
            .timeout(wait_max, user.wait_for_rate(&self.clock, rate));
        let Some(Ok(())) = client.unless_gone(waiting).await else {
            return Err(Unavailable::TooManyRequests);
        };
        Stage::Check.begin();
        Ok(())
    }

    /// Registers a request, queues its proposal with `enqueue`, and waits for the outcome.
    async fn outcome_of(
        &self,
        permit: Option<WritePermit>,
        writer: Writer<'_>,
        enqueue: impl FnOnce(u64) -> Result<(), Unavailable>,
    ) -> Result<Result<Reply, Refusal>, Unavailable> {
        Stage::Replicate.begin();
        let memory = self.reply_memory(writer);
        let Some((id, mut delivery)) =
            self.admission
                .pending_requests
                .add(self.clock.now(), permit, memory)
        else {
            return Err(Unavailable::Stopped);
        };
        if let Err(refused) = enqueue(id) {
            self.admission
                .pending_requests
                .answer(std::iter::once((id, Err(refused))));
            return Err(refused);
        }
        // The guard also runs if the client disconnects and this future is dropped.
        let on_failure = scopeguard::guard((), |()| {
            self.metrics.proposals_failed.inc();
            self.node.abandon(id);
        });
        let waiting = async {
            let status = self.node.status();
            match writer.refuse_after {
                // The future is boxed, so that it does not enlarge the future of every write.
                Some(limit) if status.leader == 0 || status.is_cut_off => {
                    Box::pin(self.withdraw_when_cut_off(id, limit, &mut delivery)).await
                }
                _ => (&mut delivery).await,
            }
        };
        let delivered = match writer.unless_gone(waiting).await {
            Some(delivered) => delivered,
            None => {
                // The caller still needs the outcome, for example for the audit log.
                self.node.abandon(id);
                delivery.await
            }
        };
        let Delivery {
            outcome,
            charge: _charge,
            times,
        } = delivered.unwrap_or_else(|_| Err(Unavailable::StoppedInProgress).into());
        if let Some(times) = times {
            Stage::ApplyQueue.began_at(times.committed);
            Stage::Apply.began_at(times.began);
            Stage::Respond.began_at(times.finished);
        }
        if outcome.is_ok() {
            // This disarms the guard.
            ScopeGuard::into_inner(on_failure);
        }
        match outcome {
            Err(Unavailable::NotProposed) if writer.refuse_after.is_some() => {
                Err(Unavailable::Withdrawn)
            }
            outcome => outcome,
        }
    }

    /// Waits for `delivery`. After `limit`, the proposal is withdrawn if this member is cut off.
    async fn withdraw_when_cut_off<T>(
        &self,
        id: u64,
        limit: Duration,
        mut delivery: impl Future<Output = T> + Unpin,
    ) -> T {
        let mut cut_off = self.node.cut_off();
        let is_due = async {
            self.clock.sleep(limit).await;
            cut_off.wait_for(|is_cut_off| *is_cut_off).await.is_ok()
        };
        tokio::select! {
            biased;
            delivered = &mut delivery => return delivered,
            true = is_due => self.node.withdraw(id),
        }
        delivery.await
    }

    pub(super) fn reply_memory(&self, writer: Writer<'_>) -> ReplyMemory {
        ReplyMemory {
            account: Arc::clone(writer.memory.unwrap_or(&self.admission.memory)),
            reserved_bytes: writer.reserved_bytes,
        }
    }

    /// The ids of all voters, including a witness.
    pub fn voter_ids(&self) -> Vec<u64> {
        let members = self.state.members.read();
        members.voters().map(|voter| voter.id).collect()
    }

    /// Whether the member `id` is this one, or is connected to it.
    pub fn is_connected_to(&self, id: u64) -> bool {
        id == self.identity.member_id || self.transport.active_since(id).is_some()
    }

    /// Whether this member reaches the member `id` only through a relay.
    pub(crate) fn is_relayed(&self, id: u64) -> bool {
        let detours = self.transport.detours();
        detours.iter().any(|it| it.to == id && it.has_relay())
    }

    /// Returns the limit for a proposal: that of this member or of the smallest voter, because all
    /// must apply it. There is none while a member may ignore it.
    pub fn memory_limit(&self) -> MemoryLimit {
        let members = self.state.members.read();
        if members.format() < FORMAT_OF_MEMORY_LIMITS
            || members.etcd_mode().allows_only_etcd_entries
        {
            return MemoryLimit::NONE;
        }
        let (bytes, _) = self.smallest_member(&members);
        MemoryLimit::of_bytes(bytes)
    }

    /// Returns the least memory for a delete among this member and the voters, and whose it is.
    fn smallest_member(&self, members: &Membership) -> (usize, u64) {
        let own = self.admission.memory.budget.shares.deleted_keys;
        let reported = |id| Some((self.transport.delete_bytes_max_of(id)?, id));
        let others = members
            .voters()
            .filter(|it| it.id != self.identity.member_id);
        others
            .filter_map(|it| reported(it.id))
            .fold((own, self.identity.member_id), Ord::min)
    }

    /// Checks the size of an encoded proposal.
    fn check_size(&self, bytes: usize) -> Result<(), Unavailable> {
        if bytes > self.config.max_request_bytes {
            Err(Unavailable::TooLarge)
        } else {
            Ok(())
        }
    }

    /// Refuses a command that needs a user but has none, before it reaches the log. Otherwise
    /// unauthenticated clients could fill the log. One read-index round, shared by all waiting
    /// requests, confirms that authentication is still enabled.
    ///
    /// # Errors
    /// [`Unavailable::TooLarge`], which takes precedence, and those of [`Self::linearizable`].
    async fn refuse_unauthenticated(
        &self,
        author: &Author,
        command: &Command,
    ) -> Result<Option<Refusal>, Unavailable> {
        let Some(refusal) = self.state.refusal_without_user(author, command) else {
            return Ok(None);
        };
        // The size is checked with the longest possible id.
        let encode = Proposal::prepare(Author::default(), command, MemoryLimit::NONE);
        self.check_size(encode(u64::MAX).len())?;
        self.linearizable().await?;
        Ok(self.state.auth.is_enabled().then_some(refusal))
    }

    /// Whether this member leads, as far as it knows.
    pub fn is_leader(&self) -> bool {
        self.node.status().leader == self.identity.member_id
    }

    /// Makes a call to the leader, if that is another member. Returns `None` if there is none, and
    /// as soon as this member follows it no longer: a former leader may never answer.
    pub async fn call_leader<F: Future>(&self, call: impl FnOnce(u64) -> F) -> Option<F::Output> {
        let mut leadership = self.node.leadership();
        let called = *leadership.borrow_and_update();
        if called.leader == 0 || called.is_self {
            return None;
        }
        tokio::select! {
            biased;
            answer = call(called.leader) => Some(answer),
            _ = leadership.wait_for(|now| *now != called) => None,
        }
    }

    /// Returns the other members that may run etcd: in etcd mode, all that are not connected as
    /// Quorate.
    pub fn possible_etcd_members(&self) -> Vec<Member> {
        if !self.state.etcd_mode().may_have_etcd_members {
            return Vec::new();
        }
        let may_run_etcd =
            |id| self.transport.runs_etcd(id) || self.transport.active_since(id).is_none();
        self.members()
            .into_iter()
            .filter(|member| member.id != self.identity.member_id && may_run_etcd(member.id))
            .collect()
    }

    /// Returns all members, ordered by id.
    pub fn members(&self) -> Vec<Member> {
        self.state.members.read().iter().cloned().collect()
    }

    /// Whether this member is a learner, as far as it knows. A learner serves few requests.
    pub fn is_learner(&self) -> bool {
        self.progress.is_learner()
    }

    /// Returns a response header without a revision, as responses about members have it.
    pub fn header(&self) -> ResponseHeader {
        let Identity {
            cluster_id,
            member_id,
        } = self.identity;
        ResponseHeader {
            cluster_id,
            member_id,
            revision: 0,
            raft_term: self.progress.term(),
        }
    }

    /// Returns the header for a response at `revision`. 0 stands for the current revision.
    pub fn header_at(&self, revision: i64) -> Option<ResponseHeader> {
        let revision = if revision == 0 {
            self.state.store.current_revision()
        } else {
            revision
        };
        Some(ResponseHeader {
            revision,
            ..self.header()
        })
    }

    /// Waits until everything that is applied now is in the state file.
    ///
    /// # Errors
    /// [`Unavailable::Timeout`] after the request timeout.
    pub async fn flush_applied(&self) -> Result<(), Unavailable> {
        self.flush_applied_within(self.config.request_timeout())
            .await
    }

    /// Like [`Self::flush_applied`], with another limit.
    ///
    /// # Errors
    /// [`Unavailable::Timeout`] after `limit`.
    pub async fn flush_applied_within(&self, limit: Duration) -> Result<(), Unavailable> {
        let flushed = self.disk.flush.flush_until(self.progress.index());
        self.clock
            .timeout(limit, flushed)
            .await
            .map_err(|_| Unavailable::Timeout)
    }

    /// Waits until the history that is compacted at `revision` is deleted from the state file.
    ///
    /// # Errors
    /// `Unavailable` if nothing is deleted for ten request timeouts.
    pub async fn wait_for_sweep(&self, revision: i64) -> Result<(), tonic::Status> {
        self.disk.end_rest_of_sweep();
        let swept = self
            .disk
            .sweep
            .completed_unless_stalled(revision, &self.clock, self.config.request_timeout() * 10)
            .await;
        swept.map_err(|stalled| tonic::Status::unavailable(format!("quorate: {stalled}")))
    }

    /// Raises or disarms an alarm. A failure is logged; the caller tries again at its next check.
    pub async fn set_alarm(&self, kind: AlarmKind, action: AlarmAction, member: u64) {
        let outcome = self
            .propose(Command::Alarm(kind.request(action, member)))
            .await;
        if !matches!(outcome, Ok(Ok(_))) {
            tracing::warn!(
                ?kind,
                ?action,
                ?outcome,
                member_id = format!("{member:x}"),
                "the alarm was not changed"
            );
        }
    }
}
