//! Runs long work of requests on blocking threads, so that other requests do not wait.

use quorate_runtime::blocking::{BlockingError, spawn_blocking};
use tonic::Status;

/// Runs `work` on one of tokio's blocking threads. The simulator has no tokio runtime, so there it
/// runs on the current thread.
///
/// # Errors
/// Those of `work`, `Unavailable` if no thread can be started, and an internal error if it panics.
pub async fn run_blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, Status> + Send + 'static,
) -> Result<T, Status> {
    if tokio::runtime::Handle::try_current().is_err() {
        return work();
    }
    spawn_blocking(work).await.map_err(|error| match error {
        BlockingError::NoThread => Status::unavailable(format!("quorate: {error}")),
        BlockingError::Aborted => Status::internal(format!("quorate: {error}")),
    })?
}
