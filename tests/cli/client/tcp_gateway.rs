//! `etcd gateway`.

use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::{TcpListener, TcpStream},
};

use crate::{
    common::{
        free_ports,
        proxy::{Proxy, command, refusal},
    },
    joining::name_server::{NameServer, local_srv},
};

/// Starts a server that sends its name on each connection.
async fn serve(port: u16, name: &'static str) {
    let listener = TcpListener::bind(("127.0.0.1", port)).await.unwrap();
    tokio::spawn(async move {
        loop {
            listener
                .accept()
                .await
                .unwrap()
                .0
                .write_all(name.as_bytes())
                .await
                .unwrap();
        }
    });
}

/// Returns the names that four connections get.
async fn names(gateway: &Proxy) -> String {
    let mut names = String::new();
    for _ in 0..4 {
        TcpStream::connect(&gateway.address)
            .await
            .unwrap()
            .read_to_string(&mut names)
            .await
            .unwrap();
    }
    names
}

#[tokio::test]
async fn members_take_turns_and_failed_ones_are_the_last_choice() {
    let ports = free_ports(2);
    let endpoints: Vec<_> = ports
        .iter()
        .map(|port| format!("http://127.0.0.1:{port}"))
        .collect();
    let gateway = Proxy::start(&mut command("gateway", &endpoints, &["--retry-delay=1h"])).await;
    gateway.wait_for_log("ready to proxy client requests").await;
    assert_eq!(names(&gateway).await, "");
    serve(ports[0], "a").await;
    assert_eq!(names(&gateway).await, "aaaa");
    serve(ports[1], "b").await;
    assert_eq!(names(&gateway).await, "aaaa");
    assert_eq!(
        names(&Proxy::start(&mut command("gateway", &endpoints, &[])).await).await,
        "baba"
    );
}

#[tokio::test]
async fn dns_records_count_by_priority_and_only_if_they_are_trusted() {
    let ports = free_ports(3);
    for (port, name) in ports.iter().zip(["a", "b", "c"]) {
        serve(*port, name).await;
    }
    let dns = NameServer::start(
        [(
            "_etcd-client._tcp.example.test",
            vec![local_srv(2, ports[0]), local_srv(1, ports[1])],
        )]
        .into(),
    )
    .await;
    for (flag, expected) in [
        ("--insecure-discovery", "bbbb"),
        ("--insecure-discovery=false", "cccc"),
    ] {
        let mut command = command(
            "gateway",
            &[format!("127.0.0.1:{}", ports[2])],
            &["--discovery-srv=example.test", flag],
        );
        assert_eq!(
            names(&Proxy::start(command.env("QUORATE_RESOLVER", dns.address.to_string())).await)
                .await,
            expected
        );
    }
}

#[tokio::test]
async fn loops_and_bad_flags_are_refused() {
    let own = format!("127.0.0.1:{}", free_ports(1)[0]);
    assert!(
        refusal("gateway", &["--listen-addr", &own, "--endpoints", &own])
            .await
            .contains("own address")
    );
    assert!(
        refusal("gateway", &["--endpoints=127.0.0.1"])
            .await
            .contains("host:port")
    );
    assert!(
        refusal("gateway", &["--nosuch"])
            .await
            .contains("unknown flag")
    );
}
