//! Replaces every TLS file of one member under load, without a failed request.

use std::sync::{
    Arc,
    atomic::{AtomicBool, AtomicU64, Ordering},
};

use quorate_net::tls::ClientTls;
use quorate_proto::etcdserverpb::PutRequest;
use tokio::task::JoinSet;

use crate::common::{
    Clients, header_revision, pause_load,
    tls::{Authority, Kit, Leaf, dial},
    wait_until,
};

/// Number of new connections to wait for after each change.
const CONNECTIONS_EACH: u64 = 10;

/// Progress of the load.
#[derive(Default)]
struct Progress {
    connections: AtomicU64,
    requests: AtomicU64,
    stop: AtomicBool,
}

async fn put(clients: &mut Clients) -> Result<(), String> {
    let request = PutRequest {
        key: b"key".as_slice().into(),
        value: b"value".as_slice().into(),
        ..Default::default()
    };
    let answer = clients
        .kv
        .put(request)
        .await
        .map_err(|status| format!("{status:?}"))?
        .into_inner();
    assert!(header_revision(&answer.header) > 0);
    Ok(())
}

/// Opens a new connection for each request.
async fn reconnect_loop(
    endpoint: String,
    tls: Arc<ClientTls>,
    progress: Arc<Progress>,
) -> Result<(), String> {
    while !progress.stop.load(Ordering::SeqCst) {
        let mut clients = Clients::over(dial(&endpoint, &tls).await?);
        put(&mut clients).await?;
        progress.connections.fetch_add(1, Ordering::SeqCst);
        progress.requests.fetch_add(1, Ordering::SeqCst);
        pause_load().await;
    }
    Ok(())
}

/// Sends all requests over one connection.
async fn steady_loop(mut clients: Clients, progress: Arc<Progress>) -> Result<(), String> {
    while !progress.stop.load(Ordering::SeqCst) {
        put(&mut clients).await?;
        progress.requests.fetch_add(1, Ordering::SeqCst);
        pause_load().await;
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn tls_files_are_replaced_without_failed_requests() {
    let kit = Kit::new();
    let cluster = kit.serve(&[]).await;
    let endpoint = cluster.members[0].endpoint();
    let tls = kit.client();
    let progress = Arc::new(Progress::default());
    let mut load = JoinSet::new();
    for _ in 0..3 {
        load.spawn(reconnect_loop(
            endpoint.clone(),
            Arc::clone(&tls),
            Arc::clone(&progress),
        ));
    }
    for _ in 0..2 {
        load.spawn(steady_loop(
            Clients::over(dial(&endpoint, &tls).await.unwrap()),
            Arc::clone(&progress),
        ));
    }
    let mut reloads = 0;
    let mut wait_for_reload = async |what: &str, is_reload: bool| {
        reloads += usize::from(is_reload);
        let log = || cluster.members[0].log_text();
        wait_until(what, async || {
            log().matches("new TLS files are in use").count() >= reloads
        })
        .await;
        let before = progress.connections.load(Ordering::SeqCst);
        wait_until("the load continues", async || {
            assert_load_runs(&mut load);
            progress.connections.load(Ordering::SeqCst) >= before + CONNECTIONS_EACH
        })
        .await;
    };
    wait_for_reload("the first files", false).await;

    kit.put(
        "server",
        &Leaf {
            serial: 11,
            ..Leaf::default()
        },
    );
    wait_for_reload("new certificate and key", true).await;
    let next = Authority::new("next");
    kit.files()
        .write("ca.pem", &format!("{}{}", kit.authority.pem, next.pem));
    wait_for_reload("both CAs", true).await;
    kit.files().write(
        "crl.pem",
        &format!("{}{}", kit.authority.revoke(&[999]), next.revoke(&[999])),
    );
    wait_for_reload("revocation lists of both CAs", true).await;
    kit.files().put(
        "server",
        &next.issue(&Leaf {
            serial: 12,
            ..Leaf::default()
        }),
    );
    wait_for_reload("a server certificate of the new CA", true).await;
    kit.files().put(
        "client",
        &next.issue(&Leaf {
            common_name: "alice",
            serial: 22,
            ..Leaf::default()
        }),
    );
    wait_for_reload("client certificates of the new CA", false).await;
    // Broken files stay in place until the log reports them.
    for (name, broken) in [
        ("ca.pem", "nothing"),
        ("server.pem", ""),
        ("crl.pem", "nothing"),
        ("server.key", "nothing"),
    ] {
        let good = std::fs::read_to_string(kit.path(name)).unwrap();
        kit.files().write(name, broken);
        let rejections = || {
            cluster.members[0]
                .log_text()
                .matches("new TLS files can't be used; the old ones stay in use")
                .count()
        };
        let before = rejections();
        wait_until(name, async || rejections() > before).await;
        wait_for_reload("broken files", false).await;
        kit.files().write(name, &good);
        wait_for_reload("repaired files", true).await;
    }
    // Remove the old CA's list first: without the old CA, its signature could not be verified.
    kit.files().write("crl.pem", &next.revoke(&[]));
    wait_for_reload("only the revocation list of the new CA", true).await;
    kit.files().write("ca.pem", &next.pem);
    wait_for_reload("only the new CA", true).await;

    // Revoke the client certificate: open connections end, and new ones are refused.
    progress.stop.store(true, Ordering::SeqCst);
    while let Some(ended) = load.join_next().await {
        ended.unwrap().unwrap_or_else(|error| panic!("{error}"));
    }
    let mut open = Clients::over(dial(&endpoint, &tls).await.unwrap());
    put(&mut open).await.unwrap();
    kit.files().write("crl.pem", &next.revoke(&[22]));
    wait_until("new connections are refused", async || {
        match dial(&endpoint, &tls).await {
            Ok(channel) => put(&mut Clients::over(channel)).await.is_err(),
            Err(_) => true,
        }
    })
    .await;
    put(&mut open).await.unwrap_err();
    // The client may get the alert before the member has written its log.
    wait_until("the log names the certificate", async || {
        let log = cluster.members[0].log_text();
        log.contains("certificate serial 16 revoked")
    })
    .await;
    let requests = progress.requests.load(Ordering::SeqCst);
    let connections = progress.connections.load(Ordering::SeqCst);
    println!("{requests} requests, {connections} of them over new connections, none failed");
}

/// Panics if a client of the load has stopped.
fn assert_load_runs(load: &mut JoinSet<Result<(), String>>) {
    if let Some(ended) = load.try_join_next() {
        panic!("a client of the load stopped: {:?}", ended.unwrap());
    }
}
