//! `etcdutl migrate`: prepares a data directory for another version of etcd.

use std::path::PathBuf;

use quorate_core::offline::etcd_files::{VersionChange, set_storage_version};

use crate::cmd::support::{
    backup::failure,
    error::{CliError, Kind, note},
};

const OLDEST: (u32, u32) = (3, 5);
const NEWEST: (u32, u32) = (3, 7);

/// Prepare the data directory of a stopped etcd member for another version of etcd
#[derive(Debug, clap::Args)]
#[command(after_help = "Examples:\n  etcdutl migrate --data-dir=default.etcd --target-version=3.6")]
pub(crate) struct Args {
    /// Data directory of the member
    #[arg(long, value_name = "DIR")]
    pub data_dir: PathBuf,

    /// Major and minor version, at least 3.5
    #[arg(long, value_name = "X.Y")]
    target_version: String,

    /// Set the version even if the present or the new one is unknown
    #[arg(long)]
    force: bool,
}

impl Args {
    pub(crate) fn run(self) -> Result<(), CliError> {
        let text = &self.target_version;
        let parsed = text
            .split_once('.')
            .and_then(|(major, minor)| Some((major.parse().ok()?, minor.parse().ok()?)));
        let target: (u32, u32) = parsed.ok_or_else(|| {
            CliError::bad_args(format!(
                "wrong target version format, expected \"X.Y\", got {text:?}"
            ))
        })?;
        if target < OLDEST {
            return Err(CliError::bad_args(format!(
                "target version {text:?} not supported. Minimal \"3.5\""
            )));
        }
        let version = format!("{}.{}.0", target.0, target.1);
        if target > NEWEST && !self.force {
            return Err(CliError::new(
                Kind::General,
                format!("cannot create migration plan: version {version:?} is not supported"),
            ));
        }
        // etcd 3.5 stores no version.
        let stored = (target > OLDEST).then_some(&*version);
        let change = set_storage_version(&self.data_dir, stored, self.force).map_err(failure)?;
        note(match change {
            VersionChange::Changed => "updated storage version",
            VersionChange::UpToDate => "storage version up-to-date",
            VersionChange::NotNeeded => {
                "nothing to change in a directory of quorate; `quorate migrate export` makes one \
                 for etcd"
            }
        });
        Ok(())
    }
}
