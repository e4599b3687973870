//! `migrate import`.

use std::{ffi::OsString, path::PathBuf};

use quorate_core::offline::{DataPaths, etcd_files::Source};

use crate::cmd::{
    snapshot::restore::RestoreTarget,
    support::{backup::one_path, error::CliError, output::Output},
};

/// Make the data directory of a new cluster's member from that of an etcd member, or from a
/// snapshot
///
/// `quorate serve` needs no import: it starts on the directory of an etcd member, and continues as
/// that member.
///
/// The etcd member must not run. It may have been killed: the rest of its write-ahead log is read
/// too. Its directory stays as it is, so etcd can be started on it again. Keys with their history,
/// leases, users and roles are kept. A snapshot gets a higher revision and loses its history, as in
/// `snapshot restore`.
///
/// For a cluster of several members, run this once for each of them, with copies of the same
/// directory and the same --initial-cluster.
#[derive(Clone, Debug, clap::Args)]
#[command(override_usage = "quorate migrate import [options] <path>")]
pub(crate) struct Args {
    /// Data directory of an etcd member, or a snapshot
    #[arg(value_name = "PATH", num_args = 0..)]
    args: Vec<OsString>,

    /// Directory of the etcd member's write-ahead log, if it is not in PATH
    #[arg(long, value_name = "DIR")]
    from_wal_dir: Option<PathBuf>,

    #[command(flatten)]
    target: RestoreTarget,
}

impl Args {
    pub(crate) fn run(self, output: &Output) -> Result<(), CliError> {
        let path = one_path("migrate import", &self.args)?;
        let source = if path.is_dir() {
            Source::Member(DataPaths {
                data_dir: path,
                wal_dir: self.from_wal_dir,
            })
        } else {
            Source::Backup {
                path,
                skip_hash_check: false,
            }
        };
        // A member's directory has the end of its history. A snapshot may lack later writes.
        let raises = matches!(source, Source::Backup { .. });
        self.target.fill(output, source, raises)
    }
}
