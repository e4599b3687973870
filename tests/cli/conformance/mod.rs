//! Conformance with etcd 3.7.5: the same requests must get the same responses, including error
//! texts and hashes.
//!
//! - **Recordings.** A recording is named after its mode and the seed of its requests. The test
//!   generates the requests again from the seed, and checks that they are those of the recording.
//! - **Other seeds.** `QUORATE_TEST_SEEDS=7,8,9` runs these seeds in every mode, and compares two
//!   servers: a single member and a follower of three. `QUORATE_TEST_VS_SERVER` replaces the
//!   follower with another server, given by a command line with etcd's flags.
//!
//! | file | contents |
//! |---|---|
//! | `draw`, `go_rand` | generates requests with Go's random numbers |
//! | `modes`, `auth`, `misc` | the order of requests in each mode |
//! | `driver` | sends requests and compares responses |
//! | `recordings` | a test for each recording |
//! | `watching` | watch streams |
//! | `normal` | removes what may differ between two servers |

mod auth;
mod draw;
mod driver;
mod go_rand;
mod misc;
mod modes;
mod normal;
mod recordings;
mod watching;

use std::env;

use driver::Driver;
use modes::Mode;
use recordings::CHEAP_HASHES;

use crate::common::{Cluster, LONG_ELECTION_TIMEOUT, ServerCommand, factor};

/// Returns the server that replays the recordings.
fn server() -> ServerCommand {
    ServerCommand::under_test()
}

/// The seeds without a recording.
fn additional_seeds() -> Vec<i64> {
    let text = env::var("QUORATE_TEST_SEEDS").unwrap_or_else(|_| "101".into());
    text.split(',')
        .map(|word| {
            word.trim()
                .parse()
                .expect("QUORATE_TEST_SEEDS is numbers with commas between")
        })
        .collect()
}

/// Runs each seed against a reference server and against a single member. Their responses must be
/// equal. `QUORATE_TEST_FACTOR` multiplies the `steps`.
async fn compare_servers(mode: Mode, steps: usize) {
    let steps = steps * factor();
    for seed in additional_seeds() {
        let reference_command = ServerCommand::from_env("QUORATE_TEST_VS_SERVER");
        let reference_cluster = match &reference_command {
            Some(command) => Cluster::start_with(command, 1, &[]).await,
            None => Cluster::stable(3, &[CHEAP_HASHES]).await,
        };
        // Use a follower of the three members.
        let index = if reference_command.is_some() {
            0
        } else {
            (reference_cluster.leader().await + 1) % 3
        };
        let mut reference = Driver::new(seed, &reference_cluster.members[index], None).await;
        // Only leaders list the leases in the order in which they expire.
        reference.sorts_leases = reference_command.is_none();
        reference.run(mode, steps).await;
        let recording = reference.finish("the other server");

        // The election timeout determines the minimum TTL of leases.
        let flags: &[&str] = if reference_command.is_some() {
            &[]
        } else {
            &[CHEAP_HASHES, LONG_ELECTION_TIMEOUT]
        };
        let tested_cluster = Cluster::start(1, flags).await;
        let mut tested = Driver::new(seed, &tested_cluster.members[0], Some(recording)).await;
        tested.sorts_leases = reference_command.is_none();
        tested.run(mode, steps).await;
        tested.finish(&format!(
            "{mode:?} with seed {seed} against the other server"
        ));
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn follower_kv_responses_match_a_single_member() {
    compare_servers(Mode::Kv, 100).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn follower_txn_responses_match_a_single_member() {
    compare_servers(Mode::Txn, 50).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn follower_watches_match_a_single_member() {
    compare_servers(Mode::Watch, 50).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn follower_auth_responses_match_a_single_member() {
    compare_servers(Mode::Auth, 100).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn follower_lease_responses_match_a_single_member() {
    compare_servers(Mode::Lease, 100).await;
}
