//! Runs `quorate doctor`.

use serde_json::Value;

use super::{
    Cluster,
    command::{output, quorate},
};

/// Returns the findings as lines of `severity check evidence`, after checking the exit code.
pub async fn examine(cluster: &Cluster, flags: &[&str]) -> String {
    let output = output(quorate(&cluster.endpoints(), &["doctor", "-w", "json"]).args(flags)).await;
    let findings: Vec<Value> =
        serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{output:?}"));
    let has = |severity: &str| {
        findings
            .iter()
            .any(|finding| finding["severity"] == severity)
    };
    assert_eq!(
        output.status.code(),
        Some(if has("critical") {
            2
        } else {
            has("warning").into()
        })
    );
    assert!(
        findings
            .iter()
            .all(|finding| (finding["severity"] == "ok") == finding["remedy"].is_null())
    );
    findings
        .iter()
        .map(|finding| {
            ["severity", "check", "evidence"]
                .map(|name| finding[name].as_str().unwrap())
                .join(" ")
                + "\n"
        })
        .collect()
}

pub fn assert_has(findings: &str, expected: &[&str]) {
    expected
        .iter()
        .for_each(|text| assert!(findings.contains(text), "no {text:?} in\n{findings}"));
}
