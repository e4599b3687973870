//! Findings of `check` for sets of files with problems.

use std::fs;

use quorate_testing::certificates::{Authority, Leaf};
use rcgen::ExtendedKeyUsagePurpose;

use crate::{
    clock,
    tls::{
        check::{CheckRequest, check},
        tests::support::TestPki,
    },
};

/// The findings, except for readable keys: that depends on the umask of the tests.
fn problems(request: &CheckRequest, days: i64) -> Vec<&'static str> {
    let report = check(
        request,
        (clock::unix_millis() / 1000).saturating_add_signed(days * 24 * 3600),
    );
    report
        .findings
        .iter()
        .map(|finding| finding.problem)
        .filter(|problem| *problem != "key-readable")
        .collect()
}

fn of_server(pki: &TestPki) -> CheckRequest {
    let server = pki.identity("server");
    CheckRequest {
        cert: Some(server.cert),
        key: Some(server.key),
        ca: Some(pki.path("ca.pem")),
        hosts: vec!["localhost".into(), "127.0.0.1".into()],
        as_server: true,
        ..CheckRequest::default()
    }
}

#[test]
fn check_reports_all_problems_at_once() {
    let pki = TestPki::new();
    let now = clock::unix_millis() / 1000;
    let request = of_server(&pki);
    let client = pki.identity("client");
    let found = problems;
    assert_eq!(found(&request, 0), [""; 0]);
    assert_eq!(found(&request, 280), ["expires-soon", "expires-soon"]);
    assert_eq!(found(&request, 301), ["expired", "expired"]);
    assert_eq!(found(&request, -2), ["not-yet-valid", "not-yet-valid"]);
    assert_eq!(
        found(
            &CheckRequest {
                key: Some(client.key),
                ..request.clone()
            },
            0
        ),
        ["key-mismatch"]
    );
    assert_eq!(
        found(
            &CheckRequest {
                hosts: vec!["db.example".into()],
                ..request.clone()
            },
            0
        ),
        ["host"]
    );
    assert_eq!(
        found(
            &CheckRequest {
                cert: Some(pki.path("none")),
                ..request.clone()
            },
            0
        ),
        ["unreadable"]
    );

    pki.put(
        "caller",
        &Leaf {
            usages: &[ExtendedKeyUsagePurpose::ClientAuth],
            names: &[],
            ..Leaf::default()
        },
    );
    let caller = CheckRequest {
        cert: Some(pki.path("caller.pem")),
        key: None,
        ..request.clone()
    };
    assert_eq!(found(&caller, 0), ["usage", "names"]);
    assert_eq!(
        found(
            &CheckRequest {
                as_server: false,
                as_client: true,
                ..caller.clone()
            },
            0
        ),
        [""; 0]
    );

    let stranger = Authority::new("stranger");
    let namesake = Authority::new("authority");
    pki.files().write("stranger.pem", &stranger.pem);
    pki.files().write("namesake.pem", &namesake.pem);
    let by = |name: &str| {
        let report = check(
            &CheckRequest {
                ca: Some(pki.path(name)),
                ..request.clone()
            },
            now,
        );
        report
            .findings
            .into_iter()
            .find(|finding| finding.problem == "chain")
            .unwrap()
            .text
    };
    assert!(
        by("stranger.pem").contains("its issuer \"CN=authority\" is not in"),
        "{}",
        by("stranger.pem")
    );
    assert!(
        by("namesake.pem").contains("but with another key"),
        "{}",
        by("namesake.pem")
    );

    let whole = fs::read_to_string(pki.path("server.pem")).unwrap();
    pki.files()
        .write("turned.pem", &format!("{}{whole}", pki.authority.pem));
    let turned = found(
        &CheckRequest {
            cert: Some(pki.path("turned.pem")),
            key: None,
            ..request.clone()
        },
        0,
    );
    assert!(turned.contains(&"order"), "{turned:?}");
    pki.files()
        .write("loose.pem", &format!("{whole}{}", stranger.pem));
    assert_eq!(
        found(
            &CheckRequest {
                cert: Some(pki.path("loose.pem")),
                ..request.clone()
            },
            0
        ),
        ["order"]
    );

    pki.files().write("foreign.crl", &stranger.revoke(&[]));
    pki.files().write("forged.crl", &namesake.revoke(&[]));
    pki.files().write("own.crl", &pki.authority.revoke(&[1]));
    let by_crl = |name: &str| {
        found(
            &CheckRequest {
                crl: Some(pki.path(name)),
                ..request.clone()
            },
            0,
        )
    };
    assert_eq!(by_crl("foreign.crl"), ["revocation-list-foreign"]);
    assert_eq!(by_crl("forged.crl"), ["revocation-list-forged"]);
    assert_eq!(by_crl("own.crl"), ["revoked"]);
}

/// A server's chain: `leaf`, issued by the intermediate `middle`.
fn below(pki: &TestPki, middle: &Leaf<'_>, leaf: &Leaf<'_>) -> CheckRequest {
    let middle = Authority::below(&pki.authority, middle);
    let issued = middle.issue(leaf);
    let cert = pki
        .files()
        .write("chain.pem", &format!("{}{}", issued.cert, middle.pem));
    CheckRequest {
        cert: Some(cert),
        key: Some(pki.files().write("chain.key", &issued.key)),
        ..of_server(pki)
    }
}

#[test]
fn problems_of_intermediates_are_reported() {
    let pki = TestPki::new();
    let middle = Leaf {
        common_name: "middle",
        names: &[],
        usages: &[],
        is_authority: true,
        until_days: 100,
        ..Leaf::default()
    };
    assert_eq!(
        problems(&below(&pki, &middle, &Leaf::default()), 0),
        [""; 0]
    );
    // Of the two certificates the intermediate expires first.
    let early = Leaf {
        from_days: 1,
        ..Leaf::default()
    };
    assert_eq!(
        problems(&below(&pki, &middle, &early), 0),
        ["not-yet-valid"]
    );
    let callers = Leaf {
        usages: &[ExtendedKeyUsagePurpose::ClientAuth],
        ..middle
    };
    assert_eq!(
        problems(&below(&pki, &callers, &Leaf::default()), 0),
        ["usage"]
    );
}

#[test]
fn expired_certificates_that_are_not_needed_cause_warnings() {
    let pki = TestPki::new();
    let old = Leaf {
        common_name: "old",
        names: &[],
        is_authority: true,
        from_days: -10,
        until_days: -1,
        ..Leaf::default()
    };
    let whole = fs::read_to_string(pki.path("server.pem")).unwrap();
    let cert = Some(
        pki.files()
            .write("more.pem", &format!("{whole}{}", Authority::of(&old).pem)),
    );
    let report = check(
        &CheckRequest {
            cert,
            ..of_server(&pki)
        },
        clock::unix_millis() / 1000,
    );
    assert!(report.is_ok(), "{:?}", report.findings);
    assert!(
        report
            .findings
            .iter()
            .any(|finding| finding.problem == "expired"),
        "{:?}",
        report.findings
    );
}

#[test]
fn each_file_is_checked_separately() {
    let pki = TestPki::new();
    let key = Some(pki.files().write(
        "bad.key",
        "-----BEGIN PRIVATE KEY-----\nAAAA\n-----END PRIVATE KEY-----\n",
    ));
    assert_eq!(
        problems(
            &CheckRequest {
                key: key.clone(),
                ..CheckRequest::default()
            },
            0
        ),
        ["unusable-key"]
    );
    assert_eq!(
        problems(
            &CheckRequest {
                key: Some(pki.path("server.key")),
                ..CheckRequest::default()
            },
            0
        ),
        [""; 0]
    );
    // One problem does not hide the others.
    let cert = Some(pki.files().write("bad.pem", "nothing"));
    let all = CheckRequest {
        cert,
        key,
        ca: Some(pki.path("none")),
        crl: Some(pki.path("none")),
        ..of_server(&pki)
    };
    assert_eq!(
        problems(&all, 0),
        ["no-certificate", "unreadable", "unusable-key", "unreadable"]
    );
}

#[test]
fn problems_do_not_hide_each_other() {
    let pki = TestPki::new();
    let old = Authority::new("stranger").issue(&Leaf {
        from_days: -10,
        until_days: -1,
        ..Leaf::default()
    });
    let (cert, key) = pki.files().put("old", &old);
    assert_eq!(
        problems(
            &CheckRequest {
                cert: Some(cert),
                key: Some(key),
                ..of_server(&pki)
            },
            0
        ),
        ["chain", "expired"]
    );
    // The intermediates are sent to the other side, which parses them.
    let whole = fs::read_to_string(pki.path("server.pem")).unwrap();
    let bogus = "-----BEGIN CERTIFICATE-----\nMAA=\n-----END CERTIFICATE-----\n";
    let cert = Some(pki.files().write("bogus.pem", &format!("{whole}{bogus}")));
    assert_eq!(
        problems(
            &CheckRequest {
                cert,
                ..of_server(&pki)
            },
            0
        ),
        ["damaged"]
    );
    // Revocation lists are checked as far as possible.
    let crl = Some(pki.files().write("list.pem", "nothing"));
    let alone = CheckRequest {
        crl: crl.clone(),
        ..CheckRequest::default()
    };
    assert_eq!(problems(&alone, 0), ["revocation-list"]);
    let ca = Some(pki.files().write("no-ca.pem", "nothing"));
    assert_eq!(
        problems(
            &CheckRequest {
                crl,
                ca: ca.clone(),
                ..CheckRequest::default()
            },
            0
        ),
        ["no-authority", "revocation-list"]
    );
    let crl = Some(pki.files().write("list.pem", &pki.authority.revoke(&[])));
    assert_eq!(
        problems(
            &CheckRequest {
                crl: crl.clone(),
                ca,
                ..CheckRequest::default()
            },
            0
        ),
        ["no-authority"]
    );
    assert_eq!(
        problems(
            &CheckRequest {
                crl,
                ..CheckRequest::default()
            },
            0
        ),
        ["revocation-list-alone"]
    );
}

#[test]
fn the_expired_certificate_of_a_file_is_named() {
    let pki = TestPki::new();
    let middle = Leaf {
        common_name: "middle",
        names: &[],
        usages: &[],
        is_authority: true,
        from_days: -9,
        until_days: -1,
        ..Leaf::default()
    };
    let report = check(
        &below(&pki, &middle, &Leaf::default()),
        clock::unix_millis() / 1000,
    );
    let text = &report
        .findings
        .iter()
        .find(|finding| finding.problem == "expired")
        .unwrap()
        .text;
    assert!(
        text.starts_with("the certificate \"CN=middle\" in "),
        "{text}"
    );
}

#[test]
fn mixed_up_files_are_identified() {
    let pki = TestPki::new();
    let text = |request: &CheckRequest| {
        check(request, clock::unix_millis() / 1000)
            .findings
            .remove(0)
            .text
    };
    let cert = pki.path("server.pem");
    let key = pki.path("server.key");
    let of_cert = |cert| {
        text(&CheckRequest {
            cert: Some(cert),
            ..CheckRequest::default()
        })
    };
    let of_key = |key| {
        text(&CheckRequest {
            key: Some(key),
            ..CheckRequest::default()
        })
    };
    assert!(
        of_cert(key.clone()).ends_with("holds no certificate in PEM form; it holds a private key")
    );
    assert!(
        of_key(cert.clone()).ends_with("holds no private key in PEM form; it holds a certificate")
    );
    assert!(of_cert(pki.files().write("empty.pem", "")).ends_with("in PEM form; it is empty"));
    assert!(of_cert(pki.files().write("der.pem", "0\u{1}")).contains("it seems to be in DER form"));
    let whole = fs::read_to_string(&cert).unwrap();
    let torn = of_cert(pki.files().write("torn.pem", &whole[..whole.len() / 2]));
    assert!(
        torn.ends_with("is damaged: a BEGIN line has no matching END line"),
        "{torn}"
    );
    let old = "-----BEGIN RSA PRIVATE KEY-----\nProc-Type: 4,ENCRYPTED\n\
         DEK-Info: AES-256-CBC,00\n\nAAAA\n-----END RSA PRIVATE KEY-----\n";
    let old = of_key(pki.files().write("old.key", old));
    assert!(old.contains("is encrypted"), "{old}");
}
