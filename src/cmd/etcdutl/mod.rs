//! `etcdutl`: the commands for backup files, under the names that they have in etcd.

mod migrate;

use std::{
    fs::{File, TryLockError},
    path::Path,
    process::ExitCode,
    time::{Duration, Instant},
};

use clap::{CommandFactory, Parser, Subcommand};
use quorate_client::gotext::parse_duration;
use quorate_command_line::Personality;

use super::{
    completion, defrag,
    snapshot::{hashkv, restore, status},
    support::{
        error::{CliError, Kind},
        output::{Format, Output},
        runtime::runtime,
    },
    version,
};
use crate::cmd::support::output::Mode;

/// Work with snapshots of etcd and quorate; no server is needed
#[derive(Debug, Parser)]
#[command(name = "etcdutl", disable_help_subcommand = true)]
pub(crate) struct Cli {
    /// Set the output format: fields, json, simple or table
    #[arg(
        short,
        long,
        global = true,
        value_name = "FORMAT",
        default_value = "simple"
    )]
    write_out: String,

    /// How long to wait for an etcd to release its database; 0 for no limit
    #[arg(
        long,
        global = true,
        value_name = "DURATION",
        default_value = "10s",
        value_parser = parse_duration,
    )]
    timeout: Duration,

    #[command(subcommand)]
    verb: Verb,
}

#[derive(Debug, Subcommand)]
enum Verb {
    #[command(subcommand)]
    Snapshot(SnapshotVerb),
    Hashkv(hashkv::Args),
    Defrag(defrag::Offline),
    Migrate(migrate::Args),
    #[command(override_usage = "etcdutl completion <shell>")]
    Completion(completion::Args),
    /// Print the version
    Version,
}

/// Print the summary of a snapshot, or make a new cluster from it
#[derive(Debug, Subcommand)]
enum SnapshotVerb {
    Status(status::Args),
    Restore(restore::Args),
}

impl Cli {
    pub(crate) fn run(self) -> Result<ExitCode, CliError> {
        let format = Format::by_name(&self.write_out);
        let format =
            format.ok_or_else(|| CliError::new(Kind::Unsupported, "unsupported output format"))?;
        let output = Output::new(Mode::Etcdctl(format), Default::default());
        match self.verb {
            Verb::Snapshot(SnapshotVerb::Status(args)) => runtime()?.block_on(args.run(&output))?,
            Verb::Snapshot(SnapshotVerb::Restore(args)) => {
                runtime()?.block_on(args.run(&output, Personality::Etcd))?;
            }
            Verb::Hashkv(args) => {
                for path in &args.args {
                    wait_until_released(path.as_ref(), self.timeout);
                }
                runtime()?.block_on(args.run(&output))?;
            }
            Verb::Defrag(args) => args.run(&output)?,
            Verb::Migrate(args) => {
                wait_until_released(&args.data_dir.join("member/snap/db"), self.timeout);
                args.run()?;
            }
            Verb::Completion(args) => args.run("etcdutl")?,
            Verb::Version => version::print_etcd_program("etcdutl")?,
        }
        Ok(ExitCode::SUCCESS)
    }
}

/// Responds to a completion script.
pub(crate) fn complete(text: &str) -> Result<(), CliError> {
    let mut root = Cli::command();
    root.build();
    completion::respond(&root, text)
}

/// Waits for an etcd that is stopping. The command itself reports a missing or locked file.
fn wait_until_released(path: &Path, limit: Duration) {
    const POLL: Duration = Duration::from_millis(50);
    let Ok(file) = File::open(path) else { return };
    let began = Instant::now();
    while let Err(TryLockError::WouldBlock) = file.try_lock_shared() {
        if !limit.is_zero() && began.elapsed() >= limit {
            return;
        }
        std::thread::sleep(POLL);
    }
}
