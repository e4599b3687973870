//! Clusters in which some members run a real etcd, and the others Quorate. Each test runs with all
//! releases.

mod membership;
mod same_data;

use std::process::Output;

use quorate_proto::etcdserverpb::{MoveLeaderRequest, StatusRequest};
use serde_json::json;

use super::runbooks::{FLAGS, as_root};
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
        http,
        migration::text,
        retry,
        tls::{self},
        wait_until,
    },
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
        let mut clients = Clients::to(&member.endpoint()).await;
        wait_until("the member has caught up", async || {
            let read = clients.kv.range(auth::range("k", "")).await;
            !read.is_err_and(|status| status.code() == tonic::Code::Unavailable)
        })
        .await;
        let request = ::http::Request::get("/members/hashkv").header("host", "localhost");
        let request = request
            .body(json!({"revision": revision}).to_string())
            .unwrap();
        let (_, page) =
            http::read(http::send(&format!("127.0.0.1:{}", member.peer_port), request).await).await;
        hashes.push((
            page["hash"].as_u64().unwrap_or_else(|| panic!("{page}")),
            page["compact_revision"].clone(),
        ));
    }
    hashes
}
