//! TLS handshakes stay off the raft thread, where many of them would cause an election.

use std::{sync::Arc, task::Poll};

use futures_util::{StreamExt, future::poll_fn};
use quorate_net::{
    accept::Listener,
    tls::{IdentityFiles, ServerTls, TlsSettings},
};
use quorate_testing::certificates::{Authority, Files, Leaf};
use tokio::{
    net::{TcpListener, TcpStream},
    runtime::{Builder, Runtime},
    task::coop::unconstrained,
};

use super::LIMITS;
use crate::accept::Incoming;

#[test]
fn limited_number_of_handshakes_wait_for_their_own_runtime() {
    let dir = tempfile::tempdir().unwrap();
    let (cert, key) =
        Files(dir.path()).put("peer", &Authority::new("authority").issue(&Leaf::default()));
    let settings = TlsSettings {
        identity: Some(IdentityFiles { cert, key }),
        ..TlsSettings::default()
    };
    let tls = Arc::new(ServerTls::new("test", "peer-trusted-ca-file", &settings).unwrap());
    let [raft, jobs] =
        [(); 2].map(|()| Builder::new_current_thread().enable_all().build().unwrap());
    let tasks = || [&raft, &jobs].map(|runtime: &Runtime| runtime.metrics().num_alive_tasks());
    raft.block_on(async {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let mut callers = Vec::new();
        for _ in 0..3 * LIMITS.half_open_max {
            callers.push(
                TcpStream::connect(listener.local_addr().unwrap())
                    .await
                    .unwrap(),
            );
        }
        let mut listener = Listener::from(listener);
        listener.tls = Some(tls);
        let mut incoming = Incoming::new(vec![listener], jobs.handle().clone(), LIMITS).unwrap();
        unconstrained(poll_fn(|cx| {
            if incoming.poll_next_unpin(cx).is_pending() && tasks() == [0, 0] {
                Poll::Pending
            } else {
                Poll::Ready(())
            }
        }))
        .await;
        assert_eq!(tasks(), [0, 2 * LIMITS.half_open_max]);
    });
}
