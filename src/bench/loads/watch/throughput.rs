//! `watch`: measures how fast events reach many watchers.
//!
//! 1. All watchers are created. Each stream creates its own, one after another.
//! 2. Clients put to the watched keys, and every stream counts the events that arrive.
//!
//! Each value begins with the time at which its put was due. The latency of an event runs from then
//! to its arrival. Only these bytes of an event are read, because decoding all of it would cost the
//! generator more than sending it costs the server.

use std::{
    cell::{Cell, RefCell},
    collections::HashMap,
    pin::pin,
    time::{Duration, Instant},
};

use anyhow::{Context, bail};
use bytes::Bytes;
use futures_util::stream::{FuturesUnordered, StreamExt};
use prost::Message;
use quorate_proto::etcdserverpb::{
    PutRequest, WatchCreateRequest, WatchRequest, WatchResponse, watch_request::RequestUnion,
};

use crate::{
    connection::{
        failure::Failure,
        framing::frame,
        method,
        pool::Pool,
        streams::{Incoming, Outgoing},
        template::Template,
        watch_stream::why_canceled,
    },
    data::{
        keys::{KeySpace, Order},
        random::random_value,
    },
    driver::{
        clients::{Operation, drive},
        schedule::Ticket,
    },
    loads::watch::{
        limits::{STREAMS_MAX, WATCHERS_PER_STREAM_MAX},
        scan::{MessageKind, scan},
    },
    measure::{
        tally::{Run, Tally},
        usage::Meter,
    },
    report::round::{Part, Report},
    settings::{
        limits::{check_count, check_rate, check_sizes},
        run::Settings,
    },
};

/// Size of the timestamp at the start of each value, in nanoseconds since the start of the run.
const STAMP_BYTES: usize = 8;

/// Puts to watched keys and counts the received events.
#[derive(Clone, Debug)]
pub struct WatchLoad {
    /// Watch streams, spread over the connections.
    pub streams: usize,
    /// Watchers on each stream.
    pub watchers_per_stream: usize,
    /// Number of keys to watch.
    pub watched_keys: usize,
    /// Draw the watched keys from this many keys; by default they all differ (1 under the name
    /// benchmark).
    pub key_space_size: Option<u64>,
    /// Draw the watched keys in sequence, not at random.
    pub sequential_keys: bool,
    /// Number of puts to the watched keys; replaces the total of the run's pace.
    pub puts: Option<u64>,
    /// Puts per second; replaces the rate of the run's pace.
    pub put_rate: Option<f64>,
    /// Size of each key in bytes.
    pub key_size: usize,
    /// Size of each value in bytes, 8 or more.
    pub value_size: usize,
}

const WATCHED_KEYS_MAX: usize = 100_000_000;

/// How often the run checks, at its end, whether the last events have arrived.
const LAST_EVENTS_POLL: Duration = Duration::from_millis(1);

impl WatchLoad {
    /// Applies this operation's own flags for total and rate to the load.
    pub(crate) fn adjust(&self, settings: &mut Settings) -> anyhow::Result<()> {
        settings.pace.total = self.puts.or(settings.pace.total);
        if let Some(rate) = self.put_rate {
            check_rate("--put-rate", rate)?;
            settings.pace.rate = Some(rate).filter(|&rate| rate > 0.0);
        }
        Ok(())
    }

    pub(crate) async fn run(&self, pool: &Pool, settings: &Settings) -> anyhow::Result<Report> {
        check_sizes(self.key_size, self.value_size)?;
        let watched = &self.watched(settings)?;
        check_count("--streams", self.streams, STREAMS_MAX)?;
        check_count(
            "--watchers-per-stream",
            self.watchers_per_stream,
            WATCHERS_PER_STREAM_MAX,
        )?;
        if self.value_size < STAMP_BYTES {
            bail!(
                "--val-size {} is too small for the timestamp of a put: give {STAMP_BYTES} or \
                 more",
                self.value_size
            );
        }

        let creation = RefCell::new(Tally::default());
        let begun = Instant::now();
        let mut streams = Vec::with_capacity(self.streams);
        for n in 0..self.streams {
            let (outgoing, incoming) = pool.method_client(n, method::WATCH).open().await?;
            streams.push(Stream { outgoing, incoming });
        }
        let mut creating: FuturesUnordered<_> = streams
            .iter_mut()
            .enumerate()
            .map(|(n, stream)| self.create(n, stream, watched, settings, &creation))
            .collect();
        while let Some(created) = creating.next().await {
            created.context("cannot create the watchers")?;
        }
        drop(creating);
        let creation = Part::new("Watcher creation", &creation.into_inner(), begun.elapsed());

        let meter = Meter::start(pool, settings).await?;
        let (puts, events) = self
            .put_and_count(pool, settings, watched, &mut streams)
            .await?;
        let mut report =
            Report::of_events("watch", pool, settings, puts, events, meter.used().await?);
        report.parts.insert(0, creation);
        Ok(report)
    }

    /// Chooses the keys to watch.
    fn watched(&self, settings: &Settings) -> anyhow::Result<Watched> {
        check_count("--watched-keys", self.watched_keys, WATCHED_KEYS_MAX)?;
        let size = match self.key_space_size {
            None if settings.as_benchmark => Some(1),
            given => given,
        };
        let space = settings.key_space(size.unwrap_or(self.watched_keys as u64), self.key_size)?;
        let mut order = if self.sequential_keys || size.is_none() {
            Order::Sequential
        } else {
            Order::random(settings.seed)
        };
        Ok(Watched {
            space,
            numbers: (0..self.watched_keys as u64)
                .map(|step| order.number(step, space))
                .collect(),
        })
    }

    /// Creates the watchers of stream number `n`, one after another.
    async fn create(
        &self,
        n: usize,
        stream: &mut Stream,
        watched: &Watched,
        settings: &Settings,
        tally: &RefCell<Tally>,
    ) -> Result<(), Failure> {
        for watcher in 0..self.watchers_per_stream {
            let number = watched.number(n * self.watchers_per_stream + watcher);
            let create = WatchCreateRequest {
                key: settings.place.key(watched.space.key(number)),
                ..WatchCreateRequest::default()
            };
            let begun = Instant::now();
            stream.outgoing.send(frame(&WatchRequest {
                request_union: Some(RequestUnion::CreateRequest(create)),
            }))?;
            stream.wait_until_created(settings.timeout).await?;
            tally.borrow_mut().add_since(begun, Ok(()));
        }
        Ok(())
    }

    /// Sends the puts while all streams count events. Returns when all expected events have
    /// arrived, or none has for the duration of the request timeout.
    async fn put_and_count(
        &self,
        pool: &Pool,
        settings: &Settings,
        watched: &Watched,
        streams: &mut [Stream],
    ) -> anyhow::Result<(Run, Run)> {
        let base = Instant::now();
        let puts = RefCell::new(WatchedPuts::new(self, watched, settings, base));
        let tally = RefCell::new(Tally::default());
        let last_event = Cell::new(base);
        let mut counting: FuturesUnordered<_> = streams
            .iter_mut()
            .map(|stream| stream.count(base, &tally, &last_event))
            .collect();
        let all_ended = async {
            while let Some(failure) = counting.next().await {
                tally.borrow_mut().add_error(failure);
            }
        };
        let put_all = async {
            let run = drive(pool, settings, &puts).await?;
            let waiting_since = Instant::now();
            while tally.borrow().succeeded() < puts.borrow().expected
                && last_event.get().max(waiting_since).elapsed() < settings.timeout
            {
                tokio::time::sleep(LAST_EVENTS_POLL).await;
            }
            anyhow::Ok(run)
        };
        let run = {
            let mut put_all = pin!(put_all);
            tokio::select! {
                biased;
                run = &mut put_all => run?,
                // All streams have ended. The puts still finish, but their events will be missing.
                () = all_ended => match tokio::time::timeout(settings.timeout, put_all).await {
                    Ok(run) => run?,
                    Err(_) => Run::default(),
                },
            }
        };
        drop(counting);
        let mut tally = tally.into_inner();
        let missing = puts.borrow().expected.saturating_sub(tally.succeeded());
        tally.add_errors(Failure::Missing, missing);
        Ok((
            run,
            Run {
                tally,
                elapsed: last_event.get().duration_since(base),
                ..Run::default()
            },
        ))
    }
}

/// The watched keys. A key may occur several times.
struct Watched {
    space: KeySpace,
    numbers: Vec<u64>,
}

impl Watched {
    /// Returns the number of the key for watcher or put `n`.
    fn number(&self, n: usize) -> u64 {
        self.numbers[n % self.numbers.len()]
    }
}

/// One watch stream. The sending half must be kept: when a client closes it, the server ends the
/// stream.
struct Stream {
    outgoing: Outgoing,
    incoming: Incoming,
}

impl Stream {
    /// Waits until the server confirms a watcher.
    async fn wait_until_created(&mut self, limit: Duration) -> Result<(), Failure> {
        let mut created = false;
        while !created {
            let mut broken = None;
            let mut each = |message: Bytes| match scan(&message, |_| ()) {
                Ok(MessageKind::Created) => created = true,
                Ok(MessageKind::Events) => {}
                Ok(MessageKind::Canceled) => broken = Some(cancellation(&message)),
                Err(error) => broken = Some(Failure::Protocol(error.to_string())),
            };
            let received = tokio::time::timeout(limit, self.incoming.receive(&mut each)).await;
            received.map_err(|_| Failure::Timeout(limit))??;
            if let Some(failure) = broken {
                return Err(failure);
            }
        }
        Ok(())
    }

    /// Counts events until the stream ends, and returns the reason.
    async fn count(
        &mut self,
        base: Instant,
        tally: &RefCell<Tally>,
        last_event: &Cell<Instant>,
    ) -> Failure {
        loop {
            let mut broken = None;
            let mut each = |message: Bytes| {
                let now = Instant::now();
                let since_base = now.duration_since(base);
                let mut tally = tally.borrow_mut();
                let kind = scan(&message, |stamp| {
                    tally.add_at(
                        now,
                        since_base.saturating_sub(Duration::from_nanos(stamp)),
                        Ok(()),
                    );
                    last_event.set(now);
                });
                match kind {
                    Ok(MessageKind::Canceled) => broken = Some(cancellation(&message)),
                    Ok(MessageKind::Created | MessageKind::Events) => {}
                    Err(e) => broken = Some(Failure::Protocol(e.to_string())),
                }
            };
            if let Err(failure) = self.incoming.receive(&mut each).await {
                return failure;
            }
            if let Some(failure) = broken {
                return failure;
            }
        }
    }
}

/// Puts to the watched keys in turn, with the due time in each value.
struct WatchedPuts<'a> {
    watched: &'a Watched,
    /// Number of watchers by the number of their key.
    watchers: HashMap<u64, u64>,
    base: Instant,
    template: Template,
    stamp_at: usize,
    /// The key of each client's current put.
    in_flight: Vec<u64>,
    /// Number of events that the successful puts must cause.
    expected: u64,
}

impl<'a> WatchedPuts<'a> {
    fn new(args: &WatchLoad, watched: &'a Watched, settings: &Settings, base: Instant) -> Self {
        let space = watched.space;
        let mut watchers = HashMap::new();
        for watcher in 0..args.streams * args.watchers_per_stream {
            *watchers.entry(watched.number(watcher)).or_default() += 1;
        }
        let value = random_value(args.value_size, settings.seed);
        let put = |name: Bytes, value| PutRequest {
            key: settings.place.key(name),
            value,
            ..PutRequest::default()
        };
        let template = Template::new(args.key_size, |key| put(key, value.clone()));
        // This template only finds the position of the timestamp in the message.
        let stamps = Template::new(STAMP_BYTES, |stamp| {
            put(
                space.key(0),
                [&stamp[..], &value[STAMP_BYTES..]].concat().into(),
            )
        });
        WatchedPuts {
            watched,
            watchers,
            base,
            template,
            stamp_at: stamps.first_slot(),
            in_flight: vec![0; settings.clients],
            expected: 0,
        }
    }
}

impl Operation for WatchedPuts<'_> {
    fn path(&self) -> &'static str {
        method::PUT
    }

    fn message(&mut self, client: usize, ticket: &Ticket) -> Bytes {
        let number = self.watched.number(ticket.step as usize);
        self.in_flight[client] = number;
        let mut message = self
            .template
            .copy(|key| self.watched.space.write(number, key));
        let stamp = ticket
            .intended
            .saturating_duration_since(self.base)
            .as_nanos() as u64;
        message[self.stamp_at..self.stamp_at + STAMP_BYTES].copy_from_slice(&stamp.to_be_bytes());
        message.freeze()
    }

    fn finished(&mut self, client: usize, succeeded: bool) {
        if succeeded {
            self.expected += self.watchers.get(&self.in_flight[client]).unwrap_or(&0);
        }
    }
}

/// Returns the failure for an encoded response that ends a watcher.
fn cancellation(message: &[u8]) -> Failure {
    match WatchResponse::decode(message) {
        Ok(response) => why_canceled(&response),
        Err(error) => Failure::Protocol(error.to_string()),
    }
}
