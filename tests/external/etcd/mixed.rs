//! Clusters in which some members run a real etcd, and the others Quorate. Each test runs with all
//! releases.

use std::process::Output;

use quorate_proto::{
    authpb::permission::Type,
    etcdserverpb::{
        CompactionRequest, DeleteRangeRequest, DowngradeRequest, LeaseGrantRequest,
        LeaseKeepAliveRequest, LeaseTimeToLiveRequest, MemberAddRequest, MemberPromoteRequest,
        MemberRemoveRequest, MoveLeaderRequest, RangeRequest, RequestOp, StatusRequest, TxnRequest,
        request_op::Request,
    },
};
use rand::{Rng, SeedableRng, rngs::StdRng};
use serde_json::json;

use super::runbooks::{FLAGS, as_root, change, start, state};
use crate::{
    common::{
        Clients, Cluster, Member, ServerCommand,
        auth::{self, with_token},
        command,
        faults::{
            changes,
            plan::Class,
            run::{Mixed, RunConfig, run},
        },
        header_revision, http,
        http_1_proxy::cluster_behind_proxies,
        migration::{text, write_randomly},
        put, retry,
        storage::put_op,
        tls::{self, Kit},
        wait_for, wait_until,
    },
    conformance::{driver::Driver, modes::Mode},
    programs::{self, ETCD_RELEASES},
};

const FAULTS: &[Class] = &[
    Class::Kill,
    Class::Kill,
    Class::Stop,
    Class::Pause,
    Class::Partition,
    Class::Links,
];

/// A release that keeps few entries, so that members which were away need a snapshot.
pub(super) async fn etcd(release: &str) -> ServerCommand {
    println!("etcd {release}");
    let prefix = if release.starts_with("3.5") {
        "experimental-"
    } else {
        ""
    };
    let program = programs::etcd_release(release).await.join("etcd");
    ServerCommand::from_line(text(&program))
        .and(&[&format!("--{prefix}snapshot-catchup-entries=100")])
}

fn quorate() -> ServerCommand {
    ServerCommand::under_test().and(&["--snapshot-catchup-entries=100"])
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn members_are_replaced_under_load_in_every_order_and_go_back() {
    let orders = [
        [0, 1, 2],
        [0, 2, 1],
        [1, 0, 2],
        [1, 2, 0],
        [2, 0, 1],
        [2, 1, 0],
    ];
    for (release, orders) in ETCD_RELEASES.into_iter().zip(orders.chunks(2)) {
        for (there, back) in [(0, 1), (1, 1)] {
            let mixed = Mixed {
                etcd: etcd(release).await,
                before: orders[there].into(),
                after: orders[back].into(),
            };
            run(RunConfig {
                is_secured: there == 0,
                mixed: Some(mixed),
                ..RunConfig::new(3, &[])
            })
            .await;
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn mixed_clusters_survive_faults() {
    for release in ETCD_RELEASES {
        // In the second run, a member goes back, so that etcd leads when the faults begin.
        for before in [vec![0], vec![0, 1, 2, 0]] {
            let mixed = Mixed {
                etcd: etcd(release).await,
                before,
                after: Vec::new(),
            };
            run(RunConfig {
                is_secured: mixed.before.len() == 1,
                mixed: Some(mixed),
                ..RunConfig::new(3, FAULTS)
            })
            .await;
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn members_of_both_kinds_are_added_replaced_and_removed_under_load() {
    for release in ETCD_RELEASES {
        changes::run(Some(etcd(release).await)).await;
    }
}

async fn id_of(member: &Member) -> u64 {
    let (mut clients, token) = as_root(member).await;
    clients
        .maintenance
        .status(with_token(&token, StatusRequest {}))
        .await
        .unwrap()
        .into_inner()
        .header
        .unwrap()
        .member_id
}

pub(super) async fn lead(cluster: &Cluster, target: usize) {
    let target_id = id_of(&cluster.members[target]).await;
    let token = as_root(&cluster.members[target]).await.1;
    retry("the leadership moves", async || {
        let mut leader =
            Clients::to(&cluster.members[auth::leader(cluster, &token).await].endpoint()).await;
        leader
            .maintenance
            .move_leader(with_token(&token, MoveLeaderRequest { target_id }))
            .await
            .ok()
    })
    .await;
}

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

/// Runs `quorate migrate`, and returns its exit code with all that it printed.
pub(super) async fn migrate(member: &Member, args: &[&str]) -> (i32, String) {
    let user = format!("--user=root:{}", auth::PASSWORD);
    let mut migrate = tls::quorate(&["migrate", "--endpoints", &member.endpoint(), &user]);
    let Output {
        status,
        stdout,
        stderr,
    } = command::output(migrate.args(args)).await;
    (
        status.code().unwrap(),
        String::from_utf8([stdout, stderr].concat()).unwrap(),
    )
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
    assert!(report.contains("the voters have the same list"), "{report}");
}

/// Regression: etcd answered with the hash from before the compaction, so nothing was compared.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn hashes_are_compared_after_a_compaction_at_the_last_revision() {
    let mut cluster = one_beside_two(ETCD_RELEASES[2]).await;
    let mut clients = Clients::to(&cluster.members[1].endpoint()).await;
    clients.kv.put(auth::put("k")).await.unwrap();
    clients
        .kv
        .compact(CompactionRequest {
            revision: 2,
            physical: true,
        })
        .await
        .unwrap();
    hashes(&cluster.members, 0).await;
    cluster.members[0].terminate().await;
    cluster.members[0].restart().await;
    let (_, report) = migrate(&cluster.members[0], &["check"]).await;
    assert!(report.contains("3 voters agree at revision 2"), "{report}");
}

/// Regression: the hashes were compared at the lowest revision. The difference is etcd's
/// issue 18667.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn check_finds_a_member_that_lacks_the_last_revision() {
    let cluster = Cluster::start_with(&etcd(ETCD_RELEASES[1]).await, 3, &[]).await;
    let mut clients = cluster.clients().await;
    write_randomly(&mut clients, 1, 300).await;
    let compacted = Request::RequestRange(RangeRequest {
        revision: 2,
        ..auth::range("k", "")
    });
    clients
        .kv
        .txn(txn(vec![op(put_op("z", "v")), op(compacted)]))
        .await
        .unwrap_err();
    hashes(&cluster.members, 0).await;
    let Output { status, stdout, .. } = command::output(&mut command::quorate(
        &cluster.endpoints(),
        &["migrate", "check"],
    ))
    .await;
    assert!(
        status.code() == Some(2)
            && String::from_utf8(stdout)
                .unwrap()
                .contains("m1 lacks a revision")
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn check_finds_v2_keys() {
    let cluster = Cluster::start_with(&etcd(ETCD_RELEASES[0]).await, 1, &["--enable-v2"]).await;
    let endpoint = cluster.members[0].endpoint();
    let check = async || {
        command::output(&mut tls::quorate(&[
            "migrate",
            "check",
            "--endpoints",
            &endpoint,
        ]))
        .await
    };
    assert_eq!(check().await.status.code(), Some(1));
    let request = ::http::Request::put("/v2/keys/old?value=1")
        .header("host", "localhost")
        .body(String::new())
        .unwrap();
    assert!(http::send(&endpoint, request).await.status().is_success());
    let Output { status, stdout, .. } = check().await;
    assert!(
        status.code() == Some(2) && String::from_utf8(stdout).unwrap().contains("such as /old")
    );
}

/// Replaces the members of a cluster without users one at a time, and ends etcd mode. `check` runs
/// after each step.
pub(super) async fn replace_all(cluster: &mut Cluster, mut check: impl AsyncFnMut(usize)) {
    for i in 0..cluster.members.len() {
        cluster.members[i].terminate().await;
        cluster.members[i].set_command(quorate());
        cluster.members[i].restart().await;
        cluster.move_leader(i).await;
        check(i).await;
    }
    command::stdout(&mut command::quorate(
        &cluster.endpoints(),
        &["migrate", "finish"],
    ))
    .await;
    check(cluster.members.len()).await;
}

/// Starts a cluster whose first member runs Quorate. The others run etcd.
pub(super) async fn one_beside_two(release: &str) -> Cluster {
    let mut cluster = Cluster::start_with(&etcd(release).await, 3, &FLAGS).await;
    // Otherwise Quorate would decide on the oldest version.
    wait_until("etcd has decided the cluster's version", async || {
        let (_, page) = http::get(&cluster.members[0].endpoint(), "/version").await;
        page["etcdcluster"]
            .as_str()
            .is_some_and(|version| version.starts_with(&release[..3]))
    })
    .await;
    cluster.members[0].kill();
    cluster.members[0].set_command(quorate().and(&["--compact-hash-check-time=1s"]));
    cluster.members[0].restart().await;
    cluster
}

/// Returns the hash and the compact revision of each member. The peer port needs no user.
async fn hashes<'a>(
    members: impl IntoIterator<Item = &'a Member>,
    revision: i64,
) -> Vec<(u64, serde_json::Value)> {
    let mut hashes = Vec::new();
    for member in members {
        // The member catches up even if it refuses the read.
        drop(
            Clients::to(&member.endpoint())
                .await
                .kv
                .range(auth::range("k", ""))
                .await,
        );
        let request = ::http::Request::get("/members/hashkv").header("host", "localhost");
        let request = request
            .body(json!({"revision": revision}).to_string())
            .unwrap();
        let (_, page) =
            http::read(http::send(&format!("127.0.0.1:{}", member.peer_port), request).await).await;
        hashes.push((
            page["hash"].as_u64().unwrap(),
            page["compact_revision"].clone(),
        ));
    }
    hashes
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn generated_requests_have_the_same_effect_on_both_kinds() {
    for (seed, release) in (1..).zip(ETCD_RELEASES) {
        for (mode, via) in [Mode::Kv, Mode::Txn, Mode::Lease, Mode::Auth]
            .into_iter()
            .flat_map(|mode| [(mode, 0), (mode, 1)])
        {
            let cluster = one_beside_two(release).await;
            let mut driver = Driver::new(seed, &cluster.members[via], None).await;
            driver.draw.has_unknown_sorts = release != ETCD_RELEASES[0];
            driver.run(mode, 200).await;
            // Up to 3.6, the member of etcd that was asked may differ from all others (etcd's issue
            // 18667).
            let compared = [0, 2, 1]
                .into_iter()
                .take(if via == 1 && release != ETCD_RELEASES[2] {
                    2
                } else {
                    3
                });
            let hashes = hashes(compared.map(|i| &cluster.members[i]), 0).await;
            assert!(
                hashes.iter().all(|hash| *hash == hashes[0]),
                "{mode:?} through member {via}: {hashes:?}"
            );
        }
    }
}

fn op(request: Request) -> RequestOp {
    RequestOp {
        request: Some(request),
    }
}

fn txn(success: Vec<RequestOp>) -> TxnRequest {
    TxnRequest {
        success,
        ..TxnRequest::default()
    }
}

fn delete(key: &str, range_end: &str) -> DeleteRangeRequest {
    DeleteRangeRequest {
        key: key.to_owned().into(),
        range_end: range_end.to_owned().into(),
        prev_kv: false,
    }
}

/// Regression: each of these requests made the member differ, or stop.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn unusual_requests_have_the_same_effect_on_both_kinds() {
    for (seed, release) in (1..).zip(ETCD_RELEASES) {
        let cluster = one_beside_two(release).await;
        let agree = async |revision| {
            hashes(&cluster.members, revision)
                .await
                .windows(2)
                .all(|pair| pair[0] == pair[1])
        };
        let mut clients = Clients::to(&cluster.members[1].endpoint()).await;
        let deep = (0..100).fold(txn(vec![op(put_op("deep", "v"))]), |inner, _| {
            txn(vec![op(Request::RequestTxn(inner))])
        });
        // The response is too deep for our client.
        drop(clients.kv.txn(deep).await);
        assert_eq!(
            cluster
                .clients()
                .await
                .kv
                .range(auth::range("deep", ""))
                .await
                .unwrap()
                .into_inner()
                .count,
            1
        );

        clients
            .kv
            .compact(CompactionRequest {
                revision: 2,
                physical: true,
            })
            .await
            .unwrap();
        clients.kv.delete_range(delete("a", "z")).await.unwrap();
        clients
            .kv
            .compact(CompactionRequest {
                revision: 3,
                physical: true,
            })
            .await
            .unwrap();
        clients.kv.put(auth::put("k")).await.unwrap();
        wait_until("all have the same hash of the compaction", async || {
            agree(3).await
        })
        .await;

        // Reversed ranges, with grants that give etcd's tree many shapes.
        let mut random = StdRng::seed_from_u64(seed);
        let letters = ('b'..='z').map(String::from).collect::<Vec<_>>();
        auth::enable(&mut clients, &[(Type::Write, "a", "")]).await;
        let root = auth::log_in(&mut clients, "root").await;
        let mut outcomes = std::collections::BTreeSet::new();
        for _ in 0..11 {
            let start = random.random_range(0..22);
            let grant = auth::grant(
                "r",
                Type::Write,
                &letters[start],
                &letters[start + random.random_range(1..4)],
            );
            clients
                .auth
                .role_grant_permission(with_token(&root, grant))
                .await
                .unwrap();
            let alice = auth::log_in(&mut clients, "alice").await;
            for _ in 0..25 {
                let start = random.random_range(1..25);
                let reversed = op(Request::RequestDeleteRange(delete(
                    &letters[start],
                    &letters[random.random_range(0..start)],
                )));
                outcomes.insert(
                    clients
                        .kv
                        .txn(with_token(
                            &alice,
                            txn(vec![op(put_op("a", "v")), reversed]),
                        ))
                        .await
                        .is_ok(),
                );
            }
        }
        assert!(outcomes.len() == 2 && agree(0).await);
    }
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

/// Regression: etcd never had the member's revision, so no hash was compared.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn member_that_is_ahead_stops_itself_without_an_alarm() {
    let mut cluster = one_beside_two(ETCD_RELEASES[2]).await;
    let mut clients = Clients::to(&cluster.members[1].endpoint()).await;
    auth::enable(&mut clients, &[(Type::Write, "right-key", "")]).await;
    // The member's copy of the grant is falsified while the data is in etcd's file, which has no
    // checksums.
    let member = &mut cluster.members[0];
    as_root(member).await;
    member.terminate().await;
    let etcd = etcd(ETCD_RELEASES[2]).await;
    let path = member.data_dir.join("member/snap/db");
    member.swap(&etcd, &quorate());
    let database = std::fs::read(&path).unwrap();
    std::fs::write(
        path,
        regex::bytes::Regex::new("right-key")
            .unwrap()
            .replace_all(&database, b"wrong-key"),
    )
    .unwrap();
    member.set_command(quorate().and(&["--compact-hash-check-time=1s"]));
    member.restart().await;
    let (code, report) = migrate(member, &["status"]).await;
    assert!(
        code == 2 && report.contains(r#"role "r" differs between m2, m3 and m1"#),
        "{report}"
    );
    let alice = auth::log_in(&mut clients, "alice").await;
    let root = auth::log_in(&mut clients, "root").await;
    assert_eq!(
        auth::refused(
            clients
                .kv
                .put(with_token(&alice, auth::put("wrong-key")))
                .await
        ),
        auth::DENIED
    );
    clients
        .kv
        .put(with_token(&root, auth::put("k")))
        .await
        .unwrap();
    wait_until("the member stops serving", async || {
        member.log_text().contains("this member is damaged")
    })
    .await;
    wait_until("etcd accepts writes", async || {
        clients
            .kv
            .put(with_token(&root, auth::put("k")))
            .await
            .is_ok()
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn check_finds_a_proxy_before_the_peer_ports() {
    for release in ETCD_RELEASES {
        let mut cluster = cluster_behind_proxies(&etcd(release).await).await;
        cluster.members.iter_mut().for_each(Member::start);
        cluster.all_ready().await.unwrap();
        let (code, report) = migrate(&cluster.members[0], &["check"]).await;
        assert!(
            code == 2 && report.contains("leads through a proxy for HTTP"),
            "{report}"
        );
    }
}

/// etcd's hash of a store without keys includes the records that it has not deleted yet.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn store_without_keys_is_no_damage() {
    let slow = [
        "--compaction-batch-limit=10",
        "--compaction-sleep-interval=200s",
    ];
    let mut cluster = Cluster::start_with(&etcd(ETCD_RELEASES[2]).await.and(&slow), 3, &[]).await;
    let mut clients = Clients::to(&cluster.members[1].endpoint()).await;
    for i in 0..50 {
        put(&mut clients, format!("k{i}"), "v").await;
    }
    let delete = DeleteRangeRequest {
        key: "k".into(),
        range_end: "l".into(),
        prev_kv: false,
    };
    let revision = header_revision(
        &clients
            .kv
            .delete_range(delete)
            .await
            .unwrap()
            .get_ref()
            .header,
    );
    clients
        .kv
        .compact(CompactionRequest {
            revision,
            physical: false,
        })
        .await
        .unwrap();

    // A member compares its data before it serves clients.
    cluster.members[0].kill();
    cluster.members[0].set_command(quorate().and(&["--feature-gates=InitialCorruptCheck=true"]));
    cluster.members[0].restart().await;
    let (_, report) = migrate(&cluster.members[0], &["status"]).await;
    assert!(
        report.contains("until its compaction has ended"),
        "{report}"
    );
}
