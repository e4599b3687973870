//! Files that are missing, mixed up or damaged.

use std::path::Path;

use quorate_testing::certificates::{Authority, Leaf};
use rustls::pki_types::CertificateDer;

use super::support::TestPki;
use crate::tls::{
    IdentityFiles, PeerCertificate, ServerTls, TlsError, TlsSettings,
    files::{AUTHORITIES, Contents},
    revoked::Revoked,
    trust::Trust,
};

#[test]
fn errors_name_the_unusable_file() {
    let pki = TestPki::new();
    let refusal = |change: &dyn Fn(&mut TlsSettings)| {
        let mut settings = pki.settings();
        change(&mut settings);
        ServerTls::new("test", "trusted-ca-file", &settings)
            .err()
            .unwrap()
    };
    pki.files().write("empty.pem", "");
    pki.files().write(
        "encrypted.key",
        "-----BEGIN ENCRYPTED PRIVATE KEY-----\nAAAA\n-----END ENCRYPTED PRIVATE KEY-----\n",
    );
    pki.files()
        .write("foreign.crl", &Authority::new("stranger").revoke(&[]));
    pki.files()
        .write("forged.crl", &Authority::new("authority").revoke(&[]));
    let server = pki.identity("server");
    let client = pki.identity("client");
    let with = |cert: &Path, key: &Path| {
        let identity = IdentityFiles {
            cert: cert.to_owned(),
            key: key.to_owned(),
        };
        refusal(&|settings| settings.identity = Some(identity.clone()))
    };
    assert!(matches!(
        with(&server.cert, &client.key),
        TlsError::KeyMismatch { .. }
    ));
    assert!(matches!(
        with(&pki.path("none"), &server.key),
        TlsError::Read { .. }
    ));
    assert!(matches!(
        with(&pki.path("empty.pem"), &server.key),
        TlsError::Nothing { .. }
    ));
    assert!(matches!(
        with(&server.cert, &pki.path("encrypted.key")),
        TlsError::EncryptedKey { .. }
    ));
    assert!(matches!(
        with(&server.cert, &server.cert),
        TlsError::Nothing { .. }
    ));
    let crl = |name: &str| refusal(&|settings| settings.crl = Some(pki.path(name)));
    assert!(matches!(
        crl("foreign.crl"),
        TlsError::ForeignRevocationList { .. }
    ));
    assert!(matches!(
        crl("forged.crl"),
        TlsError::ForgedRevocationList { .. }
    ));
    let alone =
        refusal(&|settings| (settings.ca, settings.crl) = (None, Some(pki.path("foreign.crl"))));
    assert!(
        alone.to_string().contains("set --trusted-ca-file too"),
        "{alone}"
    );
}

/// A client's certificate is parsed before it is verified, and files may contain anything.
#[test]
fn mangled_certificates_keys_and_lists_do_not_panic() {
    let authority = Authority::new("ca");
    let issued = authority.issue(&Leaf {
        names: &["localhost", "*.example", "::1"],
        ..Leaf::default()
    });
    let pem = [
        issued.cert.clone(),
        issued.key.clone(),
        authority.revoke(&[1, 2]),
    ]
    .concat();
    let path = Path::new("file");
    let der = |pem: &str| {
        Contents::of_file(path, pem.as_bytes())
            .certificates(path, AUTHORITIES)
            .unwrap()
            .remove(0)
            .to_vec()
    };
    let list = Contents::of_file(path, pem.as_bytes())
        .revocation_lists(path)
        .unwrap()
        .remove(0);
    quorate_testing::mangle::never_panics(
        &[der(&issued.cert), der(&authority.pem), list],
        |bytes| {
            let certificate = CertificateDer::from(bytes.to_vec());
            drop(PeerCertificate::read(&certificate));
            drop(Revoked::read(
                &Contents::of_file(path, bytes),
                path,
                path,
                &[certificate],
            ));
        },
    );
    quorate_testing::mangle::never_panics(&[pem.into_bytes()], |bytes| {
        let contents = Contents::of_file(path, bytes);
        drop((
            Trust::read(&contents, path),
            contents.key(path),
            contents.revocation_lists(path),
        ));
    });
}

/// Go takes the format of a key from its content.
#[test]
fn key_may_have_any_label_and_headers() {
    let pki = TestPki::new();
    let key = std::fs::read_to_string(pki.identity("server").key).unwrap();
    let with_header = key.replacen("KEY-----\n", "KEY-----\nComment: a key\n\n", 1);
    let labelled = |label| key.replace("PRIVATE KEY", label);
    for text in [
        with_header,
        labelled("RSA PRIVATE KEY"),
        labelled("ECDSA PRIVATE KEY"),
    ] {
        pki.files().write("server.key", &text);
        pki.server();
    }
}
