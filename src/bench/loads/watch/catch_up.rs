//! `watch-get`: measures reads while many watchers catch up from a past revision.

use std::{cell::Cell, time::Instant};

use anyhow::Context;
use bytes::Bytes;
use futures_util::{TryStreamExt, stream::FuturesUnordered};
use quorate_proto::etcdserverpb::{PutRequest, PutResponse, RangeRequest, WatchCreateRequest};

use crate::{
    connection::{
        failure::Failure, framing::frame, method, pool::Pool, requests, watch_stream::WatchStream,
    },
    driver::interrupt,
    loads::watch::limits::STREAMS_MAX,
    measure::{tally::Run, usage::Meter},
    report::round::Report,
    settings::{limits::check_count, run::Settings},
};

const WATCHED_KEY: &str = "watchkey";
/// Upper limit of watchers and of events, which catches typing errors.
const COUNT_MAX: usize = 100_000_000;

/// Gets a key repeatedly while watchers catch up with past events.
#[derive(Clone, Debug)]
pub struct WatchGetLoad {
    /// Watchers on all streams together.
    pub watchers: usize,
    /// Watch streams, spread over the connections.
    pub streams: usize,
    /// Past events for each watcher.
    pub events: usize,
}

impl WatchGetLoad {
    /// Measures the latency of serializable reads while watchers catch up on past events.
    pub(crate) async fn run(&self, pool: &Pool, settings: &Settings) -> anyhow::Result<Report> {
        check_count("--watchers", self.watchers, COUNT_MAX)?;
        check_count("--streams", self.streams, STREAMS_MAX)?;
        check_count("--events", self.events, COUNT_MAX)?;
        let key = settings.place.key(WATCHED_KEY);
        let first = self
            .write_events(pool, &key)
            .await
            .context("cannot write the events")?;
        // With a separate connection, the reads do not queue behind events.
        let mut reader = Pool::open(&[pool.endpoints()[0].clone()], 1, settings)
            .await?
            .method_client(0, method::RANGE);
        let request = frame(&RangeRequest {
            serializable: true,
            ..requests::one_key(settings.place.key("abc"))
        });

        let meter = Meter::start(pool, settings).await?;
        let mut run = Run::default();
        let started = Instant::now();
        let is_done = Cell::new(false);
        let watch = async {
            let streams: FuturesUnordered<_> = (0..self.streams)
                .map(|n| self.catch_up(pool, n, &key, first))
                .collect();
            let interrupted = tokio::select! {
                outcome = streams.try_collect::<()>() => outcome.map(|()| false),
                Ok(()) = interrupt::next() => Ok(true),
            };
            is_done.set(true);
            interrupted
        };
        let read = async {
            while !is_done.get() && run.tally.lost().is_none() {
                let sent = Instant::now();
                let outcome = reader.call(request.clone()).await;
                run.tally.add_since(sent, outcome);
            }
        };
        let ((), interrupted) = tokio::join!(read, watch);
        run.interrupted = interrupted.context("the watchers did not catch up")?;
        run.elapsed = started.elapsed();
        Ok(Report {
            clients: 1,
            rate: None,
            unsent: None,
            ..Report::new("watch-get", pool, settings, &run, meter.used().await?)
        })
    }

    /// Writes the past events. Returns the revision of the first one.
    async fn write_events(&self, pool: &Pool, key: &Bytes) -> Result<i64, Failure> {
        let mut first = i64::MAX;
        for event in 0..self.events {
            let put = PutRequest {
                key: key.clone(),
                value: event.to_string().into(),
                ..PutRequest::default()
            };
            let response: PutResponse = pool.call(0, method::PUT, &put).await?;
            first = first.min(requests::revision(&response.header));
        }
        Ok(first)
    }

    /// Creates the share of the watchers of stream `n`, and waits for all their past events.
    async fn catch_up(
        &self,
        pool: &Pool,
        n: usize,
        key: &Bytes,
        start_revision: i64,
    ) -> Result<(), Failure> {
        let watchers = (n..self.watchers).step_by(self.streams).count();
        let mut stream = WatchStream::open(pool, n).await?;
        for _ in 0..watchers {
            stream
                .create(WatchCreateRequest {
                    key: key.clone(),
                    start_revision,
                    ..Default::default()
                })
                .await?;
        }
        stream.receive_events((watchers * self.events) as u64).await
    }
}
