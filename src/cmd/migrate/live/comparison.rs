//! Compares both clusters before and during the switch.
//!
//! etcd needs seconds to hash a million keys, and applies no writes meanwhile. So most of the work is
//! done on a backup, while clients still write:
//!
//! 1. The hash of a backup of the source must be that of the target at the same revision.
//! 2. From then on, the target is watched. It must give the records that the source has given.
//!
//! The backup also has the leases, which are brought up to date with these records.

use std::{
    collections::{BTreeMap, HashMap, VecDeque},
    time::Duration,
};

use bytes::Bytes;
use prost::Message;
use quorate_proto::{
    migration::{Lease, Position, Record},
    mvccpb::KeyValue,
};
use tokio::time::Instant;

use super::{
    copy::{BACKUP_ATTEMPTS, Copy, position_and_hash},
    follower::{Lost, ResumableWatch},
    source::Source,
};
use crate::cmd::support::{
    backup::failure,
    error::{CliError, Kind, note},
};
use quorate_core::offline::backup::FileHash;

/// How long to wait for changes of the source before the backup is checked again.
const IDLE: Duration = Duration::from_millis(50);

/// The contents of a backup of the source, as far as the comparison needs them.
struct Contents {
    hash: FileHash,
    granted_secs: HashMap<i64, i64>,
    attached: HashMap<Bytes, i64>,
}

/// A comparison in progress. The target matched a backup, and its later records are watched.
pub(crate) struct DataCheck {
    watch: ResumableWatch,
    /// The last record of the target that was compared.
    compared: Position,
    /// All revisions up to here were compared.
    complete: i64,
    /// The time to live of the backup's leases, in seconds.
    granted_secs: HashMap<i64, i64>,
    /// The keys that have a lease.
    attached: HashMap<Bytes, i64>,
}

impl DataCheck {
    /// Compares the history up to now, while copying continues.
    ///
    /// # Errors
    /// The clusters differ, or one of them does not answer.
    pub(crate) async fn begin(copy: &mut Copy) -> Result<Self, CliError> {
        for _ in 0..BACKUP_ATTEMPTS {
            let revision = copy.source.revision().await?;
            copy.reach(revision).await?;
            copy.sent = Some(VecDeque::new());
            let first = copy.target.received().main;
            let Some(Contents { hash: theirs, granted_secs, attached }) = read_backup(copy).await? else { continue };
            let at = theirs.revision;
            copy.reach(at).await?;
            let ours = if at < first { None } else { copy.target.hash_at(at, theirs.compact_revision).await? };
            let Some((ours, sent)) = ours.zip(copy.sent.as_mut()) else {
                note("The snapshot is too old to be compared; asking for another one");
                pause(copy).await?;
                continue;
            };
            if ours != theirs.hash {
                return Err(differ(at));
            }
            sent.retain(|(position, _)| position.main > at);
            let compared = Position { main: at, sub: u32::MAX };
            return Ok(Self { watch: ResumableWatch::default(), compared, complete: at, granted_secs, attached });
        }
        Err(CliError::new(Kind::General, "found no snapshot of the source that could be compared"))
    }

    /// Compares the records that were copied after the backup, up to a revision that the target has.
    ///
    /// # Errors
    /// The clusters differ, or the history was compacted.
    pub(crate) async fn reach(&mut self, copy: &mut Copy, revision: i64) -> Result<(), CliError> {
        let client = copy.target.client();
        while self.complete < revision {
            if !self.watch.is_open() {
                self.watch.open(client, self.compared, self.complete).await;
                continue;
            }
            let chunk = match self.watch.next(client).await? {
                Ok(chunk) => chunk,
                Err(Lost::Connection(_)) => continue,
                Err(Lost::Compacted) => return Err(compacted()),
            };
            let sent = copy.sent.as_mut().ok_or_else(compacted)?;
            for record in &chunk.records {
                let (position, hash) = position_and_hash(record);
                if sent.pop_front() != Some((position, hash)) {
                    return Err(differ(position.main));
                }
                self.compared = position;
                self.attach(record);
            }
            self.complete = self.complete.max(chunk.complete);
        }
        Ok(())
    }

    /// Checks that the target has given all records of the source, which is frozen at `revision`.
    ///
    /// # Errors
    /// Like [`Self::reach`].
    pub(crate) fn finish(&self, copy: &Copy, revision: i64) -> Result<(), CliError> {
        match &copy.sent {
            Some(sent) if sent.is_empty() && self.complete == revision => Ok(()),
            Some(_) => Err(differ(revision)),
            None => Err(compacted()),
        }
    }

    fn attach(&mut self, record: &Record) {
        let KeyValue { key, lease, .. } = KeyValue::decode(record.value.clone()).unwrap_or_default();
        if lease == 0 {
            self.attached.remove(&key);
        } else {
            // The id may have been granted again, with another time.
            self.granted_secs.remove(&lease);
            self.attached.insert(Bytes::copy_from_slice(&key), lease);
        }
    }

    /// Returns the source's leases with their keys.
    pub(crate) async fn leases(&self, source: &Source) -> Result<Vec<Lease>, CliError> {
        let mut leases: BTreeMap<i64, Lease> = source.leases(&self.granted_secs).await?;
        for (key, id) in &self.attached {
            // A key whose lease does not exist stays without expiry, as in etcd.
            if let Some(lease) = leases.get_mut(id) {
                lease.keys.push(key.clone());
            }
        }
        Ok(leases.into_values().collect())
    }
}

/// Reads a backup while copying continues, so that the target does not fall behind. `None` if the stream broke.
async fn read_backup(copy: &mut Copy) -> Result<Option<Contents>, CliError> {
    let saving = copy.source.backup(&copy.directory);
    let reading = tokio::spawn(async move {
        let backup = saving.await?;
        let read = tokio::task::spawn_blocking(move || {
            let (hash, granted_secs) = (backup.hash_kv()?, backup.leases()?);
            Ok(Contents { hash, granted_secs, attached: backup.attached_keys()? })
        });
        read.await.map_err(broken)?.map_err(failure)
    });
    while !reading.is_finished() {
        copy.advance(IDLE).await?;
    }
    match reading.await.map_err(broken)? {
        Ok(contents) => Ok(Some(contents)),
        Err(error) if error.kind() == Kind::Interrupted => {
            note(format_args!("{error}; trying again"));
            pause(copy).await?;
            Ok(None)
        }
        Err(error) => Err(error),
    }
}

/// Pauses before the next backup. Copying continues, or the source could compact what is missing.
async fn pause(copy: &mut Copy) -> Result<(), CliError> {
    let began = Instant::now();
    while began.elapsed() < Duration::from_secs(1) {
        copy.advance(IDLE).await?;
    }
    Ok(())
}

fn broken(error: tokio::task::JoinError) -> CliError {
    CliError::new(Kind::General, error.to_string())
}

fn compacted() -> CliError {
    CliError::new(Kind::General, "the history was compacted before it was compared").hint("Run the command again")
}

fn differ(revision: i64) -> CliError {
    let text = format!("the clusters differ at revision {revision}");
    CliError::new(Kind::General, text).hint("Start the target again with empty data directories")
}
