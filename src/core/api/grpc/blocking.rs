//! Runs long work of requests on threads for blocking work, so that other requests do not wait.

use tonic::Status;

/// Runs blocking work on a thread for it. Without a tokio runtime, runs it on the current thread.
///
/// # Errors
/// Those of the work, and an internal error if it panics.
pub(crate) async fn run_blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, Status> + Send + 'static,
) -> Result<T, Status> {
    if tokio::runtime::Handle::try_current().is_err() {
        return work();
    }
    tokio::task::spawn_blocking(work).await.map_err(|error| Status::internal(format!("quorate: {error}")))?
}
