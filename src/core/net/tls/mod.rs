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
//! | `files`, `pem`, `identity`, `key_problem` | reading PEM files; certificate and key of this side |
//! | `trust`, `chain`, `signature`, `revoked`, `verify` | verification of certificates |
//! | `server`, `client`, `protocols` | rustls configurations, versions, cipher suites |
//! | [`accept`], [`connect`] | incoming handshakes with limits; outgoing connections by URL |
//! | [`reload`], `expiry` | reloading of changed files; warnings before they expire |
//! | `revocable` | the end of open connections whose certificate is revoked |
//! | `self_signed`, [`authority`] | certificates for `--auto-tls`, and for `quorate cert` |
//! | [`check`], `handshake_error` | diagnosis of a set of files; error texts |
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
pub mod authority;
mod certificate;
mod chain;
pub mod check;
pub(crate) mod claimed_name;
mod client;
pub mod connect;
mod expiry;
mod files;
mod handshake_error;
mod identity;
mod key_problem;
mod peer_address;
mod pem;
mod protocols;
pub mod reload;
mod revocable;
mod revoked;
mod self_signed;
mod server;
mod settings;
mod settings_error;
mod signature;
mod stream;
#[cfg(test)]
mod tests;
mod trust;
mod verify;
mod webpki_error;

pub use certificate::{PeerCertificate, public_key_of};
pub use client::{ClientTls, ClientTlsSettings};
pub use expiry::{Expiries, Expiry, ExpiryKind};
pub use handshake_error::{NO_HTTP_2, is_rejection};
pub use key_problem::key_problem;
pub use peer_address::check_address;
pub use pem::{PemSection, pem_sections};
pub use protocols::{Protocols, TlsVersion};
pub use server::ServerTls;
pub use settings::{AutoTls, IdentityFiles, TlsSettings};
pub use settings_error::TlsError;
pub use stream::{Socket, Stream};

pub use crate::forward_writes;
