//! Quorate serves every generated request that the newest etcd serves. `requests.py` has the
//! details.

use tokio::process::Command;

use crate::{
    common::{Cluster, ServerCommand, free_ports, tls::Kit},
    programs::{self, ETCD_RELEASES},
};

/// Random requests of each version of HTTP, with and without TLS.
const REQUESTS: &str = "1000";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn generated_requests_are_served_as_by_etcd() {
    programs::require("python3");
    let etcd = programs::etcd_release(ETCD_RELEASES[2]).await.join("etcd");
    let kit = Kit::new();
    let mut servers = Vec::new();
    for command in [
        ServerCommand::from_line(etcd.to_str().unwrap()),
        // By default, only etcd serves foreign web pages.
        ServerCommand::under_test().and(&["--cors=*"]),
    ] {
        let mut cluster = Cluster::prepare(&command, 1, &[]);
        let member = &mut cluster.members[0];
        let urls = [
            format!("http://{}", member.endpoint()),
            format!("https://127.0.0.1:{}", free_ports(1)[0]),
        ];
        member.add_flags(&[&format!("--listen-client-urls={}", urls.join(","))]);
        for (flag, file) in [("cert-file", "server.pem"), ("key-file", "server.key")] {
            member.add_flags(&[&format!("--{flag}={}", kit.text(file))]);
        }
        member.restart().await;
        servers.push((urls, cluster));
    }
    let compare = async |at: usize| {
        let mut script = Command::new("python3");
        script
            .arg(concat!(
                env!("CARGO_MANIFEST_DIR"),
                "/tests/external/etcd/requests.py"
            ))
            .arg(REQUESTS);
        script
            .args(servers.iter().map(|(urls, _)| &urls[at]))
            .arg(kit.path("ca.pem"));
        let output = script.kill_on_drop(true).output().await.unwrap();
        println!("{}", String::from_utf8_lossy(&output.stdout));
        assert!(
            output.status.success(),
            "{}",
            String::from_utf8_lossy(&output.stderr)
        );
    };
    tokio::join!(compare(0), compare(1));
}
