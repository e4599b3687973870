//! Large deletes, whose keys apply does not read, together with leases, watchers and snapshots.

use std::sync::Arc;

use quorate_proto::etcdserverpb::{DeleteRangeRequest, LeaseGrantRequest, PutRequest};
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
    let history = Arc::new(StoreHistory(Arc::clone(&member.state.store)));
    let mut hub = WatchHub::new(history, Arc::default(), usize::MAX);
    let outlet = MemoryOutlet::new(100);
    hub.open_stream(1, outlet.clone());
    let spec = WatchSpec {
        key: start.into(),
        range_end: "z".into(),
        ..WatchSpec::default()
    };
    hub.create(1, spec);
    outlet.queue.lock().clear();
    (hub, outlet)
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
    while hub.has_work() {
        hub.catch_up().unwrap();
    }
    let expected: Vec<_> = keys().chain(["d".to_owned()]).collect();
    assert_eq!(keys_of_events(&outlet), expected);
}
