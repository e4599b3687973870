//! Proposes commands, and waits for their outcomes.
//!
//! 1. A write gets a [trial run](super::admission::trial), and waits for its turn.
//! 2. It gets an id ([`pending_requests`](super::consensus::pending_requests)), and is queued for
//!    the raft thread.
//! 3. The apply thread delivers its outcome. If the client leaves before, the proposal is abandoned.

use std::{sync::Arc, time::Duration};

use bytes::Bytes;
use prost::Message;
use quorate_proto::{
    etcdserverpb::{AlarmRequest, alarm_request::AlarmAction},
    history::Requester,
};
use quorate_runtime::clock;
use quorate_state::{
    alarm::AlarmKind,
    apply::{Command, MemoryLimit, Proposal, Reply},
    auth::Author,
    history::{Stamp, encoded_requester},
    membership::{Feature, Member, MemberChange, Operation},
    refusal::Refusal,
};
use scopeguard::ScopeGuard;

use super::{
    admission::{
        memory::Charge,
        trial::Estimate,
        write_queue::{WritePermit, Writer},
    },
    consensus::pending_requests::{Delivery, ReplyMemory},
    handle::ServerHandle,
    metrics::stages::Stage,
    unavailable::Unavailable,
};

/// Who has asked for a change of membership.
#[derive(Clone, Debug)]
pub enum Initiator {
    /// A job of this member.
    Own,
    /// A client of this member.
    Client(Requester),
    /// A client of another member, which has passed the request on.
    Forwarded(Requester),
}

impl ServerHandle {
    /// Returns the number of proposals that wait for their outcome.
    pub fn pending_proposals(&self) -> usize {
        self.admission.pending_requests.len()
    }

    /// Ends all proposals that wait, and refuses new ones. Those that were queued may be applied.
    pub fn stop_proposals(&self) {
        self.admission.pending_requests.close();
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
        let estimate = Estimate::of(&command, &self.state.store);
        let reserved = match &command {
            // The future is boxed, so that it does not enlarge the future of every write.
            Command::Txn(txn) if self.may_exceed_limits(estimate) => {
                Some(Box::pin(self.try_with_limits(author, writer, txn)).await?)
            }
            _ => None,
        };
        let reserved_bytes = match &command {
            // Its handler has waited for this memory.
            Command::Tree(write) => self.tree_response_bytes(write),
            _ => reserved.as_ref().map_or(0, Charge::bytes),
        };
        let deposit = estimate.deposit;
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
                let change = MemberChange::new(Operation::Update, member);
                let initiator = match writer.client {
                    Some(_) => Initiator::Client(writer.requester(user)),
                    None => Initiator::Own,
                };
                return Box::pin(self.propose_change(change, initiator)).await;
            }
            match self.state.adapt_to_etcd(&mut author, &mut command) {
                Ok(ranges) => nested = ranges,
                Err(refusal) => return Ok(Err(refusal)),
            }
        }
        // A member of the previous release would stop at the entry.
        if let Some(feature) = command.feature()
            && let Err(refusal) = self.state.members.read().require(feature)
        {
            return Ok(Err(refusal));
        }

        // A write waits in its encoded form. A decoded transaction may take many times as much
        // memory.
        let memory_limit = match command {
            Command::Put(_) | Command::LeaseGrant(_) | Command::Txn(_)
                if !estimate.deletes_range =>
            {
                self.lease_memory_limit()
            }
            _ => self.memory_limit(),
        };
        let (encode, extension_len) = {
            let has_stamp = self.has_history() || begins_history(&command);
            let stamp = has_stamp.then(|| {
                let (certificate, host) = writer.names();
                self.stamp(encoded_requester(user, certificate, host), writer.is_undo)
            });
            (
                Proposal::prepare(author, &command, memory_limit, stamp.as_ref()),
                Proposal::extension_len(memory_limit, stamp.as_ref()),
            )
        };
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
            self.check_size(data.len() - extension_len)?;
            self.node.queue_proposal(id, data)
        };
        let memory = ReplyMemory {
            account: Arc::clone(writer.memory.unwrap_or(self.memory())),
            reserved_bytes,
            is_for_client: writer.client.is_some(),
        };
        let mut outcome = self.outcome_of(permit, memory, writer, enqueue).await?;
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

    /// Whether entries have stamps.
    fn has_history(&self) -> bool {
        self.state.members.read().has(Feature::History)
    }

    /// Returns the stamp for an entry that is proposed now.
    fn stamp(&self, requester: Bytes, is_undo: bool) -> Stamp {
        Stamp {
            millis: self.known_cluster_millis().unwrap_or(0),
            requester,
            is_undo,
        }
    }

    /// Proposes a change of membership, and waits until it is applied here or refused.
    pub(super) async fn propose_change(
        &self,
        mut change: MemberChange,
        initiator: Initiator,
    ) -> Result<Result<Reply, Refusal>, Unavailable> {
        // To consensus, 0 means "no member". It accepts no such entry in its log.
        if change.step().member() == 0 {
            return Ok(Err(Refusal::MemberNotFound));
        }
        let as_etcd = self.state.etcd_mode().changes_members_as_etcd;
        change.learners_max = self.config.max_learners as u64;
        // etcd checks the quorum only before it proposes a change.
        change.strict = self.config.strict_reconfig_check && !as_etcd;
        let memory = ReplyMemory {
            account: Arc::clone(self.memory()),
            reserved_bytes: 0,
            is_for_client: matches!(initiator, Initiator::Client(_)),
        };
        if self.has_history() {
            let requester = match initiator {
                Initiator::Own => Requester::default(),
                Initiator::Client(requester) | Initiator::Forwarded(requester) => requester,
            };
            let stamp = self.stamp(requester.encode_to_vec().into(), false);
            change.stamp = stamp.encode_to_vec().into();
        }
        let enqueue = |id| {
            change.proposal = id;
            if as_etcd {
                change.etcd_data = change.to_etcd();
            }
            let context = Bytes::from(change.encode_to_vec());
            self.check_size(context.len())?;
            self.node.queue_change(id, change.step(), context)
        };
        self.outcome_of(None, memory, Writer::default(), enqueue)
            .await
    }

    /// Registers a request, queues its proposal with `enqueue`, and waits for the outcome.
    async fn outcome_of(
        &self,
        permit: Option<WritePermit>,
        memory: ReplyMemory,
        writer: Writer<'_>,
        enqueue: impl FnOnce(u64) -> Result<(), Unavailable>,
    ) -> Result<Result<Reply, Refusal>, Unavailable> {
        Stage::Replicate.begin();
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
        let encode = Proposal::prepare(Author::default(), command, MemoryLimit::NONE, None);
        self.check_size(encode(u64::MAX).len())?;
        self.linearizable().await?;
        Ok(self.state.auth.is_enabled().then_some(refusal))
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

/// Whether the command turns the history on. It has a stamp already, so that the upgrade has an event.
/// A member of the previous release skips that field.
fn begins_history(command: &Command) -> bool {
    matches!(command, Command::Format(change) if change.format >= Feature::History.format())
}
