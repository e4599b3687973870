//! What a member finds in its data directory: etcd's files, those of an old layout, or a part of
//! them.

use std::{fs, io::Read, path::Path};

use flate2::read::GzDecoder;
use quorate_proto::etcdserverpb::{
    AuthUserChangePasswordRequest, LeaseGrantRequest, LeaseLeasesRequest, MemberAddRequest,
    PutRequest, RangeRequest, RequestOp, TxnRequest, request_op::Request, response_op::Response,
};
use quorate_raft::{LogEntry, LogKind, LogStore, LogWrite};
use quorate_state::{
    apply::{Command, Proposal},
    auth::AuthCommand,
};
use quorate_storage::{
    backend::{Durable, Table, table::meta},
    data_dir::{DataDir, LogOwner},
};
use quorate_testing::log_files::{create_log, reopen_log};

use crate::common::{
    Clients, Cluster, Member, ServerCommand, auth,
    blocking::{make_dir, quorate},
    command, http,
    migration::text,
    put, wait_until,
};

const WAL: &str = "member/wal/0000000000000000-0000000000000000.wal";

/// Prepares a member on the directory of a killed etcd 3.7.1, whose revision is 99.
pub(super) fn on_etcds_files(flags: &[&str]) -> Cluster {
    let cluster = Cluster::prepare(&ServerCommand::under_test(), 1, flags);
    let files = [
        (
            &include_bytes!("../data/etcd/plain-killed-db.gz")[..],
            "member/snap/db",
        ),
        (include_bytes!("../data/etcd/plain-killed-wal.gz"), WAL),
    ];
    for (packed, name) in files {
        let mut bytes = Vec::new();
        let path = cluster.members[0].data_dir.join(name);
        GzDecoder::new(packed).read_to_end(&mut bytes).unwrap();
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, bytes).unwrap();
    }
    cluster
}

async fn failure(member: &mut Member) -> String {
    member.start();
    member.ready().await.expect_err("it must not serve")
}

async fn run(cluster: &Cluster, args: &[&str]) -> String {
    let output = command::output(&mut command::quorate(&cluster.endpoints(), args)).await;
    String::from_utf8([output.stdout, output.stderr].concat()).unwrap()
}

#[tokio::test]
async fn etcd_mode_refuses_what_etcd_lacks_until_it_is_finished() {
    let mut cluster = on_etcds_files(&[]);
    let data = cluster.members[0].data_dir.clone();
    let endpoint = cluster.members[0].endpoint();
    fs::write(data.join("member/snap/backup.db"), "a file of the operator").unwrap();
    cluster.members[0].restart().await;
    let kept = data.join("member/etcd-backup");
    assert!(kept.join("snap/db").exists() && !data.join(WAL).exists());
    assert!(
        run(&cluster, &["status"])
            .await
            .contains("In etcd mode with cluster version 3.7.0")
    );
    assert!(
        run(&cluster, &["doctor"])
            .await
            .contains("etcd mode with cluster version 3.7.0")
    );
    let quota = ["quota", "set", "app/", "--keys=1000"];
    assert!(run(&cluster, &quota).await.contains("migrate finish"));
    let v2_put = async || {
        let request = ::http::Request::put("/v2/keys/a?value=1")
            .header("host", "localhost")
            .body(String::new())
            .unwrap();
        http::read(http::send(&endpoint, request).await).await
    };
    assert!(v2_put().await.1.to_string().contains("migrate finish"));
    // The name of a record of the v2 API is a plain key for etcd.
    put(&mut cluster.clients().await, "!v2/d/x", "v").await;

    assert_eq!(
        run(&cluster, &["migrate", "finish"]).await,
        "The cluster has left etcd mode\n"
    );
    assert_eq!(
        run(&cluster, &["migrate", "finish"]).await,
        "The cluster is not in etcd mode\n"
    );
    // The entry is only in the log, or in the state too.
    for _ in 0..2 {
        cluster.members[0].kill();
        assert!(
            run(&cluster, &["migrate", "export", "--in-place", text(&data)])
                .await
                .contains("is not in etcd mode")
        );
        cluster.members[0].restart().await;
        wait_until("etcd's files are removed", async || !kept.exists()).await;
        assert!(data.join("member/snap/backup.db").exists());
        assert!(!run(&cluster, &quota).await.contains("Error"));
        assert!(v2_put().await.0 < 300);
        assert_eq!(
            run(&cluster, &["get", "!v2/d/x", "--print-value-only"]).await,
            "v\n"
        );
    }
}

/// The export refuses a log with any entry that etcd does not know.
#[tokio::test]
async fn logins_and_expiries_in_etcd_mode_leave_the_way_back_open() {
    let mut cluster = on_etcds_files(&["--bcrypt-cost=4"]);
    cluster.members[0].restart().await;
    let mut clients = cluster.clients().await;
    auth::enable(&mut clients, &[]).await;
    let token = auth::log_in(&mut clients, "root").await;
    clients
        .lease
        .lease_grant(auth::with_token(
            &token,
            LeaseGrantRequest { id: 77, ttl: 1 },
        ))
        .await
        .unwrap();
    wait_until("the lease expires", async || {
        let leases = clients
            .lease
            .lease_leases(auth::with_token(&token, LeaseLeasesRequest {}))
            .await
            .unwrap();
        leases
            .into_inner()
            .leases
            .iter()
            .all(|lease| lease.id != 77)
    })
    .await;
    cluster.members[0].terminate().await;
    cluster.members[0].restart().await;
    let mut clients = cluster.clients().await;
    assert_eq!(
        auth::refused(
            clients
                .kv
                .put(auth::with_token(&token, auth::put("k")))
                .await
        ),
        auth::BAD_TOKEN,
        "as in etcd"
    );
    auth::log_in(&mut clients, "root").await;
    cluster.members[0].kill();
    for _ in 0..2 {
        quorate(&[
            "migrate",
            "export",
            "--in-place",
            text(&cluster.members[0].data_dir),
        ]);
    }
    assert!(cluster.members[0].data_dir.join(WAL).exists());
}

/// etcd 3.4 would stop at the entry, or set an empty password.
#[tokio::test]
async fn export_leaves_no_entry_to_an_etcd_that_misreads_it() {
    let attributes = Command::MemberAttributes(Default::default());
    let password = AuthUserChangePasswordRequest {
        hashed_password: "aGFzaA==".into(),
        ..Default::default()
    };
    for (version, command) in [
        ("3.4.0", attributes),
        (
            "3.4.0",
            Command::Auth(AuthCommand::UserChangePassword(password)),
        ),
        ("3.7.0", Command::Downgrade(Default::default())),
    ] {
        let mut cluster = on_etcds_files(&[]);
        cluster.members[0].restart().await;
        cluster.members[0].terminate().await;
        let dir = DataDir::open(&cluster.members[0].data_dir, None).unwrap();
        dir.open_state()
            .unwrap()
            .commit(&mut |batch| batch.put(Table::Meta, meta::CLUSTER_VERSION, version.as_bytes()))
            .unwrap();
        let log = reopen_log(&dir.log());
        let last = log.state().unwrap().last;
        let data = Proposal::new(1, command).encode();
        let entry = LogEntry {
            index: last.index + 1,
            term: last.term,
            kind: LogKind::Proposal,
            data,
            context: Default::default(),
        };
        log.write(&[LogWrite {
            entries: vec![entry],
            ..LogWrite::default()
        }])
        .unwrap();
        drop((log, dir));
        assert!(
            run(
                &cluster,
                &[
                    "migrate",
                    "export",
                    "--in-place",
                    text(&cluster.members[0].data_dir)
                ]
            )
            .await
            .contains("SIGTERM")
        );
        cluster.members[0].restart().await;
        cluster.members[0].terminate().await;
        quorate(&[
            "migrate",
            "export",
            "--in-place",
            text(&cluster.members[0].data_dir),
        ]);
    }
}

/// etcd 3.5 and 3.6 would report the error, and apply the put on all other members.
#[tokio::test]
async fn refused_transaction_changes_nothing_below_cluster_version_3_7() {
    let mut cluster = on_etcds_files(&[]);
    cluster.members[0].restart().await;
    assert!(
        !run(&cluster, &["downgrade", "enable", "3.6"])
            .await
            .contains("Error")
    );
    let mut clients = cluster.clients().await;
    let txn = |revision| {
        let range = Request::RequestRange(RangeRequest {
            revision,
            ..auth::range("app/", "app0")
        });
        let put = Request::RequestPut(PutRequest {
            value: revision.to_string().into(),
            ..auth::put("written")
        });
        TxnRequest {
            success: [range, put]
                .map(|op| RequestOp { request: Some(op) })
                .into(),
            ..TxnRequest::default()
        }
    };
    let reply = clients.kv.txn(txn(90)).await.unwrap().into_inner();
    assert!(
        matches!(&reply.responses[0].response, Some(Response::ResponseRange(range)) if range.count > 0),
        "{reply:?}"
    );
    assert!(
        clients
            .kv
            .txn(txn(2))
            .await
            .unwrap_err()
            .message()
            .contains("compacted")
    );
    assert_eq!(
        run(&cluster, &["get", "written", "--print-value-only"]).await,
        "90\n"
    );
}

#[tokio::test]
async fn part_of_etcds_files_is_never_taken_for_a_new_member() {
    for (lost, error) in [
        (WAL, "has no write-ahead log of etcd"),
        ("member/snap/db", "it has no member/snap/db"),
    ] {
        let mut cluster = on_etcds_files(&[]);
        fs::remove_file(cluster.members[0].data_dir.join(lost)).unwrap();
        let log = failure(&mut cluster.members[0]).await;
        assert!(log.contains(error), "{log}");
        assert!(
            !cluster.members[0].data_dir.join("member/LOCK").exists(),
            "nothing was changed"
        );
    }
}

#[tokio::test]
async fn raft_snapshot_of_etcd_is_never_taken_for_a_new_member() {
    let mut cluster = Cluster::prepare(&ServerCommand::under_test(), 1, &[]);
    let snap = cluster.members[0].data_dir.join("member/snap");
    fs::create_dir_all(&snap).unwrap();
    fs::write(snap.join("0000000000000002-0000000000000009.snap"), "").unwrap();
    assert!(
        failure(&mut cluster.members[0])
            .await
            .contains("it has no member/snap/db")
    );
}

#[tokio::test]
async fn part_of_own_files_is_never_taken_for_a_new_member() {
    for lost in [
        &["identity", "snap"][..],
        &["identity", "wal"],
        &["identity", "snap", "wal"],
        &["snap"],
        &["wal"],
    ] {
        let mut cluster = Cluster::single().await;
        cluster.members[0].terminate().await;
        for path in lost
            .iter()
            .map(|name| cluster.members[0].data_dir.join("member").join(name))
        {
            fs::remove_dir_all(&path)
                .or_else(|_| fs::remove_file(&path))
                .unwrap();
        }
        let log = failure(&mut cluster.members[0]).await;
        assert!(
            log.contains("is missing or empty") || log.contains("was moved or lost"),
            "{lost:?}: {log}"
        );
    }
}

#[tokio::test]
async fn snapshot_in_the_place_of_the_state_is_refused() {
    let mut cluster = Cluster::single().await;
    let file = cluster.dir().join("snapshot");
    run(&cluster, &["snapshot", "save", text(&file)]).await;
    cluster.members[0].kill();
    fs::copy(file, cluster.members[0].data_dir.join("member/snap/db")).unwrap();
    assert!(
        failure(&mut cluster.members[0])
            .await
            .contains("quorate snapshot restore")
    );
}

#[tokio::test]
async fn forgotten_wal_dir_is_refused_and_leaves_the_member_usable() {
    let mut cluster = Cluster::prepare(&ServerCommand::under_test(), 1, &[]);
    let flag = format!("--wal-dir={}", cluster.dir().join("wal").display());
    let member = &mut cluster.members[0];
    member.add_flags(&[&flag]);
    member.restart().await;
    member.kill();
    member.add_flags(&["--wal-dir="]);
    assert!(failure(member).await.contains("Set --wal-dir"));
    member.add_flags(&[&flag]);
    member.restart().await;
}

#[tokio::test]
async fn interrupted_first_start_begins_anew_with_other_flags() {
    let mut cluster = Cluster::prepare(&ServerCommand::under_test(), 1, &[]);
    let dir = DataDir::open(&cluster.members[0].data_dir, None).unwrap();
    drop(dir.open_state().unwrap());
    quorate_raft::bootstrap(
        &create_log(&dir.log(), LogOwner::new(1, 7)),
        vec![(7, "other".into())],
    )
    .unwrap();
    drop(dir);
    cluster.members[0].restart().await;
}

/// The first member of a cluster keeps flags that name no other member.
#[tokio::test]
async fn emptied_first_member_does_not_begin_a_second_cluster() {
    let mut cluster = Cluster::single().await;
    let first = cluster.members[0].peer_url();
    let second = cluster.add_extra_member("m2").peer_url();
    let add = MemberAddRequest {
        peer_ur_ls: vec![second.clone()],
        is_learner: true,
    };
    Clients::to(&cluster.members[0].endpoint())
        .await
        .cluster
        .member_add(add)
        .await
        .unwrap();
    cluster.members[1].set_initial_cluster(&format!("m1={first},m2={second}"), "existing");
    cluster.members[1].restart().await;
    cluster.members[0].kill();
    fs::remove_dir_all(cluster.members[0].data_dir.join("member")).unwrap();
    // The member waits for a number of heartbeats.
    cluster.members[0].add_flags(&["--heartbeat-interval=10000", "--election-timeout=50000"]);
    assert!(
        failure(&mut cluster.members[0])
            .await
            .contains("other members of its cluster")
    );
    assert!(!cluster.members[0].data_dir.join("member").exists());
}

/// Puts the files where the layouts up to 4 have them.
fn to_old_layout(root: &Path) {
    fs::create_dir(root.join("state")).unwrap();
    fs::write(root.join("state/CURRENT"), "000003.mdb").unwrap();
    let small = ["identity", "directories", "last-run", "LOCK"].map(|name| (name, name));
    for (from, to) in [("snap/db", "state/000003.mdb"), ("wal", "log")]
        .into_iter()
        .chain(small)
    {
        fs::rename(root.join("member").join(from), root.join(to)).unwrap();
    }
    fs::remove_dir_all(root.join("member")).unwrap();
}

#[tokio::test]
async fn old_layout_is_refused_and_its_backup_is_restored() {
    let mut cluster = Cluster::single().await;
    put(&mut cluster.clients().await, "k", "v").await;
    let backup = cluster.dir().join("backup");
    run(&cluster, &["snapshot", "save", text(&backup)]).await;
    let member = &mut cluster.members[0];
    member.kill();
    let data = member.data_dir.clone();
    to_old_layout(&data);
    let read_state = || fs::read(data.join("state/000003.mdb")).unwrap();
    let before = read_state();

    let log = failure(member).await;
    assert!(log.contains("has a layout that is too old"), "{log}");
    assert!(!data.join("member").exists());
    assert!(read_state() == before);

    fs::remove_dir_all(&data).unwrap();
    make_dir(&["snapshot", "restore", text(&backup)], member);
    member.restart().await;
    assert_eq!(
        run(&cluster, &["get", "k", "--print-value-only"]).await,
        "v\n"
    );
}

/// Regression: its first entry looked like the start of the restored logs, and it served an empty
/// store.
#[tokio::test]
async fn empty_founder_gets_the_data_of_restored_ones() {
    let mut cluster = start_partly_restored(2).await;
    cluster.members[0].ready().await.unwrap();
    let found = Clients::to(&cluster.members[0].endpoint())
        .await
        .kv
        .range(auth::range("k", ""))
        .await
        .unwrap();
    assert_eq!(found.into_inner().count, 1);
}

#[tokio::test]
async fn quorum_of_empty_founders_gives_way_to_a_restored_member() {
    let mut cluster = start_partly_restored(1).await;
    let founder = &cluster.members[0];
    let gives_way = async || founder.log_text().contains("m1 has another history");
    wait_until("the founder gives way", gives_way).await;
    let snapshot = cluster.dir().join("snapshot");
    for member in &mut cluster.members {
        member.kill();
        fs::remove_dir_all(&member.data_dir).unwrap();
        make_dir(&["snapshot", "restore", text(&snapshot)], member);
    }
    cluster.members.iter_mut().for_each(Member::start);
    cluster.all_ready().await.unwrap();
    assert_eq!(
        run(&cluster, &["get", "k", "--print-value-only"]).await,
        "v\n"
    );
}

/// Starts empty founders and then `restored` members with the key `k`, three in all.
async fn start_partly_restored(restored: usize) -> Cluster {
    let source = Cluster::single().await;
    let mut cluster = Cluster::prepare(&ServerCommand::under_test(), 3, &[]);
    let snapshot = cluster.dir().join("snapshot");
    put(&mut source.clients().await, "k", "v").await;
    quorate(&[
        "snapshot",
        "save",
        text(&snapshot),
        "--endpoints",
        &source.members[0].endpoint(),
    ]);
    let members = &mut cluster.members;
    members[..3 - restored].iter_mut().for_each(Member::start);
    wait_until("the founder has begun", async || {
        members[0].data_dir.join("member/identity").exists()
    })
    .await;
    if restored == 1 {
        members[0].ready().await.unwrap();
    }
    for member in &mut members[3 - restored..] {
        let args = member.creation_flags(&[
            "snapshot",
            "restore",
            text(&snapshot),
            "--data-dir",
            text(&member.data_dir),
        ]);
        quorate(&args.iter().map(String::as_str).collect::<Vec<_>>());
        member.start();
    }
    cluster
}
