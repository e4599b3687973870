//! Expiry dates of TLS files, for metrics and warnings.

use std::path::{Path, PathBuf};

use rustls::pki_types::CertificateDer;

use super::{certificate::parse, revoked::Revoked};

/// A warning is logged when a quarter of the lifetime is left, but at most 30 days before the end.
/// Automatic renewal usually happens with a third left.
const WARN_PART: i64 = 4;
const WARN_SECS_MAX: i64 = 30 * 24 * 3600;

/// Each name becomes a series of a metric, and a bundle may have hundreds.
const AUTHORITY_NAMES_MAX: usize = 16;

/// Kind of a file that expires.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ExpiryKind {
    /// This side's certificate, with its chain.
    Certificate,
    Authority,
    RevocationList,
}

/// Validity period of a file: that of its certificate or list that expires first.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Expiry {
    pub kind: ExpiryKind,
    pub path: PathBuf,
    /// The time from which all of the file's contents are valid, in seconds since 1970.
    pub from: i64,
    /// The time at which the first item expires, in seconds since 1970.
    pub until: i64,
    /// The common names of the first 16 authorities of a bundle, or that of a certificate's issuer.
    /// For revocation lists, a digest of the entries of each issuer.
    pub names: Vec<String>,
    /// Lifetime of the item that expires first, in seconds.
    lifetime: i64,
}

/// The validity periods of all files of a configuration.
pub type Expiries = Vec<Expiry>;

/// What is wrong with the dates of a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum DateWarning {
    NotYetValid,
    ExpiresSoon,
    Expired,
}

impl DateWarning {
    /// Returns the end of a sentence about the file.
    pub(crate) fn text(self) -> &'static str {
        match self {
            Self::NotYetValid => "is not valid yet",
            Self::ExpiresSoon => "expires soon",
            Self::Expired => "has expired",
        }
    }
}

impl ExpiryKind {
    /// Returns the name for metrics.
    pub fn name(self) -> &'static str {
        match self {
            Self::Certificate => "certificate",
            Self::Authority => "authority",
            Self::RevocationList => "revocation list",
        }
    }
}

impl Expiry {
    #[cfg(test)]
    pub(crate) fn of(kind: ExpiryKind, path: &Path, from: i64, until: i64) -> Self {
        Self {
            kind,
            path: path.to_owned(),
            from,
            until,
            names: Vec::new(),
            lifetime: until - from,
        }
    }

    /// Returns the period of a file with certificates, or `None` if none can be parsed.
    pub(crate) fn of_certificates(
        kind: ExpiryKind,
        path: &Path,
        certificates: &[CertificateDer<'_>],
    ) -> Option<Self> {
        let validities = certificates.iter().filter_map(parse).map(|parsed| {
            let validity = parsed.validity();
            (
                validity.not_before.timestamp(),
                validity.not_after.timestamp(),
            )
        });
        let from = validities.clone().map(|(from, _)| from).max()?;
        let (begun, until) = validities.min_by_key(|(_, until)| *until)?;
        Some(Self {
            kind,
            path: path.to_owned(),
            from,
            until,
            names: authority_names(kind, certificates),
            lifetime: until - begun,
        })
    }

    /// Returns the period of a file with revocation lists, or `None` if none names its next update.
    pub(crate) fn of_revoked(path: &Path, revoked: &Revoked) -> Option<Self> {
        let until = revoked.next_update?;
        let from = revoked.this_update;
        Some(Self {
            kind: ExpiryKind::RevocationList,
            path: path.to_owned(),
            from,
            until,
            names: revoked.digests().take(AUTHORITY_NAMES_MAX).collect(),
            lifetime: until - from,
        })
    }

    /// Returns the warning that is due at this time.
    pub(crate) fn warning(&self, unix_secs: i64) -> Option<DateWarning> {
        let early = (self.lifetime / WARN_PART).clamp(0, WARN_SECS_MAX);
        if unix_secs > self.until {
            Some(DateWarning::Expired)
        } else if unix_secs < self.from {
            Some(DateWarning::NotYetValid)
        } else if unix_secs > self.until - early {
            Some(DateWarning::ExpiresSoon)
        } else {
            None
        }
    }
}

fn authority_names(kind: ExpiryKind, certificates: &[CertificateDer<'_>]) -> Vec<String> {
    let is_bundle = kind == ExpiryKind::Authority;
    let count = if is_bundle { AUTHORITY_NAMES_MAX } else { 1 };
    let names = certificates
        .iter()
        .filter_map(parse)
        .take(count)
        .map(|parsed| {
            let name = if is_bundle {
                parsed.subject()
            } else {
                parsed.issuer()
            };
            let common_name = name.iter_common_name().find_map(|name| name.as_str().ok());
            common_name.unwrap_or_default().to_owned()
        });
    names.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    const DAY: i64 = 24 * 3600;

    fn expiry(from: i64, until: i64) -> Expiry {
        Expiry::of(ExpiryKind::Certificate, Path::new("c.pem"), from, until)
    }

    #[test]
    fn warnings_start_in_the_last_quarter_but_at_most_30_days_before() {
        let year = expiry(0, 365 * DAY);
        assert_eq!(year.warning(334 * DAY), None);
        assert_eq!(year.warning(336 * DAY), Some(DateWarning::ExpiresSoon));
        assert_eq!(year.warning(366 * DAY), Some(DateWarning::Expired));
        let day = expiry(0, DAY);
        assert_eq!(day.warning(DAY / 2), None);
        assert_eq!(day.warning(DAY - DAY / 5), Some(DateWarning::ExpiresSoon));
        assert_eq!(day.warning(-1), Some(DateWarning::NotYetValid));
    }
}
