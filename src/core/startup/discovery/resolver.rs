//! Queries for SRV records, at the system's name servers or a configured one.
//!
//! Host names are not resolved here but in the same way as for connections; see
//! [`super::url_target`].

use std::{net::SocketAddr, time::Duration};

use hickory_resolver::{
    TokioResolver,
    config::{ConnectionConfig, NameServerConfig, ResolverConfig},
    net::{NetError, runtime::TokioRuntimeProvider},
    proto::rr::{RData, RecordType},
};

use super::{error::DiscoveryError, srv::SrvRecord};

/// Timeout of a query, including all retries and name servers.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(10);

/// A DNS resolver for SRV records.
pub(crate) struct SrvResolver(TokioResolver);

impl SrvResolver {
    /// Creates a resolver for the system's name servers, or for the given one.
    pub(crate) fn new(name_server: Option<SocketAddr>) -> Result<Self, DiscoveryError> {
        let builder = match name_server {
            Some(server) => Ok(TokioResolver::builder_with_config(
                only(server),
                TokioRuntimeProvider::default(),
            )),
            None => TokioResolver::builder_tokio(),
        };
        let resolver = builder.and_then(hickory_resolver::ResolverBuilder::build);
        resolver
            .map(Self)
            .map_err(|error| DiscoveryError::NoNameServer(error.to_string()))
    }

    /// Returns the SRV records of `name`, unsorted. The list is empty if the name has none.
    ///
    /// # Errors
    /// If no name server answers.
    pub(crate) async fn srv(&self, name: &str) -> Result<Vec<SrvRecord>, DiscoveryError> {
        let failed = |reason: String| DiscoveryError::Lookup {
            name: name.to_owned(),
            reason,
        };
        let asked =
            tokio::time::timeout(LOOKUP_TIMEOUT, self.0.lookup(name, RecordType::SRV)).await;
        let answer =
            match asked.map_err(|_| failed(format!("no answer within {LOOKUP_TIMEOUT:?}")))? {
                Ok(answer) => answer,
                Err(error) if has_none(&error) => return Ok(Vec::new()),
                Err(error) => return Err(failed(error.to_string())),
            };
        Ok(answer
            .answers()
            .iter()
            .filter_map(|answer| record(&answer.data))
            .collect())
    }
}

fn record(data: &RData) -> Option<SrvRecord> {
    let RData::SRV(srv) = data else { return None };
    let target = srv.target.to_utf8().trim_end_matches('.').to_owned();
    Some(SrvRecord {
        priority: srv.priority,
        weight: srv.weight,
        port: srv.port,
        target,
    })
}

fn has_none(error: &NetError) -> bool {
    error.is_nx_domain() || error.is_no_records_found()
}

fn only(server: SocketAddr) -> ResolverConfig {
    let connections = [ConnectionConfig::udp(), ConnectionConfig::tcp()].map(|mut connection| {
        connection.port = server.port();
        connection
    });
    ResolverConfig::from_name_servers(vec![NameServerConfig::new(
        server.ip(),
        true,
        connections.into(),
    )])
}

#[cfg(test)]
mod tests {
    use quorate_state::membership::parse_url;

    use super::{
        super::{srv, url_target::UrlTarget},
        *,
    };

    #[test]
    fn mangled_dns_answers_are_handled() {
        // A header with one answer, then: name, SRV, IN, TTL, length, priority, weight, port and
        // target.
        let answer = [
            &[0, 7, 0x81, 0x80, 0, 0, 0, 1, 0, 0, 0, 0][..],
            b"\x0c_etcd-server\x04_tcp\x07example\x00\x00\x21\x00\x01\x00\x00\x00\x3c",
            b"\x00\x12\x00\x0a\x00\x05\x09\x4c\x02m1\x07example\x00",
        ]
        .concat();
        let read = |bytes: &[u8]| -> Option<Vec<SrvRecord>> {
            let message = hickory_resolver::proto::op::Message::from_vec(bytes).ok()?;
            Some(
                message
                    .answers
                    .iter()
                    .filter_map(|answer| record(&answer.data))
                    .collect(),
            )
        };
        assert_eq!(
            read(&answer).unwrap(),
            [SrvRecord {
                priority: 10,
                weight: 5,
                port: 2380,
                target: "m1.example".into()
            }]
        );
        quorate_testing::mangle::never_panics(&[answer], |bytes| {
            let ordered = srv::in_order(read(bytes).unwrap_or_default(), |most| most);
            let places: Vec<_> = ordered
                .iter()
                .map(|record| UrlTarget {
                    url: record.url("http"),
                    addresses: [].into(),
                })
                .collect();
            drop(
                places
                    .iter()
                    .map(|place| parse_url(&place.url))
                    .collect::<Vec<_>>(),
            );
            drop(srv::members(&places, "own", &places, "service"));
        });
    }
}
