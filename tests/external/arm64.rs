//! The binary for arm64 Linux under qemu: etcd's recorded answers, and a cluster with x86-64.
//!
//! `QUORATE_TEST_ARM64` is the path of the binary. Without it, these tests fail.
//!
//! qemu on x86-64 does not reorder memory accesses as an Arm processor does. So the workflow also
//! runs `cargo test` on such a processor.

#[path = "../cli/conformance/recordings.rs"]
mod recordings;

use std::{env, fs::File, io::Read};

use quorate_proto::etcdserverpb::CompactionRequest;

use crate::{
    common::{Clients, Cluster, ServerCommand, put, put_all, range_all, wait_until},
    programs::require,
};

/// The first bytes of an ELF file end with its processor. This is `EM_AARCH64`.
const ELF_MACHINE: [u8; 2] = [183, 0];
/// qemu before version 8 needs memory for each page that the server has ever reserved for a state
/// file. In a small address space, the server reserves less, and the same pages are used again.
const UNDER_QEMU: &str = "qemu-aarch64 -R 32G -L /usr/aarch64-linux-gnu";
/// The number of keys that a stopped member misses.
const KEYS: i64 = 300;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn arm64_and_x86_64_exchange_entries_and_snapshots() {
    assert_eq!(env::consts::ARCH, "x86_64", "the other members are x86-64");
    let arm64 = 0;
    let x86_64 = 1;
    let third = 2;
    let flags = ["--snapshot-count=10", "--snapshot-catchup-entries=10"];
    let mut cluster = Cluster::stable(3, &flags).await;
    // This member also shows that arm64 opens the files of x86-64.
    cluster.members[arm64].kill();
    cluster.members[arm64].set_command(server());
    cluster.members[arm64].restart().await;

    for (round, leader, follower) in [(1, x86_64, arm64), (2, arm64, x86_64)] {
        // A leader keeps its log for a stopped follower, so the sender leads only after its cut.
        cluster.move_leader(third).await;
        cluster.members[follower].kill();
        write_and_cut_log(&cluster, leader, round).await;
        cluster.move_leader(leader).await;
        let log_start = cluster.members[leader].log_text().len();
        cluster.members[follower].restart().await;
        wait_until("the leader has sent its snapshot", async || {
            let sender = cluster.members[leader].log_text();
            let receiver = cluster.members[follower].log_of_this_run();
            sender[log_start..].contains("sent a snapshot")
                && receiver.contains("received a snapshot")
        })
        .await;

        let mut clients = Clients::to(&cluster.members[follower].endpoint()).await;
        let revision = put(&mut clients, "forwarded", "value").await;
        let keys = range_all(&mut clients).await.unwrap();
        let hash = clients.hash_kv(revision).await.unwrap().hash;
        assert_eq!(keys.count, round * KEYS + 1);
        for member in &cluster.members {
            let mut clients = Clients::to(&member.endpoint()).await;
            assert_eq!(range_all(&mut clients).await.unwrap().kvs, keys.kvs);
            assert_eq!(clients.hash_kv(revision).await.unwrap().hash, hash);
        }
    }
}

/// Writes new keys, and makes this member discard their log entries.
async fn write_and_cut_log(cluster: &Cluster, member: usize, round: i64) {
    let mut clients = Clients::to(&cluster.members[member].endpoint()).await;
    let pair = |number| {
        (
            format!("{round}/{number}"),
            format!("{number:8}").repeat(1024),
        )
    };
    let revision = put_all(&clients, (0..KEYS).map(pair)).await;
    // A physical compaction waits for a flush, after which the log is cut.
    let request = CompactionRequest {
        revision,
        physical: true,
    };
    clients.kv.compact(request).await.unwrap();
}

/// Returns the command of the server under qemu.
fn server() -> ServerCommand {
    require("qemu-aarch64");
    let path = env::var("QUORATE_TEST_ARM64").expect(
        "QUORATE_TEST_ARM64 must be the path of a binary for arm64 Linux; see docs/building.md",
    );
    let mut header = [0; 20];
    File::open(&path)
        .and_then(|mut file| file.read_exact(&mut header))
        .unwrap_or_else(|error| panic!("cannot read {path}: {error}"));
    assert!(header.ends_with(&ELF_MACHINE), "{path} is not for arm64");
    ServerCommand::from_line(UNDER_QEMU).and(&[&path, "serve"])
}
