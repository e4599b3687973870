//! Replays the recorded answers of etcd. The parent module names the server.

use std::{fs, path::Path};

use super::server;
use crate::{
    common::Cluster,
    conformance::{
        driver::{Driver, read_recording},
        modes::Mode,
    },
};

/// No response depends on the cost of password hashes.
pub const CHEAP_HASHES: &str = "--bcrypt-cost=4";

/// Replays the recording `NAME-SEED` against a new member.
async fn replay(mode: Mode, name: &str, seed: i64, steps: usize) {
    let file = Path::new(env!("CARGO_MANIFEST_DIR"))
        .join(format!("tests/cli/data/traces/{name}-{seed}.jsonl.gz"));
    let recording = read_recording(&fs::read(&file).expect("the recording is there"));
    let cluster = Cluster::start_with(&server(), 1, &[CHEAP_HASHES]).await;
    let mut driver = Driver::new(seed, &cluster.members[0], Some(recording)).await;
    driver.run(mode, steps).await;
    driver.finish(&format!("{name}-{seed}"));
}

macro_rules! recordings {
    ($($test:ident: $mode:ident $name:literal $seed:literal $steps:literal;)*) => {$(
        #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
        async fn $test() {
            replay(Mode::$mode, $name, $seed, $steps).await;
        }
    )*};
}

recordings! {
    recording_kv_1: Kv "kv" 1 400;
    recording_kv_2: Kv "kv" 2 400;
    recording_kv_3: Kv "kv" 3 400;
    recording_kv_4: Kv "kv" 4 400;
    recording_txn_1: Txn "txn" 1 400;
    recording_txn_2: Txn "txn" 2 400;
    recording_txn_3: Txn "txn" 3 400;
    recording_txn_4: Txn "txn" 4 400;
    recording_lease_1: Lease "lease" 1 400;
    recording_lease_2: Lease "lease" 2 400;
    recording_lease_3: Lease "lease" 3 400;
    recording_lease_4: Lease "lease" 4 400;
    recording_watch_1: Watch "watch" 1 300;
    recording_watch_2: Watch "watch" 2 300;
    recording_watch_3: Watch "watch" 3 300;
    recording_auth_1: Auth "auth" 1 400;
    recording_auth_2: Auth "auth" 2 400;
    recording_auth_3: Auth "auth" 3 400;
    recording_auth_4: Auth "auth" 4 400;
    recording_misc_2: Misc "misc" 2 400;
    recording_misc_3: Misc "misc" 3 400;
}
