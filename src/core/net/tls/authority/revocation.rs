//! The revocation list of an authority.
//!
//! It is written in DER, the only form that etcd 3.6 and later read. It is valid for as long as the
//! authority, so it needs no renewal.
//!
//! The folder has a second copy. So the next list keeps all entries, even if the first copy was
//! moved to a member, deleted, or replaced by an older one.

use std::{
    collections::BTreeMap,
    fs, io,
    path::{Path, PathBuf},
};

use rcgen::{CertificateRevocationListParams, KeyIdMethod, RevokedCertParams, SerialNumber};
use time::OffsetDateTime;
use x509_parser::parse_x509_crl;

use super::{Authority, AuthorityError, BACKDATED, Issued, Result, at, files, now};
use crate::tls::revoked::list_digest;

/// The name of the list in the folder of its authority.
pub const REVOCATION_LIST: &str = "revoked.crl";
/// The name of its second copy.
const SECOND_COPY: &str = "ca.revoked";

/// When each serial number was revoked.
pub(super) type Revocations = BTreeMap<Vec<u8>, OffsetDateTime>;

impl Authority {
    /// Adds certificates to the revocation list, which is created if there is none. Returns its path.
    ///
    /// # Errors
    /// [`AuthorityError::ForeignList`] if the existing list is damaged or not of this authority,
    /// [`AuthorityError::File`] if it cannot be replaced, and [`AuthorityError::Making`] if signing
    /// fails. The old list stays in each case.
    pub fn revoke(&self, certificates: &[Issued]) -> Result<PathBuf> {
        // Two commands at a time would each lose the other's entries.
        let key = files(&self.dir, "ca").key;
        let lock = fs::File::open(&key).map_err(at(&key))?;
        lock.lock().map_err(at(&key))?;

        let mut revocations = self.revocations()?;
        for certificate in certificates {
            revocations
                .entry(certificate.serial.clone())
                .or_insert_with(now);
        }
        let entries = revocations.iter().map(|(serial, time)| RevokedCertParams {
            serial_number: SerialNumber::from_slice(serial),
            revocation_time: *time,
            reason_code: None,
            invalidity_date: None,
        });
        let list = CertificateRevocationListParams {
            this_update: now() - BACKDATED,
            next_update: self.not_after,
            // The number must grow with each change, and no entry is ever removed.
            crl_number: SerialNumber::from(revocations.len() as u64 + 1),
            issuing_distribution_point: None,
            revoked_certs: entries.collect(),
            key_identifier_method: KeyIdMethod::Sha256,
        };
        let signed = list.signed_by(&self.issuer)?;
        for name in [SECOND_COPY, REVOCATION_LIST] {
            let path = self.dir.join(name);
            replace(&path, signed.der()).map_err(at(&path))?;
        }
        Ok(self.dir.join(REVOCATION_LIST))
    }

    /// Whether its folder has a revocation list, or the second copy of one.
    pub fn has_list(&self) -> bool {
        let exists = |name| self.dir.join(name).exists();
        exists(REVOCATION_LIST) || exists(SECOND_COPY)
    }

    /// Returns the digest by which a member reports that it uses the present revocation list.
    ///
    /// # Errors
    /// If the list cannot be read, or is not of this authority.
    pub fn list_digest(&self) -> Result<String> {
        Ok(list_digest(self.revocations()?.keys()))
    }

    /// Returns the entries of both copies of the list.
    pub(super) fn revocations(&self) -> Result<Revocations> {
        let mut revocations = self.read_list(REVOCATION_LIST)?;
        revocations.extend(self.read_list(SECOND_COPY)?);
        Ok(revocations)
    }

    /// Reads a copy of the list. A missing one has no entries.
    fn read_list(&self, name: &str) -> Result<Revocations> {
        let path = self.dir.join(name);
        let bytes = match fs::read(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Revocations::new()),
            read => read.map_err(at(&path))?,
        };
        let foreign = || AuthorityError::ForeignList(path.clone());
        let (_, list) = parse_x509_crl(&bytes).map_err(|_| foreign())?;
        let issuer = list
            .issuer()
            .iter_common_name()
            .find_map(|name| name.as_str().ok());
        if issuer != Some(&self.name()) {
            return Err(foreign());
        }
        let entries = list.iter_revoked_certificates().map(|entry| {
            (
                entry.raw_serial().to_vec(),
                entry.revocation_date.to_datetime(),
            )
        });
        Ok(entries.collect())
    }
}

/// Replaces a file atomically, because a server may be reading it. A link to the file stays.
fn replace(path: &Path, bytes: &[u8]) -> io::Result<()> {
    let path = &if path.is_symlink() {
        path.canonicalize()?
    } else {
        path.to_owned()
    };
    let new = path.with_extension("new");
    fs::write(&new, bytes)?;
    fs::File::open(&new)?.sync_all()?;
    fs::rename(&new, path)?;
    fs::File::open(path.with_file_name("."))?.sync_all()
}
