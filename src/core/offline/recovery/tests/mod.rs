//! Recovery from test directories: the choice of the survivor, its complete log, and interrupted
//! attempts.

mod forced;
mod survivors;

use std::{
    collections::BTreeMap,
    fs,
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
    sync::Arc,
};

use bytes::Bytes;
use prost::Message as _;
use quorate_config::{InitialMember, ServerConfig};
use quorate_proto::etcdserverpb::{
    AlarmRequest, AlarmType, LeaseGrantRequest, PutRequest, alarm_request::AlarmAction,
};
use quorate_raft::{
    Configuration, HardState, LogEntry, LogKind, LogPoint, LogState, LogStore, LogWrite,
    MembershipChange, bootstrap, change_entry,
};
use quorate_startup::open_member;
use quorate_state::{
    apply::{Command, Proposal},
    key_range::KeyRange,
    membership::{Member, MemberChange, Membership, ORIGIN_IN_ETCD, Operation, inherited_origin},
};
use quorate_storage::{
    backend::{Backend, Durable, Lmdb, Table, table::meta},
    data_dir::{DataDir, LogOwner, paths::state_file},
    wal::LogSettings,
};
use quorate_testing::log_files::{create_log, reopen_log};
use tempfile::TempDir;

use super::{force::TERMS_AHEAD, rebuild::rebuild_in_steps, *};
use crate::{
    DataPaths, OfflineError,
    support::{new_directory::Step, replay::Replay, survivor::Survivor},
};

const CLUSTER: u64 = 0xc1;

/// Describes the data directory of a stopped member.
struct Crafted {
    /// Id of one of three members.
    id: u64,
    /// Terms of the log entries after those that add the members; see [`command`].
    terms: Vec<u64>,
    commit: u64,
    applied: u64,
}

fn urls(id: u64) -> Vec<String> {
    vec![format!("http://127.0.0.1:{id}")]
}

/// Returns the command at an index: a lease, keys of which the first has the lease, and in a long
/// log an alarm.
fn command(index: u64) -> Command {
    match index {
        4 => Command::LeaseGrant(LeaseGrantRequest { id: 77, ttl: 600 }),
        20 => Command::Alarm(AlarmRequest {
            action: AlarmAction::Activate as i32,
            member_id: 2,
            alarm: AlarmType::Nospace as i32,
        }),
        index => {
            let lease = if index == 5 { 77 } else { 0 };
            let key = Bytes::from(format!("k{index}"));
            let value = Bytes::from(format!("v{index}"));
            Command::Put(PutRequest {
                key,
                value,
                lease,
                ..PutRequest::default()
            })
        }
    }
}

fn craft(root: &Path, cluster: u64, of: &Crafted) {
    let dir = DataDir::open(root, None).unwrap();
    let state = dir.open_state().unwrap();
    let owner = LogOwner::new(cluster, of.id);
    let log = create_log(&dir.log(), owner);
    let member = |id| Member {
        id,
        name: format!("m{id}"),
        peer_urls: urls(id),
        ..Member::default()
    };
    bootstrap(
        &log,
        (1..=3).map(|id| (id, member(id).encode().into())).collect(),
    )
    .unwrap();
    let entry = |(index, &term): (u64, &u64)| {
        let data = Proposal::new(index, command(index)).encode();
        LogEntry {
            index,
            term,
            kind: LogKind::Proposal,
            data,
            context: Bytes::new(),
        }
    };
    let entries: Vec<_> = (4..).zip(&of.terms).map(entry).collect();
    let term = of.terms.iter().copied().max().unwrap_or(1);
    let hard_state = Some(HardState {
        term,
        vote: of.id,
        commit: of.commit,
    });
    log.write(&[LogWrite {
        entries,
        hard_state,
        ..LogWrite::default()
    }])
    .unwrap();
    let mut replay = Replay::begin(Arc::new(Backend::open(state as _).unwrap())).unwrap();
    let until = LogPoint {
        index: of.applied,
        term: 0,
    };
    // One entry per slice, so that the state ends at the right index.
    while replay.applier.applied().index < of.applied {
        let to = LogState {
            last: LogPoint {
                index: replay.applier.applied().index + 1,
                ..until
            },
            ..LogState::default()
        };
        replay.apply_to_disk(&log, &to).unwrap();
    }
    dir.set_identity(owner, &format!("m{}", of.id)).unwrap();
}

/// Returns names, contents, modification times and types of all files.
fn fingerprint(root: &Path) -> BTreeMap<PathBuf, (u32, u64, u32, i64, i64)> {
    let mut found = BTreeMap::new();
    let mut open = vec![root.to_path_buf()];
    while let Some(path) = open.pop() {
        let meta = path.symlink_metadata().unwrap();
        let sum = if meta.is_file() {
            crc32c::crc32c(&fs::read(&path).unwrap())
        } else {
            0
        };
        if meta.is_dir() {
            open.extend(
                fs::read_dir(&path)
                    .unwrap()
                    .map(|entry| entry.unwrap().path()),
            );
        }
        found.insert(
            path,
            (
                sum,
                meta.len(),
                meta.mode(),
                meta.mtime(),
                meta.mtime_nsec(),
            ),
        );
    }
    found
}

/// Creates several directories beside each other.
fn survivors(all: &[Crafted]) -> (TempDir, Vec<DataPaths>) {
    let root = tempfile::tempdir().unwrap();
    let places: Vec<_> = all
        .iter()
        .map(|of| DataPaths::of(&root.path().join(format!("m{}", of.id))))
        .collect();
    all.iter()
        .zip(&places)
        .for_each(|(of, place)| craft(&place.data_dir, CLUSTER, of));
    (root, places)
}

fn wanted(from: &DataPaths, to: &Path) -> Rebuild {
    let peer_urls = vec!["http://127.0.0.1:9".to_owned()];
    Rebuild {
        from: from.clone(),
        to: DataPaths::of(to),
        name: "new".into(),
        advertise_peer_urls: peer_urls.clone(),
        initial_cluster: vec![InitialMember {
            name: "new".into(),
            peer_urls,
        }],
        token: None,
        bump_revision: Some(1000),
        mark_compacted: true,
    }
}

/// Returns what a server finds in a recovered directory: keys, revisions, leases, member ids,
/// alarms.
fn opened(wanted: &Rebuild, rebuilt: &Rebuilt) -> (Vec<String>, i64, i64, usize, Vec<u64>, usize) {
    let config = ServerConfig {
        name: wanted.name.clone(),
        data_dir: wanted.to.data_dir.clone(),
        initial_advertise_peer_urls: wanted.advertise_peer_urls.clone(),
        initial_cluster: wanted.initial_cluster.clone(),
        initial_cluster_token: rebuilt.token.clone(),
        ..ServerConfig::default()
    };
    let member = open_member(&config, LogSettings::default()).unwrap();
    assert_eq!(
        (member.identity.cluster_id, member.identity.member_id),
        (rebuilt.cluster_id, rebuilt.member_id)
    );
    assert_eq!(
        member.applier.applied().configuration.voters,
        [rebuilt.member_id]
    );
    let state = &member.state;
    let (view, _) = state.store.view_at(0).unwrap();
    let mut scan = view
        .scan(&KeyRange::From(Bytes::from_static(b"\0")))
        .unwrap();
    let mut keys = Vec::new();
    while let Some((key, _)) = scan.next_key().unwrap() {
        keys.push(String::from_utf8(key.to_vec()).unwrap());
    }
    let members = state
        .members
        .read()
        .iter()
        .map(|member| member.id)
        .collect();
    let leases = state.lessor.read().len();
    let alarms = state.alarms.read().iter().count();
    (
        keys,
        state.store.current_revision(),
        state.store.compact_revision(),
        leases,
        members,
        alarms,
    )
}

#[test]
fn the_whole_log_is_kept_and_old_revisions_are_compacted() {
    let terms = [vec![1; 9], vec![2; 8]].concat();
    let (root, places) = survivors(&[Crafted {
        id: 1,
        terms,
        commit: 10,
        applied: 7,
    }]);
    let before = fingerprint(&places[0].data_dir);
    let wanted = wanted(&places[0], &root.path().join("new"));
    let dry = rebuild(&wanted, true).unwrap();
    assert!(!wanted.to.data_dir.exists());
    assert_eq!(dry.facts.alarms.len(), 1);
    let rebuilt = rebuild(&wanted, false).unwrap();
    assert_eq!(
        (dry.cluster_id, dry.revision),
        (rebuilt.cluster_id, rebuilt.revision)
    );
    assert_eq!(fingerprint(&places[0].data_dir), before);
    let (mut keys, revision, compact, leases, members, alarms) = opened(&wanted, &rebuilt);
    keys.sort_by_key(|key| key[1..].parse::<u64>().unwrap());
    assert_eq!(
        keys,
        (5..20).map(|index| format!("k{index}")).collect::<Vec<_>>()
    );
    assert_eq!((revision, compact, leases, alarms), (1016, 1016, 1, 0));
    assert_eq!(members, [rebuilt.member_id]);
    assert_ne!(rebuilt.cluster_id, CLUSTER);
}

#[test]
fn converted_cluster_gets_its_own_origin_unless_it_is_in_etcd_mode() {
    let own = inherited_origin(ORIGIN_IN_ETCD, CLUSTER);
    for (is_etcd_mode, expected) in [(false, own), (true, ORIGIN_IN_ETCD)] {
        let (root, places) = survivors(&[Crafted {
            id: 1,
            terms: vec![1; 5],
            commit: 8,
            applied: 8,
        }]);
        let open = |place: &DataPaths| Lmdb::open(&state_file(&place.data_dir)).unwrap();
        let converted = open(&places[0]).commit(&mut |batch| {
            if is_etcd_mode {
                batch.put(Table::Meta, meta::ETCD_MODE, &[1])?;
            }
            let origin = ORIGIN_IN_ETCD.to_le_bytes();
            batch.put(Table::Meta, meta::CLUSTER_ORIGIN, &origin)
        });
        converted.unwrap();
        let wanted = wanted(&places[0], &root.path().join("new"));
        rebuild(&wanted, false).unwrap();
        let members = Membership::load(open(&wanted.to).read().unwrap().as_ref()).unwrap();
        assert_eq!(members.origin(), Some(expected));
    }
}

#[test]
fn recovery_completes_after_an_interruption_at_any_step() {
    let (root, places) = survivors(&[Crafted {
        id: 1,
        terms: vec![1; 2],
        commit: 4,
        applied: 4,
    }]);
    for last in [
        Step::Begun,
        Step::Copied,
        Step::Rewritten,
        Step::Installed,
        Step::Logged,
        Step::Identified,
    ] {
        let wanted = wanted(&places[0], &root.path().join(format!("{last:?}")));
        let stopped = rebuild_in_steps(&wanted, false, &mut |step| {
            if step == last {
                Err(OfflineError::Interrupted)
            } else {
                Ok(())
            }
        });
        assert!(
            matches!(stopped, Err(OfflineError::Interrupted)),
            "{last:?}"
        );
        let config = ServerConfig {
            data_dir: wanted.to.data_dir.clone(),
            ..ServerConfig::default()
        };
        let started = open_member(&config, LogSettings::default());
        if last == Step::Identified {
            assert!(started.is_ok());
            drop(started);
        } else {
            let text = started.err().unwrap().to_string();
            assert!(
                text.contains("is incomplete") && text.contains("again"),
                "{last:?}: {text}"
            );
        }
        let rebuilt = rebuild(&wanted, false).unwrap();
        assert_eq!(rebuilt.already, last == Step::Identified);
        let found = opened(&wanted, &rebuilt);
        assert_eq!((found.1, found.2), (1002, 1002));
        assert!(rebuild(&wanted, false).unwrap().already, "and once more");
    }
}

#[test]
fn non_empty_directories_are_not_changed() {
    let (root, places) = survivors(&[
        Crafted {
            id: 1,
            terms: vec![1],
            commit: 4,
            applied: 4,
        },
        Crafted {
            id: 2,
            terms: vec![1],
            commit: 4,
            applied: 4,
        },
    ]);
    let before = fingerprint(&places[1].data_dir);
    assert!(matches!(
        rebuild(&wanted(&places[0], &places[1].data_dir), false),
        Err(OfflineError::Other { member: 2, .. })
    ));
    assert_eq!(fingerprint(&places[1].data_dir), before);
    let inside = places[0].data_dir.join("deep/new");
    assert!(matches!(
        rebuild(&wanted(&places[0], &inside), false),
        Err(OfflineError::Inside { .. })
    ));
    let full = root.path().join("full");
    fs::create_dir(&full).unwrap();
    fs::write(full.join("letter"), "dear").unwrap();
    assert!(
        rebuild(&wanted(&places[0], &full), false)
            .unwrap_err()
            .to_string()
            .contains("not empty")
    );
    let mut elsewhere = wanted(&places[0], &root.path().join("new"));
    elsewhere.to.wal_dir = Some(full.clone());
    assert!(
        rebuild(&elsewhere, false)
            .unwrap_err()
            .to_string()
            .contains("not empty")
    );
    assert_eq!(fs::read(full.join("letter")).unwrap(), b"dear");
}

#[test]
fn all_members_of_a_new_cluster_get_the_same_data() {
    let (root, places) = survivors(&[Crafted {
        id: 1,
        terms: vec![1],
        commit: 4,
        applied: 3,
    }]);
    let initial = |name: &str, port: u16| InitialMember {
        name: name.into(),
        peer_urls: vec![format!("http://127.0.0.1:{port}")],
    };
    let list = vec![initial("a", 11), initial("b", 12), initial("c", 13)];
    let made: Vec<_> = list
        .iter()
        .map(|own| {
            let wanted = Rebuild {
                name: own.name.clone(),
                advertise_peer_urls: own.peer_urls.clone(),
                initial_cluster: list.clone(),
                ..wanted(&places[0], &root.path().join(&own.name))
            };
            rebuild(&wanted, false).unwrap()
        })
        .collect();
    assert!(
        made.iter()
            .all(|one| one.cluster_id == made[0].cluster_id && one.revision == made[0].revision)
    );
    let ids: std::collections::BTreeSet<_> = made.iter().map(|one| one.member_id).collect();
    assert_eq!(ids.len(), 3);
}

#[test]
fn old_ids_are_refused() {
    let (root, places) = survivors(&[Crafted {
        id: 1,
        terms: vec![1],
        commit: 4,
        applied: 4,
    }]);
    let first = wanted(&places[0], &root.path().join("new"));
    let rebuilt = rebuild(&first, false).unwrap();
    let again = Rebuild {
        token: Some(rebuilt.token),
        ..wanted(&first.to, &root.path().join("newer"))
    };
    assert!(matches!(
        rebuild(&again, false),
        Err(OfflineError::SameIds { .. })
    ));
    assert!(
        rebuild(
            &Rebuild {
                token: None,
                ..again
            },
            false
        )
        .is_ok()
    );
}

#[test]
fn bumped_revision_needs_compaction() {
    let (root, places) = survivors(&[Crafted {
        id: 1,
        terms: vec![1],
        commit: 4,
        applied: 4,
    }]);
    let alone = Rebuild {
        mark_compacted: false,
        ..wanted(&places[0], &root.path().join("new"))
    };
    assert!(matches!(
        rebuild(&alone, false),
        Err(OfflineError::BumpAlone)
    ));
    let neither = Rebuild {
        bump_revision: Some(0),
        ..alone
    };
    assert_eq!(rebuild(&neither, false).unwrap().revision, Some(1));
}
