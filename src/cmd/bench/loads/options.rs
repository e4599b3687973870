//! Arguments that several loads share.

use std::time::Duration;

use clap::{ArgAction, ValueEnum};

use crate::cmd::bench::flags::parse_duration;

/// Sizes of keys and values.
#[derive(clap::Args, Clone, Debug)]
pub(crate) struct SizeArgs {
    /// Size of each key in bytes
    #[arg(long, default_value_t = 8)]
    pub key_size: usize,
    /// Size of each value in bytes
    #[arg(long, default_value_t = 8)]
    pub val_size: usize,
}

impl From<SizeArgs> for quorate_bench::Sizes {
    fn from(args: SizeArgs) -> Self {
        Self {
            key_size: args.key_size,
            value_size: args.val_size,
        }
    }
}

/// Which keys are used.
#[derive(clap::Args, Clone, Debug)]
pub(crate) struct KeyArgs {
    /// Number of distinct keys
    #[arg(long, default_value_t = 1)]
    pub key_space_size: u64,
    /// Use the keys in sequence, not at random
    #[arg(
        long,
        action = ArgAction::Set,
        num_args = 0..=1,
        require_equals = true,
        default_value = "false",
        default_missing_value = "true"
    )]
    pub sequential_keys: bool,
}

impl From<KeyArgs> for quorate_bench::KeyChoice {
    fn from(args: KeyArgs) -> Self {
        Self {
            key_space_size: args.key_space_size,
            sequential_keys: args.sequential_keys,
        }
    }
}

/// Whether a read must see every write that was acknowledged before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Consistency {
    /// Linearizable: a read sees all acknowledged writes
    L,
    /// Serializable: the member answers from its local data, which may be stale
    S,
}

impl From<Consistency> for quorate_bench::Consistency {
    fn from(value: Consistency) -> Self {
        match value {
            Consistency::L => Self::Linearizable,
            Consistency::S => Self::Serializable,
        }
    }
}

#[derive(clap::Args, Clone, Debug)]
pub(crate) struct CompactArgs {
    /// Compact the history of the whole store at this interval; 0 means never
    #[arg(long, value_parser = parse_duration, default_value = "0", value_name = "DURATION")]
    compact_interval: Duration,
    /// Revisions that a compaction keeps
    #[arg(long, default_value_t = 1000, value_name = "REVISIONS")]
    compact_index_delta: u32,
}

impl From<CompactArgs> for quorate_bench::Compaction {
    fn from(args: CompactArgs) -> Self {
        Self {
            interval: args.compact_interval,
            kept_revisions: args.compact_index_delta,
        }
    }
}
