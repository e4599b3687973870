//! The members that a proxy forwards to: from its flags or from DNS.

use std::{net::SocketAddr, path::PathBuf, sync::Arc, time::Duration};

use anyhow::{Context, ensure};
use quorate_core::{config::SrvDiscovery, startup::discovery};
use quorate_net::tls::{ClientTls, ClientTlsSettings, connect::Connector};
use tokio::{net::lookup_host, time::timeout};

use crate::cmd::support::name_server::name_server;

/// Time for a member to accept a connection. After it, the member counts as failed.
pub(crate) const DIAL_TIMEOUT: Duration = Duration::from_secs(5);

#[derive(Debug, clap::Args)]
pub(crate) struct EndpointFlags {
    /// Address to listen on
    #[arg(long, value_name = "ADDRESS", default_value = "127.0.0.1:23790")]
    pub listen_addr: String,

    /// Addresses of the members, separated by commas
    #[arg(
        long,
        value_name = "LIST",
        value_delimiter = ',',
        default_value = "127.0.0.1:2379"
    )]
    endpoints: Vec<String>,

    /// Domain whose DNS records name the members
    #[arg(
        long,
        value_name = "DOMAIN",
        default_value = "",
        hide_default_value = true
    )]
    discovery_srv: String,

    /// Service name to ask DNS for
    #[arg(
        long,
        value_name = "NAME",
        default_value = "",
        hide_default_value = true
    )]
    discovery_srv_name: String,

    /// Accept members from DNS that have no certificate for the domain
    #[arg(long)]
    insecure_discovery: bool,
}

/// A member's address, with the priority and weight of its DNS record.
#[derive(Debug)]
pub(crate) struct MemberAddress {
    pub url: String,
    pub priority: u16,
    pub weight: u16,
}

impl MemberAddress {
    /// Returns `host:port`.
    pub(crate) fn host_and_port(&self) -> &str {
        self.url
            .split_once("://")
            .map_or(&*self.url, |(_, rest)| rest)
            .trim_end_matches('/')
    }
}

impl EndpointFlags {
    /// Returns the usable members from DNS, or else those of `--endpoints`. `own` is the proxy's
    /// address, and `ca` verifies members from DNS.
    pub(crate) async fn targets(
        &self,
        own: SocketAddr,
        ca: Option<PathBuf>,
    ) -> anyhow::Result<Vec<MemberAddress>> {
        let mut targets = if self.discovery_srv.is_empty() {
            Vec::new()
        } else {
            self.discover(ca).await?
        };
        if targets.is_empty() {
            let given = self.endpoints.iter().filter(|url| !url.is_empty());
            targets.extend(given.map(|url| MemberAddress {
                url: url.clone(),
                priority: 0,
                weight: 0,
            }));
        }
        ensure!(!targets.is_empty(), "no endpoints found");
        let is_own = |to: SocketAddr| {
            to == own
                || (to.port() == own.port() && own.ip().is_unspecified() && to.ip().is_loopback())
        };
        for target in &targets {
            // A name that does not resolve is accepted, because it may get an address later.
            let is_loop = lookup_host(target.host_and_port())
                .await
                .is_ok_and(|mut found| found.any(is_own));
            ensure!(
                !is_loop,
                "endpoint {} leads to this proxy's own address {own}",
                target.url
            );
        }
        Ok(targets)
    }

    async fn discover(&self, ca: Option<PathBuf>) -> anyhow::Result<Vec<MemberAddress>> {
        let domain = self.discovery_srv.clone();
        let service_name = self.discovery_srv_name.clone();
        let mut targets = Vec::new();
        for (url, record) in discovery::client_records(&SrvDiscovery {
            domain,
            service_name,
            name_server: name_server()?,
        })
        .await?
        {
            if !self.insecure_discovery
                && let Err(error) = self.verify(&url, ca.clone()).await
            {
                tracing::warn!(url, %error, "ignoring a discovered endpoint");
                continue;
            }
            targets.push(MemberAddress {
                url,
                priority: record.priority,
                weight: record.weight,
            });
        }
        Ok(targets)
    }

    /// Checks that a member has a certificate for the domain, since DNS records can be forged.
    async fn verify(&self, url: &str, ca: Option<PathBuf>) -> anyhow::Result<()> {
        ensure!(
            url.starts_with("https:"),
            "it does not use TLS; --insecure-discovery accepts it"
        );
        let settings = ClientTlsSettings {
            ca,
            server_name: Some(self.discovery_srv.clone()),
            ..ClientTlsSettings::default()
        };
        let connector = Connector::new(url, Some(&Arc::new(ClientTls::new(&settings)?)))?;
        timeout(DIAL_TIMEOUT, connector.connect())
            .await
            .context("no answer in time")??;
        Ok(())
    }
}

/// Returns the file that a flag names. An empty value names none.
pub(crate) fn file(flag: &Option<String>) -> Option<PathBuf> {
    flag.as_ref()
        .filter(|path| !path.is_empty())
        .map(PathBuf::from)
}
