//! `suite`: compares Quorate with another server under each load of a table.
//!
//! Both sides get new [`servers`] for each load, so that no load inherits data or memory from an
//! earlier one. Only the loads on stored objects share their servers, because writing those takes
//! long. The rounds of a load alternate between the sides.

mod credentials;
mod servers;

use std::{path::PathBuf, time::Duration};

use anyhow::{Context, anyhow, bail};
use clap::Parser;
use credentials::Credentials;
use serde::Serialize;
use servers::Servers;

use super::{
    flags::Shared,
    go_client::GoClient,
    kubernetes::stored::StoredObjects,
    operation::{Benchmark, OperationArgs},
    versus::{
        Comparison, {self},
    },
};
use crate::cmd::support::{error::note, signals::Signals};

pub(crate) const REPORT_DEFAULT: &str = "bench-report.html";
const ROUND_DEFAULT: Duration = Duration::from_secs(3);

/// The names of the loads, with their arguments.
const LOADS: [(&str, &str); 30] = [
    ("put-1", "put --val-size 256"),
    ("put-100", "put --val-size 256 --clients 100 --conns 12"),
    ("put-1000", "put --val-size 256 --clients 1000 --conns 90"),
    (
        "put-random",
        "put --val-size 256 --key-size 16 --key-space-size 1000000 --clients 1000 --conns 90",
    ),
    (
        "put-one-connection",
        "put --val-size 256 --key-space-size 100000 --clients 100",
    ),
    (
        "put-open-loop",
        "put --val-size 256 --key-space-size 100000 --rate 2000 --arrivals poisson --clients 1000 --conns 12",
    ),
    (
        "get",
        "range --key-space-size 1000 --clients 1000 --conns 90",
    ),
    (
        "get-serializable",
        "range --key-space-size 1000 --consistency s --clients 1000 --conns 90",
    ),
    (
        "get-one-connection",
        "range --key-space-size 1000 --clients 100",
    ),
    ("list", "range --prefix --limit 500 --clients 12 --conns 12"),
    (
        "txn",
        "txn --txn-ops 10 --val-size 256 --key-space-size 100000 --clients 100 --conns 12",
    ),
    (
        "stm",
        "stm --keys 1000 --keys-per-txn 4 --clients 100 --conns 12",
    ),
    ("keep-alive", "lease --clients 1000 --conns 90"),
    (
        "watch",
        "watch --streams 10 --watchers-per-stream 100 --total 2000 --clients 10 --conns 10",
    ),
    ("kubernetes", "kubernetes --clients 100 --conns 3"),
    (
        "go-put",
        "put --val-size 256 --key-space-size 100000 --clients 100",
    ),
    ("go-get", "range 00000000 --clients 100"),
    ("go-keep-alive", "lease-keepalive --clients 100"),
    ("objects-create", "objects create --clients 100"),
    ("objects-count", "objects count"),
    ("objects-first", "objects first"),
    ("objects-page", "objects page"),
    ("objects-pages", "objects pages"),
    ("objects-folder", "objects folder"),
    ("objects-keys", "objects keys"),
    ("objects-key-history", "objects key-history"),
    ("objects-folder-history", "objects folder-history"),
    ("objects-hash", "objects hash"),
    ("objects-compact", "objects compact"),
    ("objects-deleted", "objects deleted"),
];
/// Writes the keys for the loads that read.
const FILL: &str = "load --total 1000 --val-size 256 --clients 100";

/// Start Quorate and the server of --vs COMMAND, and compare them under a table of loads
///
/// COMMAND gets etcd's flags for name, data directory and URLs. Each round takes --duration, by
/// default 3s. The HTML report is written to --report, by default bench-report.html.
#[derive(clap::Args, Clone, Debug)]
#[command(
    after_help = "Examples:\n  quorate bench suite --vs etcd\n  quorate bench suite --vs etcd --members 3 --only get"
)]
pub(crate) struct SuiteArgs {
    /// Members on each side
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..=9))]
    members: u32,
    /// Use mutual TLS for clients and members, and log in as a user
    #[arg(long)]
    secure: bool,
    /// etcd's tool `benchmark`; it sends the loads go-*, with etcd's Go client on one connection
    #[arg(long, value_name = "PROGRAM")]
    go_client: Option<PathBuf>,
    /// Run only these loads
    #[arg(long, value_delimiter = ',', value_name = "LOAD", value_parser = LOADS.map(|(name, _)| name))]
    only: Vec<String>,
    /// Directory for the temporary data of the servers, on the disk to measure
    #[arg(long, default_value = ".")]
    dir: PathBuf,
    #[command(flatten)]
    objects: StoredObjects,
}

/// The results of all loads.
#[derive(Serialize)]
pub(crate) struct Suite {
    /// The servers of both sides.
    pub a: String,
    pub b: String,
    pub members: u32,
    pub loads: Vec<LoadResult>,
    /// Why the remaining loads were not run.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub incomplete: Option<String>,
}

/// The results of one load.
#[derive(Serialize)]
pub(crate) struct LoadResult {
    pub name: &'static str,
    pub arguments: &'static str,
    #[serde(flatten)]
    pub comparison: Comparison,
}

impl SuiteArgs {
    /// Runs the loads. After a failure or a signal, the results of the complete loads are kept.
    pub(crate) async fn run(&self, shared: &Shared) -> anyhow::Result<Suite> {
        let [command] = &shared.vs[..] else {
            bail!("suite needs one server to compare with: give a command, such as --vs etcd")
        };
        let mut signals = Signals::listen().map_err(|error| anyhow!("{error}"))?;
        let a = format!("quorate {}", env!("CARGO_PKG_VERSION"));
        let mut suite = Suite {
            a,
            b: String::new(),
            members: self.members,
            loads: Vec::new(),
            incomplete: None,
        };
        let can_run = |name: &str| self.go_client.is_some() || !name.starts_with("go-");
        if let Some(name) = self.only.iter().find(|name| !can_run(name)) {
            bail!("the load {name} needs etcd's tool benchmark: give its path with --go-client");
        }
        let is_wanted = |name: &str| {
            can_run(name) && (self.only.is_empty() || self.only.iter().any(|only| only == name))
        };
        let loads: Vec<_> = LOADS.iter().filter(|(name, _)| is_wanted(name)).collect();
        let credentials = self
            .secure
            .then(|| Credentials::create(&self.dir))
            .transpose()?;
        let mut kept = None;
        for (n, &&(name, arguments)) in loads.iter().enumerate() {
            note(format_args!("Load {} of {}: {name}", n + 1, loads.len()));
            let compared = tokio::select! {
                biased;
                () = signals.wait() => Err(anyhow!("interrupted")),
                compared = Box::pin(self.compare(shared, command, (name, arguments), credentials.as_ref(), &mut kept)) => compared,
            };
            match compared.with_context(|| format!("load {name}")) {
                Ok((comparison, version)) => {
                    suite.b = format!("{command} (version {version})");
                    suite.loads.push(LoadResult {
                        name,
                        arguments,
                        comparison,
                    });
                }
                Err(error) if suite.loads.is_empty() => return Err(error),
                Err(error) => {
                    return Ok(Suite {
                        incomplete: Some(format!("{error:#}")),
                        ..suite
                    });
                }
            }
        }
        Ok(suite)
    }

    /// Runs one load. Also returns the version that the other server reports. `kept` are the
    /// servers that have the stored objects.
    async fn compare(
        &self,
        shared: &Shared,
        command: &str,
        (name, arguments): (&str, &str),
        credentials: Option<&Credentials>,
        kept: &mut Option<(Servers, Servers)>,
    ) -> anyhow::Result<(Comparison, String)> {
        let parse = |arguments| parse(arguments, credentials);
        let mut cli = parse(arguments)?;
        let tls = cli.shared.tls()?;
        let secure = credentials.zip(tls.as_ref());
        let (ours, theirs) = match kept.take() {
            Some(servers) => servers,
            None => tokio::try_join!(
                Servers::start(None, self.members, &self.dir, secure),
                Servers::start(Some(command), self.members, &self.dir, secure)
            )?,
        };
        if arguments.starts_with("range") {
            let fill = parse(FILL)?;
            for servers in [&ours, &theirs] {
                let report = fill
                    .operation
                    .round(
                        &servers.endpoints,
                        fill.shared.load(&[], 0)?,
                        "writing keys",
                    )
                    .await?;
                if let Some(error) = report.error_distribution.keys().next() {
                    bail!("cannot write the keys to read: {error}");
                }
            }
        }
        cli.shared = Shared {
            endpoints: ours.endpoints.clone(),
            vs: theirs.endpoints.iter().map(ToString::to_string).collect(),
            // Every member needs a connection, or its processor time and memory are not measured.
            connections: cli.shared.connections.max(self.members as usize),
            duration: shared.duration.or(Some(ROUND_DEFAULT)),
            total: shared.total.or(cli.shared.total),
            rounds: shared.rounds,
            pause: shared.pause,
            seed: shared.seed,
            timeout: shared.timeout,
            dial_timeout: shared.dial_timeout,
            ..cli.shared
        };
        if let OperationArgs::Objects(args) = &mut cli.operation {
            args.objects = self.objects;
            cli.shared.rounds = if args.is_run_once() { 1 } else { shared.rounds };
        }
        if let Some(program) = self.go_client.clone().filter(|_| name.starts_with("go-")) {
            cli.operation = OperationArgs::GoClient(GoClient::new(program, arguments, &cli.shared));
        }
        let compared = (
            versus::compare(&cli.shared, &cli.operation).await?,
            theirs.version.clone(),
        );
        *kept = matches!(cli.operation, OperationArgs::Objects(_)).then_some((ours, theirs));
        Ok(compared)
    }
}

impl Suite {
    /// Returns the medians as a table.
    pub(crate) fn text(&self) -> String {
        let mut out = format!(
            "A = {}\nB = {}\nMedians of alternating rounds; members on each side: {}\n\n",
            self.a, self.b, self.members
        );
        out += "Load                      per second    A/B   p99 (ms)  CPU (µs)  memory (MB)  errors\n";
        let cell = |figure: Option<f64>, digits| {
            figure.map_or(String::new(), |figure| format!("{figure:.digits$}"))
        };
        for LoadResult {
            name,
            comparison: Comparison { a, b, ratio, .. },
            ..
        } in &self.loads
        {
            for (name, side, median, ratio) in [
                (*name, 'A', &a.median, ratio.requests_per_second),
                ("", 'B', &b.median, None),
            ] {
                out += &format!(
                    "{name:<23}{side}{:>12.0}{:>7}{:>11.2}{:>10}{:>13}{:>8}\n",
                    median.requests_per_second,
                    cell(ratio, 2),
                    median.p99_us / 1e3,
                    cell(median.server_cpu_us_per_request, 1),
                    cell(median.server_memory_mb, 0),
                    median.errors
                );
            }
        }
        out
    }
}

fn parse(arguments: &str, credentials: Option<&Credentials>) -> anyhow::Result<Benchmark> {
    let mut benchmark =
        Benchmark::try_parse_from(["bench"].into_iter().chain(arguments.split(' ')))?;
    credentials.inspect(|credentials| credentials.add_to(&mut benchmark.shared));
    Ok(benchmark)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_loads_are_valid_command_lines() {
        for (_, arguments) in LOADS {
            parse(arguments, None).unwrap().shared.load(&[], 1).unwrap();
        }
    }
}
