//! What is to be checked.

use std::path::PathBuf;

use crate::tls::certificate::Purpose;

/// The files to check, and their intended use.
#[derive(Clone, Debug, Default)]
pub struct CheckRequest {
    /// The certificate, followed by its intermediates.
    pub cert: Option<PathBuf>,
    /// Its private key.
    pub key: Option<PathBuf>,
    /// The bundle of trusted authorities.
    pub ca: Option<PathBuf>,
    /// Revocation lists of these authorities.
    pub crl: Option<PathBuf>,
    /// Names and addresses that clients use for the server.
    pub hosts: Vec<String>,
    /// Whether a server presents the certificate.
    pub as_server: bool,
    /// Whether a client presents the certificate.
    pub as_client: bool,
}

impl CheckRequest {
    /// Returns the purposes that the certificate must permit.
    pub(super) fn purposes(&self) -> Vec<Purpose> {
        let mut purposes = Vec::new();
        if self.as_server {
            purposes.push(Purpose::ServerAuth);
        }
        if self.as_client {
            purposes.push(Purpose::ClientAuth);
        }
        purposes
    }
}
