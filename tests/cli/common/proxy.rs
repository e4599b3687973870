//! Runs `etcd gateway` and `etcd grpc-proxy` for their tests.

use std::fs;

use rustix::process::Signal;
use tempfile::NamedTempFile;
use tokio::process::{Child, Command};

use super::{
    Clients,
    command::{output, quorate},
    free_ports, signals, wait_until,
};

/// A running proxy. Dropping it kills the process.
pub struct Proxy {
    pub address: String,
    log: NamedTempFile,
    child: Child,
}

pub fn command(kind: &str, endpoints: &[String], flags: &[&str]) -> Command {
    quorate(
        &[],
        &[
            &[
                "etcd",
                kind,
                "start",
                &format!("--endpoints={}", endpoints.join(",")),
            ],
            flags,
        ]
        .concat(),
    )
}

/// Returns the error of a proxy that must not start.
pub async fn refusal(kind: &str, flags: &[&str]) -> String {
    let output = output(
        command(
            kind,
            &["127.0.0.1:1".to_owned()],
            &["--listen-addr=127.0.0.1:0"],
        )
        .args(flags),
    )
    .await;
    assert_eq!(
        (output.status.code(), output.stdout.len()),
        (Some(1), 0),
        "{output:?}"
    );
    String::from_utf8(output.stderr).unwrap()
}

impl Proxy {
    pub fn signal(&self, signal: Signal) {
        signals::send(self.child.id().expect("it still runs"), signal);
    }

    pub async fn start(command: &mut Command) -> Self {
        let address = format!("127.0.0.1:{}", free_ports(1)[0]);
        let log = NamedTempFile::new().unwrap();
        let child = command
            .arg(format!("--listen-addr={address}"))
            .stderr(log.reopen().unwrap())
            .spawn()
            .unwrap();
        let proxy = Self {
            address,
            log,
            child,
        };
        proxy
            .wait_for_log(&format!("\"address\":\"{}\"", proxy.address))
            .await;
        proxy
    }

    pub fn log(&self) -> String {
        fs::read_to_string(&self.log).unwrap()
    }

    pub async fn wait_for_log(&self, text: &str) {
        wait_until(text, async || self.log().contains(text)).await;
    }

    pub async fn clients(&self) -> Clients {
        Clients::to(&self.address).await
    }

    pub fn endpoints(&self) -> Vec<String> {
        vec![self.address.clone()]
    }
}
