//! A member that runs but serves no clients says why, and lets requests for data wait.

use std::{fs, slice, time::Duration};

use quorate_proto::NOT_SERVING;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpStream,
    time::timeout,
};

use super::flags::try_get;
use crate::common::{
    Cluster, DEADLINE, Member, ServerCommand,
    command::{output, quorate, stdout},
    http::get,
    tls::Kit,
    wait_until,
};

/// Waits until `/readyz` fails with this reason, and checks the other probes.
async fn expect_reason(endpoint: &str, reason: &str) {
    wait_until(reason, async || {
        let page = try_get(endpoint, "/readyz").unwrap_or_default();
        page.starts_with("HTTP/1.1 503") && page.contains(reason)
    })
    .await;
    assert_eq!(get(endpoint, "/livez").await.0, 200);
    let (status, health) = get(endpoint, "/health").await;
    assert_eq!((status, health["health"].as_str()), (503, Some("false")));
}

/// Waits until a command prints this reason.
async fn expect_in_output(endpoints: &[String], args: &[&str], reason: &str) {
    wait_until(&format!("{args:?} prints {reason}"), async || {
        let done = output(&mut quorate(endpoints, args)).await;
        let text = String::from_utf8([done.stdout, done.stderr].concat()).unwrap();
        text.contains(NOT_SERVING) && text.contains(reason)
    })
    .await;
}

/// Sends a put to the JSON gateway. `key` is in base64.
async fn send_put(endpoint: &str, key: &str) -> TcpStream {
    let body = format!(r#"{{"key":"{key}"}}"#);
    let request = format!(
        "POST /v3/kv/put HTTP/1.1\r\nhost: a\r\nconnection: close\r\ncontent-length: {}\r\n\r\n{body}",
        body.len()
    );
    let mut stream = TcpStream::connect(endpoint).await.unwrap();
    stream.write_all(request.as_bytes()).await.unwrap();
    stream
}

async fn response(mut stream: TcpStream) -> String {
    let mut text = String::new();
    let reading = timeout(DEADLINE, stream.read_to_string(&mut text));
    reading.await.unwrap().unwrap();
    text
}

#[tokio::test]
async fn restarted_member_names_the_missing_quorum_and_holds_requests() {
    let mut cluster = Cluster::start(3, &[]).await;
    for member in &mut cluster.members {
        member.kill();
    }
    cluster.members[0].start();
    let endpoints = cluster.endpoints();
    let reason = "no quorum, because it reaches 1 of 3 voters";
    expect_reason(&endpoints[0], reason).await;

    let held = send_put(&endpoints[0], "aGVsZA==").await;
    let mut abandoned = send_put(&endpoints[0], "bGVmdA==").await;
    abandoned.shutdown().await.unwrap();
    assert_eq!(response(abandoned).await, "");
    tokio::join!(
        expect_in_output(&endpoints, &["status"], reason),
        expect_in_output(&endpoints, &["doctor"], reason)
    );

    cluster.members[1].start();
    let answer = response(held).await;
    assert!(answer.starts_with("HTTP/1.1 200"), "{answer}");
    let args = ["get", "", "--prefix", "--keys-only", "--command-timeout=1m"];
    let keys = stdout(&mut quorate(&endpoints[..1], &args)).await;
    assert_eq!(keys.trim(), "held");
}

#[tokio::test]
async fn newcomer_with_tls_gives_its_reason_only_to_clients_with_a_certificate() {
    let kit = Kit::new();
    let mut cluster = Cluster::unjoined(&ServerCommand::under_test(), 2, &[]);
    let secret = cluster.dir().join("secret");
    fs::write(&secret, "0123456789abcdef0123").unwrap();
    let peers: Vec<_> = cluster.members.iter().map(Member::peer_url).collect();
    for member in &mut cluster.members {
        let url = format!("https://{}", member.endpoint());
        let flags = [
            format!("--listen-client-urls={url}"),
            format!("--advertise-client-urls={url}"),
            format!("--join={}", peers.join(",")),
            format!("--join-secret-file={}", secret.display()),
        ];
        for flag in flags.iter().chain(&kit.server_flags()) {
            member.add_flags(&[flag]);
        }
    }
    cluster.members[0].start();
    let endpoint = format!("https://{}", cluster.members[0].endpoint());
    let endpoints = slice::from_ref(&endpoint);
    let [authority, cert, key] = kit.client_flags();
    let status = ["status", &authority, &cert, &key];
    expect_in_output(endpoints, &status, "all listed members answer").await;
    let refused = output(&mut quorate(endpoints, &["status", &authority])).await;
    let refused = String::from_utf8(refused.stderr).unwrap();
    assert!(refused.contains("certificate"), "{refused}");
    assert!(!refused.contains(NOT_SERVING), "{refused}");

    // With these limits the command makes one connection, which is held and then served.
    let limits = ["--dial-timeout=2m", "--command-timeout=2m"];
    let mut put = quorate(endpoints, &["put", "k", "v", &authority, &cert, &key]);
    let mut writing = Box::pin(stdout(put.args(limits)));
    assert!(timeout(Duration::from_secs(1), &mut writing).await.is_err());
    cluster.members[1].start();
    writing.await;
}

#[tokio::test]
async fn damaged_member_names_its_repair_in_the_status_of_the_cluster() {
    let mut cluster = Cluster::start(3, &[]).await;
    let member = &mut cluster.members[2];
    member.terminate().await;
    quorate_storage::data_dir::notes::mark_damaged(&member.data_dir, "a secret key").unwrap();
    member.start();
    let endpoint = member.endpoint();
    let reason = "it is damaged, and waits for `quorate member repair ";
    expect_reason(&endpoint, reason).await;
    assert!(!try_get(&endpoint, "/readyz").unwrap().contains("secret"));
    let endpoints = cluster.endpoints();
    tokio::join!(
        expect_in_output(&endpoints, &["status"], reason),
        expect_in_output(&endpoints, &["doctor"], reason)
    );
}
