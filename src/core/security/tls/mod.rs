//! TLS: certificates, trust and handshakes. Files are reloaded while the server runs.
//!
//! ```text
//! TlsSettings ─► files ─► identity, trust, revoked ─► server, client ─► accept, connect
//!                  ▲                                  (rustls configurations)
//!               reload: checks the files, replaces the configurations
//! ```
//!
//! | module | purpose |
//! |---|---|
//! | [`files`], `identity` | reading PEM files; certificate and key of this side |
//! | `trust`, `chain`, `signature`, `revoked`, `verify` | verification of the other side's certificate |
//! | `server`, `client`, `protocols` | rustls configurations, versions, cipher suites |
//! | [`accept`], [`connect`] | incoming handshakes with limits; outgoing connections by URL |
//! | [`reload`], `expiry` | reloading of changed files; warnings before they expire |
//! | [`self_signed`] | certificates for `--auto-tls` |
//! | [`check`], `explain` | diagnosis of a set of files; error texts |
//!
//! rustls and webpki verify chains, signatures and validity. These parts are added for
//! compatibility with etcd:
//!
//! - limits in an authority's own certificate (`trust`)
//! - certificates whose form webpki rejects (`chain`)
//! - host names and wildcards as Go compares them (`certificate`)
//! - revocation lists for every issuer in the bundle (`revoked`), and allowed names (`verify`)
//!
//! Servers that demand client certificates do not resume sessions, because a resumed session skips
//! the revocation check.

pub mod accept;
mod certificate;
mod chain;
pub mod check;
#[cfg(test)]
mod check_tests;
mod client;
pub mod connect;
mod expiry;
pub mod files;
mod handshake_error;
mod identity;
#[cfg(test)]
mod kinds_tests;
mod peer_address;
mod protocols;
pub(crate) mod reload;
mod revoked;
pub(crate) mod self_signed;
mod server;
mod settings_error;
mod signature;
mod stream;
#[cfg(test)]
pub(crate) mod testing;
#[cfg(test)]
mod tests;
mod trust;
#[cfg(test)]
mod trust_tests;
mod verify;
mod webpki_error;

use std::path::PathBuf;

pub use self::certificate::PeerCertificate;
pub(crate) use self::certificate::public_key_of;
pub(crate) use self::peer_address::check_address;
pub use client::{ClientTls, ClientTlsSettings};
pub(crate) use expiry::{Expiries, Expiry, ExpiryKind};
pub use handshake_error::{explain, is_refusal};
pub use protocols::{Protocols, TlsVersion};
pub use server::ServerTls;
pub use settings_error::TlsError;
pub use stream::{Socket, Stream};

/// A certificate chain and its private key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct IdentityFiles {
    pub cert: PathBuf,
    pub key: PathBuf,
}

/// TLS settings of one kind of port: for clients or for other members.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TlsSettings {
    /// Certificate of the server. `None` with [`TlsSettings::auto`], and if no URL uses TLS.
    pub identity: Option<IdentityFiles>,
    /// Certificate for outgoing connections, if it differs from `identity`.
    pub client_identity: Option<IdentityFiles>,
    /// Trusted authorities for clients; between members, for both sides.
    pub ca: Option<PathBuf>,
    pub crl: Option<PathBuf>,
    /// Whether the common name of a client certificate names the user. `ca` alone also makes
    /// certificates mandatory.
    pub client_cert_auth: bool,
    /// If not empty, the common name of a certificate must be in this list.
    pub allowed_cns: Vec<String>,
    /// If not empty, a certificate must be valid for a name in this list.
    pub allowed_hostnames: Vec<String>,
    /// Do not compare the names in a client certificate with the client's address.
    pub skip_client_san: bool,
    /// Create a self-signed certificate at start.
    pub auto: Option<AutoTls>,
    /// Expected name of the servers that this side connects to, instead of the host in the URL.
    pub server_name: Option<String>,
    pub protocols: Protocols,
}

/// Settings of a self-signed certificate, which is kept in a directory.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AutoTls {
    pub dir: PathBuf,
    /// Host names and addresses in the certificate.
    pub hosts: Vec<String>,
    pub validity_years: u32,
}

impl TlsSettings {
    /// Returns whether there is a certificate for serving TLS.
    pub fn can_serve(&self) -> bool {
        self.identity.is_some() || self.auto.is_some()
    }

    /// Returns whether clients must present a certificate.
    pub fn demands_certificates(&self) -> bool {
        self.client_cert_auth || self.ca.is_some()
    }
}
