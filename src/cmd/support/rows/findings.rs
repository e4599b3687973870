//! The findings of `doctor`.

use console::Color;
use quorate_tools::doctor::{Finding, Severity};

use crate::cmd::support::output::{Cell, Row, row};

pub(crate) fn finding_row(finding: &Finding) -> Row<'static> {
    let (name, colour) = appearance(finding.verdict.severity);
    row![
        "severity" => Cell::Coloured(colour, name.to_owned()),
        "check" => finding.check,
        "member" => finding.member.clone(),
        "evidence" => finding.verdict.evidence.clone(),
        "remedy" => finding.verdict.remedy.clone(),
    ]
}

/// Returns the name and the colour of a severity.
pub(crate) fn appearance(severity: Severity) -> (&'static str, Color) {
    match severity {
        Severity::Ok => ("ok", Color::Green),
        Severity::Note => ("note", Color::Cyan),
        Severity::Warning => ("warning", Color::Yellow),
        Severity::Critical => ("critical", Color::Red),
    }
}
