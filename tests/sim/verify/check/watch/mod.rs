//! Checks watch streams against the ledger.
//!
//! Each watcher of a stream is compared with the reference [`Watcher`]:
//!
//! - Its creation is confirmed before anything else arrives.
//! - It receives every matching event once, ordered by revision, with previous values if requested.
//! - All events of a revision arrive in one response, which may be split into marked fragments.
//! - A header promises that all events up to its revision were delivered. None of them arrives
//!   later.
//! - Without a request, a watcher is only canceled if it needs compacted history.

use std::collections::BTreeMap;

use quorate_proto::{
    etcdserverpb::{WatchCreateRequest, WatchResponse},
    mvccpb::Event,
};

use super::{
    super::{
        history::{History, Moment, WatchStream},
        model::Past,
        watcher::Watcher,
    },
    finding::{Finding, Findings, seconds, short},
    known::Compactions,
    options::Options,
};

pub(crate) const CREATED: &str = "a watcher is created as requested, before anything else arrives";
pub(crate) const ORDER: &str = "watch events come once and in order";
pub(crate) const GAP: &str = "no watch event is left out";
pub(crate) const SPLIT: &str = "the events of a revision come in one response";
pub(crate) const EVENT: &str = "a watch event matches the watcher's request";
pub(crate) const BOOKMARK: &str =
    "a watch header does not go back, nor ahead of what was delivered";
pub(crate) const CANCELED: &str =
    "a watcher is canceled for compaction only if it needs compacted history";

/// The result of the check.
#[derive(Debug, Default)]
pub(crate) struct Watched {
    pub findings: Vec<Finding>,
    pub watchers: usize,
    pub events: usize,
}

pub(crate) fn check(history: &History, past: &Past, options: &Options) -> Watched {
    let compactions = Compactions::of(history);
    let mut findings = Findings::default();
    let mut watchers = 0;
    let mut events = 0;
    for (index, stream) in history.streams.iter().enumerate() {
        let mut checker = StreamChecker {
            index,
            stream,
            past,
            options,
            compactions: &compactions,
            watchers: BTreeMap::new(),
            created: 0,
            progress: 0,
            events: 0,
            findings: &mut findings,
        };
        stream
            .responses
            .iter()
            .for_each(|(at, response)| checker.response(*at, response));
        checker.finish();
        watchers += checker.created;
        events += checker.events;
    }
    Watched {
        findings: findings.into_vec(),
        watchers,
        events,
    }
}

/// The state of a watcher as its client knows it.
struct WatcherState {
    watcher: Watcher,
    /// The lowest revision whose events may still arrive.
    next: i64,
    /// The highest revision that a header has reported.
    reported: i64,
    /// Events of a response whose last fragment has not arrived yet.
    fragments: Vec<Event>,
    canceled: bool,
}

struct StreamChecker<'a> {
    index: usize,
    stream: &'a WatchStream,
    past: &'a Past,
    options: &'a Options,
    compactions: &'a Compactions,
    watchers: BTreeMap<i64, WatcherState>,
    /// Create requests that were answered.
    created: usize,
    progress: usize,
    events: usize,
    findings: &'a mut Findings,
}

impl StreamChecker<'_> {
    fn report(&mut self, rule: &'static str, at: Moment, text: impl FnOnce() -> String) {
        let WatchStream { client, member, .. } = self.stream;
        let index = self.index;
        self.findings.add(rule, || {
            format!(
                "stream {index} (client {client} at member {member:x}) at {}: {}",
                seconds(at),
                text()
            )
        });
    }

    fn response(&mut self, at: Moment, response: &WatchResponse) {
        let id = response.watch_id;
        let revision = response.header.map_or(0, |header| header.revision);
        if response.created {
            return self.create(at, response, revision);
        }
        if id == -1 {
            return self.progress_of_all(at, response, revision);
        }
        let Some(mut state) = self.watchers.remove(&id) else {
            return self.report(CREATED, at, || {
                format!("a response to watcher {id}, which does not exist: {response:?}")
            });
        };
        if state.canceled && !response.canceled {
            self.report(CREATED, at, || {
                format!("watcher {id} was canceled before: {response:?}")
            });
        } else if response.canceled {
            self.cancel(at, &mut state, response);
        } else if response.events.is_empty() {
            self.check_progress(at, id, &mut state, revision);
        } else {
            state.fragments.extend(response.events.iter().cloned());
            if !response.fragment {
                let events = std::mem::take(&mut state.fragments);
                self.check_events(at, id, &mut state, &events, revision);
            }
        }
        self.watchers.insert(id, state);
    }

    fn create(&mut self, at: Moment, response: &WatchResponse, revision: i64) {
        let Some((asked, request)) = self
            .stream
            .creates
            .get(self.created)
            .filter(|(asked, _)| *asked <= at)
        else {
            return self.report(CREATED, at, || format!("not requested: {response:?}"));
        };
        self.created += 1;
        let in_use = request.watch_id != 0 && self.watchers.contains_key(&request.watch_id);
        if response.canceled {
            if response.watch_id != -1 || !(Watcher::is_invalid(request) || in_use) {
                self.report(CREATED, at, || {
                    format!(
                        "asked at {}, refused without a reason: {request:?}: {response:?}",
                        seconds(*asked)
                    )
                });
            }
            return;
        }
        let id = response.watch_id;
        let taken = self.watchers.get(&id).is_some_and(|state| !state.canceled);
        if taken
            || (request.watch_id != 0 && request.watch_id != id)
            || id < 0
            || Watcher::is_invalid(request)
        {
            self.report(CREATED, at, || {
                format!("{request:?} is not to be answered with {response:?}")
            });
        }
        self.add_watcher(at, request, id, revision);
        if !response.events.is_empty() {
            self.report(CREATED, at, || format!("events come with it: {response:?}"));
        }
    }

    fn add_watcher(&mut self, at: Moment, request: &WatchCreateRequest, id: i64, revision: i64) {
        if revision > self.past.revision() {
            self.report(BOOKMARK, at, || {
                format!("watcher {id} was created at {revision}, which does not exist")
            });
        }
        let watcher = Watcher::new(request, revision);
        let next = watcher.from();
        self.watchers.insert(
            id,
            WatcherState {
                watcher,
                next,
                reported: 0,
                fragments: Vec::new(),
                canceled: false,
            },
        );
    }

    /// Handles the answer to a progress request. It applies to all watchers of the stream.
    fn progress_of_all(&mut self, at: Moment, response: &WatchResponse, revision: i64) {
        self.progress += 1;
        let asked = self
            .stream
            .progress_requests
            .iter()
            .filter(|asked| **asked <= at)
            .count();
        if self.progress > asked || !response.events.is_empty() || response.canceled {
            self.report(BOOKMARK, at, || {
                format!("not the answer to one of {asked} progress requests: {response:?}")
            });
        }
        let mut watchers = std::mem::take(&mut self.watchers);
        for (id, state) in watchers.iter_mut().filter(|(_, state)| !state.canceled) {
            self.check_progress(at, *id, state, revision);
        }
        self.watchers = watchers;
    }

    fn cancel(&mut self, at: Moment, state: &mut WatcherState, response: &WatchResponse) {
        let id = response.watch_id;
        let compact = response.compact_revision;
        let next = state.next;
        state.canceled = true;
        if compact == 0 {
            return;
        }
        let possible = self.compactions.possible(at).unwrap_or(-1);
        if next >= compact || (compact > possible && !self.options.external_compaction) {
            self.report(CANCELED, at, || {
                format!("watcher {id} needed {next}; compacted at {possible} at most: {response:?}")
            });
        }
    }

    /// Checks that all events up to `revision` have arrived.
    fn check_progress(&mut self, at: Moment, id: i64, state: &mut WatcherState, revision: i64) {
        let WatcherState { reported, next, .. } = *state;
        if revision < reported || revision > self.past.revision() {
            let last = self.past.revision();
            self.report(BOOKMARK, at, || {
                format!("watcher {id} received a header with revision {reported} and then {revision}; the ledger ends at {last}")
            });
        }
        state.reported = reported.max(revision);
        if let Some(missing) = self.first_missing(state, revision) {
            self.report(BOOKMARK, at, || {
                format!(
                    "watcher {id} received a header with revision {revision} before the events of {missing} came; next was {next}"
                )
            });
        }
        if !state.fragments.is_empty() {
            self.report(SPLIT, at, || {
                format!("watcher {id} received a header with revision {revision} between the pieces of a response")
            });
        }
        state.next = next.max(revision + 1);
    }

    /// Returns the first revision up to `revision` with missing events.
    fn first_missing(&self, state: &WatcherState, revision: i64) -> Option<i64> {
        (state.next..=revision.min(self.past.revision()))
            .find(|expected| state.watcher.has_events(self.past, *expected))
    }

    fn check_events(
        &mut self,
        at: Moment,
        id: i64,
        state: &mut WatcherState,
        events: &[Event],
        revision: i64,
    ) {
        self.events += events.len();
        let next = state.next;
        let main = |event: &Event| event.kv.as_ref().map_or(0, |kv| kv.mod_revision);
        let last = events.iter().map(main).max().unwrap_or(0);
        let expected: Vec<Event> = (next..=last.min(self.past.revision()))
            .flat_map(|revision| state.watcher.events(self.past, revision))
            .collect();
        if let Some((rule, wrong)) = self.find_mistake(at, next, &expected, events, &main) {
            let expected = short(&format!("{expected:?}"));
            let events = short(&format!("{events:?}"));
            self.report(rule, at, || {
                format!(
                    "watcher {id}, next {next}: {wrong}. Expected: {expected}; received: {events}"
                )
            });
        }
        state.next = next.max(last + 1);
        if revision < last {
            self.report(BOOKMARK, at, || {
                format!("watcher {id}: header {revision} with an event of {last}")
            });
        } else if self.options.headers_report_progress {
            self.check_progress(at, id, state, revision);
        }
    }

    /// Compares the received events with the expected ones and describes the first mistake.
    fn find_mistake(
        &self,
        at: Moment,
        next: i64,
        expected: &[Event],
        received: &[Event],
        main: &dyn Fn(&Event) -> i64,
    ) -> Option<(&'static str, String)> {
        let same = expected.len() == received.len()
            && expected.iter().zip(received).all(|(expected, received)| {
                expected == received || self.may_lack_prev_kv(at, expected, received)
            });
        if same {
            return None;
        }
        if let Some(old) = received.iter().map(main).find(|revision| *revision < next) {
            return Some((ORDER, format!("{old} was passed before")));
        }
        if !received.is_sorted_by_key(main) {
            return Some((ORDER, "not in order".to_owned()));
        }
        let of = |events: &[Event], revision: i64| {
            events
                .iter()
                .filter(|event| main(event) == revision)
                .count()
        };
        for revision in expected.iter().map(main) {
            match (of(received, revision), of(expected, revision)) {
                (0, _) => return Some((GAP, format!("{revision} is left out"))),
                (some, all) if some < all => {
                    return Some((SPLIT, format!("{some} of the {all} events of {revision}")));
                }
                _ => {}
            }
        }
        Some((EVENT, "unexpected events".to_owned()))
    }

    /// Whether only the previous value is missing, and it may have been compacted.
    /// Source: etcd 3.7, `server/etcdserver/api/v3rpc/watch.go`.
    fn may_lack_prev_kv(&self, at: Moment, expected: &Event, received: &Event) -> bool {
        let Some(kv) = &expected.kv else { return false };
        let compacted = self
            .compactions
            .possible(at)
            .is_some_and(|compact| kv.mod_revision - 1 < compact);
        let bare = Event {
            prev_kv: None,
            ..expected.clone()
        };
        (compacted || self.options.external_compaction || self.options.may_lack_prev_kv)
            && bare == *received
    }

    /// Checks that a client that read until the end has received everything.
    fn finish(&mut self) {
        if self.stream.ended.is_some() {
            return;
        }
        let at = self
            .stream
            .responses
            .last()
            .map_or(self.stream.begun, |(at, _)| *at);
        let asked = self.stream.creates.len();
        let created = self.created;
        if created < asked {
            self.report(CREATED, at, || {
                format!("{created} of {asked} watchers were created until the end")
            });
        }
        let watchers = std::mem::take(&mut self.watchers);
        for (id, state) in watchers.iter().filter(|(_, state)| !state.canceled) {
            if let Some(missing) = self.first_missing(state, self.past.revision()) {
                self.report(GAP, at, || {
                    format!("watcher {id} did not get {missing} until the end")
                });
            } else if !state.fragments.is_empty() {
                self.report(SPLIT, at, || {
                    format!("watcher {id}: the last piece of a response did not come")
                });
            }
        }
        self.watchers = watchers;
    }
}

#[cfg(test)]
mod tests;
