//! TLS between our commands and members.

use futures_util::future::join_all;

use crate::common::{
    Cluster, ServerCommand,
    command::{output, stdout},
    tls::{Authority, Kit, Leaf, quorate},
    wait_until,
};

#[tokio::test]
async fn commands_use_tls_from_flags_and_environment() {
    let kit = Kit::new();
    let cluster = kit.serve(&[]).await;
    let endpoint = cluster.members[0].endpoint();
    let files = kit.client_flags();
    let put = |to: String| {
        let mut command = quorate(&["put", "key", "value"]);
        command.arg(format!("--endpoints={to}")).args(&files);
        command
    };
    assert_eq!(stdout(&mut put(endpoint.clone())).await, "OK\n");
    assert_eq!(
        stdout(&mut put(format!("https://{endpoint}"))).await,
        "OK\n"
    );
    let mut get = quorate(&["get", "key"]);
    get.env("ETCDCTL_ENDPOINTS", &endpoint)
        .env("ETCDCTL_CACERT", kit.path("ca.pem"));
    get.env("ETCDCTL_CERT", kit.path("client.pem"))
        .env("ETCDCTL_KEY", kit.path("client.key"));
    assert_eq!(stdout(&mut get).await, "key\nvalue\n");

    let mut unverified = quorate(&[
        "get",
        "key",
        "--insecure-skip-tls-verify",
        "--insecure-transport=false",
    ]);
    unverified
        .arg(format!("--endpoints={endpoint}"))
        .args(&files[1..]);
    assert_eq!(stdout(&mut unverified).await, "key\nvalue\n");

    let mut bench = quorate(&[
        "bench",
        "put",
        "--total=200",
        "--clients=4",
        "--connections=2",
    ]);
    bench
        .arg(format!("--endpoints=https://{endpoint}"))
        .args(&files);
    assert!(
        stdout(&mut bench).await.contains("Server memory"),
        "requests and metrics use TLS"
    );
}

#[tokio::test]
async fn rejected_certificates_are_reported_to_client_and_log() {
    let kit = Kit::new();
    let cluster = kit.serve(&[]).await;
    let endpoint = format!("--endpoints=https://{}", cluster.members[0].endpoint());
    let files = kit.client_flags();
    let refused = async |args: &[&String]| {
        let output = output(quorate(&["get", "key", &endpoint]).args(args)).await;
        assert_eq!(output.status.code(), Some(1));
        String::from_utf8(output.stderr).unwrap()
    };
    let stranger = Authority::new("stranger");
    kit.files()
        .put("stranger", &stranger.issue(&Leaf::default()));
    let cert = format!("--cert={}", kit.text("stranger.pem"));
    let key = format!("--key={}", kit.text("stranger.key"));
    kit.files().write("other.pem", &stranger.pem);
    let other = format!("--cacert={}", kit.text("other.pem"));
    let cases: [&[&String]; 3] = [
        &[&files[0]],
        &[&files[0], &cert, &key],
        &[&other, &files[1], &files[2]],
    ];
    let errors = join_all(cases.map(refused)).await;
    assert!(
        errors[0].contains("remote error: tls: certificate required"),
        "{errors:?}"
    );
    assert!(
        errors[2].contains("certificate signed by unknown authority"),
        "{errors:?}"
    );

    let log = || cluster.members[0].log_text();
    for cause in [
        "tls: client didn't provide a certificate",
        "tls: failed to verify certificate: x509: certificate signed by unknown authority",
        "remote error: tls: unknown certificate authority",
    ] {
        let is_line = |line: &str| {
            line.contains("rejected connection on client endpoint") && line.contains(cause)
        };
        wait_until(cause, async || log().lines().any(is_line)).await;
    }
    assert!(log().contains("serving client traffic securely"));
}

#[tokio::test]
async fn rejected_requests_report_the_tls_cause() {
    let kit = Kit::new();
    let cluster = kit.serve(&[]).await;
    let endpoint = cluster.members[0].endpoint();
    let stranger = Authority::new("stranger");
    kit.files()
        .put("stranger", &stranger.issue(&Leaf::default()));
    kit.put(
        "late",
        &Leaf {
            from_days: -10,
            until_days: -1,
            ..Leaf::default()
        },
    );
    let identity = |name: &str| {
        [
            format!("--cert={}", kit.text(&format!("{name}.pem"))),
            format!("--key={}", kit.text(&format!("{name}.key"))),
        ]
    };
    let mut commands = Vec::new();
    for (identity, cause) in [
        (&[][..], "remote error: tls: certificate required"),
        (
            &identity("stranger")[..],
            "remote error: tls: unknown certificate authority",
        ),
        (
            &identity("late")[..],
            "remote error: tls: expired certificate",
        ),
    ] {
        for words in [
            &["put", "key", "value"][..],
            &["lease", "grant", "60"],
            &["get", "key"],
        ] {
            let mut command = quorate(words);
            command
                .args([
                    &format!("--endpoints=https://{endpoint}"),
                    &kit.client_flags()[0],
                ])
                .args(identity);
            commands.push(async move {
                let output = output(&mut command).await;
                let stderr = String::from_utf8(output.stderr).unwrap();
                assert!(
                    !output.status.success() && stderr.contains(cause),
                    "{words:?}: {stderr}"
                );
            });
        }
    }
    join_all(commands).await;
    let plain =
        output(quorate(&["put", "key", "value"]).arg(format!("--endpoints=http://{endpoint}")))
            .await;
    let stderr = String::from_utf8(plain.stderr).unwrap();
    assert!(stderr.contains("may require TLS"), "{stderr}");
}

/// etcdctl exits with the same code, because it cannot create its client.
#[tokio::test]
async fn unusable_tls_files_are_argument_errors() {
    let kit = Kit::new();
    for flags in [
        vec![format!("--cert={}", kit.text("client.pem"))],
        vec![format!("--cacert={}", kit.text("missing.pem"))],
        vec![
            format!("--cert={}", kit.text("client.pem")),
            format!("--key={}", kit.text("server.key")),
        ],
    ] {
        let output = output(
            quorate(&[
                "get",
                "key",
                "--command-timeout=1s",
                "--endpoints=https://127.0.0.1:1",
            ])
            .args(&flags),
        )
        .await;
        assert_eq!(
            output.status.code(),
            Some(128),
            "{flags:?}: {}",
            String::from_utf8_lossy(&output.stderr)
        );
    }
}

#[tokio::test]
async fn http_and_https_share_one_address() {
    let kit = Kit::new();
    let mut cluster = Cluster::prepare(&ServerCommand::under_test(), 1, &[]);
    let endpoint = cluster.members[0].endpoint();
    let plain = cluster.dir().join("plain.sock");
    let secure = cluster.dir().join("secure.sock");
    let urls = format!(
        "http://{endpoint},https://{endpoint},unix://{},unixs://{}",
        plain.display(),
        secure.display()
    );
    let cert = format!("--cert-file={}", kit.text("server.pem"));
    let key = format!("--key-file={}", kit.text("server.key"));
    cluster.members[0].add_flags(&[&format!("--listen-client-urls={urls}"), &cert, &key]);
    cluster.members[0].start();
    cluster
        .all_ready()
        .await
        .unwrap_or_else(|text| panic!("{text}"));
    let ca = kit.client_flags()[0].clone();
    for target in [
        format!("http://{endpoint}"),
        format!("https://{endpoint}"),
        format!("unix://{}", plain.display()),
        format!("unixs://{}", secure.display()),
    ] {
        let mut put = quorate(&["put", "a", "b"]);
        put.arg(format!("--endpoints={target}")).arg(&ca);
        assert_eq!(stdout(&mut put).await, "OK\n", "{target}");
    }
}

#[tokio::test]
async fn auto_tls_creates_a_certificate() {
    let mut cluster = Cluster::prepare(&ServerCommand::under_test(), 1, &[]);
    let endpoint = cluster.members[0].endpoint();
    let url = format!("https://{endpoint}");
    cluster.members[0].add_flags(&[
        "--auto-tls",
        &format!("--listen-client-urls={url}"),
        &format!("--advertise-client-urls={url}"),
        "--host-whitelist=db.example",
    ]);
    cluster.members[0].start();
    cluster
        .all_ready()
        .await
        .unwrap_or_else(|text| panic!("{text}"));
    let made = cluster.members[0].data_dir.join("fixtures/client/cert.pem");
    let first = std::fs::read(&made).unwrap();
    let mut put = quorate(&["put", "a", "b"]);
    put.arg(format!("--endpoints={endpoint}"))
        .arg(format!("--cacert={}", made.display()));
    assert_eq!(stdout(&mut put).await, "OK\n");
    assert!(cluster.members[0].terminate().await.success());
    cluster.members[0].restart().await;
    assert_eq!(
        std::fs::read(&made).unwrap(),
        first,
        "the certificate changed at a restart"
    );
}

#[tokio::test]
async fn cert_check_prints_text_and_json() {
    let kit = Kit::new();
    let flag = |name: &str, file: &str| format!("--{name}={}", kit.text(file));
    let good = [
        flag("cert", "server.pem"),
        flag("key", "server.key"),
        flag("ca", "ca.pem"),
        flag("crl", "crl.pem"),
    ];
    let text =
        stdout(quorate(&["cert", "check", "--host=https://localhost:2379"]).args(&good)).await;
    assert!(
        text.contains(
            "certificate \"CN=server\", for localhost, 127.0.0.1, by \"CN=authority\", until "
        ),
        "{text}"
    );
    let bad = [
        flag("cert", "server.pem"),
        flag("key", "client.key"),
        flag("ca", "ca.pem"),
    ];
    let output =
        output(quorate(&["cert", "check", "-w", "json", "--host=db.example"]).args(&bad)).await;
    assert_eq!(output.status.code(), Some(1));
    let [json]: [serde_json::Value; 1] = serde_json::from_slice(&output.stdout).unwrap();
    let problems: Vec<&str> = json["findings"]
        .as_array()
        .unwrap()
        .iter()
        .filter_map(|finding| finding["problem"].as_str())
        .collect();
    assert!(
        problems.contains(&"key-mismatch") && problems.contains(&"host"),
        "{json}"
    );
    assert_eq!(
        (
            json["ok"].as_bool(),
            json["certificates"][0]["commonName"].as_str()
        ),
        (Some(false), Some("server"))
    );
}

/// Regression: commands that ask each member logged in at its advertised URL, also without TLS.
#[tokio::test]
async fn password_is_not_sent_to_an_advertised_url_without_tls() {
    let plain = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    plain.set_nonblocking(true).unwrap();
    let advertised = format!(
        "--advertise-client-urls=http://{}",
        plain.local_addr().unwrap()
    );
    let kit = Kit::new();
    let cluster = kit.serve(&[advertised]).await;
    let endpoints = format!("--endpoints=https://{}", cluster.endpoints()[0]);
    let connects_in_clear = async |flags: &[&str]| {
        let mut status = quorate(&["status", &endpoints]);
        let run = status
            .args(kit.client_flags())
            .args(flags)
            .output()
            .await
            .unwrap();
        assert!(
            !flags.contains(&"--user=root:secret") || run.status.success(),
            "{run:?}"
        );
        plain.accept().is_ok()
    };
    assert!(!connects_in_clear(&["--user=root:secret", "--command-timeout=1m"]).await);
    assert!(connects_in_clear(&[]).await);
}

/// Scripts take the authority from another program in this way. Source: etcdctl 3.7.5.
#[tokio::test]
async fn authority_is_read_from_a_pipe() {
    let kit = Kit::new();
    let cluster = kit.serve(&[]).await;
    let endpoint = cluster.members[0].endpoint();
    let script = r#"set -e; mkfifo named; timeout 120 cp ca.pem named >&- 2>&- &
        "$0" etcdctl endpoint health "$@" --cacert <(cat ca.pem)
        "$0" etcdctl endpoint health "$@" --cacert named"#;
    let mut shell = tokio::process::Command::new("bash");
    shell
        .args(["-c", script, env!("CARGO_BIN_EXE_quorate")])
        .arg(format!("--endpoints=https://{endpoint},https://{endpoint}"))
        .arg("--command-timeout=1m")
        .args(kit.client_flags())
        .current_dir(kit.dir.path());

    stdout(&mut shell).await;
}
