//! `recover apply`: writes a new data directory from that of a surviving member.

use std::{path::PathBuf, process::ExitCode};

use clap::ArgAction;
use quorate_core::{
    config::InitialMember,
    offline::{
        DataPaths,
        recovery::{Rebuild, Rebuilt, rebuild},
    },
};
use quorate_serve::{initial_cluster, urls};

use super::{
    report::{facts_json, failure, hex_id},
    text,
};
use crate::cmd::support::{
    args::output_flags::OutputFlags,
    error::{CliError, Kind},
    output::{Row, row},
};

/// Create the data directory of a new cluster from that of a surviving member
///
/// The source directory is not changed. After an interrupted run, the new directory is written
/// again. A complete directory is kept. For a cluster of several members, run this command for each
/// member, with a copy of the same source and the same --initial-cluster.
#[derive(clap::Args, Debug)]
pub(crate) struct Args {
    /// Data directory to recover from; its member must be stopped
    #[arg(long, value_name = "DIR")]
    from: PathBuf,
    /// Directory of its raft log, if that is not in the data directory
    #[arg(long, value_name = "DIR")]
    from_wal_dir: Option<PathBuf>,
    /// Data directory to write; absent or empty
    #[arg(long, value_name = "DIR")]
    data_dir: PathBuf,
    /// Write the raft log to this directory instead; absent or empty
    #[arg(long, value_name = "DIR")]
    wal_dir: Option<PathBuf>,
    /// Set the name of the member that the directory is for
    #[arg(long, default_value = "default")]
    name: String,
    /// Advertise these URLs to the other members
    #[arg(long, value_name = "URLS", default_value = "http://localhost:2380")]
    initial_advertise_peer_urls: String,
    /// Name the members of the new cluster as a list of NAME=URL; by default only this member
    #[arg(long, value_name = "LIST")]
    initial_cluster: Option<String>,
    /// Set a token that distinguishes this cluster from others; by default derived from the old
    /// cluster's id and the end of its log
    #[arg(long, value_name = "TEXT")]
    initial_cluster_token: Option<String>,
    /// Raise the revision by exactly this amount, instead of above all that clients have seen; 0
    /// keeps the revision
    #[arg(long, value_name = "COUNT", value_parser = clap::value_parser!(i64).range(0..))]
    bump_revision: Option<i64>,
    /// Mark all history as compacted, so that clients with an old revision get an error
    #[arg(
        long,
        value_name = "BOOL",
        num_args = 0..=1,
        require_equals = true,
        default_value_t = true,
        default_missing_value = "true",
        action = ArgAction::Set
    )]
    mark_compacted: bool,
    /// Check everything and print what would be written
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    output: OutputFlags,
}

impl Args {
    pub(crate) fn run(self) -> Result<ExitCode, CliError> {
        let dry_run = self.dry_run;
        let output = self.output.open();
        let wanted = self.wanted()?;
        let rebuilt = rebuild(&wanted, dry_run).map_err(failure)?;
        let text = text::rebuilt(&wanted, &rebuilt, dry_run);
        output.result(text.trim_end(), result_row(&wanted, &rebuilt, dry_run))?;
        Ok(ExitCode::SUCCESS)
    }

    /// Parses the flags that describe the new cluster.
    fn wanted(self) -> Result<Rebuild, CliError> {
        let bad = |flag: &str, error: &dyn std::fmt::Display| {
            CliError::new(Kind::BadArgs, format!("--{flag}: {error}"))
        };
        let flag = "initial-advertise-peer-urls";
        let advertise_peer_urls = urls::parse_list(&self.initial_advertise_peer_urls)
            .map_err(|error| bad(flag, &error))?;
        let alone = || {
            vec![InitialMember {
                name: self.name.clone(),
                peer_urls: advertise_peer_urls.clone(),
            }]
        };
        let initial_cluster = match &self.initial_cluster {
            Some(list) => initial_cluster(list).map_err(|error| bad("initial-cluster", &error))?,
            None => alone(),
        };
        Ok(Rebuild {
            from: DataPaths {
                data_dir: self.from,
                wal_dir: self.from_wal_dir,
            },
            to: DataPaths {
                data_dir: self.data_dir,
                wal_dir: self.wal_dir,
            },
            name: self.name,
            advertise_peer_urls,
            initial_cluster,
            token: self.initial_cluster_token,
            bump_revision: self.bump_revision,
            mark_compacted: self.mark_compacted,
        })
    }
}

fn result_row(wanted: &Rebuild, rebuilt: &Rebuilt, dry_run: bool) -> Row<'static> {
    row![
        "from" => facts_json(&rebuilt.facts),
        "dataDir" => wanted.to.data_dir.to_string_lossy(),
        "clusterId" => hex_id(rebuilt.cluster_id),
        "memberId" => hex_id(rebuilt.member_id),
        "name" => wanted.name.as_str(),
        "token" => rebuilt.token.as_str(),
        "revision" => rebuilt.revision,
        "compacted" => wanted.mark_compacted,
        "neededBytes" => rebuilt.needed_bytes,
        "dryRun" => dry_run,
        "already" => rebuilt.already,
        "serve" => text::serve_rebuilt_command(wanted, rebuilt),
    ]
}
