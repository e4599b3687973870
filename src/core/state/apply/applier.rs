//! The state machine: applies one log entry after the other.

use std::sync::Arc;

use prost::Message;
use quorate_proto::history::Requester;
use quorate_proto::{
    etcdserverpb::{CompactionRequest, DeleteRangeRequest, PutRequest, TxnRequest},
    peer,
    storage::WriteTreeRequest,
};
use quorate_raft::{AppliedState, Committed, EntryKind};
use quorate_storage::backend::{
    BackendError, Durable, DurableRead, Generation, State, Table, table::meta,
};

use super::{
    alarms,
    command::Command,
    etcd_mode::EtcdSettings,
    events, kv, leases, members,
    memory_limit::MemoryLimit,
    outcome::{Applied, Effect},
    proposal::{Proposal, UnknownCommand},
    reads::Reads,
    reply::{OpReply, Reply},
    shared_state::SharedState,
    tree, txn,
};
use crate::{
    auth::{AuthCommand, Author, has_keys},
    history::{Stamp, time::Position},
    membership::{Feature, FormatChange, MemberChange, Membership, Operation},
    mvcc::{RevisionChanges, RevisionRaise, WriteTxn, WriterDisk},
    refusal::Refusal,
    tree::TreeWrite,
};

/// Why this member can't continue: it can't apply an entry that other members may have applied.
#[derive(Debug, thiserror::Error)]
pub enum Fault {
    #[error(transparent)]
    Backend(#[from] BackendError),
    #[error("{0} at index {1}; this member runs an older version than the one that proposed it")]
    Unknown(UnknownCommand, u64),
    #[error("log gives index {found} after {applied}")]
    Gap { applied: u64, found: u64 },
    #[error("the change of membership at index {0} names no member")]
    NoMember(u64),
    #[error("received snapshot of index {index}: {error}")]
    Received { index: u64, error: String },
}

/// A generation that was closed to be flushed, with the state at that moment.
pub struct ClosedGeneration {
    pub generation: Arc<Generation>,
    pub state: Arc<State>,
    pub applied: AppliedState,
    pub compact_revision: i64,
}

/// Applies committed entries in order.
pub struct Applier {
    state: SharedState,
    applied: AppliedState,
    disk: WriterDisk,
    /// Set while the state changes. It stays set after a fault or a panic.
    is_half_applied: bool,
    pub etcd_settings: EtcdSettings,
}

impl Applier {
    /// Creates an applier that continues after the applied index in the backend.
    ///
    /// # Errors
    /// If the state file cannot be read, or the row with the applied index is damaged.
    pub fn open(state: SharedState) -> Result<Self, BackendError> {
        let disk = state.store.backend().state().durable.read()?;
        let applied = read_applied(disk.as_ref())?;
        Ok(Self {
            state,
            applied,
            disk: WriterDisk::default(),
            is_half_applied: false,
            etcd_settings: EtcdSettings::default(),
        })
    }

    /// The last applied entry, with the configuration.
    pub fn applied(&self) -> &AppliedState {
        &self.applied
    }

    /// Whether a fault or a panic has interrupted an entry. Such a state must not be flushed: after
    /// a restart, the entry would be applied on top of its own first half.
    pub fn is_half_applied(&self) -> bool {
        self.is_half_applied
    }

    /// Whether authentication is enabled.
    pub fn has_authentication(&self) -> bool {
        self.state.auth.is_enabled()
    }

    /// Replaces the state by a received snapshot.
    ///
    /// # Errors
    /// If the snapshot cannot be read, is damaged, or has a format that this build does not
    /// support. The member must stop then.
    pub fn install(&mut self, durable: Arc<dyn Durable>) -> Result<(), BackendError> {
        let applied = read_applied(durable.read()?.as_ref())?;
        assert!(
            applied.index > self.applied.index,
            "a received snapshot is newer than the applied state"
        );
        self.disk = WriterDisk::default();
        self.is_half_applied = true;
        self.state.replace(durable)?;
        self.is_half_applied = false;
        self.applied = applied;
        Ok(())
    }

    /// Closes the active generation, so that it can be flushed. `None` if the previous one is not
    /// flushed yet.
    ///
    /// The applier is shared by the apply and flush threads. `&mut self` requires its lock, so no
    /// entry is being applied, and all parts of the result belong to the same state.
    pub fn close_generation(&mut self) -> Option<ClosedGeneration> {
        self.seal();
        let backend = self.state.store.backend();
        let generation = backend.rotate()?;
        let applied = self.applied.clone();
        let compact_revision = self.state.store.compact_revision();
        Some(ClosedGeneration {
            generation,
            state: backend.state(),
            applied,
            compact_revision,
        })
    }

    /// Replaces the disk file by a defragmented copy. It takes `&mut self` so that no snapshot is
    /// installed at the same time: the copy would overwrite it.
    pub fn exchange_disk(&mut self, copy: Arc<dyn Durable>) {
        self.state.store.backend().exchange(copy);
    }

    /// Writes the applied index, the current revision and the newest origins to the active
    /// generation, which is about to be closed. They reach the disk in the same commit as the
    /// changes.
    fn seal(&self) {
        self.state.origins.save();
        let generation = self.state.generation();
        generation.put_small(Table::Meta, meta::APPLIED, &encode_applied(&self.applied));
        generation.put_small(
            Table::Meta,
            meta::CURRENT_REVISION,
            &self.state.store.current_revision().to_le_bytes(),
        );
    }

    /// Applies one entry. `reads` gets the id of the proposal, and returns how much may be read for
    /// its reply. That affects only the reply, never the state.
    ///
    /// # Errors
    /// A [`Fault`], with which the member must stop.
    pub fn apply(
        &mut self,
        entry: &Committed,
        reads: impl FnOnce(u64) -> Reads,
    ) -> Result<Applied, Fault> {
        if entry.index != self.applied.index + 1 {
            return Err(Fault::Gap {
                applied: self.applied.index,
                found: entry.index,
            });
        }
        assert!(
            entry.term >= self.applied.term,
            "terms only grow along the log"
        );
        self.is_half_applied = true;
        let applied = match entry.kind {
            EntryKind::Proposal if entry.data.is_empty() => Applied::nothing(),
            EntryKind::Proposal => {
                let mut proposal = Proposal::decode(entry.data.clone())
                    .map_err(|error| Fault::Unknown(error, entry.index))?;
                proposal.command.hash_password(proposal.id, entry.index);
                self.proposal(&proposal, entry, &mut reads(proposal.id))?
            }
            EntryKind::ConfChange => self.conf_change(entry)?,
        };
        self.applied.index = entry.index;
        self.applied.term = entry.term;
        let proposal = (entry.kind == EntryKind::Proposal).then_some(&entry.data[..]);
        self.applied.terms.append(self.applied.point(), proposal);
        self.is_half_applied = false;
        Ok(applied)
    }

    /// Ends a batch, and closes the read transaction that was kept open for it.
    pub fn end_batch(&mut self) {
        self.disk.close();
    }

    /// Applies a proposal. Then it updates the prefix quotas and TTLs of the keys that it changed, and
    /// records the origin of its revision, and its event.
    fn proposal(
        &mut self,
        proposal: &Proposal,
        entry: &Committed,
        reads: &mut Reads,
    ) -> Result<Applied, Fault> {
        let Proposal {
            id,
            author,
            command,
            memory_limit,
            origin,
        } = proposal;
        let origins = Arc::clone(&self.state.origins);
        let _changing = origins.begin_change();
        let before = self.state.store.current_revision();
        let event_kind = events::kind_of(&self.state, command);
        let mut done = self.command(command, author, *memory_limit, entry, reads)?;
        if done.outcome.is_err()
            && let Some(writes) = self.state.writes_despite_refusal(command)
        {
            // Members that run etcd 3.5 or 3.6 apply these writes, so this one must do the same.
            // The refused attempt has changed nothing.
            done = self.command(&writes, author, *memory_limit, entry, reads)?;
        }

        let added = self.state.store.current_revision() - before;
        if let Some(changes) = &done.changes {
            assert!(done.outcome.is_ok(), "a refused command changes no key");
            assert_eq!(added, 1, "a command that changes keys adds one revision");
            self.state
                .quotas
                .write()
                .record(&self.state.store, changes)?;
            self.remove_ttls(command, changes)?;
        } else if !matches!(command, Command::RaiseRevision(_)) {
            assert_eq!(added, 0, "a command that changes no key adds no revision");
        }
        let stamped = self.advance_time(origin.as_ref(), before);
        if let Some((stamp, millis)) = stamped.filter(|_| added > 0) {
            let cause = command.cause(stamp.is_undo);
            origins.add(before + added, millis, &stamp.requester, cause);
        }
        if let Some(kind) = event_kind {
            let origin = origin_of_event(stamped, entry)?;
            let origin = origin
                .as_ref()
                .map(|(millis, requester)| (*millis, requester));
            let change = events::record_command(&self.state, (kind, command), &done, origin);
            done.audited = change.map(|change| Box::new((author.clone(), change)));
        }

        done.id = *id;
        done.operation = Some(command.name());
        Ok(done)
    }

    /// Takes the stamp of an entry that was applied after `revision`, and adds the time to store.
    ///
    /// The entry that raises the format has a stamp, but may have no effect. The previous release must
    /// then still be able to read the state.
    fn advance_time<'s>(
        &self,
        stamp: Option<&'s Stamp>,
        revision: i64,
    ) -> Option<(&'s Stamp, u64)> {
        let stamp = stamp.filter(|_| self.state.members.read().has(Feature::History))?;
        let at = Position {
            event: self.state.events.read().last_number() + 1,
            revision: revision + 1,
        };
        Some((stamp, self.state.origins.advance_time(stamp.millis, at)))
    }

    /// Checks the author's permission for a command, with the two exceptions of etcd mode.
    fn check_permission(&self, author: &Author, command: &Command) -> Result<(), Refusal> {
        match command {
            Command::LeaseRevoke(revoke)
                if self.state.etcd_mode().revokes_empty_lease_without_user
                    && !has_keys(&self.state.lessor.read(), revoke.id) =>
            {
                Ok(())
            }
            Command::Txn(txn)
                if self.state.auth.is_enabled()
                    && self.state.etcd_mode().searches_reversed_ranges =>
            {
                self.state
                    .check_command_permission(author, command, &self.state.lessor)?;
                let orders_ends = !self.state.etcd_mode().ignores_ends_in_grant_order;
                Ok(self
                    .state
                    .auth
                    .read()
                    .check_reversed_ranges(author, txn, orders_ends)?)
            }
            _ => self
                .state
                .check_command_permission(author, command, &self.state.lessor),
        }
    }

    /// Applies the command of an entry.
    fn command(
        &mut self,
        command: &Command,
        author: &Author,
        limit: MemoryLimit,
        entry: &Committed,
        reads: &mut Reads,
    ) -> Result<Applied, Fault> {
        let allowed = alarms::check(&self.state, command)
            .and_then(|()| self.check_permission(author, command));
        if let Err(refusal) = allowed {
            return Ok(Applied::refused(refusal));
        }
        match command {
            Command::Put(request) => self.put(request, limit, reads),
            Command::DeleteRange(request) => self.delete_range(request, limit, reads),
            Command::Txn(request) => self.txn(request, limit, reads),
            Command::Tree(write) => self.tree(write, author, limit, reads),
            Command::TreeTxn(write) => self.tree_txn(write, limit, reads),
            Command::Compact(request) => self.compact(request),
            Command::LeaseGrant(request) => Ok(leases::grant(
                &self.state,
                self.etcd_settings,
                request,
                limit,
            )),
            Command::LeaseRevoke(request) => {
                Ok(leases::revoke(&self.state, &mut self.disk, request.id)?)
            }
            Command::LeaseExpire(expiry) if expiry.term != entry.term => {
                Ok(Applied::refused(Refusal::StaleTerm))
            }
            Command::LeaseExpire(expiry) => {
                Ok(leases::revoke(&self.state, &mut self.disk, expiry.id)?)
            }
            Command::LeaseCheckpoint(request) => Ok(leases::checkpoint(&self.state, request)),
            Command::Alarm(request) => Ok(alarms::apply(
                &self.state,
                &self.applied.configuration,
                request,
            )),
            Command::ClusterVersion(request) => Ok(members::set_version(&self.state, &request.ver)),
            Command::Downgrade(request) => {
                self.state.members.write().set_downgrade(
                    request.enabled.then(|| request.ver.clone()),
                    &self.state.generation(),
                );
                Ok(Applied::nothing())
            }
            Command::Quota(change) if crate::user_rate::is_rate(&change.quota) => {
                let out = self.state.generation();
                match self.state.rates.write().change(&change.quota, &out) {
                    Ok(()) => Ok(Applied::nothing()),
                    Err(refusal) => Ok(Applied::refused(Refusal::Quota(refusal))),
                }
            }
            Command::Quota(change) => {
                let changed = self.state.quotas.write().change(
                    change.clone(),
                    &self.state.store,
                    &self.state.tree.records.read(),
                )?;
                match changed {
                    Ok(()) => Ok(Applied::nothing()),
                    Err(refusal) => Ok(Applied::refused(refusal)),
                }
            }
            Command::Format(change) => self.raise_format(change),
            Command::PreferLeaders(wanted) => Ok(members::prefer_leaders(&self.state, wanted)),
            Command::RaiseRevision(raise) => self.raise_revision(*raise),
            Command::Nothing | Command::Notice(_) => Ok(Applied::nothing()),
            Command::EndEtcdMode => {
                self.state
                    .members
                    .write()
                    .set_etcd_mode(false, &self.state.generation());
                Ok(Applied::nothing())
            }
            Command::ClusterOrigin(origin) => {
                self.state
                    .members
                    .write()
                    .set_origin(origin.id, &self.state.generation());
                Ok(Applied::done(Reply::Done, Vec::new()))
            }
            Command::MemberUpdate(request) => Ok(members::update(&self.state, request)),
            Command::Auth(change) => Ok(self.auth(change, author, entry.index)),
            Command::MemberAttributes(request) => Ok(members::set_attributes(&self.state, request)),
        }
    }

    fn put(
        &mut self,
        request: &PutRequest,
        limit: MemoryLimit,
        reads: &mut Reads,
    ) -> Result<Applied, Fault> {
        let mut txn = WriteTxn::begin(&self.state.store, &mut self.disk);
        let mut lessor = self.state.lessor.write();
        if let Err(refusal) = kv::check_put(&txn, &lessor, request)? {
            return Ok(Applied::refused(refusal));
        }
        if let Err(refusal) = self
            .state
            .check_quotas(|| kv::planned_write(request).into_iter().collect())?
        {
            return Ok(Applied::refused(refusal));
        }
        let mut memory = limit.begin_check();
        memory.add_put(request, &lessor);
        if let Err(refusal) = memory.finish(&txn)? {
            return Ok(Applied::refused(refusal));
        }
        let reply = kv::put(&mut txn, &mut lessor, request, reads)?;
        Ok(Applied::op(OpReply::Put(reply), reads, txn.end()))
    }

    fn delete_range(
        &mut self,
        request: &DeleteRangeRequest,
        limit: MemoryLimit,
        reads: &mut Reads,
    ) -> Result<Applied, Fault> {
        let mut txn = WriteTxn::begin(&self.state.store, &mut self.disk);
        let mut memory = limit.begin_check();
        memory.add_delete(request);
        if let Err(refusal) = memory.finish(&txn)? {
            return Ok(Applied::refused(refusal));
        }
        let reply = kv::delete_range(&mut txn, &mut self.state.lessor.write(), request, reads)?;
        Ok(Applied::op(OpReply::Delete(reply), reads, txn.end()))
    }

    fn tree_txn(
        &mut self,
        write: &WriteTreeRequest,
        limit: MemoryLimit,
        reads: &mut Reads,
    ) -> Result<Applied, Fault> {
        let mut txn = WriteTxn::begin(&self.state.store, &mut self.disk);
        match tree::transaction(
            &self.state,
            &mut txn,
            &mut self.state.lessor.write(),
            write,
            limit,
            reads,
        )? {
            Ok(reply) => Ok(Applied::op(OpReply::Txn(reply), reads, txn.end())),
            Err(refusal) => Ok(Applied::refused(refusal)),
        }
    }

    fn auth(&self, change: &AuthCommand, author: &Author, index: u64) -> Applied {
        let revision = self.state.store.current_revision();
        let verdict = self.state.auth.apply(
            change,
            author,
            index,
            self.state.etcd_mode(),
            &self.state.generation(),
        );
        if let Err(refusal) = verdict {
            return Applied::refused(refusal.into());
        }
        let reply = match change {
            AuthCommand::TokenIssue(_) => Reply::TokenIssued { revision, index },
            // A token of etcd ends with the index before that of its entry.
            AuthCommand::Login(_) => Reply::TokenIssued {
                revision,
                index: index - 1,
            },
            AuthCommand::TokenRenew(_) => Reply::Done,
            _ => Reply::UsersChanged {
                revision,
                auth_revision: self.state.auth.revision(),
            },
        };
        Applied::done(reply, Vec::new())
    }

    fn txn(
        &mut self,
        request: &TxnRequest,
        limit: MemoryLimit,
        reads: &mut Reads,
    ) -> Result<Applied, Fault> {
        reads.keys_have_leases = self.state.etcd_mode().keys_have_leases;
        let mut txn = WriteTxn::begin(&self.state.store, &mut self.disk);
        let mut lessor = self.state.lessor.write();
        let checked = match txn::check_txn(&txn, &self.state.store, &lessor, request)? {
            Ok(checked) => checked,
            Err(refusal) if self.state.etcd_mode().txn_checks_key_before_lease => {
                let first = txn::first_refusal_of_older_etcd(&txn, &self.state, &lessor, request)?;
                return Ok(Applied::refused(first.unwrap_or(refusal)));
            }
            Err(refusal) => return Ok(Applied::refused(refusal)),
        };
        if let Err(refusal) = self
            .state
            .check_quotas(|| checked.planned_writes(request))?
        {
            return Ok(Applied::refused(refusal));
        }
        if let Err(refusal) = checked.check_memory(&txn, &lessor, request, limit)? {
            return Ok(Applied::refused(refusal));
        }
        let reply = txn::run_txn(&mut txn, &mut lessor, request, &checked, reads)?;
        Ok(Applied::op(OpReply::Txn(reply), reads, txn.end()))
    }

    fn tree(
        &mut self,
        write: &TreeWrite,
        author: &Author,
        limit: MemoryLimit,
        reads: &mut Reads,
    ) -> Result<Applied, Fault> {
        let scope = match write.scope(&self.state.auth.read(), author) {
            Ok(scope) => scope,
            Err(refusal) => return Ok(Applied::refused(refusal.into())),
        };
        let mut txn = WriteTxn::begin(&self.state.store, &mut self.disk);
        let mut lessor = self.state.lessor.write();
        let reply = match tree::write(
            &self.state,
            &mut txn,
            &mut lessor,
            write,
            scope,
            limit,
            reads,
        )? {
            Ok(reply) => Reply::Tree(Box::new(reply)),
            Err(refusal) => return Ok(Applied::refused(refusal)),
        };
        Ok(Applied {
            read_bytes: reads.bytes(),
            changes: txn.end(),
            ..Applied::done(reply, Vec::new())
        })
    }

    /// Removes the TTLs of the files that a command of the v3 API has changed.
    fn remove_ttls(&self, command: &Command, changed: &RevisionChanges) -> Result<(), Fault> {
        let is_of_tree = matches!(command, Command::Tree(_) | Command::TreeTxn(_));
        if is_of_tree || self.state.tree.records.read().deadlines().next().is_none() {
            return Ok(());
        }
        self.state.store.read_keys_of_deletes(changed)?;
        self.state.tree.records.write().remove_ttls(
            changed.revision,
            changed.changes.keys(),
            &self.state.generation(),
        );
        Ok(())
    }

    /// Raises the format of the cluster. A format that stores the state differently converts it
    /// here.
    fn raise_format(&self, change: &FormatChange) -> Result<Applied, Fault> {
        let is_raised = self
            .state
            .members
            .write()
            .raise_format(change, &self.state.generation())?;
        if !is_raised {
            return Ok(Applied::nothing());
        }
        let effect = Effect::FormatRaised {
            format: change.format,
        };
        Ok(Applied::done(Reply::Done, vec![effect]))
    }

    fn raise_revision(&mut self, raise: RevisionRaise) -> Result<Applied, Fault> {
        let previous = self.state.store.compact_revision();
        if !raise.apply(&self.state.store, &mut self.disk)? {
            return Ok(Applied::nothing());
        }
        let revision = raise.to;
        self.state.origins.forget_before(revision)?;
        let effects = vec![
            Effect::RevisionRaised { revision },
            Effect::Compacted { revision, previous },
        ];
        Ok(Applied::done(Reply::Done, effects))
    }

    fn compact(&self, request: &CompactionRequest) -> Result<Applied, Fault> {
        let previous = self.state.store.compact_revision();
        if let Err(refusal) = self.state.store.compact(request.revision) {
            return Ok(Applied::refused(refusal.into()));
        }
        self.state
            .tree
            .records
            .write()
            .forget_before(request.revision, &self.state.generation());
        self.state.origins.forget_before(request.revision)?;
        let revision = self.state.store.current_revision();
        let effect = Effect::Compacted {
            revision: request.revision,
            previous,
        };
        Ok(Applied::done(Reply::Compacted { revision }, vec![effect]))
    }

    /// Applies a membership change. If it is refused, the configuration stays the same.
    fn conf_change(&mut self, entry: &Committed) -> Result<Applied, Fault> {
        let mut change =
            MemberChange::from_context(&entry.data).ok_or(Fault::NoMember(entry.index))?;
        if !change.etcd_data.is_empty() {
            // A member that joins may get the whole log of a converted cluster instead of a
            // snapshot.
            if entry.index == 1 {
                self.state.enter_etcd_mode(&Membership::default());
            }
            change.learners_max = self.etcd_settings.learners_max;
        }
        let mut applied = members::change(&self.state, &change);
        let accepted = applied.outcome.is_ok() && change.operation() != Operation::Update;
        if accepted {
            self.applied.configuration = self.applied.configuration.after(change.step());
            let members = self.state.members.read();
            assert!(
                members.removed().all(|id| members.get(id).is_none()),
                "the id of a removed member never returns"
            );
        }
        if applied.outcome.is_ok() {
            let stamp = Stamp::decode(change.stamp.clone()).ok();
            let stamp = stamp.as_ref().filter(|_| !change.stamp.is_empty());
            let stamped = self.advance_time(stamp, self.state.store.current_revision());
            let origin = origin_of_event(stamped, entry)?;
            let origin = origin
                .as_ref()
                .map(|(millis, requester)| (*millis, requester));
            let described = events::record_member_change(&self.state, &change, origin);
            applied.audited = described.map(|it| Box::new((Author::default(), it)));
        }
        applied.id = change.proposal;
        applied.effects.push(Effect::ConfChange {
            index: entry.index,
            accepted,
            configuration: self.applied.configuration.clone(),
        });
        Ok(applied)
    }
}

/// Encodes the applied state for the disk.
pub fn encode_applied(applied: &AppliedState) -> Vec<u8> {
    peer::Snapshot::from(applied.clone()).encode_to_vec()
}

/// Reads the applied state from a backend. The index is 0 if the backend is new.
///
/// # Errors
/// If the backend can't be read or the row is damaged.
pub fn read_applied(disk: &dyn DurableRead) -> Result<AppliedState, BackendError> {
    decode_applied(disk.get(Table::Meta, meta::APPLIED)?)
}

/// Like [`read_applied`], for the value of the row. `None` stands for a backend without it.
///
/// # Errors
/// [`BackendError::Damaged`] if the value cannot be decoded.
pub fn decode_applied(row: Option<&[u8]>) -> Result<AppliedState, BackendError> {
    let Some(bytes) = row else {
        return Ok(AppliedState::default());
    };
    let stored = peer::Snapshot::decode(bytes)
        .map_err(|_| BackendError::damaged(Table::Meta, meta::APPLIED))?;
    Ok(stored.into())
}

/// Returns the time and the requester of an entry with a stamp.
fn origin_of_event(
    stamped: Option<(&Stamp, u64)>,
    entry: &Committed,
) -> Result<Option<(u64, Requester)>, Fault> {
    let Some((stamp, millis)) = stamped else {
        return Ok(None);
    };
    let damaged = |error| Fault::Unknown(UnknownCommand::from(error), entry.index);
    Ok(Some((millis, stamp.decode_requester().map_err(damaged)?)))
}
