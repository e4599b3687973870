//! What etcd's listeners and dialers get from Go's library.

use std::sync::{Arc, Mutex};

use tokio::{
    io::{AsyncReadExt, AsyncWriteExt, copy_bidirectional},
    net::{TcpListener, TcpStream},
};

use crate::common::{
    Cluster, ServerCommand,
    command::{Running, quorate, stdout},
    free_ports, http,
    http_1_proxy::cluster_behind_proxies,
    proxy, wait_until,
};

#[tokio::test]
async fn wildcards_accept_both_families_on_each_port() {
    for any in ["0.0.0.0", "[::]"] {
        let mut cluster = Cluster::prepare(&ServerCommand::under_test(), 1, &[]);
        let member = &mut cluster.members[0];
        let mut ports = free_ports(3);
        member.add_flags(&[
            &format!("--listen-client-urls=http://{any}:{}", member.client_port),
            &format!("--listen-peer-urls=http://{any}:{}", member.peer_port),
            &format!("--listen-metrics-urls=http://{any}:{}", ports[0]),
        ]);
        member.restart().await;
        let _proxies = [("gateway", ports[1]), ("grpc-proxy", ports[2])].map(|(kind, port)| {
            let listen = format!("--listen-addr={any}:{port}");
            Running::start(&mut proxy::command(kind, &[member.endpoint()], &[&listen]))
        });
        ports.extend([member.client_port, member.peer_port]);
        for port in ports {
            wait_until("the port is open", async || {
                TcpStream::connect(("127.0.0.1", port)).await.is_ok()
            })
            .await;
            TcpStream::connect(("::1", port)).await.unwrap();
        }
        let over_ipv6 = format!("[::1]:{}", member.client_port);
        assert_eq!(http::get(&over_ipv6, "/version").await.0, 200);
    }
}

#[tokio::test]
async fn command_reaches_a_member_through_the_proxy_of_the_environment() {
    let cluster = Cluster::single().await;
    let member = cluster.members[0].endpoint();
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let proxy = format!("http://{}", listener.local_addr().unwrap());
    let request = Arc::new(Mutex::new(Vec::new()));
    let received = Arc::clone(&request);
    tokio::spawn(async move {
        let (mut caller, _) = listener.accept().await.unwrap();
        let mut head = Vec::new();
        while !head.ends_with(b"\r\n\r\n") {
            head.push(caller.read_u8().await.unwrap());
        }
        *received.lock().unwrap() = head;
        caller.write_all(b"HTTP/1.1 200 OK\r\n\r\n").await.unwrap();
        copy_bidirectional(&mut caller, &mut TcpStream::connect(member).await.unwrap()).await
    });
    // Nothing listens there, and the address means this machine without being one of loopback.
    let endpoint = format!("0.0.0.0:{}", free_ports(1)[0]);
    let mut put = quorate(std::slice::from_ref(&endpoint), &["put", "k", "v"]);
    put.env("HTTPS_PROXY", proxy)
        .env_remove("NO_PROXY")
        .env_remove("no_proxy");
    assert_eq!(stdout(&mut put).await.trim(), "OK");
    assert!(
        request
            .lock()
            .unwrap()
            .starts_with(format!("CONNECT {endpoint} ").as_bytes())
    );
}

#[tokio::test]
async fn log_names_the_remedy_for_a_proxy_without_http_2() {
    let mut cluster = cluster_behind_proxies(&ServerCommand::under_test()).await;
    cluster.members.iter_mut().for_each(|member| member.start());
    let has_remedy = async || {
        cluster
            .members
            .iter()
            .any(|member| member.log_text().contains("forward TCP"))
    };
    wait_until("a member names the remedy", has_remedy).await;
}
