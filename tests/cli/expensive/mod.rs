//! Expensive requests: one client sends the most expensive requests that the limits allow, while
//! another client reads, writes and watches.
//!
//! The [`CASES`] run one after another against one member with users. During each case:
//!
//! - every request of the other client succeeds, and its watch receives each write;
//! - the process uses less than 1 GiB of memory;
//! - the data file grows by less than half, plus a constant.
//!
//! By default there are fewer keys and operations than the limits allow. `QUORATE_TEST_EXPENSIVE`
//! enables the full numbers, for the cases whose name contains its value. The slowest response to
//! the other client is printed as a measurement; in a release build it should take less than a
//! second.
//!
//! To add a case, write a function in [`cases`] and add it to the table there.

mod cases;
mod lease_cases;
mod load_client;
mod other_client;

use std::{env, fs, time::Duration};

use quorate_proto::authpb::permission::Type;
use tokio::time::{sleep, timeout};

use self::{
    cases::CASES, lease_cases::give_permissions, load_client::LoadClient, other_client::OtherClient,
};
use crate::common::{DEADLINE, Member, auth, factor};

const MEMORY_BYTES_MAX: u64 = 1 << 30;
/// Allowed growth of the data file in addition to half of its size, for the data that a case
/// writes.
const FILE_BYTES: u64 = 256 << 20;

/// Peak resource usage of a member.
#[derive(Default)]
struct Usage {
    memory_bytes: u64,
    file_bytes: u64,
}

impl Usage {
    fn measure(&mut self, member: &Member) {
        self.memory_bytes = self.memory_bytes.max(member.anonymous_bytes());
        // Another server under test stores its data in a different place.
        let files = fs::read_dir(member.data_dir.join("member/snap"))
            .into_iter()
            .flatten();
        let bytes = files
            .filter_map(|file| Some(file.ok()?.metadata().ok()?.len()))
            .sum();
        self.file_bytes = self.file_bytes.max(bytes);
    }

    async fn measure_repeatedly(&mut self, member: &Member) -> ! {
        loop {
            self.measure(member);
            sleep(Duration::from_millis(10)).await;
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 3)]
#[ignore = "a long search, which `.ci/run --full` runs"]
async fn expensive_requests_do_not_block_other_clients() {
    let only = env::var("QUORATE_TEST_EXPENSIVE").ok();
    let (keys, ops, watches) = if only.is_some() {
        (100_000, 74_000, 222_000)
    } else {
        (4_000, 6_000, 4_500 * factor())
    };
    // The longest election timeout lets requests wait for 105 s. The run with the largest requests,
    // which is meant for a release build, keeps the default of 7 s. The tokens outlast the test.
    let flags = [
        if only.is_some() {
            "--election-timeout=1000"
        } else {
            "--election-timeout=50000"
        },
        "--auth-token-ttl=86400",
    ];
    let cluster = auth::cluster(1, &flags, &[(Type::Readwrite, "\0", "\0")]).await;
    let member = &cluster.members[0];
    let mut clients = cluster.clients().await;
    let permissions = ops / 60;
    give_permissions(&mut clients, permissions).await;
    let token = auth::log_in(&mut clients, "alice").await;
    let bob = auth::log_in(&mut clients, "bob").await;
    let other_client = OtherClient::start(cluster.clients().await, token.clone());
    let mut client = LoadClient {
        clients,
        token,
        bob,
        permissions,
        endpoint: member.endpoint(),
        keys,
        ops,
        watches,
    };
    client.fill("keys/", 0).await;
    for case in CASES.iter().filter(|case| {
        only.as_ref()
            .is_none_or(|only| case.name.contains(only.as_str()))
    }) {
        other_client.slowest().await;
        let mut before = Usage::default();
        before.measure(member);
        let mut peak = Usage::default();
        tokio::select! {
            finished = timeout(DEADLINE, (case.run)(&mut client)) => finished.unwrap_or_else(|_| panic!("{}: too slow", case.name)),
            never = peak.measure_repeatedly(member) => match never {},
        }
        let slowest = other_client.slowest().await;
        peak.measure(member);
        println!(
            "{}: slowest answer to the other client {slowest:?}, memory {} MiB, data file {} MiB",
            case.name,
            peak.memory_bytes >> 20,
            peak.file_bytes >> 20
        );
        assert!(
            peak.memory_bytes < MEMORY_BYTES_MAX,
            "{}: {} bytes of memory",
            case.name,
            peak.memory_bytes
        );
        let file_bytes_max = before.file_bytes / 2 * 3 + FILE_BYTES;
        assert!(
            peak.file_bytes < file_bytes_max,
            "{}: {} bytes of data, {} before",
            case.name,
            peak.file_bytes,
            before.file_bytes
        );
    }
    other_client.stop().await;
}
