//! Until `migrate finish`, clients get the answers of the cluster's version. Each test sends the
//! same requests to a real etcd, and to a member of Quorate that has replaced one of the same
//! release.

use quorate_proto::{
    authpb::permission::Type,
    etcdserverpb::{
        AuthStatusRequest, DefragmentRequest, DowngradeRequest, HashKvRequest, HashRequest,
        LeaseGrantRequest, MemberAddRequest, PutRequest, RangeRequest, SnapshotRequest,
    },
};
use serde_json::{Value, json};
use tonic::Status;

use super::mixed::etcd;
use crate::{
    common::{
        Clients, Cluster, ServerCommand,
        auth::{self, with_token},
        command, env_number, http, wait_until,
    },
    conformance::{
        driver::{Driver, Step, is_frozen_hash},
        modes::Mode,
    },
    programs::ETCD_RELEASES,
};

const FLAGS: [&str; 2] = ["--bcrypt-cost=4", "--strict-reconfig-check=false"];

/// Starts one member of etcd, and waits until it has decided the cluster's version.
async fn real(release: &str) -> Cluster {
    let cluster = Cluster::start_with(&etcd(release).await, 1, &FLAGS).await;
    wait_until("etcd has decided the cluster's version", async || {
        let (_, page) = http::get(&cluster.members[0].endpoint(), "/version").await;
        page["etcdcluster"]
            .as_str()
            .is_some_and(|version| version.starts_with(&release[..3]))
    })
    .await;
    cluster
}

async fn replaced(release: &str) -> Cluster {
    let mut cluster = real(release).await;
    cluster.members[0].terminate().await;
    cluster.members[0].set_command(ServerCommand::under_test());
    cluster.members[0].restart().await;
    cluster
}

/// Returns the answer without the parts that describe the member's program, and not the cluster.
fn of_cluster(step: &Step) -> Value {
    let mut answer = step.ans.clone();
    if step.op == "Status" {
        answer.as_object_mut().unwrap().remove("downgradeInfo");
    }
    answer
}

/// `QUORATE_TEST_ANSWERS_SEED` chooses other requests.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn generated_requests_get_the_answers_of_the_cluster_version() {
    let seed = env_number("QUORATE_TEST_ANSWERS_SEED")
        .unwrap_or(1)
        .cast_signed();
    let modes = [
        (Mode::Kv, 400),
        (Mode::Txn, 400),
        (Mode::Lease, 400),
        (Mode::Auth, 600),
        (Mode::Misc, 100),
        (Mode::Watch, 100),
    ];
    let mut differences = Vec::new();
    // The recordings of `tests/cli` have the answers of the newest release.
    for release in ETCD_RELEASES.into_iter().take(2) {
        for (mode, steps) in modes {
            let (theirs, ours) = tokio::join!(real(release), replaced(release));
            let mut reference = Driver::new(seed, &theirs.members[0], None).await;
            reference.draw.has_unknown_sorts = release != ETCD_RELEASES[0];
            reference.run(mode, steps).await;
            let expected = reference.finish("etcd");
            let mut tested = Driver::new(seed, &ours.members[0], Some(expected.clone())).await;
            tested.draw.has_unknown_sorts = release != ETCD_RELEASES[0];
            tested.run(mode, steps).await;
            for (step, expected) in tested.steps.iter().zip(&expected) {
                if of_cluster(step) != of_cluster(expected) && !is_frozen_hash(expected) {
                    let Step { op, req, ans } = step;
                    differences.push(format!(
                        "{release} {mode:?} {op} {req}\n  got      {ans}\n  expected {}",
                        expected.ans
                    ));
                }
            }
        }
    }
    assert!(
        differences.is_empty(),
        "{} answers differ:\n{}",
        differences.len(),
        differences.join("\n")
    );
}

fn outcome<T>(what: &str, result: Result<T, Status>) -> String {
    format!(
        "{what}: {:?}",
        result
            .map(drop)
            .map_err(|status| (status.code(), status.message().to_owned()))
    )
}

/// Sends the requests that the generator lacks, and describes their answers.
async fn rare_answers(mut cluster: Cluster, learner: ServerCommand) -> Vec<String> {
    let mut answers = Vec::new();
    let mut clients = cluster.clients().await;
    let endpoint = cluster.members[0].endpoint();

    let calls = [
        ("/v3/kv/range", json!({})),
        ("/v3/kv/put", json!({"key": "aw==", "lease": 7})),
        ("/v3/lease/revoke", json!({"ID": 7})),
        (
            "/v3/auth/authenticate",
            json!({"name": "a", "password": "b"}),
        ),
    ];
    for (path, body) in calls {
        answers.push(format!(
            "{path}: {:?}",
            http::call(&endpoint, path, &[], &body).await
        ));
    }

    let cancel = DowngradeRequest {
        action: 2,
        version: String::new(),
    };
    answers.push(outcome(
        "cancel a downgrade",
        clients.maintenance.downgrade(cancel).await,
    ));
    for version in ["3.4", "3.5", "3.6"] {
        let validated = clients
            .maintenance
            .downgrade(DowngradeRequest {
                action: 0,
                version: version.into(),
            })
            .await;
        answers.push(format!(
            "downgrade to {version}: {:?}",
            validated.ok().map(|answer| answer.into_inner().version)
        ));
    }

    let add = MemberAddRequest {
        peer_ur_ls: vec![cluster.add_extra_member("m2").peer_url()],
        is_learner: true,
    };
    clients.cluster.member_add(add).await.unwrap();
    let all: Vec<_> = cluster
        .members
        .iter()
        .map(|member| format!("{}={}", member.name, member.peer_url()))
        .collect();
    cluster.members[1].set_initial_cluster(&all.join(","), "existing");
    cluster.members[1].set_command(learner);
    cluster.members[1].restart().await;
    let mut learner = Clients::to(&cluster.members[1].endpoint()).await;
    answers.push(outcome(
        "put on a learner",
        learner.kv.put(auth::put("k")).await,
    ));
    answers.push(outcome(
        "range on a learner",
        learner.kv.range(auth::range("k", "")).await,
    ));

    auth::enable(&mut clients, &[(Type::Read, "k", "")]).await;
    let alice = auth::log_in(&mut clients, "alice").await;
    for (user, token) in [
        ("alice", alice.as_str()),
        ("no user", ""),
        ("a bad token", "no.1"),
    ] {
        answers.push(format!("as {user}"));
        answers.push(outcome(
            "auth status",
            clients
                .auth
                .auth_status(with_token(token, AuthStatusRequest {}))
                .await,
        ));
        let maintenance = &mut clients.maintenance;
        answers.push(outcome(
            "hash",
            maintenance.hash(with_token(token, HashRequest {})).await,
        ));
        answers.push(outcome(
            "hash of keys",
            maintenance
                .hash_kv(with_token(token, HashKvRequest { revision: 0 }))
                .await,
        ));
        answers.push(outcome(
            "defragment",
            maintenance
                .defragment(with_token(token, DefragmentRequest {}))
                .await,
        ));
        let snapshot = async {
            maintenance
                .snapshot(with_token(token, SnapshotRequest {}))
                .await?
                .into_inner()
                .message()
                .await
        };
        answers.push(outcome("snapshot", snapshot.await));
    }
    let stream = http::call(&endpoint, "/v3/maintenance/snapshot", &[], &json!({})).await;
    answers.push(format!("a stream of the gateway: {stream:?}"));
    answers
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn rare_requests_get_the_answers_of_the_cluster_version() {
    for release in ETCD_RELEASES {
        let theirs = rare_answers(real(release).await, etcd(release).await).await;
        let ours = rare_answers(replaced(release).await, ServerCommand::under_test()).await;
        let differences: Vec<_> = ours
            .iter()
            .zip(&theirs)
            .filter(|(ours, theirs)| ours != theirs)
            .collect();
        assert!(
            differences.is_empty(),
            "pairs of our answer and that of etcd {release}: {differences:#?}"
        );
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn answers_are_those_of_the_newest_version_after_the_finish() {
    let cluster = replaced(ETCD_RELEASES[0]).await;
    let mut clients = cluster.clients().await;
    clients
        .lease
        .lease_grant(LeaseGrantRequest { id: 7, ttl: 3600 })
        .await
        .unwrap();
    clients
        .kv
        .put(PutRequest {
            lease: 7,
            ..auth::put("k")
        })
        .await
        .unwrap();
    let request = RangeRequest {
        keys_only: true,
        ..auth::range("k", "")
    };
    let mut answers = async || {
        let lease = clients
            .kv
            .range(request.clone())
            .await
            .unwrap()
            .into_inner()
            .kvs[0]
            .lease;
        (
            lease,
            clients.kv.range_stream(request.clone()).await.is_ok(),
        )
    };
    assert_eq!(answers().await, (7, false));
    command::stdout(&mut command::quorate(
        &cluster.endpoints(),
        &["migrate", "finish"],
    ))
    .await;
    assert_eq!(answers().await, (0, true));
}
