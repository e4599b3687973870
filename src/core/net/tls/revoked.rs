//! Certificate revocation lists (CRLs).
//!
//! A list applies to the certificates of its issuer. The issuer must be in the bundle of
//! authorities, and its signature is verified when the list is read. The certificate and the
//! intermediates sent with it are checked.
//!
//! An outdated list still applies, as in etcd: otherwise a list that was not renewed would lock out
//! all clients. Metrics and the log report its date.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::Path,
};

use aws_lc_rs::{
    digest::{Context, SHA256},
    signature::{RSA_PKCS1_1024_8192_SHA1_FOR_LEGACY_USE_ONLY, UnparsedPublicKey},
};
use rustls::pki_types::CertificateDer;
use x509_parser::{
    certificate::X509Certificate,
    oid_registry::{OID_PKCS1_SHA1WITHRSA, OID_SHA1_WITH_RSA},
    prelude::FromDer,
    revocation_list::CertificateRevocationList,
};

use super::{certificate::parse, files::Contents, settings_error::TlsError, signature::has_signed};

/// Revoked serial numbers by issuer, both in DER.
#[derive(Debug, Default)]
pub(crate) struct Revoked {
    by_issuer: BTreeMap<Vec<u8>, BTreeSet<Vec<u8>>>,
    /// When the first of the lists is due for an update, in seconds since 1970.
    pub next_update: Option<i64>,
    /// When that list was issued.
    pub this_update: i64,
}

impl Revoked {
    /// Reads the lists in `path`. Their issuers must be among `authorities`, which come from the
    /// file `ca`.
    ///
    /// # Errors
    /// If a list cannot be read, or was not issued by one of the authorities.
    pub(crate) fn read(
        contents: &Contents,
        path: &Path,
        ca: &Path,
        authorities: &[CertificateDer<'static>],
    ) -> Result<Self, TlsError> {
        let mut revoked = Self::default();
        Self::lists(contents, path, |list| {
            revoked.add(list, path, ca, authorities)
        })?;
        Ok(revoked)
    }

    /// Calls `take` with each list in `path`, without verifying its issuer.
    pub(crate) fn lists(
        contents: &Contents,
        path: &Path,
        mut take: impl FnMut(&CertificateRevocationList<'_>) -> Result<(), TlsError>,
    ) -> Result<(), TlsError> {
        for der in contents.revocation_lists(path)? {
            let damaged = |reason| TlsError::Damaged {
                path: path.to_owned(),
                reason,
            };
            // A file in DER form may hold several lists in a row.
            let mut rest = &der[..];
            loop {
                let list;
                (rest, list) = CertificateRevocationList::from_der(rest)
                    .map_err(|_| damaged("its content is not a revocation list".to_owned()))?;
                take(&list)?;
                while let [0 | b'\t' | b'\n' | b'\r' | b' ', after_padding @ ..] = rest {
                    rest = after_padding;
                }
                if rest.is_empty() {
                    break;
                }
            }
        }
        Ok(())
    }

    /// Verifies a list's signature, and adds its serial numbers.
    fn add(
        &mut self,
        list: &CertificateRevocationList<'_>,
        path: &Path,
        ca: &Path,
        authorities: &[CertificateDer<'static>],
    ) -> Result<(), TlsError> {
        let parsed: Vec<_> = authorities.iter().filter_map(parse).collect();
        let named: Vec<_> = parsed
            .iter()
            .filter(|authority| authority.subject() == list.issuer())
            .collect();
        let path = path.to_owned();
        let ca = ca.to_owned();
        let issuer = list.issuer().to_string();
        if named.is_empty() {
            return Err(TlsError::ForeignRevocationList { path, issuer, ca });
        }
        if !named.iter().any(|authority| is_signed_by(list, authority)) {
            return Err(TlsError::ForgedRevocationList { path, issuer, ca });
        }
        let serials = list
            .iter_revoked_certificates()
            .map(|revoked| revoked.raw_serial().to_vec());
        self.by_issuer
            .entry(list.issuer().as_raw().to_vec())
            .or_default()
            .extend(serials);
        let next = list.next_update().map(|time| time.timestamp());
        if next.is_some_and(|next| self.next_update.is_none_or(|known| next < known)) {
            self.next_update = next;
            self.this_update = list.last_update().timestamp();
        }
        Ok(())
    }

    /// Returns the [`list_digest`] of each issuer.
    pub(crate) fn digests(&self) -> impl Iterator<Item = String> {
        self.by_issuer
            .values()
            .map(|serials| list_digest(serials.iter()))
    }

    /// Returns the serial number of the first revoked certificate, in hexadecimal.
    pub(crate) fn find_revoked<'c>(
        &self,
        certificates: impl Iterator<Item = &'c CertificateDer<'c>>,
    ) -> Option<String> {
        if self.by_issuer.is_empty() {
            return None;
        }
        certificates.filter_map(parse).find_map(|certificate| {
            let serials = self.by_issuer.get(certificate.issuer().as_raw())?;
            serials
                .contains(certificate.raw_serial())
                .then(|| certificate.raw_serial_as_string())
        })
    }
}

/// Returns a short name for these sorted serial numbers. It stays when a list is signed again.
pub(super) fn list_digest<'s>(serials: impl Iterator<Item = &'s Vec<u8>>) -> String {
    let mut digest = Context::new(&SHA256);
    for serial in serials {
        digest.update(&(serial.len() as u64).to_be_bytes());
        digest.update(serial);
    }
    let digest = digest.finish();
    let head = digest.as_ref().first_chunk().expect("SHA-256 has 32 bytes");
    format!("{:016x}", u64::from_be_bytes(*head))
}

/// Returns whether an authority has signed a list.
///
/// SHA-1 is accepted here, unlike in certificates: old authorities still use it, and the list is
/// not sent by a client but configured.
fn is_signed_by(list: &CertificateRevocationList<'_>, authority: &X509Certificate<'_>) -> bool {
    let key = authority.public_key();
    let algorithm = &list.signature_algorithm;
    let message = list.tbs_cert_list.as_ref();
    if [OID_PKCS1_SHA1WITHRSA, OID_SHA1_WITH_RSA].contains(&algorithm.algorithm) {
        let key = UnparsedPublicKey::new(
            &RSA_PKCS1_1024_8192_SHA1_FOR_LEGACY_USE_ONLY,
            &key.subject_public_key.data,
        );
        return key.verify(message, &list.signature_value.data).is_ok();
    }
    has_signed(key, algorithm, &list.signature_value, message)
}
