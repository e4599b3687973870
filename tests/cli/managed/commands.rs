//! The `member` commands, `status` and `doctor` in a cluster with `--join`.

use std::fs;

use serde_json::Value;

use super::group::Group;
use crate::common::{
    command::{Running, output, quorate, stdout},
    wait_for, wait_until,
};

/// Starts `count` members with `--join` and one list of them. One more process has that list too.
async fn with_fixed_list(count: usize) -> Group {
    let mut group = Group::new(count + 1, count, &[]);
    (0..=count).for_each(|at| group.join(at, 0..count));
    group.start(0..count);
    group.check(count).await;
    group
}

/// Runs a command through the first member until it succeeds. Returns its output and its notes.
async fn run(group: &Group, line: &str) -> (String, String) {
    let endpoints = &group.cluster.endpoints()[..1];
    let args: Vec<_> = line.split(' ').collect();
    // Members refuse changes until they have been connected for some seconds.
    wait_for(line, async || {
        let done = output(&mut quorate(endpoints, &args)).await;
        let text = |bytes| String::from_utf8(bytes).unwrap();
        done.status
            .success()
            .then(|| (text(done.stdout), text(done.stderr)))
    })
    .await
}

/// Returns the id in the first line that a change has printed.
fn printed_id(text: &str) -> u64 {
    u64::from_str_radix(text.split_whitespace().nth(1).unwrap(), 16).unwrap()
}

/// Waits until the check `join` has a finding with this value in a field.
async fn wait_for_finding(group: &Group, field: &str, value: &str) {
    let args = ["doctor", "--all", "--skip-hash", "-o", "json"];
    wait_until(value, async || {
        let done = output(&mut quorate(&group.cluster.endpoints()[..1], &args)).await;
        let all: Vec<Value> = serde_json::from_slice(&done.stdout).unwrap_or_default();
        all.iter()
            .any(|it| it["check"] == "join" && it[field] == value)
    })
    .await;
}

/// Regression: it was a voter again after its next start.
#[tokio::test]
async fn removed_member_stays_out_until_it_is_added() {
    let mut group = with_fixed_list(3).await;
    let (name, url) = (group.at(2).name.clone(), group.at(2).peer_url());
    group.at(2).kill();
    for _ in 0..2 {
        let (_, notes) = run(&group, &format!("member remove {name}")).await;
        assert!(
            notes.contains(&format!("no member has {url}, which is in the --join")),
            "{notes}"
        );
    }
    wait_for_finding(&group, "severity", "warning").await;

    group.start(2..3);
    group.logs(2, "it was removed from the cluster").await;
    assert!(!group.has_set_aside(2, 1));
    group.wipe(2);
    group.start(2..3);
    group.logs(2, "it was removed from the cluster").await;
    group.check(2).await;
    let line = format!("{name} at {url} waits to join: it was removed from the cluster");
    wait_until(&line, async || {
        run(&group, "status --check").await.0.contains(&line)
    })
    .await;
    wait_until("it is in the rows of both members", async || {
        let (json, _) = run(&group, "status -o json").await;
        let rows: Vec<Value> = serde_json::from_str(&json).unwrap();
        rows.len() == 2 && rows.iter().all(|row| row["waiting"][0]["name"] == name)
    })
    .await;
    wait_for_finding(&group, "member", &name).await;

    let (added, notes) = run(
        &group,
        &format!("member add {name} --peer-urls={url} --wait"),
    )
    .await;
    assert!(!notes.contains("Warning"), "{notes}");
    assert_eq!(group.check(3).await[2], printed_id(&added));
    wait_for_finding(&group, "severity", "ok").await;

    // From then on it replaces itself again.
    group.wipe(2);
    group.start(2..3);
    group.check(3).await;

    let (repaired, _) = run(&group, &format!("member repair {name}")).await;
    assert_eq!(group.check(3).await[2], printed_id(&repaired));
}

#[tokio::test]
async fn member_that_was_taken_off_the_file_stays_out_until_it_is_listed() {
    let mut group = Group::running(3, 3, &[]).await;
    group.join(2, 0..3);
    group.at(2).kill();
    group.list(2);
    group.check(2).await;
    group.start(2..3);
    group.logs(2, "it was removed from the cluster").await;
    group.list(3);
    group.check(3).await;
}

/// Regression: the server refused the settings, and without them it drew another id.
#[tokio::test]
async fn added_voter_starts_with_the_printed_settings_and_keeps_its_id() {
    let mut group = Group::running(2, 1, &[]).await;
    let (name, url) = (group.at(1).name.clone(), group.at(1).peer_url());
    let add = format!("member add {name} --peer-urls={url}");
    let (added, _) = run(&group, &add).await;
    let settings = added.lines().filter(|line| line.starts_with("ETCD_"));
    let settings = settings.map(|line| line.replace('"', ""));
    group
        .at(1)
        .wrap_command(["env".to_owned()].into_iter().chain(settings).collect());

    // The cluster has no quorum now, and a list of one admits no member.
    group.start(1..2);
    group.logs(1, "would list too few of the members").await;
    group.list(2);
    assert_eq!(group.check(2).await[1], printed_id(&added));
    assert_eq!(printed_id(&run(&group, &add).await.0), printed_id(&added));

    group.wipe(0);
    group.wipe(1);
    group.join(1, 1..2);
    group.start(1..2);
    group.logs(1, "no cluster answers; to found one").await;
}

#[tokio::test]
async fn replacement_takes_the_printed_id_and_the_old_member_stays_out() {
    let mut group = with_fixed_list(3).await;
    let old = group.at(2).name.clone();
    let (name, url) = (group.at(3).name.clone(), group.at(3).peer_url());
    let line = format!("member replace {old} {name} --peer-urls={url}");
    let args: Vec<_> = line.split(' ').collect();
    let endpoints = group.cluster.endpoints()[..2].to_vec();
    let mut replacing = Running::start(&mut quorate(&endpoints, &args));
    let id = printed_id(&replacing.lines(1).await[0]);
    group.start(3..4);
    assert_eq!(replacing.finish().await.1, Some(0));
    assert_eq!(
        printed_id(&stdout(&mut quorate(&endpoints, &args)).await),
        id
    );
    let mistyped = [&args[..2], &["typo"], &args[3..]].concat();
    let refused = output(&mut quorate(&endpoints, &mistyped)).await;
    assert!(!refused.status.success());

    wait_for("the exit", async || group.at(2).exited()).await;
    group.start(2..3);
    group.logs(2, "it was removed from the cluster").await;
    assert!(fs::exists(group.at(2).data_dir.join("member/identity")).unwrap());
    group.cluster.members.swap(2, 3);
    assert_eq!(group.check(3).await[2], id);
}
