//! `mvcc put`: measures Quorate's storage engine in this process, without a server.

use std::{
    path::PathBuf,
    time::{Duration, Instant},
};

use anyhow::{Context, ensure};
use quorate_core::offline::scratch_store::ScratchStore;

use super::{
    flags::{Load, check, check_sizes},
    keys::{draw, random_value},
    report::Report,
    tally::Tally,
    usage::{ResourceUse, own_cpu},
};
use crate::cmd::support::signals::Signals;

/// Number of requests if the flags do not set it.
pub(crate) const PUTS_DEFAULT: u64 = 100;
/// Upper limit that catches typing errors.
const TXN_OPS_MAX: usize = 100_000;

/// Measure the storage engine without a server, in a temporary directory below the current one
#[derive(clap::Args, Clone, Debug)]
#[command(after_help = "Examples:\n  quorate bench mvcc put --total 100000 --batch-limit 1000")]
pub(crate) struct MvccArgs {
    /// Commit to disk after this many milliseconds
    #[arg(long, global = true, default_value_t = 100)]
    batch_interval: u64,
    /// Commit to disk after this many puts
    #[arg(long, global = true, default_value_t = 10_000)]
    batch_limit: usize,
    #[command(subcommand)]
    verb: Verb,
}

#[derive(clap::Subcommand, Clone, Debug)]
enum Verb {
    Put(MvccPutArgs),
}

/// Put random keys; the results count single puts, also in transactions
#[derive(clap::Args, Clone, Debug)]
#[command(after_help = "Examples:\n  quorate bench mvcc put --total 100000")]
struct MvccPutArgs {
    /// Size of each key in bytes
    #[arg(long, default_value_t = 64)]
    key_size: usize,
    /// Size of each value in bytes
    #[arg(long, default_value_t = 64)]
    value_size: usize,
    /// Put several keys in each revision
    #[arg(long)]
    txn: bool,
    /// Puts in each revision, with --txn
    #[arg(long, default_value_t = 1)]
    txn_ops: usize,
    /// Refused: only Go programs write this profile; use perf
    #[arg(long, value_name = "FILE")]
    cpuprofile: Option<PathBuf>,
    /// Refused: only Go programs write this profile
    #[arg(long, value_name = "FILE")]
    memprofile: Option<PathBuf>,
}

impl MvccArgs {
    pub(crate) async fn run(&self, load: &Load) -> anyhow::Result<Report> {
        let Verb::Put(put) = &self.verb;
        ensure!(
            put.cpuprofile.is_none() && put.memprofile.is_none(),
            "--cpuprofile and --memprofile need Go's runtime: run this command under `perf record` instead"
        );
        ensure!(put.key_size > 0, "--key-size must be above zero");
        check_sizes(put.key_size, put.value_size)?;
        check("--txn-ops", put.txn_ops, TXN_OPS_MAX)?;
        let mut interrupts = Signals::listen()?;
        let directory = tempfile::TempDir::with_prefix_in("mvcc-bench-", ".")
            .context("cannot create the store")?;
        let mut store = ScratchStore::create(directory.path())?;

        let mut tally = Tally::default();
        let started = Instant::now();
        let cpu = own_cpu();
        let interrupted = tokio::select! {
            written = self.write(put, load, &mut store, &mut tally) => written.map(|()| false)?,
            () = interrupts.wait() => true,
        };
        let elapsed = started.elapsed();
        let mut report = Report {
            operation: "mvcc-put".to_owned(),
            endpoints: vec!["this process".to_owned()],
            clients: 1,
            figures: tally.figures(elapsed),
            detail: tally.detail(elapsed),
            interrupted,
            ..Report::default()
        };
        report.set_usage(ResourceUse {
            generator: own_cpu().saturating_sub(cpu),
            ..ResourceUse::default()
        });
        Ok(report)
    }

    async fn write(
        &self,
        put: &MvccPutArgs,
        load: &Load,
        store: &mut ScratchStore,
        tally: &mut Tally,
    ) -> anyhow::Result<()> {
        let ops = if put.txn { put.txn_ops } else { 1 };
        let mut seeds = (0..u64::MAX).map(|step| draw(load.seed, step));
        let started = Instant::now();
        let mut unflushed = 0;
        let mut flushed_at = started;
        for _ in 0..load.pace.total.unwrap_or(u64::MAX) {
            let pair = |seed: u64| {
                (
                    random_value(put.key_size, seed),
                    random_value(put.value_size, !seed),
                )
            };
            let pairs: Vec<_> = seeds.by_ref().take(ops).map(pair).collect();
            let begun = Instant::now();
            store.put(&pairs)?;
            unflushed += ops;
            if unflushed >= self.batch_limit
                || flushed_at.elapsed() >= Duration::from_millis(self.batch_interval)
            {
                store.flush()?;
                unflushed = 0;
                flushed_at = Instant::now();
            }
            let latency = begun.elapsed() / ops as u32;
            (0..ops).for_each(|_| tally.add_at(begun, latency, Ok(())));
            if load
                .pace
                .duration
                .is_some_and(|duration| started.elapsed() >= duration)
            {
                break;
            }
            // Lets the runtime notice an interrupt.
            tokio::task::coop::consume_budget().await;
        }
        Ok(())
    }
}
