//! The arguments of `txn`, `txn-mixed` and `stm`.

use clap::ValueEnum;

use crate::cmd::bench::loads::{
    options::{Consistency, KeyArgs, SizeArgs},
    place::PlaceArgs,
};

/// Put several keys in each transaction
#[derive(clap::Args, Clone, Debug)]
pub(crate) struct TxnArgs {
    /// Puts in each transaction; their keys follow each other in the key space
    #[arg(long, default_value_t = 1)]
    txn_ops: u64,
    #[command(flatten)]
    keys: KeyArgs,
    #[command(flatten)]
    sizes: SizeArgs,
    #[command(flatten)]
    pub place: PlaceArgs,
}

impl From<TxnArgs> for quorate_bench::TxnLoad {
    fn from(args: TxnArgs) -> Self {
        Self {
            txn_ops: args.txn_ops,
            keys: args.keys.into(),
            sizes: args.sizes.into(),
        }
    }
}

/// Mix transactions that read a range with transactions that put a key
#[derive(clap::Args, Clone, Debug)]
#[command(after_help = "Examples:\n  \
        quorate bench txn-mixed --rw-ratio 4 --key-space-size 1000 --clients 50")]
pub(crate) struct MixedArgs {
    /// Reads for each write
    #[arg(long, default_value_t = 1.0)]
    rw_ratio: f64,
    /// End of the range to read, after the prefix; without effect under the name benchmark, as in etcd
    #[arg(long, default_value = "", hide_default_value = true)]
    end_key: String,
    /// Read this many keys at most, 0 for all
    #[arg(long, default_value_t = 1000)]
    limit: i64,
    /// Read linearizable (l) or serializable (s)
    #[arg(long, value_enum, default_value = "l")]
    consistency: Consistency,
    /// Number of distinct keys
    #[arg(long, default_value_t = 1)]
    key_space_size: u64,
    #[command(flatten)]
    sizes: SizeArgs,
    #[command(flatten)]
    pub place: PlaceArgs,
}

impl From<MixedArgs> for quorate_bench::MixedLoad {
    fn from(args: MixedArgs) -> Self {
        Self {
            reads_per_write: args.rw_ratio,
            end_key: args.end_key,
            limit: args.limit,
            consistency: args.consistency.into(),
            key_space_size: args.key_space_size,
            sizes: args.sizes.into(),
        }
    }
}

/// Read and write keys in software transactions, which are repeated after a conflict
#[derive(clap::Args, Clone, Debug)]
#[command(after_help = "Examples:\n  quorate bench stm --keys 100 --keys-per-txn 4 --clients 20")]
pub(crate) struct StmArgs {
    /// Isolation of the transactions
    #[arg(long, value_enum, default_value = "r")]
    isolation: Isolation,
    /// Number of distinct keys
    #[arg(long, default_value_t = 1)]
    keys: usize,
    /// Keys that each transaction reads
    #[arg(long, default_value_t = 1)]
    keys_per_txn: usize,
    /// Percentage of those keys that it also writes, rounded down
    #[arg(long, default_value_t = 50, value_parser = clap::value_parser!(u32).range(0..=100))]
    txn_wr_percent: u32,
    /// Lock around each transaction
    #[arg(long, value_enum, default_value = "stm")]
    stm_locker: Locker,
    /// Size of each value in bytes
    #[arg(long, default_value_t = 8)]
    val_size: usize,
    #[command(flatten)]
    pub place: PlaceArgs,
}

impl From<StmArgs> for quorate_bench::StmLoad {
    fn from(args: StmArgs) -> Self {
        Self {
            isolation: args.isolation.into(),
            keys: args.keys,
            keys_per_txn: args.keys_per_txn,
            write_percent: args.txn_wr_percent,
            locker: args.stm_locker.into(),
            value_size: args.val_size,
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Isolation {
    /// Read committed: nothing is checked
    C,
    /// Repeatable reads: the keys that were read must be unchanged
    R,
    /// Serializable: also, all keys are read at one revision
    S,
    /// Serializable snapshot: also, the written keys must be unchanged
    Ss,
}

impl From<Isolation> for quorate_bench::Isolation {
    fn from(value: Isolation) -> Self {
        match value {
            Isolation::C => Self::ReadCommitted,
            Isolation::R => Self::RepeatableReads,
            Isolation::S => Self::Serializable,
            Isolation::Ss => Self::SerializableSnapshot,
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Locker {
    /// No lock
    Stm,
    /// A lock that the client builds from keys and watches
    LockClient,
    /// The server's lock service
    LockRpc,
}

impl From<Locker> for quorate_bench::Locker {
    fn from(value: Locker) -> Self {
        match value {
            Locker::Stm => Self::None,
            Locker::LockClient => Self::Client,
            Locker::LockRpc => Self::Service,
        }
    }
}
