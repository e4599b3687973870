//! The members that a proxy forwards to: from its flags or from DNS.

use std::{net::SocketAddr, path::PathBuf};

use anyhow::ensure;
use quorate_core::config::SrvDiscovery;
use quorate_proxy::endpoints::{self, MemberAddress, Trust};
use quorate_serve::name_server::name_server;

use crate::cmd::support::args::global::bare_endpoint;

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
        value_parser = bare_endpoint,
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
            let from = SrvDiscovery {
                domain: self.discovery_srv.clone(),
                service_name: self.discovery_srv_name.clone(),
                name_server: name_server()?,
            };
            let trust = if self.insecure_discovery {
                Trust::Any
            } else {
                Trust::Certified { ca }
            };
            endpoints::discover(&from, trust).await?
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
        endpoints::refuse_loops(&targets, own).await?;
        Ok(targets)
    }
}

/// Returns the file that a flag names. An empty value names none.
pub(crate) fn file(flag: &Option<String>) -> Option<PathBuf> {
    flag.as_ref()
        .filter(|path| !path.is_empty())
        .map(PathBuf::from)
}
