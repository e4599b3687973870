//! The audit log: who requested which change, from where, and the result. One JSON object per line;
//! off by default.
//!
//! - A thread writes the lines from a queue that is limited in lines and bytes. A request waits for
//!   free capacity, so no request is answered before its line is queued.
//! - A request is logged even if its client disconnects before the response.
//! - A line that cannot be written is reported in the server's log, and the server continues. The
//!   next line starts on a new line.
//! - Each member also logs the changes of users and members that none of its clients has
//!   requested, when it applies them. These lines have the `index` of their log entry.
//! - A stopping server writes all queued lines first.
//!
//! [`Change`] describes the change in a line, [`mod@file`] writes the lines.

mod file;

use std::{io, path::PathBuf, sync::Arc, thread};

use quorate_escape::escape_controls;
use quorate_runtime::clock;
pub use quorate_state::apply::Change;
use quorate_state::auth::Author;
use serde::Serialize;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc, oneshot};

use self::file::{AuditFile, Lines};

/// Total size of the lines of requests that may wait, in KiB. Each line counts as at least one.
/// When the queue is full, requests wait.
const KIB_MAX: usize = 16 * 1024;
/// Lines of applied entries that may wait. Apply never waits, so further ones are lost.
const APPLIED_LINES_MAX: usize = 16 * 1024;

/// The user who makes a request, and the client's address.
#[derive(Clone, Debug, Default)]
pub struct Caller {
    pub author: Author,
    /// The client's address. It is recorded only if the audit log is on.
    pub address: Option<Arc<str>>,
}

/// Where the audit log is written.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum AuditTarget {
    Stderr,
    File(PathBuf),
}

/// Why the audit log cannot be opened.
#[derive(Debug, thiserror::Error)]
pub enum AuditError {
    #[error("--audit-log: {path} can't be opened: {source}")]
    Open { path: String, source: io::Error },
    #[error("cannot start the thread of the audit log: {0}")]
    Thread(io::Error),
}

#[derive(Serialize)]
struct Line<'a> {
    unix_millis: u64,
    user: &'a str,
    address: &'a str,
    #[serde(flatten)]
    change: &'a Change,
    /// The index of the log entry, for a change that was not requested at this member.
    #[serde(skip_serializing_if = "Option::is_none")]
    index: Option<u64>,
    /// `ok`, or the error text.
    verdict: &'a str,
}

/// The audit log. Dropping it ends its thread after the queued lines are written.
pub struct AuditLog {
    /// The two semaphores limit it.
    queue: mpsc::UnboundedSender<Queued>,
    capacity: Arc<Semaphore>,
    capacity_for_applied: Arc<Semaphore>,
}

enum Out {
    Stderr(Lines<io::Stderr>),
    File(AuditFile),
}

impl Out {
    fn write(&mut self, line: &[u8]) -> io::Result<()> {
        match self {
            Self::Stderr(lines) => lines.write(line),
            Self::File(file) => file.write(line, clock::now()),
        }
    }
}

enum Queued {
    Line {
        text: Vec<u8>,
        _permit: OwnedSemaphorePermit,
    },
    /// Answered when all earlier lines are written.
    Mark(oneshot::Sender<()>),
}

impl AuditLog {
    /// Opens the log. A missing file is created, readable only by its owner; an existing one is
    /// appended to.
    ///
    /// # Errors
    /// If the file cannot be opened, or the thread cannot be started.
    pub fn open(target: &AuditTarget) -> Result<Self, AuditError> {
        let (queue, queued) = mpsc::unbounded_channel();
        let out = match target {
            AuditTarget::Stderr => Out::Stderr(Lines::new(io::stderr())),
            AuditTarget::File(path) => {
                let failed = |source| AuditError::Open {
                    path: path.display().to_string(),
                    source,
                };
                Out::File(AuditFile::open(path, clock::now()).map_err(failed)?)
            }
        };
        thread::Builder::new()
            .name("audit".into())
            .spawn(move || write_queued(queued, out))
            .map_err(AuditError::Thread)?;
        Ok(Self {
            queue,
            capacity: Arc::new(Semaphore::new(KIB_MAX)),
            capacity_for_applied: Arc::new(Semaphore::new(APPLIED_LINES_MAX)),
        })
    }

    /// Waits until all queued lines are written or have failed.
    pub async fn flushed(&self) {
        let (reached, mark) = oneshot::channel();
        if self.queue.send(Queued::Mark(reached)).is_ok() {
            // An error means that the thread has ended, so there is nothing to wait for.
            let _ = mark.await;
        }
    }

    /// Logs a change and its result. Waits for capacity in the queue.
    pub async fn record(&self, caller: &Caller, change: &Change, verdict: &str) {
        let text = line(caller, change, None, verdict);
        // A line larger than the whole queue takes all of its capacity.
        let kib =
            u32::try_from((text.len() / 1024 + 1).min(KIB_MAX)).expect("it is at most KIB_MAX");
        let Ok(capacity) = Arc::clone(&self.capacity).acquire_many_owned(kib).await else {
            return;
        };
        self.send(text, capacity);
    }

    /// Logs the change of users or members in the entry that was applied at `index`.
    pub fn record_applied(&self, index: u64, author: Author, change: &Change) {
        let caller = Caller {
            author,
            address: None,
        };
        match Arc::clone(&self.capacity_for_applied).try_acquire_owned() {
            Ok(capacity) => self.send(line(&caller, change, Some(index), "ok"), capacity),
            Err(_) => tracing::error!(index, "a line of the audit log is lost"),
        }
    }

    fn send(&self, text: Vec<u8>, capacity: OwnedSemaphorePermit) {
        let queued = Queued::Line {
            text,
            _permit: capacity,
        };
        if self.queue.send(queued).is_err() {
            tracing::error!("the audit log has ended");
        }
    }
}

fn line(caller: &Caller, change: &Change, index: Option<u64>, verdict: &str) -> Vec<u8> {
    let line = Line {
        unix_millis: clock::unix_millis(),
        user: &caller.author.user,
        address: caller.address.as_deref().unwrap_or_default(),
        change,
        index,
        verdict,
    };
    let json = serde_json::to_string(&line).expect("strings and numbers have a JSON form");
    format!("{}\n", escape_controls(&json)).into_bytes()
}

/// Writes the lines of the queue until the log is dropped.
fn write_queued(mut queue: mpsc::UnboundedReceiver<Queued>, mut out: Out) {
    while let Some(next) = queue.blocking_recv() {
        match next {
            Queued::Line { text, _permit } => {
                if let Err(error) = out.write(&text) {
                    tracing::error!(%error, "a line of the audit log is lost");
                }
            }
            Queued::Mark(reached) => {
                // The receiver may be gone.
                let _ = reached.send(());
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::fs::{self, File};

    use super::*;

    #[tokio::test]
    async fn lines_name_user_address_operation_and_verdict() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("audit");
        let audit = AuditLog::open(&AuditTarget::File(path.clone())).unwrap();
        let author = Author {
            user: "alice".into(),
            revision: 3,
        };
        let caller = Caller {
            author,
            address: Some("10.0.0.1:7".into()),
        };
        audit
            .record(&caller, &Change::plain("defragment"), "ok")
            .await;
        audit
            .record(
                &caller,
                &Change::user_add("bob"),
                "etcdserver: permission denied",
            )
            .await;
        audit.flushed().await;
        let text = fs::read_to_string(&path).unwrap();
        let lines: Vec<_> = text
            .lines()
            .map(|line| line.split_once(',').unwrap().1)
            .collect();
        let who = r#""user":"alice","address":"10.0.0.1:7""#;
        assert_eq!(
            lines,
            [
                format!(r#"{who},"operation":"defragment","verdict":"ok"}}"#),
                format!(
                    r#"{who},"operation":"user add","subject":"bob","verdict":"etcdserver: permission denied"}}"#
                ),
            ]
        );
    }

    #[tokio::test]
    async fn queue_is_limited_in_bytes() {
        let dir = tempfile::tempdir().unwrap();
        let pipe = dir.path().join("pipe");
        assert!(
            std::process::Command::new("mkfifo")
                .arg(&pipe)
                .status()
                .unwrap()
                .success()
        );
        // Nothing reads from the pipe, which holds 64 KiB: all other lines stay queued.
        let reader = File::options().read(true).write(true).open(&pipe).unwrap();
        let audit = AuditLog::open(&AuditTarget::File(pipe)).unwrap();
        let big = Change::of("put", "x".repeat(1024 * 1024));
        let caller = Caller::default();
        let noting = async {
            for _ in 0..64 {
                audit.record(&caller, &big, "ok").await;
            }
        };
        let mut noting = std::pin::pin!(noting);
        assert!(
            futures_util::future::poll_immediate(&mut noting)
                .await
                .is_none(),
            "no room for all of them"
        );
        assert!(audit.capacity.available_permits() < 1024);
        let mut reader = io::BufReader::new(reader);
        let read = tokio::task::spawn_blocking(move || {
            let mut line = String::new();
            for _ in 0..64 {
                line.clear();
                io::BufRead::read_line(&mut reader, &mut line).unwrap();
            }
            line.len()
        });
        noting.await;
        assert!(read.await.unwrap() > 1024 * 1024);
    }
}
