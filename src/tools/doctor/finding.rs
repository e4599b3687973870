//! The result of a check.

/// How urgent a finding is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Severity {
    Ok,
    /// Advice, or a check that could not run.
    Note,
    Warning,
    Critical,
}

/// The verdict of one check on a member or on the cluster.
#[derive(Debug)]
pub struct Finding {
    pub check: &'static str,
    /// `None` for the whole cluster.
    pub member: Option<String>,
    pub verdict: Verdict,
}

/// What a check has measured, and its rating. The worst condition that holds sets severity and
/// remedy.
#[derive(Debug)]
pub struct Verdict {
    pub severity: Severity,
    pub evidence: String,
    pub remedy: Option<String>,
}

impl Verdict {
    /// Begins a verdict with what was measured.
    pub fn ok(evidence: impl Into<String>) -> Self {
        Self {
            severity: Severity::Ok,
            evidence: evidence.into(),
            remedy: None,
        }
    }

    /// The verdict of a check that could not run.
    pub fn unknown(reason: &str, remedy: &str) -> Self {
        Self::ok(format!("not checked: {reason}")).note(remedy)
    }

    /// Raises the severity to [`Severity::Note`], unless it is that high already.
    pub fn note(self, remedy: &str) -> Self {
        self.note_if(true, remedy)
    }

    /// Raises the severity to [`Severity::Warning`], unless it is that high already.
    pub fn warning(self, remedy: &str) -> Self {
        self.warning_if(true, remedy)
    }

    /// Raises the severity to [`Severity::Critical`], unless it is that high already.
    pub fn critical(self, remedy: &str) -> Self {
        self.critical_if(true, remedy)
    }

    /// Like [`Self::note`], if the condition holds.
    pub fn note_if(self, condition: bool, remedy: &str) -> Self {
        self.raise(condition, Severity::Note, remedy)
    }

    /// Like [`Self::warning`], if the condition holds.
    pub fn warning_if(self, condition: bool, remedy: &str) -> Self {
        self.raise(condition, Severity::Warning, remedy)
    }

    /// Like [`Self::critical`], if the condition holds.
    pub fn critical_if(self, condition: bool, remedy: &str) -> Self {
        self.raise(condition, Severity::Critical, remedy)
    }

    /// Names the check, and the member that it is about.
    pub fn of(self, check: &'static str, member: Option<&str>) -> Finding {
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
pub(super) fn millis(seconds: f64) -> String {
    let millis = seconds * 1000.0;
    if millis < 10.0 {
        format!("{millis:.1} ms")
    } else {
        format!("{millis:.0} ms")
    }
}
