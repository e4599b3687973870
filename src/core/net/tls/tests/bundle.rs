//! Which certificates of a bundle are trusted, and for what.

use quorate_testing::certificates::{Authority, Leaf, self_signed};
use rcgen::ExtendedKeyUsagePurpose;

use super::support::{TestPki, handshake};
use crate::{
    clock,
    tls::check::{CheckRequest, check},
};

#[tokio::test]
async fn self_signed_ca_certificate_in_the_bundle_is_trusted() {
    let pki = TestPki::new();
    let own = self_signed(&Leaf {
        is_authority: true,
        ..Leaf::default()
    });
    pki.files().put("server", &own);
    pki.files().write("ca.pem", &own.cert);
    let (answered, called) = handshake(&pki.server(), &pki.client("server"), "localhost").await;
    answered.unwrap();
    called.unwrap();
    assert!(
        handshake(&pki.server(), &pki.client("server"), "other.example")
            .await
            .1
            .is_err()
    );
    let other = self_signed(&Leaf {
        is_authority: true,
        ..Leaf::default()
    });
    assert!(pki.verdict(&pki.server(), &other).await.is_err());
}

#[tokio::test]
async fn certificate_in_the_bundle_is_trusted_but_signs_no_others() {
    let pki = TestPki::new();
    let named = Authority::new("stranger").issue(&Leaf::default());
    pki.files().put("server", &named);
    pki.files().write("ca.pem", &named.cert);
    let (answered, called) = handshake(&pki.server(), &pki.client("server"), "localhost").await;
    answered.unwrap();
    called.unwrap();
    assert!(
        handshake(&pki.server(), &pki.client("server"), "other.example")
            .await
            .1
            .is_err()
    );
    assert!(
        pki.verdict(
            &pki.server(),
            &Authority::new("stranger").issue(&Leaf::default())
        )
        .await
        .is_err()
    );
    let late = Authority::new("stranger").issue(&Leaf {
        from_days: -10,
        until_days: -1,
        ..Leaf::default()
    });
    pki.files().write("ca.pem", &late.cert);
    assert!(
        pki.verdict(&pki.server(), &late).await.is_err(),
        "its time is over"
    );
}

/// Go checks the dates of the whole chain; rustls ignores those of the authority.
#[tokio::test]
async fn expired_authorities_are_ignored() {
    let pki = TestPki::new();
    let of = |from_days, until_days| {
        let leaf = Leaf {
            common_name: "old",
            names: &[],
            usages: &[],
            is_authority: true,
            from_days,
            until_days,
            ..Leaf::default()
        };
        Authority::of(&leaf)
    };
    for old in [of(-300, -1), of(1, 300)] {
        pki.files()
            .write("ca.pem", &format!("{}{}", old.pem, pki.authority.pem));
        let server = pki.server();
        let refusal = pki
            .verdict(&server, &old.issue(&Leaf::default()))
            .await
            .unwrap_err();
        assert!(refusal.contains("unknown authority"), "{refusal}");
        handshake(&server, &pki.client("client"), "localhost")
            .await
            .0
            .unwrap();
        // The client does not accept a server by it either.
        let client = pki.client("client");
        pki.files().put("server", &old.issue(&Leaf::default()));
        assert!(
            handshake(&pki.server(), &client, "localhost")
                .await
                .1
                .is_err()
        );
        pki.put("server", &Leaf::default());
        assert!(
            handshake(&pki.server(), &client, "localhost")
                .await
                .1
                .is_ok()
        );
        // Nor if it is the only authority.
        pki.files().write("old.pem", &old.pem);
        let alone = pki.server_with(|settings| settings.ca = Some(pki.path("old.pem")));
        assert!(
            pki.verdict(&alone, &old.issue(&Leaf::default()))
                .await
                .is_err()
        );

        let errors = |cert: &str, ca: &str| {
            let cert = Some(pki.path(cert));
            let ca = Some(pki.path(ca));
            let report = check(
                &CheckRequest {
                    cert,
                    ca,
                    as_server: true,
                    ..CheckRequest::default()
                },
                clock::unix_millis() / 1000,
            );
            report
                .findings
                .into_iter()
                .filter(|finding| finding.is_error)
                .map(|finding| finding.problem)
                .collect::<Vec<_>>()
        };
        pki.files().put("late", &old.issue(&Leaf::default()));
        assert_eq!(
            errors("server.pem", "ca.pem"),
            [""; 0],
            "one of two is enough"
        );
        assert_eq!(errors("late.pem", "ca.pem"), ["chain"]);
        assert!(errors("late.pem", "old.pem").contains(&"chain"));
    }
}

#[tokio::test]
async fn renewed_authority_with_the_same_name_works_beside_the_old_one() {
    let pki = TestPki::new();
    let next = Authority::new("authority");
    let old = pki.authority.issue(&Leaf::default());
    let new = next.issue(&Leaf::default());
    pki.files().write(
        "both.pem",
        &format!("{}{}{}", pki.authority.pem, next.pem, next.pem),
    );
    pki.files().write("next.pem", &next.pem);
    let with = |name: &str, crl: Option<String>| {
        let crl = crl.map(|list| pki.files().write("list.pem", &list));
        pki.server_with(|settings| (settings.ca, settings.crl) = (Some(pki.path(name)), crl))
    };
    let both = with("both.pem", None);
    assert!(pki.verdict(&both, &old).await.is_ok() && pki.verdict(&both, &new).await.is_ok());
    let next_alone = with("next.pem", None);
    assert!(
        pki.verdict(&next_alone, &old).await.is_err()
            && pki.verdict(&next_alone, &new).await.is_ok()
    );
    // Revocation lists of both apply while both are trusted.
    let lists = format!("{}{}", pki.authority.revoke(&[7]), next.revoke(&[8]));
    let both = with("both.pem", Some(lists));
    for serial in [7, 8] {
        let leaf = Leaf {
            serial,
            ..Leaf::default()
        };
        for issued in [pki.authority.issue(&leaf), next.issue(&leaf)] {
            assert!(
                pki.verdict(&both, &issued)
                    .await
                    .unwrap_err()
                    .contains("revoked"),
                "{serial}"
            );
        }
    }
}

#[tokio::test]
async fn certificate_in_the_bundle_must_permit_the_purpose() {
    let pki = TestPki::new();
    let of = |usages| {
        self_signed(&Leaf {
            is_authority: true,
            usages,
            ..Leaf::default()
        })
    };
    let serving = of(&[ExtendedKeyUsagePurpose::ServerAuth]);
    let calling = of(&[ExtendedKeyUsagePurpose::ClientAuth]);
    pki.files().write(
        "ca.pem",
        &format!("{}{}{}", pki.authority.pem, serving.cert, calling.cert),
    );
    let server = pki.server();
    assert!(pki.verdict(&server, &serving).await.is_err());
    assert!(pki.verdict(&server, &calling).await.is_ok());
    let client = pki.client("client");
    for (issued, is_ok) in [(serving, true), (calling, false)] {
        pki.files().put("server", &issued);
        assert_eq!(
            handshake(&pki.server(), &client, "localhost")
                .await
                .1
                .is_ok(),
            is_ok
        );
    }
}
