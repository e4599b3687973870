//! TLS between clients and members: our commands, curl, etcdctl and openssl.

use super::{Kit, Leaf, quorate, require_program, run, stdout};
use crate::{
    clients::programs,
    common::{Cluster, ServerCommand},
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
    assert_eq!(stdout(&mut put(format!("https://{endpoint}"))).await, "OK\n");
    let mut get = quorate(&["get", "key"]);
    get.env("ETCDCTL_ENDPOINTS", &endpoint).env("ETCDCTL_CACERT", kit.path("ca.pem"));
    get.env("ETCDCTL_CERT", kit.path("client.pem")).env("ETCDCTL_KEY", kit.path("client.key"));
    assert_eq!(stdout(&mut get).await, "key\nvalue\n");

    let mut unverified = quorate(&["get", "key", "--insecure-skip-tls-verify", "--insecure-transport=false"]);
    unverified.arg(format!("--endpoints={endpoint}")).args(&files[1..]);
    assert_eq!(stdout(&mut unverified).await, "key\nvalue\n");

    let mut bench = quorate(&["bench", "put", "--total=200", "--clients=4", "--connections=2"]);
    bench.arg(format!("--endpoints=https://{endpoint}")).args(&files);
    assert!(stdout(&mut bench).await.contains("Server memory"), "requests and metrics use TLS");
}

#[tokio::test]
async fn rejected_certificates_are_reported_to_client_and_log() {
    let kit = Kit::new();
    let cluster = kit.serve(&[]).await;
    let endpoint = format!("--endpoints=https://{}", cluster.members[0].endpoint());
    let files = kit.client_flags();
    let refused = async |args: &[&String]| {
        let output = run(quorate(&["get", "key", "--command-timeout=1s", &endpoint]).args(args)).await;
        assert_eq!(output.status.code(), Some(1));
        String::from_utf8(output.stderr).unwrap()
    };
    let stderr = refused(&[&files[0]]).await;
    assert!(stderr.contains("remote error: tls: certificate required"), "{stderr}");
    let stranger = super::Authority::new("stranger");
    kit.files().put("stranger", &stranger.issue(&Leaf::default()));
    let (cert, key) = (format!("--cert={}", kit.text("stranger.pem")), format!("--key={}", kit.text("stranger.key")));
    refused(&[&files[0], &cert, &key]).await;
    kit.files().write("other.pem", &stranger.pem);
    let other = format!("--cacert={}", kit.text("other.pem"));
    assert!(refused(&[&other, &files[1], &files[2]]).await.contains("certificate signed by unknown authority"));

    let log = cluster.members[0].log_text();
    for cause in [
        "tls: client didn't provide a certificate",
        "tls: failed to verify certificate: x509: certificate signed by unknown authority",
        "remote error: tls: unknown certificate authority",
    ] {
        let is_line = |line: &str| line.contains("rejected connection on client endpoint") && line.contains(cause);
        assert!(log.lines().any(is_line), "{cause}");
    }
    assert!(log.contains("serving client traffic securely"));
}

#[tokio::test]
async fn rejected_requests_report_the_tls_cause() {
    let kit = Kit::new();
    let cluster = kit.serve(&[]).await;
    let endpoint = cluster.members[0].endpoint();
    let stranger = super::Authority::new("stranger");
    kit.files().put("stranger", &stranger.issue(&Leaf::default()));
    kit.put("late", &Leaf { from_days: -10, until_days: -1, ..Leaf::default() });
    let identity = |name: &str| {
        [format!("--cert={}", kit.text(&format!("{name}.pem"))), format!("--key={}", kit.text(&format!("{name}.key")))]
    };
    for (identity, cause) in [
        (&[][..], "remote error: tls: certificate required"),
        (&identity("stranger")[..], "remote error: tls: unknown certificate authority"),
        (&identity("late")[..], "remote error: tls: expired certificate"),
    ] {
        for (words, is_write) in
            [(&["put", "key", "value"][..], true), (&["lease", "grant", "60"], true), (&["get", "key"], false)]
        {
            let mut command = quorate(words);
            command.args(["--command-timeout=1s", &format!("--endpoints=https://{endpoint}"), &kit.client_flags()[0]]);
            let output = run(command.args(identity)).await;
            let stderr = String::from_utf8(output.stderr).unwrap();
            assert!(!output.status.success() && stderr.contains(cause), "{words:?}: {stderr}");
            assert!(!is_write || stderr.contains("code = Unavailable"), "{words:?}: {stderr}");
        }
    }
    let plain = run(quorate(&["put", "key", "value"]).arg(format!("--endpoints=http://{endpoint}"))).await;
    let stderr = String::from_utf8(plain.stderr).unwrap();
    assert!(stderr.contains("code = Unavailable"), "{stderr}");
}

/// etcdctl exits with the same code, because it cannot create its client.
#[tokio::test]
async fn unusable_tls_files_are_argument_errors() {
    let kit = Kit::new();
    for flags in [
        vec![format!("--cert={}", kit.text("client.pem"))],
        vec![format!("--cacert={}", kit.text("missing.pem"))],
        vec![format!("--cert={}", kit.text("client.pem")), format!("--key={}", kit.text("server.key"))],
    ] {
        let output = run(quorate(&["get", "key", "--command-timeout=1s", "--endpoints=https://127.0.0.1:1"]).args(&flags)).await;
        assert_eq!(output.status.code(), Some(128), "{flags:?}: {}", String::from_utf8_lossy(&output.stderr));
    }
}

#[tokio::test]
async fn curl_connects_with_tls() {
    require_program("curl");
    let kit = Kit::new();
    let cluster = kit.serve(&[]).await;
    let endpoint = cluster.members[0].endpoint();
    let (ca, cert, key) = (kit.text("ca.pem"), kit.text("client.pem"), kit.text("client.key"));
    for version in ["--http1.1", "--http2"] {
        let mut curl = tokio::process::Command::new("curl");
        curl.args(["-sS", version, "--cacert", &ca, "--cert", &cert, "--key", &key]).arg(format!("https://{endpoint}/health"));
        assert_eq!(stdout(&mut curl).await, r#"{"health":"true","reason":""}"#, "{version}");
    }
    let mut anonymous = tokio::process::Command::new("curl");
    anonymous.args(["-sS", "--cacert", &ca]).arg(format!("https://{endpoint}/health"));
    assert!(!run(&mut anonymous).await.status.success(), "a client without a certificate read /health");
    let mut curl = tokio::process::Command::new("curl");
    curl.args(["-sS", "--cacert", &ca, "--cert", &cert, "--key", &key]).arg(format!("https://{endpoint}/metrics"));
    let metrics = stdout(&mut curl).await;
    for kind in ["certificate", "authority", "revocation list"] {
        let is_line = |line: &str| {
            let of_kind = line.starts_with("quorate_tls_expiry_timestamp_seconds{") && line.contains(&format!("kind=\"{kind}\""));
            of_kind
                && line.rsplit_once(' ').is_some_and(|(_, value)| value.parse::<u64>().is_ok_and(|until| until > 1_700_000_000))
        };
        assert!(metrics.lines().any(is_line), "{kind}: {metrics}");
    }
}

#[tokio::test]
async fn real_etcdctl_connects_with_tls() {
    let mut etcdctl = tokio::process::Command::new(programs::etcd().await.join("etcdctl"));
    let kit = Kit::new();
    let cluster = kit.serve(&[]).await;
    let endpoint = cluster.members[0].endpoint();
    etcdctl.env("ETCDCTL_API", "3").arg(format!("--endpoints={endpoint}")).args(kit.client_flags()).args(["put", "a", "b"]);
    assert_eq!(stdout(&mut etcdctl).await, "OK\n");
}

/// Runs `openssl s_client`, which exits after the handshake.
async fn s_client(endpoint: &str, ca: &str, more: &[&str]) -> Result<String, String> {
    let mut openssl = tokio::process::Command::new("openssl");
    let output = run(openssl.args(["s_client", "-connect", endpoint, "-CAfile", ca]).args(more)).await;
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    if output.status.success() { Ok(text(&output.stdout)) } else { Err(text(&output.stderr)) }
}

#[tokio::test]
async fn only_configured_tls_versions_and_suites_are_accepted() {
    require_program("openssl");
    let kit = Kit::new();
    let (ca, cert, key) = (kit.text("ca.pem"), kit.text("client.pem"), kit.text("client.key"));
    let identity = ["-cert", &cert, "-key", &key];
    let cluster = kit.serve(&[]).await;
    let endpoint = cluster.members[0].endpoint();
    for version in ["-tls1_2", "-tls1_3"] {
        let output = s_client(&endpoint, &ca, &[&identity[..], &["-alpn", "h2", version]].concat()).await.unwrap();
        assert!(output.contains("Verification: OK") && output.contains("ALPN protocol: h2"), "{version}: {output}");
        assert!(output.contains("CN = authority"), "the server does not name its accepted CA: {output}");
    }
    for version in ["-tls1", "-tls1_1"] {
        // OpenSSL does not offer these versions by default.
        let old =
            s_client(&endpoint, &ca, &[&identity[..], &[version, "-cipher", "ALL:@SECLEVEL=0"]].concat()).await.unwrap_err();
        assert!(old.contains("alert"), "{version}: {old}");
    }
    // With TLS 1.3 the client finishes before the server rejects it, so use 1.2.
    let anonymous = s_client(&endpoint, &ca, &["-tls1_2"]).await.unwrap_err();
    assert!(anonymous.contains("alert"), "{anonymous}");
    let stranger = super::Authority::new("stranger");
    kit.files().put("stranger", &stranger.issue(&Leaf::default()));
    let (cert, key) = (kit.text("stranger.pem"), kit.text("stranger.key"));
    let foreign = s_client(&endpoint, &ca, &["-cert", &cert, "-key", &key, "-tls1_2"]).await.unwrap_err();
    assert!(foreign.contains("alert"), "{foreign}");
    for (suite, is_accepted) in [
        ("ECDHE-ECDSA-AES128-GCM-SHA256", true),
        ("ECDHE-ECDSA-CHACHA20-POLY1305", true),
        ("ECDHE-ECDSA-AES128-SHA", false),
        ("ECDHE-RSA-AES128-GCM-SHA256", false),
    ] {
        let output = s_client(&endpoint, &ca, &[&identity[..], &["-tls1_2", "-cipher", suite]].concat()).await;
        assert_eq!(output.is_ok(), is_accepted, "{suite}: {output:?}");
    }

    let strict = kit
        .serve(&["--cipher-suites=TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384".to_owned(), "--tls-max-version=TLS1.2".to_owned()])
        .await;
    let endpoint = strict.members[0].endpoint();
    let output = s_client(&endpoint, &ca, &identity).await.unwrap();
    assert!(output.contains("Protocol  : TLSv1.2") && output.contains("Cipher    : ECDHE-ECDSA-AES256-GCM-SHA384"), "{output}");
    assert!(s_client(&endpoint, &ca, &[&identity[..], &["-tls1_3"]].concat()).await.is_err());
    let other = ["-tls1_2", "-cipher", "ECDHE-ECDSA-AES128-GCM-SHA256"];
    assert!(s_client(&endpoint, &ca, &[&identity[..], &other].concat()).await.is_err());
}

#[tokio::test]
async fn x509_v1_client_certificates_are_accepted() {
    ["openssl", "curl"].into_iter().for_each(require_program);
    let kit = Kit::new();
    // A CA and a client certificate without extensions, as the shortest openssl instructions create
    // them.
    let dir = kit.dir.path();
    let openssl = async |line: &str| {
        let output = run(tokio::process::Command::new("openssl").args(line.split(' ')).current_dir(dir)).await;
        assert!(output.status.success(), "{line}: {}", String::from_utf8_lossy(&output.stderr));
    };
    openssl("req -x509 -newkey rsa:2048 -nodes -keyout root.key -out root.pem -subj /CN=root -days 9").await;
    openssl("req -newkey rsa:2048 -nodes -keyout old.key -out old.csr -subj /CN=old").await;
    openssl("x509 -req -in old.csr -CA root.pem -CAkey root.key -CAcreateserial -out old.pem -days 9").await;
    // A certificate whose issuer is in the bundle but is not a CA.
    openssl("req -newkey rsa:2048 -nodes -keyout false.key -out false.csr -subj /CN=false").await;
    openssl("x509 -req -in false.csr -CA client.pem -CAkey client.key -CAcreateserial -out false.pem -days 9").await;
    let bundle = ["ca.pem", "root.pem", "client.pem"].map(|name| std::fs::read_to_string(kit.path(name)).unwrap());
    kit.files().write("both.pem", &bundle.concat());
    let cluster = kit.serve(&[format!("--trusted-ca-file={}", kit.text("both.pem"))]).await;
    let mut curl = tokio::process::Command::new("curl");
    curl.args(["-sS", "--cacert", &kit.text("ca.pem"), "--cert", &kit.text("old.pem"), "--key", &kit.text("old.key")]);
    curl.arg(format!("https://{}/health", cluster.members[0].endpoint()));
    assert_eq!(stdout(&mut curl).await, r#"{"health":"true","reason":""}"#);
    let mut curl = tokio::process::Command::new("curl");
    curl.args(["-sS", "--cacert", &kit.text("ca.pem"), "--cert", &kit.text("false.pem"), "--key", &kit.text("false.key")]);
    curl.arg(format!("https://{}/health", cluster.members[0].endpoint()));
    assert!(!run(&mut curl).await.status.success(), "a certificate that was signed by a client's key was accepted");
}

#[tokio::test]
async fn http_and_https_share_one_address() {
    let kit = Kit::new();
    let mut cluster = Cluster::prepare(&ServerCommand::under_test(), 1, &[]);
    let endpoint = cluster.members[0].endpoint();
    let (plain, secure) = (cluster.dir().join("plain.sock"), cluster.dir().join("secure.sock"));
    let urls = format!("http://{endpoint},https://{endpoint},unix://{},unixs://{}", plain.display(), secure.display());
    let (cert, key) = (format!("--cert-file={}", kit.text("server.pem")), format!("--key-file={}", kit.text("server.key")));
    cluster.members[0].add_flags(&[&format!("--listen-client-urls={urls}"), &cert, &key]);
    cluster.members[0].start();
    cluster.all_ready().await.unwrap_or_else(|text| panic!("{text}"));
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
    cluster.all_ready().await.unwrap_or_else(|text| panic!("{text}"));
    let made = cluster.members[0].data_dir.join("fixtures/client/cert.pem");
    let first = std::fs::read(&made).unwrap();
    let mut put = quorate(&["put", "a", "b"]);
    put.arg(format!("--endpoints={endpoint}")).arg(format!("--cacert={}", made.display()));
    assert_eq!(stdout(&mut put).await, "OK\n");
    assert!(cluster.members[0].terminate(super::TIMEOUT).await.success());
    cluster.members[0].restart().await;
    assert_eq!(std::fs::read(&made).unwrap(), first, "the certificate changed at a restart");
}

#[tokio::test]
async fn cert_check_prints_text_and_json() {
    let kit = Kit::new();
    let flag = |name: &str, file: &str| format!("--{name}={}", kit.text(file));
    let good = [flag("cert", "server.pem"), flag("key", "server.key"), flag("ca", "ca.pem"), flag("crl", "crl.pem")];
    let output = stdout(quorate(&["cert", "check", "--host=https://localhost:2379"]).args(&good)).await;
    assert!(output.contains("certificate \"CN=server\", for localhost, 127.0.0.1, by \"CN=authority\", until "), "{output}");
    let bad = [flag("cert", "server.pem"), flag("key", "client.key"), flag("ca", "ca.pem")];
    let output = run(quorate(&["cert", "check", "-w", "json", "--host=db.example"]).args(&bad)).await;
    assert_eq!(output.status.code(), Some(1));
    let json: serde_json::Value = serde_json::from_slice(&output.stdout).unwrap();
    let problems: Vec<&str> =
        json["findings"].as_array().unwrap().iter().filter_map(|finding| finding["problem"].as_str()).collect();
    assert!(problems.contains(&"key-mismatch") && problems.contains(&"host"), "{json}");
    assert_eq!((json["ok"].as_bool(), json["certificates"][0]["commonName"].as_str()), (Some(false), Some("server")));
}
