//! Listens for the signals that ask a command to stop.

use tokio::signal::unix::{Signal, SignalKind, signal};

/// The signals on which a command stops in an orderly way.
pub(crate) struct Signals {
    interrupt: Signal,
    terminate: Signal,
}

impl Signals {
    /// Starts to listen. From now on these signals no longer end the process.
    ///
    /// # Errors
    /// No file descriptors are left.
    pub(crate) fn listen() -> std::io::Result<Self> {
        Ok(Self {
            interrupt: signal(SignalKind::interrupt())?,
            terminate: signal(SignalKind::terminate())?,
        })
    }

    /// Listens, and waits for one signal.
    pub(crate) async fn next() -> std::io::Result<()> {
        Self::listen()?.wait().await;
        Ok(())
    }

    /// Waits for the next signal, including one since the last call. Cancel-safe.
    pub(crate) async fn wait(&mut self) {
        tokio::select! {
            _ = self.interrupt.recv() => {}
            _ = self.terminate.recv() => {}
        }
    }
}
