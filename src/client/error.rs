//! The errors of a client.

use bytes::Bytes;
use quorate_net::tls::TlsError;
use tonic::{Code, Status};

use crate::{
    gotext::quote,
    rpc_error::{self, REQUIRED_COMPACTED},
};

/// Why an operation has failed. A single request fails only with the first three variants.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The deadline has passed, or no endpoint is reachable and the client does not wait.
    #[error("{}", .diagnosis.as_ref().map_or("context deadline exceeded", |found| &found.problem))]
    Deadline {
        /// The last connection error.
        last: Option<String>,
        /// Is missing if the options ask for etcd's text.
        diagnosis: Option<Diagnosis>,
    },
    /// The server refused the request, or the connection was lost.
    #[error("{}", rpc_error::text(.0))]
    Status(Box<Status>),
    /// The server refused the login.
    #[error("{}", rpc_error::text(.0))]
    Login(Box<Status>),

    /// No server has answered the first login within the dial timeout.
    #[error("context deadline exceeded")]
    LoginTimeout,

    /// An endpoint is malformed, or there is none.
    #[error("endpoint {0:?} is not a valid address")]
    BadEndpoint(String),
    /// A URL that a member advertises would expose the credentials, or leads to another cluster.
    #[error("{0}")]
    AdvertisedUrl(String),
    /// The token in the options cannot be sent in a header.
    #[error("the token has invalid characters")]
    BadToken,
    /// A certificate or key cannot be read or used.
    #[error(transparent)]
    Tls(Box<TlsError>),

    /// A compaction has removed the revision that a scan was reading.
    #[error("{REQUIRED_COMPACTED}")]
    ScanOvertaken,
    /// The pages of a scan came from different clusters.
    #[error("another cluster has answered")]
    ClusterChanged,
    /// The cluster no longer has the directories and TTLs of the revision.
    #[error("{REQUIRED_COMPACTED}")]
    TreeForgotten,
    /// The server has ended a watch, for this reason.
    #[error("watch was canceled ({0})")]
    WatchCanceled(String),
    /// The server refuses to renew a lease.
    #[error("{}", rpc_error::text(.0))]
    Renewal(Box<Status>),
    /// The lease has expired during the wait for a lock or an election.
    #[error("the lease has expired")]
    LeaseLost,
    /// The caller has ended the wait for a lock or an election.
    #[error("context canceled")]
    Canceled,
    /// The keys are not in the state that the operation requires.
    #[error("{0}")]
    Conflict(String),
    /// A copy would replace this key.
    #[error("{} exists", quote(.0))]
    TargetExists(Bytes),
    /// A key has a TTL, and the name of its copy is no path of the HTTP keys API.
    #[error("{} expires, but {} cannot have a TTL of the HTTP keys API", quote(.from), quote(.to))]
    TtlNeedsPath { from: Bytes, to: Bytes },
    /// A mirror could not copy this revision. It can continue from there.
    #[error("{cause}")]
    MirrorStopped { revision: i64, cause: Box<Error> },
    /// The cluster lacks a feature, because it is etcd or in etcd mode.
    #[error("{0}")]
    Unsupported(String),
    /// A member shows its status only to a user with the role root.
    #[error("{0}")]
    NeedsRoot(String),
    /// The operation needs the address of a member.
    #[error("the endpoint is a gRPC proxy")]
    NotAMember,
    /// Any other failure.
    #[error("{0}")]
    Other(String),
}

/// Explains why no response has arrived.
#[derive(Debug)]
pub struct Diagnosis {
    /// How far the request got.
    pub stage: Stage,
    /// A description with the endpoints and their errors.
    pub problem: String,
}

/// How far a request without a response got.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stage {
    /// Every endpoint has failed at the first attempt to connect.
    Unreachable,
    /// There was no connection at the deadline.
    NoConnection,
    /// A connection was open at the deadline.
    NoResponse,
}

impl Error {
    /// Returns the gRPC status, if the failure has one.
    pub fn status(&self) -> Option<&Status> {
        match self {
            Self::Status(status) | Self::Login(status) | Self::Renewal(status) => Some(status),
            _ => None,
        }
    }

    /// Returns the gRPC code: `DeadlineExceeded` after the deadline, and `Unknown` for other
    /// failures without a status.
    pub fn code(&self) -> Code {
        match self {
            Self::Deadline { .. } | Self::LoginTimeout => Code::DeadlineExceeded,
            _ => self.status().map_or(Code::Unknown, rpc_error::code),
        }
    }
}
