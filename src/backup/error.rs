//! The errors of work on a backup.

use std::{fmt::Display, io};

use crate::names::{Object, Timeline};

/// Why a backup cannot be written or read.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error(
        "{0} is not a place for backups; give a local path, or a URL that begins with s3://, \
         gs://, az:// or file:///. Credentials belong in the environment, not in the URL"
    )]
    Url(String),
    /// The store has failed or cannot be reached.
    #[error("{url}: {problem}")]
    Store { url: String, problem: String },
    /// The store works, but does not serve this request.
    #[error("{url}: {problem}")]
    Rejected { url: String, problem: String },
    #[error("cannot use a temporary file: {0}; set TMPDIR to a folder with enough space")]
    Scratch(#[from] io::Error),
    /// A flag, a URL or an object needs a Cargo feature that is turned off.
    #[error("{what} needs the Cargo feature `{feature}`, which this build of Quorate lacks")]
    MissingFeature { what: String, feature: &'static str },
    /// A key on the command line cannot be used.
    #[error("{0}")]
    Key(String),
    #[error("{0} was written by a newer Quorate; use that version")]
    NewerFormat(String),
    #[error("{0} has no backup; check the URL")]
    Empty(String),
    #[error("the snapshot from the server cannot be used: {0}")]
    Received(String),
    /// A record of a snapshot is malformed.
    #[error(transparent)]
    Record(prost::DecodeError),
    /// An object is missing, cut or changed.
    #[error("{object} cannot be used: {problem}")]
    Damaged {
        object: Box<Object>,
        problem: String,
    },
    #[error("{0} is encrypted to another key; give the file with its secret key as --identity")]
    WrongKey(Box<Object>),
    /// The public key does not protect a plain object from anyone who can write to the store.
    #[error(
        "{0} is not encrypted, although --identity was given; if you trust its timeline, read \
         that with --timeline and without --identity"
    )]
    NotEncrypted(Box<Object>),
    #[error(
        "the backup has {} timelines that could be meant; choose one with --timeline:{}",
        .0.len(),
        lines(.0)
    )]
    SeveralTimelines(Vec<Timeline>),
    #[error("there is no timeline {0:x}; `quorate backup list` shows the timelines")]
    NoTimeline(u64),
    #[error(
        "this restore point may name different data, because the cluster may have been restored or \
         replaced; {0}"
    )]
    Ambiguous(String),
    #[error(
        "the clock of the backup process was at least {seconds} s behind the cluster's; by it, this \
         time is revision {by_backup}, and by the cluster's {by_cluster}; choose a revision instead"
    )]
    ClocksDiffer {
        seconds: i64,
        by_backup: i64,
        by_cluster: String,
    },
    /// A restore point cannot be restored. `nearest` is a sentence that names one that can.
    #[error("{problem}; {nearest}")]
    Unreachable { problem: String, nearest: String },
    /// A request to the cluster has failed.
    #[error(transparent)]
    Cluster(#[from] quorate_client::Error),
    /// Plain objects would be added to an encrypted backup. The flag has probably been lost.
    #[error("the backup in {0} is encrypted, but --recipient is not given")]
    NoRecipient(String),
    /// Writing a restore point back would be useless or harmful. `remedy` has whole sentences.
    #[error("{problem}")]
    Refused { problem: String, remedy: String },
    /// An object would be deleted whose volume claims cannot be found.
    #[error("{key} is an object of Kubernetes with a new uid, but is not below {root}")]
    OutsideRoot { key: String, root: String },
    /// The restore point has a TTL that the cluster cannot keep.
    #[error(transparent)]
    UnsupportedTtl(quorate_client::Error),
}

pub(crate) type Result<T, E = Error> = std::result::Result<T, E>;

impl Error {
    pub(crate) fn refused(problem: String, remedy: impl Into<String>) -> Self {
        Self::Refused {
            problem,
            remedy: remedy.into(),
        }
    }

    pub(crate) fn store(url: &str, problem: impl Display) -> Self {
        Self::Store {
            url: url.into(),
            problem: problem.to_string(),
        }
    }
}

/// Puts each timeline on a new, indented line.
fn lines(timelines: &[Timeline]) -> String {
    timelines.iter().fold(String::new(), |text, timeline| {
        format!("{text}\n  {timeline}")
    })
}

impl Object {
    /// The text for an object whose size is not the one in its name.
    pub(crate) fn incomplete(&self) -> String {
        format!("{self} does not have its {} bytes", self.bytes)
    }

    pub(crate) fn damaged(&self, problem: impl Display) -> Error {
        Error::Damaged {
            object: Box::new(*self),
            problem: problem.to_string(),
        }
    }
}
