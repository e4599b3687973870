//! Reads etcd's data: a backup, or the data directory of a member that was stopped or killed.
//!
//! etcd's database is up to 100 ms behind its write-ahead log. So the remaining log entries are
//! applied to the imported state. They have the same encoding as ours.

use std::{
    fs::File,
    path::{Path, PathBuf},
    sync::Arc,
};

use base64::{Engine, prelude::BASE64_STANDARD};
use bytes::Bytes;
use prost::encoding::{DecodeContext, decode_key, skip_field};

use super::{
    error::{BackupError, at},
    file::open,
};
use crate::offline::recovery::{DataPaths, replay::Replay};
use quorate_raft::{AppliedState, LogEntry, LogKind};
use quorate_state::{
    apply::{Command, Proposal, encode_applied},
    auth::AuthCommand,
    etcd::{FilePosition, position_of_file},
};
use quorate_storage::{
    backend::{Backend, Durable, Lmdb, Table, table::meta},
    bbolt::Database,
    etcd_log::{EtcdEntry, read_etcd_log},
};

/// Field numbers in etcd's `InternalRaftRequest` of the requests that change no imported data:
/// reads, logins and downgrades.
const WITHOUT_EFFECT: [u32; 8] = [3, 1012, 1013, 1102, 1106, 1107, 1202, 1302];
/// Field numbers that every request may have: its id in the old form, and its header.
const HEADERS: [u32; 2] = [1, 100];

/// Where etcd's data is.
#[derive(Clone, Debug)]
pub enum Source {
    /// A backup. With `skip_hash_check` it may also be the database file of a member, which has no
    /// SHA-256.
    Backup { path: PathBuf, skip_hash_check: bool },
    /// The data directory of a member that does not run.
    Member(DataPaths),
}

impl Source {
    pub fn path(&self) -> &Path {
        match self {
            Self::Backup { path, .. } => path,
            Self::Member(paths) => &paths.data_dir,
        }
    }
}

/// A database, and the log entries that it does not contain yet.
pub(crate) struct EtcdMember {
    pub database: Database<File>,
    pub entries: Vec<EtcdEntry>,
    position: FilePosition,
}

impl EtcdMember {
    /// Opens the data without changing it. etcd cannot use the data until the result is dropped.
    ///
    /// # Errors
    /// If a server uses it, or it is damaged.
    pub(crate) fn open(source: &Source) -> Result<Self, BackupError> {
        match source {
            Source::Backup { path, skip_hash_check } => {
                let (database, position) = (open(path, !skip_hash_check)?, FilePosition::default());
                Ok(Self { database, entries: Vec::new(), position })
            }
            Source::Member(paths) => Self::open_dir(paths),
        }
    }

    fn open_dir(paths: &DataPaths) -> Result<Self, BackupError> {
        let snap = paths.data_dir.join("member/snap");
        let wal = paths.wal_dir.clone().unwrap_or_else(|| paths.data_dir.join("member/wal"));
        if !snap.join("db").exists() {
            return Err(BackupError::NoEtcdMember { path: paths.data_dir.display().to_string() });
        }
        let (mut database, mut position) = open_database(&snap.join("db"))?;
        let log = read_etcd_log(&wal, position.index)?;
        if log.snapshot > position.index {
            // The leader had sent a database, and the member was killed before it used it.
            (database, position) = open_database(&snap.join(format!("{:016x}.snap.db", log.snapshot)))?;
        }
        // All entries are applied, as if this member became the leader. The commit index in the log
        // cannot be used, because it lags behind acknowledged writes.
        Ok(Self { entries: log.entries, database, position })
    }

    /// Applies the remaining entries to the imported state. Returns the revision.
    pub(crate) fn replay(self, state: Arc<Lmdb>) -> Result<i64, BackupError> {
        let FilePosition { index, term } = self.position;
        let applied = encode_applied(&AppliedState { index, term, ..AppliedState::default() });
        state.commit(&mut |batch| batch.put(Table::Meta, meta::APPLIED, &applied))?;
        let mut replay = Replay::begin(Arc::new(Backend::open(state)?))?;
        replay.apply(self.entries.into_iter().map(to_log_entry).collect::<Result<_, _>>()?)?;
        replay.flush()?;
        Ok(replay.state.store.current_revision())
    }
}

fn open_database(path: &Path) -> Result<(Database<File>, FilePosition), BackupError> {
    let database = open(path, false)?;
    let position = position_of_file(&database).map_err(at(path))?;
    Ok((database, position))
}

/// Converts an entry. Changes of membership and of members' attributes have no effect, since the
/// new cluster has other members.
fn to_log_entry(entry: EtcdEntry) -> Result<LogEntry, BackupError> {
    let EtcdEntry { kind, term, index, data } = entry;
    let data = if kind == 0 { request(data).ok_or(BackupError::UnknownEntry { index })? } else { Bytes::new() };
    Ok(LogEntry { index, term, kind: LogKind::Proposal, data, context: Bytes::new() })
}

/// Converts the data of an entry for our state machine. Returns empty bytes for a request without
/// effect here, and `None` for an unknown request.
fn request(data: Bytes) -> Option<Bytes> {
    let fields = fields(&data)?;
    // etcd's v2 requests have these two fields. They only set attributes of members and the cluster
    // version.
    let is_old = fields.contains(&2) && fields.contains(&3);
    if is_old || fields.iter().all(|field| HEADERS.contains(field) || WITHOUT_EFFECT.contains(field)) {
        return Some(Bytes::new());
    }
    let mut proposal = Proposal::decode(data.clone()).ok()?;
    match &mut proposal.command {
        Command::ClusterVersion(_) | Command::MemberAttributes(_) => return Some(Bytes::new()),
        // Entries of etcd 3.4 have passwords in plain text, but our state machine expects hashes.
        Command::Auth(AuthCommand::UserAdd(user)) if !user.password.is_empty() => {
            user.hashed_password = hashed(&std::mem::take(&mut user.password))?;
        }
        Command::Auth(AuthCommand::UserChangePassword(user)) if !user.password.is_empty() => {
            user.hashed_password = hashed(&std::mem::take(&mut user.password))?;
        }
        _ => return Some(data),
    }
    Some(proposal.encode())
}

fn hashed(password: &str) -> Option<String> {
    Some(BASE64_STANDARD.encode(bcrypt::hash(password, bcrypt::DEFAULT_COST).ok()?))
}

/// Returns the field numbers in a protobuf message, or `None` if it is malformed.
fn fields(mut data: &[u8]) -> Option<Vec<u32>> {
    let mut fields = Vec::new();
    while !data.is_empty() {
        let (field, wire_type) = decode_key(&mut data).ok()?;
        skip_field(wire_type, field, &mut data, DecodeContext::default()).ok()?;
        fields.push(field);
    }
    Some(fields)
}
