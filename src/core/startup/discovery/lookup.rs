//! Finds members and client endpoints in DNS: queries the service with TLS and the one without.

use quorate_config::{InitialMember, SrvDiscovery};
use quorate_net::dns::{HostsFile, Resolver, SrvRecord};

use super::{
    error::DiscoveryError,
    srv::{self, CLIENT_SERVICE, SERVER_SERVICE},
    url_target::UrlTarget,
};

/// Returns the members that the records of a domain describe. `name` is the name of this member.
///
/// # Errors
/// If a query fails, because a partial list would form another cluster. Also if there are no
/// records, or none leads to one of the `advertised` URLs.
pub(crate) async fn server_members(
    from: &SrvDiscovery,
    name: &str,
    advertised: &[String],
) -> Result<Vec<InitialMember>, DiscoveryError> {
    let mut found = Vec::new();
    for tls in [true, false] {
        let records = records(SERVER_SERVICE, tls, from).await?;
        for record in srv::in_order(records, draw) {
            found.push(UrlTarget::resolve(&record.url(scheme(tls))).await);
        }
    }
    if found.is_empty() {
        return Err(no_records(SERVER_SERVICE, from));
    }
    let advertised = UrlTarget::resolve_all(advertised).await;
    srv::members(
        &found,
        name,
        &advertised,
        &query_name(SERVER_SERVICE, false, from),
    )
}

/// Returns the client URLs that the records of a domain describe, in the order to try them, those
/// with TLS first.
///
/// # Errors
/// If there are none; with the last failed query as the reason.
pub async fn client_endpoints(from: &SrvDiscovery) -> Result<Vec<String>, DiscoveryError> {
    Ok(client_records(from)
        .await?
        .into_iter()
        .map(|(url, _)| url)
        .collect())
}

/// Returns the URLs of [`client_endpoints`], each with its record.
///
/// # Errors
/// Only if no record is found: [`DiscoveryError::Lookup`] if a DNS query has failed, and otherwise
/// [`DiscoveryError::NoRecords`].
pub async fn client_records(
    from: &SrvDiscovery,
) -> Result<Vec<(String, SrvRecord)>, DiscoveryError> {
    let mut endpoints = Vec::new();
    let mut failure = None;
    for tls in [true, false] {
        match records(CLIENT_SERVICE, tls, from).await {
            Ok(records) => {
                endpoints.extend(
                    srv::in_order(records, draw)
                        .into_iter()
                        .map(|record| (record.url(scheme(tls)), record)),
                );
            }
            Err(error) => failure = Some(error),
        }
    }
    if endpoints.is_empty() {
        return Err(failure.unwrap_or_else(|| no_records(CLIENT_SERVICE, from)));
    }
    Ok(endpoints)
}

/// Returns the SRV records of a service, unsorted.
async fn records(
    service: &str,
    tls: bool,
    from: &SrvDiscovery,
) -> Result<Vec<SrvRecord>, DiscoveryError> {
    let resolver = match from.name_server {
        Some(server) => Resolver::new(vec![server], HostsFile::default()),
        None => Resolver::of_the_system(),
    };
    let name = query_name(service, tls, from);
    let found = resolver.srv(&name).await;
    found.map_err(|error| DiscoveryError::Lookup {
        name,
        reason: error.to_string(),
    })
}

fn query_name(service: &str, tls: bool, from: &SrvDiscovery) -> String {
    srv::query_name(service, tls, &from.service_name, &from.domain)
}

fn no_records(service: &str, from: &SrvDiscovery) -> DiscoveryError {
    DiscoveryError::NoRecords {
        tls: query_name(service, true, from),
        plain: query_name(service, false, from),
    }
}

fn scheme(tls: bool) -> &'static str {
    if tls { "https" } else { "http" }
}

#[expect(
    clippy::disallowed_methods,
    reason = "which of equal records comes first is not state"
)]
fn draw(most: u32) -> u32 {
    rand::random_range(0..=most)
}
