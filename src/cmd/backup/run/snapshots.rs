//! Decides when to download a snapshot, and downloads it.
//!
//! After a change of users, a snapshot is downloaded only for the hashes of their passwords, which
//! no other request returns.

use std::{io::Write, time::Duration};

use quorate_backup::{Object, PublicKeys, Snapshot, Upload, Users, now, scratch_file};
use quorate_proto::etcdserverpb::SnapshotRequest;
use tokio::time::{Instant, timeout};

use crate::cmd::support::{
    client::Connection,
    error::{CliError, Kind},
    rpc_error,
};

const CHANGE_BYTES_MIN: u64 = 256 << 20;
/// The pause after a download is this many times as long as it took. A new history does not wait.
const PAUSE_FACTOR: u32 = 10;
const PAUSE_AFTER_FAILURE: Duration = Duration::from_secs(5);
/// A server may read its whole database before the first bytes.
const SILENCE_MAX: Duration = Duration::from_mins(10);

pub(super) struct Schedule {
    every: Duration,
    after_bytes: Option<u64>,
    /// When the last snapshot of this run was taken, and its size.
    last: Option<(Instant, u64)>,
    /// The bytes of changes since then, before compression.
    pub changed_bytes: u64,
    /// The revision of the users, and that of their recorded passwords.
    pub users_revision: u64,
    passwords_revision: u64,
    paused_until: Instant,
    has_failed: bool,
}

pub(super) struct Downloaded {
    pub upload: Option<Upload>,
    pub users: Users,
    began: Instant,
}

impl Schedule {
    pub(super) fn new(every: Duration, after_bytes: Option<u64>) -> Self {
        Self {
            every,
            after_bytes,
            last: None,
            changed_bytes: 0,
            users_revision: 0,
            passwords_revision: 0,
            paused_until: Instant::now(),
            has_failed: false,
        }
    }

    pub(super) fn begin_history(&mut self) {
        *self = Self::new(self.every, self.after_bytes);
    }

    pub(super) fn forget_snapshot(&mut self) {
        self.last = None;
    }

    pub(super) fn has_snapshot(&self) -> bool {
        self.last.is_some()
    }

    /// Returns whether a download is due, and if so, whether it is to be uploaded. Before a stop,
    /// passwords do not wait.
    pub(super) fn due(&self, can_upload: bool, is_stopping: bool) -> Option<bool> {
        let is_old = |(taken, bytes): (Instant, u64)| {
            taken.elapsed() >= self.every
                || self.changed_bytes > self.after_bytes.unwrap_or(bytes.max(CHANGE_BYTES_MIN))
        };
        let uploads = can_upload && self.last.is_none_or(is_old);
        let is_paused = Instant::now() < self.paused_until;
        let lacks_passwords = self.users_revision != self.passwords_revision;
        let is_urgent = is_stopping && lacks_passwords && !self.has_failed;
        (is_urgent || (!is_paused && (uploads || lacks_passwords))).then_some(uploads)
    }

    pub(super) fn succeeded(
        &mut self,
        Downloaded {
            upload,
            users,
            began,
        }: &Downloaded,
    ) {
        self.passwords_revision = users.revision;
        self.paused_until = Instant::now() + began.elapsed() * PAUSE_FACTOR;
        self.has_failed = false;
        if let Some(upload) = upload {
            self.last = Some((*began, upload.object.bytes));
            self.changed_bytes = 0;
        }
    }

    pub(super) fn failed(&mut self) {
        self.paused_until = Instant::now() + PAUSE_AFTER_FAILURE;
        self.has_failed = true;
    }
}

/// Downloads a snapshot to a temporary file. With `place`, it also makes the object for that
/// segment.
///
/// The download never waits for the store, because the server cannot reuse its pages meanwhile.
pub(super) async fn download(
    connection: Connection,
    place: Option<Object>,
    keys: PublicKeys,
) -> Result<Downloaded, CliError> {
    let failed = |status| CliError::new(Kind::General, rpc_error::text(&status));
    let silent = |_| {
        CliError::new(
            Kind::General,
            format!("the server has sent nothing for {SILENCE_MAX:?}"),
        )
    };
    let began = Instant::now();
    let mut file = scratch_file()?;
    let mut time = None;
    let pieces = timeout(
        SILENCE_MAX,
        connection.maintenance().snapshot(SnapshotRequest {}),
    )
    .await;
    let mut pieces = pieces.map_err(silent)?.map_err(failed)?.into_inner();
    while let Some(piece) = timeout(SILENCE_MAX, pieces.message())
        .await
        .map_err(silent)?
        .map_err(failed)?
    {
        time.get_or_insert_with(now);
        file.write_all(&piece.blob)
            .map_err(quorate_backup::Error::Scratch)?;
    }
    let pack = move || {
        let (snapshot, users) = Snapshot::received(file)?;
        let upload = place
            .zip(time)
            .map(|(place, time)| snapshot.pack(&place, time, &keys))
            .transpose()?;
        Ok(Downloaded {
            upload,
            users,
            began,
        })
    };
    tokio::task::spawn_blocking(pack)
        .await
        .map_err(|error| CliError::caused(Kind::General, error))?
}
