//! The errors of discovery by DNS and by a discovery service.

use quorate_net::tls::connect::UrlRefused;
use thiserror::Error;

/// Largest valid cluster size.
pub const SIZE_MAX: usize = 1000;

/// Why the members were not found.
#[derive(Clone, Debug, Error, PartialEq, Eq)]
pub enum DiscoveryError {
    /// A DNS query failed.
    #[error("looking up the SRV records of {name}: {reason}")]
    Lookup { name: String, reason: String },
    /// The domain has no SRV records for the service.
    #[error("DNS has no SRV records of {tls} or {plain}")]
    NoRecords { tls: String, plain: String },
    #[error(
        "no SRV record of {service} leads to this member's \
         --initial-advertise-peer-urls={}; there are {}",
        .advertised.join(","), .found.join(",")
    )]
    OwnRecordMissing {
        service: String,
        advertised: Vec<String>,
        found: Vec<String>,
    },
    #[error(
        "the SRV record {found} leads to this member, but --initial-advertise-peer-urls={} has \
         another scheme",
        .advertised.join(",")
    )]
    OtherScheme {
        found: String,
        advertised: Vec<String>,
    },
    /// A TLS file cannot be read or used.
    #[error("the discovery service can't be called with TLS: {0}")]
    Tls(String),
    #[error("--discovery-endpoints: {0}")]
    BadEndpoint(UrlRefused),
    /// The service was unreachable for too long.
    #[error("the discovery service can't be reached ({}): {reason}", .endpoints.join(","))]
    Unreachable {
        endpoints: Vec<String>,
        reason: String,
    },
    /// The service refused the request permanently.
    #[error("the discovery service refuses to {what}: {reason}")]
    Refused { what: &'static str, reason: String },
    #[error(
        "the discovery service has no size for the token {token}; make one with \
         `quorate discovery new --size=N`"
    )]
    NoSize { token: String },
    #[error(
        "the size {value:?} of the discovery token {token} is not a number from 1 to {SIZE_MAX}"
    )]
    BadSize { token: String, value: String },
    /// Enough other members have registered under the token.
    #[error(
        "the cluster of the discovery token {token} is full: its {size} members are {}. \
         A further member joins with `quorate member add` and --initial-cluster-state=existing",
        .members.join(", ")
    )]
    Full {
        token: String,
        size: usize,
        members: Vec<String>,
    },
    #[error(
        "another member ({id}) has registered with the name {name} under the discovery token; \
         give each its own --name"
    )]
    NameTaken { name: String, id: String },
    #[error(
        "this member's registration under the discovery token {token} was deleted while it \
         waited for the others"
    )]
    RegistrationLost { token: String },
}
