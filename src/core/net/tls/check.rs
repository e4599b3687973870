//! Diagnosis of TLS files: finds all problems, not only the first one that a handshake would
//! report.

use std::{
    fs,
    os::unix::fs::PermissionsExt,
    path::{Path, PathBuf},
};

use rustls::{CertificateError, Error, pki_types::CertificateDer};
use x509_parser::{certificate::X509Certificate, x509::X509Version};

use super::{
    certificate::{
        PeerCertificate, Purpose, ValidityPeriod, alternative_names, common_name, may_sign, parse,
        unix_time,
    },
    expiry::{Expiries, Expiry, ExpiryKind},
    files::{AUTHORITIES, CERTIFICATE, Contents, FileUse, KEY, REVOCATIONS},
    handshake_error::certificate_text,
    identity,
    protocols::Protocols,
    revoked::Revoked,
    settings::IdentityFiles,
    settings_error::TlsError,
    trust::Trust,
};

/// Permission bit that lets all users read a file.
const READ_BY_OTHERS: u32 = 0o004;

/// The files to check, and their intended use.
#[derive(Clone, Debug, Default)]
pub struct CheckRequest {
    pub cert: Option<PathBuf>,
    pub key: Option<PathBuf>,
    pub ca: Option<PathBuf>,
    pub crl: Option<PathBuf>,
    /// Names and addresses that clients use for the server.
    pub hosts: Vec<String>,
    pub as_server: bool,
    pub as_client: bool,
}

/// The certificates that were found, and their problems.
#[derive(Clone, Debug, Default)]
pub struct Report {
    pub certificates: Vec<CertificateFacts>,
    pub expiries: Expiries,
    pub findings: Vec<Finding>,
}

/// The contents of a certificate.
#[derive(Clone, Debug)]
pub struct CertificateFacts {
    pub file: PathBuf,
    pub subject: String,
    pub common_name: String,
    pub issuer: String,
    /// In hexadecimal.
    pub serial: String,
    pub names: Vec<String>,
    pub is_authority: bool,
    /// Seconds since 1970.
    pub not_before: i64,
    /// Seconds since 1970.
    pub not_after: i64,
}

/// A problem that the check has found.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Finding {
    /// Whether handshakes fail because of it. Otherwise it is a warning.
    pub is_error: bool,
    /// A stable name for scripts, such as `key-mismatch`.
    pub problem: &'static str,
    pub text: String,
}

impl Report {
    /// Returns whether handshakes can succeed.
    pub fn is_ok(&self) -> bool {
        self.findings.iter().all(|finding| !finding.is_error)
    }

    /// Returns the quoted subject of the certificate with the problem, or an empty text if the file
    /// has only one.
    fn which_of(&self, expiry: &Expiry, problem: &str) -> String {
        let of_file: Vec<_> = self
            .certificates
            .iter()
            .filter(|found| found.file == expiry.path)
            .collect();
        let found = of_file.iter().find(|found| match problem {
            "not-yet-valid" => found.not_before == expiry.from,
            _ => found.not_after == expiry.until,
        });
        match found {
            Some(found) if of_file.len() > 1 => format!(" \"{}\"", found.subject),
            _ => String::new(),
        }
    }

    fn error(&mut self, problem: &'static str, text: impl Into<String>) {
        self.findings.push(Finding {
            is_error: true,
            problem,
            text: text.into(),
        });
    }

    fn warning(&mut self, problem: &'static str, text: impl Into<String>) {
        self.findings.push(Finding {
            is_error: false,
            problem,
            text: text.into(),
        });
    }
}

/// Checks the files as of `unix_secs`.
pub fn check(request: &CheckRequest, unix_secs: u64) -> Report {
    let mut report = Report::default();
    let CheckRequest {
        cert, key, ca, crl, ..
    } = request;
    // Each file is read separately, so that a problem in one does not hide the others.
    let read = |file: &Option<PathBuf>, what: FileUse, report: &mut Report| {
        let path = file.clone()?;
        Contents::read(&[(path.clone(), what)])
            .map_err(|error| report.error("unreadable", error.to_string()))
            .ok()
            .map(|read| (path, read))
    };
    let chain = read(cert, CERTIFICATE, &mut report).and_then(|(path, contents)| {
        let chain = contents
            .certificates(&path, CERTIFICATE)
            .map_err(|error| report.error("no-certificate", error.to_string()))
            .ok()?;
        add_facts(&mut report, &path, &chain);
        Some((path, chain))
    });
    let trust = read(ca, AUTHORITIES, &mut report).and_then(|(path, contents)| {
        let trust = Trust::read(&contents, &path)
            .map_err(|error| report.error("no-authority", error.to_string()))
            .ok()?;
        add_facts(&mut report, &path, &trust.certificates);
        Some((path, trust))
    });
    if let Some((key, contents)) = read(key, KEY, &mut report) {
        check_key(
            &mut report,
            chain.as_ref().map(|(path, _)| &**path),
            &key,
            &contents,
        );
    }
    for (kind, path, certificates) in [
        chain
            .as_ref()
            .map(|(path, chain)| (ExpiryKind::Certificate, path, chain)),
        trust
            .as_ref()
            .map(|(path, trust)| (ExpiryKind::Authority, path, &trust.certificates)),
    ]
    .into_iter()
    .flatten()
    {
        report
            .expiries
            .extend(Expiry::of_certificates(kind, path, certificates));
    }
    let mut verdict = None;
    if let Some((path, chain)) = &chain {
        check_intermediates_parse(&mut report, path, chain);
        check_order(&mut report, path, chain);
        check_leaf(&mut report, request, path, &chain[0]);
        check_intermediate_usages(&mut report, request, path, &chain[1..]);
        if let Some((ca, trust)) = &trust {
            verdict = Some(check_chain(
                &mut report,
                request,
                (path, chain),
                (ca, trust),
                unix_secs,
            ));
        }
    }
    if let Some((ca, trust)) = &trust {
        check_authorities(&mut report, ca, trust);
    }
    let has_valid_authority = trust
        .as_ref()
        .is_some_and(|(_, trust)| trust.has_valid_authority(unix_time(unix_secs.cast_signed())));
    if let Some((path, contents)) = read(crl, REVOCATIONS, &mut report) {
        match &trust {
            Some((ca, trust)) => {
                check_revoked(
                    &mut report,
                    (&path, &contents),
                    (ca, trust),
                    chain.as_ref().map(|(_, chain)| &**chain),
                );
            }
            None => {
                if let Err(error) = Revoked::lists(&contents, &path, |_| Ok(())) {
                    report.error("revocation-list", error.to_string());
                } else if ca.is_none() {
                    let text = format!(
                        "{} can't be verified without a CA bundle: give --ca too",
                        path.display()
                    );
                    report.error("revocation-list-alone", text);
                }
                // If a bundle was given but cannot be used, that is already reported.
            }
        }
    }
    check_dates(
        &mut report,
        unix_secs.cast_signed(),
        has_valid_authority,
        matches!(verdict, Some(Ok(()))),
    );
    if let (Some(Err(error)), Some((path, _)), true) = (verdict, &chain, report.is_ok()) {
        report.error(
            "chain",
            format!("the certificate in {} is refused: {error}", path.display()),
        );
    }
    report
}

fn add_facts(report: &mut Report, path: &Path, certificates: &[CertificateDer<'_>]) {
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

/// Checks the key, and whether it belongs to the certificate.
fn check_key(report: &mut Report, cert: Option<&Path>, key: &Path, contents: &Contents) {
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

/// Checks that the intermediates can be parsed. This side does not read them, but the other side
/// does.
fn check_intermediates_parse(report: &mut Report, path: &Path, chain: &[CertificateDer<'_>]) {
    for (at, _) in chain
        .iter()
        .enumerate()
        .skip(1)
        .filter(|(_, certificate)| parse(certificate).is_none())
    {
        report.error(
            "damaged",
            format!("{}: certificate {} is malformed", path.display(), at + 1),
        );
    }
}

fn check_order(report: &mut Report, path: &Path, chain: &[CertificateDer<'_>]) {
    let parsed: Vec<_> = chain.iter().filter_map(parse).collect();
    if parsed.len() > 1
        && parsed[0].is_ca()
        && parsed.iter().any(|certificate| !certificate.is_ca())
    {
        let text = format!(
            "{} begins with an authority's certificate; the one that belongs to the key comes first, then its issuers",
            path.display()
        );
        return report.error("order", text);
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

fn check_leaf(report: &mut Report, request: &CheckRequest, path: &Path, leaf: &CertificateDer<'_>) {
    let Some(parsed) = parse(leaf) else {
        return report.error("damaged", format!("{} can't be read", path.display()));
    };
    let name = path.display();
    if parsed.version() == X509Version::V1 {
        let text = format!(
            "the certificate in {name} is of version 1, which has no names and no usages; make one of version 3"
        );
        if request.as_server {
            report.error("version", text);
        } else {
            report.warning("version", text);
        }
        return;
    }
    for (what, usage) in missing_usages(request, &parsed) {
        report.error("usage", format!("the certificate in {name} is not meant to {what}: its extended key usage lacks {usage}"));
    }
    if !request.as_server {
        return;
    }
    let certificate = PeerCertificate::read(leaf).unwrap_or_default();
    let known = certificate.hosts();
    if known.is_empty() {
        let text = format!(
            "the certificate in {name} has no subject alternative name, and a common name does not count"
        );
        return report.error("names", text);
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

/// Returns the purposes that the certificate is checked for, each with a description and the
/// required key usage.
fn required_purposes(request: &CheckRequest) -> Vec<(Purpose, &'static str, &'static str)> {
    let all = [
        (
            request.as_server,
            (Purpose::ServerAuth, "serve", "serverAuth"),
        ),
        (
            request.as_client,
            (Purpose::ClientAuth, "call others", "clientAuth"),
        ),
    ];
    all.into_iter()
        .filter_map(|(is_wanted, purpose)| is_wanted.then_some(purpose))
        .collect()
}

/// Returns the required purposes that a certificate does not permit.
fn missing_usages(
    request: &CheckRequest,
    parsed: &X509Certificate<'_>,
) -> impl Iterator<Item = (&'static str, &'static str)> {
    let lacking = required_purposes(request)
        .into_iter()
        .filter(|(purpose, ..)| !purpose.is_allowed_by(parsed));
    lacking.map(|(_, what, usage)| (what, usage))
}

/// Checks the intermediates: their extended key usage also limits the certificates below them.
fn check_intermediate_usages(
    report: &mut Report,
    request: &CheckRequest,
    path: &Path,
    above: &[CertificateDer<'_>],
) {
    for parsed in above.iter().filter_map(parse) {
        for (what, usage) in missing_usages(request, &parsed) {
            let text = format!(
                "\"{}\" in {} may not sign certificates that are used to {what}: its extended key usage lacks {usage}",
                parsed.subject(),
                path.display()
            );
            report.error("usage", text);
        }
    }
}

/// Verifies the chain as a handshake does. Reports only problems that the other checks do not find.
fn check_chain(
    report: &mut Report,
    request: &CheckRequest,
    (path, chain): (&Path, &[CertificateDer<'static>]),
    (ca, trust): (&Path, &Trust),
    unix_secs: u64,
) -> Result<(), Error> {
    let provider = Protocols::default().provider();
    let algorithms = provider.signature_verification_algorithms.all;
    let leaf = &chain[0];
    let above = &chain[1..];
    let now = unix_secs.cast_signed();
    for (purpose, what, usage) in required_purposes(request) {
        let verify_chain = |at, validity_period| {
            trust.verify_chain(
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
        let at = time_when_all_are_valid(chain, now);
        match verify_chain(at, ValidityPeriod::Ignored) {
            Ok(()) if at == now => {
                let path = path.display();
                let ca = ca.display();
                let text = format!(
                    "the certificate in {path} leads to an authority in {ca} that has expired or is not valid yet"
                );
                report.error("chain", text);
            }
            Ok(()) => {}
            Err(reason) => {
                report_rejection(report, (path, chain), (ca, trust), (what, usage), &reason);
            }
        }
        return Err(error);
    }
    Ok(())
}

fn report_rejection(
    report: &mut Report,
    (path, chain): (&Path, &[CertificateDer<'static>]),
    (ca, trust): (&Path, &Trust),
    (what, usage): (&str, &str),
    reason: &Error,
) {
    let file = path.display();
    let bundle = ca.display();
    let Error::InvalidCertificate(reason) = reason else {
        return report.error(
            "chain",
            format!("the certificate in {file} is refused: {reason}"),
        );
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
                let text = format!(
                    "the certificate in {file} leads to an authority in {bundle} that may not sign certificates that are used to {what}: \
                     its extended key usage lacks {usage}"
                );
                report.error("usage", text);
            }
        }
        CertificateError::UnknownIssuer | CertificateError::BadSignature => {
            let last = chain.last().and_then(parse);
            let issuer = last
                .map(|last| last.issuer().to_string())
                .unwrap_or_default();
            let parsed = trust.certificates.iter().filter_map(parse);
            let named: Vec<_> = parsed
                .filter(|authority| authority.subject().to_string() == issuer)
                .collect();
            let why = if let Some(why) = named
                .iter()
                .find_map(reason_not_to_sign)
                .filter(|_| !named.iter().any(may_sign))
            {
                format!("\"{issuer}\" in {bundle} may not sign certificates: {why}")
            } else if named.is_empty() {
                format!(
                    "its issuer \"{issuer}\" is not in {bundle}; add it there, or add the intermediate certificates to {file}"
                )
            } else {
                format!("{bundle} has an authority \"{issuer}\", but with another key")
            };
            report.error(
                "chain",
                format!("the certificate in {file} does not lead to the authorities: {why}"),
            );
        }
        other => {
            let barred = chain[1..].iter().filter_map(parse).find_map(|above| {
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

/// Returns the time nearest to `now` at which the whole chain is valid, or `now` if there is no
/// such time.
fn time_when_all_are_valid(chain: &[CertificateDer<'_>], now: i64) -> i64 {
    let validities = chain.iter().filter_map(parse).map(|parsed| {
        let validity = parsed.validity();
        (
            validity.not_before.timestamp(),
            validity.not_after.timestamp(),
        )
    });
    let (from, until) = validities.fold((i64::MIN, i64::MAX), |(from, until), (begins, ends)| {
        (from.max(begins), until.min(ends))
    });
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

fn check_authorities(report: &mut Report, ca: &Path, trust: &Trust) {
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

fn check_revoked(
    report: &mut Report,
    (path, contents): (&Path, &Contents),
    (ca, trust): (&Path, &Trust),
    chain: Option<&[CertificateDer<'static>]>,
) {
    match Revoked::read(contents, path, ca, &trust.certificates) {
        Ok(revoked) => {
            report.expiries.extend(Expiry::of_revoked(path, &revoked));
            if let Some(serial) = revoked.find_revoked(chain.unwrap_or_default().iter()) {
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

/// Reports expiry dates.
///
/// `has_valid_authority`: at least one authority is valid, so an expired one affects only the
/// certificates that it signed. `chain_is_valid`: a handshake accepts the certificate, so other
/// expired certificates are not needed.
fn check_dates(
    report: &mut Report,
    unix_secs: i64,
    has_valid_authority: bool,
    chain_is_valid: bool,
) {
    for expiry in report.expiries.clone() {
        let Some(warning) = expiry.warning(unix_secs) else {
            continue;
        };
        let what = expiry.kind.name();
        let file = expiry.path.display();
        let is_error = match expiry.kind {
            _ if warning == "expires soon" => false,
            ExpiryKind::Certificate => !chain_is_valid,
            ExpiryKind::Authority => !has_valid_authority,
            // An outdated list still applies.
            ExpiryKind::RevocationList => false,
        };
        let problem = match warning {
            "has expired" => "expired",
            "is not valid yet" => "not-yet-valid",
            _ => "expires-soon",
        };
        let days = (expiry.until - unix_secs).div_euclid(24 * 3600);
        let which = report.which_of(&expiry, problem);
        let text = match problem {
            "expires-soon" => format!("the {what}{which} in {file} expires in {days} days"),
            "expired" => format!("the {what}{which} in {file} has expired {} days ago", -days),
            _ => format!("the {what}{which} in {file} is not valid yet"),
        };
        report.findings.push(Finding {
            is_error,
            problem,
            text,
        });
    }
}
