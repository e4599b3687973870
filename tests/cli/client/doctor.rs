//! `doctor`. Findings about speed depend on the machine, so only their presence is checked here.

use quorate_proto::etcdserverpb::{AlarmRequest, AlarmType, alarm_request::AlarmAction};
use serde_json::Value;

use super::{output, quorate, real_etcdctl::real_etcd};
use crate::{
    auth,
    common::Cluster,
    tls::{Kit, Leaf},
};

/// Returns the findings as lines of `severity check evidence`, after checking the exit code.
async fn examine(cluster: &Cluster, flags: &[&str]) -> String {
    let output = output(quorate(&cluster.endpoints(), &["doctor", "-w", "json"]).args(flags)).await;
    let findings: Vec<Value> = serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{output:?}"));
    let has = |severity: &str| findings.iter().any(|finding| finding["severity"] == severity);
    assert_eq!(output.status.code(), Some(if has("critical") { 2 } else { has("warning").into() }));
    assert!(findings.iter().all(|finding| (finding["severity"] == "ok") == finding["remedy"].is_null()));
    findings
        .iter()
        .map(|finding| ["severity", "check", "evidence"].map(|name| finding[name].as_str().unwrap()).join(" ") + "\n")
        .collect()
}

fn assert_has(findings: &str, expected: &[&str]) {
    expected.iter().for_each(|text| assert!(findings.contains(text), "no {text:?} in\n{findings}"));
}

async fn raise_alarm(cluster: &Cluster) {
    let alarm = AlarmRequest { action: AlarmAction::Activate.into(), member_id: 7, alarm: AlarmType::Corrupt.into() };
    cluster.clients().await.maintenance.alarm(alarm).await.unwrap();
}

#[tokio::test]
async fn healthy_cluster_is_measured_and_a_lost_member_is_reported() {
    let mut cluster = Cluster::start(3, &["--election-timeout=2000"]).await;
    let follower = (cluster.leader().await + 1) % 3;
    let findings = examine(&cluster, &[]).await;
    assert_has(
        &findings,
        &["ok quorum", "3 voters agree at revision 1", "ok clocks", "ms now", "commit", "election 2000 ms;", " free"],
    );
    assert!(!findings.contains("not checked"), "{findings}");
    cluster.members[follower].kill();
    assert_has(
        &examine(&cluster, &[]).await,
        &["warning quorum", "0 more may fail", "warning member", "2 voters agree at revision 1"],
    );
}

#[tokio::test]
async fn real_etcd_is_measured_and_its_alarm_is_critical() {
    let cluster = real_etcd().await;
    raise_alarm(&cluster).await;
    assert_has(
        &examine(&cluster, &[]).await,
        &["critical alarms CORRUPT of member 7", "ok clocks", "ms now", "of 2.1 GB", " open"],
    );
}

#[tokio::test]
async fn expiring_certificate_is_critical() {
    let kit = Kit::new();
    kit.put("server", &Leaf { until_days: 3, ..Leaf::default() });
    let [ca, cert, key] = ["ca.pem", "client.pem", "client.key"].map(|name| kit.text(name));
    let findings = examine(&kit.serve(&[]).await, &["--cacert", &ca, "--cert", &cert, "--key", &key]).await;
    assert_has(&findings, &["critical certificates", "server.pem expires in"]);
}

#[tokio::test]
async fn missing_login_is_not_taken_for_a_lost_quorum() {
    let findings = examine(&auth::cluster(1, &[], &[]).await, &[]).await;
    assert!(findings.starts_with("critical access") && findings.lines().count() == 1, "{findings}");
}
