//! Copies the source's history to the target.
//!
//! - A **backup** has everything that the source has not compacted. It is copied first, and again
//!   when the target is far behind.
//! - A **watch** gives the revisions after it.

use std::{collections::VecDeque, path::PathBuf, time::Duration};

use quorate_proto::migration::{Position, Record, State};
use tokio::{
    sync::mpsc,
    time::{sleep, timeout},
};

use super::{
    backup_parts::{BackupPart, BackupReader},
    follower::ResumableWatch,
    source::Source,
    target::{CHUNK_BYTES, Target},
};
use crate::cmd::support::{
    backup::failure,
    error::{CliError, Kind, note},
};
use quorate_core::offline::backup::{BackupContents, position};

/// If the target is this many revisions behind, a backup is faster than a watch. etcd sends only
/// about 5,000 revisions per second to a watch that is behind.
const FAR_BEHIND: i64 = 20_000;
/// Parts that are read ahead from a backup.
const PARTS_AHEAD: usize = 2;
/// Failed backups in a row after which the command gives up.
pub(crate) const BACKUP_ATTEMPTS: u32 = 10;

pub(crate) struct Copy {
    pub source: Source,
    pub target: Target,
    /// Where backups are saved.
    pub directory: PathBuf,
    watch: ResumableWatch,
    /// Position and hash of each record that the watch has delivered and the comparison has not
    /// checked yet. `None` without a comparison; copying a backup ends a comparison.
    pub sent: Option<VecDeque<(Position, u32)>>,
    /// Whether a backup was copied. Lag alone causes no second one, because it may be as late as
    /// the first.
    has_backup: bool,
    /// Users and roles were copied. Only used with etcd 3.4, which does not report whether they have changed.
    has_users: bool,
}

impl Copy {
    pub(crate) fn new(source: Source, target: Target, directory: PathBuf) -> Self {
        Self { source, target, directory, watch: ResumableWatch::default(), sent: None, has_backup: false, has_users: false }
    }

    /// Copies until the target has this revision.
    pub(crate) async fn reach(&mut self, revision: i64) -> Result<(), CliError> {
        while self.target.state.revision < revision {
            self.advance(Duration::MAX).await?;
        }
        Ok(())
    }

    /// Copies the next part. Waits up to `idle` for it.
    pub(crate) async fn advance(&mut self, idle: Duration) -> Result<(), CliError> {
        if !self.watch.is_open() {
            let (revision, state) = (self.source.revision().await?, &self.target.state);
            let compact = self.source.compact_revision(state.compact_revision).await?;
            if compact > state.revision || (!self.has_backup && revision - state.revision > FAR_BEHIND) {
                return self.copy_backup().await;
            }
            self.watch.open(self.source.client(), self.target.received(), state.revision).await;
            return Ok(());
        }
        match timeout(idle, self.watch.next(self.source.client())).await {
            Ok(next) => match next? {
                Ok(chunk) => {
                    if let Some(sent) = &mut self.sent {
                        sent.extend(chunk.records.iter().map(position_and_hash));
                    }
                    self.target.add(chunk).await
                }
                Err(_) => Ok(()),
            },
            Err(_) => Ok(()),
        }
    }

    /// Brings the compact revision, users and roles up to date.
    pub(crate) async fn copy_settings(&mut self) -> Result<(), CliError> {
        let state = &self.target.state;
        let (revision, known) = (state.revision, state.compact_revision);
        let compact = self.source.compact_revision(known).await?;
        if compact > known && compact <= revision {
            self.target.compact(revision, compact).await?;
        }
        for _ in 0..BACKUP_ATTEMPTS {
            let version = self.source.users_version().await?;
            let state = &self.target.state;
            let is_current = match version {
                Some(version) => version == (state.auth_enabled, state.auth_revision),
                None => self.has_users || (state.auth_revision <= 1 && !self.source.has_users().await?),
            };
            if is_current {
                self.has_users = true;
                return Ok(());
            }
            // Only a backup has the hashes of passwords. It may come from a member that is behind.
            let backup = self.backup().await?;
            self.set_users(&backup).await?;
            self.has_users = version.is_none();
        }
        let text = "users and roles of the source change all the time, or a member of it is far behind";
        Err(CliError::new(Kind::General, text))
    }

    /// Makes [`Self::copy_settings`] copy users even if it is unknown whether they have changed.
    pub(crate) fn distrust_users(&mut self) {
        self.has_users = false;
    }

    async fn set_users(&mut self, backup: &BackupContents) -> Result<(), CliError> {
        let users = backup.users().map_err(failure)?;
        let state = &self.target.state;
        let is_old = users.revision < state.auth_revision && self.target.received().main > 1;
        if is_old || (users.enabled, users.revision) == (state.auth_enabled, state.auth_revision) {
            return Ok(());
        }
        self.target.set_users(users).await
    }

    async fn backup(&mut self) -> Result<BackupContents, CliError> {
        let mut attempt = 1;
        loop {
            match self.source.backup(&self.directory).await {
                // The stream broke. The next attempt uses another member.
                Err(error) if error.kind() == Kind::Interrupted && attempt < BACKUP_ATTEMPTS => {
                    note(format_args!("{error}; trying again"));
                    attempt += 1;
                    sleep(Duration::from_secs(1)).await;
                }
                result => return result,
            }
        }
    }

    async fn copy_backup(&mut self) -> Result<(), CliError> {
        self.sent = None;
        let backup = self.backup().await?;
        // Users come first, so that no client reads keys without permission.
        self.set_users(&backup).await?;
        let received = self.target.received();
        let State { revision: current, gaps_until, .. } = self.target.state;
        let (parts, mut arriving) = mpsc::channel(PARTS_AHEAD);
        let reading = tokio::task::spawn_blocking(move || {
            // Sending fails if the command has stopped.
            let send = |part| parts.blocking_send(part).is_ok();
            BackupReader { backup: &backup, received, current, gaps_until, chunk_bytes: CHUNK_BYTES, send: &send }.run()
        });
        while let Some(part) = arriving.recv().await {
            match part {
                BackupPart::Records(chunk) => self.target.add(chunk).await?,
                BackupPart::Kept(kept) => self.target.delete_unkept(kept).await?,
                BackupPart::Compacted(revision) => self.target.compact(revision, revision).await?,
            }
        }
        let read = reading.await.map_err(|error| CliError::new(Kind::General, error.to_string()))?;
        self.has_backup = read.map_err(failure)?;
        if !self.has_backup {
            note(format_args!("A member of the source is behind; asking another one"));
            sleep(Duration::from_secs(1)).await;
        }
        Ok(())
    }
}

/// Returns what identifies a record with its value.
pub(crate) fn position_and_hash(record: &Record) -> (Position, u32) {
    let hash = crc32c::crc32c_append(crc32c::crc32c(&record.revision), &record.value);
    (position(record).unwrap_or_default(), hash)
}
