//! Files in which some sections are damaged or unusual.

use std::fs;

use quorate_testing::certificates::Authority;

use super::support::{SETTLED, TestPki, handshake};
use crate::{
    clock,
    tls::{
        ServerTls, TlsError,
        check::{CheckRequest, check},
        files::Contents,
        pem_sections,
        revoked::Revoked,
    },
};

const CUT_OFF: &str = "-----BEGIN CERTIFICATE-----\nMIIB\n";
const DAMAGED: [&str; 4] = [
    CUT_OFF,
    "-----BEGIN CERTIFICATE-----\n<paste it here>\n-----END CERTIFICATE-----\n",
    "-----BEGIN PRIVATE KEY-----\nMIIB\n-----END CERTIFICATE-----\n",
    "-----BEGIN CERTIFICATE\nMIIB\n-----END CERTIFICATE-----\n",
];

fn change(pki: &TestPki, name: &str, change: impl FnOnce(&str) -> String) {
    let text = fs::read_to_string(pki.path(name)).unwrap();
    pki.files().write(name, &change(&text));
}

async fn is_served(pki: &TestPki, server: &ServerTls) -> bool {
    let (at_server, at_client) = handshake(server, &pki.client("client"), "localhost").await;
    at_server.is_ok() && at_client.is_ok()
}

#[tokio::test]
async fn damaged_sections_are_skipped() {
    for damaged in DAMAGED {
        let pki = TestPki::new();
        for name in ["server.pem", "server.key", "ca.pem"] {
            change(&pki, name, |text| format!("{damaged}{text}{damaged}"));
        }
        assert!(is_served(&pki, &pki.server()).await, "{damaged}");
    }
}

#[tokio::test]
async fn certificate_may_have_headers_and_authority_any_label() {
    let pki = TestPki::new();
    change(&pki, "server.pem", |text| {
        text.replacen("-----\n", "-----\nComment: the server\n\n", 1)
    });
    change(&pki, "ca.pem", |text| {
        text.replace("CERTIFICATE", "TRUSTED CERTIFICATE")
    });
    assert!(is_served(&pki, &pki.server()).await);
}

#[tokio::test]
async fn files_may_be_saved_as_on_windows() {
    let pki = TestPki::new();
    change(&pki, "server.pem", |text| format!("\u{feff}{text}"));
    for name in ["server.key", "ca.pem"] {
        let text = fs::read_to_string(pki.path(name)).unwrap();
        let marked = format!("\u{feff}{}", text.replace('\n', "\r\n"));
        let bytes: Vec<u8> = marked.encode_utf16().flat_map(u16::to_le_bytes).collect();
        fs::write(pki.path(name), bytes).unwrap();
    }
    assert!(is_served(&pki, &pki.server()).await);
}

/// Returns changed forms of a section that etcd does not read.
fn unreadable_forms(section: &str) -> [String; 9] {
    [
        section.replace('\n', "\n  "),
        section.replace('\n', " "),
        section.replace('\n', "\r"),
        section.replace('\n', "\r\r\n"),
        section[1..].to_owned(),
        section[..10].to_owned(),
        format!("# {section}"),
        format!("\u{feff}{section}"),
        format!("{} x\n", section.trim_end()),
    ]
}

#[tokio::test]
async fn authority_that_etcd_ignores_is_not_trusted() {
    let pki = TestPki::new();
    let client = pki.client("client");
    let other = Authority::new("other").pem;
    let own = &pki.authority.pem;
    for form in unreadable_forms(own) {
        let bundle = pki.files().write("bundle.pem", &format!("{other}{form}"));
        let server = pki.server_with(|settings| settings.ca = Some(bundle));
        let (at_server, _) = handshake(&server, &client, "localhost").await;
        assert!(at_server.is_err(), "{form}");
    }
}

#[tokio::test]
async fn file_that_is_cut_off_does_not_replace_a_sound_one() {
    let pki = TestPki::new();
    let other = Authority::new("other").pem;
    let sound = format!("{other}{}", pki.authority.pem);
    let bundle = pki
        .files()
        .write("bundle.pem", &format!("{sound}{CUT_OFF}"));
    let server = pki.server_with(|settings| settings.ca = Some(bundle));
    change(&pki, "bundle.pem", |_| sound);
    tokio::time::sleep(SETTLED).await;
    assert!(is_served(&pki, &server).await);

    change(&pki, "bundle.pem", |_| format!("{other}{CUT_OFF}"));
    tokio::time::sleep(SETTLED).await;
    assert!(is_served(&pki, &server).await);
}

#[test]
fn revocation_list_is_never_skipped() {
    let pki = TestPki::new();
    let list = pki.authority.revoke(&[]);
    let joined = format!("{}{list}", list.trim_end());
    let relabelled = list.replace("X509 CRL", "CRL");
    let der = pem_sections(list.as_bytes()).remove(0).unwrap().der;
    let mut files = vec![
        [&der[..], &der[..der.len() / 2]].concat(),
        [list.as_bytes(), &der].concat(),
    ];
    for form in unreadable_forms(&list).iter().chain([&joined, &relabelled]) {
        files.push(format!("{list}{form}").into_bytes());
    }
    for file in files {
        fs::write(pki.path("crl"), &file).unwrap();
        let mut settings = pki.settings();
        settings.crl = Some(pki.path("crl"));
        let error = ServerTls::new("test", "trusted-ca-file", &settings).err();
        let is_damaged = matches!(error, Some(TlsError::Damaged { .. }));
        assert!(is_damaged, "{}", file.escape_ascii());
    }
}

#[test]
fn padding_and_comments_between_revocation_lists_are_ignored() {
    let pki = TestPki::new();
    let list = pki.authority.revoke(&[]);
    let der = pem_sections(list.as_bytes()).remove(0).unwrap().der;
    let commented = format!("# {}", list.replace('\n', "\n# "));
    for (file, count) in [
        ([&der[..], &der].concat(), 2),
        ([&der[..], b"\r\n", &der, b"\0\0"].concat(), 2),
        (format!("{list}{commented}").into_bytes(), 1),
    ] {
        let path = pki.path("crl");
        let contents = Contents::of_file(&path, &file);
        let mut found = 0;
        let read = Revoked::lists(&contents, &path, |_| {
            found += 1;
            Ok(())
        });
        assert_eq!((read.err().map(|it| it.to_string()), found), (None, count));
    }
}

#[test]
fn damaged_certificate_before_its_chain_is_named_as_the_cause() {
    let pki = TestPki::new();
    change(&pki, "server.pem", |_| {
        format!("{CUT_OFF}{}", pki.authority.pem)
    });
    let error = ServerTls::new("test", "trusted-ca-file", &pki.settings()).err();
    assert!(matches!(error, Some(TlsError::Damaged { .. })), "{error:?}");
}

#[test]
fn check_warns_about_each_file_with_a_damaged_section() {
    let pki = TestPki::new();
    for name in ["server.pem", "ca.pem"] {
        change(&pki, name, |text| format!("{text}{CUT_OFF}"));
    }
    let request = CheckRequest {
        cert: Some(pki.path("server.pem")),
        ca: Some(pki.path("ca.pem")),
        ..CheckRequest::default()
    };
    let findings = check(&request, clock::unix_millis() / 1000).findings;
    let problems: Vec<_> = findings.iter().map(|finding| finding.problem).collect();
    assert_eq!(problems, ["damaged", "damaged"]);
}
