//! The limits on incoming connections.

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use tokio::{io::AsyncWriteExt, net::UnixStream, time::timeout};
use tokio_rustls::TlsConnector;

use super::support::{DEADLINE, TestPki};
use crate::tls::{
    ServerTls, Socket, Stream,
    accept::{HANDSHAKE_TIMEOUT, HandshakeError, Handshakes},
};

#[tokio::test]
async fn slow_handshakes_time_out() {
    let pki = TestPki::new();
    let server = pki.server();
    let within = Duration::from_millis(100);
    let handshakes = Handshakes::new(8, within);
    let (ours, mut theirs) = UnixStream::pair().unwrap();
    // The first bytes of a client hello, then nothing.
    theirs.write_all(&[0x16, 3, 1, 1, 0, 1]).await.unwrap();
    let began = Instant::now();
    let opened = handshakes
        .open(
            &mut handshakes.begin(),
            Socket::Unix(ours),
            false,
            &server,
            ServerTls::both,
        )
        .await;
    assert!(matches!(opened, Err(HandshakeError::TimedOut(_))));
    assert!(began.elapsed() >= within);
}

#[tokio::test]
async fn too_many_half_open_connections_close_the_oldest() {
    let pki = TestPki::new();
    let server = Arc::new(pki.server());
    let handshakes = Handshakes::new(3, Duration::from_secs(3600));
    let mut silent = Vec::new();
    let mut tasks = Vec::new();
    for _ in 0..4 {
        let (ours, theirs) = UnixStream::pair().unwrap();
        silent.push(theirs);
        let handshakes = Arc::clone(&handshakes);
        let server = Arc::clone(&server);
        let mut half_open = handshakes.begin();
        tasks.push(tokio::spawn(async move {
            handshakes
                .open(
                    &mut half_open,
                    Socket::Unix(ours),
                    false,
                    &server,
                    ServerTls::both,
                )
                .await
                .map(drop)
        }));
    }
    let first = timeout(DEADLINE, tasks.remove(0)).await.unwrap().unwrap();
    assert!(matches!(first, Err(HandshakeError::Evicted)));
    assert!(tasks.iter().all(|task| !task.is_finished()));
    // A normal client gets through and closes the oldest connection.
    let (ours, theirs) = UnixStream::pair().unwrap();
    let client = pki.client("client");
    let (config, name) = client.config_for("localhost");
    let mut half_open = handshakes.begin();
    let (answered, called) = tokio::join!(
        handshakes.open(
            &mut half_open,
            Socket::Unix(ours),
            false,
            &server,
            ServerTls::both
        ),
        TlsConnector::from(config).connect(name, theirs)
    );
    assert!(answered.is_ok() && called.is_ok());
    assert!(matches!(
        timeout(DEADLINE, tasks.remove(0)).await.unwrap().unwrap(),
        Err(HandshakeError::Evicted)
    ));
}

#[tokio::test]
async fn plain_connections_are_accepted_only_where_allowed() {
    let pki = TestPki::new();
    let server = pki.server();
    let handshakes = Handshakes::new(8, HANDSHAKE_TIMEOUT);
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    for (plain, text) in [
        (true, "GET / HTTP/1.1\r\n\r\n"),
        (false, "GET / HTTP/1.1\r\n\r\n"),
        (true, ""),
    ] {
        let mut theirs = tokio::net::TcpStream::connect(listener.local_addr().unwrap())
            .await
            .unwrap();
        let (ours, _) = listener.accept().await.unwrap();
        theirs.write_all(text.as_bytes()).await.unwrap();
        theirs.shutdown().await.unwrap();
        let opened = handshakes
            .open(
                &mut handshakes.begin(),
                Socket::Tcp(ours),
                plain,
                &server,
                ServerTls::both,
            )
            .await;
        match (plain, text) {
            (_, "") => assert!(matches!(opened, Err(HandshakeError::Gone))),
            (true, _) => assert!(matches!(opened, Ok(Stream::Plain(_)))),
            (false, _) => {
                assert_eq!(
                    opened.unwrap_err().to_string(),
                    "tls: first record does not look like a TLS handshake"
                );
            }
        }
    }
}
