//! A process that ends the command of `lock` if `lock` itself is killed.
//!
//! It reads the command's process group from a pipe. The system closes that pipe however `lock`
//! ends. After an orderly end, `lock` kills the watchdog first.

use std::{
    io,
    process::{ExitCode, Stdio},
    time::Duration,
};

use tokio::{
    io::AsyncWriteExt,
    process::{Child, Command},
};

use super::group::Groups;
use crate::cmd::support::{error::CliError, runtime::runtime};

/// The hidden command that runs the watchdog.
pub(crate) const COMMAND: &str = "__watchdog";

/// The running watchdog. If this value is dropped, it ends the group that it watches.
pub(super) struct Watchdog(Child);

impl Watchdog {
    /// Starts it in a separate process group, so that signals for the group of `lock` spare it.
    pub(super) fn start() -> io::Result<Self> {
        Command::new(quorate_platform::own_program()?)
            .arg0("quorate")
            .arg(COMMAND)
            .process_group(0)
            .stdin(Stdio::piped())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn()
            .map(Self)
    }

    /// Names the group to end, and its time between SIGTERM and SIGKILL.
    pub(super) async fn watch(&mut self, groups: &Groups, grace: Duration) -> io::Result<()> {
        let order = serde_json::to_vec(&(groups, grace))?;
        let pipe = self.0.stdin.as_mut().expect("its input is a pipe");
        pipe.write_all(&order).await
    }

    /// Ends the watchdog, and leaves the group as it is.
    pub(super) async fn dismiss(&mut self) -> io::Result<()> {
        self.0.kill().await
    }
}

/// Runs the watchdog in this process. It fails without effect if no command was started.
pub(crate) fn run() -> Result<ExitCode, CliError> {
    let order = io::read_to_string(io::stdin())?;
    let (mut groups, grace): (Groups, Duration) =
        serde_json::from_str(&order).map_err(io::Error::from)?;
    runtime()?.block_on(groups.end(grace, |_| {}));
    Ok(ExitCode::SUCCESS)
}
