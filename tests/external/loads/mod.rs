//! Whatever etcd serves without an error, Quorate serves too.
//!
//! A seed gives a [`Plan`]: flags, the speed of links and syncs, and several steps of concurrent
//! requests. It runs against etcd until a step fails. Quorate must serve all steps before that one,
//! and return as many keys and bytes. Each plan runs with one member and with three.
//!
//! | variable | meaning |
//! |---|---|
//! | `QUORATE_TEST_LOAD_SEED` | the first seed; 1 by default |
//! | `QUORATE_TEST_LOADS` | the number of seeds; 2 by default |
//! | `QUORATE_TEST_FACTOR` | multiplies the bytes and requests of a step; 25 reaches 100 MiB |
//! | `QUORATE_TEST_SERVER` | another build, such as `target/release/quorate serve` |

mod plan;
mod steps;

use tokio::time::timeout;
use tonic::Status;

use self::{plan::Plan, steps::Returned};
use crate::{
    common::{Clients, DEADLINE, ServerCommand, env_number, factor, faults::network::Network},
    programs::{self, ETCD_RELEASES},
};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn what_etcd_serves_is_served() {
    programs::require("strace");
    let [.., newest] = ETCD_RELEASES;
    let etcd = programs::etcd_release(newest).await.join("etcd");
    let etcd = ServerCommand::from_line(etcd.to_str().unwrap());
    let first = env_number("QUORATE_TEST_LOAD_SEED").unwrap_or(1);
    let mut compared = 0;
    for seed in first..first + env_number("QUORATE_TEST_LOADS").unwrap_or(2) {
        for members in [1, 3] {
            let mut plan = Plan::draw(seed, members, factor());
            let (expected, error) = run(&etcd, &plan).await;
            println!(
                "seed {seed}, {members} members: etcd served {} steps; error: {error:?}",
                expected.len()
            );
            plan.steps.truncate(expected.len());
            let (found, error) = run(&ServerCommand::under_test(), &plan).await;
            assert_eq!(found, expected, "seed {seed}: {error:?}\n{plan:?}");
            compared += expected.len();
        }
    }
    assert!(compared > 0, "etcd served no step");
}

/// Runs a plan on a new cluster. Returns the results of the steps up to the first error.
async fn run(server: &ServerCommand, plan: &Plan) -> (Vec<Returned>, Option<String>) {
    let mut network = Network::new(plan.members).await;
    let server = with_slow_syncs(server, plan.sync_millis);
    let flags = plan.flags();
    let flags: Vec<_> = flags.iter().map(String::as_str).collect();
    let cluster = network.start_cluster(&server, &flags).await;
    network.limit_speed(plan.link_bytes_per_sec);

    // Each connection has a member of the same role in both runs.
    let mut endpoints = cluster.endpoints();
    endpoints.rotate_left((cluster.leader().await + plan.first_member) % plan.members);
    let mut connections = Vec::new();
    for endpoint in endpoints.iter().cycle().take(plan.connections) {
        connections.push(Clients::to(endpoint).await);
    }
    let mut results = Vec::new();
    for (number, step) in plan.steps.iter().enumerate() {
        let ended = timeout(DEADLINE, steps::run(step, number, &connections)).await;
        match ended.unwrap_or_else(|_| Err(Status::deadline_exceeded("the step did not end"))) {
            Ok(returned) => results.push(returned),
            Err(status) => return (results, Some(format!("{step:?}: {}", status.message()))),
        }
    }
    (results, None)
}

/// Delays each sync. With `-D`, the server keeps the process id that the test knows.
fn with_slow_syncs(server: &ServerCommand, millis: u32) -> ServerCommand {
    if millis == 0 {
        return server.clone();
    }
    let strace = format!(
        "strace -D -f -qq --seccomp-bpf -o /dev/null -e trace=fsync,fdatasync \
         -e inject=fsync,fdatasync:delay_exit={millis}000"
    );
    server.behind(strace.split(' ').map(str::to_owned).collect())
}
