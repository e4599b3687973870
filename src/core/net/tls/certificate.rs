//! Names, addresses and purposes in a certificate.

use std::{net::IpAddr, path::Path, sync::Arc, time::Duration};

use rustls::pki_types::{CertificateDer, UnixTime};
use x509_parser::{
    certificate::X509Certificate,
    extensions::GeneralName,
    prelude::FromDer,
    x509::{X509Name, X509Version},
};

use super::{
    files::{CERTIFICATE, Contents},
    settings_error::TlsError,
};

/// The verified certificate of the other side of a connection. Cheap to clone.
///
/// Requests carry it as an extension if the common name of a client certificate names the user
/// (`--client-cert-auth`).
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PeerCertificate {
    /// Common name of the subject: the last one if there are several, empty if there is none.
    /// Source: Go's `crypto/x509`.
    pub common_name: Arc<str>,
    pub dns_names: Arc<[String]>,
    pub ip_addresses: Arc<[IpAddr]>,
}

impl PeerCertificate {
    /// Reads the first certificate of a PEM file, without verifying it. A malformed one has no
    /// names.
    ///
    /// # Errors
    /// If the file cannot be read, or has no certificate.
    pub fn of_file(path: &Path) -> Result<Self, TlsError> {
        let contents = Contents::read(&[(path.to_owned(), CERTIFICATE)])?;
        let chain = contents.certificates(path, CERTIFICATE)?;
        Ok(Self::read(&chain[0]).unwrap_or_default())
    }

    /// Parses a certificate; returns `None` if it is malformed.
    pub(crate) fn read(certificate: &CertificateDer<'_>) -> Option<Self> {
        let parsed = parse(certificate)?;
        let (dns_names, ip_addresses) = alternative_names(&parsed);
        Some(Self {
            common_name: common_name(parsed.subject()).into(),
            dns_names: dns_names.into(),
            ip_addresses: ip_addresses.into(),
        })
    }

    /// Returns whether the certificate is valid for a host name or an address.
    ///
    /// Source: Go's `VerifyHostname`. webpki would reject `*.lan` for `n1.lan`, and every host name
    /// that ends in a number.
    pub fn is_valid_for(&self, host: &str) -> bool {
        let address = host
            .strip_prefix('[')
            .and_then(|host| host.strip_suffix(']'))
            .unwrap_or(host);
        match address.parse::<IpAddr>() {
            Ok(address) => self
                .ip_addresses
                .iter()
                .any(|known| known.to_canonical() == address.to_canonical()),
            Err(_) => self.dns_names.iter().any(|name| is_name_of(name, host)),
        }
    }

    /// Returns all names and addresses in the certificate.
    pub fn hosts(&self) -> Vec<String> {
        self.dns_names
            .iter()
            .cloned()
            .chain(self.ip_addresses.iter().map(ToString::to_string))
            .collect()
    }
}

/// Compares a name in a certificate with a host name. `*` replaces exactly the first label. A name
/// that is not a valid host name must be equal.
fn is_name_of(name: &str, host: &str) -> bool {
    let is_label = |part: &str| {
        let is_allowed =
            |letter: char| letter.is_ascii_alphanumeric() || letter == '-' || letter == '_';
        !part.is_empty() && !part.starts_with('-') && part.chars().all(is_allowed)
    };
    let is_host = |name: &str| name.split('.').all(is_label);
    let short = host.strip_suffix('.').unwrap_or(host);
    let pattern = name.strip_prefix("*.");
    if !is_host(short) || !is_host(pattern.unwrap_or(name)) {
        let names_nothing = name.is_empty() || name == ".";
        return !names_nothing && name.eq_ignore_ascii_case(host);
    }
    match pattern {
        Some(domain) => short
            .split_once('.')
            .is_some_and(|(_, rest)| rest.eq_ignore_ascii_case(domain)),
        None => name.eq_ignore_ascii_case(short),
    }
}

/// Returns the public key in a certificate, with its algorithm, as DER (SubjectPublicKeyInfo).
pub fn public_key_of(certificate: &[u8]) -> Option<Vec<u8>> {
    parse(&CertificateDer::from(certificate)).map(|parsed| parsed.public_key().raw.to_vec())
}

/// Parses a certificate. Returns `None` if it is malformed, or followed by further bytes.
pub(crate) fn parse<'c>(certificate: &'c CertificateDer<'_>) -> Option<X509Certificate<'c>> {
    X509Certificate::from_der(certificate)
        .ok()
        .filter(|(rest, _)| rest.is_empty())
        .map(|(_, parsed)| parsed)
}

/// What a certificate is used for in a handshake.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Purpose {
    ServerAuth,
    ClientAuth,
}

impl Purpose {
    /// Returns what the owner of the certificate does, for error texts.
    pub(crate) fn activity(self) -> &'static str {
        match self {
            Self::ServerAuth => "serve",
            Self::ClientAuth => "call others",
        }
    }

    /// Returns the name of the extended key usage.
    pub(crate) fn usage_name(self) -> &'static str {
        match self {
            Self::ServerAuth => "serverAuth",
            Self::ClientAuth => "clientAuth",
        }
    }

    /// Returns the extended key usage that webpki demands of a certificate and its intermediates.
    pub(crate) fn usage(self) -> webpki::KeyUsage {
        match self {
            Self::ServerAuth => webpki::KeyUsage::server_auth(),
            Self::ClientAuth => webpki::KeyUsage::client_auth(),
        }
    }

    /// Returns whether the extended key usage permits this purpose. A certificate without one
    /// permits all.
    pub(crate) fn is_allowed_by(self, certificate: &X509Certificate<'_>) -> bool {
        match certificate.extended_key_usage() {
            Ok(Some(usage)) => {
                let usage = usage.value;
                let is_listed = match self {
                    Self::ServerAuth => usage.server_auth,
                    Self::ClientAuth => usage.client_auth,
                };
                usage.any || is_listed
            }
            Ok(None) => true,
            Err(_) => false,
        }
    }
}

/// Returns the last common name. If it cannot be decoded the result is empty, not the common name
/// before it.
pub(crate) fn common_name(name: &X509Name<'_>) -> String {
    name.iter_common_name()
        .last()
        .and_then(|value| value.as_str().ok())
        .unwrap_or_default()
        .to_owned()
}

/// Returns the subject alternative names and addresses.
pub(crate) fn alternative_names(certificate: &X509Certificate<'_>) -> (Vec<String>, Vec<IpAddr>) {
    let mut names = Vec::new();
    let mut addresses = Vec::new();
    let Ok(Some(found)) = certificate.subject_alternative_name() else {
        return (names, addresses);
    };
    for name in &found.value.general_names {
        match name {
            GeneralName::DNSName(name) => names.push((*name).to_owned()),
            GeneralName::IPAddress(bytes) => addresses.extend(address(bytes)),
            _ => {}
        }
    }
    (names, addresses)
}

fn address(bytes: &[u8]) -> Option<IpAddr> {
    <[u8; 4]>::try_from(bytes)
        .map(IpAddr::from)
        .or_else(|_| <[u8; 16]>::try_from(bytes).map(IpAddr::from))
        .ok()
}

/// Whether authorities must be valid now. Diagnosis ignores their dates to find further problems.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ValidityPeriod {
    Enforced,
    Ignored,
}

/// Returns how many intermediates an authority allows below it.
pub(crate) fn intermediates_max(authority: &X509Certificate<'_>) -> usize {
    let Ok(Some(constraints)) = authority.basic_constraints() else {
        return usize::MAX;
    };
    match constraints.value.path_len_constraint {
        Some(most) => usize::try_from(most).unwrap_or(usize::MAX),
        None => usize::MAX,
    }
}

/// Returns whether a certificate may sign others. Source: Go's `crypto/x509`. webpki does not check
/// the key usage.
///
/// It must be a CA, or of version 1, which cannot say so. Its key usage, if present, must include
/// `keyCertSign`. Many self-signed certificates, such as those of `--auto-tls`, are marked as a CA
/// without this key usage. Their owners must not be able to issue certificates for other
/// names.
pub(crate) fn may_sign(certificate: &X509Certificate<'_>) -> bool {
    let is_authority = certificate.is_ca() || certificate.version() == X509Version::V1;
    is_authority
        && certificate
            .key_usage()
            .is_ok_and(|found| found.is_none_or(|usage| usage.value.key_cert_sign()))
}

/// Converts seconds since 1970. Earlier dates become 1970.
pub(crate) fn unix_time(secs: i64) -> UnixTime {
    UnixTime::since_unix_epoch(Duration::from_secs(u64::try_from(secs).unwrap_or(0)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_last_common_name_counts() {
        // CN=alice as UTF8String, then CN as a BMPString, which is not UTF-8.
        let rdn = |kind: u8, value: &[u8]| {
            let inner = [&[6, 3, 0x55, 4, 3, kind, value.len() as u8][..], value].concat();
            [
                &[0x31, inner.len() as u8 + 2, 0x30, inner.len() as u8][..],
                &inner,
            ]
            .concat()
        };
        let name =
            |parts: &[Vec<u8>]| [&[0x30, parts.concat().len() as u8][..], &parts.concat()].concat();
        let read = |der: &[u8]| common_name(&X509Name::from_der(der).unwrap().1);
        assert_eq!(
            read(&name(&[rdn(0x0c, b"alice"), rdn(0x0c, b"bob")])),
            "bob"
        );
        assert_eq!(
            read(&name(&[rdn(0x0c, b"alice"), rdn(0x1e, b"\0b\0o\0b")])),
            ""
        );
        assert_eq!(read(&name(&[])), "");
    }
}
