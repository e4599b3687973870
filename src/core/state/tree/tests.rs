//! The records of the tree in their table, and the entry that raises the format.

use std::sync::Arc;

use bytes::Bytes;
use prost::Message;
use quorate_proto::{
    etcdserverpb::{CompactionRequest, DeleteRangeRequest, PutRequest},
    storage::Quota,
};
use quorate_raft::{Committed, EntryKind};
use quorate_storage::backend::{Backend, Durable, Table, table::meta};
use quorate_testing::MemoryStore;

use super::{
    Action, Event, EventFilter, HISTORY_REVISIONS, Node, Scope, TreeWrite, records::Expiry,
    table::CHANGES_MAX,
};
use crate::{
    apply::{Applier, ClosedGeneration, Command, Fault, Proposal, Reads, Reply, SharedState},
    membership::{FORMAT, FormatChange, Member, OLDEST_FORMAT},
    mvcc::{Flush, View, hash_state},
    prefix_quota::PrefixQuotaChange,
    refusal::Refusal,
};

struct World {
    disk: Arc<dyn Durable>,
    state: SharedState,
    applier: Applier,
}

impl World {
    fn new() -> Self {
        Self::open(Arc::new(MemoryStore::default()))
    }

    fn open(disk: Arc<dyn Durable>) -> Self {
        let state = SharedState::load(Arc::new(Backend::open(Arc::clone(&disk)).unwrap())).unwrap();
        Self {
            disk,
            applier: Applier::open(state.clone()).unwrap(),
            state,
        }
    }

    fn try_apply(&mut self, command: Command) -> Result<Result<Reply, Refusal>, Fault> {
        let data = Proposal::new(1, command).encode();
        let entry = Committed {
            index: self.applier.applied().index + 1,
            term: 1,
            kind: EntryKind::Proposal,
            data,
        };
        Ok(self.applier.apply(&entry, |_| Reads::ALL)?.outcome)
    }

    fn apply(&mut self, command: Command) -> Result<Reply, Refusal> {
        self.try_apply(command).unwrap()
    }

    fn flush(&mut self) {
        let ClosedGeneration {
            generation, state, ..
        } = self.applier.close_generation().unwrap();
        let flush = Flush::new(state, generation, None).unwrap();
        flush.commit().unwrap();
        flush.finish(self.state.store.backend());
    }

    /// Replaces it by a member that has received its snapshot.
    fn reinstall(&mut self) {
        self.flush();
        let mut received = Self {
            disk: Arc::clone(&self.disk),
            ..Self::new()
        };
        received.applier.install(Arc::clone(&self.disk)).unwrap();
        *self = received;
    }

    fn revision(&self) -> i64 {
        self.state.store.current_revision()
    }

    fn view(&self) -> View {
        View::new(self.state.store.backend().state(), self.revision())
    }

    fn listing(&self) -> Node {
        let list = |tree: super::Reader<'_>| {
            let mut root = Node::directory(Bytes::new(), 0);
            tree.list(&mut root, true, &mut { usize::MAX })
                .map(|()| root)
        };
        self.state
            .tree
            .read_at(0, Scope::ALL, list)
            .unwrap()
            .unwrap()
            .0
    }

    /// Returns the event of a revision, or an error if it is forgotten.
    fn event(&self, revision: i64) -> Result<Option<Event>, ()> {
        let filter = EventFilter {
            path: Bytes::new(),
            recursive: true,
            hidden_until: i64::MAX,
            scope: Scope::ALL,
        };
        self.state
            .tree
            .read_at(revision, Scope::ALL, |tree| filter.event(tree))
            .unwrap()
            .map(|(event, _)| event)
            .map_err(drop)
    }

    fn set_quota(&mut self, prefix: &'static str, keys_max: i64) {
        let change = PrefixQuotaChange::count(
            Quota {
                prefix: prefix.into(),
                keys_max,
                ..Quota::default()
            },
            &self.view(),
        );
        self.apply(Command::Quota(change.unwrap())).unwrap();
    }

    fn rows(&mut self) -> usize {
        self.flush();
        self.disk
            .read()
            .unwrap()
            .scan(Table::Tree, &[])
            .unwrap()
            .count()
    }
}

fn write(action: Action, path: &str, directory: bool, expires_millis: Option<u64>) -> Command {
    let action = action.into();
    let path = Bytes::copy_from_slice(path.as_bytes());
    Command::Tree(Box::new(TreeWrite {
        action,
        path,
        directory,
        recursive: directory,
        expires_millis,
        ..TreeWrite::default()
    }))
}

fn put(key: &str, value: impl Into<Bytes>) -> Command {
    Command::Put(PutRequest {
        key: Bytes::copy_from_slice(key.as_bytes()),
        value: value.into(),
        ..PutRequest::default()
    })
}

fn compact(revision: i64) -> Command {
    Command::Compact(CompactionRequest {
        revision,
        physical: false,
    })
}

fn random_command(mut draw: impl FnMut(usize) -> usize, revision: i64) -> Command {
    let path: String = (0..=draw(3))
        .map(|_| ["/a", "/a-", "/b"][draw(3)])
        .collect();
    let actions = [
        Action::Set,
        Action::Set,
        Action::Create,
        Action::Update,
        Action::Delete,
    ];
    match draw(12) {
        0 => put(&path, "v3"),
        1 => Command::DeleteRange(DeleteRangeRequest {
            key: path.into(),
            ..DeleteRangeRequest::default()
        }),
        2 if draw(4) == 0 => compact(revision - draw(4) as i64),
        3 => write(Action::Expire, &path, false, Some(5)),
        _ => write(
            actions[draw(actions.len())],
            &path,
            draw(3) == 0,
            [None, Some(5)][draw(2)],
        ),
    }
}

fn count_ttls(node: &Node) -> usize {
    usize::from(node.expires_millis.is_some()) + node.children.iter().map(count_ttls).sum::<usize>()
}

#[test]
fn flushes_and_snapshots_change_no_reply_listing_or_event() {
    for seed in 0..60_u32 {
        let mut random = seed;
        let mut draw = |bound: usize| {
            random = crc32c::crc32c_append(random, b"next");
            random as usize % bound
        };
        let mut in_memory = World::new();
        let mut stored = World::new();
        for world in [&mut in_memory, &mut stored] {
            world
                .apply(write(Action::Set, "/a/first", false, None))
                .unwrap();
            world.set_quota("/a", 1000);
        }
        for step in 0..150 {
            let command = random_command(&mut draw, in_memory.revision());
            let reply = stored.apply(command.clone());
            assert_eq!(in_memory.apply(command), reply, "seed {seed}, step {step}");
            match draw(20) {
                0 => stored.reinstall(),
                1 => stored.flush(),
                _ => {}
            }
            assert_eq!(
                in_memory.listing(),
                stored.listing(),
                "seed {seed}, step {step}"
            );
            let oldest = stored
                .state
                .tree
                .records
                .read()
                .oldest()
                .max(stored.state.store.compact_revision());
            assert!(oldest <= stored.state.store.compact_revision().max(0));
            for revision in (oldest + 1).max(in_memory.revision() - 4)..=in_memory.revision() {
                assert_eq!(
                    in_memory.event(revision),
                    stored.event(revision),
                    "seed {seed}, step {step}"
                );
            }
        }
        let deadlines = stored.state.tree.records.read().deadlines().count();
        assert_eq!(
            deadlines,
            count_ttls(&stored.listing()),
            "seed {seed}: no TTL outlives its node"
        );
        let quota = stored.state.quotas.read().iter().next().unwrap().clone();
        let mut counted = PrefixQuotaChange::count(quota.clone(), &stored.view()).unwrap();
        counted.add_directories(&stored.state.tree.records.read());
        assert_eq!(quota, counted.quota, "seed {seed}");
    }
}

#[test]
fn keys_with_the_names_of_records_are_no_records() {
    let mut world = World::new();
    let expiry = |modified| {
        Expiry {
            at_millis: 1,
            modified,
        }
        .encode_to_vec()
    };
    world.apply(put("/secret", "kept")).unwrap();
    let forged = put("!v2/ttl/secret", expiry(world.revision()));
    world.apply(forged).unwrap();
    world
        .apply(write(Action::Expire, "/secret", false, Some(1)))
        .unwrap();
    assert_eq!(world.state.tree.records.read().deadlines().count(), 0);
    assert_eq!(world.listing().children.len(), 1);
    assert_eq!(world.state.store.count_keys().unwrap(), Some(2));
}

#[test]
fn format_is_raised_only_for_all_members_and_keeps_the_hash() {
    let mut world = World::new();
    world.apply(put("/a", "v")).unwrap();
    let generation = Arc::clone(&world.state.store.backend().state().active);
    for id in [1, 2] {
        world.state.members.write().set(
            Member {
                id,
                ..Member::default()
            },
            &generation,
        );
    }
    let before = hash_state(&world.state.store).unwrap();
    let raise = |format, members: &[u64]| {
        Command::Format(FormatChange {
            format,
            members: members.to_vec(),
        })
    };

    world.apply(raise(FORMAT, &[1])).unwrap();
    assert_eq!(
        world.state.members.read().format(),
        0,
        "member 2 was added after the proposal"
    );
    world.apply(raise(FORMAT, &[1, 2])).unwrap();
    world.reinstall();
    assert_eq!(world.state.members.read().format(), FORMAT);
    assert_eq!(
        (world.revision(), hash_state(&world.state.store).unwrap()),
        (2, before)
    );
    assert!(
        world
            .try_apply(raise(FORMAT + 1, &[1, 2]))
            .unwrap_err()
            .to_string()
            .contains("use a newer quorate")
    );
}

#[test]
fn state_with_an_unknown_format_is_refused() {
    for (format, remedy) in [
        (OLDEST_FORMAT - 1, "quorate snapshot restore"),
        (FORMAT + 1, "use a newer quorate"),
    ] {
        let disk = Arc::new(MemoryStore::default());
        disk.commit(&mut |batch| batch.put(Table::Meta, meta::FORMAT, &format.to_le_bytes()))
            .unwrap();
        let error = SharedState::load(Arc::new(Backend::open(disk).unwrap()))
            .err()
            .unwrap();
        assert!(error.to_string().contains(remedy), "{error}");
    }
}

#[test]
fn directories_count_for_prefix_quotas() {
    let mut world = World::new();
    world
        .apply(write(Action::Set, "/q/a/file", false, None))
        .unwrap();
    world.set_quota("/q/", 3);
    world.apply(write(Action::Set, "/q/b", true, None)).unwrap();
    let revision = world.revision();
    assert!(matches!(
        world.apply(write(Action::Set, "/q/c", true, None)),
        Err(Refusal::Quota(_))
    ));
    assert_eq!(world.revision(), revision);
    world
        .apply(write(Action::Delete, "/q/a", true, None))
        .unwrap();
    world
        .apply(write(Action::Set, "/q/c/d", true, None))
        .unwrap();
}

#[test]
fn history_of_records_is_limited_and_ends_with_a_compaction() {
    let mut world = World::new();
    // Each write changes about 60 records.
    let deep = "/d".repeat(60);
    for _ in 0..HISTORY_REVISIONS {
        world
            .apply(write(Action::Set, &deep, true, Some(5)))
            .unwrap();
        world
            .apply(write(Action::Delete, "/d", true, None))
            .unwrap();
    }
    assert!((CHANGES_MAX..64 * HISTORY_REVISIONS as usize).contains(&world.rows()));
    assert_eq!(world.event(2), Err(()));
    assert!(
        world
            .event(world.revision() - HISTORY_REVISIONS + 2)
            .unwrap()
            .unwrap()
            .previous
            .is_some()
    );

    world.apply(put("k", "v")).unwrap();
    world.apply(compact(world.revision())).unwrap();
    assert_eq!(world.rows(), 1, "no path of a deleted node is left");
}
