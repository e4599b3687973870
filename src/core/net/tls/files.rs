//! Reads TLS files and parses their PEM contents.

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
};

use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use x509_parser::parse_x509_certificate;

use super::{
    pem::{PemSection, is_comment, pem_sections},
    settings_error::TlsError,
};
use crate::{file_changes, text};

/// First byte of a DER file.
const DER_SEQUENCE: u8 = 0x30;

/// Purpose of a file, for error texts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct FileUse(pub &'static str);

pub(crate) const CERTIFICATE: FileUse = FileUse("the certificate");
pub(crate) const KEY: FileUse = FileUse("the key");
pub(crate) const AUTHORITIES: FileUse = FileUse("the authorities");
pub(crate) const REVOCATIONS: FileUse = FileUse("the revocation list");

/// Contents of a set of files, all read at nearly the same time.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Contents(BTreeMap<PathBuf, Vec<u8>>);

impl Contents {
    /// Reads all files.
    ///
    /// # Errors
    /// The first file that cannot be read, with its purpose.
    pub(crate) fn read(files: &[(PathBuf, FileUse)]) -> Result<Self, TlsError> {
        let mut contents = BTreeMap::new();
        for (path, FileUse(what)) in files {
            let read = file_changes::read(path);
            let failed = |error: std::io::Error| TlsError::Read {
                what,
                path: path.clone(),
                reason: error.to_string(),
            };
            contents.insert(path.clone(), text::decode(&read.map_err(failed)?));
        }
        Ok(Self(contents))
    }

    /// Returns the contents of one file with these bytes.
    #[cfg(test)]
    pub(crate) fn of_file(path: &Path, bytes: &[u8]) -> Self {
        Self([(path.to_owned(), bytes.to_vec())].into())
    }

    fn of(&self, path: &Path) -> &[u8] {
        self.0.get(path).map_or(&[], Vec::as_slice)
    }

    /// Returns the sections of a file that are not damaged. etcd skips the others too.
    fn sections(&self, path: &Path) -> impl Iterator<Item = PemSection> {
        pem_sections(self.of(path)).into_iter().flatten()
    }

    /// Checks that no section of a file is damaged.
    ///
    /// # Errors
    /// [`TlsError::Damaged`] for the first such section.
    pub(crate) fn check_sections(&self, path: &Path) -> Result<(), TlsError> {
        let mut sections = pem_sections(self.of(path)).into_iter();
        match sections.find_map(Result::err) {
            Some(reason) => Err(TlsError::Damaged {
                path: path.to_owned(),
                reason: reason.to_owned(),
            }),
            None => Ok(()),
        }
    }

    /// Returns the certificates in a file, in their order. Damaged sections are skipped.
    ///
    /// # Errors
    /// If there is none.
    pub(crate) fn certificates(
        &self,
        path: &Path,
        file_use: FileUse,
    ) -> Result<Vec<CertificateDer<'static>>, TlsError> {
        let is_bundle = file_use == AUTHORITIES;
        // etcd ignores the labels in a bundle (3.7, `client/pkg/tlsutil/tlsutil.go`).
        let is_wanted = |section: &PemSection| {
            section.label == "CERTIFICATE" || (is_bundle && is_certificate(&section.der))
        };
        let sections = self.sections(path).filter(is_wanted);
        let found: Vec<_> = sections.map(|section| section.der.into()).collect();
        if found.is_empty() {
            let what = if is_bundle {
                "certificate of an authority"
            } else {
                "certificate"
            };
            return Err(self.missing_content(what, path));
        }
        Ok(found)
    }

    /// Returns the first private key in a file. As in Go, its label need only end in
    /// `PRIVATE KEY`, and its content tells the format.
    ///
    /// # Errors
    /// If there is none, or it is encrypted or damaged.
    pub(crate) fn key(&self, path: &Path) -> Result<PrivateKeyDer<'static>, TlsError> {
        let mut sections = self.sections(path);
        let Some(section) = sections.find(|section| section.label.ends_with("PRIVATE KEY")) else {
            return Err(self.missing_content("private key", path));
        };
        let key = PrivateKeyDer::try_from(section.der);
        let has_cipher_header =
            String::from_utf8_lossy(self.of(path)).contains("Proc-Type: 4,ENCRYPTED");
        if section.label == "ENCRYPTED PRIVATE KEY" || (key.is_err() && has_cipher_header) {
            return Err(TlsError::EncryptedKey {
                path: path.to_owned(),
            });
        }
        if section.label == "OPENSSH PRIVATE KEY" {
            return Err(TlsError::Key {
                path: path.to_owned(),
                reason: "it has the format of OpenSSH".to_owned(),
            });
        }
        key.map_err(|_| TlsError::Damaged {
            path: path.to_owned(),
            reason: "its key has none of the formats PKCS #8, PKCS #1 and SEC 1".to_owned(),
        })
    }

    /// Returns the revocation lists in a file as DER. The file may be in PEM or DER form.
    ///
    /// # Errors
    /// If there is none, or a section is damaged: it may be the one that revokes a certificate.
    pub(crate) fn revocation_lists(&self, path: &Path) -> Result<Vec<Vec<u8>>, TlsError> {
        self.check_sections(path)?;
        let sections = self.sections(path).filter(|it| it.label == "X509 CRL");
        let lists: Vec<_> = sections.map(|section| section.der).collect();
        let bytes = self.of(path);
        if lists.is_empty() && bytes.first() == Some(&DER_SEQUENCE) {
            return Ok(vec![bytes.to_vec()]);
        }
        if lists.is_empty() {
            return Err(self.missing_content("revocation list", path));
        }
        // Each list in PEM has this text twice, and each list in DER has such bytes.
        let text = String::from_utf8_lossy(bytes);
        let lines = text.lines().filter(|line| !is_comment(line));
        let frames = lines.flat_map(|line| line.matches("CRL-----")).count();
        if frames != 2 * lists.len() || bytes.iter().any(|byte| *byte < b'\t') {
            return Err(TlsError::Damaged {
                path: path.to_owned(),
                reason: "it also has a list that is no section X509 CRL; convert or remove it"
                    .to_owned(),
            });
        }
        Ok(lists)
    }

    /// Creates the error for missing contents. It names a damaged section, or says what the file
    /// contains instead, because files are easily mixed up.
    fn missing_content(&self, what: &'static str, path: &Path) -> TlsError {
        if let Err(damaged) = self.check_sections(path) {
            return damaged;
        }
        let bytes = self.of(path);
        let first_label = self.sections(path).next().map(|section| section.label);
        let instead = match first_label.as_deref() {
            None if bytes.is_empty() => "; it is empty",
            None if bytes[0] == DER_SEQUENCE => {
                "; it seems to be in DER form, which openssl can turn into PEM"
            }
            Some("CERTIFICATE") => "; it holds a certificate",
            Some("PUBLIC KEY") => "; it holds a public key",
            Some("X509 CRL") => "; it holds a revocation list",
            Some("CERTIFICATE REQUEST") => "; it holds a certificate signing request",
            Some(label) if label.ends_with("PRIVATE KEY") => "; it holds a private key",
            _ => "",
        };
        TlsError::Nothing {
            what,
            path: path.to_owned(),
            instead,
        }
    }
}

/// Returns whether the bytes are a certificate, with nothing behind it.
fn is_certificate(der: &[u8]) -> bool {
    parse_x509_certificate(der).is_ok_and(|(rest, _)| rest.is_empty())
}
