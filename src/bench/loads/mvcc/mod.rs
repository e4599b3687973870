//! `mvcc put`: measures Quorate's storage engine in this process, without a server.

mod scratch_store;

use std::time::{Duration, Instant};

use anyhow::{Context, ensure};

use crate::{
    data::random::{draw, random_value},
    driver::interrupt,
    loads::mvcc::scratch_store::ScratchStore,
    measure::{
        tally::Tally,
        usage::{ResourceUse, own_cpu},
    },
    report::round::Report,
    settings::{
        limits::{check_count, check_sizes},
        run::Settings,
    },
};

/// Upper limit that catches typing errors.
const TXN_OPS_MAX: usize = 100_000;

/// Puts random keys into a store in a temporary directory below the current one.
#[derive(Clone, Debug)]
pub struct MvccLoad {
    /// Longest time between two commits to disk.
    pub batch_interval: Duration,
    /// Number of puts after which they are committed to disk.
    pub batch_limit: usize,
    /// Size of each key in bytes, at least 1.
    pub key_size: usize,
    /// Size of each value in bytes.
    pub value_size: usize,
    /// Whether a revision has `txn_ops` puts instead of one.
    pub txn: bool,
    /// Puts in each revision, from 1 to 100,000.
    pub txn_ops: usize,
}

impl MvccLoad {
    pub(crate) async fn run(&self, settings: &Settings) -> anyhow::Result<Report> {
        ensure!(self.key_size > 0, "--key-size must be above zero");
        check_sizes(self.key_size, self.value_size)?;
        check_count("--txn-ops", self.txn_ops, TXN_OPS_MAX)?;
        let interrupt = interrupt::listen()?;
        let directory = tempfile::TempDir::with_prefix_in("mvcc-bench-", ".")
            .context("cannot create the store")?;
        let mut store = ScratchStore::create(directory.path())?;

        let mut tally = Tally::default();
        let started = Instant::now();
        let cpu = own_cpu();
        let interrupted = tokio::select! {
            written = self.write(settings, &mut store, &mut tally) => {
                written?;
                false
            }
            () = interrupt => true,
        };
        let elapsed = started.elapsed();
        let mut report = Report {
            operation: "mvcc-put".to_owned(),
            endpoints: vec!["this process".to_owned()],
            clients: 1,
            figures: tally.figures(elapsed),
            distribution: tally.distribution(elapsed),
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

        settings: &Settings,
        store: &mut ScratchStore,
        tally: &mut Tally,
    ) -> anyhow::Result<()> {
        let ops = if self.txn { self.txn_ops } else { 1 };
        let mut seeds = (0..u64::MAX).map(|step| draw(settings.seed, step));
        let started = Instant::now();
        let mut unflushed = 0;
        let mut flushed_at = started;
        for _ in 0..settings.pace.total.unwrap_or(u64::MAX) {
            let pair = |seed: u64| {
                (
                    random_value(self.key_size, seed),
                    random_value(self.value_size, !seed),
                )
            };
            let pairs: Vec<_> = seeds.by_ref().take(ops).map(pair).collect();
            let begun = Instant::now();
            store.put(&pairs)?;
            unflushed += ops;
            if unflushed >= self.batch_limit || flushed_at.elapsed() >= self.batch_interval {
                store.flush()?;
                unflushed = 0;
                flushed_at = Instant::now();
            }
            let latency = begun.elapsed() / ops as u32;
            // The results count single puts, also in transactions.
            for _ in 0..ops {
                tally.add_at(begun, latency, Ok(()));
            }
            if settings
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
