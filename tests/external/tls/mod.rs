//! TLS with curl and openssl as the other side.

mod p521;

use crate::{
    common::{
        command::{output, stdout},
        tls::{Authority, Kit, Leaf},
    },
    programs::require,
};

#[tokio::test]
async fn curl_connects_with_tls() {
    require("curl");
    let kit = Kit::new();
    let cluster = kit.serve(&[]).await;
    let endpoint = cluster.members[0].endpoint();
    let ca = kit.text("ca.pem");
    let cert = kit.text("client.pem");
    let key = kit.text("client.key");
    for version in ["--http1.1", "--http2"] {
        let mut curl = tokio::process::Command::new("curl");
        curl.args([
            "-sS", version, "--cacert", &ca, "--cert", &cert, "--key", &key,
        ])
        .arg(format!("https://{endpoint}/health"));
        assert_eq!(
            stdout(&mut curl).await,
            r#"{"health":"true","reason":""}"#,
            "{version}"
        );
    }
    let mut anonymous = tokio::process::Command::new("curl");
    anonymous
        .args(["-sS", "--cacert", &ca])
        .arg(format!("https://{endpoint}/health"));
    assert!(
        !output(&mut anonymous).await.status.success(),
        "a client without a certificate read /health"
    );
    let mut curl = tokio::process::Command::new("curl");
    curl.args(["-sS", "--cacert", &ca, "--cert", &cert, "--key", &key])
        .arg(format!("https://{endpoint}/metrics"));
    let metrics = stdout(&mut curl).await;
    for kind in ["certificate", "authority", "revocation list"] {
        let is_line = |line: &str| {
            let of_kind = line.starts_with("quorate_tls_expiry_timestamp_seconds{")
                && line.contains(&format!("kind=\"{kind}\""));
            of_kind
                && line.rsplit_once(' ').is_some_and(|(_, value)| {
                    value
                        .parse::<u64>()
                        .is_ok_and(|until| until > 1_700_000_000)
                })
        };
        assert!(metrics.lines().any(is_line), "{kind}: {metrics}");
    }
}

/// Runs `openssl s_client`, which exits after the handshake.
async fn s_client(endpoint: &str, ca: &str, more: &[&str]) -> Result<String, String> {
    let mut openssl = tokio::process::Command::new("openssl");
    let output = output(
        openssl
            .args(["s_client", "-connect", endpoint, "-CAfile", ca])
            .args(more),
    )
    .await;
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    if output.status.success() {
        Ok(text(&output.stdout))
    } else {
        Err(text(&output.stderr))
    }
}

#[tokio::test]
async fn only_configured_tls_versions_and_suites_are_accepted() {
    require("openssl");
    let kit = Kit::new();
    let ca = kit.text("ca.pem");
    let cert = kit.text("client.pem");
    let key = kit.text("client.key");
    let identity = ["-cert", &cert, "-key", &key];
    let cluster = kit.serve(&[]).await;
    let endpoint = cluster.members[0].endpoint();
    for version in ["-tls1_2", "-tls1_3"] {
        let output = s_client(
            &endpoint,
            &ca,
            &[&identity[..], &["-alpn", "h2", version]].concat(),
        )
        .await
        .unwrap();
        assert!(
            output.contains("Verification: OK") && output.contains("ALPN protocol: h2"),
            "{version}: {output}"
        );
        assert!(
            output.contains("CN = authority"),
            "the server does not name its accepted CA: {output}"
        );
    }
    for version in ["-tls1", "-tls1_1"] {
        // OpenSSL does not offer these versions by default.
        let old = s_client(
            &endpoint,
            &ca,
            &[&identity[..], &[version, "-cipher", "ALL:@SECLEVEL=0"]].concat(),
        )
        .await
        .unwrap_err();
        assert!(old.contains("alert"), "{version}: {old}");
    }
    // With TLS 1.3 the client finishes before the server rejects it, so use 1.2.
    let anonymous = s_client(&endpoint, &ca, &["-tls1_2"]).await.unwrap_err();
    assert!(anonymous.contains("alert"), "{anonymous}");
    let stranger = Authority::new("stranger");
    kit.files()
        .put("stranger", &stranger.issue(&Leaf::default()));
    let cert = kit.text("stranger.pem");
    let key = kit.text("stranger.key");
    let foreign = s_client(&endpoint, &ca, &["-cert", &cert, "-key", &key, "-tls1_2"])
        .await
        .unwrap_err();
    assert!(foreign.contains("alert"), "{foreign}");
    for (suite, is_accepted) in [
        ("ECDHE-ECDSA-AES128-GCM-SHA256", true),
        ("ECDHE-ECDSA-CHACHA20-POLY1305", true),
        ("ECDHE-ECDSA-AES128-SHA", false),
        ("ECDHE-RSA-AES128-GCM-SHA256", false),
    ] {
        let output = s_client(
            &endpoint,
            &ca,
            &[&identity[..], &["-tls1_2", "-cipher", suite]].concat(),
        )
        .await;
        assert_eq!(output.is_ok(), is_accepted, "{suite}: {output:?}");
    }

    let strict = kit
        .serve(&[
            "--cipher-suites=TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384".to_owned(),
            "--tls-max-version=TLS1.2".to_owned(),
        ])
        .await;
    let endpoint = strict.members[0].endpoint();
    let output = s_client(&endpoint, &ca, &identity).await.unwrap();
    assert!(
        output.contains("Protocol  : TLSv1.2")
            && output.contains("Cipher    : ECDHE-ECDSA-AES256-GCM-SHA384"),
        "{output}"
    );
    assert!(
        s_client(&endpoint, &ca, &[&identity[..], &["-tls1_3"]].concat())
            .await
            .is_err()
    );
    let other = ["-tls1_2", "-cipher", "ECDHE-ECDSA-AES128-GCM-SHA256"];
    assert!(
        s_client(&endpoint, &ca, &[&identity[..], &other].concat())
            .await
            .is_err()
    );
}

#[tokio::test]
async fn x509_v1_client_certificates_are_accepted() {
    ["openssl", "curl"].into_iter().for_each(require);
    let kit = Kit::new();
    // A CA and a client certificate without extensions, as the shortest openssl instructions create
    // them.
    let dir = kit.dir.path();
    let openssl = async |line: &str| {
        let output = output(
            tokio::process::Command::new("openssl")
                .args(line.split(' '))
                .current_dir(dir),
        )
        .await;
        assert!(
            output.status.success(),
            "{line}: {}",
            String::from_utf8_lossy(&output.stderr)
        );
    };
    openssl(
        "req -x509 -newkey rsa:2048 -nodes -keyout root.key -out root.pem -subj /CN=root -days 9",
    )
    .await;
    openssl("req -newkey rsa:2048 -nodes -keyout old.key -out old.csr -subj /CN=old").await;
    openssl(
        "x509 -req -in old.csr -CA root.pem -CAkey root.key -CAcreateserial -out old.pem -days 9",
    )
    .await;
    // A certificate whose issuer is in the bundle but is not a CA.
    openssl("req -newkey rsa:2048 -nodes -keyout false.key -out false.csr -subj /CN=false").await;
    openssl("x509 -req -in false.csr -CA client.pem -CAkey client.key -CAcreateserial -out false.pem -days 9").await;
    let bundle = ["ca.pem", "root.pem", "client.pem"]
        .map(|name| std::fs::read_to_string(kit.path(name)).unwrap());
    kit.files().write("both.pem", &bundle.concat());
    let cluster = kit
        .serve(&[format!("--trusted-ca-file={}", kit.text("both.pem"))])
        .await;
    let mut curl = tokio::process::Command::new("curl");
    curl.args([
        "-sS",
        "--cacert",
        &kit.text("ca.pem"),
        "--cert",
        &kit.text("old.pem"),
        "--key",
        &kit.text("old.key"),
    ]);
    curl.arg(format!("https://{}/health", cluster.members[0].endpoint()));
    assert_eq!(stdout(&mut curl).await, r#"{"health":"true","reason":""}"#);
    let mut curl = tokio::process::Command::new("curl");
    curl.args([
        "-sS",
        "--cacert",
        &kit.text("ca.pem"),
        "--cert",
        &kit.text("false.pem"),
        "--key",
        &kit.text("false.key"),
    ]);
    curl.arg(format!("https://{}/health", cluster.members[0].endpoint()));
    assert!(
        !output(&mut curl).await.status.success(),
        "a certificate that was signed by a client's key was accepted"
    );
}
