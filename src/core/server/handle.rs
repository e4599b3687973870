//! [`ServerHandle`]: the entry point for requests. It proposes commands and makes reads
//! linearizable.

use quorate_proto::etcdserverpb::alarm_request::AlarmAction;
use scopeguard::ScopeGuard;
use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use super::{
    Activity, ApplyProgress, CompactHashes, FlushSignal, LeaseClock, PendingRequests, ReadShare, ReadTurn, Reservation,
    ResponseBudget, Stage, SweepProgress, Unavailable, WriteAdmission, WriteQueue,
    admission::{write_admission::WritePermit, write_cost::cost_of},
    consensus::{
        node_handle::{NodeHandle, ReadError},
        pending_requests::Delivery,
    },
    metrics::Metrics,
};
use crate::{clock::Clock, limits, peer::SharedTransport, security::users::Authenticator};
use quorate_state::{
    alarm::AlarmKind,
    apply::{Command, Proposal, Reply, SharedState},
    auth::Author,
    mvcc::MvccStore,
    refusal::Refusal,
};

/// The ids of this member and its cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Identity {
    pub cluster_id: u64,
    pub member_id: u64,
}

/// Limits for requests.
#[derive(Clone, Copy, Debug)]
pub struct RequestLimits {
    pub request_bytes_max: usize,
    pub txn_ops_max: usize,
    /// Bytes of responses that clients have not read yet, for all clients together. Approximate.
    pub unread_bytes_max: usize,
    /// Bytes in use on disk at which writes are refused; negative for no quota.
    pub quota_bytes: i64,
    /// Shortest TTL in seconds. Shorter ones are raised to it.
    pub lease_ttl_secs_min: i64,
    /// Whether the remaining time of long leases is replicated every 5 minutes.
    pub lease_checkpoints: bool,
    /// How long a request may wait for its verdict.
    pub request_timeout: Duration,
    pub election_timeout: Duration,
    /// Whether membership changes that endanger the quorum are refused.
    pub strict_reconfig: bool,
    /// The largest number of learners.
    pub learners_max: u64,
}

/// How long a large read waits for others. As in etcd, clients usually stop waiting before.
const LARGE_READ_WITHIN: Duration = Duration::from_secs(60);

/// The parts of a [`ServerHandle`].
pub struct ServerParts {
    pub identity: Identity,
    pub limits: RequestLimits,
    pub state: SharedState,
    pub node: NodeHandle,
    pub pending_requests: Arc<PendingRequests>,
    pub progress: Arc<ApplyProgress>,
    pub leases: Arc<LeaseClock>,
    pub flush: FlushSignal,
    pub sweep: Arc<SweepProgress>,
    pub compact_hashes: Arc<CompactHashes>,
    pub metrics: Arc<Metrics>,
    pub clock: Clock,
    pub transport: SharedTransport,
    pub auth: Arc<Authenticator>,
    pub response_budget: Arc<ResponseBudget>,
    pub write_admission: WriteAdmission,
    pub activity: Activity,
    /// Set when the other members have removed this one.
    pub removed: Arc<AtomicBool>,
    /// Called with the reason why this member must stop.
    pub on_fault: Box<dyn Fn(String) + Send + Sync>,
}

/// The entry point for requests. It is cheap to clone.
#[derive(Clone)]
pub struct ServerHandle(Arc<ServerParts>);

impl ServerHandle {
    pub fn new(parts: ServerParts) -> Self {
        Self(Arc::new(parts))
    }

    pub fn identity(&self) -> Identity {
        self.0.identity
    }

    pub fn limits(&self) -> &RequestLimits {
        &self.0.limits
    }

    pub fn state(&self) -> &SharedState {
        &self.0.state
    }

    pub fn store(&self) -> &Arc<MvccStore> {
        &self.0.state.store
    }

    pub fn node(&self) -> &NodeHandle {
        &self.0.node
    }

    pub fn leases(&self) -> &Arc<LeaseClock> {
        &self.0.leases
    }

    pub(crate) fn pending_requests(&self) -> &PendingRequests {
        &self.0.pending_requests
    }

    pub fn progress(&self) -> &Arc<ApplyProgress> {
        &self.0.progress
    }

    pub fn sweep(&self) -> &Arc<SweepProgress> {
        &self.0.sweep
    }

    /// The clock for everything that waits on behalf of a request.
    pub fn clock(&self) -> &Clock {
        &self.0.clock
    }

    pub fn metrics(&self) -> &Metrics {
        &self.0.metrics
    }

    /// The links to other members.
    pub fn transport(&self) -> &SharedTransport {
        &self.0.transport
    }

    /// Tokens and passwords.
    pub fn auth(&self) -> &Authenticator {
        &self.0.auth
    }

    /// Whether the other members have removed this one. It stops then.
    pub fn is_removed(&self) -> bool {
        self.0.removed.load(Ordering::SeqCst)
    }

    /// The number of writes that wait for capacity.
    pub(crate) fn waiting_writes(&self) -> usize {
        self.0.write_admission.waiting()
    }

    /// The memory budget for responses that clients have not read yet.
    pub(crate) fn response_budget(&self) -> &Arc<ResponseBudget> {
        &self.0.response_budget
    }

    /// Waits until the budget allows the response of a read of few keys. `unread_bytes` are those of
    /// the client's connection.
    ///
    /// # Errors
    /// [`Unavailable::TooManyRequests`] if it does not within the request timeout.
    pub(crate) async fn admit_short_read(&self, unread_bytes: usize) -> Result<(), Unavailable> {
        if self.0.response_budget.has_capacity() || self.0.response_budget.has_reserve_for(unread_bytes) {
            return Ok(());
        }
        self.admit(self.0.response_budget.wait_for_short_read()).await
    }

    /// Waits until the budget allows a long response to a write.
    ///
    /// # Errors
    /// As [`Self::admit_short_read`].
    pub(crate) async fn admit_long_response(&self) -> Result<(), Unavailable> {
        self.admit(self.0.response_budget.wait_for_long_response()).await
    }

    /// Waits for a turn to read many keys and until the budget allows the response. `share` is that
    /// of the client's connection.
    ///
    /// # Errors
    /// As [`Self::admit_short_read`].
    pub(crate) async fn admit_long_read(&self, share: Option<&ReadShare>) -> Result<ReadTurn, Unavailable> {
        self.admit(self.0.response_budget.wait_for_long_read(share)).await
    }

    /// Waits until a large read may run again that was not admitted; see [`Reservation::wait`].
    ///
    /// # Errors
    /// [`Unavailable::UnreadResponses`] if there is no memory within the request timeout.
    /// [`Unavailable::TooManyRequests`] if other large reads take too long.
    pub(crate) async fn admit_large_response(
        &self,
        reservation: &mut Reservation,
        share: Option<&ReadShare>,
    ) -> Result<(), Unavailable> {
        let (limit, refusal) = if reservation.needs_memory() {
            (self.0.limits.request_timeout, Unavailable::UnreadResponses)
        } else {
            (LARGE_READ_WITHIN, Unavailable::TooManyRequests)
        };
        Stage::Admission.begin();
        self.0.clock.timeout(limit, reservation.wait(share)).await.map_err(|_| refusal)?;
        Stage::Read.begin();
        Ok(())
    }

    async fn admit<T>(&self, waiting: impl Future<Output = T>) -> Result<T, Unavailable> {
        Stage::Admission.begin();
        let admitted = self.0.clock.timeout(self.0.limits.request_timeout, waiting).await;
        Stage::Read.begin();
        admitted.map_err(|_| Unavailable::TooManyRequests)
    }

    /// Hashes of the history, one for each of the last compactions.
    pub(crate) fn compact_hashes(&self) -> &CompactHashes {
        &self.0.compact_hashes
    }

    /// Stops this member because a request found damage that only an operator can repair.
    pub(crate) fn report_fault(&self, fault: String) {
        (self.0.on_fault)(fault);
    }

    pub fn flush(&self) -> &FlushSignal {
        &self.0.flush
    }

    /// Term of the last applied entry.
    pub(crate) fn applied_term(&self) -> u64 {
        self.0.progress.term()
    }

    /// Proposes a command of this member itself.
    ///
    /// # Errors
    /// As [`Self::propose_for`].
    pub async fn propose(&self, command: Command) -> Result<Result<Reply, Refusal>, Unavailable> {
        self.propose_for(&Author::default(), None, command).await
    }

    /// Proposes a command for a user, and waits until it is applied here or refused. `queue` is
    /// that of the client's connection.
    ///
    /// # Errors
    /// [`Unavailable`] if there is no verdict within the request timeout. The command may still be
    /// applied.
    pub(crate) async fn propose_for(
        &self,
        author: &Author,
        queue: Option<&WriteQueue>,
        command: Command,
    ) -> Result<Result<Reply, Refusal>, Unavailable> {
        let timer = self.0.metrics.time_request(command.name());
        if let Some(refusal) = self.refuse_unauthenticated(author, &command).await? {
            return Ok(Err(refusal));
        }
        let permit = self.admit_write(&command, queue).await.inspect_err(|_| self.0.metrics.writes_refused.inc())?;
        let author = author.clone();
        // A copied record is a few bytes larger than the put that wrote it.
        let is_copy = matches!(command, Command::Migration(_));
        let queue = |id| {
            let data = Proposal { id, author, command }.encode();
            if !is_copy {
                self.check_size(&data)?;
            }
            self.0.node.queue_proposal(id, data)
        };
        Ok(self.outcome_of(permit, queue).await?.inspect(|_| timer.succeeded()))
    }

    /// Waits until there is capacity for a command. Commands with priority need no permit.
    async fn admit_write(&self, command: &Command, queue: Option<&WriteQueue>) -> Result<Option<WritePermit>, Unavailable> {
        if self.0.node.status().committed.saturating_sub(self.0.progress.index()) > limits::APPLY_BACKLOG_MAX {
            return Err(Unavailable::TooManyRequests);
        }
        let Some(cost) = cost_of(command, self.store()) else { return Ok(None) };
        Stage::Admission.begin();
        self.0.write_admission.admit(cost, queue, &self.0.clock, self.0.limits.request_timeout).await.map(Some)
    }

    /// Registers a request, queues its proposal with `queue`, and waits for the outcome.
    pub(super) async fn outcome_of(
        &self,
        permit: Option<WritePermit>,
        queue: impl FnOnce(u64) -> Result<(), Unavailable>,
    ) -> Result<Result<Reply, Refusal>, Unavailable> {
        Stage::Replicate.begin();
        let Some((id, delivery)) = self.0.pending_requests.add(self.0.clock.now(), permit) else {
            return Err(Unavailable::Stopped);
        };
        if let Err(refused) = queue(id) {
            self.0.pending_requests.answer(std::iter::once((id, Err(refused))));
            return Err(refused);
        }
        // Also counts if the client gives up.
        let failed = scopeguard::guard((), |()| self.0.metrics.proposals_failed.inc());
        let Delivery { outcome, charge: _charge, times } =
            delivery.await.unwrap_or_else(|_| Err(Unavailable::StoppedInProgress).into());
        for (stage, time) in [Stage::ApplyQueue, Stage::Apply, Stage::Respond].into_iter().zip(times.into_iter().flatten()) {
            stage.began_at(time);
        }
        outcome.inspect(|_| ScopeGuard::into_inner(failed))
    }

    /// Checks the size of an encoded proposal.
    pub(super) fn check_size(&self, data: &[u8]) -> Result<(), Unavailable> {
        if data.len() > self.0.limits.request_bytes_max { Err(Unavailable::TooLarge) } else { Ok(()) }
    }

    /// Refuses a command that needs a user but has none, before it reaches the log. Otherwise
    /// unauthenticated clients could fill the log. One read-index round, shared by all waiting
    /// requests, confirms that authentication is still enabled.
    ///
    /// # Errors
    /// [`Unavailable::TooLarge`], which takes precedence, and as [`Self::linearizable`].
    async fn refuse_unauthenticated(&self, author: &Author, command: &Command) -> Result<Option<Refusal>, Unavailable> {
        let Some(refusal) = self.0.state.refusal_without_user(author, command) else { return Ok(None) };
        self.check_size(&Proposal { id: u64::MAX, author: Author::default(), command: command.clone() }.encode())?;
        self.linearizable().await?;
        Ok(self.0.state.auth.is_enabled().then_some(refusal))
    }

    /// Waits until the store contains every write that was acknowledged before this call.
    ///
    /// The only member of a cluster needs no round and no wait once it has applied an entry of its
    /// own term: everything acknowledged is applied here. This does not hold with a learner, or
    /// with a member that is being removed. Either may already show entries that the sole voter has
    /// committed but not applied.
    ///
    /// # Errors
    /// [`Unavailable`] when leadership cannot be confirmed within the request timeout.
    pub async fn linearizable(&self) -> Result<(), Unavailable> {
        if self.decides_alone() {
            return Ok(());
        }
        let confirmed = async {
            Stage::ReadIndex.begin();
            let index = self.0.node.read_index().await?;
            Stage::ApplyQueue.begin();
            self.0.progress.reached(index).await;
            Stage::Check.begin();
            Ok(())
        };
        let failed = scopeguard::guard((), |()| self.0.metrics.read_indexes_failed.inc());
        let confirmed = match self.0.clock.timeout(self.0.limits.request_timeout, confirmed).await {
            Ok(Ok(())) => Ok(()),
            Ok(Err(error)) => Err(match error {
                ReadError::LeaderChanged => Unavailable::LeaderChanged,
                ReadError::Stopped => Unavailable::Stopped,
                ReadError::QueueFull => Unavailable::TooManyRequests,
            }),
            Err(_) => Err(Unavailable::Timeout),
        };
        confirmed.inspect(|()| ScopeGuard::into_inner(failed))
    }

    fn decides_alone(&self) -> bool {
        let status = self.0.node.status();
        status.is_alone && status.leader == self.0.identity.member_id && status.term == self.applied_term()
    }

    /// Whether this member leads, as far as it knows.
    pub fn is_leader(&self) -> bool {
        self.0.node.status().leader == self.0.identity.member_id
    }

    /// Asks the other members whether this member still leads. It may have been deposed during a
    /// pause, and its own clock cannot tell how long the pause was. Concurrent calls share a round.
    ///
    /// # Errors
    /// As [`Self::linearizable`].
    pub(crate) async fn confirm_leadership(&self) -> Result<bool, Unavailable> {
        if self.decides_alone() {
            return Ok(true);
        }
        self.linearizable().await?;
        // A deposed leader's read is answered as well, by the new leader.
        Ok(self.is_leader())
    }

    /// Counts requests for `quorate top`.
    pub fn activity(&self) -> &Activity {
        &self.0.activity
    }

    /// Waits until everything that is applied now is in the state file.
    ///
    /// # Errors
    /// [`Unavailable::Timeout`] after the request timeout.
    pub(crate) async fn flush_applied(&self) -> Result<(), Unavailable> {
        let flushed = self.0.flush.flush_until(self.0.progress.index());
        self.0.clock.timeout(self.0.limits.request_timeout, flushed).await.map_err(|_| Unavailable::Timeout)
    }

    /// Raises or disarms an alarm. A failure is logged; the caller tries again at its next check.
    pub(crate) async fn set_alarm(&self, kind: AlarmKind, action: AlarmAction, member: u64) {
        let outcome = self.propose(Command::Alarm(kind.request(action, member))).await;
        if !matches!(outcome, Ok(Ok(_))) {
            tracing::warn!(?kind, ?action, ?outcome, member_id = format!("{member:x}"), "the alarm was not changed");
        }
    }
}
