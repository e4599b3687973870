//! Configurations written for etcd start a member without changes.

use std::{
    fs,
    io::{self, Read, Write},
    net::TcpStream,
};

use quorate_proto::etcdserverpb::{PutRequest, kv_client::KvClient};

use crate::common::{
    Cluster, ServerCommand, free_ports,
    tls::{Kit, Leaf, dial},
};

pub fn try_get(address: &str, path: &str) -> io::Result<String> {
    let mut stream = TcpStream::connect(address)?;
    write!(
        stream,
        "GET {path} HTTP/1.1\r\nhost: a\r\nconnection: close\r\n\r\n"
    )?;
    let mut answer = String::new();
    stream.read_to_string(&mut answer)?;
    Ok(answer)
}

/// The flags that kubeadm writes: two addresses per URL, mutual TLS, and probes on the metrics
/// port.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn kubeadm_flags_start_a_member() {
    let kit = Kit::new();
    let names = &["localhost", "127.0.0.1", "127.0.0.2"];
    kit.put(
        "server",
        &Leaf {
            names,
            ..Leaf::default()
        },
    );
    kit.put(
        "member",
        &Leaf {
            common_name: "member",
            names,
            serial: 3,
            ..Leaf::default()
        },
    );
    let mut cluster = Cluster::prepare(&ServerCommand::under_test(), 1, &[]);
    let client = cluster.members[0].client_port;
    let peer = cluster.members[0].peer_port;
    let metrics = format!("127.0.0.1:{}", free_ports(1)[0]);
    let both = |port: u16| format!("https://127.0.0.1:{port},https://127.0.0.2:{port}");
    let file = |flag: &str, name: &str| format!("--{flag}={}", kit.text(name));
    let flags = [
        format!("--advertise-client-urls=https://127.0.0.2:{client}"),
        file("cert-file", "server.pem"),
        "--client-cert-auth=true".to_owned(),
        "--feature-gates=InitialCorruptCheck=true".to_owned(),
        format!("--initial-advertise-peer-urls=https://127.0.0.2:{peer}"),
        format!("--initial-cluster=m1=https://127.0.0.2:{peer}"),
        file("key-file", "server.key"),
        format!("--listen-client-urls={}", both(client)),
        format!("--listen-metrics-urls=http://{metrics}"),
        format!("--listen-peer-urls={}", both(peer)),
        file("peer-cert-file", "member.pem"),
        "--peer-client-cert-auth=true".to_owned(),
        file("peer-key-file", "member.key"),
        file("peer-trusted-ca-file", "ca.pem"),
        "--snapshot-count=10000".to_owned(),
        file("trusted-ca-file", "ca.pem"),
        "--watch-progress-notify-interval=5s".to_owned(),
    ];
    let member = &mut cluster.members[0];
    member.add_flags(&flags.iter().map(String::as_str).collect::<Vec<_>>());
    // The corruption check finds data only at the second start.
    for _ in 0..2 {
        member.restart().await;
        for path in ["/readyz", "/livez"] {
            let answer = try_get(&metrics, path).unwrap();
            assert!(
                answer.starts_with("HTTP/1.1 200 OK\r\n"),
                "{path}: {answer}"
            );
        }
        for address in ["127.0.0.1", "127.0.0.2"] {
            let channel = dial(&format!("{address}:{client}"), &kit.client())
                .await
                .unwrap();
            KvClient::new(channel)
                .put(PutRequest {
                    key: "k".into(),
                    ..Default::default()
                })
                .await
                .unwrap();
        }
        assert!(member.terminate().await.success());
    }
}

/// Settings of etcd's sample file except names and addresses. It includes obsolete keys.
const SAMPLE: &str = r"
wal-dir:
snapshot-count: 10000
heartbeat-interval: 100
election-timeout: 1000
quota-backend-bytes: 0
max-snapshots: 5
max-wals: 5
cors:
discovery:
discovery-fallback: 'proxy'
discovery-proxy:
discovery-srv:
initial-cluster:
initial-cluster-token: 'etcd-cluster'
initial-cluster-state: 'new'
strict-reconfig-check: false
enable-pprof: true
proxy: 'off'
proxy-failure-wait: 5000
client-transport-security:
  cert-file:
  key-file:
  client-cert-auth: false
  trusted-ca-file:
  auto-tls: false
peer-transport-security:
  cert-file:
  key-file:
  client-cert-auth: false
  trusted-ca-file:
  auto-tls: false
  allowed-cn:
  allowed-hostname:
self-signed-cert-validity: 1
log-level: debug
logger: zap
log-outputs: [stderr]
force-new-cluster: false
auto-compaction-mode: periodic
auto-compaction-retention: '1'
tls-min-version: 'TLS1.2'
tls-max-version: 'TLS1.3'
";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn etcd_sample_configuration_starts_a_member() {
    let mut cluster = Cluster::prepare(&ServerCommand::under_test_as_etcd(), 1, &[]);
    let client = cluster.members[0].client_port;
    let peer = cluster.members[0].peer_port;
    let own = format!(
        "name: 'default'\ndata-dir: {}\nlisten-client-urls: http://localhost:{client}\nadvertise-client-urls: http://localhost:{client}\n\
         listen-peer-urls: http://localhost:{peer}\ninitial-advertise-peer-urls: http://localhost:{peer}\n",
        cluster.members[0].data_dir.display()
    );
    let file = cluster.dir().join("etcd.conf.yml");
    fs::write(&file, own + SAMPLE).unwrap();
    cluster.members[0].add_flags(&[&format!("--config-file={}", file.display())]);
    cluster.members[0].restart().await;
    let log = cluster.members[0].log_text();
    assert!(log.contains("--enable-pprof has no effect"), "{log}");
}
