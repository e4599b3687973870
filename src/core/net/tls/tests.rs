//! Handshakes over socket pairs, with certificates made for each test.

use std::{
    fs,
    path::{Path, PathBuf},
    sync::Arc,
    time::{Duration, Instant},
};

use quorate_testing::certificates::{Authority, Files, Issued, Leaf, self_signed};
use rcgen::ExtendedKeyUsagePurpose;
use rustls::pki_types::{CertificateDer, UnixTime};
use tempfile::TempDir;
use tokio::{io::AsyncWriteExt, net::UnixStream, time::timeout};
use tokio_rustls::TlsConnector;

use super::{
    accept::{HANDSHAKE_TIMEOUT, HandshakeError, Handshakes},
    certificate::{Purpose, ValidityPeriod},
    check::{CheckRequest, check},
    files::{AUTHORITIES, Contents},
    reload::CHECK_INTERVAL,
    revoked::Revoked,
    trust::Trust,
    *,
};
use crate::{clock, file_changes::QUIET_PERIOD};

const DEADLINE: Duration = Duration::from_secs(120);
/// After this time the next check loads files that were written before.
const SETTLED: Duration = QUIET_PERIOD.saturating_add(CHECK_INTERVAL);

/// A server and a client that trust the same authority.
pub(super) struct TestPki {
    dir: TempDir,
    pub authority: Authority,
}

impl TestPki {
    pub(crate) fn new() -> Self {
        let pki = Self {
            dir: tempfile::tempdir().unwrap(),
            authority: Authority::new("authority"),
        };
        pki.files().write("ca.pem", &pki.authority.pem);
        pki.put("server", &Leaf::default());
        pki.put(
            "client",
            &Leaf {
                common_name: "alice",
                names: &["alice.example"],
                serial: 2,
                ..Leaf::default()
            },
        );
        pki
    }

    pub(crate) fn files(&self) -> Files<'_> {
        Files(self.dir.path())
    }

    pub(crate) fn put(&self, name: &str, leaf: &Leaf<'_>) {
        self.files().put(name, &self.authority.issue(leaf));
    }

    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    pub(crate) fn identity(&self, name: &str) -> IdentityFiles {
        IdentityFiles {
            cert: self.path(&format!("{name}.pem")),
            key: self.path(&format!("{name}.key")),
        }
    }

    fn settings(&self) -> TlsSettings {
        TlsSettings {
            identity: Some(self.identity("server")),
            ca: Some(self.path("ca.pem")),
            ..TlsSettings::default()
        }
    }

    pub(crate) fn server(&self) -> ServerTls {
        self.server_with(|_| {})
    }

    fn server_with(&self, change: impl FnOnce(&mut TlsSettings)) -> ServerTls {
        let mut settings = self.settings();
        change(&mut settings);
        ServerTls::new("test", "trusted-ca-file", &settings).unwrap()
    }

    pub(crate) fn client(&self, name: &str) -> ClientTls {
        let settings = ClientTlsSettings {
            identity: Some(self.identity(name)),
            ca: Some(self.path("ca.pem")),
            ..ClientTlsSettings::default()
        };
        ClientTls::new(&settings).unwrap()
    }

    /// Returns the server's result of a handshake with this client certificate.
    pub(crate) async fn verdict(
        &self,
        server: &ServerTls,
        issued: &Issued,
    ) -> Result<PeerCertificate, String> {
        self.files().put("caller", issued);
        handshake(server, &self.client("caller"), "localhost")
            .await
            .0
    }
}

/// Performs a handshake and returns the results of the server and of the client.
pub(super) async fn handshake(
    server: &ServerTls,
    client: &ClientTls,
    name: &str,
) -> (Result<PeerCertificate, String>, Result<(), String>) {
    let (ours, theirs) = UnixStream::pair().unwrap();
    let handshakes = Handshakes::new(8, HANDSHAKE_TIMEOUT);
    let calling = async {
        let (config, name) = client.config_for(name);
        TlsConnector::from(config)
            .connect(name, theirs)
            .await
            .map_err(|error| explain(&error))
    };
    let mut half_open = handshakes.begin();
    let answering = handshakes.open(&mut half_open, Socket::Unix(ours), false, || server.both());
    let both = async { tokio::join!(answering, calling) };
    let (answered, called) = timeout(DEADLINE, both).await.unwrap();
    let answered = answered
        .map(|stream| stream.peer_certificate().unwrap_or_default())
        .map_err(|error| error.to_string());
    (answered, called.map(drop))
}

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
        "tls: client certificate authentication failed: its common name \"bob\" is not among the allowed ones, alice, carol"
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

#[tokio::test]
async fn slow_handshakes_time_out() {
    let pki = TestPki::new();
    let server = pki.server();
    let within = Duration::from_millis(100);
    let handshakes = Handshakes::new(8, within);
    let (ours, mut theirs) = UnixStream::pair().unwrap();
    // The first bytes of a client hello, then nothing.
    theirs.write_all(&[0x16, 3, 1, 1, 0, 1]).await.unwrap();
    let began = Instant::now();
    let opened = handshakes
        .open(&mut handshakes.begin(), Socket::Unix(ours), false, || {
            server.both()
        })
        .await;
    assert!(matches!(opened, Err(HandshakeError::TimedOut(_))));
    assert!(began.elapsed() >= within);
}

#[tokio::test]
async fn too_many_half_open_connections_close_the_oldest() {
    let pki = TestPki::new();
    let server = Arc::new(pki.server());
    let handshakes = Handshakes::new(3, Duration::from_secs(3600));
    let mut silent = Vec::new();
    let mut tasks = Vec::new();
    for _ in 0..4 {
        let (ours, theirs) = UnixStream::pair().unwrap();
        silent.push(theirs);
        let handshakes = Arc::clone(&handshakes);
        let server = Arc::clone(&server);
        let mut half_open = handshakes.begin();
        tasks.push(tokio::spawn(async move {
            handshakes
                .open(&mut half_open, Socket::Unix(ours), false, || server.both())
                .await
                .map(drop)
        }));
    }
    let first = timeout(DEADLINE, tasks.remove(0)).await.unwrap().unwrap();
    assert!(matches!(first, Err(HandshakeError::Evicted)));
    assert!(tasks.iter().all(|task| !task.is_finished()));
    // A normal client gets through and closes the oldest connection.
    let (ours, theirs) = UnixStream::pair().unwrap();
    let client = pki.client("client");
    let (config, name) = client.config_for("localhost");
    let mut half_open = handshakes.begin();
    let (answered, called) = tokio::join!(
        handshakes.open(&mut half_open, Socket::Unix(ours), false, || server.both()),
        TlsConnector::from(config).connect(name, theirs)
    );
    assert!(answered.is_ok() && called.is_ok());
    assert!(matches!(
        timeout(DEADLINE, tasks.remove(0)).await.unwrap().unwrap(),
        Err(HandshakeError::Evicted)
    ));
}

#[tokio::test]
async fn plain_connections_are_accepted_only_where_allowed() {
    let pki = TestPki::new();
    let server = pki.server();
    let handshakes = Handshakes::new(8, HANDSHAKE_TIMEOUT);
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    for (plain, text) in [
        (true, "GET / HTTP/1.1\r\n\r\n"),
        (false, "GET / HTTP/1.1\r\n\r\n"),
        (true, ""),
    ] {
        let mut theirs = tokio::net::TcpStream::connect(listener.local_addr().unwrap())
            .await
            .unwrap();
        let (ours, _) = listener.accept().await.unwrap();
        theirs.write_all(text.as_bytes()).await.unwrap();
        theirs.shutdown().await.unwrap();
        let opened = handshakes
            .open(&mut handshakes.begin(), Socket::Tcp(ours), plain, || {
                server.both()
            })
            .await;
        match (plain, text) {
            (_, "") => assert!(matches!(opened, Err(HandshakeError::Gone))),
            (true, _) => assert!(matches!(opened, Ok(Stream::Plain(_)))),
            (false, _) => {
                assert_eq!(
                    opened.unwrap_err().to_string(),
                    "tls: first record does not look like a TLS handshake"
                );
            }
        }
    }
}

#[test]
fn self_signed_certificate_is_kept_and_renewed_before_it_expires() {
    let dir = tempfile::tempdir().unwrap();
    let auto = AutoTls {
        dir: dir.path().join("fixtures/client"),
        hosts: vec!["db.example".into(), "127.0.0.1".into(), "0.0.0.0".into()],
        validity_years: 1,
    };
    let files = self_signed::load_or_create(&auto).unwrap();
    let first = fs::read(&files.cert).unwrap();
    self_signed::load_or_create(&auto).unwrap();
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
    self_signed::load_or_create(&auto).unwrap();
    let report = check(&request, clock::unix_millis() / 1000);
    assert!(
        report.is_ok()
            && report.certificates[0].not_after
                > clock::unix_millis().cast_signed() / 1000 + 300 * 24 * 3600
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
