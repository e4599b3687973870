//! Runs long work of requests on blocking threads, so that other requests do not wait.

use tokio::sync::oneshot;
use tonic::Status;

/// Runs `work` on one of tokio's blocking threads. The simulator has no tokio runtime, so there it
/// runs on the current thread.
///
/// # Errors
/// Those of `work`, and an internal error if it panics.
pub async fn run_blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, Status> + Send + 'static,
) -> Result<T, Status> {
    if tokio::runtime::Handle::try_current().is_err() {
        return work();
    }
    let (sender, mut result) = oneshot::channel();
    // The closure is boxed, so that tokio's code for tasks is compiled once and not for each
    // caller.
    let job: Box<dyn FnOnce() + Send> = Box::new(move || drop(sender.send(work())));
    tokio::task::spawn_blocking(job)
        .await
        .map_err(|error| Status::internal(format!("quorate: {error}")))?;
    result.try_recv().expect("the job has run to its end")
}
