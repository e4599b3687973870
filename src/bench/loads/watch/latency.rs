//! `watch-latency`: one client puts to one key. An event's latency counts from the put's response.

use anyhow::Context;
use quorate_proto::etcdserverpb::{PutRequest, PutResponse, WatchCreateRequest};

use crate::{
    connection::{failure::Failure, method, pool::Pool, requests, watch_stream::WatchStream},
    data::random::random_value,
    driver::clients::drive_steps,
    loads::watch::limits::{STREAMS_MAX, WATCHERS_PER_STREAM_MAX},
    measure::{event_delays::Delays, usage::Meter},
    report::round::Report,
    settings::{
        limits::{check_count, check_rate, check_sizes},
        run::Settings,
    },
};

const RATE_DEFAULT: f64 = 100.0;

/// Measures the time from the response of a put to its events.
#[derive(Clone, Debug)]
pub struct WatchLatencyLoad {
    /// Watch streams, spread over the connections.
    pub streams: usize,
    /// Watchers on each stream.
    pub watchers_per_stream: usize,
    /// Number of puts; replaces the total of the run's pace.
    pub put_total: Option<u64>,
    /// Puts per second, by default 100; replaces the rate of the run's pace.
    pub put_rate: Option<f64>,
    /// Size of the key in bytes.
    pub key_size: usize,
    /// Size of each value in bytes.
    pub value_size: usize,
    /// Ask for the previous value in each event.
    pub prev_kv: bool,
}

impl WatchLatencyLoad {
    /// Applies this operation's own flags for total and rate to the load.
    pub(crate) fn adjust(&self, settings: &mut Settings) -> anyhow::Result<()> {
        let rate = self.put_rate.or(settings.pace.rate).unwrap_or(RATE_DEFAULT);
        check_rate("--put-rate", rate)?;
        settings.pace.rate = (rate > 0.0).then_some(rate);
        settings.pace.total = self.put_total.or(settings.pace.total);
        settings.clients = 1;
        Ok(())
    }

    pub(crate) async fn run(&self, pool: &Pool, settings: &Settings) -> anyhow::Result<Report> {
        check_sizes(self.key_size, self.value_size)?;
        check_count("--streams", self.streams, STREAMS_MAX)?;
        check_count(
            "--watchers-per-stream",
            self.watchers_per_stream,
            WATCHERS_PER_STREAM_MAX,
        )?;
        let name = settings.key_space(1, self.key_size)?.key(0);
        let key = settings.place.key(name);
        let mut streams = Vec::new();
        for n in 0..self.streams {
            let mut stream = WatchStream::open(pool, n).await?;
            for _ in 0..self.watchers_per_stream {
                let create = WatchCreateRequest {
                    key: key.clone(),
                    prev_kv: self.prev_kv,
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
            value: random_value(self.value_size, settings.seed),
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
        let meter = Meter::start(pool, settings).await?;
        let puts = async {
            drive_steps(settings.pace, settings.clients, &settings.title, &|_, _| {
                Box::pin(put())
            })
            .await
        };
        let (puts, events) = delays
            .during(streams, settings.timeout, Box::pin(puts))
            .await?;
        Ok(Report::of_events(
            "watch-latency",
            pool,
            settings,
            puts,
            events,
            meter.used().await?,
        ))
    }
}
