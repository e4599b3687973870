//! `recover in-place`: asks a running member to continue as a new cluster.

use std::{
    path::PathBuf,
    process::ExitCode,
    thread,
    time::{Duration, Instant},
};

use quorate_core::offline::recovery::{InPlace, Progress};

use super::report::failure;
use crate::cmd::support::{
    error::{CliError, Kind},
    output,
};

/// How long the command waits for the result. The member continues without it.
const WAIT_MAX: Duration = Duration::from_mins(10);
const CHECK_INTERVAL: Duration = Duration::from_millis(100);

/// Make a running member continue as a new cluster
///
/// Run it where that member runs. Its log names this command when it is possible:
///
/// - on a standby that has lost its cluster;
///
/// - on a stale member, which the witness keeps from leading;
///
/// - on the member with the newest data after the loss of the quorum;
///
/// - on a member that keeps a history which its cluster lacks.
///
/// All other members refuse. Without --without-silent, the command only reports which members do
/// not answer, and which writes may be lost.
///
/// The result is that of `recover apply`. The old data stays in the folder set-aside of the data
/// directory, so the disk needs space for a second copy. The members of the old cluster stop as
/// soon as they reach the new one, or a member that knows of it.
#[derive(clap::Args, Debug)]
pub(crate) struct Args {
    /// Data directory of the running member
    #[arg(value_name = "DIR")]
    data_dir: PathBuf,
    /// Continue although some members do not answer
    #[arg(long)]
    without_silent: bool,
}

impl Args {
    pub(crate) fn run(self) -> Result<ExitCode, CliError> {
        let unmet = |text: &str| CliError::new(Kind::Unmet, text);
        let Some(recovery) = InPlace::offered(&self.data_dir).map_err(failure)? else {
            return Err(
                unmet("no running member offers a recovery in this directory").hint(
                    "A standby, a stale member, or the best survivor does, a few election \
                 timeouts after the loss of the quorum. See the members' logs.",
                ),
            );
        };
        let offer = &recovery.offer;
        if !offer.loss.is_empty() {
            output::line(&offer.loss)?;
        }
        if !offer.silent.is_empty() && !self.without_silent {
            let text = format!("there is no answer from {}", offer.silent);
            return Err(unmet(&text).hint(
                "They may have newer data, or still serve clients. Start them, or add \
                 --without-silent if they are lost for good.",
            ));
        }
        recovery.request().map_err(failure)?;
        let deadline = Instant::now() + WAIT_MAX;
        while recovery.progress() == Progress::Running && Instant::now() < deadline {
            thread::sleep(CHECK_INTERVAL);
        }
        match recovery.progress() {
            Progress::Done => output::line(
                "Recovered. Other members join with --join, or after `quorate member add`. If the \
                 cluster had a witness or a standby, first move their data directories away.",
            )?,
            Progress::Running => return Err(unmet("the member has not finished; see its log")),
            Progress::Dropped => {
                return Err(unmet(
                    "nothing was recovered: the cluster has changed, or the member has logged an \
                     error",
                ));
            }
        }
        Ok(ExitCode::SUCCESS)
    }
}
