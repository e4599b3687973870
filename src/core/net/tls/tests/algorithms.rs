//! Unusual keys and signatures, from the files in `testdata`.

use std::{
    fs,
    path::{Path, PathBuf},
    time::Duration,
};

use quorate_testing::certificates::{Authority, Files};
use rustls::pki_types::UnixTime;

use super::support::handshake;
use crate::{
    clock,
    tls::{
        ClientTls, ClientTlsSettings, IdentityFiles, Protocols, ServerTls, TlsError, TlsSettings,
        TlsVersion,
        certificate::{Purpose, ValidityPeriod},
        check::{CheckRequest, check},
        files::{AUTHORITIES, Contents},
        revoked::Revoked,
        trust::Trust,
    },
};

/// Go has rejected SHA-1 since 1.18.
#[test]
fn version_1_certificates_with_sha1_signatures_are_refused() {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("tls/testdata/v1");
    let file = |name: &str| {
        let path = path.join(name);
        let contents = Contents::of_file(&path, &fs::read(&path).unwrap());
        (path, contents)
    };
    let (root, contents) = file("root.pem");
    let trust = Trust::read(&contents, &root).unwrap();
    let now = UnixTime::since_unix_epoch(Duration::from_millis(clock::unix_millis()));
    let algorithms = Protocols::default()
        .provider()
        .signature_verification_algorithms
        .all;
    let is_believed = |name: &str| {
        let (path, contents) = file(name);
        let certificate = &contents.certificates(&path, AUTHORITIES).unwrap()[0];
        trust
            .verify_chain(
                certificate,
                &[],
                Purpose::ClientAuth,
                now,
                ValidityPeriod::Enforced,
                algorithms,
            )
            .is_ok()
    };
    assert!(is_believed("sha256.pem") && !is_believed("sha1.pem"));
}

/// The list was made by `openssl ca -gencrl` with `default_md=sha1`.
#[test]
fn revocation_lists_may_be_signed_with_sha1() {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("tls/testdata/sha1");
    let ca = path.join("ca.pem");
    let crl = path.join("crl.pem");
    let file = |path: &Path| Contents::of_file(path, &fs::read(path).unwrap());
    let authorities = file(&ca).certificates(&ca, AUTHORITIES).unwrap();
    Revoked::read(&file(&crl), &crl, &ca, &authorities).unwrap();
    let mut forged = file(&crl).revocation_lists(&crl).unwrap().remove(0);
    *forged.last_mut().unwrap() ^= 1;
    let read = Revoked::read(&Contents::of_file(&crl, &forged), &crl, &ca, &authorities);
    assert!(matches!(read, Err(TlsError::ForgedRevocationList { .. })));
}

/// Files on P-521, made by openssl. Their signatures use all three digests, because openssl's
/// default is SHA-256.
fn on_p521(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("tls/testdata/p521")
        .join(name)
}

#[tokio::test]
async fn p521_keys_certificates_and_lists_work() {
    let identity = |name: &str| IdentityFiles {
        cert: on_p521(&format!("{name}.pem")),
        key: on_p521(&format!("{name}.key")),
    };
    let settings = TlsSettings {
        identity: Some(identity("server")),
        ca: Some(on_p521("ca.pem")),
        crl: Some(on_p521("crl.pem")),
        ..TlsSettings::default()
    };
    let server = ServerTls::new("test", "trusted-ca-file", &settings).unwrap();
    for version in [TlsVersion::Tls12, TlsVersion::Tls13] {
        let client = |name: &str| {
            let protocols = Protocols {
                min: version,
                max: Some(version),
                ..Protocols::default()
            };
            let identity = Some(identity(name));
            let settings = ClientTlsSettings {
                identity,
                ca: Some(on_p521("ca.pem")),
                protocols,
                ..ClientTlsSettings::default()
            };
            ClientTls::new(&settings).unwrap()
        };
        let (answered, called) = handshake(&server, &client("client"), "localhost").await;
        assert_eq!(&*answered.unwrap().common_name, "client", "{version:?}");
        called.unwrap();
        let (refused, _) = handshake(&server, &client("revoked"), "localhost").await;
        assert!(refused.unwrap_err().contains("revoked"), "{version:?}");
    }
    let request = CheckRequest {
        cert: Some(on_p521("server.pem")),
        key: Some(on_p521("server.key")),
        ca: Some(on_p521("ca.pem")),
        crl: Some(on_p521("crl.pem")),
        hosts: vec!["localhost".into()],
        as_server: true,
        as_client: true,
    };
    let errors = |request: &CheckRequest| {
        let findings = check(request, clock::unix_millis() / 1000).findings;
        findings
            .into_iter()
            .filter(|finding| finding.is_error)
            .map(|finding| finding.problem)
            .collect::<Vec<_>>()
    };
    assert_eq!(errors(&request), [""; 0]);
    assert_eq!(
        errors(&CheckRequest {
            cert: Some(on_p521("revoked.pem")),
            ..request.clone()
        }),
        ["key-mismatch", "revoked"]
    );
    // A list with the same issuer name but another key.
    let dir = tempfile::tempdir().unwrap();
    let forged = Files(dir.path()).write("crl.pem", &Authority::new("curve").revoke(&[]));
    assert_eq!(
        errors(&CheckRequest {
            crl: Some(forged),
            ..request
        }),
        ["revocation-list-forged"]
    );
}

/// Made by `openssl req -x509 -newkey rsa:3000`, with `CA:TRUE`.
#[tokio::test]
async fn rsa_keys_of_unusual_length_work() {
    let file = |name: &str| {
        Path::new(env!("CARGO_MANIFEST_DIR"))
            .join("tls/testdata/rsa3000")
            .join(name)
    };
    let identity = Some(IdentityFiles {
        cert: file("server.pem"),
        key: file("server.key"),
    });
    let ca = Some(file("server.pem"));
    let settings = TlsSettings {
        identity: identity.clone(),
        ca: ca.clone(),
        ..TlsSettings::default()
    };
    let server = ServerTls::new("test", "trusted-ca-file", &settings).unwrap();
    for version in [TlsVersion::Tls12, TlsVersion::Tls13] {
        let protocols = Protocols {
            min: version,
            max: Some(version),
            ..Protocols::default()
        };
        let settings = ClientTlsSettings {
            identity: identity.clone(),
            ca: ca.clone(),
            protocols,
            ..ClientTlsSettings::default()
        };
        let (answered, called) =
            handshake(&server, &ClientTls::new(&settings).unwrap(), "localhost").await;
        assert_eq!(&*answered.unwrap().common_name, "server", "{version:?}");
        called.unwrap();
    }
}
