//! Tests of the names of objects, and of the entries in segments.

use super::*;

#[test]
fn only_exact_names_are_objects() {
    let name = "backup1_6950000000000001_0000000012_segment_7_9_1000_2000_c1_6950000000000001_0_0_ab_123_ff-c0de.zst.age";
    let object = Object::parse(name).unwrap();
    assert_eq!(
        (
            object.number,
            object.first,
            object.last,
            object.ended,
            object.bytes
        ),
        (12, 7, 9, 2000, 123)
    );
    for other in [
        format!("{name}#1"),
        name.replace("_7_", "_07_"),
        name.replace("_7_", "_-7_"),
        name.replace("zst", "db"),
    ] {
        assert_eq!(Object::parse(&other), None, "{other}");
    }
}

fn event(revision: i64) -> Event {
    Event {
        kv: Some(KeyValue {
            key: "k".into(),
            mod_revision: revision,
            ..KeyValue::default()
        }),
        ..Event::default()
    }
}

/// Returns the time and revision of each entry. Those of polls are negative.
fn entries(
    Upload {
        object,
        mut contents,
    }: Upload,
) -> Vec<(Millis, i64)> {
    contents.rewind().unwrap();
    let keys = SecretKeys::default();
    let entries = unpack(object, contents, &keys).unwrap().map(Result::unwrap);
    let revision = |content| match content {
        Some(Content::Event(event)) => event.kv.unwrap().mod_revision,
        Some(Content::Poll(poll)) => -poll.revision,
        _ => unreachable!(),
    };
    entries
        .map(|entry| (entry.time, revision(entry.content)))
        .collect()
}

#[test]
fn late_events_get_the_time_of_the_poll_that_has_seen_them() {
    let keys = PublicKeys::default();
    let poll = |revision| Poll {
        revision,
        ..Poll::default()
    };
    let mut recorder = Recorder::begin(keys.clone(), 1, 1, 1, 10);
    recorder.poll(poll(2), 20).unwrap();
    recorder.poll(poll(3), 30).unwrap();
    let mut digest = EventDigest::default();
    for (revision, arrival) in [(2, 50), (3, 51), (4, 52), (5, 5)] {
        recorder.event(event(revision), None, arrival).unwrap();
        recorder.complete(revision).unwrap();
        digest.add(&event(revision));
    }
    // The connection ends within a revision.
    recorder.event(event(6), None, 60).unwrap();
    recorder.event(event(6), None, 70).unwrap();
    let sealed = recorder.seal().unwrap().unwrap();
    assert_eq!(
        (
            sealed.object.first,
            sealed.object.last,
            sealed.object.digest
        ),
        (2, 5, digest.finish(&keys))
    );
    assert_eq!(
        entries(sealed),
        [
            (20, 2),
            (20, -2),
            (30, 3),
            (30, -3),
            (52, 4),
            (52, 5),
            (60, 6),
            (60, 6)
        ]
    );
    assert_eq!(recorder.place().first, 6);
}

#[test]
fn segment_under_another_name_is_refused() {
    let mut recorder = Recorder::begin(PublicKeys::default(), 1, 1, 1, 10);
    recorder.event(event(2), None, 20).unwrap();
    let Upload {
        object,
        mut contents,
    } = recorder.seal().unwrap().unwrap();
    contents.rewind().unwrap();
    let error = unpack(
        Object {
            number: 1,
            ..object
        },
        contents,
        &SecretKeys::default(),
    )
    .err()
    .unwrap();
    assert!(
        error
            .to_string()
            .ends_with("it has the contents of another object")
    );
}

#[tokio::test]
async fn large_object_in_a_folder_is_complete_or_absent() {
    let folder = tempfile::tempdir().unwrap();
    let store = Store::open(folder.path().to_str().unwrap(), false).unwrap();
    let mut contents = std::io::Cursor::new(b"0123456".repeat(3_000_000));
    std::fs::create_dir(folder.path().join("taken")).unwrap();
    store.put("taken", &mut contents).await.unwrap_err();
    assert_eq!(folder.path().read_dir().unwrap().count(), 1);

    // The library escapes some characters of this name.
    let name = "a [large] 100% object";
    store.put(name, &mut contents).await.unwrap();
    let mut found = Vec::new();
    assert!(store.get(name, &mut found, &|_| true).await.unwrap());
    assert!(found == *contents.get_ref());
    assert_eq!(folder.path().read_dir().unwrap().count(), 2);
}

/// Regression: each killed upload left a file of up to the snapshot's size for ever.
#[tokio::test]
async fn only_old_unfinished_files_are_deleted() {
    let folder = tempfile::tempdir().unwrap();
    let store = Store::open(folder.path().to_str().unwrap(), false).unwrap();
    let names = ["unfinished#recent", "unfinished#old", "of the operator#1"];
    for (name, hours) in names.into_iter().zip([23, 25, 25]) {
        let file = std::fs::File::create(folder.path().join(name)).unwrap();
        let age = std::time::Duration::from_hours(hours);
        file.set_modified(std::time::SystemTime::now() - age)
            .unwrap();
    }
    let undeletable = folder.path().join("unfinished#folder");
    std::fs::create_dir(&undeletable).unwrap();
    let undeletable = std::fs::File::open(undeletable).unwrap();
    undeletable.set_modified(std::time::UNIX_EPOCH).unwrap();

    let error = store.delete_abandoned_files().await.unwrap_err();
    assert!(error.to_string().contains("unfinished#folder"), "{error}");
    let remains = names.map(|name| folder.path().join(name).exists());
    assert_eq!(remains, [true, false, true]);
}

/// Regression: the end of an upload freed 10 GB at once, and a member's writes waited for a second.
#[tokio::test]
async fn temporary_snapshot_is_emptied_before_its_last_handle_is_closed() {
    let file = crate::store::SnapshotFile::create().unwrap();
    let handle = file.handle().unwrap();
    handle.set_len(20 << 20).unwrap();
    drop(file);
    let emptied = async {
        while handle.metadata().unwrap().len() > 0 {
            tokio::task::yield_now().await;
        }
    };
    let limit = std::time::Duration::from_secs(30);
    tokio::time::timeout(limit, emptied).await.unwrap();
}

#[tokio::test]
async fn large_and_small_objects_get_the_same_folder_and_permissions() {
    let root = tempfile::tempdir().unwrap();
    let folder = root.path().join("store");
    let link = root.path().join("link");
    std::fs::create_dir(&folder).unwrap();
    std::os::unix::fs::symlink(&folder, &link).unwrap();
    let store = Store::open(link.to_str().unwrap(), false).unwrap();
    std::fs::remove_file(&link).unwrap();

    let name = "n".repeat(250);
    let mut permissions = Vec::new();
    for bytes in [1, 9 << 20] {
        std::fs::remove_dir_all(&folder).unwrap();
        let mut contents = std::io::Cursor::new(vec![0; bytes]);
        store.put(&name, &mut contents).await.unwrap();
        permissions.push(folder.join(&name).metadata().unwrap().permissions());
    }
    assert_eq!(permissions[0], permissions[1]);
}

#[tokio::test]
async fn each_attempt_has_a_new_name_and_a_second_delete_is_no_error() {
    let folder = tempfile::tempdir().unwrap();
    let store = Store::open(folder.path().to_str().unwrap(), false).unwrap();
    let mut recorder = Recorder::begin(PublicKeys::default(), 1, 1, 1, 10);
    recorder.event(event(2), None, 20).unwrap();
    let mut upload = recorder.seal().unwrap().unwrap();
    for _ in 0..2 {
        store.upload(&mut upload).await.unwrap();
    }
    assert_eq!(
        Catalog::read(&store).await.unwrap().segments.all().count(),
        2
    );
    for _ in 0..2 {
        store.delete(&upload.object).await.unwrap();
    }
    assert_eq!(
        Catalog::read(&store).await.unwrap().segments.all().count(),
        1
    );
}

#[tokio::test]
async fn revision_that_two_runs_recorded_is_ambiguous_only_from_their_first_difference() {
    let folder = tempfile::tempdir().unwrap();
    let store = Store::open(folder.path().to_str().unwrap(), false).unwrap();
    // Each revision has the number of its change in `version`.
    let record = async |recorder: &mut Recorder, changes: &[(i64, i64)], time| {
        for &(revision, version) in changes {
            let kv = event(revision).kv.map(|kv| KeyValue { version, ..kv });
            recorder
                .event(
                    Event {
                        kv,
                        ..Event::default()
                    },
                    None,
                    time,
                )
                .unwrap();
            recorder.complete(revision).unwrap();
        }
        let mut upload = recorder.seal().unwrap().unwrap();
        store.upload(&mut upload).await.unwrap();
        upload.object
    };
    let mut old = Recorder::begin(PublicKeys::default(), 1, 1, 1, 10);
    let common = record(&mut old, &[(2, 1)], 20).await;
    record(&mut old, &[(3, 1), (4, 1), (5, 1), (6, 1)], 30).await;
    let mut new = Recorder::resume(PublicKeys::default(), [common].into_iter(), 9000).unwrap();
    new.reconnect(9000);
    for changes in [&[(3, 1)][..], &[(4, 1), (5, 2)], &[(6, 1)]] {
        record(&mut new, changes, 9000).await;
    }
    for revision in 2..=6 {
        let backup = Backup::open(store.clone(), SecretKeys::default(), &drop, &|_, _| {})
            .await
            .unwrap();
        // There is no snapshot, so a unique revision gets another error.
        let error = backup
            .rebuild(RestorePoint::Revision(revision))
            .await
            .err()
            .unwrap();
        assert_eq!(
            matches!(error, Error::Ambiguous(_)),
            revision >= 5,
            "{revision}: {error}"
        );
    }
}

/// Regression: a backup stayed "damaged" after a compaction had overtaken its very first seconds.
#[tokio::test]
async fn ended_timeline_without_a_snapshot_is_damage_unless_its_runs_say_that_they_saved_none() {
    for (case, runs, is_damage) in [
        ("its only run says so", &[true][..], false),
        ("both runs say so", &[true, true], false),
        ("its only run does not", &[false], true),
        ("one of two runs does not", &[true, false], true),
    ] {
        let folder = tempfile::tempdir().unwrap();
        let store = Store::open(folder.path().to_str().unwrap(), false).unwrap();
        for (timeline, time) in [(1, 10), (2, 9000)] {
            for &says_so in runs {
                let mut recorder = Recorder::begin(PublicKeys::default(), 1, timeline, 1, time);
                recorder.event(event(2), None, time).unwrap();
                recorder.complete(2).unwrap();
                if says_so {
                    recorder.end_without_snapshot().unwrap();
                }
                let mut upload = recorder.seal().unwrap().unwrap();
                store.upload(&mut upload).await.unwrap();
            }
        }
        let backup = Backup::open(store, SecretKeys::default(), &drop, &|_, _| {});
        let problems = backup.await.unwrap().verify().await.unwrap().problems;
        let (of_ended, of_newest): (Vec<_>, Vec<_>) = problems
            .iter()
            .partition(|problem| problem.starts_with("in timeline 1,"));
        assert_eq!(of_ended.len(), usize::from(is_damage), "{case}");
        // The newest timeline must always have a restore point.
        assert_eq!(of_newest.len(), 1, "{case}");
    }
}

#[test]
fn keys_and_buckets_need_their_features() {
    let lacks_feature = |error| matches!(error, Some(Error::MissingFeature { .. }));
    let encrypted = Object {
        is_encrypted: true,
        ..Object::default()
    };
    for error in [
        PublicKeys::parse(&["age1".into()]).err(),
        SecretKeys::read(&["missing".into()]).err(),
        SecretKeys::default().check_encryption(&encrypted).err(),
    ] {
        assert_ne!(lacks_feature(error), cfg!(feature = "encryption"));
    }
    let error = Store::open("s3://bucket/prefix", true).err();
    assert_ne!(lacks_feature(error), cfg!(feature = "cloud-stores"));
}
