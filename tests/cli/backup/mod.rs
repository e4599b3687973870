//! `quorate backup` with a local folder. `tests/external/backup/` uses S3 servers and etcd.

mod failures;
mod hashes;
mod kubernetes;
mod local_time;
mod new_cluster;
mod origins;
mod retention;
mod timelines;
mod transfers;
mod undo;

use std::{collections::BTreeMap, fs, path::Path};

use quorate_proto::{
    authpb::permission::Type,
    etcdserverpb::{
        AuthUserChangePasswordRequest, AuthUserDeleteRequest, AuthenticateRequest,
        CompactionRequest, DeleteRangeRequest, LeaseGrantRequest, LeaseRevokeRequest, PutRequest,
    },
};
use rustix::process::Signal;

use crate::common::{
    Clients, Cluster, Member, auth,
    auth::with_token,
    backup::{Backup, objects},
    command, header_revision, http,
    migration::{facts, text, write_randomly},
    put, put_all,
    storage::{put_op, txn},
    wait_for, wait_until,
};

async fn hash(clients: &mut Clients, revision: i64) -> (i64, u32) {
    let answer = clients.hash_kv(revision).await.unwrap();
    (answer.hash_revision, answer.hash)
}

async fn restored(backup: &Backup, args: &[&str]) -> (i64, u32) {
    backup
        .hash(args)
        .await
        .map(|hash| (hash.revision, hash.hash))
        .unwrap()
}

/// Replaces the data of a member by a restore point. Its ids stay the same.
async fn restore_member(backup: &Backup, member: &mut Member, args: &[&str]) {
    member.kill();
    fs::remove_dir_all(&member.data_dir).unwrap();
    let flags = member.creation_flags(args);
    backup
        .run(
            "restore",
            &flags.iter().map(String::as_str).collect::<Vec<_>>(),
        )
        .await
        .unwrap();
    member.restart().await;
}

#[tokio::test]
async fn each_revision_and_time_is_restored_exactly() {
    restore_each_revision_and_time("--native=false").await;
}

#[tokio::test]
async fn each_revision_and_time_is_restored_from_native_snapshots() {
    restore_each_revision_and_time("--native").await;
}

async fn restore_each_revision_and_time(format: &str) {
    let cluster = Cluster::start(1, &["--enable-v2"]).await;
    let backup = Backup::local().encrypted();
    let mut clients = cluster.clients().await;
    let first = put(&mut clients, "early", "secret-value").await;
    let process = backup
        .follow(&cluster.endpoints(), &["--snapshot-after=2kB", format])
        .await;
    let mut times = BTreeMap::new();
    for round in 0..4 {
        txn(
            &mut clients,
            (0..5).map(|i| put_op(format!("k{i}"), vec![round; 500])),
        )
        .await
        .unwrap();
        clients
            .kv
            .delete_range(DeleteRangeRequest {
                key: "k1".into(),
                range_end: "k4".into(),
                prev_kv: false,
            })
            .await
            .unwrap();
        // A new directory is a revision without an event.
        let request =
            ::http::Request::put(format!("/v2/keys/d{round}?dir=true")).header("host", "localhost");
        assert!(
            http::send(
                &cluster.endpoints()[0],
                request.body(String::new()).unwrap()
            )
            .await
            .status()
            .is_success()
        );
        let revision = hash(&mut clients, 0).await.0;
        times.insert(backup.reaches(revision).await, revision);
    }
    let last = hash(&mut clients, 0).await;
    wait_until("a hash of the last revision is recorded", async || {
        backup
            .run("verify", &[])
            .await
            .unwrap()
            .contains(&format!("hashes agree, up to revision {}", last.0))
    })
    .await;
    process.stop(&backup).await;

    for revision in first..=last.0 {
        assert_eq!(
            restored(&backup, &[&format!("--rev={revision}")]).await,
            hash(&mut clients, revision).await
        );
    }
    for (time, revision) in times {
        assert_eq!(
            restored(&backup, &["--at", &time]).await,
            hash(&mut clients, revision).await
        );
    }
    assert_eq!(
        (restored(&backup, &[]).await, backup.states().await),
        (last, vec!["complete".into()])
    );
    let snapshots = objects(&backup.url, "_snapshot_");
    assert!(snapshots.len() > 1);
    // etcd's format has several pages of 4 KiB, even for a single key.
    let is_small = fs::metadata(&snapshots[0]).unwrap().len() < 8192;
    assert_eq!(is_small, format == "--native");
    assert!(objects(&backup.url, "").iter().all(|file| {
        fs::read(file)
            .unwrap()
            .starts_with(b"age-encryption.org/v1")
    }));
    for (point, nearest) in [
        ("--rev=1", first),
        ("--rev=9999", last.0),
        ("--at=2001-01-01T00:00Z", first),
        ("--at=2999-01-01T00:00Z", last.0),
    ] {
        let error = backup.hash(&[point]).await.unwrap_err();
        assert!(
            error.contains(&format!("is not in the backup; the nearest restore point that can be restored is revision {nearest} ")),
            "{error}"
        );
    }
}

#[tokio::test]
async fn leases_users_and_compactions_are_restored() {
    let mut cluster = Cluster::start(1, &["--bcrypt-cost=4"]).await;
    let backup = Backup::local();
    let mut clients = cluster.clients().await;
    clients
        .lease
        .lease_grant(LeaseGrantRequest { id: 77, ttl: 900 })
        .await
        .unwrap();
    let process = backup
        .follow(
            &cluster.endpoints(),
            &[&format!("--user=root:{}", auth::PASSWORD)],
        )
        .await;
    write_randomly(&mut clients, 1, 300).await;
    clients
        .lease
        .lease_revoke(LeaseRevokeRequest { id: 77 })
        .await
        .unwrap();
    auth::enable(&mut clients, &[(Type::Readwrite, "app/", "app0")]).await;
    let root = auth::log_in(&mut clients, "root").await;
    let revision = header_revision(
        &clients
            .kv
            .put(with_token(&root, auth::put("mark")))
            .await
            .unwrap()
            .into_inner()
            .header,
    );
    let before = (
        facts(&cluster.endpoints()[0]).await,
        past_point(&backup, revision).await,
    );

    clients
        .auth
        .user_delete(with_token(
            &root,
            AuthUserDeleteRequest { name: "bob".into() },
        ))
        .await
        .unwrap();
    let change = AuthUserChangePasswordRequest {
        name: "alice".into(),
        password: "new".into(),
        ..Default::default()
    };
    clients
        .auth
        .user_change_password(with_token(&root, change))
        .await
        .unwrap();
    clients
        .lease
        .lease_grant(with_token(&root, LeaseGrantRequest { id: 78, ttl: 800 }))
        .await
        .unwrap();
    let after = facts(&cluster.endpoints()[0]).await;
    past_point(&backup, revision).await;
    process.stop(&backup).await;

    for (args, expected, password) in [
        (&[][..], after, "new"),
        (&["--at", &before.1], before.0, auth::PASSWORD),
    ] {
        restore_member(
            &backup,
            &mut cluster.members[0],
            &[args, &["--keep-revision"]].concat(),
        )
        .await;
        assert_eq!(facts(&cluster.endpoints()[0]).await, expected);
        let login = AuthenticateRequest {
            name: "alice".into(),
            password: password.into(),
        };
        cluster
            .clients()
            .await
            .auth
            .authenticate(login)
            .await
            .unwrap();
    }
    assert_eq!(objects(&backup.url, "_snapshot_").len(), 1);
}

/// Returns a time after now, once the backup has a later poll and the passwords of that time.
async fn past_point(backup: &Backup, revision: i64) -> String {
    let mut times = vec![format!("{:.3}", jiff::Timestamp::now())];
    while times.len() < 4 {
        let later =
            async || Some(backup.reaches(revision).await).filter(|time| Some(time) > times.last());
        times.push(wait_for("the backup advances", later).await);
    }
    wait_until("the passwords are recorded", async || {
        let path = backup.path(&format!("{}.db", rand::random::<u64>()));
        !backup
            .run("restore", &["--snapshot-file", text(&path)])
            .await
            .unwrap()
            .contains("password")
    })
    .await;
    times.swap_remove(2)
}

#[tokio::test]
async fn key_of_a_lease_that_no_poll_has_seen_still_expires() {
    let mut cluster = Cluster::single().await;
    let backup = Backup::local();
    let mut clients = cluster.clients().await;
    put(&mut clients, "a", "1").await;
    backup
        .follow(&cluster.endpoints(), &[])
        .await
        .stop(&backup)
        .await;
    clients
        .lease
        .lease_grant(LeaseGrantRequest { id: 5, ttl: 900 })
        .await
        .unwrap();
    clients
        .kv
        .put(PutRequest {
            lease: 5,
            ..auth::put("held")
        })
        .await
        .unwrap();
    clients
        .lease
        .lease_revoke(LeaseRevokeRequest { id: 5 })
        .await
        .unwrap();
    backup
        .follow(&cluster.endpoints(), &[])
        .await
        .stop(&backup)
        .await;

    restore_member(&backup, &mut cluster.members[0], &["--rev=3"]).await;
    let lease = command::stdout(&mut command::etcdctl(
        &cluster.endpoints(),
        &["lease", "timetolive", "5", "--keys"],
    ))
    .await;
    assert!(
        lease.contains("TTL(60s)") && lease.contains("[held]"),
        "{lease}"
    );
}

#[tokio::test]
async fn old_directories_of_the_http_keys_api_do_not_harm_newer_keys() {
    let mut cluster = Cluster::start(1, &["--enable-v2"]).await;
    let backup = Backup::local();
    let endpoint = cluster.endpoints().remove(0);
    let send = async |method: &str, path: &str| {
        let request = ::http::Request::builder()
            .method(method)
            .uri(format!("/v2/keys/{path}"))
            .header("host", "localhost");
        assert!(
            http::send(&endpoint, request.body(String::new()).unwrap())
                .await
                .status()
                .is_success(),
            "{path}"
        );
    };
    for path in ["dir?dir=true&ttl=900", "x?dir=true", "lock?value=1&ttl=900"] {
        send("PUT", path).await;
    }
    let process = backup.follow(&cluster.endpoints(), &[]).await;
    send("DELETE", "x?dir=true").await;
    for path in [
        "dir?dir=true&prevExist=true&ttl=",
        "dir/k?value=1",
        "x?value=1",
    ] {
        send("PUT", path).await;
    }
    process.stop(&backup).await;
    restore_member(&backup, &mut cluster.members[0], &[]).await;
    let (_, root) = http::get(&endpoint, "/v2/keys/?sorted=true").await;
    let nodes = root["node"]["nodes"].as_array().unwrap().iter();
    let nodes: Vec<_> = nodes
        .map(|node| {
            (
                node["key"].as_str().unwrap(),
                node["dir"] == true,
                node["ttl"].is_number(),
            )
        })
        .collect();
    assert_eq!(
        nodes,
        [
            ("/dir", true, false),
            ("/lock", false, true),
            ("/x", false, false)
        ]
    );
}

#[tokio::test]
async fn revision_larger_than_any_request_is_restored() {
    let cluster = Cluster::single().await;
    let backup = Backup::local();
    let mut clients = cluster.clients().await;
    let before = put_all(
        &clients,
        (0..600).map(|i| (format!("big/{i}/{}", "k".repeat(10_000)), String::new())),
    )
    .await;
    let process = backup.follow(&cluster.endpoints(), &[]).await;
    clients
        .kv
        .delete_range(DeleteRangeRequest {
            key: "big/".into(),
            range_end: "big0".into(),
            prev_kv: false,
        })
        .await
        .unwrap();
    put(&mut clients, "after", "1").await;
    process.stop(&backup).await;
    // The next process reads that revision again, from the history.
    assert!(
        backup
            .follow(&cluster.endpoints(), &[])
            .await
            .stop(&backup)
            .await
            .contains("the backup continues after")
    );
    for revision in before..=before + 2 {
        assert_eq!(
            restored(&backup, &[&format!("--rev={revision}")]).await,
            hash(&mut clients, revision).await
        );
    }
}

#[tokio::test]
async fn restart_leaves_no_gap_unless_a_compaction_overtakes_it() {
    let cluster = Cluster::single().await;
    let backup = Backup::local();
    let mut clients = cluster.clients().await;
    let process = backup.follow(&cluster.endpoints(), &[]).await;
    backup.reaches(put(&mut clients, "a", "1").await).await;
    process.kill().await;
    let missed = put(&mut clients, "a", "2").await;
    put(&mut clients, "a", "3").await;
    let expected = hash(&mut clients, missed).await;
    backup
        .follow(&cluster.endpoints(), &[])
        .await
        .stop(&backup)
        .await;
    assert_eq!(
        restored(&backup, &[&format!("--rev={missed}")]).await,
        expected
    );
    assert!(!backup.states().await.contains(&"gap".into()));

    let lost = put(&mut clients, "a", "4").await;
    put(&mut clients, "a", "5").await;
    put(&mut clients, "a", "6").await;
    clients
        .kv
        .compact(CompactionRequest {
            revision: lost + 2,
            physical: true,
        })
        .await
        .unwrap();
    backup
        .follow(&cluster.endpoints(), &[])
        .await
        .stop(&backup)
        .await;
    let rows = backup.list().await;
    let gap = rows.iter().find(|row| row["state"] == "gap").unwrap();
    assert_eq!(
        (&gap["first_revision"], &gap["last_revision"]),
        (&(lost - 1).into(), &(lost + 2).into())
    );
    let error = backup.hash(&[&format!("--rev={lost}")]).await.unwrap_err();
    assert!(
        error.contains(&format!(
            "nearest restore point that can be restored is revision {}",
            lost - 1
        )),
        "{error}"
    );
    assert_eq!(
        restored(&backup, &["--timeline=newest"]).await,
        hash(&mut clients, 0).await
    );
}

#[tokio::test]
async fn restored_cluster_begins_another_timeline() {
    let mut cluster = Cluster::single().await;
    let backup = Backup::local();
    let mut clients = cluster.clients().await;
    put(&mut clients, "a", "1").await;
    let mut process = backup.follow(&cluster.endpoints(), &[]).await;
    put(&mut clients, "b", "old").await;
    backup.reaches(put(&mut clients, "c", "same").await).await;
    let old = hash(&mut clients, 4).await;

    // The cluster has the same ids and the same last event, and passes the backup's revision
    // unseen.
    process.signal(Signal::STOP);
    restore_member(
        &backup,
        &mut cluster.members[0],
        &["--rev=2", "--keep-revision"],
    )
    .await;
    let mut clients = cluster.clients().await;
    put(&mut clients, "b", "new").await;
    put(&mut clients, "c", "same").await;
    process.signal(Signal::CONT);
    process
        .logs("the cluster has other events up to revision 4")
        .await;
    process.logs("saved a snapshot of revision 4").await;
    put(&mut clients, "d", "1").await;
    process.stop(&backup).await;

    assert_eq!(
        restored(&backup, &["--timeline=newest"]).await,
        hash(&mut clients, 5).await
    );
    assert!(
        backup
            .hash(&["--rev=4"])
            .await
            .unwrap_err()
            .contains("choose one with --timeline")
    );
    let rows = backup.list().await;
    for (row, expected) in [(&rows[0], old), (&rows[2], hash(&mut clients, 4).await)] {
        assert_eq!(
            restored(
                &backup,
                &["--rev=4", "--timeline", row["timeline"].as_str().unwrap()]
            )
            .await,
            expected
        );
    }
    backup.run("verify", &[]).await.unwrap();
}

#[tokio::test]
async fn mistakes_are_refused_before_any_work() {
    let backup = Backup::local();
    for (verb, args, expected) in [
        ("list", &[][..], "No such file or directory"),
        (
            "run",
            &["--recipient=AGE-SECRET-KEY-1"],
            "needs a public key",
        ),
        ("run", &["--keep=0s"], "at least 1s"),
        ("restore", &["--at=soon"], "expected a time"),
        ("restore", &["--prefix=a"], "--into-cluster"),
        ("restore", &["--into-cluster"], "--kubernetes-namespace"),
        ("restore", &["--dry-run"], "--kubernetes-namespace"),
        (
            "restore",
            &["--kubernetes-namespace=a/b"],
            "lower-case letters",
        ),
        (
            "restore",
            &["--kubernetes-namespace=a", "--data-dir=new"],
            "cannot be used with",
        ),
        (
            "restore",
            &["--kubernetes-namespace=a", "--into-cluster", "--prefix=a"],
            "cannot be used with",
        ),
        (
            "restore",
            &["--kubernetes-prefix=a"],
            "--kubernetes-namespace",
        ),
        (
            "restore",
            &["--snapshot-file=new", "--keep-revision"],
            "cannot be used with",
        ),
        ("restore", &["--timeline=last"], "hexadecimal id"),
        ("verify", &["--max-age=0s"], "at least 1s"),
        ("remove", &["--yes"], "--timeline"),
        ("restore", &["--bump-revision=5"], "must be given together"),
        ("restore", &["--snapshot-file=."], "not a regular file"),
        ("restore", &["--snapshot-file=none/file"], "no local folder"),
        ("verify", &["--identity=none"], "age-keygen"),
    ] {
        let error = backup.run(verb, args).await.unwrap_err();
        assert!(
            error.contains(expected) && !error.contains("SECRET"),
            "{verb} {args:?}: {error}"
        );
    }
    fs::create_dir(&backup.url).unwrap();
    assert!(
        backup
            .run("verify", &[])
            .await
            .unwrap_err()
            .contains("has no backup")
    );
    fs::write(Path::new(&backup.url).join("backup2_0_segment_0"), "").unwrap();
    assert!(
        backup
            .run("list", &[])
            .await
            .unwrap_err()
            .contains("written by a newer Quorate")
    );
    let mut other = backup;
    for url in [
        "ftp://host/folder",
        "s3:/bucket/folder",
        "s3://key:SECRET@bucket",
    ] {
        other.url = url.into();
        let error = other.run("run", &[]).await.unwrap_err();
        assert!(
            error.contains("is not a place for backups") && !error.contains("SECRET"),
            "{error}"
        );
    }
    other.url = "s3://bucket/folder".into();
    other
        .env
        .insert("AWS_ENDPOINT_URL", "ftp://127.0.0.1:1".into());
    assert!(
        other
            .run("list", &[])
            .await
            .unwrap_err()
            .contains("AWS_ENDPOINT_URL is no URL")
    );
}

#[tokio::test]
async fn fresh_backup_is_verified_without_a_warning() {
    let cluster = Cluster::single().await;
    for value in ["first", "second", "third"] {
        put(&mut cluster.clients().await, "key", value).await;
    }
    let backup = Backup::local();
    let process = backup.follow(&cluster.endpoints(), &[]).await;
    process.stop(&backup).await;
    let printed = backup.run("verify", &[]).await.unwrap();
    assert!(!printed.contains("Warning"), "{printed}");
}
