//! Verifies certificate chains that webpki cannot parse, by the rules of Go's `crypto/x509`.
//!
//! webpki rejects some certificates only for their form. etcd accepts them, so existing clusters
//! use them:
//!
//! - a member's certificate with `CA:TRUE`, which `openssl req -x509 -CA` creates by default
//! - a certificate that is valid from before 1970, has critical policies, is of version 1, or has
//!   the extended key usage "any"
//! - a certificate that is itself in the bundle, with any of these properties or without its issuer
//!
//! An attacker can send certificates of any form, so these rules must be sufficient without webpki:
//!
//! 1. Each certificate of a chain is valid now and permits the purpose. It has no unknown critical
//!    extension.
//! 2. Each issuer may sign certificates, and has no more intermediates below it than it allows.
//! 3. Each certificate is signed by its issuer. The search starts at the bundle and goes down, so
//!    it uses only keys that are already verified. A certificate sent by an attacker costs one
//!    failed check. [`SIGNATURES_MAX`] ends loops and long chains.
//! 4. Chains with name constraints or policy constraints are rejected. Only webpki checks names;
//!    nothing here checks policies.

use rustls::pki_types::{CertificateDer, UnixTime};
use webpki::Error;
use x509_parser::{
    certificate::X509Certificate,
    extensions::{GeneralName, ParsedExtension, X509Extension},
    x509::X509Version,
};

use super::{
    certificate::{Purpose, ValidityPeriod, intermediates_max, may_sign, parse, unix_time},
    signature::has_signed,
    webpki_error::lacks_usage,
};

/// Limit for signature checks. A normal chain needs one for each certificate.
const SIGNATURES_MAX: usize = 40;

/// A search for a chain that ends in `leaf`.
struct Search<'c> {
    leaf: &'c X509Certificate<'c>,
    /// Certificates sent with the leaf, which may be intermediates.
    sent: &'c [X509Certificate<'c>],
    purpose: Purpose,
    now: UnixTime,
    signatures_left: usize,
}

/// Searches for a chain from the bundle to a certificate, through the intermediates sent with it.
///
/// # Errors
/// [`Error::UnknownIssuer`] if there is none, or the problem of a chain that was found.
pub(crate) fn verify_chain(
    certificate: &CertificateDer<'_>,
    sent: &[CertificateDer<'_>],
    bundle: &[CertificateDer<'_>],
    purpose: Purpose,
    now: UnixTime,
    validity_period: ValidityPeriod,
) -> Result<(), Error> {
    let leaf = parse(certificate).ok_or(Error::BadDer)?;
    let sent: Vec<_> = sent.iter().filter_map(parse).collect();
    let mut search = Search {
        leaf: &leaf,
        sent: &sent,
        purpose,
        now,
        signatures_left: SIGNATURES_MAX,
    };
    search.check(&leaf, ValidityPeriod::Enforced)?;
    if bundle.iter().any(|trusted| **trusted == **certificate) {
        return Ok(());
    }
    let mut rejection = Error::UnknownIssuer;
    for authority in bundle.iter().filter_map(parse) {
        let found = search.find_leaf_below(&authority, intermediates_max(&authority));
        match found.and_then(|()| search.check_issuer(&authority, validity_period)) {
            Ok(()) => return Ok(()),
            Err(Error::UnknownIssuer) => {}
            Err(error) => rejection = error,
        }
    }
    Err(rejection)
}

impl Search<'_> {
    /// Searches for the leaf below an issuer, with at most this number of intermediates between
    /// them.
    fn find_leaf_below(
        &mut self,
        issuer: &X509Certificate<'_>,
        intermediates: usize,
    ) -> Result<(), Error> {
        let mut rejection = match self.check_signature(issuer, self.leaf) {
            Ok(()) => return Ok(()),
            Err(error) => error,
        };
        for intermediate in self.sent {
            match self.find_through(issuer, intermediate, intermediates) {
                Ok(()) => return Ok(()),
                Err(Error::UnknownIssuer) => {}
                Err(error) => rejection = error,
            }
        }
        Err(rejection)
    }

    /// Searches for the leaf below an issuer, through this intermediate.
    fn find_through(
        &mut self,
        issuer: &X509Certificate<'_>,
        intermediate: &X509Certificate<'_>,
        intermediates: usize,
    ) -> Result<(), Error> {
        self.check_signature(issuer, intermediate)?;
        self.check_issuer(intermediate, ValidityPeriod::Enforced)?;
        // A certificate of version 1 cannot say that it is a CA, so only the bundle may contain
        // such issuers.
        if !intermediate.is_ca() {
            return Err(Error::EndEntityUsedAsCa);
        }
        let left = intermediates
            .checked_sub(1)
            .ok_or(Error::PathLenConstraintViolated)?;
        self.find_leaf_below(intermediate, left.min(intermediates_max(intermediate)))
    }

    /// Checks that a certificate names this issuer and is signed by it.
    fn check_signature(
        &mut self,
        issuer: &X509Certificate<'_>,
        certificate: &X509Certificate<'_>,
    ) -> Result<(), Error> {
        if certificate.issuer().as_raw() != issuer.subject().as_raw() {
            return Err(Error::UnknownIssuer);
        }
        self.signatures_left = self
            .signatures_left
            .checked_sub(1)
            .ok_or(Error::MaximumSignatureChecksExceeded)?;
        let algorithm = &certificate.signature_algorithm;
        let message = certificate.tbs_certificate.as_ref();
        if has_signed(
            issuer.public_key(),
            algorithm,
            &certificate.signature_value,
            message,
        ) {
            Ok(())
        } else {
            Err(Error::InvalidSignatureForPublicKey)
        }
    }

    fn check_issuer(
        &self,
        issuer: &X509Certificate<'_>,
        validity_period: ValidityPeriod,
    ) -> Result<(), Error> {
        self.check(issuer, validity_period)?;
        if may_sign(issuer) {
            Ok(())
        } else {
            Err(Error::EndEntityUsedAsCa)
        }
    }

    /// Checks what must hold for every certificate of a chain.
    fn check(
        &self,
        certificate: &X509Certificate<'_>,
        validity_period: ValidityPeriod,
    ) -> Result<(), Error> {
        if !is_well_formed(certificate) {
            return Err(Error::BadDer);
        }
        if !certificate.iter_extensions().all(is_understood) {
            return Err(Error::UnsupportedCriticalExtension);
        }
        let validity = certificate.validity();
        let time = self.now;
        let now = i64::try_from(time.as_secs()).map_err(|_| Error::BadDerTime)?;
        if validity_period == ValidityPeriod::Enforced && now < validity.not_before.timestamp() {
            return Err(Error::CertNotValidYet {
                time,
                not_before: unix_time(validity.not_before.timestamp()),
            });
        }
        if validity_period == ValidityPeriod::Enforced && now > validity.not_after.timestamp() {
            return Err(Error::CertExpired {
                time,
                not_after: unix_time(validity.not_after.timestamp()),
            });
        }
        if self.purpose.is_allowed_by(certificate) {
            Ok(())
        } else {
            Err(lacks_usage(self.purpose))
        }
    }
}

/// Returns whether Go could parse the certificate: both signature algorithms are equal, extensions
/// are unique and only in version 3, and the serial number is not negative.
fn is_well_formed(certificate: &X509Certificate<'_>) -> bool {
    let algorithms_agree = certificate.signature_algorithm == certificate.tbs_certificate.signature;
    let version_fits =
        certificate.version() == X509Version::V3 || certificate.extensions().is_empty();
    let extensions_are_unique = certificate.extensions_map().is_ok();
    // The highest bit of the first byte is the sign.
    let serial_is_valid = certificate
        .raw_serial()
        .first()
        .is_some_and(|&first| first < 0x80);
    algorithms_agree && version_fits && extensions_are_unique && serial_is_valid
}

/// Returns whether an extension restricts nothing, or only what is checked here. Unknown extensions
/// must not be critical.
fn is_understood(extension: &X509Extension<'_>) -> bool {
    match extension.parsed_extension() {
        ParsedExtension::ParseError { .. }
        | ParsedExtension::NameConstraints(_)
        | ParsedExtension::PolicyConstraints(_)
        | ParsedExtension::PolicyMappings(_) => false,
        ParsedExtension::BasicConstraints(_)
        | ParsedExtension::KeyUsage(_)
        | ParsedExtension::ExtendedKeyUsage(_)
        | ParsedExtension::CRLDistributionPoints(_) => true,
        // These restrict nothing if no policy is demanded.
        ParsedExtension::CertificatePolicies(_) | ParsedExtension::InhibitAnyPolicy(_) => true,
        ParsedExtension::SubjectAlternativeName(names) => {
            !extension.critical || names.general_names.iter().any(is_compared)
        }
        _ => !extension.critical,
    }
}

/// Returns whether Go knows names of this kind. A critical extension must have at least one of
/// them.
fn is_compared(name: &GeneralName<'_>) -> bool {
    matches!(
        name,
        GeneralName::DNSName(_)
            | GeneralName::IPAddress(_)
            | GeneralName::RFC822Name(_)
            | GeneralName::URI(_)
    )
}
