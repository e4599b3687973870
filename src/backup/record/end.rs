//! The reasons for which recording on one connection ends.

use quorate_client::{Error as RpcError, Status, revision_watch::SILENCE_MAX};
use tokio::time::timeout;

use crate::error::Error;

/// Why a connection ends.
pub(super) enum End {
    /// The next connection may continue.
    Cluster(RpcError),
    /// No endpoint serves the cluster. Another cluster may have replaced it.
    Unreachable(RpcError),
    /// The revision after this one is compacted.
    Compacted(i64),
    /// The cluster does not continue what was recorded.
    Timeline(String),
    /// A temporary file has failed.
    Fatal(Error),
}

impl From<Status> for End {
    fn from(status: Status) -> Self {
        Self::Cluster(RpcError::Status(Box::new(status)))
    }
}

impl From<RpcError> for End {
    fn from(error: RpcError) -> Self {
        Self::Cluster(error)
    }
}

impl From<Error> for End {
    fn from(error: Error) -> Self {
        Self::Fatal(error)
    }
}

/// Awaits the answer to a request on one connection, at most for [`SILENCE_MAX`].
pub(super) async fn in_time<T>(
    request: impl Future<Output = Result<T, Status>>,
) -> Result<T, Status> {
    timeout(SILENCE_MAX, request)
        .await
        .map_err(|_| Status::unavailable("no answer in time"))?
}
