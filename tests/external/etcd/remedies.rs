//! Each test provokes an error of the migration, and follows its remedy to the end, with real etcd.

use std::{fs, os::unix::process::CommandExt, process::Command};

use quorate_proto::{
    authpb::permission::Type,
    etcdserverpb::{
        AuthRoleAddRequest, AuthRoleGetRequest, AuthRoleRevokePermissionRequest, HashRequest,
        MemberAddRequest, PutRequest, RangeRequest,
    },
};
use quorate_state::membership::Membership;
use quorate_storage::{
    backend::{Durable, Table},
    data_dir::DataDir,
};

use super::runbooks::{FLAGS, as_root, change, start, state};
use crate::{
    common::{
        Clients, Cluster, Member, ServerCommand, auth,
        auth::with_token,
        blocking::{copy_program, run},
        faults::disk::SmallDisks,
        http,
        migration::text,
        put, range_all,
        remedies::{advised, falsify, refusal, refused_step, replace, replacement, step},
        storage::{alarms, delete_op, fill, txn},
        wait_until, wait_until_writable,
    },
    programs,
    programs::ETCD_RELEASES,
};

const DATABASE: &str = "member/snap/db";
const CHECK: [&str; 2] = ["migrate", "check"];

async fn etcd(release: &str) -> ServerCommand {
    println!("etcd {release}");
    ServerCommand::from_line(text(&programs::etcd_release(release).await.join("etcd")))
}

async fn newest_etcd() -> ServerCommand {
    etcd(ETCD_RELEASES[2]).await
}

async fn swap_to_quorate(member: &mut Member) {
    member.terminate().await;
    start(std::slice::from_mut(member), &ServerCommand::under_test()).await;
}

async fn count_keys(member: &Member) -> i64 {
    range_all(&mut Clients::to(&member.endpoint()).await)
        .await
        .unwrap()
        .count
}

/// Regression: the log advised `migrate finish` and `member repair`, which both refuse beside etcd.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn damaged_member_beside_etcd_is_replaced_by_either_program() {
    for (release, goes_back) in ETCD_RELEASES.into_iter().zip([false, true, false]) {
        let etcd = etcd(release).await;
        let mut cluster = Cluster::start_with(&etcd, 3, &["--bcrypt-cost=4"]).await;
        auth::enable(&mut cluster.clients().await, &[]).await;
        let (mut clients, token) = as_root(&cluster.members[0]).await;
        clients
            .kv
            .put(with_token(
                &token,
                PutRequest {
                    value: "the-right-value".into(),
                    ..auth::put("k")
                },
            ))
            .await
            .unwrap();
        let before = state(&cluster.members).await;
        let member = &mut cluster.members[0];
        swap_to_quorate(member).await;
        member.terminate().await;
        falsify(
            &member.data_dir.join(DATABASE),
            "the-right-value",
            "the-wrong-value",
        );
        let mut command = advised(&refusal(member).await, "member replace");
        command.push(format!("--user=root:{}", auth::PASSWORD));
        if goes_back {
            member.set_command(etcd);
        }
        replace(&mut cluster, 0, &command).await;
        assert_eq!(state(&cluster.members).await.data, before.data);
        change(&cluster.members[0], 0).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn etcd_continues_alone_when_the_other_of_two_members_is_damaged() {
    let mut cluster = Cluster::start_with(&newest_etcd().await, 2, &[]).await;
    put(&mut cluster.clients().await, "k", "the-right-value").await;
    let [first, second] = &mut cluster.members[..] else {
        unreachable!()
    };
    swap_to_quorate(second).await;
    second.terminate().await;
    falsify(
        &second.data_dir.join(DATABASE),
        "the-right-value",
        "the-wrong-value",
    );
    assert!(refusal(second).await.contains("--force-new-cluster"));
    first.kill();
    first.add_flags(&["--force-new-cluster"]);
    first.restart().await;
    let add = MemberAddRequest {
        peer_ur_ls: vec![second.peer_url()],
        is_learner: false,
    };
    let mut clients = Clients::to(&first.endpoint()).await;
    wait_until("etcd adds the member", async || {
        clients.cluster.member_add(add.clone()).await.is_ok()
    })
    .await;
    fs::remove_dir_all(&second.data_dir).unwrap();
    second.add_flags(&["--initial-cluster-state=existing"]);
    second.restart().await;
    assert_eq!(
        range_all(&mut Clients::to(&second.endpoint()).await)
            .await
            .unwrap()
            .kvs[0]
            .value,
        "the-right-value"
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn check_passes_when_the_differing_member_is_replaced() {
    let mut cluster = Cluster::start_with(&newest_etcd().await, 3, &FLAGS).await;
    let mut clients = cluster.clients().await;
    put(&mut clients, "k", "the-right-value").await;
    // This call makes etcd commit its database.
    let id = clients
        .maintenance
        .hash(HashRequest {})
        .await
        .unwrap()
        .into_inner()
        .header
        .unwrap()
        .member_id;
    cluster.members[0].terminate().await;
    refused_step(&cluster, &CHECK, "cannot spare a member").await;
    falsify(
        &cluster.members[0].data_dir.join(DATABASE),
        "the-right-value",
        "the-wrong-value",
    );
    cluster.members[0].restart().await;
    refused_step(
        &cluster,
        &CHECK,
        "replace the one that differs from the majority",
    )
    .await;
    cluster.members[0].terminate().await;
    let command = replacement(&cluster.members[0], id);
    replace(&mut cluster, 0, &command).await;
    step(&cluster, &CHECK).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn check_passes_when_a_full_etcd_has_space_again() {
    let mut cluster =
        Cluster::start_with(&newest_etcd().await, 1, &["--quota-backend-bytes=2000000"]).await;
    let mut clients = cluster.clients().await;
    fill(&mut clients).await;
    wait_until("the alarm is raised", async || {
        alarms(&mut clients)
            .await
            .is_some_and(|raised| !raised.is_empty())
    })
    .await;
    refused_step(
        &cluster,
        &CHECK,
        "`quorate defrag --cluster` and `quorate alarm disarm`",
    )
    .await;
    step(&cluster, &["del", "0001", "1"]).await;
    let revision = txn(&mut clients, [delete_op("0000/00")]).await.unwrap();
    step(
        &cluster,
        &["compaction", "--physical", &revision.to_string()],
    )
    .await;
    step(&cluster, &["defrag", "--cluster"]).await;
    step(&cluster, &["alarm", "disarm"]).await;
    step(&cluster, &CHECK).await;
    swap_to_quorate(&mut cluster.members[0]).await;
    wait_until_writable(&cluster.members[0].endpoint()).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn deleted_v2_keys_leave_the_raft_snapshot_with_the_advised_flag() {
    let etcd = etcd(ETCD_RELEASES[0]).await;
    let mut cluster =
        Cluster::start_with(&etcd.and(&["--enable-v2", "--snapshot-count=1"]), 1, &[]).await;
    let endpoint = cluster.members[0].endpoint();
    let v2 = async |method: &str, query: &str| {
        let request = ::http::Request::builder()
            .method(method)
            .uri(format!("/v2/keys/old?{query}"))
            .header("host", "localhost");
        assert!(
            http::send(&endpoint, request.body(String::new()).unwrap())
                .await
                .status()
                .is_success()
        );
    };
    v2("PUT", "value=1").await;
    for key in ["a", "b", "c"] {
        put(&mut cluster.clients().await, key, "v").await;
    }
    refused_step(
        &cluster,
        &CHECK,
        "delete them, and restart etcd without --enable-v2",
    )
    .await;
    cluster.members[0].terminate().await;
    start(&mut cluster.members, &etcd.and(&["--enable-v2"])).await;
    // The log does not show whether a delete with a condition has succeeded.
    v2("DELETE", "prevValue=1").await;
    refused_step(&cluster, &CHECK, "Restart etcd without --enable-v2").await;
    cluster.members[0].terminate().await;
    start(&mut cluster.members, &etcd).await;
    step(&cluster, &CHECK).await;

    cluster.members[0].terminate().await;
    cluster.members[0].set_command(ServerCommand::under_test());
    assert!(
        refusal(&mut cluster.members[0])
            .await
            .contains("If they are gone already, also give it --snapshot-count=1")
    );
    start(
        &mut cluster.members,
        &etcd.and(&["--enable-v2", "--snapshot-count=1"]),
    )
    .await;
    swap_to_quorate(&mut cluster.members[0]).await;
    assert_eq!(count_keys(&cluster.members[0]).await, 3);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn member_that_has_received_nothing_goes_back_with_an_empty_directory() {
    let etcd = newest_etcd().await;
    let mut cluster = Cluster::start_with(&etcd, 2, &FLAGS).await;
    put(&mut cluster.clients().await, "k", "v").await;
    let mut clients = Clients::to(&cluster.members[1].endpoint()).await;
    let add = MemberAddRequest {
        peer_ur_ls: vec![cluster.add_extra_member("m3").peer_url()],
        is_learner: true,
    };
    clients.cluster.member_add(add).await.unwrap();
    // The remaining member answers questions, but has no leader.
    cluster.members[0].kill();
    wait_until("there is no leader", async || {
        clients.status().await.unwrap().leader == 0
    })
    .await;
    let all: Vec<_> = cluster
        .members
        .iter()
        .map(|member| format!("{}={}", member.name, member.peer_url()))
        .collect();
    let new = &mut cluster.members[2];
    new.set_initial_cluster(&all.join(","), "existing");
    new.start();
    wait_until("it has joined", async || {
        new.log_text().contains("opened data directory")
    })
    .await;
    new.kill();
    let data_dir = new.data_dir.clone();
    let advice = "empty it, and start etcd with --initial-cluster-state existing";
    refused_step(
        &cluster,
        &["migrate", "export", "--in-place", text(&data_dir)],
        advice,
    )
    .await;
    cluster.members[0].restart().await;
    fs::remove_dir_all(data_dir).unwrap();
    start(&mut cluster.members[2..], &etcd).await;
    let read = RangeRequest {
        serializable: true,
        ..auth::range("k", "")
    };
    let found = Clients::to(&cluster.members[2].endpoint())
        .await
        .kv
        .range(read)
        .await
        .unwrap();
    assert_eq!(found.into_inner().count, 1);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn founder_that_began_before_etcd_joins_with_an_empty_directory() {
    let mut cluster = Cluster::prepare(&ServerCommand::under_test(), 3, &FLAGS);
    let members = &mut cluster.members;
    members[0].start();
    wait_until("it has begun", async || {
        members[0].log_text().contains("opened data directory")
    })
    .await;
    start(&mut members[1..], &newest_etcd().await).await;
    put(&mut Clients::to(&members[1].endpoint()).await, "k", "v").await;
    let advice = "remove this member's directory, and start it after the others";
    wait_until("the advice is logged", async || {
        members[0].log_text().contains(advice)
    })
    .await;
    members[0].kill();
    fs::remove_dir_all(&members[0].data_dir).unwrap();
    members[0].restart().await;
    assert_eq!(count_keys(&members[0]).await, 1);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn conversion_and_export_succeed_when_space_is_freed() {
    let etcd = newest_etcd().await;
    let mut cluster = Cluster::prepare(&etcd, 1, &[]);
    let member = &mut cluster.members[0];
    let data_dir = member.data_dir.clone();
    let disk = SmallDisks::mount(std::slice::from_ref(&data_dir), 400);
    let etcd = etcd.behind(disk.command_prefix());
    start(std::slice::from_mut(member), &etcd).await;
    put(&mut Clients::to(&member.endpoint()).await, "k", "v").await;
    member.terminate().await;

    disk.fill(&data_dir, 8192).unwrap();
    member.set_command(ServerCommand::under_test().behind(disk.command_prefix()));
    assert!(refusal(member).await.contains("free space"));
    disk.free(&data_dir).unwrap();
    member.restart().await;
    member.terminate().await;

    disk.fill(&data_dir, 1 << 20).unwrap();
    let export = ServerCommand::from_line(env!("CARGO_BIN_EXE_quorate")).and(&[
        "migrate",
        "export",
        "--in-place",
        text(&data_dir),
    ]);
    let export = || {
        export
            .behind(disk.command_prefix())
            .with(&[])
            .output()
            .unwrap()
    };
    assert!(
        String::from_utf8(export().stderr)
            .unwrap()
            .contains("free space")
    );
    disk.free(&data_dir).unwrap();
    assert!(export().status.success());
    start(std::slice::from_mut(member), &etcd).await;
    assert_eq!(count_keys(member).await, 1);
}

/// This test needs root.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn export_works_as_the_owner_that_it_names() {
    const OWNER: u32 = 4321;
    let etcd = newest_etcd().await;
    let mut cluster = Cluster::start_with(&etcd, 1, &[]).await;
    put(&mut cluster.clients().await, "k", "v").await;
    swap_to_quorate(&mut cluster.members[0]).await;
    cluster.members[0].terminate().await;
    let program = cluster.dir().join("quorate");
    copy_program(&program);
    run(
        "chown".as_ref(),
        &["-R", &OWNER.to_string(), text(cluster.dir())],
    );
    let export = [
        "migrate",
        "export",
        "--in-place",
        text(&cluster.members[0].data_dir),
    ];
    refused_step(&cluster, &export, &format!("sudo -u '#{OWNER}'")).await;
    let output = Command::new(program)
        .args(export)
        .uid(OWNER)
        .output()
        .unwrap();
    assert!(output.status.success(), "{output:?}");
    start(&mut cluster.members, &etcd).await;
    assert_eq!(count_keys(&cluster.members[0]).await, 1);
}

/// Gives `m2` another name in the list of a stopped member of Quorate, with a valid checksum.
fn falsify_member_list(member: &Member) {
    let dir = DataDir::open(&member.data_dir, None).unwrap();
    let state = dir.open_state().unwrap();
    let members = Membership::load(&*state.read().unwrap()).unwrap();
    let mut renamed = members
        .iter()
        .find(|other| other.name == "m2")
        .unwrap()
        .clone();
    renamed.name = "another".into();
    state
        .commit(&mut |batch| batch.put(Table::Member, &renamed.id.to_be_bytes(), &renamed.encode()))
        .unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn check_passes_when_the_member_with_another_list_is_replaced() {
    let etcd = newest_etcd().await;
    let mut cluster = Cluster::start_with(&etcd, 3, &FLAGS).await;
    let member = &mut cluster.members[0];
    let mut clients = Clients::to(&member.endpoint()).await;
    put(&mut clients, "k", "v").await;
    let id = clients.status().await.unwrap().header.unwrap().member_id;
    swap_to_quorate(member).await;
    member.terminate().await;
    falsify_member_list(member);
    member.restart().await;
    refused_step(&cluster, &CHECK, "differs between m1 and").await;

    cluster.members[0].terminate().await;
    cluster.members[0].set_command(etcd);
    let command = replacement(&cluster.members[0], id);
    replace(&mut cluster, 0, &command).await;
    step(&cluster, &CHECK).await;
    assert_eq!(count_keys(&cluster.members[0]).await, 1);
}

/// Above 12 grants, etcd has no fixed order for those with the same start key. The guide advises
/// to revoke a range before it is granted again.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn both_programs_keep_the_same_grants_when_a_range_is_revoked_first() {
    let mut cluster = Cluster::start_with(&newest_etcd().await, 3, &FLAGS).await;
    swap_to_quorate(&mut cluster.members[0]).await;
    wait_until_writable(&cluster.members[0].endpoint()).await;
    let mut roles = cluster.clients().await.auth;
    roles
        .role_add(AuthRoleAddRequest { name: "r".into() })
        .await
        .unwrap();
    let ranges: Vec<_> = (0..20)
        .map(|at| (format!("a{}", at % 3), format!("b{at:02}")))
        .collect();
    for (key, end) in &ranges {
        roles
            .role_grant_permission(auth::grant("r", Type::Readwrite, key, end))
            .await
            .unwrap();
    }

    let mut expected = Vec::new();
    for (key, end) in ranges {
        let grant = auth::grant("r", Type::Read, &key, &end);
        expected.push(grant.perm.clone().unwrap());
        let revoke = AuthRoleRevokePermissionRequest {
            role: "r".into(),
            key: key.into(),
            range_end: end.into(),
        };
        roles.role_revoke_permission(revoke).await.unwrap();
        roles.role_grant_permission(grant).await.unwrap();
    }

    for member in &cluster.members {
        let mut clients = Clients::to(&member.endpoint()).await;
        // A linearizable read waits until the member has applied the last grant.
        range_all(&mut clients).await.unwrap();
        let role = clients
            .auth
            .role_get(AuthRoleGetRequest { role: "r".into() })
            .await;
        let mut grants = role.unwrap().into_inner().perm;
        grants.sort_by_key(|grant| grant.range_end.clone());
        assert_eq!(grants, expected, "{}", member.name);
    }
}

/// Regression: the log was applied, and taken from its owner.
#[tokio::test]
async fn log_of_another_cluster_is_not_converted() {
    for release in ETCD_RELEASES {
        let etcd = etcd(release).await;
        let mut own = Cluster::start_with(&etcd, 1, &[]).await;
        let mut other = Cluster::start_with(&etcd, 1, &[]).await;
        for key in 0..20 {
            put(&mut other.clients().await, key.to_string(), "").await;
        }
        let (member, owner) = (&mut own.members[0], &mut other.members[0]);
        member.terminate().await;
        owner.terminate().await;
        let with_log =
            |member: &Member| format!("--wal-dir={}", text(&member.data_dir.join("member/wal")));

        member.set_command(ServerCommand::under_test());
        member.add_flags(&[&with_log(owner)]);
        let log = refusal(member).await;
        assert!(
            log.contains("of another cluster than the database"),
            "{log}"
        );
        member.add_flags(&[&with_log(member)]);
        member.restart().await;
        owner.restart().await;
        assert_eq!((count_keys(member).await, count_keys(owner).await), (0, 20));
    }
}
