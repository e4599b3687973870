//! What the load of the random plans lacks: users and other extensions, changes of members, backups,
//! new clusters, recoveries, and the script of the manual.

use std::{fs, path::Path};

use serde_json::Value;
use tokio::process::Command;

use super::{current, server};
use crate::{
    common::{
        Clients, Cluster, Member,
        auth::{log_in, range, with_token},
        blocking,
        command::{Running, output, stdout},
        fixtures::{check_answers, with_killed_directory},
        http,
        migration::{facts, text, write_randomly},
        old_layouts::FIXTURES,
        wait_until,
    },
    manual::scripts::kill_at_each_step,
    programs::previous_release,
};

const UNFINISHED: &str = "the upgrade is not finished";

/// Runs a line of a build's command line, with the running members as endpoints.
fn command(program: &Path, cluster: &Cluster, line: &str) -> Command {
    let running = cluster.members.iter().filter(|it| it.is_running());
    let endpoints: Vec<_> = running.map(Member::endpoint).collect();
    let mut command = Command::new(program);
    command
        .args(line.split(' '))
        .env("ETCDCTL_ENDPOINTS", endpoints.join(","))
        .env("ETCDCTL_COMMAND_TIMEOUT", "1m")
        .env("ETCDCTL_DIAL_TIMEOUT", "1m")
        .kill_on_drop(true);
    command
}

async fn run(program: &Path, cluster: &Cluster, line: &str) -> String {
    stdout(&mut command(program, cluster, line)).await
}

/// Kills each member in turn, and starts it with `program`.
async fn switch_all(cluster: &mut Cluster, program: &Path) {
    for member in &mut cluster.members {
        member.kill();
        member.set_command(server(program));
        member.restart().await;
    }
}

/// Lists the members of the cluster, and an added one.
fn initial_cluster(cluster: &Cluster, added: &Member) -> String {
    let members = cluster.members.iter().chain([added]);
    let named = members.map(|member| format!("{}={}", member.name, member.peer_url()));
    named.collect::<Vec<_>>().join(",")
}

async fn start_all(cluster: &mut Cluster) {
    cluster.members.iter_mut().for_each(Member::start);
    cluster.all_ready().await.unwrap();
}

async fn wait_for_status(cluster: &Cluster, text: &str) {
    wait_until(text, async || {
        let page = output(&mut command(&current(), cluster, "status")).await;
        String::from_utf8_lossy(&page.stdout).contains(text)
    })
    .await;
}

#[tokio::test]
async fn script_of_the_manual_upgrades_and_rolls_back() {
    kill_at_each_step("upgrade", Some(&previous_release().await)).await;
}

/// The remedy in the refusal of that layout.
#[tokio::test]
async fn layout_9_opens_after_the_previous_release_has_used_it() {
    let fixture = Path::new(FIXTURES).join("9");
    let mut cluster = with_killed_directory(&fixture);
    switch_all(&mut cluster, &previous_release().await).await;
    let has_raised = async || cluster.members[0].log_text().contains("raised the format");
    wait_until("the format is raised", has_raised).await;
    switch_all(&mut cluster, &current()).await;
    check_answers(&fixture, &cluster.members[0]);
}

#[tokio::test]
async fn all_that_this_build_has_written_returns_with_the_previous_release() {
    let (old, new) = (previous_release().await, current());
    let mut cluster = Cluster::start_with(&server(&old), 3, &["--bcrypt-cost=4"]).await;
    switch_all(&mut cluster, &new).await;
    let endpoint = cluster.members[0].endpoint();
    let mut clients = cluster.clients().await;
    write_randomly(&mut clients, 1, 400).await;
    let directory = ::http::Request::put("/v2/keys/tree/directory?dir=true&ttl=9000")
        .header("host", "localhost")
        .body(String::new());
    let created = http::send(&endpoint, directory.unwrap()).await;
    assert!(created.status().is_success());
    for line in ["quota set app/ --keys=9000", "member prefer m2"] {
        run(&new, &cluster, line).await;
    }
    crate::common::auth::enable(&mut clients, &[]).await;
    let root = format!("--user=root:{}", crate::common::auth::PASSWORD);
    run(&new, &cluster, &format!("{root} defrag --cluster")).await;
    let token = log_in(&mut clients, "root").await;
    let before = facts(&endpoint).await;
    let quotas = run(&new, &cluster, &format!("{root} quota list -o json")).await;

    switch_all(&mut cluster, &old).await;
    for member in &cluster.members {
        assert_eq!(facts(&member.endpoint()).await, before);
    }
    let read = with_token(&token, range("app/", "app0"));
    cluster.clients().await.kv.range(read).await.unwrap();
    let listed = run(&old, &cluster, &format!("{root} quota list -o json")).await;
    assert_eq!(listed, quotas);
    let preferred = run(&old, &cluster, &format!("{root} member prefer")).await;
    assert!(preferred.contains("m2"), "{preferred}");
    run(&old, &cluster, &format!("{root} auth disable")).await;
    let (code, node) = http::get(&endpoint, "/v2/keys/tree/directory").await;
    assert!(code == 200 && node["node"]["ttl"].is_number(), "{node}");
}

#[tokio::test]
async fn status_and_doctor_name_each_release_and_finish_names_the_old_witness() {
    let (old, new) = (previous_release().await, current());
    let mut cluster = Cluster::start_with(&server(&old), 2, &[]).await;
    let mut witness = cluster.extra_member("far");
    let addition = format!(
        "member add far --witness --peer-urls={}",
        witness.peer_url()
    );
    wait_until("the witness is added", async || {
        let added = output(&mut command(&old, &cluster, &addition)).await;
        added.status.success()
    })
    .await;
    witness.set_initial_cluster(&initial_cluster(&cluster, &witness), "existing");
    witness.add_flags(&["--witness"]);
    witness.set_command(server(&old));
    witness.restart().await;
    let refusal_has = async |cluster: &Cluster, text: &str| {
        wait_until(text, async || {
            let done = output(&mut command(&new, cluster, "upgrade finish --timeout=0s")).await;
            assert!(!done.status.success(), "{done:?}");
            String::from_utf8_lossy(&done.stderr).contains(text)
        })
        .await;
    };
    refusal_has(&cluster, "still runs 0.").await;

    switch_all(&mut cluster, &new).await;
    let releases = format!("on far; quorate {} on m1, m2", env!("CARGO_PKG_VERSION"));
    wait_for_status(&cluster, &releases).await;
    wait_for_status(&cluster, UNFINISHED).await;
    let report = output(&mut command(&new, &cluster, "doctor -o json")).await;
    let report = String::from_utf8(report.stdout).unwrap();
    assert!(report.contains(&releases), "{report}");
    assert!(report.contains(UNFINISHED), "{report}");
    refusal_has(&cluster, "still runs 0.").await;
    witness.kill();
    refusal_has(&cluster, "cannot be reached").await;

    witness.set_command(server(&new));
    witness.restart().await;
    let finished = run(&new, &cluster, "upgrade finish").await;
    assert!(finished.contains("is finished"), "{finished}");
    assert!(!run(&new, &cluster, "status").await.contains(UNFINISHED));
}

#[tokio::test]
async fn members_that_change_before_the_finish_keep_the_way_back() {
    let (old, new) = (previous_release().await, current());
    let mut cluster = Cluster::start_with(&server(&old), 3, &[]).await;
    switch_all(&mut cluster, &new).await;
    let succeeds = async |cluster: &Cluster, line: &str| {
        wait_until(line, async || {
            let done = output(&mut command(&new, cluster, line)).await;
            done.status.success()
        })
        .await;
    };
    succeeds(&cluster, "member remove m3").await;
    cluster.members.pop();
    let mut standby = cluster.extra_member("far");
    let url = standby.peer_url();
    succeeds(
        &cluster,
        &format!("member add far --standby --peer-urls={url}"),
    )
    .await;
    standby.set_initial_cluster(&initial_cluster(&cluster, &standby), "existing");
    standby.add_flags(&["--standby"]);
    standby.set_command(server(&new));
    standby.restart().await;
    cluster.members.push(standby);

    let refused = output(&mut command(&new, &cluster, "member switch far")).await;
    let refusal = String::from_utf8_lossy(&refused.stderr);
    assert!(refusal.contains("quorate upgrade finish"), "{refused:?}");
    run(&new, &cluster, "put key value").await;
    switch_all(&mut cluster, &old).await;
    succeeds(&cluster, "status --check --voters=2").await;
    assert_eq!(run(&old, &cluster, "get key").await, "key\nvalue\n");
}

#[tokio::test]
async fn cluster_that_both_releases_found_keeps_the_way_back() {
    let old = previous_release().await;
    let mut cluster = Cluster::prepare(&server(&current()), 3, &[]);
    // The new members serve before the old one has reported its format.
    cluster.members[..2].iter_mut().for_each(Member::start);
    for member in &mut cluster.members[..2] {
        member.ready().await.unwrap();
    }
    cluster.members[2].set_command(server(&old));
    cluster.members[2].restart().await;
    wait_for_status(&cluster, UNFINISHED).await;
    switch_all(&mut cluster, &current()).await;
    switch_all(&mut cluster, &old).await;
}

#[tokio::test]
async fn restored_cluster_is_new_and_has_the_newest_format() {
    let (old, new) = (previous_release().await, current());
    let source = Cluster::start_with(&server(&old), 1, &[]).await;
    run(&old, &source, "put key value").await;
    for (size, flag) in [(1, "--native"), (3, "--native"), (3, "--native=false")] {
        let mut cluster = Cluster::prepare(&server(&new), size, &[]);
        let file = cluster.dir().join("snapshot.db");
        let save = format!("snapshot save {flag} {}", text(&file));
        run(&old, &source, &save).await;
        for member in &cluster.members {
            blocking::make_dir(&["snapshot", "restore", text(&file)], member);
        }
        start_all(&mut cluster).await;
        let found = run(&new, &cluster, "get key -w json").await;
        let found: Value = serde_json::from_str(&found).unwrap();
        assert_eq!(found["count"], 1);
        assert!(found["header"]["revision"].as_i64().unwrap() > 1_000_000_000);
        let log = cluster.members[0].log_text();
        assert!(log.contains("raised the format"), "{size} {flag}: {log}");
        assert!(!run(&new, &cluster, "status").await.contains(UNFINISHED));
    }
}

#[tokio::test]
async fn recovery_of_an_unfinished_upgrade_keeps_the_way_back() {
    let (old, new) = (previous_release().await, current());
    let mut lost = Cluster::start_with(&server(&old), 1, &[]).await;
    switch_all(&mut lost, &new).await;
    run(&new, &lost, "put key value").await;
    lost.members[0].kill();
    let from = format!("--from={}", lost.members[0].data_dir.display());
    for size in [1, 3] {
        let mut cluster = Cluster::prepare(&server(&new), size, &[]);
        for member in &cluster.members {
            blocking::make_dir(&["recover", "apply", &from], member);
        }
        start_all(&mut cluster).await;
        switch_all(&mut cluster, &old).await;
        assert_eq!(run(&old, &cluster, "get key").await, "key\nvalue\n");
    }
}

#[tokio::test]
async fn previous_release_restores_the_snapshots_of_an_unfinished_upgrade() {
    let (old, new) = (previous_release().await, current());
    let mut source = Cluster::start_with(&server(&old), 1, &[]).await;
    switch_all(&mut source, &new).await;
    run(&new, &source, "put key value").await;
    for flag in ["--native", "--native=false"] {
        let mut cluster = Cluster::prepare(&server(&old), 1, &[]);
        let file = cluster.dir().join("snapshot.db");
        let save = format!("snapshot save {flag} {}", text(&file));
        run(&new, &source, &save).await;
        let restore = cluster.members[0].creation_flags(&["snapshot", "restore", text(&file)]);
        blocking::run(&old, &restore);
        start_all(&mut cluster).await;
        assert_eq!(run(&old, &cluster, "get key").await, "key\nvalue\n");
    }
}

#[tokio::test]
async fn both_releases_continue_and_restore_one_backup() {
    let (old, new) = (previous_release().await, current());
    let mut cluster = Cluster::start_with(&server(&old), 1, &[]).await;
    let backup = cluster.dir().join("backup").display().to_string();
    let probe = cluster.dir().join("probe.db");
    let restores = async |program: &Path, cluster: &Cluster, revision: i64| {
        let file = text(&probe);
        let line = format!("backup restore {backup} --rev={revision} --snapshot-file={file}");
        let done = output(&mut command(program, cluster, &line)).await;
        done.status.success() && fs::remove_file(&probe).is_ok()
    };
    let mut revisions = Vec::new();
    for program in [&old, &new, &old] {
        switch_all(&mut cluster, program).await;
        let line = format!("backup run {backup}");
        let _running = Running::start(&mut command(program, &cluster, &line));
        let mut clients = Clients::to(&cluster.members[0].endpoint()).await;
        let revision = crate::common::put(&mut clients, "key", "value").await;
        wait_until("the backup has the write", async || {
            restores(program, &cluster, revision).await
        })
        .await;
        revisions.push(revision);
    }
    for program in [&old, &new] {
        run(program, &cluster, &format!("backup verify {backup}")).await;
        for revision in &revisions {
            assert!(restores(program, &cluster, *revision).await, "{revision}");
        }
    }
}
