//! Rounds of the suite whose requests come from etcd's tool `benchmark`, and so from etcd's Go
//! client.

use std::{ffi::OsString, path::PathBuf, time::Duration};

use anyhow::{Context, ensure};
use quorate_net::tls::IdentityFiles;
use tokio::{process::Command, time::timeout};

use crate::{
    connection::pool::Pool,
    measure::{
        figures::{Figures, LatencyUs, rounded},
        tally::Run,
        usage::{Meter, ResourceUse},
    },
    report::round::Report,
    settings::run::Settings,
};

/// Requests in a round, unless `--total` is given. The tool cannot stop after a time.
const TOTAL_DEFAULT: u64 = 50_000;
/// The tool would wait forever for a server that has ended. It gets `--timeout`, and this time for
/// each request.
const TIME_PER_REQUEST: Duration = Duration::from_millis(5);

/// A command line of the tool, without the endpoint and the number of requests.
#[derive(Clone, Debug)]
pub struct GoClient {
    program: PathBuf,
    arguments: Vec<OsString>,
}

impl GoClient {
    /// Takes `arguments` that are separated by spaces.
    pub fn new(program: PathBuf, arguments: &str) -> Self {
        let arguments = arguments
            .split(' ')
            .chain(["--precise"])
            .map(OsString::from)
            .collect();
        Self { program, arguments }
    }

    /// Makes the tool use a certificate, which also names the user. With a password, the client
    /// would log in again for each stream.
    pub(crate) fn use_certificate(&mut self, ca: PathBuf, identity: IdentityFiles) {
        for (flag, file) in [
            ("--cacert", ca),
            ("--cert", identity.cert),
            ("--key", identity.key),
        ] {
            self.arguments.push(flag.into());
            self.arguments.push(file.into());
        }
    }

    /// Runs the tool with one connection to the first endpoint. Its own processor time is not
    /// measured.
    pub(crate) async fn run(&self, pool: &Pool, settings: &Settings) -> anyhow::Result<Report> {
        let total = settings.pace.total.unwrap_or(TOTAL_DEFAULT);
        let url = pool.endpoints()[0].url(settings.tls.as_ref());
        let name = self.program.display();
        let mut command = Command::new(&self.program);
        command
            .args(&self.arguments)
            .args(["--endpoints", &url, "--total", &total.to_string()])
            .kill_on_drop(true);
        let meter = Meter::start(pool, settings).await?;
        let limit = settings.timeout + TIME_PER_REQUEST.mul_f64(total as f64);
        let output = timeout(limit, command.output())
            .await
            .with_context(|| format!("{name} has not ended after {limit:?}"))?;
        let output = output.with_context(|| format!("cannot run {name}"))?;
        let text = String::from_utf8_lossy(&output.stdout);
        let log = String::from_utf8_lossy(&output.stderr);
        ensure!(
            output.status.success() && !text.contains("Error distribution"),
            "{name} has failed:\n{text}{log}"
        );
        let figures = parse_summary(&text, total)
            .with_context(|| format!("{name} has not printed the summary of etcd's benchmark"))?;
        let mut report = Report {
            figures,
            connections: 1,
            ..Report::new(
                "go-client",
                pool,
                settings,
                &Run::default(),
                ResourceUse::default(),
            )
        };
        report.set_usage(ResourceUse {
            generator: Duration::ZERO,
            ..meter.used().await?
        });
        Ok(report)
    }
}

/// Reads the figures. The tool omits a percentile if there are too few requests; the slowest one
/// stands for it.
fn parse_summary(text: &str, requests: u64) -> Option<Figures> {
    let number = |label| {
        text.lines().find_map(|line| {
            line.trim()
                .strip_prefix(label)?
                .split_whitespace()
                .next()?
                .parse::<f64>()
                .ok()
        })
    };
    let slowest = number("Slowest:")?;
    let micros = |label| rounded(number(label).unwrap_or(slowest) * 1e6, 1);
    let latency_us = LatencyUs {
        p50: micros("50% in"),
        p90: micros("90% in"),
        p99: micros("99% in"),
        p999: micros("99.9% in"),
        max: micros("Slowest:"),
        mean: micros("Average:"),
    };
    Some(Figures {
        requests,
        errors: 0,
        seconds: number("Total:")?,
        requests_per_second: number("Requests/sec:")?,
        latency_us,
    })
}
