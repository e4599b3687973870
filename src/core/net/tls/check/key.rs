//! Checks the private key.

use std::{fs, os::unix::fs::PermissionsExt, path::Path};

use super::report::Report;
use crate::tls::{
    files::{CERTIFICATE, Contents, KEY},
    identity,
    protocols::Protocols,
    settings::IdentityFiles,
    settings_error::TlsError,
};

/// Permission bit that lets all users read a file.
const READ_BY_OTHERS: u32 = 0o004;

/// Checks the key, and whether it belongs to the certificate.
pub(crate) fn check_key(report: &mut Report, cert: Option<&Path>, key: &Path, contents: &Contents) {
    let provider = Protocols::default().provider();
    let read = match cert {
        None => identity::read_key(contents, key, &provider).map(drop),
        Some(cert) => {
            let files = IdentityFiles {
                cert: cert.to_owned(),
                key: key.to_owned(),
            };
            let both =
                Contents::read(&[(files.cert.clone(), CERTIFICATE), (files.key.clone(), KEY)]);
            both.and_then(|both| identity::read(&both, &files, &provider))
                .map(drop)
        }
    };
    match read {
        Ok(()) => {}
        Err(error @ TlsError::KeyMismatch { .. }) => {
            report.error("key-mismatch", error.to_string());
        }
        Err(error @ TlsError::Certificate { .. }) => {
            report.error("unusable-certificate", error.to_string());
        }
        Err(error) => report.error("unusable-key", error.to_string()),
    }
    if fs::metadata(key).is_ok_and(|found| found.permissions().mode() & READ_BY_OTHERS != 0) {
        report.warning(
            "key-readable",
            format!(
                "the key in {} can be read by every user of this machine",
                key.display()
            ),
        );
    }
}
