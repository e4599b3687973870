//! The TLS settings of a port, as the flags give them.

use std::path::PathBuf;

use super::{
    files::{AUTHORITIES, CERTIFICATE, FileUse, KEY, REVOCATIONS},
    protocols::Protocols,
};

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

/// A certificate chain and its private key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct IdentityFiles {
    pub cert: PathBuf,
    pub key: PathBuf,
}

/// Settings of a self-signed certificate, which is kept in a directory.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AutoTls {
    pub dir: PathBuf,
    /// Host names and addresses in the certificate.
    pub hosts: Vec<String>,
    /// Values above 1,000 count as 1,000.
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

    /// Lists the files to read for a side that presents `identity`.
    pub(super) fn files(&self, identity: Option<&IdentityFiles>) -> Vec<(PathBuf, FileUse)> {
        let mut files = Vec::new();
        if let Some(identity) = identity {
            files.extend([
                (identity.cert.clone(), CERTIFICATE),
                (identity.key.clone(), KEY),
            ]);
        }
        files.extend(self.ca.iter().map(|path| (path.clone(), AUTHORITIES)));
        files.extend(self.crl.iter().map(|path| (path.clone(), REVOCATIONS)));
        files
    }
}
