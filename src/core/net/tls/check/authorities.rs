//! Checks the bundle of authorities, and that the certificate leads to one of them.

use std::path::Path;

use rustls::{CertificateError, Error, pki_types::CertificateDer};
use x509_parser::certificate::X509Certificate;

use super::{
    input::{Bundle, Chain},
    report::Report,
    request::CheckRequest,
};
use crate::tls::{
    certificate::{Purpose, ValidityPeriod, may_sign, parse, unix_time},
    handshake_error::certificate_text,
    protocols::Protocols,
    trust::Trust,
};

/// Warns of certificates in the bundle that may not sign others.
pub(crate) fn check_authorities(report: &mut Report, ca: &Path, trust: &Trust) {
    for parsed in trust.certificates.iter().filter_map(parse) {
        if let Some(why) = reason_not_to_sign(&parsed) {
            let text = format!(
                "\"{}\" in {} cannot sign other certificates: {why}",
                parsed.subject(),
                ca.display()
            );
            report.warning("not-an-authority", text);
        }
    }
}

/// Verifies the chain as a handshake does. Reports only problems that the other checks do not find.
pub(crate) fn check_chain(
    report: &mut Report,
    request: &CheckRequest,
    chain: &Chain,
    bundle: &Bundle,
    now: i64,
) -> Result<(), Error> {
    let provider = Protocols::default().provider();
    let algorithms = provider.signature_verification_algorithms.all;
    let leaf = &chain.certificates[0];
    let above = &chain.certificates[1..];
    for purpose in request.purposes() {
        let verify_chain = |at, validity_period| {
            bundle.trust.verify_chain(
                leaf,
                above,
                purpose,
                unix_time(at),
                validity_period,
                algorithms,
            )
        };
        let Err(error) = verify_chain(now, ValidityPeriod::Enforced) else {
            continue;
        };
        // Dates are checked elsewhere. Here they would hide other problems.
        let at = time_when_all_are_valid(&chain.certificates, now);
        match verify_chain(at, ValidityPeriod::Ignored) {
            Ok(()) if at == now => {
                let path = chain.path.display();
                let ca = bundle.path.display();
                let text = format!(
                    "the certificate in {path} leads to an authority in {ca} that has expired \
                     or is not valid yet"
                );
                report.error("chain", text);
            }
            Ok(()) => {}
            Err(reason) => {
                report_rejection(report, chain, bundle, purpose, &reason);
            }
        }
        return Err(error);
    }
    Ok(())
}

/// Reports why a chain is refused, unless another check reports the same problem.
fn report_rejection(
    report: &mut Report,
    chain: &Chain,
    bundle: &Bundle,
    purpose: Purpose,
    reason: &Error,
) {
    let file = chain.path.display();
    let Error::InvalidCertificate(reason) = reason else {
        report.error(
            "chain",
            format!("the certificate in {file} is refused: {reason}"),
        );
        return;
    };
    match reason {
        // The certificates of the chain are never valid at the same time; the check of dates
        // reports this.
        CertificateError::Expired
        | CertificateError::ExpiredContext { .. }
        | CertificateError::NotValidYet
        | CertificateError::NotValidYetContext { .. } => {}
        CertificateError::InvalidPurpose | CertificateError::InvalidPurposeContext { .. } => {
            // Intermediates are already checked.
            if report
                .findings
                .iter()
                .all(|finding| finding.problem != "usage")
            {
                let bundle = bundle.path.display();
                let what = purpose.activity();
                let usage = purpose.usage_name();
                let text = format!(
                    "the certificate in {file} leads to an authority in {bundle} that may not \
                     sign certificates that are used to {what}: \
                     its extended key usage lacks {usage}"
                );
                report.error("usage", text);
            }
        }
        CertificateError::UnknownIssuer | CertificateError::BadSignature => {
            let why = why_issuer_is_unknown(chain, bundle);
            report.error(
                "chain",
                format!("the certificate in {file} does not lead to the authorities: {why}"),
            );
        }
        other => {
            let barred = chain.certificates[1..]
                .iter()
                .filter_map(parse)
                .find_map(|above| {
                    reason_not_to_sign(&above).map(|why| {
                        format!(
                            "\"{}\" in {file} may not sign certificates: {why}",
                            above.subject()
                        )
                    })
                });
            let why = barred.unwrap_or_else(|| certificate_text(other));
            report.error(
                "chain",
                format!("the certificate in {file} is refused: {why}"),
            );
        }
    }
}

/// Explains why no authority of the bundle counts as the issuer of the chain's last certificate.
fn why_issuer_is_unknown(chain: &Chain, bundle: &Bundle) -> String {
    let last = chain.certificates.last().and_then(parse);
    let issuer = last.map_or_default(|last| last.issuer().to_string());
    let authorities = bundle.trust.certificates.iter().filter_map(parse);
    let with_name: Vec<_> = authorities
        .filter(|authority| authority.subject().to_string() == issuer)
        .collect();

    let file = chain.path.display();
    let bundle = bundle.path.display();
    if with_name.iter().any(may_sign) {
        return format!("{bundle} has an authority \"{issuer}\", but with another key");
    }
    match with_name.iter().find_map(reason_not_to_sign) {
        Some(why) => format!("\"{issuer}\" in {bundle} may not sign certificates: {why}"),
        None => format!(
            "its issuer \"{issuer}\" is not in {bundle}; add it there, or add the intermediate \
             certificates to {file}"
        ),
    }
}

/// Returns the time nearest to `now` at which the whole chain is valid, or `now` if there is no
/// such time.
fn time_when_all_are_valid(chain: &[CertificateDer<'_>], now: i64) -> i64 {
    let mut from = i64::MIN;
    let mut until = i64::MAX;
    for parsed in chain.iter().filter_map(parse) {
        from = from.max(parsed.validity().not_before.timestamp());
        until = until.min(parsed.validity().not_after.timestamp());
    }
    if from <= until {
        now.clamp(from, until)
    } else {
        now
    }
}

fn reason_not_to_sign(certificate: &X509Certificate<'_>) -> Option<&'static str> {
    if may_sign(certificate) {
        None
    } else if certificate.is_ca() {
        Some("its key usage lacks keyCertSign")
    } else {
        Some("it is not an authority's certificate")
    }
}
