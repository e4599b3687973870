//! Converts webpki's errors into those of rustls, which chooses a TLS alert by them.

use std::sync::Arc;

use rustls::{CertificateError, Error, ExtendedKeyPurpose, OtherError};
use webpki::{KeyUsage, RequiredEkuNotFoundContext};

use super::certificate::Purpose;

/// Returns the error for an extended key usage that lacks this purpose.
pub(crate) fn lacks_usage(purpose: Purpose) -> webpki::Error {
    webpki::Error::RequiredEkuNotFoundContext(RequiredEkuNotFoundContext {
        required: purpose.usage(),
        present: Vec::new(),
    })
}

/// Converts an error. One without a counterpart in rustls is kept in [`CertificateError::Other`].
pub(crate) fn from_webpki(error: webpki::Error) -> Error {
    use webpki::Error as Webpki;
    let error = match error {
        Webpki::BadDer | Webpki::BadDerTime | Webpki::TrailingData(_) => {
            CertificateError::BadEncoding
        }
        Webpki::CertNotValidYet { time, not_before } => {
            CertificateError::NotValidYetContext { time, not_before }
        }
        Webpki::CertExpired { time, not_after } => {
            CertificateError::ExpiredContext { time, not_after }
        }
        Webpki::InvalidCertValidity => CertificateError::Expired,
        Webpki::UnknownIssuer => CertificateError::UnknownIssuer,
        Webpki::InvalidSignatureForPublicKey => CertificateError::BadSignature,
        Webpki::RequiredEkuNotFoundContext(RequiredEkuNotFoundContext { required, present }) => {
            CertificateError::InvalidPurposeContext {
                required: purpose_of(required.oid_values().collect()),
                presented: present.into_iter().map(purpose_of).collect(),
            }
        }
        other => CertificateError::Other(OtherError(Arc::new(other))),
    };
    Error::InvalidCertificate(error)
}

fn purpose_of(oid: Vec<usize>) -> ExtendedKeyPurpose {
    match &*oid {
        KeyUsage::SERVER_AUTH_REPR => ExtendedKeyPurpose::ServerAuth,
        KeyUsage::CLIENT_AUTH_REPR => ExtendedKeyPurpose::ClientAuth,
        _ => ExtendedKeyPurpose::Other(oid),
    }
}
