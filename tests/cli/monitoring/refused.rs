//! `client list --refused` shows the handshakes and logins that members have refused.

use base64::{Engine, prelude::BASE64_STANDARD};
use quorate_net::tls::{ClientTls, ClientTlsSettings, IdentityFiles};
use serde_json::{Value, json};

use super::rows;
use crate::common::{
    Cluster, ServerCommand,
    auth::{self, PASSWORD},
    command::{output, quorate, stdout},
    http,
    storage::run,
    tls::{Authority, Kit, Leaf, dial},
    wait_for,
};

#[tokio::test]
async fn failed_logins_of_each_interface_are_counted_without_unknown_names() {
    let cluster = auth::cluster(1, &[], &[]).await;
    let endpoint = cluster.members[0].endpoint();
    run(&cluster, "get a --user=alice:wrong").await.unwrap_err();
    let login = json!({"name": "alice", "password": "wrong"});
    http::call(&endpoint, "/v3/auth/authenticate", &[], &login).await;
    for name in ["alice", "misplaced-password"] {
        let basic = format!("Basic {}", BASE64_STANDARD.encode(format!("{name}:wrong")));
        let request = http::post("/v2/keys/a", &[("authorization", &basic)], "");
        assert_eq!(http::send(&endpoint, request).await.status(), 401);
    }

    let root = format!("--user=root:{PASSWORD}");
    let refused = rows(&cluster, &format!("client list --refused {root}")).await;
    let columns = |row: &Value| json!([row["host"], row["user"], row["reason"], row["count"]]);
    let mut found: Vec<_> = refused.iter().map(columns).collect();
    found.sort_by_key(Value::to_string);
    let expected = [
        json!(["127.0.0.1", "", "unknown user", 1]),
        json!(["127.0.0.1", "alice", "wrong password", 3]),
    ];
    assert_eq!(found, expected);
    assert!(!json!(refused).to_string().contains("misplaced"));
    for (selection, count) in [("--name=alice", 1), ("--from=127.0.0.2", 0)] {
        let line = format!("client list --refused {selection} {root}");
        assert_eq!(rows(&cluster, &line).await.len(), count, "{selection}");
    }

    let listed = output(&mut quorate(&[endpoint], &["client", "list", &root])).await;
    let note = String::from_utf8(listed.stderr).unwrap();
    let expected = r#"Recently refused: 127.0.0.1 as "alice" ("wrong password")"#;
    assert!(note.contains(expected), "{note}");
}

#[tokio::test]
async fn refused_certificates_are_listed_by_name_for_both_ports() {
    let kit = Kit::new();
    let expired = Leaf {
        common_name: "cron",
        from_days: -9,
        until_days: -1,
        ..Leaf::default()
    };
    kit.put("expired", &expired);
    let foreign = Leaf {
        common_name: "\u{1b}[2Jstranger",
        ..Leaf::default()
    };
    kit.files()
        .put("foreign", &Authority::new("other").issue(&foreign));
    let cluster = serve_both_ports(&kit).await;
    let member = &cluster.members[0];
    let peer_port = member.peer_url().replace("http://", "");

    let flags = kit.client_flags();
    let endpoints = [format!("https://{}", member.endpoint())];
    let list = async |layout| {
        let args = ["client", "list", "--refused", "-o", layout];
        stdout(quorate(&endpoints, &args).args(&flags)).await
    };
    for (name, address, port, certificate, reason) in [
        ("expired", member.endpoint(), "client", "cron", "expired"),
        ("foreign", peer_port, "peer", foreign.common_name, "unknown"),
    ] {
        let settings = ClientTlsSettings {
            identity: Some(IdentityFiles {
                cert: kit.path(&format!("{name}.pem")),
                key: kit.path(&format!("{name}.key")),
            }),
            ca: Some(kit.path("ca.pem")),
            ..Default::default()
        };
        // In TLS 1.3 the client may finish its handshake before it is refused.
        drop(dial(&address, &ClientTls::new(&settings).unwrap().into()).await);
        let row = wait_for("the refusal is listed", async || {
            let rows: Vec<Value> = serde_json::from_str(&list("json").await).unwrap();
            rows.into_iter().find(|row| row["port"] == port)
        })
        .await;
        assert_eq!(row["certificate"], certificate, "{row}");
        assert!(row["reason"].as_str().unwrap().contains(reason), "{row}");
    }
    let table = list("table").await;
    assert!(table.contains("stranger") && !table.contains('\u{1b}'));
}

/// Starts a member that demands certificates from clients and from peers.
async fn serve_both_ports(kit: &Kit) -> Cluster {
    let mut cluster = Cluster::prepare(&ServerCommand::under_test(), 1, &[]);
    let member = &mut cluster.members[0];
    let client_url = format!("https://{}", member.endpoint());
    let peer_url = member.peer_url().replace("http://", "https://");
    member.set_initial_cluster(&format!("{}={peer_url}", member.name), "new");
    let mut flags = kit.server_flags();
    flags.extend([
        format!("--listen-client-urls={client_url}"),
        format!("--advertise-client-urls={client_url}"),
        format!("--listen-peer-urls={peer_url}"),
        format!("--initial-advertise-peer-urls={peer_url}"),
        format!("--peer-cert-file={}", kit.text("member.pem")),
        format!("--peer-key-file={}", kit.text("member.key")),
        format!("--peer-trusted-ca-file={}", kit.text("ca.pem")),
        "--peer-client-cert-auth".to_owned(),
    ]);
    member.add_flags(&flags.iter().map(String::as_str).collect::<Vec<_>>());
    member.restart().await;
    cluster
}
