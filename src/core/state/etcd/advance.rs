//! Writes a database as it would be after later changes. A continuous backup is restored this way.

use std::collections::{BTreeMap, BTreeSet};

use prost::Message;
use quorate_proto::{authpb, mvccpb::KeyValue, storage::Quota};
use quorate_storage::{
    bbolt::{Buckets, Database, ReadAt},
    revision::Revision,
};

use super::{
    buckets::{
        ALARM, AUTH, AUTH_ENABLED, AUTH_REVISION, AUTH_ROLES, AUTH_USERS, CLUSTER, DOWNGRADE, KEY,
        LEASE, LeaseRow, META, PREFIX_QUOTAS, RAISE, SCHEDULED_COMPACTION, TREE, WHO_AND_WHEN,
    },
    error::{Result, damaged},
    export::{Rows, write_rows},
    import::compact_revision,
    inspect::{records, revision_of, revision_of_file, rows_of},
    saved_tree::SavedTree,
};

/// All users and roles.
#[derive(Clone, PartialEq, Message)]
pub struct Users {
    #[prost(bool, tag = "1")]
    pub is_enabled: bool,
    /// Rises with each change of users and roles.
    #[prost(uint64, tag = "2")]
    pub revision: u64,
    #[prost(message, repeated, tag = "3")]
    pub users: Vec<authpb::User>,
    #[prost(message, repeated, tag = "4")]
    pub roles: Vec<authpb::Role>,
}

impl Users {
    /// Reads the users and roles from a database, with the hashes of their passwords.
    ///
    /// # Errors
    /// - `EtcdFileError::Damaged`: a user, a role or the auth revision is malformed.
    /// - `EtcdFileError::File`: the file cannot be read, or has a damaged page.
    pub fn read(file: &Database<impl ReadAt>) -> Result<Self> {
        fn all<M: Message + Default>(
            file: &Database<impl ReadAt>,
            bucket: &[u8],
        ) -> Result<Vec<M>> {
            let decode = |(key, value): (Vec<u8>, Vec<u8>)| {
                M::decode(&value[..]).map_err(|_| damaged(bucket, &key, "it is malformed"))
            };
            rows_of(file, bucket)?.into_iter().map(decode).collect()
        }
        let settings = Rows::from_iter(rows_of(file, AUTH)?);
        let revision = settings
            .get(AUTH_REVISION)
            .map(|value| value[..].try_into())
            .transpose();
        let revision =
            revision.map_err(|_| damaged(AUTH, AUTH_REVISION, "its value is not a number"))?;
        Ok(Self {
            is_enabled: settings
                .get(AUTH_ENABLED)
                .is_some_and(|value| *value == [1]),
            revision: revision.map_or(1, u64::from_be_bytes),
            users: all(file, AUTH_USERS)?,
            roles: all(file, AUTH_ROLES)?,
        })
    }
}

/// The part of the state that a watch does not show.
#[derive(Clone, Debug, Default)]
pub struct Unversioned {
    /// -1 if nothing was ever compacted.
    pub compact_revision: i64,
    /// The granted TTL of each lease, in seconds.
    pub leases: BTreeMap<i64, i64>,
    pub users: Users,
    /// The prefix quotas, if they are known to differ from those of the database.
    pub quotas: Option<Vec<Quota>>,
    pub raise: Raise,
    pub tree: SavedTree,
}

impl Unversioned {
    /// Reads the compact revision, the leases, the users and the tree from a database.
    ///
    /// # Errors
    /// - `EtcdFileError::NoBucket`: the bucket `meta` is missing, or the file has a tree but no
    ///   bucket `key`.
    /// - `EtcdFileError::Damaged`: a lease, a user, a role, a revision or a record of the tree is
    ///   malformed.
    /// - `EtcdFileError::File`: the file cannot be read, or has a damaged page.
    pub fn read(file: &Database<impl ReadAt>) -> Result<Self> {
        let lease = |(key, value): (Vec<u8>, Vec<u8>)| {
            let lease = LeaseRow::decode(&value[..])
                .map_err(|_| damaged(LEASE, &key, "its value is not a lease"))?;
            Ok((lease.id, lease.granted_secs))
        };
        let leases = rows_of(file, LEASE)?
            .into_iter()
            .map(lease)
            .collect::<Result<_>>()?;
        Ok(Self {
            compact_revision: compact_revision(file)?,
            leases,
            users: Users::read(file)?,
            quotas: None,
            raise: Raise::default(),
            tree: SavedTree::read(file)?,
        })
    }
}

/// How the revision of a moment is raised when it is restored. The file has it, so that all members
/// begin alike.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Raise {
    /// The highest revision that clients are known to have seen.
    pub seen: i64,
    /// The revision of the new cluster.
    pub to: i64,
}

impl Raise {
    /// Reads the row that says how to raise the revision. Returns `None` unless the file is a
    /// moment of a continuous backup.
    ///
    /// etcd keeps the row in the cluster that it restores. So the row counts only while the file
    /// has its first revision.
    ///
    /// # Errors
    /// - `EtcdFileError::NoBucket`: the file has the row, but no bucket `key`.
    /// - `EtcdFileError::Damaged`: the row or a revision in the file is malformed.
    /// - `EtcdFileError::File`: the file cannot be read, or has a damaged page.
    pub fn read(file: &Database<impl ReadAt>) -> Result<Option<Self>> {
        let Some((key, value)) = rows_of(file, META)?
            .into_iter()
            .find(|(key, _)| key == RAISE)
        else {
            return Ok(None);
        };
        let (&[moment, seen, to], []) = value.as_chunks() else {
            return Err(damaged(META, &key, "its value is not three revisions"));
        };
        let is_that_moment = i64::from_be_bytes(moment) == revision_of_file(file)?;
        Ok(is_that_moment.then_some(Self {
            seen: i64::from_be_bytes(seen),
            to: i64::from_be_bytes(to),
        }))
    }
}

/// Receives records in the order of their revisions. It also gets whether each is a tombstone.
pub type AddRecord<'a> = dyn FnMut(Revision, bool, &[u8]) -> Result<()> + 'a;

/// Copies the database `from`, with the records that `later` adds and with `state`.
///
/// A revision up to `revision` that gets no record is one that changed no key. It gets the records
/// of `WriteTxn::use_revision`. A new compaction is only scheduled: [`Survivors`](super::Survivors)
/// carries it out. Alarms and a downgrade are left out, because they concern the members of the old
/// cluster. The origins of revisions are left to [`export_history`](super::export_history).
///
/// # Errors
/// - `EtcdFileError::NoBucket`: `from` has no bucket `meta`.
/// - `EtcdFileError::Damaged`: a revision in `from` is malformed.
/// - `EtcdFileError::File`: `from` cannot be read, or `file` cannot be written.
/// - Any error that `later` returns.
pub fn advance(
    from: &Database<impl ReadAt>,
    later: impl Fn(&mut AddRecord<'_>) -> Result<()>,
    revision: i64,
    state: &Unversioned,
    file: &mut dyn Buckets,
) -> Result<()> {
    let old_compact = compact_revision(from)?;
    let users = &state.users;
    let mut names: BTreeSet<_> = from
        .buckets()?
        .into_iter()
        .chain([AUTH, AUTH_ROLES, AUTH_USERS, LEASE].map(Vec::from))
        .collect();
    if state
        .quotas
        .as_ref()
        .is_some_and(|quotas| !quotas.is_empty())
    {
        names.insert(PREFIX_QUOTAS.into());
    }
    if state.tree.has_bucket() {
        names.insert(TREE.to_vec());
    }
    for name in &names {
        let rows: Rows = match &name[..] {
            KEY => {
                advance_records(from, &later, old_compact.max(1), revision, file)?;
                continue;
            }
            WHO_AND_WHEN => continue,
            ALARM => Rows::new(),
            CLUSTER => rows_of(from, CLUSTER)?
                .into_iter()
                .filter(|(key, _)| key != DOWNGRADE)
                .collect(),
            AUTH => Rows::from([
                (AUTH_ENABLED.into(), vec![users.is_enabled.into()]),
                (AUTH_REVISION.into(), users.revision.to_be_bytes().into()),
            ]),
            AUTH_ROLES => users
                .roles
                .iter()
                .map(|role| (role.name.to_vec(), role.encode_to_vec()))
                .collect(),
            AUTH_USERS => users
                .users
                .iter()
                .map(|user| (user.name.to_vec(), user.encode_to_vec()))
                .collect(),
            LEASE => {
                let rows = state.leases.iter().map(|(&id, &granted_secs)| LeaseRow {
                    id,
                    granted_secs,
                    remaining_secs: 0,
                });
                rows.map(|row| (row.id.to_be_bytes().into(), row.encode_to_vec()))
                    .collect()
            }
            META => {
                let mut rows = Rows::from_iter(rows_of(from, META)?);
                if state.compact_revision > old_compact {
                    let scheduled = Revision::new(state.compact_revision, 0).record_key(false);
                    rows.insert(SCHEDULED_COMPACTION.into(), scheduled.as_ref().into());
                }
                rows.insert(
                    RAISE.into(),
                    [revision, state.raise.seen, state.raise.to]
                        .map(i64::to_be_bytes)
                        .concat(),
                );
                rows
            }
            PREFIX_QUOTAS if let Some(quotas) = &state.quotas => quotas
                .iter()
                .map(|quota| (crate::user_rate::row_key(quota), quota.encode_to_vec()))
                .collect(),
            TREE => state.tree.rows(),
            _ => rows_of(from, name)?.into_iter().collect(),
        };
        write_rows(file, name, &rows)?;
    }
    Ok(())
}

/// Writes the bucket `key`. `from` has at least the revision `last`, and the result has `revision`.
fn advance_records(
    from: &Database<impl ReadAt>,
    later: &dyn Fn(&mut AddRecord<'_>) -> Result<()>,
    mut last: i64,
    revision: i64,
    file: &mut dyn Buckets,
) -> Result<()> {
    file.bucket(KEY)?;
    // A restore with a raised revision leaves the empty key behind, with the create revision 0.
    let mut has_empty_key = false;
    let mut rows = records(from)?;
    while let Some((key, value)) = rows.next()? {
        let (at, tombstone) = revision_of(key)?;
        last = last.max(at.main);
        if value.is_empty() {
            has_empty_key = !tombstone;
        }
        file.row(key, value)?;
    }
    // Writes a put and a delete of the empty key for each revision that would have no record.
    let mut fill_below = |end: i64, file: &mut dyn Buckets| {
        for main in last + 1..end {
            let create_revision = if has_empty_key { 0 } else { main };
            has_empty_key = false;
            let record = KeyValue {
                create_revision,
                mod_revision: main,
                version: 1,
                ..KeyValue::default()
            };
            file.row(
                Revision::new(main, 0).record_key(false).as_ref(),
                &record.encode_to_vec(),
            )?;
            file.row(Revision::new(main, 1).record_key(true).as_ref(), &[])?;
        }
        last = last.max(end);
        Result::Ok(())
    };
    later(&mut |at, tombstone, record| {
        fill_below(at.main, file)?;
        Ok(file.row(at.record_key(tombstone).as_ref(), record)?)
    })?;
    fill_below(revision + 1, file)
}
