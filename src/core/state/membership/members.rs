//! The members of the cluster, the ids of removed ones, and the version of the cluster.

use std::collections::BTreeMap;

use prost::Message;
use quorate_proto::{
    MemberKind,
    membershippb::{self, Attributes, RaftAttributes},
    peer::{Ancestor, Ancestors},
    storage::PreferredLeaders,
};
use quorate_raft::Configuration;
use quorate_storage::backend::{BackendError, DurableRead, Generation, Result, Table, table::meta};

use super::{
    etcd_mode::EtcdMode,
    format::{Feature, FormatChange, check_format, features_above},
    version::UNDECIDED_CLUSTER_VERSION,
};
use crate::refusal::Refusal;

/// The origin of every converted cluster. etcd's log has no entry by which members could agree on
/// another.
pub const ORIGIN_IN_ETCD: u64 = 1;

/// A member of the cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Member {
    pub id: u64,
    /// Empty until the member has started and published its name.
    pub name: String,
    pub peer_urls: Vec<String>,
    pub client_urls: Vec<String>,
    pub is_learner: bool,
    /// Whether a switch of sites has made it the opposite of what its id says: a standby, or a
    /// full member.
    pub is_switched: bool,
}

/// The fields that follow those of etcd in an encoded member.
#[derive(Clone, PartialEq, prost::Message)]
struct OwnFields {
    #[prost(bool, tag = "105")]
    is_switched: bool,
}

impl Member {
    /// Whether it is a full member, a witness or a standby.
    pub fn kind(&self) -> MemberKind {
        MemberKind::now(self.id, self.is_switched)
    }

    pub fn is_standby(&self) -> bool {
        self.kind() == MemberKind::Standby
    }

    /// Encodes a member for the log and the disk.
    pub fn encode(&self) -> Vec<u8> {
        let as_in_etcd = membershippb::Member {
            id: self.id,
            raft_attributes: Some(RaftAttributes {
                peer_urls: self.peer_urls.clone(),
                is_learner: self.is_learner,
            }),
            member_attributes: Some(Attributes {
                name: self.name.clone(),
                client_urls: self.client_urls.clone(),
            }),
        };
        let own = OwnFields {
            is_switched: self.is_switched,
        };
        [as_in_etcd.encode_to_vec(), own.encode_to_vec()].concat()
    }

    /// Decodes the result of [`Self::encode`]. `None` for other bytes.
    pub fn decode(bytes: &[u8]) -> Option<Self> {
        let member = membershippb::Member::decode(bytes).ok()?;
        let raft = member.raft_attributes.unwrap_or_default();
        let own = member.member_attributes.unwrap_or_default();
        let Attributes { name, client_urls } = own;
        Some(Self {
            id: member.id,
            name,
            peer_urls: raft.peer_urls,
            client_urls,
            is_learner: raft.is_learner,
            is_switched: OwnFields::decode(bytes).ok()?.is_switched,
        })
    }
}

/// The members of the cluster. Only apply changes them.
#[derive(Clone, Debug, Default)]
pub struct Membership {
    members: BTreeMap<u64, Member>,
    /// Ids of removed members, each with its last name. Only a retired one has peer URLs.
    removed: BTreeMap<u64, Member>,
    cluster_version: Option<String>,
    downgrade: Option<String>,
    origin: Option<u64>,
    ancestors: Vec<Ancestor>,
    format: u32,
    preferred_leaders: Vec<String>,
    etcd_mode: EtcdMode,
}

impl Membership {
    /// Reads the members from the disk.
    ///
    /// # Errors
    /// If the state file cannot be read, or a row in it is damaged. [`BackendError::NewerFormat`]
    /// or [`BackendError::OlderFormat`] if this build does not support the format of the cluster.
    pub fn load(disk: &dyn DurableRead) -> Result<Self> {
        let mut membership = Self::default();
        for row in disk.scan(Table::Member, &[])? {
            let (key, value) = row?;
            let damaged = || BackendError::damaged(Table::Member, key);
            let id = u64::from_be_bytes(key.try_into().map_err(|_| damaged())?);
            let member = Member::decode(value).ok_or_else(damaged)?;
            if member.id == 0 {
                membership.removed.insert(id, member);
            } else {
                membership.members.insert(id, member);
            }
        }
        if let Some(version) = disk.get(Table::Meta, meta::CLUSTER_VERSION)? {
            membership.cluster_version = Some(String::from_utf8_lossy(version).into_owned());
        }
        membership.downgrade = disk
            .get(Table::Meta, meta::DOWNGRADE)?
            .map(|version| String::from_utf8_lossy(version).into_owned());
        if let Some(origin) = disk.get(Table::Meta, meta::CLUSTER_ORIGIN)? {
            let damaged = || BackendError::damaged(Table::Meta, meta::CLUSTER_ORIGIN);
            membership.origin = Some(u64::from_le_bytes(
                origin.try_into().map_err(|_| damaged())?,
            ));
        }
        if let Some(row) = disk.get(Table::Meta, meta::ANCESTORS)? {
            let damaged = |_| BackendError::damaged(Table::Meta, meta::ANCESTORS);
            membership.ancestors = Ancestors::decode(row).map_err(damaged)?.ancestors;
        }
        if let Some(format) = disk.get(Table::Meta, meta::FORMAT)? {
            let damaged = |_| BackendError::damaged(Table::Meta, meta::FORMAT);
            membership.format =
                check_format(u32::from_le_bytes(format.try_into().map_err(damaged)?))?;
        }
        if let Some(row) = disk.get(Table::Meta, meta::PREFERRED_LEADERS)? {
            let damaged = |_| BackendError::damaged(Table::Meta, meta::PREFERRED_LEADERS);
            membership.preferred_leaders = PreferredLeaders::decode(row).map_err(damaged)?.names;
        }
        membership.update_etcd_mode(disk.get(Table::Meta, meta::ETCD_MODE)?.is_some());
        Ok(membership)
    }

    /// Replaces an empty membership by that of an etcd cluster.
    pub(crate) fn take_over(&mut self, etcd: &Self, out: &Generation) {
        for member in etcd.iter() {
            self.set(member.clone(), out);
        }
        for id in etcd.removed() {
            self.remove(id, out);
        }
        if let Some(version) = &etcd.cluster_version {
            self.set_cluster_version(version.clone(), out);
        }
        self.set_downgrade(etcd.downgrade.clone(), out);
        self.set_origin(ORIGIN_IN_ETCD, out);
    }

    /// Returns the voters and learners, as consensus has them.
    pub fn configuration(&self) -> Configuration {
        let ids = |is_learner| {
            self.iter()
                .filter(|member| member.is_learner == is_learner)
                .map(|member| member.id)
                .collect()
        };
        Configuration {
            voters: ids(false),
            learners: ids(true),
            ..Configuration::default()
        }
    }

    /// Returns what differs while the cluster keeps the way back to etcd open.
    pub fn etcd_mode(&self) -> EtcdMode {
        self.etcd_mode
    }

    /// Whether members may run etcd. A member without a member list does not know the mode yet.
    pub fn may_have_etcd(&self) -> bool {
        self.etcd_mode.may_have_etcd_members || self.is_empty()
    }

    pub(crate) fn set_etcd_mode(&mut self, is_on: bool, out: &Generation) {
        if is_on {
            out.put_small(Table::Meta, meta::ETCD_MODE, &[1]);
        } else {
            out.delete_small(Table::Meta, meta::ETCD_MODE);
        }
        self.update_etcd_mode(is_on);
    }

    /// Derives the mode from the cluster version, after either of them has changed.
    fn update_etcd_mode(&mut self, is_on: bool) {
        self.etcd_mode = if is_on {
            EtcdMode::at(self.cluster_version())
        } else {
            EtcdMode::default()
        };
    }

    /// Whether the cluster version is that of a release. It is not until all members are known.
    pub fn has_release_version(&self) -> bool {
        self.cluster_version()
            .is_some_and(|version| version != UNDECIDED_CLUSTER_VERSION)
    }

    /// Returns the members, ordered by id.
    pub fn iter(&self) -> impl Iterator<Item = &Member> {
        self.members.values()
    }

    pub fn get(&self, id: u64) -> Option<&Member> {
        self.members.get(&id)
    }

    /// Returns the name of a member that has started, also after its removal.
    pub(crate) fn name_of(&self, id: u64) -> Option<&str> {
        let member = self.members.get(&id).or_else(|| self.removed.get(&id))?;
        Some(member.name.as_str()).filter(|name| !name.is_empty())
    }

    pub fn len(&self) -> usize {
        self.members.len()
    }

    pub fn is_empty(&self) -> bool {
        self.members.is_empty()
    }

    pub fn is_removed(&self, id: u64) -> bool {
        self.removed.contains_key(&id)
    }

    /// Adds or replaces a member. Its peer URLs are no longer those of a retired member.
    pub fn set(&mut self, member: Member, out: &Generation) {
        let readmitted: Vec<_> = self.retired_at(&member.peer_urls).collect();
        for id in readmitted {
            let name = self.removed[&id].name.clone();
            self.set_removed(id, name, Vec::new(), out);
        }
        out.put_small(Table::Member, &member.id.to_be_bytes(), &member.encode());
        self.members.insert(member.id, member);
    }

    /// Whether a member with this hexadecimal id or this name was removed.
    pub fn was_removed(&self, id_or_name: &str) -> bool {
        let id = u64::from_str_radix(id_or_name, 16).ok();
        let is_named = |row: &Member| !row.name.is_empty() && row.name == id_or_name;
        let mut removed = self.removed.iter();
        removed.any(|(removed, row)| Some(*removed) == id || is_named(row))
    }

    /// Removes a member. Its id can't be used again. A row with its name and without an id remains.
    pub fn remove(&mut self, id: u64, out: &Generation) {
        let member = self.members.remove(&id).unwrap_or_default();
        self.set_removed(id, member.name, Vec::new(), out);
    }

    /// Like [`Self::remove`], for an operator's request. The row keeps the peer URLs, so that
    /// `--join` does not admit the member again.
    pub(super) fn retire(&mut self, id: u64, out: &Generation) {
        let member = self.members.remove(&id).unwrap_or_default();
        self.set_removed(id, member.name, member.peer_urls, out);
    }

    /// Whether a process is a retired member, by its peer URLs or by the id in its data directory.
    pub fn is_retired(&self, peer_urls: &[String], former_id: Option<u64>) -> bool {
        let former = former_id.and_then(|id| self.removed.get(&id));
        former.is_some_and(|row| !row.peer_urls.is_empty())
            || self.retired_at(peer_urls).next().is_some()
    }

    /// Returns the ids and rows of the retired members that had no peer URL of one of `members`.
    pub fn retired_besides(&self, members: &[Member]) -> Vec<(u64, Member)> {
        let is_used = |url: &String| members.iter().any(|it| it.peer_urls.contains(url));
        self.removed
            .iter()
            .filter(|(_, row)| !row.peer_urls.is_empty() && !row.peer_urls.iter().any(is_used))
            .map(|(id, row)| (*id, row.clone()))
            .collect()
    }

    /// Returns the ids of the retired members that had one of these peer URLs.
    fn retired_at(&self, peer_urls: &[String]) -> impl Iterator<Item = u64> {
        let overlaps = |row: &Member| row.peer_urls.iter().any(|url| peer_urls.contains(url));
        let rows = self.removed.iter();
        rows.filter_map(move |(id, row)| overlaps(row).then_some(*id))
    }

    fn set_removed(&mut self, id: u64, name: String, peer_urls: Vec<String>, out: &Generation) {
        let row = Member {
            name,
            peer_urls,
            ..Member::default()
        };
        out.put_small(Table::Member, &id.to_be_bytes(), &row.encode());
        self.removed.insert(id, row);
    }

    /// Returns the ids of removed members.
    pub fn removed(&self) -> impl Iterator<Item = u64> {
        self.removed.keys().copied()
    }

    /// Records the name and client URLs that a member has published. An unknown member is ignored:
    /// it was removed meanwhile.
    pub fn set_attributes(
        &mut self,
        id: u64,
        name: String,
        client_urls: Vec<String>,
        out: &Generation,
    ) {
        if let Some(member) = self.members.get(&id).cloned() {
            self.set(
                Member {
                    name,
                    client_urls,
                    ..member
                },
                out,
            );
        }
    }

    /// The version that all members support, once it is decided, or the target of a downgrade.
    pub fn cluster_version(&self) -> Option<&str> {
        self.downgrade().or(self.cluster_version.as_deref())
    }

    /// Like [`Self::cluster_version`], but a downgrade counts only after the leader has set the
    /// version, as in etcd.
    pub fn decided_version(&self) -> Option<&str> {
        self.cluster_version.as_deref()
    }

    /// The random id that distinguishes this cluster from others with the same members and flags.
    pub fn origin(&self) -> Option<u64> {
        self.origin
    }

    /// The clusters from which recoveries and restores have made this one, the oldest first.
    pub fn ancestors(&self) -> &[Ancestor] {
        &self.ancestors
    }

    /// Sets the origin of the cluster. The first one remains.
    pub fn set_origin(&mut self, origin: u64, out: &Generation) {
        if self.origin.is_none() {
            out.put_small(Table::Meta, meta::CLUSTER_ORIGIN, &origin.to_le_bytes());
            self.origin = Some(origin);
        }
    }

    /// The format of the cluster. 0 if no entry has raised it.
    pub fn format(&self) -> u32 {
        self.format
    }

    /// Whether an entry has set a format.
    pub fn has_format(&self) -> bool {
        self.format != 0
    }

    /// Whether the format of the cluster has turned a feature on.
    pub fn has(&self, feature: Feature) -> bool {
        self.format >= feature.format()
    }

    /// Checks that the format of the cluster has turned a feature on.
    ///
    /// # Errors
    /// [`Refusal::UpgradeNotFinished`] if it has not.
    pub fn require(&self, feature: Feature) -> std::result::Result<(), Refusal> {
        if self.has(feature) {
            Ok(())
        } else {
            Err(Refusal::UpgradeNotFinished)
        }
    }

    /// Describes what finishing the upgrade would turn on. A cluster without a format has no upgrade
    /// to finish, because it gets its first format automatically.
    pub fn pending_features(&self) -> Vec<&'static str> {
        if self.has_format() {
            features_above(self.format).collect()
        } else {
            Vec::new()
        }
    }

    /// Raises the format, if all members have reported it. Returns whether it has changed, or
    /// [`BackendError::NewerFormat`].
    pub(crate) fn raise_format(&mut self, change: &FormatChange, out: &Generation) -> Result<bool> {
        let is_raised = change.format > self.format
            && self.members.keys().all(|id| change.members.contains(id));
        if is_raised {
            self.format = check_format(change.format)?;
            out.put_small(Table::Meta, meta::FORMAT, &change.format.to_le_bytes());
        }
        Ok(is_raised)
    }

    /// The names of the members that should lead, in ascending order.
    pub fn preferred_leaders(&self) -> &[String] {
        &self.preferred_leaders
    }

    /// Replaces the preferred leaders.
    pub(crate) fn set_preferred_leaders(&mut self, mut wanted: PreferredLeaders, out: &Generation) {
        wanted.names.sort();
        wanted.names.dedup();
        if wanted.names.is_empty() {
            out.delete_small(Table::Meta, meta::PREFERRED_LEADERS);
        } else {
            out.put_small(
                Table::Meta,
                meta::PREFERRED_LEADERS,
                &wanted.encode_to_vec(),
            );
        }
        self.preferred_leaders = wanted.names;
    }

    /// The target version of an enabled downgrade.
    pub fn downgrade(&self) -> Option<&str> {
        self.downgrade.as_deref()
    }

    /// Enables a downgrade to this version, or cancels it.
    pub(crate) fn set_downgrade(&mut self, target: Option<String>, out: &Generation) {
        match &target {
            Some(target) => out.put_small(Table::Meta, meta::DOWNGRADE, target.as_bytes()),
            None => out.delete_small(Table::Meta, meta::DOWNGRADE),
        }
        self.downgrade = target;
        self.update_etcd_mode(self.etcd_mode.is_on);
    }

    pub fn set_cluster_version(&mut self, version: String, out: &Generation) {
        out.put_small(Table::Meta, meta::CLUSTER_VERSION, version.as_bytes());
        self.cluster_version = Some(version);
        self.update_etcd_mode(self.etcd_mode.is_on);
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use quorate_storage::backend::Backend;
    use quorate_testing::MemoryStore;

    use super::*;

    #[test]
    fn first_origin_of_a_cluster_remains() {
        let backend = Backend::open(Arc::new(MemoryStore::default())).unwrap();
        let generation = Arc::clone(&backend.state().active);
        let mut membership = Membership::default();
        membership.set_origin(7, &generation);
        membership.set_origin(8, &generation);
        assert_eq!(membership.origin(), Some(7));
    }

    #[test]
    fn member_reads_back() {
        let member = Member {
            id: 7,
            name: "m".into(),
            peer_urls: vec!["http://a:1".into()],
            client_urls: vec![],
            is_learner: true,
            is_switched: true,
        };
        assert_eq!(Member::decode(&member.encode()), Some(member));
    }

    #[test]
    fn mangled_members_never_panic() {
        let member = Member {
            id: 7,
            name: "m".into(),
            peer_urls: vec!["http://a:1".into()],
            ..Member::default()
        };
        quorate_testing::mangle::never_panics(&[member.encode()], |bytes| {
            if let Some(member) = Member::decode(bytes) {
                assert_eq!(Member::decode(&member.encode()), Some(member));
            }
        });
    }
}
