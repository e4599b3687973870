//! SIGTERM and SIGINT stop the server. A later SIGINT ends the process at once.

use std::{io, thread};

use quorate_core::startup::CancellationToken;
use quorate_platform::StopSignals;
use tokio::runtime;

/// By the convention of shells, a process that SIGINT has ended exits with this code.
const INTERRUPTED: i32 = 128 + libc::SIGINT;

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
    let mut signals = StopSignals::listen()?;
    drop(entered);
    thread::Builder::new()
        .name("signals".to_owned())
        .spawn(move || {
            runtime.block_on(async {
                let signal = signals.wait().await;
                tracing::info!(signal, "stopping on a signal");
                on_signal.cancel();
                stop.cancel();
                signals.wait_for_abort().await;
                tracing::warn!("received SIGINT during the stop; exiting immediately");
                #[expect(clippy::exit, reason = "the user has asked to skip the clean shutdown")]
                std::process::exit(INTERRUPTED);
            });
        })?;
    Ok(signalled)
}
