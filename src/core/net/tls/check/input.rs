//! Reads each file separately, so that a problem in one does not hide the others.

use std::path::{Path, PathBuf};

use rustls::pki_types::CertificateDer;

use super::{
    report::{CertificateFacts, Report},
    request::CheckRequest,
};
use crate::tls::{
    certificate::{alternative_names, common_name, parse},
    expiry::{Expiry, ExpiryKind},
    files::{AUTHORITIES, CERTIFICATE, Contents, FileUse},
    settings_error::TlsError,
    trust::Trust,
};

/// The file with the certificate and its intermediates.
pub(crate) struct Chain {
    pub path: PathBuf,
    /// At least one.
    pub certificates: Vec<CertificateDer<'static>>,
}

/// The file with the trusted authorities.
pub(crate) struct Bundle {
    pub path: PathBuf,
    pub trust: Trust,
}

/// Returns the contents of a file, or reports why it cannot be read.
pub(crate) fn read_file(report: &mut Report, path: &Path, what: FileUse) -> Option<Contents> {
    ok_or_report(
        report,
        "unreadable",
        Contents::read(&[(path.to_owned(), what)]),
    )
}

/// Reads the certificate file, if there is one, and adds its contents to the report.
pub(crate) fn read_chain(report: &mut Report, request: &CheckRequest) -> Option<Chain> {
    let path = request.cert.clone()?;
    let contents = read_file(report, &path, CERTIFICATE)?;
    let certificates = ok_or_report(
        report,
        "no-certificate",
        contents.certificates(&path, CERTIFICATE),
    )?;
    report_damage(report, &contents, &path);
    add_facts(report, ExpiryKind::Certificate, &path, &certificates);
    Some(Chain { path, certificates })
}

/// Reads the bundle, if there is one, and adds its contents to the report.
pub(crate) fn read_bundle(report: &mut Report, request: &CheckRequest) -> Option<Bundle> {
    let path = request.ca.clone()?;
    let contents = read_file(report, &path, AUTHORITIES)?;
    let trust = ok_or_report(report, "no-authority", Trust::read(&contents, &path))?;
    report_damage(report, &contents, &path);
    add_facts(report, ExpiryKind::Authority, &path, &trust.certificates);
    Some(Bundle { path, trust })
}

fn report_damage(report: &mut Report, contents: &Contents, path: &Path) {
    if let Err(error) = contents.check_sections(path) {
        report.warning("damaged", format!("{error}; that section is ignored"));
    }
}

fn ok_or_report<T>(
    report: &mut Report,
    problem: &'static str,
    result: Result<T, TlsError>,
) -> Option<T> {
    if let Err(error) = &result {
        report.error(problem, error.to_string());
    }
    result.ok()
}

fn add_facts(
    report: &mut Report,
    kind: ExpiryKind,
    path: &Path,
    certificates: &[CertificateDer<'_>],
) {
    report
        .expiries
        .extend(Expiry::of_certificates(kind, path, certificates));
    for parsed in certificates.iter().filter_map(parse) {
        let (mut names, addresses) = alternative_names(&parsed);
        names.extend(addresses.iter().map(ToString::to_string));
        report.certificates.push(CertificateFacts {
            file: path.to_owned(),
            subject: parsed.subject().to_string(),
            common_name: common_name(parsed.subject()),
            issuer: parsed.issuer().to_string(),
            serial: parsed.raw_serial_as_string(),
            names,
            is_authority: parsed.is_ca(),
            not_before: parsed.validity().not_before.timestamp(),
            not_after: parsed.validity().not_after.timestamp(),
        });
    }
}
