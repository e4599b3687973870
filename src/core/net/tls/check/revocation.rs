//! Checks the revocation lists.

use std::path::Path;

use super::{
    input::{Bundle, Chain},
    report::Report,
    request::CheckRequest,
};
use crate::tls::{expiry::Expiry, files::Contents, revoked::Revoked, settings_error::TlsError};

/// Verifies the revocation lists, and checks that they do not revoke the chain.
pub(crate) fn check_revoked(
    report: &mut Report,
    path: &Path,
    contents: &Contents,
    bundle: &Bundle,
    chain: Option<&Chain>,
) {
    match Revoked::read(contents, path, &bundle.path, &bundle.trust.certificates) {
        Ok(revoked) => {
            report.expiries.extend(Expiry::of_revoked(path, &revoked));
            if let Some(chain) = chain
                && let Some(serial) = revoked.find_revoked(chain.certificates.iter())
            {
                report.error(
                    "revoked",
                    format!(
                        "{} revokes the certificate with serial number {serial}",
                        path.display()
                    ),
                );
            }
        }
        Err(error @ TlsError::ForeignRevocationList { .. }) => {
            report.error("revocation-list-foreign", error.to_string());
        }
        Err(error @ TlsError::ForgedRevocationList { .. }) => {
            report.error("revocation-list-forged", error.to_string());
        }
        Err(error) => report.error("revocation-list", error.to_string()),
    }
}

/// Checks the form of lists whose signatures cannot be verified.
pub(crate) fn check_list_without_bundle(
    report: &mut Report,
    request: &CheckRequest,
    path: &Path,
    contents: &Contents,
) {
    if let Err(error) = Revoked::lists(contents, path, |_| Ok(())) {
        report.error("revocation-list", error.to_string());
        return;
    }
    // If a bundle was given but cannot be used, that is already reported.
    if request.ca.is_none() {
        let text = format!(
            "{} can't be verified without a CA bundle: give --ca too",
            path.display()
        );
        report.error("revocation-list-alone", text);
    }
}
