//! The origins of a state, through flushes, restarts, snapshots and compactions.

use std::{sync::Arc, time::Instant};

use quorate_proto::{
    etcdserverpb::{CompactionRequest, LeaseGrantRequest, LeaseRevokeRequest, PutRequest},
    history::{Cause, Origin, Requester},
};
use quorate_raft::{Committed, EntryKind};
use quorate_storage::backend::{Backend, Durable, Lmdb, Table};
use quorate_testing::MemoryStore;
use rand::{RngExt, SeedableRng, rngs::StdRng};

use super::{Origins, Stamp, block::REVISIONS_PER_BLOCK, requester};
use crate::{
    apply::{Applier, Command, LeaseExpiry, Proposal, Reads, SharedState},
    membership::{Feature, FormatChange},
    mvcc::{Flush, RevisionRaise, hash_state},
};

const START: u64 = 1_800_000_000_000;

struct World {
    disk: Arc<dyn Durable>,
    state: SharedState,
    applier: Applier,
}

impl World {
    fn new() -> Self {
        let mut world = Self::open(Arc::new(MemoryStore::default()));
        let change = FormatChange {
            format: Feature::History.format(),
            members: Vec::new(),
        };
        world.apply(Command::Format(change), None);
        world
    }

    fn open(disk: Arc<dyn Durable>) -> Self {
        let state = SharedState::load(Arc::new(Backend::open(Arc::clone(&disk)).unwrap())).unwrap();
        Self {
            disk,
            applier: Applier::open(state.clone()).unwrap(),
            state,
        }
    }

    /// Returns the revision after the command.
    fn apply(&mut self, command: Command, origin: Option<Stamp>) -> i64 {
        let proposal = Proposal {
            origin,
            ..Proposal::new(1, command)
        };
        let entry = Committed {
            index: self.applier.applied().index + 1,
            term: 1,
            kind: EntryKind::Proposal,
            data: proposal.encode(),
        };
        let applied = self.applier.apply(&entry, |_| Reads::ALL).unwrap();
        applied.outcome.unwrap();
        self.applier.end_batch();
        self.state.store.current_revision()
    }

    fn flush(&mut self) {
        let closed = self.applier.close_generation().unwrap();
        let flush = Flush::new(closed.state, closed.generation, None).unwrap();
        flush.commit().unwrap();
        flush.finish(self.state.store.backend());
    }

    fn read(&self, revisions: &[i64]) -> Vec<Origin> {
        self.state.origins.read(revisions).unwrap()
    }

    fn find(&self, millis: u64) -> Option<i64> {
        self.state.origins.find(START + millis).unwrap()
    }
}

fn stamp(millis: u64, user: &str) -> Stamp {
    Stamp {
        millis: START + millis,
        requester: super::encoded_requester(user, "", "10.0.0.7"),
        is_undo: false,
    }
}

fn put(lease: i64) -> Command {
    Command::Put(PutRequest {
        key: "k".into(),
        lease,
        ..PutRequest::default()
    })
}

fn compact(revision: i64) -> Command {
    Command::Compact(CompactionRequest {
        revision,
        physical: false,
    })
}

fn origin_rows(disk: &dyn Durable) -> Vec<(Vec<u8>, Vec<u8>)> {
    let disk = disk.read().unwrap();
    let rows = disk.scan(Table::Origin, &[]).unwrap().map(Result::unwrap);
    rows.map(|(key, value)| (key.to_vec(), value.to_vec()))
        .collect()
}

#[test]
fn revisions_have_the_cause_of_their_command() {
    let mut world = World::new();
    let grant = |id| Command::LeaseGrant(LeaseGrantRequest { id, ttl: 60 });
    let undo = Stamp {
        is_undo: true,
        ..stamp(20, "bob")
    };
    world.apply(grant(7), None);
    world.apply(put(7), None);
    world.apply(grant(-8), Some(stamp(5, "alice")));
    world.apply(
        Command::LeaseRevoke(LeaseRevokeRequest { id: 7 }),
        Some(stamp(10, "alice")),
    );
    world.apply(put(-8), Some(undo));
    world.apply(
        Command::LeaseExpire(LeaseExpiry { id: -8, term: 1 }),
        Some(stamp(15, "")),
    );

    let describe = |origin: Origin| {
        let cause = origin.cause();
        let user = origin.requester.unwrap().user;
        (
            origin.revision,
            origin.millis - START,
            user,
            cause,
            origin.lease,
        )
    };
    let origins = world.read(&[-1, 0, 1, 2, 3, 4, 5, 6, i64::MAX]);
    assert_eq!(
        Vec::from_iter(origins.into_iter().map(describe)),
        [
            (3, 10, "alice".into(), Cause::LeaseRevocation, 7),
            (4, 20, "bob".into(), Cause::Undo, 0),
            (5, 20, String::new(), Cause::LeaseExpiry, -8),
        ]
    );
    assert_eq!(
        [9, 10, 19, 20].map(|it| world.find(it)),
        [None, Some(3), Some(3), Some(5)]
    );
}

#[test]
fn stamps_change_no_hash() {
    let hashes = [None, Some(stamp(0, "alice"))].map(|stamp| {
        let mut world = World::new();
        world.apply(put(0), stamp);
        world.flush();
        hash_state(&world.state.store).unwrap()
    });
    assert_eq!(hashes[0], hashes[1]);
}

#[test]
fn compaction_removes_older_origins_with_their_names() {
    let mut world = World::new();
    world.apply(put(0), Some(stamp(0, "former-employee")));
    let kept = world.apply(put(0), Some(stamp(10, "alice")));
    let has_name = |world: &mut World| {
        world.flush();
        let rows = origin_rows(&*world.disk);
        rows.iter()
            .any(|(_, row)| memchr::memmem::find(row, b"former").is_some())
    };
    assert!(has_name(&mut world));
    world.apply(compact(kept), Some(stamp(20, "root")));
    assert_eq!(world.read(&[kept - 1]), []);
    assert_eq!([9, 10].map(|it| world.find(it)), [None, Some(kept)]);
    assert!(!has_name(&mut world));
}

#[test]
fn raised_revision_is_the_only_one_with_an_origin() {
    let mut world = World::new();
    let from = world.apply(put(0), Some(stamp(0, "alice")));
    world.flush();
    let to = 1 << 45;
    world.apply(
        Command::RaiseRevision(RevisionRaise { from, to }),
        Some(stamp(10, "")),
    );
    world.flush();
    assert_eq!([9, 10].map(|it| world.find(it)), [None, Some(to)]);
    assert_eq!(world.read(&[from, to]).len(), 1);
}

/// One member never flushes. The other flushes, restarts and receives its own snapshot at random.
#[test]
fn rows_do_not_depend_on_flushes() {
    let mut random = StdRng::seed_from_u64(1);
    let mut members = [World::new(), World::new()];
    let mut times = Vec::new();
    for millis in 0..300 {
        let current = members[0].state.store.current_revision();
        let compacted = members[0].state.store.compact_revision();
        if random.random_bool(0.04) && current > compacted {
            let at = random
                .random_range(compacted.max(1) + 1..=current.max(2))
                .min(current);
            times.retain(|(revision, _)| *revision >= at);
            for member in &mut members {
                member.apply(compact(at), None);
            }
        } else {
            // A restore with a bump leaves such a gap.
            let gap =
                [0, 0, 1, REVISIONS_PER_BLOCK / 3, REVISIONS_PER_BLOCK][random.random_range(0..5)];
            let stamp = stamp(millis, &format!("user{}", random.random_range(0..5)));
            for member in &mut members {
                member.state.store.publish(current + gap);
                member.apply(put(0), Some(stamp.clone()));
            }
            times.push((current + gap + 1, millis));
        }

        let [steady, restless] = &mut members;
        let step = random.random_range(0..6);
        if step < 3 {
            restless.flush();
        }
        let disk = Arc::clone(&restless.disk);
        if step == 0 {
            *restless = World::open(disk);
        } else if step == 1 {
            *restless = World::new();
            restless.applier.install(Arc::clone(&disk)).unwrap();
            restless.disk = disk;
        }
        let revisions = Vec::from_iter(times.iter().map(|(revision, _)| *revision));
        assert_eq!(steady.read(&revisions).len(), times.len());
        assert_eq!(steady.read(&revisions), restless.read(&revisions));
        let time = random.random_range(0..=millis);
        let expected = times.iter().rfind(|(_, millis)| *millis <= time);
        assert_eq!(restless.find(time), expected.map(|(revision, _)| *revision));
    }
    let rows = members.each_mut().map(|member| {
        member.flush();
        origin_rows(&*member.disk)
    });
    assert_eq!(rows[0], rows[1]);
}

/// Stores the origins of clients that write in random order. Returns the bytes for each revision.
fn fill(disk: &Arc<dyn Durable>, revisions: i64, clients: usize) -> f64 {
    let client = |number| {
        let host = format!("10.0.{}.{}", number / 250, number % 250);
        requester(
            &format!("service-{number}"),
            &format!("node-{number}.example.com"),
            &host,
        )
    };
    let clients: Vec<Requester> = (0..clients).map(client).collect();
    let mut random = StdRng::seed_from_u64(1);
    let before = disk.sizes().unwrap().in_use;
    let mut millis = START;
    // A flush has this many revisions.
    for first in (1..=revisions).step_by(20_000) {
        let add = |origins: &Origins| {
            for revision in (first..=revisions).take(20_000) {
                millis += random.random_range(0..10);
                let client = &clients[random.random_range(0..clients.len())];
                origins.add(
                    revision,
                    millis,
                    &prost::Message::encode_to_vec(client),
                    (Cause::Request, 0),
                );
            }
            Ok(())
        };
        Origins::edit(disk, add).unwrap();
    }
    (disk.sizes().unwrap().in_use - before) as f64 / revisions as f64
}

#[test]
fn revision_takes_at_most_16_bytes_with_1000_clients() {
    let folder = tempfile::tempdir().unwrap();
    let disk = Arc::new(Lmdb::open_unsynced(&folder.path().join("db")).unwrap());
    let bytes = fill(&(disk as _), 60_000, 1000);
    assert!(bytes <= 16.0, "{bytes}");
}

#[test]
#[ignore = "measures the size and the search of 10 million origins"]
#[expect(clippy::disallowed_methods, reason = "it prints the time of a search")]
fn time_is_found_among_10_million_revisions() {
    const REVISIONS: i64 = 10_000_000;
    for clients in [1, 500] {
        let folder = tempfile::tempdir().unwrap();
        let disk = Arc::new(Lmdb::open_unsynced(&folder.path().join("db")).unwrap()) as _;
        let bytes = fill(&disk, REVISIONS, clients);
        let origins = Origins::load(Arc::new(Backend::open(disk).unwrap())).unwrap();
        let mut took = Vec::new();
        for revision in (1..REVISIONS).step_by(99_991) {
            let millis = origins.read(&[revision]).unwrap()[0].millis;
            let began = Instant::now();
            let found = origins.find(millis).unwrap().unwrap();
            took.push(began.elapsed());
            let around = origins.read(&[found, found + 1]).unwrap();
            assert!(around[0].millis == millis && around[1].millis > millis);
        }
        took.sort();
        println!(
            "{clients} clients: {bytes:.1} bytes, median search {:?}",
            took[took.len() / 2]
        );
    }
}
