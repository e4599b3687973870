//! Clients that must be rejected or must not block others.

use std::{io::ErrorKind, time::Instant};

use quorate_net::tls::connect::Connector;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpStream,
    time::timeout,
};

use crate::common::{
    Clients, Cluster, DEADLINE, ServerCommand,
    command::{output, stdout},
    free_ports,
    tls::{CLIENT_SERIAL, Kit, dial, quorate},
};

const SILENT_CONNECTIONS: usize = 1200;

/// The revocation list applies to all ports.
#[tokio::test]
async fn revoked_certificate_is_refused_on_separate_ports() {
    let kit = Kit::new();
    let http = format!("https://127.0.0.1:{}", free_ports(1)[0]);
    let cluster = kit
        .serve(&[format!("--listen-client-http-urls={http}")])
        .await;
    let grpc = format!("--endpoints=https://{}", cluster.members[0].endpoint());
    let get = async |limit| {
        output(quorate(&["get", "a", "--command-timeout", limit, &grpc]).args(kit.client_flags()))
            .await
            .status
            .success()
    };
    let health = async || {
        get_over_tls(&kit, &http, "/health")
            .await
            .is_ok_and(|answer| answer.starts_with("HTTP/1.1 200"))
    };
    assert!(get("1m").await && health().await);
    kit.files()
        .write("crl.pem", &kit.authority.revoke(&[CLIENT_SERIAL]));
    crate::common::wait_until("the new revocation list is in use", async || {
        cluster.members[0]
            .log_text()
            .contains("new TLS files are in use")
    })
    .await;
    assert!(!get("1s").await && !health().await);
}

/// Unfinished handshakes have a time limit, and do not delay other clients.
#[tokio::test]
async fn silent_tls_connections_are_closed() {
    let kit = Kit::new();
    let cluster = kit.serve(&[]).await;
    let endpoint = cluster.members[0].endpoint();
    let mut silent = Vec::new();
    for _ in 0..SILENT_CONNECTIONS {
        let mut stream = TcpStream::connect(&endpoint).await.unwrap();
        stream.write_all(&[0x16, 3, 1]).await.unwrap();
        silent.push(stream);
    }
    let began = Instant::now();
    let mut clients = Clients::over(dial(&endpoint, &kit.client()).await.unwrap());
    clients.status().await.unwrap();
    let newest = silent.last().unwrap().try_read(&mut [0]);
    assert!(
        newest.is_err_and(|error| error.kind() == ErrorKind::WouldBlock),
        "the client waited until the others were closed"
    );
    assert!(
        !cluster.members[0]
            .log_text()
            .contains("too many unfinished handshakes"),
        "so many clients may connect at once"
    );
    for stream in &mut silent {
        let mut rest = Vec::new();
        let ended = timeout(DEADLINE, stream.read_to_end(&mut rest)).await;
        assert!(
            ended.is_ok(),
            "the connection is still open after {:?}",
            began.elapsed()
        );
    }
}

/// CVE-2018-5702: through DNS rebinding, a web page could send requests to the server from a
/// browser.
#[tokio::test]
async fn host_whitelist_applies_only_to_plain_http() {
    let kit = Kit::new();
    let mut cluster = Cluster::prepare(&ServerCommand::under_test(), 1, &[]);
    cluster.members[0].add_flags(&["--host-whitelist=db.example"]);
    cluster.members[0].start();
    cluster
        .all_ready()
        .await
        .unwrap_or_else(|text| panic!("{text}"));
    let endpoint = cluster.members[0].endpoint();
    let ask = async |host: &str| {
        let mut stream = TcpStream::connect(&endpoint).await.unwrap();
        let request = format!("GET /version HTTP/1.1\r\nHost: {host}\r\nConnection: close\r\n\r\n");
        stream.write_all(request.as_bytes()).await.unwrap();
        let mut answer = String::new();
        stream.read_to_string(&mut answer).await.unwrap();
        answer
    };
    assert!(ask("db.example:2379").await.starts_with("HTTP/1.1 200"));
    let refused = ask("evil.example").await;
    assert!(
        refused.starts_with("HTTP/1.1 421") && refused.contains("--host-whitelist"),
        "{refused}"
    );
    // Browsers do not send gRPC, so it is not restricted.
    let put = format!("--endpoints={endpoint}");
    assert_eq!(stdout(&mut quorate(&["put", "a", "b", &put])).await, "OK\n");
    let secure = kit.serve(&["--host-whitelist=db.example".to_owned()]).await;
    let answer = get_over_tls(
        &kit,
        &format!("https://{}", secure.members[0].endpoint()),
        "/version",
    )
    .await
    .unwrap();
    assert!(answer.contains("etcdserver"), "{answer}");
}

/// Sends a request with the client certificate, and returns the whole HTTP response.
async fn get_over_tls(kit: &Kit, url: &str, path: &str) -> anyhow::Result<String> {
    let mut stream = Connector::new(url, Some(&kit.client()))?.connect().await?;
    stream
        .write_all(
            format!("GET {path} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n")
                .as_bytes(),
        )
        .await?;
    let mut answer = String::new();
    stream.read_to_string(&mut answer).await?;
    Ok(answer)
}
