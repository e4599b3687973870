//! The arguments of `watch`, `watch-get` and `watch-latency`.

use crate::cmd::bench::loads::place::PlaceArgs;

/// Put to watched keys and count the received events
#[derive(clap::Args, Clone, Debug)]
pub(crate) struct WatchArgs {
    /// Watch streams, spread over the connections
    #[arg(long, default_value_t = 10)]
    streams: usize,
    /// Watchers on each stream
    #[arg(long, visible_alias = "watch-per-stream", default_value_t = 100)]
    watchers_per_stream: usize,
    /// Number of keys to watch
    #[arg(long, visible_alias = "watched-key-total", default_value_t = 1)]
    watched_keys: usize,
    /// Draw the watched keys from this many keys; by default they all differ (1 under the name
    /// benchmark)
    #[arg(long)]
    key_space_size: Option<u64>,
    /// Draw the watched keys in sequence, not at random
    #[arg(long)]
    sequential_keys: bool,
    /// Number of puts to the watched keys; an alternative to --total or --duration
    #[arg(long, visible_alias = "put-total")]
    puts: Option<u64>,
    /// Puts per second; an alternative to --rate
    #[arg(long)]
    put_rate: Option<f64>,
    /// Size of each key in bytes
    #[arg(long, default_value_t = 32)]
    key_size: usize,
    /// Size of each value in bytes, 8 or more
    #[arg(long, default_value_t = 8)]
    val_size: usize,
    #[command(flatten)]
    pub place: PlaceArgs,
}

impl From<WatchArgs> for quorate_bench::WatchLoad {
    fn from(args: WatchArgs) -> Self {
        Self {
            streams: args.streams,
            watchers_per_stream: args.watchers_per_stream,
            watched_keys: args.watched_keys,
            key_space_size: args.key_space_size,
            sequential_keys: args.sequential_keys,
            puts: args.puts,
            put_rate: args.put_rate,
            key_size: args.key_size,
            value_size: args.val_size,
        }
    }
}

/// Get a key repeatedly while watchers catch up with past events
#[derive(clap::Args, Clone, Debug)]
#[command(after_help = "Examples:\n  quorate bench watch-get --watchers 5000 --streams 10")]
pub(crate) struct WatchGetArgs {
    /// Watchers on all streams together
    #[arg(long, default_value_t = 10_000)]
    watchers: usize,
    /// Watch streams, spread over the connections
    #[arg(long, default_value_t = 1)]
    streams: usize,
    /// Past events for each watcher
    #[arg(long, default_value_t = 8)]
    events: usize,
    #[command(flatten)]
    pub place: PlaceArgs,
}

impl From<WatchGetArgs> for quorate_bench::WatchGetLoad {
    fn from(args: WatchGetArgs) -> Self {
        Self {
            watchers: args.watchers,
            streams: args.streams,
            events: args.events,
        }
    }
}

/// Measure the time from the response of a put to its events
#[derive(clap::Args, Clone, Debug)]
#[command(after_help = "Examples:\n  quorate bench watch-latency --put-rate 500 --prevkv")]
pub(crate) struct LatencyArgs {
    /// Watch streams, spread over the connections
    #[arg(long, default_value_t = 10)]
    streams: usize,
    /// Watchers on each stream
    #[arg(long, default_value_t = 10)]
    watchers_per_stream: usize,
    /// Number of puts; an alternative to --total or --duration
    #[arg(long)]
    put_total: Option<u64>,
    /// Puts per second, by default 100; an alternative to --rate
    #[arg(long)]
    put_rate: Option<f64>,
    /// Size of the key in bytes
    #[arg(long, default_value_t = 32)]
    key_size: usize,
    /// Size of each value in bytes
    #[arg(long, default_value_t = 32)]
    val_size: usize,
    /// Ask for the previous value in each event
    #[arg(long)]
    prevkv: bool,
    #[command(flatten)]
    pub place: PlaceArgs,
}

impl From<LatencyArgs> for quorate_bench::WatchLatencyLoad {
    fn from(args: LatencyArgs) -> Self {
        Self {
            streams: args.streams,
            watchers_per_stream: args.watchers_per_stream,
            put_total: args.put_total,
            put_rate: args.put_rate,
            key_size: args.key_size,
            value_size: args.val_size,
            prev_kv: args.prevkv,
        }
    }
}
