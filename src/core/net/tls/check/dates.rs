//! Checks the validity periods of all files.

use super::report::{CertificateFacts, Finding, Report};
use crate::tls::expiry::{DateWarning, Expiry, ExpiryKind};

/// What works in spite of wrong dates. Such dates cause only warnings.
#[derive(Clone, Copy)]
pub(crate) struct Usable {
    /// At least one authority is valid, so an expired one affects only the certificates that it
    /// signed.
    pub authority: bool,
    /// A handshake accepts the certificate, so other expired certificates are not needed.
    pub chain: bool,
}

/// Reports files that have expired, expire soon or are not valid yet.
pub(crate) fn check_dates(report: &mut Report, unix_secs: i64, usable: Usable) {
    for expiry in &report.expiries {
        let Some(warning) = expiry.warning(unix_secs) else {
            continue;
        };
        let is_error = match expiry.kind {
            _ if warning == DateWarning::ExpiresSoon => false,
            ExpiryKind::Certificate => !usable.chain,
            ExpiryKind::Authority => !usable.authority,
            // An outdated list still applies.
            ExpiryKind::RevocationList => false,
        };
        let problem = match warning {
            DateWarning::NotYetValid => "not-yet-valid",
            DateWarning::ExpiresSoon => "expires-soon",
            DateWarning::Expired => "expired",
        };
        let what = describe(&report.certificates, expiry, warning);
        let when = relative_time(expiry.until - unix_secs);
        let text = match warning {
            DateWarning::NotYetValid => format!("{what} is not valid yet"),
            DateWarning::ExpiresSoon => format!("{what} expires {when}"),
            DateWarning::Expired => format!("{what} expired {when}"),
        };
        report.findings.push(Finding {
            is_error,
            problem,
            text,
        });
    }
}

/// Describes the time `secs` from now in its largest whole unit: "in 2 days" or "1 hour ago".
pub fn relative_time(secs: i64) -> String {
    let distance = secs.unsigned_abs();
    let (count, unit) = match distance {
        0..60 => (distance, "second"),
        60..3600 => (distance / 60, "minute"),
        3600..86_400 => (distance / 3600, "hour"),
        _ => (distance / 86_400, "day"),
    };
    let plural = if count == 1 { "" } else { "s" };
    if secs < 0 {
        format!("{count} {unit}{plural} ago")
    } else {
        format!("in {count} {unit}{plural}")
    }
}

/// Names the file of a warning, and the certificate if the file has several.
fn describe(certificates: &[CertificateFacts], expiry: &Expiry, warning: DateWarning) -> String {
    let of_file: Vec<_> = certificates
        .iter()
        .filter(|found| found.file == expiry.path)
        .collect();
    let found = of_file.iter().find(|found| match warning {
        DateWarning::NotYetValid => found.not_before == expiry.from,
        DateWarning::ExpiresSoon | DateWarning::Expired => found.not_after == expiry.until,
    });
    let kind = expiry.kind.name();
    let file = expiry.path.display();
    match found {
        Some(found) if of_file.len() > 1 => format!("the {kind} \"{}\" in {file}", found.subject),
        _ => format!("the {kind} in {file}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_have_their_largest_whole_unit() {
        assert_eq!(relative_time(-1), "1 second ago");
        assert_eq!(relative_time(-86_401), "1 day ago");
        assert_eq!(relative_time(60), "in 1 minute");
        assert_eq!(relative_time(86_399), "in 23 hours");
        assert_eq!(relative_time(2 * 86_400), "in 2 days");
    }
}
