//! `etcdutl`: the commands for snapshot files, under the names that they have in etcd.

use std::process::ExitCode;

use clap::{Parser, Subcommand};

use super::{
    error::{CliError, Kind},
    output::{Format, Output},
    snapshot::{hashkv, restore, status},
    version,
};

/// Work with snapshots of etcd and quorate; no server is needed
#[derive(Debug, Parser)]
#[command(name = "etcdutl", disable_help_subcommand = true)]
pub struct Cli {
    /// Set the output format: fields, json, simple or table
    #[arg(short, long, global = true, value_name = "FORMAT", default_value = "simple")]
    write_out: String,

    /// Accepted for compatibility with etcd; a file that a server uses is refused without waiting
    #[arg(long, global = true, value_name = "DURATION", default_value = "10s", hide_default_value = true)]
    timeout: String,

    #[command(subcommand)]
    verb: Verb,
}

#[derive(Debug, Subcommand)]
enum Verb {
    #[command(subcommand)]
    Snapshot(Snapshot),
    Hashkv(hashkv::Args),
    /// Print the version
    Version,
}

/// Print the summary of a snapshot, or make a new cluster from it
#[derive(Debug, Subcommand)]
enum Snapshot {
    Status(status::Args),
    Restore(restore::Args),
}

impl Cli {
    /// # Errors
    /// Those of the command; an unknown output format.
    pub fn run(self) -> Result<ExitCode, CliError> {
        let format = Format::by_name(&self.write_out);
        let output = Output::new(format.ok_or_else(|| CliError::new(Kind::Unsupported, "unsupported output format"))?, false);
        match self.verb {
            Verb::Snapshot(Snapshot::Status(args)) => args.run(&output)?,
            Verb::Snapshot(Snapshot::Restore(args)) => args.run()?,
            Verb::Hashkv(args) => args.run(&output)?,
            Verb::Version => version::print_etcd_program("etcdutl")?,
        }
        Ok(ExitCode::SUCCESS)
    }
}
