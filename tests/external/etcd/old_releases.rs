//! etcd 3.5.1 applies some entries by other rules. Quorate is no member beside it, and each advice
//! for that works.

use quorate_proto::{authpb::permission::Type, etcdserverpb::MemberAddRequest};

use super::{
    old_etcd,
    runbooks::{FLAGS, as_root, change, start, state},
};
use crate::{
    common::{
        Clients, Cluster, Member, ServerCommand,
        auth::{self, with_token},
        migration::{facts, text, write_randomly},
        put,
        remedies::{refusal, refused_step, step},
        wait_until, wait_until_writable,
    },
    programs::{self, ETCD_RELEASES},
};

const ADVICE: &str = "Upgrade all members of etcd to 3.5.36 or later. Or stop the clients, stop all members with SIGTERM";

/// Starts three old members with users, and checks that the first cannot be replaced alone.
async fn refused_cluster() -> Cluster {
    let old = old_etcd().await;
    let mut cluster = Cluster::start_with(&old, 3, &FLAGS).await;
    let mut clients = cluster.clients().await;
    write_randomly(&mut clients, 1, 300).await;
    // Later releases refuse the second range, which is empty.
    auth::enable(
        &mut clients,
        &[(Type::Readwrite, "app/", "app0"), (Type::Read, "k9", "k10")],
    )
    .await;
    state(&cluster.members).await;
    let report = refused_step(
        &cluster,
        &[
            "migrate",
            "check",
            &format!("--user=root:{}", auth::PASSWORD),
        ],
        ADVICE,
    )
    .await;
    assert!(
        report
            .lines()
            .any(|line| line.starts_with("critical") && line.contains("etcd 3.5.1 applies")),
        "{report}"
    );

    let member = &mut cluster.members[0];
    member.terminate().await;
    let database = std::fs::read(member.data_dir.join("member/snap/db")).unwrap();
    member.set_command(ServerCommand::under_test());
    assert!(refusal(member).await.contains(ADVICE));
    assert!(
        std::fs::read(member.data_dir.join("member/snap/db")).unwrap() == database,
        "nothing was converted"
    );
    start(&mut cluster.members[..1], &old).await;
    cluster
}

async fn stop_all(members: &mut [Member]) {
    for member in members {
        member.terminate().await;
    }
}

/// Regression: the member was accepted, and a confirmed put then reached one member of three.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn old_members_are_replaced_together_and_go_back_together() {
    let mut cluster = refused_cluster().await;
    let members = &mut cluster.members;
    let before = state(members).await;
    stop_all(members).await;
    start(members, &ServerCommand::under_test()).await;
    assert_eq!(state(members).await, before);
    change(&members[0], 0).await;

    let changed = state(members).await;
    let old = old_etcd().await;
    stop_all(members).await;
    members
        .iter_mut()
        .for_each(|member| member.swap(&old, &ServerCommand::under_test()));
    start(members, &old).await;
    assert_eq!(state(members).await, changed);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn old_members_are_upgraded_and_then_replaced_one_at_a_time() {
    let mut cluster = refused_cluster().await;
    let newest = ServerCommand::from_line(text(
        &programs::etcd_release(ETCD_RELEASES[0]).await.join("etcd"),
    ));
    let before = state(&cluster.members).await;
    for program in [newest, ServerCommand::under_test()] {
        for at in 0..3 {
            cluster.members[at].terminate().await;
            start(&mut cluster.members[at..=at], &program).await;
        }
        step(
            &cluster,
            &[
                "migrate",
                "check",
                &format!("--user=root:{}", auth::PASSWORD),
            ],
        )
        .await;
    }
    let (mut clients, token) = as_root(&cluster.members[0]).await;
    assert_eq!(
        facts(&cluster.members[0].endpoint()).await.pairs,
        before.data.pairs
    );
    clients
        .kv
        .put(with_token(&token, auth::put("k")))
        .await
        .unwrap();
    state(&cluster.members).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn new_member_does_not_join_an_old_cluster() {
    let mut cluster = Cluster::start_with(&old_etcd().await, 1, &FLAGS).await;
    let first = cluster.members[0].peer_url();
    let second = cluster.add_extra_member("m2").peer_url();
    let add = MemberAddRequest {
        peer_ur_ls: vec![second.clone()],
        is_learner: true,
    };
    cluster
        .clients()
        .await
        .cluster
        .member_add(add)
        .await
        .unwrap();
    cluster.members[1].set_initial_cluster(&format!("m1={first},m2={second}"), "existing");
    assert!(refusal(&mut cluster.members[1]).await.contains(ADVICE));
    assert!(!cluster.members[1].data_dir.exists());
    cluster.members[0].terminate().await;
    start(&mut cluster.members[..1], &ServerCommand::under_test()).await;
    cluster.members[1].restart().await;
}

/// The start cannot ask members that are down.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn old_members_that_start_later_are_not_followed() {
    let old = old_etcd().await;
    let mut cluster = Cluster::start_with(&old, 3, &FLAGS).await;
    let members = &mut cluster.members;
    members.iter_mut().for_each(Member::kill);
    members[0].set_command(ServerCommand::under_test());
    members[0].start();
    wait_until("it is converted", async || {
        members[0].log_text().contains("opened data directory")
    })
    .await;
    // etcd reports a refused connection only at this level.
    start(&mut members[1..], &old.and(&["--log-level=debug"])).await;
    put(
        &mut Clients::to(&members[1].endpoint()).await,
        "k",
        "beside-an-old-etcd",
    )
    .await;
    // The member refuses to dial etcd, and refuses the requests of etcd.
    for member in &members[..2] {
        wait_until("the advice is logged", async || {
            member.log_text().contains(ADVICE)
        })
        .await;
    }
    assert!(!members[0].is_ready());

    stop_all(&mut members[1..]).await;
    start(&mut members[1..], &ServerCommand::under_test()).await;
    wait_until_writable(&members[0].endpoint()).await;
    let found = Clients::to(&members[0].endpoint())
        .await
        .kv
        .range(auth::range("k", ""))
        .await
        .unwrap()
        .into_inner();
    assert_eq!(found.kvs[0].value, "beside-an-old-etcd");
}
