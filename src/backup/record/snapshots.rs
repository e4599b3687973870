//! Decides when to download a snapshot, and downloads it.
//!
//! After a change of users, a snapshot is downloaded only for the hashes of their passwords, which
//! no other request returns.

use std::{
    io::{self, Write},
    mem,
    time::Duration,
};

use quorate_client::{
    Connection, Error as RpcError, Request, Status, ask_for_history, ask_for_native_snapshot,
};
use quorate_proto::etcdserverpb::SnapshotRequest;
use quorate_state::etcd::Users;
use quorate_storage::writeback::PacedWriter;
use tokio::{
    task::spawn_blocking,
    time::{Instant, timeout},
};

use crate::{
    contents::{PublicKeys, Received},
    error::{Error, Result},
    names::{Object, now},
    store::{SnapshotFile, Upload, append},
};

/// By default, fewer bytes of changes cause no new snapshot.
const CHANGE_BYTES_MIN: u64 = 256 << 20;
/// The pause after a download is this many times as long as it took. A new timeline does not wait.
const PAUSE_FACTOR: u32 = 10;
const PAUSE_AFTER_FAILURE: Duration = Duration::from_secs(5);
/// A server may read its whole database before the first bytes.
const SILENCE_MAX: Duration = Duration::from_mins(10);
/// The pieces of a snapshot have 32 KiB. This many are passed to a blocking thread at a time.
const PIECES_PER_WRITE: usize = 32;

pub(super) struct Schedule {
    every: Duration,
    after_bytes: Option<u64>,
    /// The last snapshot of this run.
    last: Option<Taken>,
    /// Whether this run has begun its timeline, and has never queued a snapshot for its upload.
    pub awaits_first_snapshot: bool,
    /// The bytes of changes since the last snapshot, before compression.
    pub changed_bytes: u64,
    /// The revision of the users, and that of their recorded passwords.
    pub users_revision: u64,
    passwords_revision: u64,
    paused_until: Instant,
    has_failed: bool,
}

#[derive(Clone, Copy)]
struct Taken {
    at: Instant,
    bytes: u64,
}

/// What a download is for.
#[derive(Clone, Copy)]
pub(super) enum Need {
    Upload,
    PasswordsOnly,
}

pub(super) struct Downloaded {
    pub upload: Option<Upload>,
    pub is_native: bool,
    pub users: Users,
    began: Instant,
}

impl Schedule {
    pub(super) fn new(every: Duration, after_bytes: Option<u64>) -> Self {
        Self {
            every,
            after_bytes,
            last: None,
            awaits_first_snapshot: false,
            changed_bytes: 0,
            users_revision: 0,
            passwords_revision: 0,
            paused_until: Instant::now(),
            has_failed: false,
        }
    }

    pub(super) fn reset(&mut self) {
        *self = Self::new(self.every, self.after_bytes);
    }

    pub(super) fn forget_snapshot(&mut self) {
        self.last = None;
    }

    pub(super) fn has_snapshot(&self) -> bool {
        self.last.is_some()
    }

    /// Returns what a download is due for, if anything. Before a stop, passwords do not wait.
    pub(super) fn due(&self, can_upload: bool, is_stopping: bool) -> Option<Need> {
        let lacks_passwords = self.users_revision != self.passwords_revision;
        let is_urgent = is_stopping && lacks_passwords && !self.has_failed;
        if Instant::now() < self.paused_until && !is_urgent {
            None
        } else if can_upload && self.needs_snapshot() {
            Some(Need::Upload)
        } else if lacks_passwords && !self.awaits_first_snapshot {
            // Otherwise the pause after this download would delay the first snapshot.
            Some(Need::PasswordsOnly)
        } else {
            None
        }
    }

    fn needs_snapshot(&self) -> bool {
        let Some(last) = self.last else { return true };
        let bytes_max = self.after_bytes.unwrap_or(last.bytes.max(CHANGE_BYTES_MIN));
        last.at.elapsed() >= self.every || self.changed_bytes > bytes_max
    }

    pub(super) fn succeeded(&mut self, downloaded: &Downloaded) {
        let Downloaded {
            upload,
            users,
            began,
            ..
        } = downloaded;
        self.passwords_revision = users.revision;
        self.paused_until = Instant::now() + began.elapsed() * PAUSE_FACTOR;
        self.has_failed = false;
        if let Some(upload) = upload {
            self.last = Some(Taken {
                at: *began,
                bytes: upload.object.bytes,
            });
            self.changed_bytes = 0;
            self.awaits_first_snapshot = false;
        }
    }

    pub(super) fn failed(&mut self) {
        self.paused_until = Instant::now() + PAUSE_AFTER_FAILURE;
        self.has_failed = true;
    }
}

/// Downloads a snapshot to a temporary file. `place` is the open segment. Only an upload needs
/// etcd's format, unless the process `prefers_native`.
///
/// The download never waits for the store, because the server cannot reuse its pages meanwhile.
pub(super) async fn download(
    connection: Connection,
    need: Need,
    prefers_native: bool,
    place: Object,
    keys: PublicKeys,
) -> Result<Downloaded> {
    let began = Instant::now();
    // A stalled disk must not stop the recording of changes.
    let created = spawn_blocking(SnapshotFile::create).await;
    let file = created.map_err(io::Error::from)??;
    let mut writer = PacedWriter::new(file.handle()?);
    let mut unwritten = Vec::new();
    let mut first_bytes_at = None;
    let mut request = Request::new(SnapshotRequest {});
    if prefers_native || matches!(need, Need::PasswordsOnly) {
        ask_for_native_snapshot(&mut request);
    } else {
        ask_for_history(&mut request);
    }
    let mut pieces = receive(connection.maintenance().snapshot(request))
        .await?
        .into_inner();
    while let Some(piece) = receive(pieces.message()).await? {
        first_bytes_at.get_or_insert_with(now);
        unwritten.push(piece.blob);
        if unwritten.len() == PIECES_PER_WRITE {
            writer = append(writer, mem::take(&mut unwritten)).await?;
        }
    }
    let mut writer = append(writer, unwritten).await?;

    let pack = move || {
        writer.flush()?;
        let (snapshot, users) = Received::check(&file)?;
        let is_native = snapshot.is_native;
        let time = first_bytes_at.expect("a valid snapshot is not empty");
        let upload = match need {
            Need::Upload => Some(snapshot.pack(file, &place, time, &keys)?),
            Need::PasswordsOnly => None,
        };
        Ok(Downloaded {
            upload,
            is_native,
            users,
            began,
        })
    };
    spawn_blocking(pack)
        .await
        .map_err(|error| Error::Received(error.to_string()))?
}

/// Awaits a message of the server, at most for [`SILENCE_MAX`].
async fn receive<T>(message: impl Future<Output = Result<T, Status>>) -> Result<T, RpcError> {
    match timeout(SILENCE_MAX, message).await {
        Ok(received) => received.map_err(|status| RpcError::Status(Box::new(status))),
        Err(_) => Err(RpcError::Other(format!(
            "the server has sent nothing for {SILENCE_MAX:?}"
        ))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Regression: while the snapshot of the last timeline was uploaded, a new one downloaded
    /// only passwords. It then had no restore point for ten times as long as that took.
    #[test]
    fn passwords_wait_only_for_the_first_snapshot_of_a_timeline() {
        let mut schedule = Schedule::new(Duration::from_hours(1), None);
        schedule.users_revision = 1;
        // A run that continues another has restore points before it has a snapshot.
        let due = schedule.due(false, false);
        assert!(matches!(due, Some(Need::PasswordsOnly)));

        schedule.awaits_first_snapshot = true;
        assert!(schedule.due(false, false).is_none());
        assert!(matches!(schedule.due(true, false), Some(Need::Upload)));
    }
}
