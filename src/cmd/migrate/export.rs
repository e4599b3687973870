//! `migrate export`.

use std::{ffi::OsString, path::PathBuf};

use crate::cmd::{
    snapshot::{NewMemberArgs, save},
    support::{
        backup::{failure, one_path},
        context::Context,
        error::{CliError, note},
    },
};
use quorate_core::offline::{
    backup::{Export, export},
    recovery::DataPaths,
};

/// Make the data directory of a new etcd cluster's member
///
/// The data comes from a running member, or from PATH: the data directory of a member that does not run, or a snapshot. Keys with their
/// history, leases, users, roles and alarms are kept.
///
/// For a cluster of several members, run this once for each of them, with the same PATH and the same --initial-cluster.
#[derive(Clone, Debug, clap::Args)]
#[command(override_usage = "quorate migrate export [options] [path]")]
pub(crate) struct Args {
    /// Data directory of a member, or a snapshot; without it, --endpoints names a running member
    #[arg(value_name = "PATH", num_args = 0..)]
    args: Vec<OsString>,

    /// Directory of the member's raft log, if it is not in PATH
    #[arg(long, value_name = "DIR")]
    from_wal_dir: Option<PathBuf>,

    #[command(flatten)]
    member: NewMemberArgs,
}

impl Args {
    pub(crate) async fn run(self, context: &Context) -> Result<(), CliError> {
        let (cluster, data_dir) = (self.member.cluster()?, self.member.data_dir());
        // This directory and the backup in it are removed when the command ends.
        let scratch;
        let from = if self.args.is_empty() {
            if cluster.members.len() > 1 {
                let text = "all members need the same data: save a snapshot, and give its path for each of them";
                return Err(CliError::bad_args(text));
            }
            scratch = tempfile::tempdir_in(data_dir.ancestors().skip(1).find(|path| path.is_dir()).unwrap_or(".".as_ref()))?;
            let path = scratch.path().join("snapshot.db");
            save(context, &path).await?;
            Export::Backup(path)
        } else {
            let path = one_path("migrate export", &self.args)?;
            if path.is_dir() {
                Export::Member(DataPaths { data_dir: path, wal_dir: self.from_wal_dir })
            } else {
                Export::Backup(path)
            }
        };
        if export(&from, &cluster, &data_dir).map_err(failure)? {
            note(
                "Warning: a key or directory has a TTL of the HTTP keys API. etcd ignores it, so these keys do not expire there",
            );
        }
        let path = data_dir.display();
        note(format_args!("wrote {path}, for member {:x} of the etcd cluster {:x}", cluster.own, cluster.cluster_id));
        Ok(())
    }
}
