//! Data moves between a real etcd 3.5.1 and quorate, in both directions, and stays the same.

use std::{
    fs::{self, File},
    io::Write,
    path::{Path, PathBuf},
};

use quorate_proto::{
    authpb::permission::Type,
    etcdserverpb::{
        AlarmRequest, AlarmType, CompactionRequest, DeleteRangeRequest, PutRequest,
        alarm_request::AlarmAction,
    },
};
use quorate_state::etcd::{RecordExport, copy};
use quorate_storage::bbolt::{Database, digest::DigestWriter, write_with_large_leaves};

use super::old_etcd;
use crate::{
    common::{
        Clients, Cluster, Member, ServerCommand,
        auth::{self, with_token},
        blocking::{make_dir, quorate, run},
        migration::{Facts, STEPS, facts, text, write_randomly},
        put, range_all,
    },
    programs,
};

/// Fills a new cluster with random data, users and an alarm.
async fn fill(clients: &mut Clients, seed: u64) {
    write_randomly(clients, seed, STEPS).await;
    auth::enable(
        clients,
        &[(Type::Readwrite, "app/", "app0"), (Type::Read, "other", "")],
    )
    .await;
    let token = auth::log_in(clients, "root").await;
    let alarm = AlarmRequest {
        action: AlarmAction::Activate.into(),
        member_id: 7,
        alarm: AlarmType::Nospace.into(),
    };
    clients
        .maintenance
        .alarm(with_token(&token, alarm))
        .await
        .unwrap();
}

/// Starts members on directories that `make` creates, and checks that each has the expected data.
async fn check(
    server: &ServerCommand,
    size: usize,
    expected: &Facts,
    make: impl Fn(&Member),
) -> Cluster {
    let mut cluster = Cluster::prepare(server, size, &[]);
    cluster.members.iter().for_each(make);
    cluster.members.iter_mut().for_each(Member::start);
    cluster.all_ready().await.unwrap();
    for member in &cluster.members {
        assert_eq!(*expected, facts(&member.endpoint()).await);
    }
    cluster
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn real_etcd_gets_back_the_data_that_it_gave() {
    let etcd = old_etcd().await;
    let etcdutl = programs::etcd().await.join("etcdutl");
    let mut source = Cluster::start_with(&etcd, 1, &["--bcrypt-cost=4"]).await;
    fill(&mut source.clients().await, 1).await;
    let mut expected = facts(&source.members[0].endpoint()).await;
    assert_eq!(
        (
            expected.alarms.len(),
            expected.leases.len(),
            expected.users.len()
        ),
        (1, 5, 3)
    );
    // A new cluster does not get the alarms of the old members.
    expected.alarms.clear();

    // The directory of a killed member.
    source.members[0].kill();
    let from = source.members[0].data_dir.clone();
    let under_test = ServerCommand::under_test();
    let mut ours = check(&under_test, 3, &expected, |member| {
        make_dir(&["migrate", "import", text(&from)], member);
    })
    .await;

    // A snapshot, restored by etcd's own tool.
    let snapshot = ours.dir().join("snapshot.db");
    let endpoint = ours.members[0].endpoint();
    let log_in = format!("--user=root:{}", auth::PASSWORD);
    quorate(&[
        "snapshot",
        "save",
        text(&snapshot),
        "--endpoints",
        &endpoint,
        &log_in,
    ]);
    assert!(
        run(&etcdutl, &["snapshot", "status", text(&snapshot)])
            .contains(&format!(", {}, ", expected.revision))
    );
    let restored = check(&etcd, 3, &expected, |member| {
        run(
            &etcdutl,
            &member.creation_flags(&["snapshot", "restore", text(&snapshot)]),
        );
    })
    .await;
    drop(restored);

    // A native snapshot serves both programs too. etcd answers the request for one with its own.
    let native = ours.dir().join("native.db");
    let save_native = |endpoint: &str| {
        let save = ["snapshot", "save", "--native", text(&native)];
        quorate(&[&save[..], &["--endpoints", endpoint, &log_in]].concat());
        fs::read(&native).unwrap().starts_with(b"quorate snapshot")
    };
    assert!(save_native(&endpoint));
    let restore =
        |member: &Member| make_dir(&["etcdutl", "snapshot", "restore", text(&native)], member);
    drop(check(&under_test, 1, &expected, restore).await);
    let export = |member: &Member| make_dir(&["migrate", "export", text(&native)], member);
    let exported = check(&etcd, 1, &expected, export).await;
    assert!(!save_native(&exported.members[0].endpoint()));
    drop(exported);

    // etcd's format in the layout that a very large store gets.
    let large = with_large_leaves(&snapshot);
    run(&etcdutl, &["snapshot", "status", text(&large)]);
    let restored = check(&etcd, 1, &expected, |member| {
        let restore = ["snapshot", "restore", text(&large)];
        run(&etcdutl, &member.creation_flags(&restore));
    })
    .await;
    rewrite(restored).await;

    // A running member.
    let live = ["migrate", "export", "--endpoints", &endpoint, &log_in];
    let exported = check(&etcd, 1, &expected, |member| make_dir(&live, member)).await;
    rewrite(exported).await;

    // The directory of a killed member.
    ours.members[1].kill();
    let from = ours.members[1].data_dir.clone();
    check(&etcd, 3, &expected, |member| {
        make_dir(&["migrate", "export", text(&from)], member);
    })
    .await;
}

#[tokio::test]
async fn real_etcd_grows_after_an_export_and_its_killed_leader_is_imported() {
    let etcd = old_etcd().await;
    let source = Cluster::single().await;
    put(&mut source.clients().await, "exported", "v").await;
    let mut cluster = Cluster::unjoined(&etcd, 2, &["--strict-reconfig-check=false"]);
    let [first, second] = &mut cluster.members[..] else {
        unreachable!()
    };
    first.set_initial_cluster(&format!("m1={}", first.peer_url()), "new");
    make_dir(
        &["migrate", "export", "--endpoints", &source.endpoints()[0]],
        first,
    );
    first.restart().await;
    quorate(&[
        "etcdctl",
        "--endpoints",
        &first.endpoint(),
        "member",
        "add",
        "m2",
        "--peer-urls",
        &second.peer_url(),
    ]);
    second.set_initial_cluster(
        &format!("m1={},m2={}", first.peer_url(), second.peer_url()),
        "existing",
    );
    second.restart().await;
    let mut clients = Clients::to(&second.endpoint()).await;
    assert_eq!(range_all(&mut clients).await.unwrap().count, 1);

    // The commit index in etcd's log does not include the last write.
    let leader = cluster.leader().await;
    put(&mut clients, "acknowledged", "v").await;
    cluster.members.iter_mut().for_each(Member::kill);
    let mut imported = Cluster::prepare(&ServerCommand::under_test(), 1, &[]);
    make_dir(
        &["migrate", "import", text(&cluster.members[leader].data_dir)],
        &imported.members[0],
    );
    imported.members[0].restart().await;
    assert_eq!(
        range_all(&mut imported.clients().await)
            .await
            .unwrap()
            .count,
        2
    );
}

/// Copies a snapshot into a file with large leaves and free pages, and returns its path.
fn with_large_leaves(snapshot: &Path) -> PathBuf {
    let from = Database::open(File::open(snapshot).unwrap()).unwrap();
    let path = snapshot.with_extension("large");
    let mut file = DigestWriter::new(File::create(&path).unwrap());
    let bucket = RecordExport::BUCKET;
    write_with_large_leaves(&mut file, from.bytes(), bucket, |to| copy(&from, to)).unwrap();
    let digest = file.digest();
    file.write_all(&digest).unwrap();
    path
}

/// Deletes, compacts and writes, so that etcd changes and frees most pages of the file. Then
/// restarts it.
async fn rewrite(mut cluster: Cluster) {
    let mut clients = cluster.clients().await;
    let token = auth::log_in(&mut clients, "root").await;
    let all = DeleteRangeRequest {
        key: "\0".into(),
        range_end: "\0".into(),
        ..DeleteRangeRequest::default()
    };
    let revision = clients
        .kv
        .delete_range(with_token(&token, all))
        .await
        .unwrap()
        .into_inner()
        .header
        .unwrap()
        .revision;
    clients
        .kv
        .compact(with_token(
            &token,
            CompactionRequest {
                revision,
                physical: true,
            },
        ))
        .await
        .unwrap();
    for number in 0..100 {
        let put = PutRequest {
            key: format!("new/{number}").into(),
            value: vec![b'n'; 3000].into(),
            ..PutRequest::default()
        };
        clients.kv.put(with_token(&token, put)).await.unwrap();
    }
    let before = facts(&cluster.members[0].endpoint()).await;
    assert_eq!(before.pairs.len(), 100);
    // The stop commits the puts, so the next start reads them from the file.
    cluster.members[0].terminate().await;
    cluster.members[0].restart().await;
    assert_eq!(before, facts(&cluster.members[0].endpoint()).await);
}
