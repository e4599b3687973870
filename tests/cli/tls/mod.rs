//! TLS between processes.
//!
//! | file | subject |
//! |---|---|
//! | `clients` | our commands, curl, etcdctl and openssl as clients |
//! | `members` | connections between members |
//! | `common_names` | users identified by the common name of their certificate |
//! | `hostile` | clients that must be rejected or must not block others |
//! | `p521` | certificates on the curve P-521 |
//! | `rotation`, `under_load` | files replaced under load, on one member and on three |

#[path = "../../../src/core/security/tls/testing.rs"]
#[allow(dead_code, clippy::allow_attributes, clippy::allow_attributes_without_reason)]
mod authority;
mod clients;
mod common_names;
mod hostile;
mod members;
mod p521;
mod rotation;
mod under_load;

use std::{path::PathBuf, process::Output, sync::Arc, time::Duration};

use quorate_core::security::tls::{ClientTls, ClientTlsSettings, IdentityFiles, connect::Connector};
use tempfile::TempDir;
use tokio::process::Command;
use tonic::transport::{Channel, Endpoint};

use crate::{
    clients::{has_optional, require},
    common::{Cluster, ServerCommand},
};
pub(crate) use authority::Leaf;
use authority::{Authority, Files};

/// Limit for a single command, longer than its own timeouts.
const TIMEOUT: Duration = Duration::from_secs(30);
/// Serial number of the client certificate.
const CLIENT_SERIAL: u64 = 2;

/// A directory with a CA, its revocation list, and certificates for a server, a member and a
/// client.
pub struct Kit {
    dir: TempDir,
    authority: Authority,
}

impl Kit {
    pub fn new() -> Self {
        let dir = tempfile::Builder::new().prefix("quorate-test-").tempdir().unwrap();
        let kit = Self { dir, authority: Authority::new("authority") };
        kit.files().write("ca.pem", &kit.authority.pem);
        kit.files().write("crl.pem", &kit.authority.revoke(&[]));
        kit.put("server", &Leaf::default());
        kit.put("member", &Leaf { common_name: "member", serial: 3, ..Leaf::default() });
        kit.put("client", &Leaf { common_name: "alice", names: &["alice.example"], serial: CLIENT_SERIAL, ..Leaf::default() });
        kit
    }

    fn files(&self) -> Files<'_> {
        Files(self.dir.path())
    }

    pub fn put(&self, name: &str, leaf: &Leaf<'_>) {
        self.files().put(name, &self.authority.issue(leaf));
    }

    fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    pub fn text(&self, name: &str) -> String {
        self.path(name).display().to_string()
    }

    /// Returns the flags of a server with mutual TLS.
    fn server_flags(&self) -> Vec<String> {
        let file = |flag: &str, name: &str| format!("--{flag}={}", self.text(name));
        vec![
            file("cert-file", "server.pem"),
            file("key-file", "server.key"),
            file("trusted-ca-file", "ca.pem"),
            file("client-crl-file", "crl.pem"),
            "--client-cert-auth".to_owned(),
        ]
    }

    /// Returns the flags of a client command for such a server.
    fn client_flags(&self) -> [String; 3] {
        let file = |flag: &str, name: &str| format!("--{flag}={}", self.text(name));
        [file("cacert", "ca.pem"), file("cert", "client.pem"), file("key", "client.key")]
    }

    pub fn client(&self) -> Arc<ClientTls> {
        let identity = IdentityFiles { cert: self.path("client.pem"), key: self.path("client.key") };
        let settings = ClientTlsSettings { identity: Some(identity), ca: Some(self.path("ca.pem")), ..Default::default() };
        Arc::new(ClientTls::new(&settings).unwrap())
    }

    /// Starts a member that serves clients over TLS.
    pub async fn serve(&self, more: &[String]) -> Cluster {
        let mut cluster = Cluster::prepare(&ServerCommand::under_test(), 1, &[]);
        let url = format!("https://{}", cluster.members[0].endpoint());
        let mut flags = vec![format!("--listen-client-urls={url}"), format!("--advertise-client-urls={url}")];
        flags.extend(self.server_flags());
        flags.extend_from_slice(more);
        cluster.members[0].add_flags(&flags.iter().map(String::as_str).collect::<Vec<_>>());
        cluster.members[0].start();
        cluster.all_ready().await.unwrap_or_else(|text| panic!("{text}"));
        cluster
    }
}

/// Opens a new connection.
pub async fn dial(endpoint: &str, tls: &Arc<ClientTls>) -> Result<Channel, String> {
    let connector = Connector::new(&format!("https://{endpoint}"), Some(tls)).map_err(|error| error.to_string())?;
    let channel = Endpoint::from(connector.uri()).connect_with_connector(connector).await;
    channel.map_err(|error| format!("{error}: {:?}", std::error::Error::source(&error).map(ToString::to_string)))
}

pub fn quorate(args: &[&str]) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_quorate"));
    command.args(args);
    for (name, _) in std::env::vars_os().filter(|(name, _)| name.to_string_lossy().starts_with("ETCD")) {
        command.env_remove(name);
    }
    command
}

pub async fn run(command: &mut Command) -> Output {
    command.kill_on_drop(true).stdin(std::process::Stdio::null());
    tokio::time::timeout(TIMEOUT, command.output()).await.expect("the command ends in time").expect("the command can be run")
}

/// Runs a command that must succeed and returns its output.
pub async fn stdout(command: &mut Command) -> String {
    let output = run(command).await;
    assert!(output.status.success(), "{command:?}: {}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap()
}

/// Panics if a program that a test needs is not installed.
fn require_program(program: &str) {
    require(program, &[&[program, version_argument(program)]]);
}

/// Whether a program for an additional check is installed. See [`has_optional`].
fn has_program(program: &str) -> bool {
    has_optional(program, &[&[program, version_argument(program)]])
}

fn version_argument(program: &str) -> &'static str {
    if program == "openssl" { "version" } else { "--version" }
}
