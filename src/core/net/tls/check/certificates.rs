//! Checks the certificate file by itself: form, order, usages and host names.

use std::path::Path;

use rustls::pki_types::CertificateDer;
use x509_parser::x509::X509Version;

use super::{input::Chain, report::Report, request::CheckRequest};
use crate::tls::certificate::{PeerCertificate, parse};

pub(crate) fn check_certificates(report: &mut Report, request: &CheckRequest, chain: &Chain) {
    let Chain { path, certificates } = chain;
    check_intermediates_parse(report, path, certificates);
    check_order(report, path, certificates);
    check_leaf(report, request, path, &certificates[0]);
    check_intermediate_usages(report, request, path, &certificates[1..]);
}

/// Checks that the intermediates can be parsed. This side does not read them, but the other side
/// does.
fn check_intermediates_parse(report: &mut Report, path: &Path, chain: &[CertificateDer<'_>]) {
    for (at, certificate) in chain.iter().enumerate().skip(1) {
        if parse(certificate).is_none() {
            let text = format!("{}: certificate {} is malformed", path.display(), at + 1);
            report.error("damaged", text);
        }
    }
}

/// Checks that each certificate is followed by its issuer.
fn check_order(report: &mut Report, path: &Path, chain: &[CertificateDer<'_>]) {
    let parsed: Vec<_> = chain.iter().filter_map(parse).collect();
    let begins_with_authority = parsed.first().is_some_and(|first| first.is_ca());
    let has_leaf = parsed.iter().any(|certificate| !certificate.is_ca());
    if begins_with_authority && has_leaf {
        let text = format!(
            "{} begins with an authority's certificate; the one that belongs to the key comes \
             first, then its issuers",
            path.display()
        );
        report.error("order", text);
        return;
    }
    for pair in parsed.windows(2) {
        if pair[0].issuer() != pair[1].subject() {
            let text = format!(
                "{}: \"{}\" must be followed by its issuer \"{}\", not \"{}\"",
                path.display(),
                pair[0].subject(),
                pair[0].issuer(),
                pair[1].subject()
            );
            report.warning("order", text);
        }
    }
}

/// Checks the version, the usages and the host names of the first certificate.
fn check_leaf(report: &mut Report, request: &CheckRequest, path: &Path, leaf: &CertificateDer<'_>) {
    let Some(parsed) = parse(leaf) else {
        report.error("damaged", format!("{} can't be read", path.display()));
        return;
    };
    let name = path.display();
    if parsed.version() == X509Version::V1 {
        let text = format!(
            "the certificate in {name} is of version 1, which has no names and no usages; make \
             one of version 3"
        );
        if request.as_server {
            report.error("version", text);
        } else {
            report.warning("version", text);
        }
        return;
    }
    for purpose in request.purposes() {
        if purpose.is_allowed_by(&parsed) {
            continue;
        }
        let what = purpose.activity();
        let usage = purpose.usage_name();
        report.error(
            "usage",
            format!(
                "the certificate in {name} is not meant to {what}: its extended key usage lacks \
             {usage}"
            ),
        );
    }
    if !request.as_server {
        return;
    }
    let certificate = PeerCertificate::read(leaf).unwrap_or_default();
    let known = certificate.hosts();
    if known.is_empty() {
        let text = format!(
            "the certificate in {name} has no subject alternative name, and a common name does \
             not count"
        );
        report.error("names", text);
        return;
    }
    for host in request
        .hosts
        .iter()
        .filter(|host| !certificate.is_valid_for(host))
    {
        report.error(
            "host",
            format!(
                "the certificate in {name} is not valid for {host}; it is for {}",
                known.join(", ")
            ),
        );
    }
}

/// Checks the intermediates: their extended key usage also limits the certificates below them.
fn check_intermediate_usages(
    report: &mut Report,
    request: &CheckRequest,
    path: &Path,
    above: &[CertificateDer<'_>],
) {
    for parsed in above.iter().filter_map(parse) {
        for purpose in request.purposes() {
            if purpose.is_allowed_by(&parsed) {
                continue;
            }
            let what = purpose.activity();
            let usage = purpose.usage_name();
            let text = format!(
                "\"{}\" in {} may not sign certificates that are used to {what}: its extended \
                 key usage lacks {usage}",
                parsed.subject(),
                path.display()
            );
            report.error("usage", text);
        }
    }
}
