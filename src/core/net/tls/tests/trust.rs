//! Limits of authorities: what an authority's own certificate permits applies to servers, to
//! clients and to `check`, as in Go.

use std::time::Duration;

use quorate_testing::certificates::{Authority, Issued, Leaf};
use rcgen::ExtendedKeyUsagePurpose;
use rustls::pki_types::UnixTime;

use crate::{
    clock,
    tls::{
        certificate::{Purpose, ValidityPeriod},
        check::{CheckRequest, check},
        files::{AUTHORITIES, CERTIFICATE, Contents},
        tests::support::{TestPki, handshake},
        trust::Trust,
        *,
    },
};

/// An authority whose certificate has limits.
fn authority(name: &'static str) -> Leaf<'static> {
    Leaf {
        common_name: name,
        names: &[],
        usages: &[],
        is_authority: true,
        ..Leaf::default()
    }
}

/// Returns whether a chain is accepted from a server, and from a client.
fn accepted(pki: &TestPki, bundle: &str, chain: &str) -> (bool, bool) {
    let contents = |name: &str, text: &str| {
        let path = pki.files().write(name, text);
        (
            Contents::read(&[(path.clone(), CERTIFICATE)]).unwrap(),
            path,
        )
    };
    let (bundle, at) = contents("judged.ca.pem", bundle);
    let trust = Trust::read(&bundle, &at).unwrap();
    let (chain, at) = contents("judged.pem", chain);
    let chain = chain.certificates(&at, AUTHORITIES).unwrap();
    let now = UnixTime::since_unix_epoch(Duration::from_millis(clock::unix_millis()));
    let provider = Protocols::default().provider();
    let is_accepted = |purpose| {
        let algorithms = provider.signature_verification_algorithms.all;
        let accepted = trust
            .verify_chain(
                &chain[0],
                &chain[1..],
                purpose,
                now,
                ValidityPeriod::Enforced,
                algorithms,
            )
            .is_ok();
        let request = CheckRequest {
            cert: Some(pki.path("judged.pem")),
            ca: Some(pki.path("judged.ca.pem")),
            as_server: purpose == Purpose::ServerAuth,
            as_client: purpose == Purpose::ClientAuth,
            ..CheckRequest::default()
        };
        let report = check(&request, clock::unix_millis() / 1000);
        assert_eq!(
            report.is_ok(),
            accepted,
            "check agrees: {:?}",
            report.findings
        );
        accepted
    };
    (
        is_accepted(Purpose::ServerAuth),
        is_accepted(Purpose::ClientAuth),
    )
}

/// Regression: the bundle contained a developer's self-signed certificate. Its key could issue a
/// certificate for `root`.
#[tokio::test]
async fn certificates_without_key_cert_sign_cannot_issue_others() {
    let pki = TestPki::new();
    let developer = Authority::of(&Leaf {
        common_name: "dev",
        is_authority: true,
        may_sign: false,
        ..Leaf::default()
    });
    pki.files()
        .write("ca.pem", &format!("{}{}", pki.authority.pem, developer.pem));
    let minted = developer.issue(&Leaf {
        common_name: "root",
        ..Leaf::default()
    });
    let server = pki.server();
    let refusal = pki.verdict(&server, &minted).await.unwrap_err();
    assert!(
        refusal.contains("certificate signed by unknown authority"),
        "{refusal}"
    );
    let shown = Issued {
        cert: format!("{}{}", minted.cert, developer.pem),
        key: minted.key.clone(),
    };
    assert!(
        pki.verdict(&server, &shown).await.is_err(),
        "nor when it is shown besides"
    );
    assert_eq!(
        &*pki
            .verdict(&server, &developer.own())
            .await
            .unwrap()
            .common_name,
        "dev",
        "she herself may come in"
    );
    // Nor a server certificate for any name.
    pki.files().put("server", &minted);
    assert!(
        handshake(&pki.server(), &pki.client("client"), "localhost")
            .await
            .1
            .is_err()
    );
    pki.files().put("server", &developer.own());
    handshake(&pki.server(), &pki.client("client"), "localhost")
        .await
        .1
        .unwrap();

    let bundle = format!("{}{}", pki.authority.pem, developer.pem);
    assert_eq!(accepted(&pki, &bundle, &minted.cert), (false, false));
    assert_eq!(accepted(&pki, &bundle, &developer.pem), (true, true));
}

#[test]
fn intermediates_need_the_key_usage_for_signing() {
    let pki = TestPki::new();
    for may_sign in [true, false] {
        let middle = Authority::below(
            &pki.authority,
            &Leaf {
                may_sign,
                ..authority("middle")
            },
        );
        let chain = format!("{}{}", middle.issue(&Leaf::default()).cert, middle.pem);
        assert_eq!(
            accepted(&pki, &pki.authority.pem, &chain),
            (may_sign, may_sign)
        );
        // Nor if the bundle contains it.
        let bundle = format!("{}{}", pki.authority.pem, middle.pem);
        assert_eq!(accepted(&pki, &bundle, &chain), (may_sign, may_sign));
    }
}

#[test]
fn of_two_certificates_for_one_key_the_one_that_may_sign_is_used() {
    let pki = TestPki::new();
    let signing = Authority::of(&authority("twice"));
    let barred = signing.again(&Leaf {
        may_sign: false,
        ..authority("twice")
    });
    let leaf = signing.issue(&Leaf::default()).cert;
    for (bundle, is_accepted) in [
        (format!("{}{barred}", signing.pem), true),
        (format!("{barred}{}", signing.pem), true),
        (format!("{barred}{}", pki.authority.pem), false),
    ] {
        assert_eq!(accepted(&pki, &bundle, &leaf), (is_accepted, is_accepted));
    }
    // The limits of one certificate do not apply to the other.
    let of_callers = signing.again(&Leaf {
        usages: &[ExtendedKeyUsagePurpose::ClientAuth],
        ..authority("twice")
    });
    assert_eq!(
        accepted(&pki, &format!("{barred}{of_callers}"), &leaf),
        (false, true)
    );
    assert_eq!(
        accepted(&pki, &format!("{of_callers}{}", signing.pem), &leaf),
        (true, true)
    );
}

#[test]
fn authorities_are_limited_to_their_own_extended_key_usage() {
    let pki = TestPki::new();
    for (usages, is_accepted) in [
        (&[][..], (true, true)),
        (&[ExtendedKeyUsagePurpose::ServerAuth], (true, false)),
        (&[ExtendedKeyUsagePurpose::ClientAuth], (false, true)),
        (&[ExtendedKeyUsagePurpose::EmailProtection], (false, false)),
        (&[ExtendedKeyUsagePurpose::Any], (true, true)),
    ] {
        let limited = Authority::of(&Leaf {
            usages,
            ..authority("limited")
        });
        assert_eq!(
            accepted(&pki, &limited.pem, &limited.issue(&Leaf::default()).cert),
            is_accepted,
            "{usages:?}"
        );
    }
}

#[test]
fn authorities_limit_the_number_of_intermediates() {
    let pki = TestPki::new();
    for (intermediates_max, is_accepted) in [(None, true), (Some(1), true), (Some(0), false)] {
        let top = Authority::of(&Leaf {
            intermediates_max,
            ..authority("top")
        });
        let middle = Authority::below(&top, &authority("middle"));
        let chain = format!(
            "{}{}{}",
            middle.issue(&Leaf::default()).cert,
            middle.pem,
            top.pem
        );
        assert_eq!(
            accepted(&pki, &top.pem, &chain),
            (is_accepted, is_accepted),
            "{intermediates_max:?}"
        );
        assert_eq!(
            accepted(&pki, &top.pem, &top.issue(&Leaf::default()).cert),
            (true, true)
        );
    }
}

#[tokio::test]
async fn refusals_use_the_texts_of_go() {
    let pki = TestPki::new();
    let middle = Authority::below(
        &pki.authority,
        &Leaf {
            may_sign: false,
            ..authority("middle")
        },
    );
    let issued = middle.issue(&Leaf::default());
    let issued = Issued {
        cert: format!("{}{}", issued.cert, middle.pem),
        key: issued.key,
    };
    let refusal = pki.verdict(&pki.server(), &issued).await.unwrap_err();
    assert!(
        refusal.ends_with(
            "x509: invalid signature: parent certificate cannot sign this kind of certificate"
        ),
        "{refusal}"
    );
}
