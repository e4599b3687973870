//! Handshakes over socket pairs, with certificates made for each test.

use std::{path::PathBuf, time::Duration};

use quorate_testing::certificates::{Authority, Files, Issued, Leaf};
use tempfile::TempDir;
use tokio::{net::UnixStream, time::timeout};
use tokio_rustls::TlsConnector;

use crate::{
    file_changes::QUIET_PERIOD,
    tls::{
        ClientTls, ClientTlsSettings, IdentityFiles, PeerCertificate, ServerTls, Socket,
        TlsSettings,
        accept::{HANDSHAKE_TIMEOUT, Handshakes},
        handshake_error::explain,
        reload::CHECK_INTERVAL,
    },
};

pub(crate) const DEADLINE: Duration = Duration::from_secs(120);
/// After this time the next check loads files that were written before.
pub(crate) const SETTLED: Duration = QUIET_PERIOD.saturating_add(CHECK_INTERVAL);

/// A server and a client that trust the same authority.
pub(super) struct TestPki {
    pub dir: TempDir,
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

    pub(crate) fn settings(&self) -> TlsSettings {
        TlsSettings {
            identity: Some(self.identity("server")),
            ca: Some(self.path("ca.pem")),
            ..TlsSettings::default()
        }
    }

    pub(crate) fn server(&self) -> ServerTls {
        self.server_with(|_| {})
    }

    pub(crate) fn server_with(&self, change: impl FnOnce(&mut TlsSettings)) -> ServerTls {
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
    let answering = handshakes.open(
        &mut half_open,
        Socket::Unix(ours),
        false,
        server,
        ServerTls::both,
    );
    let both = async { tokio::join!(answering, calling) };
    let (answered, called) = timeout(DEADLINE, both).await.unwrap();
    let answered = answered
        .map(|stream| stream.peer_certificate().unwrap_or_default())
        .map_err(|error| error.to_string());
    (answered, called.map(drop))
}
