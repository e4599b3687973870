//! `quorate bench`: a load generator for Quorate and etcd.
//!
//! ```text
//! flags ──► Load ──► driver  runs all clients on one thread
//!                      ├─ pace     when each request is sent (closed loop, or open loop)
//!                      ├─ put, range, txn, stm, watch, kubernetes, …    what is sent
//!                      ├─ pool     connections and login, on wire (HTTP/2 and gRPC)
//!                      └─ tally    counts responses ──► report ──► formats
//! ```
//!
//! - [`versus`] alternates rounds between two servers, because the speed of a machine changes over
//!   minutes.
//! - [`suite`] starts both servers and compares them under a table of loads.
//! - [`usage`] measures processor time and memory.
//!
//! The commands `benchmark` and `check` use the same driver.
//!
//! Not supported: reconnecting after a lost connection.

#![expect(clippy::disallowed_methods, reason = "a load generator measures time")]

mod compactor;
pub(crate) mod driver;
mod events;
pub(crate) mod failure;
mod figures;
pub(crate) mod flags;
mod formats;
mod go_client;
mod hash_check;
pub(crate) mod keys;
mod kubernetes;
mod lease;
mod login;
mod method;
pub(crate) mod metrics;
mod mutex;
mod mvcc;
mod operation;
pub(crate) mod pace;
mod pool;
pub(crate) mod progress;
mod put;
mod range;
mod report;
pub(crate) mod requests;
mod stm;
mod suite;
pub(crate) mod tally;
mod timeline;
mod token;
mod txn;
mod txn_mixed;
mod usage;
mod versus;
mod watch;
mod watch_get;
mod watch_latency;
pub(crate) mod wire;

#[cfg(test)]
mod tests;

use std::{
    io::{
        Write, {self},
    },
    process::ExitCode,
};

use anyhow::{Context, bail};
use clap::Parser;
use flags::Shared;
use formats::Results;
use operation::OperationArgs;
use report::Report;

use super::support::error::{CliError, Kind};

/// Measure a server: throughput, latency, processor time, memory
///
/// Works against Quorate and etcd. Latency is measured at the client. With --rate it counts from
/// the scheduled time of a request, so that it includes pauses of the server.
#[derive(Parser, Clone, Debug)]
#[command(
    name = "bench",
    subcommand_required = true,
    arg_required_else_help = true
)]
pub(crate) struct Cli {
    #[command(flatten)]
    pub shared: Shared,
    #[command(subcommand)]
    verb: Verb,
}

#[derive(clap::Subcommand, Clone, Debug)]
enum Verb {
    #[command(flatten)]
    Operation(OperationArgs),
    Suite(suite::SuiteArgs),
}

/// Adds the endpoints, TLS files and credentials from `ETCDCTL_` variables to a command line. Does
/// nothing if the line has `--endpoints`, or if the benchmark needs no running cluster.
pub(super) fn add_environment(line: &mut super::support::args::command_line::Line) {
    if line.has("endpoints") || line.path == ["suite"] || line.path == ["mvcc", "put"] {
        return;
    }
    for flag in [
        "endpoints",
        "cacert",
        "cert",
        "key",
        "insecure-skip-tls-verify",
        "password",
        "user",
    ] {
        let is_given = line.has(flag) || flag == "password" && line.has("user");
        let value = std::env::var_os(format!("ETCDCTL_{}", flag.to_uppercase().replace('-', "_")));
        line.flags.extend(
            value
                .filter(|value| !is_given && !value.is_empty())
                .map(|value| (flag.to_owned(), value)),
        );
    }
}

impl Cli {
    /// Runs the benchmark and prints the report to standard output.
    ///
    /// Single failed requests are only part of the report, except for `load`.
    ///
    /// # Errors
    /// The flags are wrong, a connection fails or is lost, or every request has failed: exit
    /// code 1.
    pub(crate) fn run(self) -> Result<ExitCode, CliError> {
        execute(self).map_err(|error| CliError::caused(Kind::General, error))
    }
}

fn execute(mut cli: Cli) -> anyhow::Result<ExitCode> {
    flags::complete_password(&cli.shared.user, &mut cli.shared.password)?;
    let shared = &cli.shared;
    let is_suite = matches!(cli.verb, Verb::Suite(_));
    let report_path = shared
        .report
        .clone()
        .or_else(|| is_suite.then(|| suite::REPORT_DEFAULT.into()));
    if let Some(path) = &report_path {
        formats::check_directory(path)?;
    }
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .context("cannot start the runtime")?;
    let results = runtime.block_on(measure(&cli))?;
    match io::stdout().write_all(results.render(shared)?.as_bytes()) {
        // A closed standard output is no error.
        Err(e) if e.kind() == io::ErrorKind::BrokenPipe => {}
        written => written.context("cannot write the report")?,
    }
    if let Some(path) = &report_path {
        results.write_html(path)?;
    }
    if let Results::Suite(suite::Suite {
        incomplete: Some(reason),
        ..
    }) = &results
    {
        bail!("{reason}");
    }
    // Failed requests do not change the exit code of etcd's tool.
    match results.reports().into_iter().find_map(|report| {
        if shared.as_benchmark {
            report.lost.clone()
        } else {
            verdict(report)
        }
    }) {
        Some(failure) => bail!(failure),
        None => Ok(ExitCode::SUCCESS),
    }
}

async fn measure(cli: &Cli) -> anyhow::Result<Results> {
    let shared = &cli.shared;
    let operation = match &cli.verb {
        Verb::Operation(operation) => operation,
        Verb::Suite(args) => return Ok(Results::Suite(Box::pin(args.run(shared)).await?)),
    };
    let load = || shared.load(&shared.server_pid, operation.total_default());
    let report = match operation {
        _ if !shared.vs.is_empty() => {
            return Ok(Results::Comparison(Box::new(
                versus::compare(shared, operation).await?,
            )));
        }
        OperationArgs::Mvcc(args) => args.run(&load()?).await?,
        _ => operation.round(&shared.endpoints, load()?, "").await?,
    };
    Ok(Results::Single(versus::Side::new(vec![report])))
}

/// Returns the reason if a run counts as failed although it has produced a report.
fn verdict(report: &Report) -> Option<String> {
    match &report.lost {
        Some(lost) => Some(lost.clone()),
        None if report.all_failed() => Some(format!(
            "every request to {} has failed",
            report.endpoints.join(",")
        )),
        // Its purpose is the data, not the measurement.
        None if report.operation == "load" && (report.interrupted || report.figures.errors > 0) => {
            Some("the store has only a part of the keys; run the command again".to_owned())
        }
        None => None,
    }
}
