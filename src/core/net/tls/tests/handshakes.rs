//! Handshakes: which certificates, names and versions each side accepts.

use quorate_testing::certificates::{Authority, Leaf};
use rcgen::ExtendedKeyUsagePurpose;

use super::support::{TestPki, handshake};
use crate::tls::{ClientTls, ClientTlsSettings, Protocols, TlsVersion};

#[tokio::test]
async fn both_sides_get_the_certificate_of_the_other() {
    let pki = TestPki::new();
    let (answered, called) = handshake(&pki.server(), &pki.client("client"), "localhost").await;
    let certificate = answered.unwrap();
    assert_eq!(&*certificate.common_name, "alice");
    assert_eq!(*certificate.dns_names, ["alice.example".to_owned()]);
    called.unwrap();
    handshake(&pki.server(), &pki.client("client"), "127.0.0.1")
        .await
        .1
        .unwrap();
}

#[tokio::test]
async fn clients_without_a_valid_certificate_are_refused() {
    let pki = TestPki::new();
    let server = pki.server();
    let anonymous = ClientTls::new(&ClientTlsSettings {
        ca: Some(pki.path("ca.pem")),
        ..ClientTlsSettings::default()
    })
    .unwrap();
    assert_eq!(
        handshake(&server, &anonymous, "localhost")
            .await
            .0
            .unwrap_err(),
        "tls: client didn't provide a certificate"
    );

    let foreign = Authority::new("authority");
    let refusal = |issued| {
        let pki = &pki;
        let server = &server;
        async move { pki.verdict(server, &issued).await.unwrap_err() }
    };
    assert!(
        refusal(foreign.issue(&Leaf::default()))
            .await
            .contains("certificate signed by unknown authority")
    );
    let old = pki.authority.issue(&Leaf {
        from_days: -10,
        until_days: -1,
        ..Leaf::default()
    });
    assert!(
        refusal(old)
            .await
            .contains("has expired or is not yet valid")
    );
    let early = pki.authority.issue(&Leaf {
        from_days: 1,
        ..Leaf::default()
    });
    assert!(
        refusal(early)
            .await
            .contains("has expired or is not yet valid")
    );
    let serving = pki.authority.issue(&Leaf {
        usages: &[ExtendedKeyUsagePurpose::ServerAuth],
        ..Leaf::default()
    });
    assert!(refusal(serving).await.contains("incompatible key usage"));
}

#[tokio::test]
async fn names_that_are_not_allowed_are_refused() {
    let pki = TestPki::new();
    let alice = pki.authority.issue(&Leaf {
        common_name: "alice",
        names: &["a.example"],
        ..Leaf::default()
    });
    let bob = pki.authority.issue(&Leaf {
        common_name: "bob",
        names: &["b.example"],
        ..Leaf::default()
    });
    let by_cn =
        pki.server_with(|settings| settings.allowed_cns = vec!["alice".into(), "carol".into()]);
    pki.verdict(&by_cn, &alice).await.unwrap();
    let refusal = pki.verdict(&by_cn, &bob).await.unwrap_err();
    assert_eq!(
        refusal,
        "tls: client certificate authentication failed: its common name \"bob\" is not among \
         the allowed ones, alice, carol"
    );
    let by_name = pki.server_with(|settings| settings.allowed_hostnames = vec!["b.example".into()]);
    pki.verdict(&by_name, &bob).await.unwrap();
    assert!(
        pki.verdict(&by_name, &alice)
            .await
            .unwrap_err()
            .contains("it is valid for a.example, and not for any of the allowed names, b.example")
    );
}

#[tokio::test]
async fn clients_refuse_other_names_and_authorities_unless_told_to_skip() {
    let pki = TestPki::new();
    let server = pki.server();
    let refusal = handshake(&server, &pki.client("client"), "other.example")
        .await
        .1
        .unwrap_err();
    assert!(refusal.contains("other.example"), "{refusal}");
    pki.files().write("ca.pem", &Authority::new("stranger").pem);
    let stranger = pki.client("client");
    assert!(
        handshake(&server, &stranger, "localhost")
            .await
            .1
            .unwrap_err()
            .contains("unknown authority")
    );

    let identity = Some(pki.identity("client"));
    let settings = ClientTlsSettings {
        identity,
        skip_verify: true,
        ..ClientTlsSettings::default()
    };
    let pki = TestPki::new();
    let server = pki.server_with(|settings| settings.ca = None);
    handshake(
        &server,
        &ClientTls::new(&settings).unwrap(),
        "other.example",
    )
    .await
    .1
    .unwrap();
}

#[tokio::test]
async fn wildcards_and_names_ending_in_a_number_are_accepted() {
    let pki = TestPki::new();
    pki.put(
        "server",
        &Leaf {
            names: &["*.lan", "etcd.1"],
            ..Leaf::default()
        },
    );
    let server = pki.server();
    for version in [TlsVersion::Tls12, TlsVersion::Tls13] {
        let settings = ClientTlsSettings {
            identity: Some(pki.identity("client")),
            ca: Some(pki.path("ca.pem")),
            protocols: Protocols {
                min: version,
                max: Some(version),
                ..Protocols::default()
            },
            ..ClientTlsSettings::default()
        };
        let client = ClientTls::new(&settings).unwrap();
        for (host, is_its) in [
            ("n1.lan", true),
            ("etcd.1", true),
            ("lan", false),
            ("a.n1.lan", false),
            ("etcd.2", false),
        ] {
            let called = handshake(&server, &client, host).await.1;
            assert_eq!(called.is_ok(), is_its, "{host}: {called:?}");
        }
        let refusal = handshake(&server, &client, "lan").await.1.unwrap_err();
        assert!(
            refusal.ends_with("x509: certificate is valid for *.lan, etcd.1, not lan"),
            "{refusal}"
        );
    }
}

#[tokio::test]
async fn only_revoked_certificates_are_refused() {
    let pki = TestPki::new();
    pki.files().write("crl.pem", &pki.authority.revoke(&[7]));
    let server = pki.server_with(|settings| settings.crl = Some(pki.path("crl.pem")));
    let revoked = pki.authority.issue(&Leaf {
        serial: 7,
        ..Leaf::default()
    });
    assert!(
        pki.verdict(&server, &revoked)
            .await
            .unwrap_err()
            .contains("certificate serial 07 revoked")
    );
    pki.verdict(
        &server,
        &pki.authority.issue(&Leaf {
            serial: 8,
            ..Leaf::default()
        }),
    )
    .await
    .unwrap();
}

#[tokio::test]
async fn tls_versions_below_the_minimum_are_refused() {
    let pki = TestPki::new();
    let server = pki.server_with(|settings| settings.protocols.min = TlsVersion::Tls13);
    let old = ClientTlsSettings {
        identity: Some(pki.identity("client")),
        ca: Some(pki.path("ca.pem")),
        protocols: Protocols {
            max: Some(TlsVersion::Tls12),
            ..Protocols::default()
        },
        ..ClientTlsSettings::default()
    };
    let old = ClientTls::new(&old).unwrap();
    assert!(handshake(&server, &old, "localhost").await.1.is_err());
    assert!(
        handshake(&pki.server(), &old, "localhost").await.0.is_ok(),
        "TLS 1.2 is allowed otherwise"
    );
}
