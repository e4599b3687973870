//! The runtime for asynchronous code in a command.

/// Creates a runtime that runs all tasks on the calling thread.
pub(crate) fn runtime() -> std::io::Result<tokio::runtime::Runtime> {
    tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
}
