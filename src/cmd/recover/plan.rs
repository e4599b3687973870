//! `recover plan`: reports what the surviving data directories hold, which one to use, and what to
//! do.

use std::{path::PathBuf, process::ExitCode};

use quorate_core::offline::recovery::{
    DataPaths, {self},
};

use super::{
    json,
    report::{failure, print},
    text,
};
use crate::cmd::support::{
    error::CliError,
    output::{Layout, Output, ReportFormat},
};

/// Inspect the surviving data directories and print a recovery plan
///
/// Each directory is locked and read; it is not changed. The plan chooses the log that ends with
/// the highest term. If the terms are equal, it chooses the longest log. The exit code is 0 if the
/// quorum is lost and a directory is usable. It is 3 if the quorum is not lost, and 1 if no
/// directory is usable.
#[derive(clap::Args, Debug)]
pub(crate) struct Args {
    /// Data directories of stopped members, or copies of them
    #[arg(required = true, value_name = "DIR")]
    dirs: Vec<PathBuf>,
    /// Directories of the raft logs, if they are separate; one per data directory, in the same
    /// order
    #[arg(long, value_name = "DIR")]
    wal_dir: Vec<PathBuf>,
    /// Set the output format
    #[arg(
        short,
        long = "write-out",
        value_name = "FORMAT",
        default_value = "simple"
    )]
    write_out: ReportFormat,
    /// Print the result as a row with named fields
    #[arg(short, long, value_name = "LAYOUT")]
    output: Option<Layout>,
}

/// Exit code if the quorum is not lost.
const NOT_LOST: u8 = 3;

impl Args {
    pub(crate) fn run(self) -> Result<ExitCode, CliError> {
        if !self.wal_dir.is_empty() && self.wal_dir.len() != self.dirs.len() {
            return Err(CliError::bad_args(
                "--wal-dir must be given for each data directory, in the same order",
            ));
        }
        let mut logs = self.wal_dir.into_iter();
        let places: Vec<_> = self
            .dirs
            .into_iter()
            .map(|data_dir| DataPaths {
                data_dir,
                wal_dir: logs.next(),
            })
            .collect();
        let plan = recovery::plan(&places).map_err(failure)?;
        match self.write_out {
            _ if let Some(layout) = self.output => {
                Output::in_layout(layout).document(&json::plan(&plan))?
            }
            ReportFormat::Simple => print(&text::plan(&plan))?,
            ReportFormat::Json => print(&json::plan(&plan).to_string())?,
        }
        Ok(match &plan.quorum {
            None => ExitCode::FAILURE,
            Some(quorum) if !quorum.is_lost() => ExitCode::from(NOT_LOST),
            Some(_) => ExitCode::SUCCESS,
        })
    }
}
