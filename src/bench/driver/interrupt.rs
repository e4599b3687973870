//! SIGINT and SIGTERM end a run early, so that it can still clean up and report.

use std::io;

use tokio::signal::unix::{SignalKind, signal};

/// Starts to listen, and returns a future that ends at the first signal. From now on these signals
/// no longer end the process.
pub(crate) fn listen() -> io::Result<impl Future<Output = ()>> {
    let mut interrupt = signal(SignalKind::interrupt())?;
    let mut terminate = signal(SignalKind::terminate())?;
    Ok(async move {
        tokio::select! {
            _ = interrupt.recv() => {}
            _ = terminate.recv() => {}
        }
    })
}

/// Listens, and waits for one signal.
pub(crate) async fn next() -> io::Result<()> {
    listen()?.await;
    Ok(())
}
