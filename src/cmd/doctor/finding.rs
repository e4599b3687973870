//! The result of a check.

/// How urgent a finding is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Severity {
    Ok,
    /// Advice, or a check that could not run.
    Note,
    Warning,
    Critical,
}

#[derive(Debug)]
pub(crate) struct Finding {
    pub check: &'static str,
    /// `None` for the whole cluster.
    pub member: Option<String>,
    pub verdict: Verdict,
}

/// What a check has measured, and its rating. The worst condition that holds sets severity and
/// remedy.
#[derive(Debug)]
pub(crate) struct Verdict {
    pub severity: Severity,
    pub evidence: String,
    pub remedy: Option<String>,
}

impl Verdict {
    pub(crate) fn ok(evidence: impl Into<String>) -> Self {
        Self {
            severity: Severity::Ok,
            evidence: evidence.into(),
            remedy: None,
        }
    }

    pub(crate) fn unknown(reason: &str, remedy: &str) -> Self {
        Self::ok(format!("not checked: {reason}")).note_if(true, remedy)
    }

    pub(crate) fn note_if(self, condition: bool, remedy: &str) -> Self {
        self.raise(condition, Severity::Note, remedy)
    }

    pub(crate) fn warning_if(self, condition: bool, remedy: &str) -> Self {
        self.raise(condition, Severity::Warning, remedy)
    }

    pub(crate) fn critical_if(self, condition: bool, remedy: &str) -> Self {
        self.raise(condition, Severity::Critical, remedy)
    }

    pub(crate) fn of(self, check: &'static str, member: Option<&str>) -> Finding {
        Finding {
            check,
            member: member.map(str::to_owned),
            verdict: self,
        }
    }

    fn raise(self, condition: bool, severity: Severity, remedy: &str) -> Self {
        if condition && severity > self.severity {
            Self {
                severity,
                remedy: Some(remedy.to_owned()),
                ..self
            }
        } else {
            self
        }
    }
}

/// Formats a time that is given in seconds.
pub(crate) fn millis(seconds: f64) -> String {
    format!("{:.*} ms", usize::from(seconds < 0.01), seconds * 1000.0)
}
