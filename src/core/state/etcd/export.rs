//! Writes our tables as the buckets of etcd's database.
//!
//! Records have the same bytes in both, so they are copied. A backup lacks `clusterVersion` and
//! `storageVersion`: etcd adds its own, and earlier versions refuse later ones.

use std::{
    collections::{BTreeMap, BTreeSet},
    io,
};

use prost::Message;
use quorate_proto::{
    authpb,
    etcdserverpb::{AlarmMember, AlarmType},
    storage::Quota,
};
use quorate_raft::{AppliedState, Configuration};
use quorate_storage::{
    backend::{BackendError, DurableRead, Table, table::meta, unpack_record_to, unpacked_len},
    bbolt::{Buckets, Database, ReadAt},
    revision::Revision,
};
use serde::Serialize;

use super::{
    super::{
        alarm::{AlarmKind, Alarms},
        apply::read_applied,
        membership::{Member, Membership, ORIGIN_IN_ETCD},
        mvcc::StoredRevisions,
        tree::records::{EXPIRY, Record},
    },
    buckets::{
        ALARM, AUTH, AUTH_ENABLED, AUTH_REVISION, AUTH_ROLES, AUTH_USERS, CLUSTER, CLUSTER_VERSION,
        DOWNGRADE, Downgrade, FINISHED_COMPACTION, KEY, LEASE, LeaseRow, MEMBERS, MEMBERS_REMOVED,
        META, ORIGIN, PREFIX_QUOTAS, SCHEDULED_COMPACTION, TREE, WHO_AND_WHEN,
    },
    error::Result,
};

/// Value of each entry of the bucket `members_removed`.
const REMOVED: &[u8] = b"removed";

/// Entries of a small bucket, in the order of keys.
pub(super) type Rows = BTreeMap<Vec<u8>, Vec<u8>>;

/// Adds all buckets to a file. Memory holds users, roles, members and alarms, but neither keys nor
/// leases.
///
/// Leases get no checkpoint. By default etcd never clears one, and renews the lease only for that
/// time.
///
/// # Errors
/// `EtcdFileError::Backend` if the state file cannot be read, is damaged or has an unsupported
/// format. `EtcdFileError::File` if `file` cannot be written.
pub fn export(disk: &dyn DurableRead, file: &mut dyn Buckets) -> Result<()> {
    let members = Membership::load(disk)?;
    export_with(disk, file, &members, &Rows::new(), Checkpoints::Clear)
}

/// Like [`export`], without the bucket that [`RecordExport`] writes.
///
/// # Errors
/// The same as for [`export`].
pub fn export_without_records(disk: &dyn DurableRead, file: &mut dyn Buckets) -> Result<()> {
    write_before_records(disk, file, &Rows::new())?;
    write_after_records(disk, file, &Membership::load(disk)?, Checkpoints::Clear)
}

/// Like [`export`], with the cluster version and the checkpoints of leases. It is for a member that
/// continues as an etcd.
///
/// # Errors
/// The same as for [`export`].
pub fn export_member(disk: &dyn DurableRead, file: &mut dyn Buckets) -> Result<()> {
    export_member_among(disk, file, &Membership::load(disk)?)
}

/// Like [`export_member`], with `members` in place of the stored ones.
///
/// # Errors
/// The same as for [`export`].
pub fn export_member_among(
    disk: &dyn DurableRead,
    file: &mut dyn Buckets,
    members: &Membership,
) -> Result<()> {
    let mut cluster = Rows::new();
    if let Some(version) = members.cluster_version() {
        cluster.insert(CLUSTER_VERSION.to_vec(), version.into());
    }
    if let Some(target) = members.downgrade() {
        let downgrade = Downgrade {
            target_version: target.to_owned(),
            enabled: true,
        };
        cluster.insert(DOWNGRADE.to_vec(), json(&downgrade));
    }
    export_with(disk, file, members, &cluster, Checkpoints::Keep)
}

/// What happens to the remaining times of leases.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Checkpoints {
    Keep,
    Clear,
}

/// Writes the buckets in the order of their names. `cluster` has the rows of the bucket `cluster`.
fn export_with(
    disk: &dyn DurableRead,
    file: &mut dyn Buckets,
    members: &Membership,
    cluster: &Rows,
    checkpoints: Checkpoints,
) -> Result<()> {
    write_before_records(disk, file, cluster)?;
    RecordExport::begin(file)?.add_rest(disk, file)?;
    write_after_records(disk, file, members, checkpoints)
}

fn write_before_records(
    disk: &dyn DurableRead,
    file: &mut dyn Buckets,
    cluster: &Rows,
) -> Result<()> {
    write_rows(file, ALARM, &alarms(disk)?)?;
    write_rows(file, AUTH, &auth(disk)?)?;
    let roles = named(disk, Table::Role, |value| {
        Some(authpb::Role::decode(value).ok()?.name.into())
    })?;
    write_rows(file, AUTH_ROLES, &roles)?;
    let users = named(disk, Table::User, |value| {
        Some(authpb::User::decode(value).ok()?.name.into())
    })?;
    write_rows(file, AUTH_USERS, &users)?;
    write_rows(file, CLUSTER, cluster)
}

fn write_after_records(
    disk: &dyn DurableRead,
    file: &mut dyn Buckets,
    membership: &Membership,
    checkpoints: Checkpoints,
) -> Result<()> {
    file.bucket(LEASE)?;
    for row in disk.scan(Table::Lease, &[])? {
        let (key, value) = row?;
        let mut lease =
            lease(key, value).ok_or_else(|| BackendError::damaged(Table::Lease, key))?;
        if checkpoints == Checkpoints::Clear {
            lease.remaining_secs = 0;
        }
        file.row(key, &lease.encode_to_vec())?;
    }
    let members = membership
        .iter()
        .map(|member| (hex(member.id), member.to_json()));
    write_rows(file, MEMBERS, &members.collect())?;
    let removed = membership.removed().map(|id| (hex(id), REMOVED.to_vec()));
    write_rows(file, MEMBERS_REMOVED, &removed.collect())?;
    write_rows(file, META, &meta(disk, membership)?)?;
    let quotas = named(disk, Table::Quota, |value| {
        Some(crate::user_rate::row_key(&Quota::decode(value).ok()?))
    })?;
    if !quotas.is_empty() {
        write_rows(file, PREFIX_QUOTAS, &quotas)?;
    }
    // The first row holds the oldest revision. The bucket is needed only if a record follows.
    if disk.scan(Table::Tree, &[])?.nth(1).is_some() {
        file.bucket(TREE)?;
        for row in disk.scan(Table::Tree, &[])? {
            let (key, value) = row?;
            file.row(key, value)?;
        }
    }
    Ok(())
}

/// Writes the bucket of the records. Its steps may read different commits of one state file.
#[derive(Default)]
pub struct RecordExport {
    /// The key of the last record that was added; empty before the first one.
    pub last_key: Vec<u8>,
    pub rows: u64,
}

impl RecordExport {
    /// The name of the bucket.
    pub const BUCKET: &[u8] = KEY;

    /// Begins the bucket.
    ///
    /// # Errors
    /// `EtcdFileError::File` if `file` cannot be written.
    pub fn begin(file: &mut dyn Buckets) -> Result<Self> {
        file.bucket(KEY)?;
        Ok(Self::default())
    }

    /// Adds all further records.
    ///
    /// # Errors
    /// The same as for [`export`].
    pub fn add_rest(&mut self, disk: &dyn DurableRead, file: &mut dyn Buckets) -> Result<()> {
        // The key of a record begins with a positive number in big-endian order.
        self.add_step(disk, &[u8::MAX], usize::MAX, file).map(drop)
    }

    /// Adds the next records up to the key `until`, of about `bytes_max` stored bytes. Returns
    /// whether there are more.
    ///
    /// # Errors
    /// The same as for [`export`].
    pub fn add_step(
        &mut self,
        disk: &dyn DurableRead,
        until: &[u8],
        bytes_max: usize,
        file: &mut dyn Buckets,
    ) -> Result<bool> {
        let after = self.last_key.clone();
        let mut bytes = 0;
        let mut record = Vec::new();
        for row in disk.scan(Table::Record, &after)? {
            let (key, stored) = row?;
            if key == after {
                continue;
            }
            if key > until || bytes > bytes_max {
                return Ok(key <= until);
            }
            if file.only_measures() {
                record.resize(unpacked_len(stored), 0);
            } else {
                record.clear();
                unpack_record_to(disk, key, stored, &mut record)?;
            }
            file.row(key, &record)?;
            key.clone_into(&mut self.last_key);
            self.rows += 1;
            bytes += key.len() + stored.len();
        }
        Ok(false)
    }
}

/// Copies all buckets of another file.
///
/// # Errors
/// `EtcdFileError::File` if `from` cannot be read or has a damaged page, or if `file` cannot be
/// written.
pub fn copy(from: &Database<impl ReadAt>, file: &mut dyn Buckets) -> Result<()> {
    for bucket in from.buckets()? {
        // etcd would keep these names after the compaction of their revisions.
        if bucket == WHO_AND_WHEN {
            continue;
        }
        file.bucket(&bucket)?;
        let mut rows = from.bucket(&bucket)?.expect("the file has this bucket");
        while let Some((key, value)) = rows.next()? {
            file.row(key, value)?;
        }
    }
    Ok(())
}

/// Filters the rows that are written to the database of a new etcd cluster. It replaces the members
/// and the position in the log, and leaves out the versions, which etcd adds at its first start.
/// It also leaves out the alarms, which belong to the old members.
/// Unlike a file, it needs the buckets in the order of their names.
pub struct ForNewCluster<'a> {
    file: &'a mut dyn Buckets,
    members: &'a [Member],
    bucket: Vec<u8>,
    /// Rows that are written at the end of the bucket.
    rows: Rows,
    /// The records of TTLs that exist after the rows so far.
    ttls: BTreeSet<Vec<u8>>,
}

impl<'a> ForNewCluster<'a> {
    /// Creates a filter in front of `file`, for a cluster with these members.
    pub fn new(file: &'a mut dyn Buckets, members: &'a [Member]) -> Self {
        Self {
            file,
            members,
            bucket: Vec::new(),
            rows: Rows::new(),
            ttls: BTreeSet::new(),
        }
    }

    /// Whether the data has TTLs of the tree, which etcd ignores.
    pub fn has_ttls(&self) -> bool {
        !self.ttls.is_empty()
    }

    fn track_ttl(&mut self, name: &[u8], exists: bool) {
        if !exists {
            self.ttls.remove(name);
        } else if name.starts_with(EXPIRY) {
            self.ttls.insert(name.to_vec());
        }
    }

    /// Completes the current bucket. Must be called after the last one.
    ///
    /// # Errors
    /// If the remaining rows of the bucket cannot be written to the file.
    pub fn end_bucket(&mut self) -> io::Result<()> {
        std::mem::take(&mut self.rows)
            .iter()
            .try_for_each(|(key, value)| self.file.row(key, value))
    }
}

impl Buckets for ForNewCluster<'_> {
    fn bucket(&mut self, name: &[u8]) -> io::Result<()> {
        if *self.bucket < *MEMBERS && name > MEMBERS {
            // The source has no bucket `members`, so it is added here, in the order of names.
            self.bucket(MEMBERS)?;
        }
        self.end_bucket()?;
        if name == MEMBERS {
            self.rows = self
                .members
                .iter()
                .map(|member| (hex(member.id), member.to_json()))
                .collect();
        } else if name == META {
            let configuration = Configuration {
                voters: self.members.iter().map(|member| member.id).collect(),
                ..Configuration::default()
            };
            // `etcdutl snapshot restore` counts one entry for each member too.
            self.rows = position(&AppliedState {
                index: self.members.len() as u64,
                term: 1,
                configuration,
                ..AppliedState::default()
            });
        }
        name.clone_into(&mut self.bucket);
        self.file.bucket(name)
    }

    fn row(&mut self, key: &[u8], value: &[u8]) -> io::Result<()> {
        if self.bucket == TREE
            && let Ok(record) = Record::decode(value)
        {
            self.track_ttl(&record.name, record.exists());
        }
        match &*self.bucket {
            META if [SCHEDULED_COMPACTION, FINISHED_COMPACTION].contains(&key) => {
                self.rows.insert(key.to_vec(), value.to_vec());
            }
            ALARM | META | CLUSTER | MEMBERS | MEMBERS_REMOVED => {}
            _ => self.file.row(key, value)?,
        }
        Ok(())
    }
}

pub(super) fn write_rows(file: &mut dyn Buckets, bucket: &[u8], rows: &Rows) -> Result<()> {
    file.bucket(bucket)?;
    for (key, value) in rows {
        file.row(key, value)?;
    }
    Ok(())
}

fn alarms(disk: &dyn DurableRead) -> Result<Rows> {
    let alarms = Alarms::load(disk)?;
    let encoded = alarms.iter().filter_map(|(kind, member_id)| {
        let alarm = match kind {
            AlarmKind::NoSpace => AlarmType::Nospace,
            AlarmKind::Corrupt => AlarmType::Corrupt,
            // These alarms concern the files of one member, and not the exported data.
            AlarmKind::Damaged | AlarmKind::RepairRequested => return None,
        };
        Some((
            AlarmMember {
                member_id,
                alarm: alarm.into(),
            }
            .encode_to_vec(),
            Vec::new(),
        ))
    });
    Ok(encoded.collect())
}

fn auth(disk: &dyn DurableRead) -> Result<Rows> {
    let is_enabled = disk.get(Table::Meta, meta::AUTH_ENABLED)?.is_some();
    let revision = match disk.get(Table::Meta, meta::AUTH_REVISION)? {
        Some(revision) => u64::from_le_bytes(
            revision
                .try_into()
                .map_err(|_| BackendError::damaged(Table::Meta, meta::AUTH_REVISION))?,
        ),
        None => 1,
    };
    Ok(Rows::from([
        (AUTH_ENABLED.to_vec(), vec![u8::from(is_enabled)]),
        (AUTH_REVISION.to_vec(), revision.to_be_bytes().to_vec()),
    ]))
}

/// Returns the rows of users, roles or prefix quotas under their names. Our tables order long names
/// differently.
fn named(
    disk: &dyn DurableRead,
    table: Table,
    name: impl Fn(&[u8]) -> Option<Vec<u8>>,
) -> Result<Rows> {
    let mut rows = Rows::new();
    for row in disk.scan(table, &[])? {
        let (key, value) = row?;
        rows.insert(
            name(value).ok_or_else(|| BackendError::damaged(table, key))?,
            value.to_vec(),
        );
    }
    Ok(rows)
}

fn lease(key: &[u8], value: &[u8]) -> Option<LeaseRow> {
    let (granted, remaining) = value.split_first_chunk()?;
    Some(LeaseRow {
        id: i64::from_be_bytes(key.try_into().ok()?),
        granted_secs: i64::from_le_bytes(*granted),
        remaining_secs: i64::from_le_bytes(remaining.try_into().ok()?),
    })
}

/// Returns the rows of the bucket `meta` that describe the position in the log.
fn position(applied: &AppliedState) -> Rows {
    Rows::from([
        (
            b"confState".to_vec(),
            json(&ConfState::of(&applied.configuration)),
        ),
        (
            b"consistent_index".to_vec(),
            applied.index.to_be_bytes().to_vec(),
        ),
        (b"term".to_vec(), applied.term.to_be_bytes().to_vec()),
    ])
}

fn meta(disk: &dyn DurableRead, membership: &Membership) -> Result<Rows> {
    let mut rows = position(&read_applied(disk)?);
    if let Some(origin) = membership.origin().filter(|it| *it != ORIGIN_IN_ETCD) {
        rows.insert(ORIGIN.to_vec(), origin.to_be_bytes().to_vec());
    }
    let compact = StoredRevisions::read(disk)?.compact;
    if compact >= 0 {
        // It counts as finished even if the sweep is not. etcd's next compaction deletes the rest.
        for key in [SCHEDULED_COMPACTION, FINISHED_COMPACTION] {
            rows.insert(
                key.to_vec(),
                Revision::new(compact, 0)
                    .record_key(false)
                    .as_ref()
                    .to_vec(),
            );
        }
    }
    Ok(rows)
}

fn hex(id: u64) -> Vec<u8> {
    format!("{id:x}").into_bytes()
}

fn json(value: &impl Serialize) -> Vec<u8> {
    serde_json::to_vec(value).expect("numbers and strings are JSON")
}

/// The configuration of Raft in the bucket `meta`.
#[derive(Serialize)]
struct ConfState<'a> {
    voters: &'a [u64],
    #[serde(skip_serializing_if = "<[u64]>::is_empty")]
    learners: &'a [u64],
    #[serde(skip_serializing_if = "<[u64]>::is_empty")]
    voters_outgoing: &'a [u64],
    #[serde(skip_serializing_if = "<[u64]>::is_empty")]
    learners_next: &'a [u64],
    auto_leave: bool,
}

impl<'a> ConfState<'a> {
    fn of(configuration: &'a Configuration) -> Self {
        let Configuration {
            voters,
            learners,
            voters_outgoing,
            learners_next,
            auto_leave,
        } = configuration;
        Self {
            voters,
            learners,
            voters_outgoing,
            learners_next,
            auto_leave: *auto_leave,
        }
    }
}
