//! Members of both kinds join, leave and are replaced, as an operator would do it.

use quorate_proto::{
    authpb::permission::Type,
    etcdserverpb::{
        DowngradeRequest, LeaseGrantRequest, LeaseKeepAliveRequest, LeaseTimeToLiveRequest,
        MemberAddRequest, MemberPromoteRequest, MemberRemoveRequest,
    },
};

use super::{etcd, id_of, lead, migrate, one_beside_two, quorate};
use crate::etcd::runbooks::{FLAGS, as_root, change, start, state};
use crate::{
    common::{
        Clients, Cluster, Member, ServerCommand,
        auth::{self, with_token},
        command, http,
        migration::write_randomly,
        tls::Kit,
        wait_for, wait_until,
    },
    programs::ETCD_RELEASES,
};

/// Checks that each member accepts the tokens of every other, and answers for the leases that only
/// the leader times.
async fn tokens_and_leases_work_everywhere(members: &[Member]) {
    for issuer in members {
        let (mut clients, token) = as_root(issuer).await;
        let granted = clients
            .lease
            .lease_grant(with_token(&token, LeaseGrantRequest { id: 0, ttl: 3600 }))
            .await;
        let id = granted.unwrap().into_inner().id;
        for member in members {
            let mut clients = Clients::to(&member.endpoint()).await;
            clients
                .kv
                .put(with_token(&token, auth::put("app/k")))
                .await
                .unwrap();
            for (id, ttl) in [(id, 3600), (77, 0)] {
                let renewals = with_token(
                    &token,
                    futures_util::stream::iter([LeaseKeepAliveRequest { id }]),
                );
                let renewed = clients
                    .lease
                    .lease_keep_alive(renewals)
                    .await
                    .unwrap()
                    .into_inner()
                    .message()
                    .await
                    .unwrap();
                let left = clients
                    .lease
                    .lease_time_to_live(with_token(
                        &token,
                        LeaseTimeToLiveRequest { id, keys: true },
                    ))
                    .await;
                let left = left.unwrap().into_inner();
                assert_eq!(
                    (renewed.unwrap().ttl, left.granted_ttl, left.ttl > 0),
                    (ttl, ttl, ttl > 0),
                    "{}",
                    member.name
                );
            }
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn operator_is_guided_through_a_cluster_with_tls_and_users() {
    for release in ETCD_RELEASES {
        let etcd = etcd(release).await;
        let kit = Kit::new();
        let mut cluster = Cluster::prepare(&etcd, 3, &FLAGS);
        let url = |member: &Member| member.peer_url().replace("http", "https");
        let all: Vec<_> = cluster
            .members
            .iter()
            .map(|member| format!("{}={}", member.name, url(member)))
            .collect();
        for member in &mut cluster.members {
            let files = [
                ("cert-file", "member.pem"),
                ("key-file", "member.key"),
                ("trusted-ca-file", "ca.pem"),
            ];
            for flag in files.map(|(flag, file)| format!("--peer-{flag}={}", kit.text(file))) {
                member.add_flags(&[&flag, "--peer-client-cert-auth"]);
            }
            for flag in ["listen", "initial-advertise"]
                .map(|flag| format!("--{flag}-peer-urls={}", url(member)))
            {
                member.add_flags(&[&flag]);
            }
            member.set_initial_cluster(&all.join(","), "new");
        }
        start(&mut cluster.members, &etcd).await;
        let mut clients = cluster.clients().await;
        write_randomly(&mut clients, 1, 300).await;
        auth::enable(&mut clients, &[(Type::Readwrite, "app/", "app0")]).await;
        let before = state(&cluster.members).await;
        let (code, report) = migrate(&cluster.members[0], &["check"]).await;
        assert!(
            code == 0
                && report.contains(&format!("m3: etcd {release}"))
                && report.contains("3 voters agree"),
            "{report}"
        );

        // The first member goes back once.
        for (step, i) in [0, 1, 0, 2, 0].into_iter().enumerate() {
            cluster.members[i].terminate().await;
            if step == 1 {
                let (code, report) = migrate(&cluster.members[2], &["status"]).await;
                assert!(
                    code == 2 && report.contains("cannot spare a member"),
                    "{report}"
                );
                let (code, report) =
                    migrate(&cluster.members[2], &["finish", "--timeout=0s"]).await;
                let names = |name, state| {
                    report
                        .split(", ")
                        .any(|part| part.contains(name) && part.contains(state))
                };
                assert!(
                    code == 1 && names("m2", "cannot be reached") && names("m3", "still runs etcd"),
                    "{report}"
                );
            }
            cluster.members[i].swap(&etcd, &quorate());
            cluster.members[i].restart().await;
            tokens_and_leases_work_everywhere(&cluster.members).await;
            lead(&cluster, i).await;
            tokens_and_leases_work_everywhere(&cluster.members).await;
            change(&cluster.members[(i + 1) % 3], step as i64).await;
            let now = state(&cluster.members).await;
            assert_eq!(
                (now.version, now.members),
                (before.version.clone(), before.members.clone())
            );
            if let Some((_, next)) = [(1, "stop etcd on m3"), (4, "run `quorate migrate finish`")]
                .iter()
                .find(|(at, _)| *at == step)
            {
                let (code, report) = migrate(&cluster.members[2], &["status"]).await;
                assert!(
                    code == 0 && report.contains(next) && report.contains("3 voters agree"),
                    "{report}"
                );
            }
        }
        assert_eq!(migrate(&cluster.members[0], &["finish"]).await.0, 0);
        tokens_and_leases_work_everywhere(&cluster.members).await;
        assert!(
            migrate(&cluster.members[1], &["status"])
                .await
                .1
                .contains("Next step: none")
        );
    }
}

/// Adds a member as a learner, which needs a snapshot, and promotes it. Both requests go to the
/// member `via`.
async fn join(cluster: &mut Cluster, server: &ServerCommand, via: usize) {
    let (mut clients, token) = as_root(&cluster.members[via]).await;
    let name = format!("m{}", cluster.members.len() + 1);
    let add = MemberAddRequest {
        peer_ur_ls: vec![cluster.add_extra_member(&name).peer_url()],
        is_learner: true,
    };
    let id = clients
        .cluster
        .member_add(with_token(&token, add))
        .await
        .unwrap()
        .into_inner()
        .member
        .unwrap()
        .id;
    // The new member may ask any of the others.
    state(&cluster.members).await;
    let all: Vec<_> = cluster
        .members
        .iter()
        .map(|member| format!("{}={}", member.name, member.peer_url()))
        .collect();
    let new = cluster.members.last_mut().unwrap();
    new.add_flags(&FLAGS);
    new.set_initial_cluster(&all.join(","), "existing");
    start(std::slice::from_mut(new), server).await;
    assert!(
        ["applied snapshot", "received a snapshot"]
            .iter()
            .any(|line| new.log_text().contains(line)),
        "it got no snapshot"
    );
    wait_until("the learner is promoted", async || {
        clients
            .cluster
            .member_promote(with_token(&token, MemberPromoteRequest { id }))
            .await
            .is_ok()
    })
    .await;
    let mut promoted = Clients::to(&new.endpoint()).await;
    let login = quorate_proto::etcdserverpb::AuthenticateRequest {
        name: "root".into(),
        password: auth::PASSWORD.into(),
    };
    wait_until("the learner knows that", async || {
        promoted.auth.authenticate(login.clone()).await.is_ok()
    })
    .await;
    state(&cluster.members).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn each_kind_joins_by_a_snapshot_of_the_other_and_is_removed() {
    for release in ETCD_RELEASES {
        let etcd = etcd(release).await;
        let mut cluster = Cluster::start_with(&etcd, 1, &FLAGS).await;
        let mut clients = cluster.clients().await;
        write_randomly(&mut clients, 1, 400).await;
        auth::enable(&mut clients, &[(Type::Readwrite, "app/", "app0")]).await;
        let before = state(&cluster.members).await;
        join(&mut cluster, &quorate(), 0).await;
        // Each kind passes a promotion on to a leader of the other kind.
        join(&mut cluster, &quorate(), 1).await;
        lead(&cluster, 1).await;
        join(&mut cluster, &etcd, 0).await;
        let after = state(&cluster.members).await;
        assert_eq!((after.data, after.version), (before.data, before.version));
        tokens_and_leases_work_everywhere(&cluster.members).await;

        for (leader, removed) in [(1, 3), (0, 2)] {
            lead(&cluster, leader).await;
            let id = id_of(&cluster.members[removed]).await;
            let (mut clients, token) = as_root(&cluster.members[leader]).await;
            clients
                .cluster
                .member_remove(with_token(&token, MemberRemoveRequest { id }))
                .await
                .unwrap();
            wait_for("the removed member stops", async || {
                cluster.members[removed].exited()
            })
            .await;
            cluster.members.pop();
        }
        // A member that has never been etcd can become one.
        let before = state(&cluster.members).await;
        cluster.members[1].kill();
        cluster.members[1].swap(&etcd, &quorate());
        cluster.members[1].restart().await;
        assert_eq!(state(&cluster.members).await, before);
    }
}

/// Regression: etcd 3.5 has the names of members in its log, and those of Quorate were not read
/// from there.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn converted_member_knows_the_name_of_a_member_that_joined_as_quorate() {
    let mut cluster = Cluster::start_with(&etcd(ETCD_RELEASES[0]).await, 1, &[]).await;
    let add = MemberAddRequest {
        peer_ur_ls: vec![cluster.add_extra_member("m2").peer_url()],
        is_learner: true,
    };
    cluster
        .clients()
        .await
        .cluster
        .member_add(add)
        .await
        .unwrap();
    let all: Vec<_> = cluster
        .members
        .iter()
        .map(|member| format!("{}={}", member.name, member.peer_url()))
        .collect();
    cluster.members[1].set_initial_cluster(&all.join(","), "existing");
    cluster.members[1].restart().await;
    cluster.members[0].terminate().await;
    start(&mut cluster.members[..1], &quorate()).await;
    let list = command::stdout(&mut command::etcdctl(
        &cluster.endpoints()[..1],
        &["member", "list"],
    ))
    .await;
    assert!(list.contains("started, m2, "), "{list}");
}

/// Regression: the second learner was dropped, because the cluster is of version 3.5.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn converted_member_keeps_learners_that_a_newer_etcd_has_allowed() {
    let mut cluster = one_beside_two(ETCD_RELEASES[0]).await;
    let newer = etcd(ETCD_RELEASES[1]).await;
    let flag = ["--max-learners=2"];
    for (member, program) in cluster
        .members
        .iter_mut()
        .zip([quorate(), newer.clone(), newer])
    {
        member.terminate().await;
        start(std::slice::from_mut(member), &program.and(&flag)).await;
    }
    let mut clients = Clients::to(&cluster.members[1].endpoint()).await;
    for name in ["m4", "m5"] {
        let add = MemberAddRequest {
            peer_ur_ls: vec![cluster.extra_member(name).peer_url()],
            is_learner: true,
        };
        wait_until("etcd adds the learner", async || {
            clients.cluster.member_add(add.clone()).await.is_ok()
        })
        .await;
    }
    cluster.members[1].terminate().await;
    start(&mut cluster.members[1..2], &quorate().and(&flag)).await;
    let status = command::output(&mut command::quorate(
        &cluster.endpoints(),
        &["migrate", "check"],
    ))
    .await;
    let report = String::from_utf8(status.stdout).unwrap();
    assert!(report.contains("3 voters have the same users"), "{report}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn downgrade_proceeds_under_either_kind_of_leader() {
    for leader in [0, 1] {
        let mut cluster = one_beside_two(ETCD_RELEASES[2]).await;
        cluster.move_leader(leader).await;
        let mut clients = Clients::to(&cluster.members[1].endpoint()).await;
        let enable = DowngradeRequest {
            action: 1,
            version: "3.6".into(),
        };
        wait_until("etcd accepts the downgrade", async || {
            clients.maintenance.downgrade(enable.clone()).await.is_ok()
        })
        .await;
        for member in &cluster.members[1..] {
            wait_until("etcd is prepared", async || {
                http::get(&member.endpoint(), "/version").await.1["storage"] == "3.6.0"
            })
            .await;
        }
        let check = command::output(&mut command::quorate(
            &cluster.endpoints(),
            &["migrate", "check"],
        ))
        .await;
        assert!(
            String::from_utf8(check.stdout)
                .unwrap()
                .contains("Finish the upgrade or downgrade")
        );
        for i in [1, 2] {
            cluster.members[i].terminate().await;
            start(&mut cluster.members[i..=i], &etcd(ETCD_RELEASES[1]).await).await;
        }
        cluster.move_leader(leader).await;
        let peer = format!("127.0.0.1:{}", cluster.members[2].peer_port);
        wait_until("the downgrade ends", async || {
            http::get(&peer, "/downgrade/enabled").await.1 == false
        })
        .await;
    }
}
