//! Error texts for failed handshakes. They follow Go's library, because operators' alerts match its
//! texts.

use std::io;

use rustls::{AlertDescription, CertificateError, Error};

/// The end of the error text if the server offers only other protocols than HTTP/2.
pub const NO_HTTP_2: &str = "remote error: tls: no application protocol; a proxy that ends TLS \
                             must offer h2 in ALPN, or forward TCP";

/// Why a certificate with a valid chain is rejected.
#[derive(Clone, Debug, thiserror::Error, PartialEq, Eq)]
pub(crate) enum RuleViolation {
    #[error("its common name {found:?} is not among the allowed ones, {}", .allowed.join(", "))]
    CommonName { found: String, allowed: Vec<String> },
    #[error(
        "it is valid for {}, and not for any of the allowed names, {}",
        names(.found),
        .allowed.join(", ")
    )]
    HostName {
        found: Vec<String>,
        allowed: Vec<String>,
    },
    #[error("certificate serial {serial} revoked")]
    Revoked { serial: String },
}

/// Returns the error text for a failed handshake.
pub(crate) fn explain(error: &io::Error) -> String {
    match error
        .get_ref()
        .and_then(|inner| inner.downcast_ref::<Error>())
    {
        Some(error) => explain_tls(error),
        None if error.kind() == io::ErrorKind::UnexpectedEof => "EOF".to_owned(),
        None => error.to_string(),
    }
}

/// A failed connection with its error text.
#[derive(Debug, thiserror::Error)]
#[error("{text}")]
struct Explained {
    text: String,
    /// One side rejected the other or its certificate, so trying again does not help.
    is_rejection: bool,
}

/// Describes a failed handshake of a client.
pub(crate) fn handshake_failed(error: &io::Error) -> io::Error {
    let text = format!("authentication handshake failed: {}", explain(error));
    io::Error::new(
        error.kind(),
        Explained {
            text,
            is_rejection: is_tls_error(error),
        },
    )
}

/// Describes a failure after the handshake. In TLS 1.3 the server verifies the client's certificate
/// only then.
pub(crate) fn with_explanation(error: io::Error) -> io::Error {
    let is_rejection = is_tls_error(&error);
    if is_rejection || error.kind() == io::ErrorKind::UnexpectedEof {
        io::Error::new(
            error.kind(),
            Explained {
                text: explain(&error),
                is_rejection,
            },
        )
    } else {
        error
    }
}

fn is_tls_error(error: &io::Error) -> bool {
    error.get_ref().is_some_and(|inner| inner.is::<Error>())
}

/// Returns whether TLS rejected the connection. Checks all causes of the error.
pub fn is_rejection(error: &(dyn std::error::Error + 'static)) -> bool {
    let causes = std::iter::successors(Some(error), |error| error.source());
    let mut inner = causes.filter_map(|cause| {
        cause
            .downcast_ref::<io::Error>()?
            .get_ref()?
            .downcast_ref::<Explained>()
    });
    inner.any(|explained| explained.is_rejection)
}

fn explain_tls(error: &Error) -> String {
    match error {
        Error::AlertReceived(AlertDescription::NoApplicationProtocol) => NO_HTTP_2.to_owned(),
        Error::AlertReceived(alert) => format!("remote error: tls: {}", alert_text(*alert)),
        Error::NoCertificatesPresented => "tls: client didn't provide a certificate".to_owned(),
        Error::InvalidCertificate(CertificateError::Other(other))
            if other.0.is::<RuleViolation>() =>
        {
            format!("tls: client certificate authentication failed: {other}")
        }
        Error::InvalidCertificate(error) => format!(
            "tls: failed to verify certificate: x509: {}",
            certificate_text(error)
        ),
        Error::InvalidMessage(_) => {
            "tls: first record does not look like a TLS handshake".to_owned()
        }
        Error::PeerIncompatible(reason) => {
            format!("tls: client offered no supported parameters: {reason:?}")
        }
        other => format!("tls: {other}"),
    }
}

/// Describes a certificate error that occurred outside a handshake.
pub(crate) fn error_text(error: &Error) -> String {
    match error {
        Error::InvalidCertificate(error) => certificate_text(error),
        other => other.to_string(),
    }
}

/// Describes why a certificate is rejected.
pub(crate) fn certificate_text(error: &CertificateError) -> String {
    match error {
        CertificateError::UnknownIssuer => "certificate signed by unknown authority".to_owned(),
        CertificateError::BadSignature => {
            "certificate signed by unknown authority: a trusted CA has the same name, but \
             another key"
                .to_owned()
        }
        CertificateError::Expired
        | CertificateError::ExpiredContext { .. }
        | CertificateError::NotValidYet
        | CertificateError::NotValidYetContext { .. } => {
            format!("certificate has expired or is not yet valid: {error}")
        }
        CertificateError::InvalidPurpose | CertificateError::InvalidPurposeContext { .. } => {
            format!("certificate specifies an incompatible key usage: {error}")
        }
        CertificateError::Other(other) => match other.0.downcast_ref::<webpki::Error>() {
            Some(error) => webpki_text(error),
            None => other.to_string(),
        },
        CertificateError::BadEncoding => "malformed certificate".to_owned(),
        CertificateError::NotValidForNameContext {
            expected,
            presented,
        } => {
            format!(
                "certificate is valid for {}, not {}",
                names(presented),
                expected.to_str()
            )
        }
        CertificateError::UnsupportedSignatureAlgorithmContext { .. }
        | CertificateError::UnsupportedSignatureAlgorithmForPublicKeyContext { .. } => {
            UNIMPLEMENTED.to_owned()
        }
        other => other.to_string(),
    }
}

/// The text for an unsupported signature algorithm. That of rustls is a long list of object
/// identifiers.
const UNIMPLEMENTED: &str = "cannot verify signature: algorithm unimplemented or insecure \
     (such as SHA-1), or not for this kind of key";

/// Describes errors that rustls has no type for. Most concern certificates that were made by hand.
fn webpki_text(error: &webpki::Error) -> String {
    use webpki::Error as Webpki;
    match error {
        Webpki::EndEntityUsedAsCa => {
            "invalid signature: parent certificate cannot sign this kind of certificate".to_owned()
        }
        Webpki::PathLenConstraintViolated => {
            "too many intermediates for path length constraint".to_owned()
        }
        Webpki::NameConstraintViolation => {
            "a root or intermediate certificate is not authorized to sign for the names in \
             this one"
                .to_owned()
        }
        Webpki::UnsupportedCriticalExtension => "unhandled critical extension".to_owned(),
        Webpki::UnsupportedSignatureAlgorithmContext(_)
        | Webpki::UnsupportedSignatureAlgorithmForPublicKeyContext(_) => UNIMPLEMENTED.to_owned(),
        other => other.to_string(),
    }
}

fn alert_text(alert: AlertDescription) -> String {
    match alert {
        AlertDescription::BadCertificate => "bad certificate".to_owned(),
        AlertDescription::UnknownCA => "unknown certificate authority".to_owned(),
        AlertDescription::CertificateUnknown => "unknown certificate".to_owned(),
        AlertDescription::CertificateExpired => "expired certificate".to_owned(),
        AlertDescription::CertificateRevoked => "revoked certificate".to_owned(),
        AlertDescription::CertificateRequired => "certificate required".to_owned(),
        AlertDescription::UnsupportedCertificate => "unsupported certificate".to_owned(),
        AlertDescription::HandshakeFailure => "handshake failure".to_owned(),
        AlertDescription::ProtocolVersion => "protocol version not supported".to_owned(),
        AlertDescription::NoApplicationProtocol => "no application protocol".to_owned(),
        AlertDescription::AccessDenied => "access denied".to_owned(),
        AlertDescription::DecryptError => "error decrypting message".to_owned(),
        other => format!("{other:?}"),
    }
}

/// Formats the names in a certificate for an error text.
fn names(found: &[String]) -> String {
    if found.is_empty() {
        "no name".to_owned()
    } else {
        found.join(", ")
    }
}

#[cfg(test)]
mod tests {
    use super::{super::webpki_error::from_webpki, *};

    fn text(error: Error) -> String {
        explain(&io::Error::new(io::ErrorKind::InvalidData, error))
    }

    #[test]
    fn only_tls_errors_after_the_handshake_are_explained() {
        let late = with_explanation(io::Error::new(
            io::ErrorKind::InvalidData,
            Error::AlertReceived(AlertDescription::CertificateRequired),
        ));
        assert_eq!(
            (late.kind(), &*late.to_string()),
            (
                io::ErrorKind::InvalidData,
                "remote error: tls: certificate required"
            )
        );
        assert_eq!(
            with_explanation(io::Error::from_raw_os_error(104)).raw_os_error(),
            Some(104)
        );
    }

    #[test]
    fn error_texts_are_those_of_go() {
        assert_eq!(
            text(Error::AlertReceived(AlertDescription::BadCertificate)),
            "remote error: tls: bad certificate"
        );
        assert_eq!(
            text(Error::NoCertificatesPresented),
            "tls: client didn't provide a certificate"
        );
        let unknown = text(Error::InvalidCertificate(CertificateError::UnknownIssuer));
        assert_eq!(
            unknown,
            "tls: failed to verify certificate: x509: certificate signed by unknown authority"
        );
        let barred = text(from_webpki(webpki::Error::EndEntityUsedAsCa));
        assert!(
            barred.ends_with(
                "x509: invalid signature: parent certificate cannot sign this kind of certificate"
            ),
            "{barred}"
        );
        for error in [
            webpki::Error::PathLenConstraintViolated,
            webpki::Error::UnsupportedCriticalExtension,
        ] {
            let text = text(from_webpki(error));
            assert!(
                !text.contains("Constraint")
                    && !text.contains("Critical")
                    && !text.contains("Other"),
                "{text}"
            );
        }
        assert_eq!(
            explain(&io::Error::from(io::ErrorKind::UnexpectedEof)),
            "EOF"
        );
    }
}
