//! Mutations of a valid history. The checkers must detect each of them.

use bytes::Bytes;
use quorate_proto::etcdserverpb::{RangeRequest, RangeResponse};
use quorate_verify::history::{Answer, Call, History, Operation, Outcome};

/// Changes a history. Returns false if the history contains nothing to change.
type Mutation = fn(&mut History) -> bool;

/// All mutations with their descriptions.
pub const ALL: [(&str, Mutation); 7] = [
    ("a watch event is left out", drop_event),
    ("a watch event is repeated", repeat_event),
    (
        "a linearizable read returns the response of an earlier read",
        return_stale_response,
    ),
    (
        "a read at a new revision shows an old value",
        return_old_value,
    ),
    (
        "an acknowledged put has another value in the ledger",
        change_acknowledged_value,
    ),
    ("two puts were acknowledged at one revision", reuse_revision),
    ("one member has another hash", change_hash),
];

/// Finds a response with events that is followed by more events of the same watch.
fn event_before_others(history: &mut History) -> Option<(usize, usize)> {
    history
        .streams
        .iter()
        .enumerate()
        .find_map(|(stream, seen)| {
            let mut with_events = seen
                .responses
                .iter()
                .enumerate()
                .filter(|(_, (_, response))| !response.events.is_empty());
            let (at, (_, first)) = with_events.next()?;
            let has_later_events = with_events
                .any(|(_, (_, later))| later.watch_id == first.watch_id && !first.fragment);
            has_later_events.then_some((stream, at))
        })
}

fn drop_event(history: &mut History) -> bool {
    let Some((stream, at)) = event_before_others(history) else {
        return false;
    };
    let (_, response) = &mut history.streams[stream].responses[at];
    response.events.remove(0);
    true
}

fn repeat_event(history: &mut History) -> bool {
    let Some((stream, at)) = event_before_others(history) else {
        return false;
    };
    let responses = &mut history.streams[stream].responses;
    let again = responses[at].clone();
    responses.insert(at + 1, again);
    true
}

/// The key and the response of a linearizable read of one existing key.
fn read(operation: &Operation) -> Option<(&Bytes, &RangeResponse)> {
    match (&operation.call, &operation.outcome) {
        (Call::Range(request), Outcome::Answered(Answer::Range(answer)))
            if answer.kvs.len() == 1 =>
        {
            let RangeRequest { key, .. } = request;
            (*request
                == RangeRequest {
                    key: key.clone(),
                    ..Default::default()
                })
            .then_some((key, answer))
        }
        _ => None,
    }
}

/// Finds two reads of one key, where the second returns a newer value. Another read had returned
/// the newer value before the second began, so the old value would be wrong.
fn stale_read_pair(history: &History) -> Option<(usize, usize)> {
    let operations = &history.operations;
    operations.iter().enumerate().find_map(|(first, before)| {
        let (key, found) = read(before)?;
        let second = operations.iter().position(|after| {
            let is_newer = |read: Option<(&Bytes, &RangeResponse)>| {
                read.is_some_and(|(other, later)| {
                    other == key && later.kvs[0].mod_revision > found.kvs[0].mod_revision
                })
            };
            let was_seen = || {
                operations
                    .iter()
                    .any(|earlier| earlier.ended < after.begun && is_newer(read(earlier)))
            };
            is_newer(read(after)) && was_seen()
        });
        Some((first, second?))
    })
}

fn return_stale_response(history: &mut History) -> bool {
    let Some((first, second)) = stale_read_pair(history) else {
        return false;
    };
    history.operations[second].outcome = history.operations[first].outcome.clone();
    true
}

fn return_old_value(history: &mut History) -> bool {
    let Some((first, second)) = stale_read_pair(history) else {
        return false;
    };
    let Some((_, old)) = read(&history.operations[first]) else {
        return false;
    };
    let old = old.kvs.clone();
    let Outcome::Answered(Answer::Range(answer)) = &mut history.operations[second].outcome else {
        return false;
    };
    answer.kvs = old;
    true
}

fn change_acknowledged_value(history: &mut History) -> bool {
    let acknowledged = history.operations.iter().find_map(put);
    let Some((revision, _)) = acknowledged else {
        return false;
    };
    let found = history
        .ledger
        .revisions
        .iter_mut()
        .find(|entry| entry.revision == revision);
    let Some(kv) = found.and_then(|entry| entry.events[0].kv.as_mut()) else {
        return false;
    };
    kv.value = Bytes::from_static(b"another");
    true
}

fn reuse_revision(history: &mut History) -> bool {
    let mut puts = history
        .operations
        .iter()
        .enumerate()
        .filter_map(|(at, operation)| Some((at, put(operation)?.0)));
    let Some((_, revision)) = puts.next() else {
        return false;
    };
    let Some((at, _)) = puts.next() else {
        return false;
    };
    let Outcome::Answered(Answer::Put(answer)) = &mut history.operations[at].outcome else {
        return false;
    };
    if let Some(header) = &mut answer.header {
        header.revision = revision;
    }
    true
}

/// The revision and the key of an acknowledged put.
fn put(operation: &Operation) -> Option<(i64, &Bytes)> {
    match (&operation.call, &operation.outcome) {
        (Call::Put(request), Outcome::Answered(Answer::Put(answer))) => {
            Some((answer.header.as_ref()?.revision, &request.key))
        }
        _ => None,
    }
}

fn change_hash(history: &mut History) -> bool {
    let Some(hash) = history.hashes.last_mut() else {
        return false;
    };
    hash.hash ^= 1;
    true
}
