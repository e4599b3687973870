//! Reads TLS files and parses their PEM contents.

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
};

use rustls::pki_types::{
    CertificateDer, PrivateKeyDer,
    pem::{self, PemObject, SectionKind},
};

use super::settings_error::TlsError;
use crate::file_changes;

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
            contents.insert(path.clone(), read.map_err(failed)?);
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

    /// Returns the certificates in a file, in their order.
    ///
    /// # Errors
    /// If there is none, or the PEM data is damaged.
    pub(crate) fn certificates(
        &self,
        path: &Path,
        FileUse(what): FileUse,
    ) -> Result<Vec<CertificateDer<'static>>, TlsError> {
        let found = CertificateDer::pem_slice_iter(self.of(path)).collect::<Result<Vec<_>, _>>();
        let found = found.map_err(|error| damaged(path, &error))?;
        if found.is_empty() {
            let what = if what == AUTHORITIES.0 {
                "certificate of an authority"
            } else {
                "certificate"
            };
            return Err(self.missing_content(what, path));
        }
        Ok(found)
    }

    /// Returns the private key in a file.
    ///
    /// # Errors
    /// If there is none, or it is encrypted or damaged.
    pub(crate) fn key(&self, path: &Path) -> Result<PrivateKeyDer<'static>, TlsError> {
        let bytes = self.of(path);
        if let Some(key) = key_with_any_label(bytes) {
            return Ok(key);
        }
        match PrivateKeyDer::from_pem_slice(bytes) {
            Ok(key) => Ok(key),
            Err(_) if is_encrypted(bytes) => Err(TlsError::EncryptedKey {
                path: path.to_owned(),
            }),
            Err(pem::Error::NoItemsFound) => Err(self.missing_content("private key", path)),
            Err(error) => Err(damaged(path, &error)),
        }
    }

    /// Returns the revocation lists in a file as DER. The file may be in PEM or DER form.
    ///
    /// # Errors
    /// If there is none, or the PEM data is damaged.
    pub(crate) fn revocation_lists(&self, path: &Path) -> Result<Vec<Vec<u8>>, TlsError> {
        let bytes = self.of(path);
        let mut lists = Vec::new();
        for section in <(SectionKind, Vec<u8>)>::pem_slice_iter(bytes) {
            let (kind, der) = section.map_err(|error| damaged(path, &error))?;
            if kind == SectionKind::Crl {
                lists.push(der);
            }
        }
        if lists.is_empty() && bytes.first() == Some(&DER_SEQUENCE) {
            lists.push(bytes.to_vec());
        }
        if lists.is_empty() {
            return Err(self.missing_content("revocation list", path));
        }
        Ok(lists)
    }

    /// Creates the error for missing contents. It says what the file contains instead, because
    /// files are easily mixed up.
    fn missing_content(&self, what: &'static str, path: &Path) -> TlsError {
        let bytes = self.of(path);
        let instead = if bytes.is_empty() {
            "; it is empty"
        } else if bytes.first() == Some(&DER_SEQUENCE) {
            "; it seems to be in DER form, which openssl can turn into PEM"
        } else {
            match <(SectionKind, Vec<u8>)>::pem_slice_iter(bytes).next() {
                Some(Ok((SectionKind::Certificate, _))) => "; it holds a certificate",
                Some(Ok((
                    SectionKind::RsaPrivateKey
                    | SectionKind::PrivateKey
                    | SectionKind::EcPrivateKey,
                    _,
                ))) => "; it holds a private key",
                Some(Ok((SectionKind::PublicKey, _))) => "; it holds a public key",
                Some(Ok((SectionKind::Crl, _))) => "; it holds a revocation list",
                Some(Ok((SectionKind::Csr, _))) => "; it holds a certificate signing request",
                _ => "",
            }
        };
        TlsError::Nothing {
            what,
            path: path.to_owned(),
            instead,
        }
    }
}

/// Reads the first key as Go does: its label need only end in `PRIVATE KEY`, and its content tells
/// the format.
fn key_with_any_label(file: &[u8]) -> Option<PrivateKeyDer<'static>> {
    let mut sections = pem_sections(file)?.into_iter();
    let (_, key) = sections.find(|(label, _)| label.ends_with("PRIVATE KEY"))?;
    key.try_into().ok().filter(|_| !is_encrypted(file))
}

/// Returns the label and the content of each section of a PEM file, or `None` if one is damaged.
///
/// As in Go's `encoding/pem`, a line with a colon is a header, and an empty line means nothing.
pub fn pem_sections(file: &[u8]) -> Option<Vec<(String, Vec<u8>)>> {
    // The parser would take all lines before an empty one for headers.
    let lines = file.split_inclusive(|byte| *byte == b'\n');
    let content: Vec<_> = lines
        .filter(|line| !line.trim_ascii().is_empty() && !line.contains(&b':'))
        .collect();
    let sections = ::pem::parse_many(content.concat()).ok()?.into_iter();
    let parts = |section: ::pem::Pem| (section.tag().to_owned(), section.into_contents());
    Some(sections.map(parts).collect())
}

/// Detects encrypted PKCS #8 keys and OpenSSL's older format.
fn is_encrypted(key: &[u8]) -> bool {
    let text = String::from_utf8_lossy(key);
    text.contains("BEGIN ENCRYPTED PRIVATE KEY") || text.contains("Proc-Type: 4,ENCRYPTED")
}

fn damaged(path: &Path, error: &pem::Error) -> TlsError {
    let reason = match error {
        pem::Error::MissingSectionEnd { end_marker } => {
            format!(
                "it ends before the line -----END {}-----",
                String::from_utf8_lossy(end_marker)
            )
        }
        pem::Error::IllegalSectionStart { line } => {
            format!(
                "the line {:?} is not a valid BEGIN line",
                String::from_utf8_lossy(line)
            )
        }
        pem::Error::Base64Decode(_) => "the text between BEGIN and END is not Base64".to_owned(),
        other => other.to_string(),
    };
    TlsError::Damaged {
        path: path.to_owned(),
        reason,
    }
}
