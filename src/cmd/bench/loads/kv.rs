//! The arguments of `put`, `load` and `range`.

use clap::ArgAction;
use quorate_bench::{Place, Usage};

use crate::cmd::bench::loads::{
    options::{CompactArgs, Consistency, KeyArgs, SizeArgs},
    place::{PREFIX_DEFAULT, PlaceArgs},
};

/// Put one key in each request
#[derive(clap::Args, Clone, Debug)]
pub(crate) struct PutArgs {
    #[command(flatten)]
    keys: KeyArgs,
    #[command(flatten)]
    sizes: SizeArgs,
    #[command(flatten)]
    compaction: CompactArgs,
    /// Afterwards measure how long the first endpoint takes to hash its keys
    #[arg(long)]
    check_hashkv: bool,
    #[command(flatten)]
    pub place: PlaceArgs,
}

impl From<PutArgs> for quorate_bench::PutLoad {
    fn from(args: PutArgs) -> Self {
        Self {
            keys: args.keys.into(),
            sizes: args.sizes.into(),
            compaction: args.compaction.into(),
            check_hashkv: args.check_hashkv,
        }
    }
}

/// Fill the store: put each of --total different keys once, in random order
///
/// The keys stay, as with --keep, so that `bench range` can read them.
#[derive(clap::Args, Clone, Debug)]
pub(crate) struct LoadArgs {
    #[command(flatten)]
    sizes: SizeArgs,
    #[command(flatten)]
    pub place: PlaceArgs,
}

impl From<LoadArgs> for quorate_bench::FillLoad {
    fn from(args: LoadArgs) -> Self {
        Self {
            sizes: args.sizes.into(),
        }
    }
}

/// Get one range in each request, or without KEY one key of the key space
#[derive(clap::Args, Clone, Debug)]
pub(crate) struct RangeArgs {
    /// First key of the range; without it, each request gets a key of the key space
    key: Option<String>,
    /// End of the range (exclusive); without it, only KEY is read
    end: Option<String>,
    /// Read linearizable (l) or serializable (s)
    #[arg(long, value_enum, default_value = "l")]
    consistency: Consistency,
    /// Get this many keys at most, 0 for all
    #[arg(long, default_value_t = 0)]
    limit: i64,
    /// Get the number of keys only
    #[arg(
        long,
        action = ArgAction::Set,
        num_args = 0..=1,
        require_equals = true,
        default_value = "false",
        default_missing_value = "true"
    )]
    count_only: bool,
    /// Get keys without their values
    #[arg(
        long,
        action = ArgAction::Set,
        num_args = 0..=1,
        require_equals = true,
        default_value = "false",
        default_missing_value = "true"
    )]
    keys_only: bool,
    /// Get all keys that begin with KEY
    #[arg(long)]
    prefix: bool,
    /// Get the range in pages of 10000 keys, all at the same revision
    #[arg(long)]
    paginate: bool,
    /// Get the range as a stream (etcd 3.7 and later)
    #[arg(long)]
    stream: bool,
    /// Prefix of the key space, as given to `load`; empty for none
    #[arg(long, value_name = "PREFIX", default_value = PREFIX_DEFAULT, conflicts_with_all = ["key", "prefix"])]
    key_space_prefix: String,
    /// Size of each key of the key space in bytes
    #[arg(long, default_value_t = 8)]
    key_size: usize,
    #[command(flatten)]
    keys: KeyArgs,
}

impl RangeArgs {
    /// Returns the place of the key space.
    pub(super) fn place(&self) -> Place {
        Place {
            prefix: self.key_space_prefix.clone(),
            usage: Usage::Shared,
        }
    }
}

impl From<RangeArgs> for quorate_bench::RangeLoad {
    fn from(args: RangeArgs) -> Self {
        Self {
            key: args.key,
            end: args.end,
            consistency: args.consistency.into(),
            limit: args.limit,
            count_only: args.count_only,
            keys_only: args.keys_only,
            prefix: args.prefix,
            paginate: args.paginate,
            stream: args.stream,
            key_size: args.key_size,
            keys: args.keys.into(),
        }
    }
}
