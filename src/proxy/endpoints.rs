//! The members that a proxy forwards to: their discovery in DNS, and the check for loops.

use std::{net::SocketAddr, path::PathBuf, sync::Arc, time::Duration};

use anyhow::{Context, ensure};
use quorate_config::SrvDiscovery;
use quorate_net::tls::{ClientTls, ClientTlsSettings, connect::Connector};
use quorate_startup::discovery;
use tokio::{net::lookup_host, time::timeout};

/// Time for a member to accept a connection. After it, the member counts as failed.
pub const DIAL_TIMEOUT: Duration = Duration::from_secs(5);

/// A member's address, with the priority and weight of its DNS record.
#[derive(Debug)]
pub struct MemberAddress {
    pub url: String,
    pub priority: u16,
    pub weight: u16,
}

impl MemberAddress {
    /// Returns `host:port`.
    pub fn host_and_port(&self) -> &str {
        self.url
            .split_once("://")
            .map_or(&*self.url, |(_, rest)| rest)
            .trim_end_matches('/')
    }
}

/// Which members from DNS are accepted.
pub enum Trust {
    /// All of them.
    Any,
    /// Those with a certificate for the domain, from these authorities or else the system's.
    Certified { ca: Option<PathBuf> },
}

/// Returns the trusted members that DNS names.
///
/// # Errors
/// If the DNS lookup fails or the domain has no SRV records. An untrusted member is only left out,
/// so the list may be empty.
pub async fn discover(from: &SrvDiscovery, trust: Trust) -> anyhow::Result<Vec<MemberAddress>> {
    let mut members = Vec::new();
    for (url, record) in discovery::client_records(from).await? {
        if let Trust::Certified { ca } = &trust
            && let Err(error) = verify(&url, &from.domain, ca.clone()).await
        {
            tracing::warn!(url, %error, "ignoring a discovered endpoint");
            continue;
        }
        members.push(MemberAddress {
            url,
            priority: record.priority,
            weight: record.weight,
        });
    }
    Ok(members)
}

/// Checks that the proxy, which listens on `own`, would not forward to itself.
///
/// # Errors
/// If the address of a member resolves to `own`. A name that does not resolve is accepted.
pub async fn refuse_loops(members: &[MemberAddress], own: SocketAddr) -> anyhow::Result<()> {
    let is_own = |to: SocketAddr| {
        let reaches_wildcard = own.ip().is_unspecified() && to.ip().is_loopback();
        to.port() == own.port() && (to.ip() == own.ip() || reaches_wildcard)
    };
    for member in members {
        // A name that does not resolve is accepted, because it may get an address later.
        if let Ok(mut found) = lookup_host(member.host_and_port()).await {
            ensure!(
                !found.any(is_own),
                "endpoint {} leads to this proxy's own address {own}",
                member.url
            );
        }
    }
    Ok(())
}

/// Checks that a member has a certificate for the domain, since DNS records can be forged.
async fn verify(url: &str, domain: &str, ca: Option<PathBuf>) -> anyhow::Result<()> {
    ensure!(
        url.starts_with("https:"),
        "it does not use TLS; --insecure-discovery accepts it"
    );
    let settings = ClientTlsSettings {
        ca,
        server_name: Some(domain.to_owned()),
        ..ClientTlsSettings::default()
    };
    let connector = Connector::new(url, Some(&Arc::new(ClientTls::new(&settings)?)))?;
    timeout(DIAL_TIMEOUT, connector.connect())
        .await
        .context("no answer in time")??;
    Ok(())
}
