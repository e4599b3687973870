//! Changes of members and preferred leaders.

use rustix::process::Signal;

use super::file_flag;
use crate::common::{
    Cluster,
    command::{Running, output, quorate, stdout},
    wait_for, wait_until,
};

#[tokio::test]
async fn member_is_added_in_two_runs_and_then_replaces_the_first() {
    let mut cluster = Cluster::single().await;
    let endpoints = cluster.endpoints();
    let run = |args: &[&str]| quorate(&endpoints, &[args, &["--command-timeout=1m"]].concat());
    let mut new = cluster.extra_member("new");
    let line = format!("  new: {{peer_urls: ['{}']}}\n", new.peer_url());
    let exported = stdout(&mut run(&["apply", "--export"])).await;
    let file = file_flag(
        &cluster,
        &exported.replace("# end", &format!("{line}# end")),
    );

    // The member is added, but does not start in time. The cluster still has its quorum.
    let initial_cluster = wait_for("the settings are printed", async || {
        let waited = output(&mut run(&["apply", &file, "--timeout=1s"])).await;
        assert_eq!(waited.status.code(), Some(1));
        let notes = String::from_utf8(waited.stderr).unwrap();
        let mut lines = notes.lines();
        let list = lines.find_map(|line| line.strip_prefix("ETCD_INITIAL_CLUSTER="))?;
        Some(list.trim_matches('"').to_owned())
    })
    .await;
    stdout(&mut run(&["put", "a", "1"])).await;
    let drift = output(&mut run(&["apply", &file, "--dry-run"])).await;
    assert_eq!(drift.status.code(), Some(7));
    assert_eq!(
        drift.stdout,
        b"change member new: wait for its first start\n"
    );

    new.set_initial_cluster(&initial_cluster, "existing");
    new.restart().await;
    let new_endpoints = [new.endpoint()];
    cluster.members.push(new);
    let file = file_flag(
        &cluster,
        &format!("preferred_leaders: [new]\nmembers:\n{line}"),
    );
    let changes = stdout(&mut run(&["apply", &file, "--prune", "-o", "json"])).await;
    let changes: Vec<serde_json::Value> = serde_json::from_str(&changes).unwrap();
    assert_eq!(changes.len(), 3);
    let check = ["apply", &file, "--prune", "--dry-run"];
    assert_eq!(stdout(&mut quorate(&new_endpoints, &check)).await, "");
}

#[tokio::test]
async fn witness_that_does_not_start_is_removed_again() {
    let cluster = Cluster::stable(3, &[]).await;
    let endpoints = cluster.endpoints();
    let run = |args: &[&str]| quorate(&endpoints, &[args, &["--command-timeout=1m"]].concat());
    stdout(&mut run(&["status", "--wait=100s"])).await;
    let exported = stdout(&mut run(&["apply", "--export"])).await;
    let url = cluster.extra_member("far").peer_url();
    let line = format!("  far: {{peer_urls: ['{url}'], kind: witness}}\n# end");
    let file = file_flag(&cluster, &exported.replace("# end", &line));

    // The cluster refuses a new member until its members have been connected long enough.
    wait_until("the witness is added and removed", async || {
        let waited = output(&mut run(&["apply", &file, "--timeout=3s"])).await;
        assert_eq!(waited.status.code(), Some(1));
        let notes = String::from_utf8(waited.stderr).unwrap();
        notes.contains("so it was removed again")
    })
    .await;
    assert_eq!(
        stdout(&mut run(&["member", "list"])).await.lines().count(),
        3
    );

    let count = async || stdout(&mut run(&["member", "list"])).await.lines().count();
    let waiting = Running::start(&mut run(&["apply", &file]));
    wait_until("the witness is added", async || count().await == 4).await;
    waiting.signal(Signal::TERM);
    assert_ne!(waiting.finish().await.1, Some(0));
    assert_eq!(count().await, 3);
}

#[tokio::test]
async fn run_continues_after_it_has_pruned_its_only_endpoint() {
    let cluster = Cluster::stable(3, &[]).await;
    let mut text = format!(
        "preferred_leaders: [{}]\nmembers:\n",
        cluster.members[0].name
    );
    for member in &cluster.members[..2] {
        text += &format!(
            "  {}: {{peer_urls: ['{}']}}\n",
            member.name,
            member.peer_url()
        );
    }
    let file = file_flag(&cluster, &text);
    let endpoints = cluster.endpoints();
    stdout(&mut quorate(&endpoints, &["status", "--wait=100s"])).await;
    stdout(&mut quorate(&endpoints[2..], &["apply", &file, "--prune"])).await;
    let check = ["apply", &file, "--prune", "--dry-run"];
    assert_eq!(stdout(&mut quorate(&endpoints[..1], &check)).await, "");
}
