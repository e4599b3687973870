//! Files that change while a server runs.

use std::fs;

use quorate_testing::certificates::{Authority, Files, Leaf, self_signed};

use super::support::{SETTLED, TestPki, handshake};
use crate::{
    clock,
    tls::{
        AutoTls, IdentityFiles,
        check::{CheckRequest, check},
    },
};

#[tokio::test]
async fn changed_files_are_used_at_once_and_broken_ones_ignored() {
    let pki = TestPki::new();
    pki.files().write("crl.pem", &pki.authority.revoke(&[]));
    let server = pki.server_with(|settings| settings.crl = Some(pki.path("crl.pem")));
    let client = pki.client("client");
    let settled = async || tokio::time::sleep(SETTLED).await;
    assert!(handshake(&server, &client, "localhost").await.0.is_ok());

    // Certificate and key.
    pki.put(
        "server",
        &Leaf {
            names: &["new.example"],
            ..Leaf::default()
        },
    );
    settled().await;
    assert!(handshake(&server, &client, "new.example").await.1.is_ok());
    assert!(handshake(&server, &client, "localhost").await.1.is_err());

    // Damaged, missing, and with another key.
    for broken in [
        "",
        "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n",
    ] {
        pki.files().write("server.pem", broken);
        settled().await;
        assert!(
            handshake(&server, &client, "new.example").await.1.is_ok(),
            "{broken:?}"
        );
    }
    let other = pki.authority.issue(&Leaf::default());
    pki.files().write("server.pem", &other.cert);
    settled().await;
    assert!(
        handshake(&server, &client, "new.example").await.1.is_ok(),
        "the key belongs to the old one"
    );
    fs::remove_file(pki.path("server.pem")).unwrap();
    settled().await;
    assert!(handshake(&server, &client, "new.example").await.1.is_ok());
    pki.files().put("server", &other);
    settled().await;
    assert!(
        handshake(&server, &client, "localhost").await.1.is_ok(),
        "whole again"
    );

    // Authorities.
    let next = Authority::new("next");
    pki.files()
        .write("ca.pem", &format!("{}{}", pki.authority.pem, next.pem));
    settled().await;
    let newcomer = next.issue(&Leaf {
        common_name: "newcomer",
        serial: 9,
        ..Leaf::default()
    });
    assert!(pki.verdict(&server, &newcomer).await.is_ok());
    pki.files().write("ca.pem", "nothing");
    settled().await;
    pki.files().write("ca2.pem", &pki.authority.pem);
    assert!(handshake(&server, &client, "localhost").await.0.is_ok());
    pki.files().write("ca.pem", &pki.authority.pem);
    settled().await;
    assert!(pki.verdict(&server, &newcomer).await.is_err());

    // Revoked.
    pki.files().write("crl.pem", &pki.authority.revoke(&[2]));
    settled().await;
    assert!(
        handshake(&server, &client, "localhost")
            .await
            .0
            .unwrap_err()
            .contains("revoked")
    );
    pki.files()
        .write("crl.pem", &Authority::new("stranger").revoke(&[]));
    settled().await;
    assert!(
        handshake(&server, &client, "localhost")
            .await
            .0
            .unwrap_err()
            .contains("revoked"),
        "a foreign list changes nothing"
    );
}

/// Kubernetes replaces files by swapping a symbolic link to their directory.
#[tokio::test]
async fn files_behind_symbolic_links_are_reloaded() {
    let pki = TestPki::new();
    let dir = |name: &str| pki.path(name);
    for (name, host) in [
        ("v1", "one.example"),
        ("v2", "two.example"),
        ("v3", "three.example"),
    ] {
        fs::create_dir(dir(name)).unwrap();
        let files = dir(name);
        Files(&files).put(
            "tls",
            &pki.authority.issue(&Leaf {
                names: &[host],
                ..Leaf::default()
            }),
        );
        Files(&files).write("ca.pem", &pki.authority.pem);
    }
    let swap = |to: &str| {
        std::os::unix::fs::symlink(to, dir("next")).unwrap();
        fs::rename(dir("next"), dir("now")).unwrap();
    };
    swap("v1");
    let server = pki.server_with(|settings| {
        settings.identity = Some(IdentityFiles {
            cert: dir("now/tls.pem"),
            key: dir("now/tls.key"),
        });
        settings.ca = Some(dir("now/ca.pem"));
    });
    let client = pki.client("client");
    let shown = async |host: &str| {
        tokio::time::sleep(SETTLED).await;
        handshake(&server, &client, host).await.1.is_ok()
    };
    assert!(shown("one.example").await);
    swap("v2");
    assert!(shown("two.example").await);
    // A directory, no file, and half a file.
    fs::rename(dir("v3/tls.pem"), dir("whole.pem")).unwrap();
    fs::create_dir(dir("v3/tls.pem")).unwrap();
    swap("v3");
    assert!(shown("two.example").await);
    fs::remove_dir(dir("v3/tls.pem")).unwrap();
    assert!(shown("two.example").await);
    let whole = fs::read(dir("whole.pem")).unwrap();
    for len in [0, 1, whole.len() / 2, whole.len() - 30] {
        fs::write(dir("v3/tls.pem"), &whole[..len]).unwrap();
        assert!(shown("two.example").await, "{len} bytes of it");
    }
    fs::write(dir("v3/tls.pem"), &whole).unwrap();
    assert!(shown("three.example").await);
}

#[test]
fn self_signed_certificate_may_be_asked_for_any_number_of_years() {
    let dir = tempfile::tempdir().unwrap();
    let auto = AutoTls {
        dir: dir.path().into(),
        hosts: vec!["db.example".into()],
        validity_years: 9999,
    };
    crate::tls::self_signed::load_or_create(&auto).unwrap();
}

#[test]
fn self_signed_certificate_is_kept_and_renewed_before_it_expires() {
    let dir = tempfile::tempdir().unwrap();
    let auto = AutoTls {
        dir: dir.path().join("fixtures/client"),
        hosts: vec!["db.example".into(), "127.0.0.1".into(), "0.0.0.0".into()],
        validity_years: 1,
    };
    let files = crate::tls::self_signed::load_or_create(&auto).unwrap();
    let first = fs::read(&files.cert).unwrap();
    crate::tls::self_signed::load_or_create(&auto).unwrap();
    assert_eq!(fs::read(&files.cert).unwrap(), first, "kept");
    let request = CheckRequest {
        cert: Some(files.cert.clone()),
        key: Some(files.key.clone()),
        ca: Some(files.cert.clone()),
        hosts: vec!["db.example".into(), "127.0.0.1".into()],
        as_server: true,
        as_client: true,
        ..CheckRequest::default()
    };
    let report = check(&request, clock::unix_millis() / 1000);
    assert!(report.is_ok(), "{:?}", report.findings);
    Files(&auto.dir).put(
        "cert",
        &self_signed(&Leaf {
            from_days: -300,
            until_days: 3,
            ..Leaf::default()
        }),
    );
    fs::rename(auto.dir.join("cert.key"), &files.key).unwrap();
    crate::tls::self_signed::load_or_create(&auto).unwrap();
    let report = check(&request, clock::unix_millis() / 1000);
    assert!(
        report.is_ok()
            && report.certificates[0].not_after
                > clock::unix_millis().cast_signed() / 1000 + 300 * 24 * 3600
    );
}

/// A machine without a hardware clock starts in the past. Its clients still trust the certificate.
#[test]
fn self_signed_certificate_is_kept_while_the_clock_is_behind() {
    let dir = tempfile::tempdir().unwrap();
    let auto = AutoTls {
        dir: dir.path().to_owned(),
        hosts: vec!["127.0.0.1".into()],
        validity_years: 1,
    };
    let files = auto.files();
    let future = Leaf {
        from_days: 100,
        ..Leaf::default()
    };
    Files(&auto.dir).put("cert", &self_signed(&future));
    fs::rename(auto.dir.join("cert.key"), &files.key).unwrap();
    let before = fs::read(&files.cert).unwrap();
    crate::tls::self_signed::load_or_create(&auto).unwrap();
    assert_eq!(fs::read(&files.cert).unwrap(), before);
}
