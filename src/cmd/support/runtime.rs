//! The runtimes for asynchronous code in a command.

use tokio::runtime::{Builder, Runtime};

/// Creates a runtime that runs all tasks on the calling thread.
pub(crate) fn runtime() -> std::io::Result<Runtime> {
    Builder::new_current_thread().enable_all().build()
}

/// Creates a runtime whose spawned tasks have their own thread. They continue while the command
/// waits for the reader of its output.
pub(crate) fn runtime_with_worker() -> std::io::Result<Runtime> {
    Builder::new_multi_thread()
        .worker_threads(1)
        .enable_all()
        .build()
}
