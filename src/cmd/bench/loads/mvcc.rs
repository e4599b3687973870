//! The arguments of `mvcc put`.

use std::{path::PathBuf, time::Duration};

use anyhow::ensure;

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
    /// Returns the load. Refuses the flags that only a Go program can follow.
    pub(crate) fn into_load(self) -> anyhow::Result<quorate_bench::MvccLoad> {
        let Verb::Put(put) = self.verb;
        ensure!(
            put.cpuprofile.is_none() && put.memprofile.is_none(),
            "--cpuprofile and --memprofile need Go's runtime: run this command under `perf \
             record` instead"
        );
        Ok(quorate_bench::MvccLoad {
            batch_interval: Duration::from_millis(self.batch_interval),
            batch_limit: self.batch_limit,
            key_size: put.key_size,
            value_size: put.value_size,
            txn: put.txn,
            txn_ops: put.txn_ops,
        })
    }
}
