//! Clients that watch: read a stream quickly or slowly, and resume on another member after it
//! breaks.

use std::{
    sync::Arc,
    task::{Context, Poll, Waker},
};

use bytes::Bytes;
use prost::Message;
use quorate_core::internals::{WatchMessage, WatchRequests, WatchResponses, spec};
use quorate_proto::{
    etcdserverpb::{WatchCreateRequest, WatchResponse, watch_create_request::FilterType},
    mvccpb,
};
use quorate_verify::history::WatchStream;

use super::{
    super::{
        member::Process,
        network::Nanos,
        plan::{MILLIS, SECONDS},
        planted,
        random::Random,
    },
    Cluster, Event, Phase,
};

/// Size above which responses are sent in fragments, if the watch allows it.
const PIECE_BYTES: usize = 600;
/// Upper limit (exclusive) of responses in one read.
const RESPONSES_PER_READ: u64 = 12;
/// Most watches of a client.
const WATCHES: usize = 3;
/// While a GET waits for its cache, an API server requests progress this often.
const PROGRESS_INTERVAL: Nanos = 100 * MILLIS;
/// After this time, it gives up on the cache. Source: `k8s.io/apiserver` 0.38.0.
const CACHE_TIMEOUT: Nanos = 3 * SECONDS;

pub(super) enum WatcherEvent {
    Connect,
    /// Read from the stream with this number.
    Read(u64),
    /// Request progress, cancel a watch, or trigger the progress timer.
    Act(u64),
}

/// A client that watches.
pub(super) struct Watcher {
    id: u32,
    random: Random,
    watches: Vec<Watch>,
    open: Option<OpenStream>,
    /// Number of streams opened and closed. Events of earlier streams are ignored.
    streams: u64,
    last_member: Option<usize>,
}

/// A watch and its position.
struct Watch {
    request: WatchCreateRequest,
    /// First revision that the client has not seen, or 0 before the first event.
    next: i64,
    canceled: bool,
    /// Whether the server has ended it on this stream, because its start was compacted.
    is_compacted: bool,
}

/// An open stream.
struct OpenStream {
    /// Index in the history's streams.
    at: usize,
    member: usize,
    incarnation: u64,
    requests: Arc<WatchRequests>,
    responses: WatchResponses,
    /// Longest pause between reads.
    read_interval: Nanos,
    /// The revision of the last answer to a progress request.
    progress: i64,
    get: Option<CachedGet>,
}

/// A GET that waits until the stream has reached a revision.
#[derive(Clone, Copy, Debug)]
struct CachedGet {
    revision: i64,
    began: Nanos,
}

impl Watcher {
    pub(crate) fn new(id: u32, random: &mut Random) -> Self {
        let mut random = random.fork();
        let count = 1 + random.below(WATCHES);
        let watches = (1..=count as i64)
            .map(|watch_id| Watch::draw(watch_id, &mut random))
            .collect();
        Self {
            id,
            random,
            watches,
            open: None,
            streams: 0,
            last_member: None,
        }
    }
}

impl Watch {
    fn draw(watch_id: i64, random: &mut Random) -> Self {
        let (key, range_end): (&[u8], &[u8]) = random.pick(&[
            (&b"k/00"[..], &b""[..]),
            (&b"k/"[..], &b"k0"[..]),
            (&b"k/01"[..], &b"k/04"[..]),
            (&b"\0"[..], &b"\0"[..]),
            (&b"\0"[..], &b"\0"[..]),
        ]);
        let mut request = WatchCreateRequest {
            key: Bytes::from_static(key),
            range_end: Bytes::from_static(range_end),
            watch_id,
            prev_kv: random.percent(50),
            progress_notify: random.percent(60),
            fragment: random.percent(30),
            ..WatchCreateRequest::default()
        };
        if random.percent(10) {
            request.filters =
                vec![random.pick(&[FilterType::Noput as i32, FilterType::Nodelete as i32])];
        }
        Self {
            request,
            next: 0,
            canceled: false,
            is_compacted: false,
        }
    }
}

impl Cluster {
    pub(super) fn watcher_event(&mut self, at: usize, event: WatcherEvent) {
        match event {
            WatcherEvent::Connect => self.connect(at),
            WatcherEvent::Read(stream) if self.watchers[at].streams == stream => self.read(at),
            WatcherEvent::Act(stream) if self.watchers[at].streams == stream => {
                self.act_on_stream(at);
            }
            WatcherEvent::Read(_) | WatcherEvent::Act(_) => {}
        }
    }

    fn connect(&mut self, at: usize) {
        let member = self.random.pick(&self.in_use());
        let incarnation = self.members[member].incarnation;
        let id = self.members[member].id;
        let paused = self.members[member].paused_until > self.now;
        // Learners serve no watches.
        let serves = |process: &&mut Process| {
            !paused && process.serves_clients() && !process.assembly.server.is_learner()
        };
        let Some(running) = self.members[member].process.as_mut().filter(serves) else {
            return self.reconnect(at);
        };
        let current = running.assembly.server.state.store.current_revision();
        let compacted = running.assembly.server.state.store.compact_revision();
        let watching = self.plan.watching;
        let watcher = &mut self.watchers[at];
        watcher.streams += 1;
        let (requests, responses) = running.assembly.watch.open_stream();
        let requests = Arc::new(requests);
        let mut record = WatchStream {
            client: watcher.id,
            member: id,
            begun: self.now,
            ..WatchStream::default()
        };
        self.trace
            .record(self.now, "watch", &[at as u64, member as u64]);
        if watcher
            .last_member
            .replace(member)
            .is_some_and(|before| before != member)
            && watcher.watches.iter().any(|watch| watch.next > 0)
        {
            self.trace
                .record(self.now, "watch resumed elsewhere", &[at as u64]);
        }
        let mut creates = Vec::new();
        for watch in &mut watcher.watches {
            watch.canceled = false;
            watch.is_compacted = false;
            watch.request.start_revision = match watch.next {
                // Start in the future, at the compacted revision, now, at the beginning, or at any
                // revision.
                0 if watcher.random.percent(watching.future_percent) => {
                    current + watcher.random.below(8) as i64
                }
                0 if compacted > 0 && watcher.random.percent(watching.compacted_percent) => {
                    compacted
                }
                0 => match watcher.random.below(9) {
                    0..=4 => 0,
                    5..=6 => 1,
                    _ => watcher
                        .random
                        .within(1..current.cast_unsigned() + 1)
                        .cast_signed(),
                },
                next => next,
            };
            if watch.request.start_revision > current {
                self.trace
                    .record(self.now, "watch from the future", &[at as u64]);
            }
            if compacted > 0 && watch.request.start_revision == compacted {
                self.trace
                    .record(self.now, "watch from the compacted revision", &[at as u64]);
            }
            record.creates.push((self.now, watch.request.clone()));
            creates.push(planted::watch_request(
                self.member_options.bug,
                current,
                watch.request.clone(),
            ));
        }
        let stream_requests = Arc::clone(&requests);
        running.pool.spawn(async move {
            for create in creates {
                stream_requests.create(spec(create)).await;
            }
        });
        self.history.streams.push(record);
        let slow = watcher.random.percent(watching.slow_percent);
        let read_interval = if slow {
            watcher.random.pick(&[200, 3_000])
        } else {
            watcher.random.pick(&[2, 20])
        } * MILLIS;
        watcher.open = Some(OpenStream {
            at: self.history.streams.len() - 1,
            member,
            incarnation,
            requests,
            responses,
            read_interval,
            progress: 0,
            get: None,
        });
        let stream = watcher.streams;
        self.settle(member);
        self.read_later(at, stream);
        self.act_later(at, stream);
    }

    fn read_later(&mut self, at: usize, stream: u64) {
        let read_interval = if self.phase == Phase::Quiet {
            2 * MILLIS
        } else {
            self.watchers[at]
                .open
                .as_ref()
                .map_or(MILLIS, |open| open.read_interval)
        };
        let delay = self.random.skewed(100_000..read_interval);
        self.schedule_after(
            delay,
            Event::Watcher {
                watcher: at,
                event: WatcherEvent::Read(stream),
            },
        );
    }

    fn act_later(&mut self, at: usize, stream: u64) {
        let delay = if self.plan.watching.has_cached_gets {
            PROGRESS_INTERVAL
        } else {
            self.random.skewed(10 * MILLIS..self.plan.watching.act)
        };
        self.schedule_after(
            delay,
            Event::Watcher {
                watcher: at,
                event: WatcherEvent::Act(stream),
            },
        );
    }

    fn reconnect(&mut self, at: usize) {
        let delay = self.random.skewed(MILLIS..SECONDS);
        self.schedule_after(
            delay,
            Event::Watcher {
                watcher: at,
                event: WatcherEvent::Connect,
            },
        );
    }

    /// Closes a stream. Unread responses are lost.
    fn close(&mut self, at: usize) {
        let Some(open) = self.watchers[at].open.take() else {
            return;
        };
        self.history.streams[open.at].ended = Some(self.now);
        self.watchers[at].streams += 1;
        drop(open.responses);
        let member = open.member;
        let incarnation = open.incarnation;
        if self.members[member].incarnation == incarnation {
            self.settle(member);
        }
        self.reconnect(at);
    }

    /// Closes the streams of a crashed member.
    pub(super) fn lose_streams(&mut self, member: usize) {
        for at in 0..self.watchers.len() {
            let Some(open) = &self.watchers[at].open else {
                continue;
            };
            if open.member == member {
                self.history.streams[open.at].ended = Some(self.now);
                self.watchers[at].open = None;
                self.watchers[at].streams += 1;
                self.reconnect(at);
            }
        }
    }

    fn read(&mut self, at: usize) {
        let watcher = &mut self.watchers[at];
        let stream = watcher.streams;
        let Some(open) = &mut watcher.open else {
            return;
        };
        let member = open.member;
        // A paused member sends nothing.
        if self.members[member].paused_until > self.now {
            return self.read_later(at, stream);
        }
        let Some(process) = &self.members[member].process else {
            return;
        };
        let is_blocked = process.assembly.watch.facts().blocked_watchers > 0;
        if is_blocked {
            self.trace.record(self.now, "watcher blocked", &[at as u64]);
        }
        let facts = process.assembly.server.header();
        let mut cx = Context::from_waker(Waker::noop());
        let mut broken = false;
        for _ in 0..watcher.random.within(1..RESPONSES_PER_READ) {
            match open.responses.poll_next(&mut cx) {
                Poll::Pending => break,
                Poll::Ready(Err(_)) => {
                    broken = true;
                    break;
                }
                Poll::Ready(Ok(delivery)) => {
                    let message = WatchMessage::new(facts, delivery);
                    for piece in message.pieces(PIECE_BYTES) {
                        let mut bytes = Vec::with_capacity(piece.encoded_len());
                        piece.write(&mut bytes);
                        let response = WatchResponse::decode(bytes.as_slice())
                            .expect("the server encodes what clients decode");
                        update_positions(&mut watcher.watches, &response);
                        if response.watch_id == -1 && !response.created {
                            open.progress = response.header.unwrap_or_default().revision;
                        }
                        self.trace.record(
                            self.now,
                            "watched",
                            &[at as u64, response.events.len() as u64],
                        );
                        if has_transaction(&response) {
                            self.trace
                                .record(self.now, "watched transaction", &[at as u64]);
                        }
                        let received =
                            planted::watch_responses(self.member_options.bug, is_blocked, response);
                        self.history.streams[open.at]
                            .responses
                            .extend(received.into_iter().map(|response| (self.now, response)));
                    }
                }
            }
        }
        self.settle(member);
        if broken {
            return self.close(at);
        }
        self.read_later(at, stream);
    }

    /// Ends the GET of a watcher if its stream has reached the revision, and then begins the next.
    fn advance_cached_get(&mut self, at: usize) {
        // A linearizable range returns at most the revision of the member that is furthest ahead.
        let processes = self
            .members
            .iter()
            .filter_map(|member| member.process.as_ref());
        let revisions =
            processes.map(|process| process.assembly.server.state.store.current_revision());
        let next = CachedGet {
            revision: revisions.max().unwrap_or(0),
            began: self.now,
        };
        let Some(open) = &mut self.watchers[at].open else {
            return;
        };
        let get = *open.get.get_or_insert(next);
        if open.progress >= get.revision {
            open.get = Some(next);
            self.trace
                .record(self.now, "get waited for progress", &[at as u64]);
        } else if self.now - get.began > CACHE_TIMEOUT {
            open.get = None;
            self.finding(format!(
                "the cache of watcher {at} was too late for {get:?}"
            ));
        }
    }

    fn act_on_stream(&mut self, at: usize) {
        let has_cached_gets = self.plan.watching.has_cached_gets;
        if has_cached_gets {
            // A stream with a compacted watcher gets no progress. An API server starts anew.
            if self.watchers[at]
                .watches
                .iter()
                .any(|watch| watch.is_compacted)
            {
                return self.close(at);
            }
            self.advance_cached_get(at);
        }
        let watcher = &mut self.watchers[at];
        let stream = watcher.streams;
        let Some(open) = &mut watcher.open else {
            return;
        };
        let member = open.member;
        let requests = Arc::clone(&open.requests);
        let Some(process) = &mut self.members[member].process else {
            return;
        };
        if self.phase == Phase::Quiet {
            return;
        }
        match watcher.random.below(12) {
            _ if has_cached_gets || watcher.random.percent(self.plan.watching.progress_percent) => {
                self.history.streams[open.at]
                    .progress_requests
                    .push(self.now);
                if process.assembly.watch.facts().slow_watchers > 0 {
                    self.trace
                        .record(self.now, "progress requested while behind", &[at as u64]);
                }
                match planted::watch_progress(self.member_options.bug, &process.assembly.server) {
                    Some(response) => self.history.streams[open.at]
                        .responses
                        .push((self.now, response)),
                    None => process.pool.spawn(async move { requests.progress().await }),
                }
            }
            0..=7 => process.pool.spawn(async move { requests.tick().await }),
            // Change the reading speed, or close the stream.
            8..=9 => open.read_interval = watcher.random.pick(&[2, 20, 200, 3_000]) * MILLIS,
            10 => return self.close(at),
            _ => {
                let index = watcher.random.below(watcher.watches.len());
                let watch = &mut watcher.watches[index];
                if !watch.canceled {
                    watch.canceled = true;
                    let watch_id = watch.request.watch_id;
                    process
                        .pool
                        .spawn(async move { requests.cancel(watch_id).await });
                }
            }
        }
        self.settle(member);
        self.act_later(at, stream);
    }
}

/// Returns whether two events have the same revision.
fn has_transaction(response: &WatchResponse) -> bool {
    let revision = |event: &mvccpb::Event| event.kv.as_ref().map(|kv| kv.mod_revision);
    response
        .events
        .windows(2)
        .any(|pair| revision(&pair[0]) == revision(&pair[1]))
}

/// Updates the position of the watch that the response belongs to.
fn update_positions(watches: &mut [Watch], response: &WatchResponse) {
    let Some(watch) = watches
        .iter_mut()
        .find(|watch| watch.request.watch_id == response.watch_id)
    else {
        return;
    };
    if response.compact_revision > 0 {
        // The history was compacted: the watch resumes at the compacted revision.
        watch.next = response.compact_revision;
        watch.is_compacted = true;
        return;
    }
    if response.created || response.canceled || response.fragment {
        return;
    }
    let header_revision = response.header.map_or(0, |header| header.revision);
    let seen = match response.events.last().and_then(|event| event.kv.as_ref()) {
        Some(kv) => kv.mod_revision,
        None => header_revision,
    };
    watch.next = watch.next.max(seen + 1);
}
