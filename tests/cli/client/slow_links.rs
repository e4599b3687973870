//! On a slow link, a large response delays all other answers. That is no failure of the member.

use crate::common::{
    Cluster, ServerCommand,
    backup::Backup,
    command::{etcdctl, stdout},
    faults::network::{From, Network, Rule},
    proxy::{Proxy, command},
    put,
};

/// The link needs 6 s for this. Clients give a silent member 2 s.
const VALUE_BYTES: usize = 1_200_000;
const BYTES_PER_SEC: u32 = 200_000;

async fn member_behind_a_link() -> (Network, Cluster) {
    let mut network = Network::new(1).await;
    let server = ServerCommand::under_test();
    let cluster = network
        .start_cluster(&server, &["--max-request-bytes=20000000"])
        .await;
    (network, cluster)
}

fn slow_down(network: &Network, bytes_per_sec: u32) {
    let slow = Rule {
        bytes_per_sec: Some(bytes_per_sec),
        records: true,
        ..Rule::default()
    };
    network.set(From::Clients, 0, slow);
}

async fn put_large_value(cluster: &Cluster) {
    put(&mut cluster.clients().await, "k", vec![b'x'; VALUE_BYTES]).await;
}

#[tokio::test]
async fn large_read_is_not_repeated_at_another_endpoint() {
    let (network, cluster) = member_behind_a_link().await;
    put_large_value(&cluster).await;
    slow_down(&network, BYTES_PER_SEC);
    let slow = network.client_endpoints().remove(0);
    let endpoints = [slow.clone(), format!("http://{slow}")];

    let printed = stdout(&mut etcdctl(&endpoints, &["get", "k"])).await;

    assert_eq!(printed.len(), "k\n\n".len() + VALUE_BYTES);
    let carried = network.recorded(From::Clients, 0).len();
    assert!(carried < VALUE_BYTES * 3 / 2, "{carried} bytes");
}

#[tokio::test]
async fn proxy_stays_with_its_member() {
    let (network, cluster) = member_behind_a_link().await;
    put_large_value(&cluster).await;
    let proxy = Proxy::start(&mut command("grpc-proxy", &network.client_endpoints(), &[])).await;
    slow_down(&network, BYTES_PER_SEC);

    stdout(&mut etcdctl(&proxy.endpoints(), &["get", "k"])).await;

    assert!(!proxy.log().contains("not usable"), "{}", proxy.log());
}

/// A poll shows revisions whose events are still on their way.
#[tokio::test]
async fn backup_waits_for_events_that_are_arriving() {
    let (network, cluster) = member_behind_a_link().await;
    let backup = Backup::local();
    let process = backup.follow(&network.client_endpoints(), &[]).await;
    // The event needs 6 s. A poll waits only behind the 2 MiB of a flow control window.
    slow_down(&network, 1_500_000);

    let revision = put(&mut cluster.clients().await, "k", vec![b'x'; 9_000_000]).await;
    backup.reaches(revision).await;

    // A busy member may need 3 s to begin the event, which rightly counts as a stall. But a stall
    // during the transfer would have wasted 4.5 MB.
    let carried = network.recorded(From::Clients, 0).len();
    assert!(carried < 12_000_000, "{carried} bytes: {}", process.log());
}

/// The event is made while the backup has no connection. On an open one, the poll that shows it
/// would wait behind it, so that the watch never seems to owe it.
#[tokio::test]
#[ignore = "waits for more than a minute"]
async fn backup_gets_an_event_that_needs_longer_than_the_first_wait() {
    let (network, cluster) = member_behind_a_link().await;
    let backup = Backup::local();
    let process = backup.follow(&network.client_endpoints(), &[]).await;
    let cut = Rule {
        refuses: true,
        ..Rule::default()
    };
    network.set(From::Clients, 0, cut);
    network.reset(From::Clients, 0);
    let revision = put(&mut cluster.clients().await, "k", vec![b'x'; 9_000_000]).await;

    // The event needs 36 s, and the first wait lasts 30 s.
    slow_down(&network, 250_000);

    backup.reaches(revision).await;
    let log = process.log();
    assert!(log.contains("the watch has stalled"), "{log}");
}
