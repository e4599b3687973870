//! SIGTERM and SIGINT stop the server; a second one ends the process at once.

use std::{io, thread};

use quorate_core::startup::CancellationToken;
use tokio::{
    runtime,
    signal::unix::{SignalKind, signal},
};

/// By the convention of shells, a process ended by a signal exits with this plus the signal's
/// number.
const SIGNAL_EXIT_BASE: i32 = 128;

/// Stops the server at the first signal. Runs on a separate thread, because the server's threads
/// may be busy. The result is set only by a signal.
///
/// # Errors
/// No threads or file descriptors are left.
pub(crate) fn watch(stop: CancellationToken) -> io::Result<CancellationToken> {
    let signalled = CancellationToken::new();
    let on_signal = signalled.clone();
    let runtime = runtime::Builder::new_current_thread().enable_io().build()?;
    let entered = runtime.enter();
    let mut terminate = signal(SignalKind::terminate())?;
    let mut interrupt = signal(SignalKind::interrupt())?;
    drop(entered);
    thread::Builder::new()
        .name("signals".to_owned())
        .spawn(move || {
            runtime.block_on(async {
                let mut next = async || {
                    tokio::select! {
                        _ = terminate.recv() => (SignalKind::terminate(), "SIGTERM"),
                        _ = interrupt.recv() => (SignalKind::interrupt(), "SIGINT"),
                    }
                };
                let (_, name) = next().await;
                tracing::info!(signal = name, "stopping on a signal");
                on_signal.cancel();
                stop.cancel();
                let (kind, name) = next().await;
                tracing::warn!(
                    signal = name,
                    "received a second signal; exiting immediately"
                );
                #[expect(clippy::exit, reason = "a second signal skips the clean shutdown")]
                std::process::exit(SIGNAL_EXIT_BASE + kind.as_raw_value());
            });
        })?;
    Ok(signalled)
}
