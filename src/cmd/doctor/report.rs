//! Prints findings: as a report with the worst ones last, or as rows.

use console::{Color, Term, style};

use super::finding::{Finding, Severity};
use crate::cmd::support::{
    error::CliError,
    output::{
        Cell, Output, row, {self},
    },
};

/// Width of the columns for severity and check.
const INDENT: usize = 22;

pub(crate) fn print(output: &Output, findings: &[Finding]) -> Result<(), CliError> {
    if output.has_layout() {
        let rows = findings.iter().map(
            |Finding {
                 check,
                 member,
                 verdict,
             }| {
                let (name, colour) = appearance(verdict.severity);
                row![
                    "severity" => Cell::Coloured(colour, name.to_owned()),
                    "check" => *check,
                    "member" => member.clone(),
                    "evidence" => verdict.evidence.clone(),
                    "remedy" => verdict.remedy.clone(),
                ]
            },
        );
        return output.rows(&rows.collect::<Vec<_>>());
    }
    let mut sorted: Vec<_> = findings.iter().collect();
    sorted.sort_by_key(|finding| finding.verdict.severity);
    for Finding {
        check,
        member,
        verdict,
    } in sorted
    {
        let (name, colour) = appearance(verdict.severity);
        let evidence = member.as_ref().map_or_else(
            || verdict.evidence.clone(),
            |member| format!("{member}: {}", verdict.evidence),
        );
        output::line(&format!(
            "{:8} {check:12} {}",
            style(name).fg(colour),
            wrap(&evidence)
        ))?;
        if let Some(remedy) = &verdict.remedy {
            output::line(&format!("{:INDENT$}{}", "", style(wrap(remedy)).bold()))?;
        }
    }
    let counts = [
        Severity::Critical,
        Severity::Warning,
        Severity::Note,
        Severity::Ok,
    ]
    .map(|severity| {
        format!(
            "{} {}",
            appearance(severity).0,
            findings
                .iter()
                .filter(|finding| finding.verdict.severity == severity)
                .count()
        )
    });
    output::line(&format!("\nFindings: {}", counts.join(", ")))
}

fn appearance(severity: Severity) -> (&'static str, Color) {
    match severity {
        Severity::Ok => ("ok", Color::Green),
        Severity::Note => ("note", Color::Cyan),
        Severity::Warning => ("warning", Color::Yellow),
        Severity::Critical => ("critical", Color::Red),
    }
}

/// Breaks the text of the last column at the terminal's edge.
fn wrap(text: &str) -> String {
    let width = Term::stdout()
        .size_checked()
        .map_or(usize::MAX, |(_, columns)| {
            usize::from(columns).saturating_sub(INDENT)
        });
    let mut lines: Vec<String> = Vec::new();
    for word in text.split(|c: char| c == ' ' || c.is_control()) {
        match lines.last_mut() {
            Some(line) if line.len() + word.len() < width => line.extend([" ", word]),
            _ => lines.push(word.to_owned()),
        }
    }
    lines.join(&format!("\n{:INDENT$}", ""))
}
