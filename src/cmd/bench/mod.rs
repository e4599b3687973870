//! `quorate bench`: a load generator for Quorate and etcd.
//!
//! ```text
//! flags ──► Load ──► driver  runs all clients on one thread
//!                      ├─ pace     when each request is sent (closed loop, or open loop)
//!                      ├─ put, range, txn, lease, watch, login    what is sent
//!                      ├─ wire     HTTP/2 and gRPC
//!                      └─ report   counts responses and prints the result
//! ```
//!
//! - [`versus`] alternates rounds between two servers, because the speed of a machine changes over
//!   minutes.
//! - [`cpu`] measures the processor time of the server and of the generator.
//!
//! Not supported: authenticated requests (only logins are measured), and reconnecting after a lost
//! connection.

#![expect(clippy::disallowed_methods, reason = "a load generator measures time")]

mod cpu;
mod driver;
mod flags;
mod keys;
mod lease;
mod login;
mod pace;
mod progress;
mod put;
mod range;
mod report;
mod txn;
mod versus;
mod watch;
mod wire;

#[cfg(test)]
mod tests;

use std::{
    io::{self, Write},
    process::ExitCode,
};

use anyhow::Context;
use clap::Parser;

use driver::Pool;
use flags::{Load, Output, Shared};
use progress::Progress;
use report::Report;

use super::error::{CliError, Kind};

/// Measure a server: throughput, latency, processor time
///
/// Works against Quorate and etcd. Latency is measured at the client. With --rate it counts from
/// the scheduled time of a request, so that it includes pauses of the server.
#[derive(Parser, Clone, Debug)]
#[command(name = "bench", subcommand_required = true, arg_required_else_help = true)]
pub struct Cli {
    #[command(flatten)]
    shared: Shared,
    #[command(subcommand)]
    operation: OperationArgs,
}

#[derive(clap::Subcommand, Clone, Debug)]
enum OperationArgs {
    Put(put::PutArgs),
    Load(put::LoadArgs),
    Range(range::RangeArgs),
    #[command(visible_alias = "txn-put")]
    Txn(txn::TxnArgs),
    Watch(watch::WatchArgs),
    #[command(visible_alias = "lease-keepalive")]
    Lease(lease::LeaseArgs),
    Login(login::LoginArgs),
}

impl Cli {
    /// Runs the benchmark and prints the report to standard output.
    ///
    /// Single failed requests are only part of the report.
    ///
    /// # Errors
    /// The flags are wrong, a connection fails or is lost, or every request has failed: exit code 1.
    pub fn run(self) -> Result<ExitCode, CliError> {
        execute(&self).map_err(|error| CliError::caused(Kind::General, error))
    }
}

fn execute(cli: &Cli) -> anyhow::Result<ExitCode> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().context("cannot start the runtime")?;
    let (text, failure) = runtime.block_on(async {
        if cli.shared.vs.is_empty() {
            let load = cli.shared.load(&cli.shared.server_pid, cli.operation.total_default())?;
            let report = cli.operation.round(&cli.shared.endpoints, load, "").await?;
            let text = match cli.shared.output {
                Output::Text => report.text(),
                Output::Json => json(&report)?,
            };
            anyhow::Ok((text, verdict(&report)))
        } else {
            let comparison = versus::compare(cli).await?;
            let text = match cli.shared.output {
                Output::Text => comparison.text(),
                Output::Json => json(&comparison)?,
            };
            Ok((text, comparison.reports().find_map(verdict)))
        }
    })?;
    match io::stdout().write_all(text.as_bytes()) {
        // A closed standard output is no error.
        Err(e) if e.kind() == io::ErrorKind::BrokenPipe => {}
        written => written.context("cannot write the report")?,
    }
    Ok(match failure {
        None => ExitCode::SUCCESS,
        Some(failure) => {
            eprintln!("Error: {failure}");
            ExitCode::FAILURE
        }
    })
}

fn json(report: &impl serde::Serialize) -> anyhow::Result<String> {
    Ok(serde_json::to_string(report).context("cannot encode the report")? + "\n")
}

/// The reason why a run with a report is a failure all the same.
fn verdict(report: &Report) -> Option<String> {
    match &report.lost {
        Some(lost) => Some(lost.clone()),
        None if report.all_failed() => Some(format!("every request to {} has failed", report.endpoints.join(","))),
        None => None,
    }
}

impl OperationArgs {
    /// Number of requests if the flags set no end.
    fn total_default(&self) -> u64 {
        match self {
            OperationArgs::Watch(_) => watch::PUTS_DEFAULT,
            _ => flags::TOTAL_DEFAULT,
        }
    }

    /// Connects and runs the operation once. `title` is shown with the progress bar.
    async fn round(&self, endpoints: &[wire::Endpoint], mut load: Load, title: &str) -> anyhow::Result<Report> {
        if let OperationArgs::Watch(args) = self {
            args.adjust(&mut load)?;
        }
        load.progress = Progress::on_terminal(title, &load.pace);
        let pool = Pool::connect(endpoints, &load).await?;
        match self {
            OperationArgs::Put(args) => args.run(&pool, &load).await,
            OperationArgs::Load(args) => args.run(&pool, &load).await,
            OperationArgs::Range(args) => args.run(&pool, &load).await,
            OperationArgs::Txn(args) => args.run(&pool, &load).await,
            OperationArgs::Watch(args) => args.run(&pool, &load).await,
            OperationArgs::Lease(args) => args.run(&pool, &load).await,
            OperationArgs::Login(args) => args.run(&pool, &load).await,
        }
    }
}
