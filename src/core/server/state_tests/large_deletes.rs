//! Large deletes, whose keys apply does not read, together with leases, watchers and snapshots.

use std::sync::Arc;

use quorate_proto::etcdserverpb::{
    CompactionRequest, DeleteRangeRequest, LeaseGrantRequest, PutRequest,
};
use quorate_raft::{Committed, EntryKind};
use quorate_state::{
    apply::{Command, Proposal},
    mvcc::RevisionChanges,
};
use quorate_watch::{
    WatchHub, WatchSpec,
    testing::{MemoryOutlet, decode},
};

use super::{member::TestMember, memory};
use crate::watch::history::StoreHistory;

const KEYS: usize = 2000;
const LEASE: i64 = 7;

fn apply(member: &mut TestMember, command: Command) -> Option<Arc<RevisionChanges>> {
    let index = member.applied() + 1;
    let applied = member.answer(&Committed {
        index,
        term: 1,
        kind: EntryKind::Proposal,
        data: Proposal::new(index, command).encode(),
    });
    applied.outcome.unwrap();
    applied.changes.map(Arc::new)
}

fn put(member: &mut TestMember, key: String, lease: i64) -> Arc<RevisionChanges> {
    let request = PutRequest {
        key: key.into(),
        lease,
        ..PutRequest::default()
    };
    apply(member, Command::Put(request)).unwrap()
}

fn keys() -> impl Iterator<Item = String> {
    (0..KEYS).map(|number| format!("a/{number:04}"))
}

/// Returns a member with all [`keys`], of which each second one has a lease. So has the key `b`.
fn filled() -> TestMember {
    let mut member = TestMember::open(memory(1).remove(0));
    let grant = LeaseGrantRequest { id: LEASE, ttl: 60 };
    apply(&mut member, Command::LeaseGrant(grant));
    for (key, lease) in keys().zip([0, LEASE].into_iter().cycle()) {
        put(&mut member, key, lease);
    }
    put(&mut member, "b".into(), LEASE);
    member.flush_all();
    member
}

fn delete_all(member: &mut TestMember) -> Arc<RevisionChanges> {
    let request = DeleteRangeRequest {
        key: "a/".into(),
        range_end: "a0".into(),
        prev_kv: false,
    };
    apply(member, Command::DeleteRange(request)).unwrap()
}

/// Returns a hub with one watcher of all keys from `start` on.
fn watch_from(member: &TestMember, start: &'static str) -> (WatchHub, Arc<MemoryOutlet>) {
    watch(member, keys_from(start), usize::MAX)
}

fn keys_from(start: &'static str) -> WatchSpec {
    WatchSpec {
        key: start.into(),
        range_end: "z".into(),
        prev_kv: true,
        ..WatchSpec::default()
    }
}

/// Returns a hub with one watcher.
fn watch(
    member: &TestMember,
    spec: WatchSpec,
    response_bytes_max: usize,
) -> (WatchHub, Arc<MemoryOutlet>) {
    let history = Arc::new(StoreHistory(Arc::clone(&member.state.store)));
    let mut hub = WatchHub::new(history, Arc::default(), response_bytes_max);
    let outlet = MemoryOutlet::new(100);
    hub.open_stream(1, outlet.clone());
    hub.create(1, spec);
    outlet.queue.lock().clear();
    (hub, outlet)
}

fn catch_up(hub: &mut WatchHub) {
    while hub.has_work() {
        hub.catch_up().unwrap();
    }
}

fn compact(member: &mut TestMember, revision: i64) {
    let request = CompactionRequest {
        revision,
        physical: false,
    };
    apply(member, Command::Compact(request));
}

/// Returns the number of events, and of those that have a previous value.
fn count_previous(outlet: &MemoryOutlet) -> (usize, usize) {
    let events: Vec<_> = outlet.queue.lock().iter().flat_map(decode).collect();
    let with_previous = events.iter().filter(|event| event.prev_kv.is_some());
    (events.len(), with_previous.count())
}

fn keys_of_events(outlet: &MemoryOutlet) -> Vec<String> {
    let responses = outlet.queue.lock();
    let events = responses.iter().flat_map(decode);
    let keys = events.map(|event| event.kv.unwrap().key);
    keys.map(|key| key.escape_ascii().to_string()).collect()
}

/// Regression: on a store that exceeds the cache, all writes waited seconds for the keys of a delete.
#[test]
fn apply_detaches_the_keys_of_a_large_delete_without_reading_them() {
    let mut member = filled();
    let deleted = delete_all(&mut member);
    assert!(deleted.changes.is_pending());
    assert_eq!(deleted.changes.count(), KEYS);
    for _ in 0..2 {
        let attached = member.state.lessor.read().get(LEASE).unwrap().keys();
        assert_eq!(attached, ["b"]);
        member.flush_all();
        member.reopen();
    }
}

#[test]
fn keys_of_a_large_delete_are_read_only_for_a_watcher_of_them() {
    for (start, first_seen) in [("a/1990", 1990), ("b", KEYS)] {
        let mut member = filled();
        let (mut hub, outlet) = watch_from(&member, start);
        let revisions = [
            put(&mut member, "c".into(), 0),
            delete_all(&mut member),
            put(&mut member, "d".into(), 0),
        ];
        hub.on_changes(&revisions).unwrap();

        let mut expected = vec!["c".to_owned()];
        expected.extend(keys().skip(first_seen).chain(["d".to_owned()]));
        assert_eq!(keys_of_events(&outlet), expected);
        assert_eq!(revisions[1].changes.is_pending(), first_seen == KEYS);
    }
}

#[test]
fn watcher_gets_a_large_delete_from_the_snapshot_that_has_replaced_it() {
    let [mut leader, mut follower] = [filled(), filled()];
    let (mut hub, outlet) = watch_from(&follower, "a");
    let deleted = delete_all(&mut follower);
    delete_all(&mut leader);
    put(&mut leader, "d".into(), 0);
    leader.flush_all();
    follower.receive(&leader);

    hub.on_changes(&[deleted]).unwrap();
    hub.fall_behind();
    catch_up(&mut hub);
    let expected: Vec<_> = keys().chain(["d".to_owned()]).collect();
    assert_eq!(keys_of_events(&outlet), expected);
}

/// Regression: operators compact right after a large delete. That overtook the watch thread, and the
/// events lacked their previous values. An API server then ends its watch, and lists again.
#[test]
fn synced_watcher_gets_previous_values_that_are_compacted_and_not_swept() {
    // With the lower limit, the events are too many to be encoded at once.
    for response_bytes_max in [usize::MAX, 100 * KEYS] {
        let mut member = filled();
        let (mut hub, outlet) = watch(&member, keys_from("a"), response_bytes_max);
        let revisions = [delete_all(&mut member), put(&mut member, "b".into(), 0)];
        compact(&mut member, revisions[1].revision);

        hub.on_changes(&revisions).unwrap();
        assert_eq!(hub.has_work(), response_bytes_max < usize::MAX);
        catch_up(&mut hub);
        assert_eq!(count_previous(&outlet), (KEYS + 1, KEYS + 1));
    }
}

/// A sweep deletes the records first, and then their entries in the index.
#[test]
fn synced_watcher_gets_its_events_at_each_step_of_a_sweep() {
    let mut counts = Vec::new();
    while counts.last() != Some(&0) {
        let mut member = filled();
        let (mut hub, outlet) = watch_from(&member, "a");
        let deleted = delete_all(&mut member);
        compact(&mut member, deleted.revision);
        member.allow_sweep();
        for _ in 0..=counts.len() {
            member.close(KEYS / 4);
            member.finish();
        }

        hub.on_changes(&[deleted]).unwrap();
        let (events, with_previous) = count_previous(&outlet);
        assert_eq!(events, KEYS);
        counts.push(with_previous);
    }
    assert_eq!(counts, [4, 3, 2, 1, 0].map(|parts| parts * KEYS / 4));
}

/// As in etcd, the result does not depend on the progress of the sweep.
#[test]
fn replay_of_the_compact_revision_has_no_previous_values() {
    for (start, events) in [("a", KEYS), ("a/1990", 10)] {
        let mut member = filled();
        let start_revision = delete_all(&mut member).revision;
        compact(&mut member, start_revision);
        let spec = WatchSpec {
            start_revision,
            ..keys_from(start)
        };
        let (mut hub, outlet) = watch(&member, spec, 100 * KEYS);
        catch_up(&mut hub);
        assert_eq!(count_previous(&outlet), (events, 0));
    }
}

/// Regression: it got the compacted values while the revision was held for an older watcher.
#[test]
fn watcher_that_is_newer_than_a_compaction_gets_no_compacted_value() {
    let mut member = filled();
    let (mut hub, older) = watch(&member, keys_from("a"), 100 * KEYS);
    let deleted = delete_all(&mut member);
    let start_revision = deleted.revision;
    hub.on_changes(&[deleted]).unwrap();
    compact(&mut member, start_revision);

    let newer = MemoryOutlet::new(100);
    hub.open_stream(2, newer.clone());
    let spec = WatchSpec {
        start_revision,
        ..keys_from("a")
    };
    hub.create(2, spec);
    newer.queue.lock().clear();
    catch_up(&mut hub);
    assert_eq!(count_previous(&older), (KEYS, KEYS));
    assert_eq!(count_previous(&newer), (KEYS, 0));
}
