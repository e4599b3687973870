//! `watch-latency`: one client puts to one key. An event's latency counts from the put's response.

use anyhow::Context;
use quorate_proto::etcdserverpb::{PutRequest, PutResponse, WatchCreateRequest};

use super::{
    driver::drive_steps,
    events::{Delays, WatchStream},
    failure::Failure,
    flags::{Load, check, check_rate, check_sizes},
    keys::random_value,
    method,
    pool::Pool,
    report::Report,
    requests,
    usage::Meter,
    watch::{STREAMS_MAX, WATCHERS_PER_STREAM_MAX},
};

const RATE_DEFAULT: f64 = 100.0;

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
}

impl LatencyArgs {
    /// Applies this operation's own flags for total and rate to the load.
    pub(crate) fn adjust(&self, load: &mut Load) -> anyhow::Result<()> {
        let rate = self.put_rate.or(load.pace.rate).unwrap_or(RATE_DEFAULT);
        check_rate("--put-rate", rate)?;
        load.pace.rate = (rate > 0.0).then_some(rate);
        load.pace.total = self.put_total.or(load.pace.total);
        load.clients = 1;
        Ok(())
    }

    pub(crate) async fn run(&self, pool: &Pool, load: &Load) -> anyhow::Result<Report> {
        check_sizes(self.key_size, self.val_size)?;
        check("--streams", self.streams, STREAMS_MAX)?;
        check(
            "--watchers-per-stream",
            self.watchers_per_stream,
            WATCHERS_PER_STREAM_MAX,
        )?;
        let key = load.key_space(1, self.key_size)?.key(0);
        let mut streams = Vec::new();
        for n in 0..self.streams {
            let mut stream = WatchStream::open(pool, n).await?;
            for _ in 0..self.watchers_per_stream {
                let create = WatchCreateRequest {
                    key: key.clone(),
                    prev_kv: self.prevkv,
                    ..Default::default()
                };
                stream
                    .create(create)
                    .await
                    .context("cannot create the watchers")?;
            }
            streams.push(stream);
        }
        let request = PutRequest {
            key,
            value: random_value(self.val_size, load.seed),
            ..PutRequest::default()
        };
        let delays = Delays::default();
        let put = &async || {
            let response: PutResponse = pool.call(0, method::PUT, &request).await?;
            delays.expect(
                requests::revision(&response.header),
                self.streams * self.watchers_per_stream,
            );
            Ok::<_, Failure>(())
        };
        let meter = Meter::start(pool, load).await?;
        let puts = async {
            drive_steps(load.pace, load.clients, &load.progress, &|_, _| {
                Box::pin(put())
            })
            .await
        };
        let (puts, events) = delays.during(streams, load.timeout, Box::pin(puts)).await?;
        Ok(Report::of_events(
            "watch-latency",
            pool,
            load,
            puts,
            events,
            meter.used().await?,
        ))
    }
}
