//! What a check has found.

use std::path::PathBuf;

use crate::tls::expiry::Expiries;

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

    pub(super) fn error(&mut self, problem: &'static str, text: impl Into<String>) {
        self.findings.push(Finding {
            is_error: true,
            problem,
            text: text.into(),
        });
    }

    pub(super) fn warning(&mut self, problem: &'static str, text: impl Into<String>) {
        self.findings.push(Finding {
            is_error: false,
            problem,
            text: text.into(),
        });
    }
}
