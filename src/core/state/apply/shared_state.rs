//! The replicated state: keys, leases, members, alarms, quotas, users and the tree.

use std::sync::Arc;

use parking_lot::RwLock;
use quorate_proto::etcdserverpb::{DeleteRangeRequest, alarm_request::AlarmAction};
use quorate_storage::backend::{Backend, BackendError, Durable, Generation};

use super::{
    super::{
        alarm::Alarms,
        auth::{AuthStore, Author, SharedAuth},
        history::{Events, Origins},
        lease::Lessor,
        membership::{EtcdMode, Membership},
        mvcc::MvccStore,
        refusal::Refusal,
        tree::{Tree, entries::directory_path, path},
    },
    command::Command,
};
use crate::{
    prefix_quota::{PlannedWrites, PrefixQuotas},
    user_rate::UserRates,
};

/// The parts of the replicated state. Apply changes them, and requests read them.
#[derive(Clone)]
pub struct SharedState {
    pub store: Arc<MvccStore>,
    pub origins: Arc<Origins>,
    pub events: Arc<RwLock<Events>>,
    pub tree: Arc<Tree>,
    pub lessor: Arc<RwLock<Lessor>>,
    pub members: Arc<RwLock<Membership>>,
    pub alarms: Arc<RwLock<Alarms>>,
    pub quotas: Arc<RwLock<PrefixQuotas>>,
    /// Each request reads these. So they are apart from `quotas`, which a large write locks.
    pub rates: Arc<RwLock<UserRates>>,
    pub auth: Arc<SharedAuth>,
}

impl SharedState {
    /// Checks whether the author may change keys, revoke a lease, or run a command that needs the
    /// role root. Fails with the refusals of [`AuthStore::check_range`] or [`AuthStore::check_root`].
    /// Source: etcd 3.7, `server/etcdserver/apply/auth.go`.
    pub(crate) fn check_command_permission(
        &self,
        author: &Author,
        command: &Command,
        lessor: &RwLock<Lessor>,
    ) -> Result<(), Refusal> {
        if !self.auth.is_enabled() {
            return Ok(());
        }
        let checks_root = !self.etcd_mode().trusts_proposer_for_root;
        let auth = self.auth.read();
        match command {
            Command::Put(put) => auth.check_put(author, put, &lessor.read())?,
            Command::DeleteRange(delete) => auth.check_delete(author, delete)?,
            Command::Txn(txn) => auth.check_txn(author, txn, &lessor.read())?,
            Command::TreeTxn(write) => {
                if let Some(txn) = &write.txn {
                    auth.check_txn(author, txn, &lessor.read())?;
                }
                // The TTL of a directory deletes all its keys. That of a file needs a put, which is
                // checked above.
                for directory in write
                    .entries
                    .iter()
                    .filter_map(|entry| directory_path(&entry.key))
                {
                    let (key, range_end) = path::range_below(&directory);
                    auth.check_delete(
                        author,
                        &DeleteRangeRequest {
                            key,
                            range_end,
                            prev_kv: false,
                        },
                    )?;
                }
            }
            Command::LeaseRevoke(revoke) => {
                auth.check_lease_write(author, revoke.id, &lessor.read())?;
            }
            Command::Quota(_) | Command::PreferLeaders(_) | Command::EndEtcdMode => {
                auth.check_root(author)?;
            }
            // The user may have lost its role since the member checked it. Members propose these
            // commands too, without a user.
            command if is_for_root(command) && !author.is_anonymous() && checks_root => {
                auth.check_root(author)?;
            }
            // Changes of users, roles and the tree are checked when they are applied.
            _ => {}
        }
        Ok(())
    }

    /// Returns the refusal that a command without a user would get, so that it need not be
    /// proposed. `None` if it has a user or needs none, or if an alarm could cause another refusal.
    pub fn refusal_without_user(&self, author: &Author, command: &Command) -> Option<Refusal> {
        let lacks_user = author.is_anonymous() && self.auth.is_enabled();
        let has_alarm = || self.alarms.read().iter().next().is_some();
        if !lacks_user || has_alarm() {
            return None;
        }
        match command {
            Command::Auth(change) if change.is_about_tokens() => None,
            Command::Auth(_) => self.auth.read().check_root(author).err().map(Refusal::from),
            // No lease changes this refusal, and a long write may hold the lock of the real ones.
            _ => self
                .check_command_permission(author, command, &RwLock::default())
                .err(),
        }
    }

    /// Returns what differs while the cluster keeps the way back to etcd open.
    pub fn etcd_mode(&self) -> EtcdMode {
        self.members.read().etcd_mode()
    }

    /// Enters etcd mode, in a state without changes in memory. The members are those of the etcd
    /// cluster.
    pub fn enter_etcd_mode(&self, members: &Membership) {
        let mut own = self.members.write();
        let out = self.generation();
        own.take_over(members, &out);
        own.set_etcd_mode(true, &out);
    }

    /// Checks that the planned writes fit into the prefix quotas. etcd does not know them.
    pub(super) fn check_quotas(
        &self,
        plan: impl FnOnce() -> PlannedWrites,
    ) -> Result<Result<(), Refusal>, BackendError> {
        if self.etcd_mode().ignores_prefix_quotas {
            Ok(Ok(()))
        } else {
            self.quotas.read().check(&self.store, plan, &[])
        }
    }

    /// Loads the state from the backend.
    ///
    /// # Errors
    /// If the state file cannot be read, or a row in it is damaged. [`BackendError::NewerFormat`]
    /// or [`BackendError::OlderFormat`] if this build does not support the format of the cluster.
    pub fn load(backend: Arc<Backend>) -> Result<Self, BackendError> {
        let disk = backend.state().durable.read()?;
        let store = Arc::new(MvccStore::open(backend)?);
        Ok(Self {
            origins: Arc::new(Origins::load(Arc::clone(store.backend()))?),
            events: Arc::new(RwLock::new(Events::load(disk.as_ref())?)),
            tree: Arc::new(Tree::load(Arc::clone(&store))?),
            lessor: Arc::new(RwLock::new(Lessor::load(disk.as_ref())?)),
            members: Arc::new(RwLock::new(Membership::load(disk.as_ref())?)),
            alarms: Arc::new(RwLock::new(Alarms::load(disk.as_ref())?)),
            quotas: Arc::new(RwLock::new(PrefixQuotas::load(disk.as_ref())?)),
            rates: Arc::new(RwLock::new(UserRates::load(disk.as_ref())?)),
            auth: Arc::new(SharedAuth::new(AuthStore::load(disk.as_ref())?)),
            store,
        })
    }

    /// Replaces the state by a received snapshot. After an error the member must stop.
    pub(super) fn replace(&self, durable: Arc<dyn Durable>) -> Result<(), BackendError> {
        let disk = durable.read()?;
        let lessor = Lessor::load(disk.as_ref())?;
        let members = Membership::load(disk.as_ref())?;
        let alarms = Alarms::load(disk.as_ref())?;
        let quotas = PrefixQuotas::load(disk.as_ref())?;
        let rates = UserRates::load(disk.as_ref())?;
        let events = Events::load(disk.as_ref())?;
        let auth = AuthStore::load(disk.as_ref())?;
        let received = Arc::new(Backend::open(Arc::clone(&durable))?);
        let tree = Tree::load(Arc::new(MvccStore::open(received)?))?;

        // Users are replaced before keys. A read that was permitted by the old users and finds the
        // new keys notices it when it checks the revision of users again.
        self.auth.replace(auth);
        let _changing = self.origins.begin_change();
        // Readers of the tree wait for this lock, and then find the new keys.
        let mut records = self.tree.records.write();
        self.store.replace(durable)?;
        *records = tree.records.into_inner();
        drop(records);
        self.origins.reload()?;
        *self.lessor.write() = lessor;
        *self.members.write() = members;
        *self.alarms.write() = alarms;
        *self.quotas.write() = quotas;
        *self.rates.write() = rates;
        *self.events.write() = events;
        Ok(())
    }

    /// Returns the generation that takes the changes.
    pub(super) fn generation(&self) -> Arc<Generation> {
        Arc::clone(&self.store.backend().state().active)
    }
}

/// Whether only root may request this command of etcd's maintenance.
fn is_for_root(command: &Command) -> bool {
    match command {
        Command::Alarm(alarm) => alarm.action() != AlarmAction::Get,
        Command::Compact(_) | Command::Downgrade(_) | Command::MemberUpdate(_) => true,
        _ => false,
    }
}
