//! Files that are missing, mixed up or damaged.

use std::path::Path;

use quorate_testing::certificates::{Authority, Leaf};
use rustls::pki_types::CertificateDer;

use super::support::TestPki;
use crate::tls::{
    IdentityFiles, PeerCertificate, ServerTls, TlsError, TlsSettings,
    files::{AUTHORITIES, Contents},
    key_problem,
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

/// Encodes an item of DER with up to 65,535 bytes.
fn der(tag: u8, parts: &[&[u8]]) -> Vec<u8> {
    let content = parts.concat();
    let length = u16::try_from(content.len()).unwrap().to_be_bytes();
    [&[tag, 0x82], &length[..], &content].concat()
}

#[test]
fn unsupported_keys_get_their_cause() {
    let sequence = |parts: &[&[u8]]| der(0x30, parts);
    let one = &der(2, &[&[1]])[..];
    let rsa = |bytes: usize, more: &[u8]| {
        let modulus = der(2, &[&[0], &vec![0xff; bytes]]);
        sequence(&[one, &modulus, &one.repeat(7), more])
    };
    let pkcs8 =
        |algorithm: &[&[u8]], key: &[u8]| sequence(&[one, &sequence(algorithm), &der(4, &[key])]);
    let rsa_id = &der(6, &[&[42, 134, 72, 134, 247, 13, 1, 1, 1]])[..];
    let curve_id = &der(6, &[&[42, 134, 72, 206, 61, 2, 1]])[..];
    let secp256k1 = &der(6, &[&[43, 129, 4, 0, 10]])[..];
    let three_primes = rsa(384, &sequence(&[&sequence(&[one, one, one])]));
    let sec1 = sequence(&[one, &der(4, &[&[1]]), &der(0xa0, &[secp256k1])]);
    for (key, cause) in [
        (pkcs8(&[rsa_id], &three_primes), "3 primes"),
        (three_primes, "3 primes"),
        (rsa(128, &[]), "of 1024 bits"),
        (rsa(2048, &[]), "of 16384 bits"),
        (pkcs8(&[curve_id, secp256k1], &[]), "curve is secp256k1"),
        (sec1, "curve is secp256k1"),
        (pkcs8(&[curve_id, &sequence(&[one])], &[]), "parameters"),
        (pkcs8(&[&der(6, &[&[43, 101, 113]])], &[]), "is Ed448"),
    ] {
        let problem = key_problem(&key).unwrap_or_default();
        assert!(problem.contains(cause), "{cause}: {problem}");
        for length in 0..key.len() {
            assert_eq!(key_problem(&key[..length]), None);
        }
    }
    assert_eq!(key_problem(&rsa(256, &[])), None);
}
