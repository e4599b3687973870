//! The process of a proxy: its log, its runtime and its exit code.

use std::process::ExitCode;

use futures_util::future::LocalBoxFuture;
use quorate_core::config::LogLevel;
use quorate_logging::LogConfig;
use quorate_platform::StopSignals;
use quorate_serve::open_files;

use crate::cmd::support::error::{CliError, Kind};

/// Runs a proxy until it fails or a signal arrives.
pub(crate) fn run(
    level: LogLevel,
    proxy: LocalBoxFuture<'_, anyhow::Result<()>>,
) -> Result<ExitCode, CliError> {
    let failed = |error| CliError::caused(Kind::General, error);
    let _set_level = quorate_logging::install(&LogConfig {
        level,
        ..LogConfig::default()
    })
    .map_err(failed)?;
    open_files::raise_limit();
    let runtime = tokio::runtime::Runtime::new()?;
    let ended = runtime.block_on(async {
        let mut signals = StopSignals::listen()?;
        tokio::select! {
            ended = proxy => ended.map_err(failed),
            _ = signals.wait() => Ok(()),
        }
    });
    // A DNS lookup may still be waiting.
    runtime.shutdown_background();
    ended.map(|()| ExitCode::SUCCESS)
}
