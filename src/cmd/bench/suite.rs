//! `bench suite`: its arguments, and its loads as command lines.

use std::{path::PathBuf, time::Duration};

use anyhow::bail;
use clap::Parser;
use quorate_bench::{GoClient, Job, Load, Place, SuiteLoad, SuitePlan, Usage};

use crate::cmd::bench::{
    flags::Shared,
    loads::{Benchmark, OperationArgs, kubernetes::StoredObjects},
};

pub(crate) const REPORT_DEFAULT: &str = "bench-report.html";

const ROUND_DEFAULT: Duration = Duration::from_secs(3);

/// The names of the loads, with their arguments.
const LOADS: [(&str, &str); 33] = [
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
        "put --val-size 256 --key-space-size 100000 --rate 2000 --arrivals poisson --clients \
         1000 --conns 12",
    ),
    (
        "put-100kb",
        "put --val-size 100000 --key-space-size 100 --total 2000 --clients 12 --conns 12",
    ),
    (
        "put-1mb",
        "put --val-size 1000000 --key-space-size 100 --total 200 --clients 6 --conns 6",
    ),
    ("put-20mb", "put --val-size 20000000 --total 10"),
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
const OBJECTS_PREFIX: &str = "/quorate-objects/";
/// Long rounds would fill the default space quota of 2 GiB. This one is 32 GiB.
const QUOTA: &str = "--quota-backend-bytes=34359738368";

/// Start Quorate and the server of --vs COMMAND, and compare them under a table of loads
///
/// COMMAND gets etcd's flags for name, data directory and URLs. Each round takes --duration, by
/// default 3s. The HTML report is written to --report, by default bench-report.html.
#[derive(clap::Args, Clone, Debug)]
#[command(after_help = "Examples:\n  quorate bench suite --vs etcd\n  \
         quorate bench suite --vs etcd --members 3 --only get")]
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
    #[arg(
        long,
        value_delimiter = ',',
        value_name = "LOAD",
        value_parser = LOADS.map(|(name, _)| name)
    )]
    only: Vec<String>,
    /// Directory for the temporary data of the servers, on the disk to measure
    #[arg(long, default_value = ".")]
    dir: PathBuf,
    #[command(flatten)]
    objects: StoredObjects,
}

impl SuiteArgs {
    /// Returns the suite that the flags select.
    pub(crate) fn plan(&self, shared: &Shared) -> anyhow::Result<SuitePlan> {
        let [command] = &shared.vs[..] else {
            bail!("suite needs one server to compare with: give a command, such as --vs etcd")
        };
        let can_run = |name: &str| self.go_client.is_some() || !name.starts_with("go-");
        if let Some(name) = self.only.iter().find(|name| !can_run(name)) {
            bail!("the load {name} needs etcd's tool benchmark: give its path with --go-client");
        }

        let mut loads = Vec::new();
        for (name, arguments) in LOADS {
            let is_selected = self.only.is_empty() || self.only.iter().any(|only| only == name);
            if is_selected && can_run(name) {
                loads.push(self.load(name, arguments, shared)?);
            }
        }
        Ok(SuitePlan {
            other_command: command.clone(),
            members: self.members,
            secure: self.secure,
            directory: self.dir.clone(),
            rounds: shared.rounds(),
            loads,
        })
    }

    /// Combines a row of [`LOADS`] with the user's flags.
    fn load(
        &self,
        name: &'static str,
        arguments: &'static str,
        shared: &Shared,
    ) -> anyhow::Result<SuiteLoad> {
        let mut benchmark = parse(arguments)?;
        benchmark.shared = Shared {
            // Every member needs a connection, or its processor time and memory are not measured.
            connections: benchmark.shared.connections.max(self.members as usize),
            duration: shared.duration.or(Some(ROUND_DEFAULT)),
            total: shared.total.or(benchmark.shared.total),
            seed: shared.seed,
            timeout: shared.timeout,
            dial_timeout: shared.dial_timeout,
            ..benchmark.shared
        };
        if let OperationArgs::Objects(args) = &mut benchmark.operation {
            args.objects = self.objects;
        }

        let mut measured = into_job(benchmark)?;
        if name.starts_with("go-")
            && let Some(program) = &self.go_client
        {
            measured.load = Load::GoClient(GoClient::new(program.clone(), arguments));
        }
        let fill = if arguments.starts_with("range") {
            Some(into_job(parse(FILL)?)?)
        } else {
            None
        };
        Ok(SuiteLoad {
            name,
            arguments,
            server_flags: if name == "put-20mb" {
                &[QUOTA, "--max-request-bytes=33554432"]
            } else {
                &[QUOTA]
            },
            fill,
            measured,
        })
    }
}

fn parse(arguments: &str) -> Result<Benchmark, clap::Error> {
    Benchmark::try_parse_from(["bench"].into_iter().chain(arguments.split(' ')))
}

fn into_job(Benchmark { shared, operation }: Benchmark) -> anyhow::Result<Job> {
    // The servers belong to the suite, and the loads on objects share theirs.
    let place = match operation {
        OperationArgs::Kubernetes(_) => operation.place(false)?,
        OperationArgs::Objects(_) => Place {
            prefix: OBJECTS_PREFIX.to_owned(),
            usage: Usage::Shared,
        },
        _ => Place::without_prefix(),
    };
    Ok(Job {
        settings: shared.settings(operation.total_default(), place)?,
        load: operation.into_load()?,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_loads_are_valid_command_lines() {
        for (_, arguments) in LOADS {
            let job = into_job(parse(arguments).unwrap()).unwrap();
            job.settings.check().unwrap();
        }
    }
}
