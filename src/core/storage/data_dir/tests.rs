//! Tests of the lock, the identity, and the exchange of state files.

use std::{fs, os::unix::fs::MetadataExt};

use super::{
    identity::parse_identity,
    paths::{DURABLE_MARK, state_file},
    unchanged::{DamagedDir, ReadOnlyDir},
    *,
};
use crate::backend::{Durable, Lmdb, Table};

#[test]
fn any_part_of_an_old_layout_is_refused_and_left_unchanged() {
    let identity = r#"{"layout":6,"cluster_id":1,"member_id":2,"name":"m"}"#;
    for name in [
        "member/identity",
        "identity",
        "unfinished",
        "state/CURRENT",
        "log/0000000000000001.raftlog",
    ] {
        let folder = tempfile::tempdir().unwrap();
        let root = folder.path();
        let file = root.join(name);
        let parent = file.parent().unwrap();
        fs::create_dir_all(parent).unwrap();
        fs::write(&file, identity).unwrap();

        for error in [
            DataDir::open(root, None).err(),
            ReadOnlyDir::open(root).err(),
            DamagedDir::open(root).err(),
        ] {
            assert!(
                matches!(error, Some(DataDirError::Older { .. })),
                "{name}: {error:?}"
            );
        }
        assert!(DataDir::begin_filling(root, None).is_err(), "{name}");
        assert!(DataDir::begin_conversion(root, None).is_err(), "{name}");
        assert_eq!(fs::read_to_string(&file).unwrap(), identity);
        for folder in [root, parent] {
            assert_eq!(fs::read_dir(folder).unwrap().count(), 1, "{name}");
        }
    }
}

#[test]
fn parent_of_a_data_directory_is_not_reported_as_damaged() {
    let parent = tempfile::tempdir().unwrap();
    drop(DataDir::open(&parent.path().join("default"), None).unwrap());
    for error in [
        ReadOnlyDir::open(parent.path()).err(),
        DamagedDir::open(parent.path()).err(),
    ] {
        assert!(
            matches!(error, Some(DataDirError::NoMemberFolder { .. })),
            "{error:?}"
        );
    }
}

#[test]
fn data_directory_is_locked_while_open() {
    let root = tempfile::tempdir().unwrap();
    let held = DataDir::open(root.path(), None).unwrap();
    assert!(matches!(
        DataDir::open(root.path(), None),
        Err(DataDirError::Locked { .. })
    ));
    drop(held);
    DataDir::open(root.path(), None).unwrap();
}

#[test]
fn identity_reads_back_and_a_newer_layout_is_refused() {
    let root = tempfile::tempdir().unwrap();
    let dir = DataDir::open(root.path(), None).unwrap();
    assert_eq!(dir.identity().unwrap(), None);
    dir.set_identity(LogOwner::new(1, u64::MAX), "a name")
        .unwrap();
    assert_eq!(dir.identity().unwrap().unwrap().member_id, u64::MAX);
    let newer = StoredIdentity {
        layout: LAYOUT + 1,
        cluster_id: 1,
        member_id: 2,
        name: String::new(),
        log_id: 3,
    };
    fs::write(
        root.path().join("member/identity"),
        serde_json::to_vec(&newer).unwrap(),
    )
    .unwrap();
    assert!(
        matches!(dir.identity(), Err(DataDirError::Newer { found, .. }) if found == LAYOUT + 1)
    );
}

#[test]
fn changed_identity_is_refused() {
    let root = tempfile::tempdir().unwrap();
    let dir = DataDir::open(root.path(), None).unwrap();
    dir.set_identity(LogOwner::new(1, 77), "a name").unwrap();
    let path = root.path().join("member/identity");
    let changed = fs::read_to_string(&path).unwrap().replace("77", "78");
    fs::write(&path, changed).unwrap();
    assert!(matches!(dir.identity(), Err(DataDirError::Identity { .. })));
}

#[test]
fn installed_state_replaces_the_old_one_and_unused_files_are_removed() {
    let root = tempfile::tempdir().unwrap();
    let dir = DataDir::open(root.path(), None).unwrap();
    drop(dir.open_state().unwrap());
    let next = dir.new_state_path();
    let unused = dir.new_state_path();
    drop((Lmdb::open(&next).unwrap(), Lmdb::open(&unused).unwrap()));
    let inode = next.metadata().unwrap().ino();
    dir.install_state(&next).unwrap();
    drop(dir);
    DataDir::open(root.path(), None)
        .unwrap()
        .open_state()
        .unwrap();
    assert_eq!(state_file(root.path()).metadata().unwrap().ino(), inode);
    assert!(!next.exists() && !unused.exists());
}

/// Regression test: a defragmentation removed the file of a snapshot that was being received.
/// The snapshot was then installed as a new, empty file.
#[test]
fn installing_a_state_keeps_a_snapshot_that_is_being_received() {
    let root = tempfile::tempdir().unwrap();
    let dir = DataDir::open(root.path(), None).unwrap();
    drop(dir.open_state().unwrap());
    let arriving = dir.new_state_path();
    let copy = dir.new_state_path();
    drop((Lmdb::open(&arriving).unwrap(), Lmdb::open(&copy).unwrap()));
    dir.install_state(&copy).unwrap();
    assert!(arriving.exists());
    dir.install_state(&arriving).unwrap();
    assert!(matches!(
        dir.install_state(&arriving),
        Err(DataDirError::StateLost { .. })
    ));
}

#[test]
fn lost_and_found_does_not_make_a_log_directory_non_empty() {
    let root = tempfile::tempdir().unwrap();
    let log = tempfile::tempdir().unwrap();
    fs::create_dir(log.path().join("lost+found")).unwrap();
    drop(DataDir::begin_filling(root.path(), Some(log.path())).unwrap());
    fs::write(log.path().join("1.raftlog"), "").unwrap();
    assert!(
        !DataDir::begin_filling(root.path(), Some(log.path()))
            .unwrap()
            .has_log()
            .unwrap()
    );
    assert!(log.path().join("lost+found").exists());
}

/// Regression: after a crash of a first start, a restore called the directory not empty.
#[test]
fn directory_with_only_the_mark_of_a_crash_can_be_filled() {
    let root = tempfile::tempdir().unwrap();
    drop(DataDir::open(root.path(), None).unwrap());
    fs::write(paths::crash_mark(root.path()), "").unwrap();
    DataDir::begin_filling(root.path(), None).unwrap();
}

#[test]
fn used_directory_without_its_state_is_refused() {
    let root = tempfile::tempdir().unwrap();
    let dir = DataDir::open(root.path(), None).unwrap();
    drop(dir.open_state().unwrap());
    dir.set_identity(LogOwner::new(1, 2), "m").unwrap();
    drop(dir.open_state().unwrap());
    fs::remove_file(state_file(root.path())).unwrap();
    assert!(matches!(
        dir.open_state(),
        Err(DataDirError::StateLost { .. })
    ));
    assert!(
        !state_file(root.path()).exists(),
        "nothing is made in its place"
    );
}

#[test]
fn mangled_identity_is_refused() {
    let root = tempfile::tempdir().unwrap();
    let dir = DataDir::open(root.path(), None).unwrap();
    dir.set_identity(LogOwner::new(1, u64::MAX), "a name")
        .unwrap();
    let path = root.path().join("member/identity");
    let written = dir.identity().unwrap().unwrap();
    let bytes = fs::read(&path).unwrap();
    quorate_testing::mangle::never_panics(&[bytes], |bytes| {
        if let Ok(identity) = parse_identity(root.path(), bytes) {
            assert_eq!(identity, written);
        }
    });
}

#[test]
fn interrupted_setting_aside_leaves_one_log() {
    let folder = tempfile::tempdir().unwrap();
    let root = folder.path().join("data");
    let wal = folder.path().join("wal");
    drop(DataDir::open(&root, Some(&wal)).unwrap());
    fs::write(wal.join("1.raftlog"), "entries").unwrap();
    fs::write(wal.join(DURABLE_MARK), "mark").unwrap();
    // A folder is in the way of the last file.
    let obstacle = paths::log_dir(&root, None).join(DURABLE_MARK);
    fs::create_dir(&obstacle).unwrap();
    set_aside::set_aside(&root, Some(&wal)).unwrap_err();
    fs::remove_dir(&obstacle).unwrap();

    let dir = DataDir::open(&root, Some(&wal)).unwrap();
    assert_eq!(
        fs::read(dir.log().directory.join("1.raftlog")).unwrap(),
        b"entries"
    );
}

/// Regression: 0.1.0 called a directory with the new tables damaged, and advised a repair.
#[test]
fn layout_is_raised_whichever_way_the_state_gets_a_new_table() {
    let put = |state: &Lmdb, table| state.commit(&mut |batch| batch.put(table, b"k", b"v"));
    let layout = |dir: &DataDir| dir.identity().unwrap().unwrap().layout;
    for way in ["commit", "commit to a copy", "snapshot", "restore"] {
        let root = tempfile::tempdir().unwrap();
        let dir = DataDir::open(root.path(), None).unwrap();
        let state = dir.open_state().unwrap();
        if way == "restore" {
            put(&state, Table::Event).unwrap();
        }
        dir.set_identity(LogOwner::new(1, 2), "m").unwrap();
        if way != "restore" {
            put(&state, Table::User).unwrap();
            assert_eq!(layout(&dir), PREVIOUS_LAYOUT, "{way}");
        }

        let path = dir.new_state_path();
        match way {
            "commit" => put(&state, Table::Origin).unwrap(),
            "commit to a copy" => {
                let copy = dir.adopt_state(&path, Lmdb::open(&path).unwrap());
                dir.install_state(&path).unwrap();
                assert_eq!(layout(&dir), PREVIOUS_LAYOUT);
                put(&copy, Table::Origin).unwrap();
            }
            "snapshot" => {
                put(&Lmdb::open(&path).unwrap(), Table::Event).unwrap();
                dir.install_state(&path).unwrap();
            }
            _ => {}
        }
        assert_eq!(layout(&dir), LAYOUT, "{way}");
    }
}
