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
use prost::{
    DecodeError,
    encoding::{DecodeContext, WireType, decode_key, decode_varint, skip_field},
};
use quorate_proto::etcdserverpb::{
    PutRequest, WatchCreateRequest, WatchRequest, watch_request::RequestUnion,
};

use super::{
    driver::{Operation, drive},
    failure::Failure,
    flags::{Load, check, check_rate, check_sizes},
    keys::{KeySpace, Order, Template, random_value},
    method,
    pace::Ticket,
    pool::Pool,
    report::{Part, Report},
    tally::{Run, Tally},
    usage::Meter,
    wire::{Incoming, Outgoing, frame},
};

/// Size of the timestamp at the start of each value, in nanoseconds since the start of the run.
const STAMP_BYTES: usize = 8;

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
}

const WATCHED_KEYS_MAX: usize = 100_000_000;
pub(crate) const STREAMS_MAX: usize = 1_000_000;
pub(crate) const WATCHERS_PER_STREAM_MAX: usize = 1_000_000;
/// Number of puts if the flags do not set it.
pub(crate) const PUTS_DEFAULT: u64 = 1000;
/// How often the run checks, at its end, whether the last events have arrived.
const LAST_EVENTS_POLL: Duration = Duration::from_millis(1);

impl WatchArgs {
    /// Applies this operation's own flags for total and rate to the load.
    pub(crate) fn adjust(&self, load: &mut Load) -> anyhow::Result<()> {
        load.pace.total = self.puts.or(load.pace.total);
        if let Some(rate) = self.put_rate {
            check_rate("--put-rate", rate)?;
            load.pace.rate = Some(rate).filter(|&rate| rate > 0.0);
        }
        Ok(())
    }

    pub(crate) async fn run(&self, pool: &Pool, load: &Load) -> anyhow::Result<Report> {
        check_sizes(self.key_size, self.val_size)?;
        let watched = &self.watched(load)?;
        check("--streams", self.streams, STREAMS_MAX)?;
        check(
            "--watchers-per-stream",
            self.watchers_per_stream,
            WATCHERS_PER_STREAM_MAX,
        )?;
        if self.val_size < STAMP_BYTES {
            bail!(
                "--val-size {} is too small for the timestamp of a put: give {STAMP_BYTES} or more",
                self.val_size
            );
        }
        let creation = RefCell::new(Tally::default());
        let begun = Instant::now();
        let mut streams = Vec::with_capacity(self.streams);
        for n in 0..self.streams {
            let (outgoing, incoming) = pool.caller(n, method::WATCH).open().await?;
            streams.push(Stream { outgoing, incoming });
        }
        let mut creating: FuturesUnordered<_> = streams
            .iter_mut()
            .enumerate()
            .map(|(n, stream)| self.create(n, stream, watched, load, &creation))
            .collect();
        while let Some(created) = creating.next().await {
            created.context("cannot create the watchers")?;
        }
        drop(creating);
        let creation = Part::new("Watcher creation", &creation.into_inner(), begun.elapsed());

        let meter = Meter::start(pool, load).await?;
        let (puts, events) = self
            .put_and_count(pool, load, watched, &mut streams)
            .await?;
        let mut report = Report::of_events("watch", pool, load, puts, events, meter.used().await?);
        report.parts.insert(0, creation);
        Ok(report)
    }

    fn watched(&self, load: &Load) -> anyhow::Result<Watched> {
        check("--watched-keys", self.watched_keys, WATCHED_KEYS_MAX)?;
        let size = self.key_space_size.or(load.as_benchmark.then_some(1));
        let space = load.key_space(size.unwrap_or(self.watched_keys as u64), self.key_size)?;
        let mut order = if self.sequential_keys || size.is_none() {
            Order::Sequential
        } else {
            Order::random(load.seed)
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
        load: &Load,
        tally: &RefCell<Tally>,
    ) -> Result<(), Failure> {
        for watcher in 0..self.watchers_per_stream {
            let number = watched.number(n * self.watchers_per_stream + watcher);
            let create = WatchCreateRequest {
                key: watched.space.key(number),
                ..WatchCreateRequest::default()
            };
            let begun = Instant::now();
            stream.outgoing.send(frame(&WatchRequest {
                request_union: Some(RequestUnion::CreateRequest(create)),
            }))?;
            let mut created = false;
            while !created {
                let mut seen = Ok(());
                let mut each = |message: &[u8]| match scan(message, |_| ()) {
                    Ok(MessageKind::Canceled) => {
                        seen = Err(Failure::Protocol(
                            "the server cancelled a watcher".to_owned(),
                        ))
                    }
                    Ok(kind) => created |= kind == MessageKind::Created,
                    Err(e) => seen = Err(Failure::Protocol(e.to_string())),
                };
                let received =
                    tokio::time::timeout(load.timeout, stream.incoming.receive(&mut each)).await;
                received.map_err(|_| Failure::Timeout(load.timeout))??;
                seen?;
            }
            tally.borrow_mut().add_since(begun, Ok(()));
        }
        Ok(())
    }

    /// Sends the puts while all streams count events. Returns when all expected events have
    /// arrived, or none has for the duration of the request timeout.
    async fn put_and_count(
        &self,
        pool: &Pool,
        load: &Load,
        watched: &Watched,
        streams: &mut [Stream],
    ) -> anyhow::Result<(Run, Run)> {
        let base = Instant::now();
        let puts = RefCell::new(WatchedPuts::new(self, watched, load, base));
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
            let run = drive(pool, load, &puts).await?;
            let waiting_since = Instant::now();
            while tally.borrow().succeeded() < puts.borrow().expected
                && last_event.get().max(waiting_since).elapsed() < load.timeout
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
                () = all_ended => tokio::time::timeout(load.timeout, put_all).await.unwrap_or_else(|_| Ok(Run::default()))?,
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
    /// Counts events until the stream ends, and returns the reason.
    async fn count(
        &mut self,
        base: Instant,
        tally: &RefCell<Tally>,
        last_event: &Cell<Instant>,
    ) -> Failure {
        loop {
            let mut broken = None;
            let mut each = |message: &[u8]| {
                let now = Instant::now();
                let since_base = now.duration_since(base);
                let mut tally = tally.borrow_mut();
                let kind = scan(message, |stamp| {
                    tally.add_at(
                        now,
                        since_base.saturating_sub(Duration::from_nanos(stamp)),
                        Ok(()),
                    );
                    last_event.set(now);
                });
                match kind {
                    Ok(MessageKind::Canceled) => {
                        broken = Some("the server cancelled a watcher".to_owned())
                    }
                    Ok(MessageKind::Created | MessageKind::Events) => {}
                    Err(e) => broken = Some(e.to_string()),
                }
            };
            if let Err(failure) = self.incoming.receive(&mut each).await {
                return failure;
            }
            if let Some(reason) = broken {
                return Failure::Protocol(reason);
            }
        }
    }
}

/// The kind of a message on a watch stream.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum MessageKind {
    Created,
    Canceled,
    /// Events, or a progress notification without events.
    Events,
}

/// Scans a `WatchResponse` without decoding it, and passes the timestamp of each event to `each`.
fn scan(message: &[u8], mut each: impl FnMut(u64)) -> Result<MessageKind, DecodeError> {
    let mut kind = MessageKind::Events;
    fields(message, |tag, field| {
        match (tag, field) {
            (3, Field::Varint(1)) if kind == MessageKind::Events => kind = MessageKind::Created,
            (4, Field::Varint(1)) => kind = MessageKind::Canceled,
            (11, Field::Bytes(event)) => {
                let mut stamp = None;
                fields(event, |tag, field| match (tag, field) {
                    (2, Field::Bytes(kv)) => fields(kv, |tag, field| {
                        if let (5, Field::Bytes(value)) = (tag, field) {
                            stamp = value.first_chunk().copied();
                        }
                        Ok(())
                    }),
                    _ => Ok(()),
                })?;
                // Events from other writers have no timestamp and are not counted.
                if let Some(stamp) = stamp {
                    each(u64::from_be_bytes(stamp));
                }
            }
            _ => {}
        }
        Ok(())
    })?;
    Ok(kind)
}

enum Field<'a> {
    Varint(u64),
    Bytes(&'a [u8]),
}

/// Iterates over the fields of an encoded message.
fn fields<'a>(
    mut message: &'a [u8],
    mut each: impl FnMut(u32, Field<'a>) -> Result<(), DecodeError>,
) -> Result<(), DecodeError> {
    while !message.is_empty() {
        let (tag, wire_type) = decode_key(&mut message)?;
        match wire_type {
            WireType::Varint => each(tag, Field::Varint(decode_varint(&mut message)?))?,
            WireType::LengthDelimited => {
                let length = usize::try_from(decode_varint(&mut message)?).unwrap_or(usize::MAX);
                let Some((bytes, rest)) = message.split_at_checked(length) else {
                    // Produces the library's error for a truncated field.
                    return skip_field(
                        wire_type,
                        tag,
                        &mut &[0xff, 0x01][..],
                        DecodeContext::default(),
                    );
                };
                message = rest;
                each(tag, Field::Bytes(bytes))?;
            }
            other => skip_field(other, tag, &mut message, DecodeContext::default())?,
        }
    }
    Ok(())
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
    fn new(args: &WatchArgs, watched: &'a Watched, load: &Load, base: Instant) -> Self {
        let space = watched.space;
        let mut watchers = HashMap::new();
        for watcher in 0..args.streams * args.watchers_per_stream {
            *watchers.entry(watched.number(watcher)).or_default() += 1;
        }
        let value = random_value(args.val_size, load.seed);
        let put = |key, value| PutRequest {
            key,
            value,
            ..PutRequest::default()
        };
        let template = Template::new(args.key_size, |key| put(key, value.clone()));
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
            in_flight: vec![0; load.clients],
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

#[cfg(test)]
mod tests {
    use prost::Message;
    use quorate_proto::{
        etcdserverpb::{ResponseHeader, WatchResponse},
        mvccpb::{Event, KeyValue},
    };

    use super::*;

    fn event(value: &[u8]) -> Event {
        let kv = KeyValue {
            key: "k".into(),
            mod_revision: 9,
            value: value.to_vec().into(),
            ..KeyValue::default()
        };
        Event {
            kv: Some(kv.clone()),
            prev_kv: Some(kv),
            ..Event::default()
        }
    }

    fn scanned(response: &WatchResponse) -> (MessageKind, Vec<u64>) {
        let mut stamps = Vec::new();
        let kind = scan(&response.encode_to_vec(), |stamp| stamps.push(stamp)).unwrap();
        (kind, stamps)
    }

    #[test]
    fn events_without_stamp_are_skipped() {
        let mut response = WatchResponse {
            header: Some(ResponseHeader {
                revision: 9,
                ..ResponseHeader::default()
            }),
            watch_id: 3,
            events: vec![
                event(&7u64.to_be_bytes()),
                event(b"short"),
                event(&[0, 0, 0, 0, 0, 0, 1, 0, b'x']),
            ],
            ..WatchResponse::default()
        };
        assert_eq!(scanned(&response), (MessageKind::Events, vec![7, 256]));
        response.events.clear();
        response.created = true;
        assert_eq!(scanned(&response), (MessageKind::Created, vec![]));
        response.canceled = true;
        assert_eq!(scanned(&response), (MessageKind::Canceled, vec![]));
    }

    #[test]
    fn truncated_message_is_an_error() {
        let whole = WatchResponse {
            events: vec![event(&7u64.to_be_bytes())],
            ..WatchResponse::default()
        }
        .encode_to_vec();
        for length in 1..whole.len() {
            assert!(scan(&whole[..length], |_| ()).is_err(), "{length}");
        }
    }
}
