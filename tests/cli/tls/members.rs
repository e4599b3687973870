//! TLS between members.

use std::time::Duration;

use crate::common::{
    Cluster, ServerCommand,
    command::stdout,
    put, range_all,
    tls::{Authority, Kit, Leaf, quorate},
    wait_until,
};

/// Starts three members with TLS between them. `odd` gives one member a different certificate.
fn prepare(kit: &Kit, odd: Option<(usize, &str)>, more: &[&str]) -> Cluster {
    let mut cluster = Cluster::prepare(&ServerCommand::under_test(), 3, &[]);
    let url = |member: &crate::common::Member| member.peer_url().replace("http://", "https://");
    let initial: Vec<String> = cluster
        .members
        .iter()
        .map(|member| format!("{}={}", member.name, url(member)))
        .collect();
    for (at, member) in cluster.members.iter_mut().enumerate() {
        let name = odd
            .filter(|(index, _)| *index == at)
            .map_or("member", |(_, name)| name);
        let own = url(member);
        member.set_initial_cluster(&initial.join(","), "new");
        let mut flags = vec![
            format!("--listen-peer-urls={own}"),
            format!("--initial-advertise-peer-urls={own}"),
            format!("--peer-cert-file={}", kit.text(&format!("{name}.pem"))),
            format!("--peer-key-file={}", kit.text(&format!("{name}.key"))),
            format!("--peer-trusted-ca-file={}", kit.text("ca.pem")),
            format!("--peer-crl-file={}", kit.text("crl.pem")),
            "--peer-client-cert-auth".to_owned(),
        ];
        flags.extend(more.iter().map(|&flag| flag.to_owned()));
        member.add_flags(&flags.iter().map(String::as_str).collect::<Vec<_>>());
        member.start();
    }
    cluster
}

#[tokio::test]
async fn members_replicate_over_tls_and_reload_certificates() {
    let kit = Kit::new();
    let mut cluster = prepare(&kit, None, &["--peer-cert-allowed-cn=member"]);
    cluster
        .all_ready()
        .await
        .unwrap_or_else(|text| panic!("{text}"));
    let mut clients = cluster.clients().await;
    put(&mut clients, "a", "1").await;

    // All members get a new certificate from a new CA. A restarted member opens new connections
    // with it.
    let next = Authority::new("next");
    kit.files().write(
        "crl.pem",
        &format!("{}{}", kit.authority.revoke(&[]), next.revoke(&[])),
    );
    kit.files()
        .write("ca.pem", &format!("{}{}", kit.authority.pem, next.pem));
    kit.files().put(
        "member",
        &next.issue(&Leaf {
            common_name: "member",
            serial: 33,
            ..Leaf::default()
        }),
    );
    wait_until("all members use the new files", async || {
        cluster
            .members
            .iter()
            .all(|member| member.log_text().contains("new TLS files are in use"))
    })
    .await;
    let follower = (cluster.leader().await + 1) % 3;
    assert!(cluster.members[follower].terminate().await.success());
    cluster.members[follower].restart().await;
    put(&mut cluster.clients().await, "b", "2").await;
    for member in &cluster.members {
        let mut clients = crate::common::Clients::to(&member.endpoint()).await;
        wait_until("every member has both keys", async || {
            range_all(&mut clients)
                .await
                .is_ok_and(|answer| answer.kvs.len() == 2)
        })
        .await;
    }
}

/// `openssl req -x509 -CA` creates such certificates. Regression: members refused them and never
/// had a leader.
#[tokio::test]
async fn member_certificates_with_ca_flag_are_accepted() {
    let kit = Kit::new();
    kit.put(
        "member",
        &Leaf {
            common_name: "member",
            is_authority: true,
            may_sign: false,
            ..Leaf::default()
        },
    );
    let mut cluster = prepare(&kit, None, &[]);
    cluster
        .all_ready()
        .await
        .unwrap_or_else(|text| panic!("{text}"));
    put(&mut cluster.clients().await, "a", "1").await;
}

/// Both sides log the reason.
#[tokio::test]
async fn member_with_disallowed_certificate_is_rejected() {
    let cases: [(&str, Leaf<'_>, &[&str], [&str; 2]); 3] = [
        (
            "another common name",
            Leaf {
                common_name: "intruder",
                serial: 9,
                ..Leaf::default()
            },
            &["--peer-cert-allowed-cn=member"],
            ["its common name \\\"intruder\\\" is not among the allowed ones, member"; 2],
        ),
        (
            "another address",
            Leaf {
                common_name: "member",
                names: &["192.0.2.1"],
                serial: 9,
                ..Leaf::default()
            },
            &[],
            [
                "tls: 127.0.0.1 does not match the names in its certificate, 192.0.2.1;",
                "certificate is valid for 192.0.2.1, not 127.0.0.1",
            ],
        ),
        (
            "a revoked certificate",
            Leaf {
                common_name: "member",
                serial: 66,
                ..Leaf::default()
            },
            &[],
            ["certificate serial 42 revoked"; 2],
        ),
    ];
    for (what, leaf, flags, [of_caller, of_called]) in cases {
        let kit = Kit::new();
        kit.files().write("crl.pem", &kit.authority.revoke(&[66]));
        kit.put("odd", &leaf);
        let mut cluster = prepare(&kit, Some((2, "odd")), flags);
        // The other two members are a quorum.
        for member in &mut cluster.members[..2] {
            member.ready().await.unwrap_or_else(|text| panic!("{text}"));
        }
        wait_until(what, async || {
            let log = cluster.members[0].log_text();
            let has = |event: &str, reason: &str| {
                log.lines()
                    .any(|line| line.contains(event) && line.contains(reason))
            };
            has("rejected connection on peer endpoint", of_caller)
                && has("TLS handshake with a peer failed", of_called)
        })
        .await;
        assert!(!cluster.members[2].is_ready(), "{what}");
    }
}

#[tokio::test]
async fn peer_auto_tls_members_form_a_cluster() {
    let mut cluster = Cluster::prepare(&ServerCommand::under_test(), 3, &[]);
    let url = |member: &crate::common::Member| member.peer_url().replace("http://", "https://");
    let initial: Vec<String> = cluster
        .members
        .iter()
        .map(|member| format!("{}={}", member.name, url(member)))
        .collect();
    for member in &mut cluster.members {
        let own = url(member);
        member.set_initial_cluster(&initial.join(","), "new");
        member.add_flags(&[
            "--peer-auto-tls",
            &format!("--listen-peer-urls={own}"),
            &format!("--initial-advertise-peer-urls={own}"),
        ]);
        member.start();
    }
    cluster
        .all_ready()
        .await
        .unwrap_or_else(|text| panic!("{text}"));
    put(&mut cluster.clients().await, "a", "1").await;
}

#[tokio::test]
async fn discovery_works_over_tls() {
    let kit = Kit::new();
    let service = kit.serve(&[]).await;
    let endpoint = format!("https://{}", service.members[0].endpoint());
    let mut new = quorate(&["discovery", "new", "--size=2", "--token=blue"]);
    new.arg(format!("--endpoints={endpoint}"))
        .args(kit.client_flags());
    stdout(&mut new).await;
    let flags = [
        "--discovery-token=blue".to_owned(),
        format!("--discovery-endpoints={endpoint}"),
        format!("--discovery-cacert={}", kit.text("ca.pem")),
        format!("--discovery-cert={}", kit.text("client.pem")),
        format!("--discovery-key={}", kit.text("client.key")),
    ];
    let mut cluster = Cluster::unjoined(
        &ServerCommand::under_test(),
        2,
        &flags.each_ref().map(String::as_str),
    );
    for member in &mut cluster.members {
        member.start();
    }
    cluster
        .all_ready()
        .await
        .unwrap_or_else(|text| panic!("{text}"));
    put(&mut cluster.clients().await, "a", "1").await;
}

/// In TLS 1.3, the caller's handshake succeeds before its certificate is rejected.
#[tokio::test]
async fn rejected_leader_is_not_routed_around() {
    let kit = Kit::new();
    kit.put(
        "revoked",
        &Leaf {
            serial: 44,
            ..Leaf::default()
        },
    );
    kit.files()
        .write("strict.pem", &kit.authority.revoke(&[44]));
    let mut cluster = prepare(&kit, Some((2, "revoked")), &["--election-timeout=3000"]);
    cluster.all_ready().await.unwrap();
    cluster.move_leader(2).await;
    let [strict, _, leader] = &mut cluster.members[..] else {
        unreachable!()
    };
    strict.terminate().await;
    strict.add_flags(&[&format!("--peer-crl-file={}", kit.text("strict.pem"))]);
    strict.start();

    wait_until("the leader knows why it is refused", async || {
        leader.log_text().contains("remote error: tls: ")
    })
    .await;
    // A relay would be in use within a second, and the member would then catch up and serve.
    let serves = tokio::time::timeout(Duration::from_secs(3), strict.ready()).await;
    assert!(serves.is_err(), "{}", leader.log_text());
    let log = leader.log_text();
    assert!(
        log.rfind("silent; using a relay") <= log.rfind("no longer using a relay"),
        "{log}"
    );
}
