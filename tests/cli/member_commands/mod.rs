//! Guided membership changes: `member add --wait`, `member replace`, `member remove`.
//!
//! Each change is one command that can be interrupted and repeated. No change loses the quorum.

mod arguments;
mod repeated;

use std::process::{Output, Stdio};

use quorate_proto::etcdserverpb::{MemberRemoveRequest, MemberUpdateRequest};
use serde_json::Value;
use tokio::{
    io::{AsyncBufReadExt, AsyncReadExt, BufReader, Lines},
    process::{Child, ChildStdout, Command},
    time::timeout,
};

use crate::common::{Cluster, DEADLINE, Member, auth, command::add_member, put, wait_for};

/// Builds a `quorate` command without configuration from the environment.
fn quorate(endpoints: &[String], args: &[&str]) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_quorate"));
    command
        .args(args)
        .arg(format!("--endpoints={}", endpoints.join(",")));
    for (name, _) in
        std::env::vars_os().filter(|(name, _)| name.to_string_lossy().starts_with("ETCD"))
    {
        command.env_remove(name);
    }
    command.kill_on_drop(true);
    command
}

async fn output(endpoints: &[String], args: &[&str]) -> Output {
    let output = timeout(
        DEADLINE,
        quorate(endpoints, args).stdin(Stdio::null()).output(),
    )
    .await;
    output
        .expect("the command ends in time")
        .expect("the command can be run")
}

/// Runs a command that must succeed. Returns its stdout and stderr.
async fn expect_success(endpoints: &[String], args: &[&str]) -> (String, String) {
    let output = output(endpoints, args).await;
    let stdout = text(&output.stdout);
    let stderr = text(&output.stderr);
    assert!(output.status.success(), "{args:?}: {stdout}{stderr}");
    (stdout, stderr)
}

/// Runs a command that must fail with exit code `code`. Returns its stderr.
async fn expect_failure(endpoints: &[String], args: &[&str], code: i32) -> String {
    let output = output(endpoints, args).await;
    assert_eq!(output.status.code(), Some(code), "{args:?}: {output:?}");
    text(&output.stderr)
}

fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

/// Repeats `member list --detail` until `condition` accepts the members.
async fn wait_for_details(
    endpoints: &[String],
    what: &str,
    condition: impl Fn(&[Value]) -> bool,
) -> Vec<Value> {
    wait_for(what, async || {
        let (stdout, _) =
            expect_success(endpoints, &["member", "list", "--detail", "-w", "json"]).await;
        let list: Value = serde_json::from_str(&stdout).expect("the list is JSON");
        let members = list.as_array().expect("the list has members").clone();
        condition(&members).then_some(members)
    })
    .await
}

/// Waits until all members are healthy. The commands refuse risky changes before that.
async fn all_healthy(endpoints: &[String], size: usize) -> Vec<Value> {
    wait_for_details(endpoints, "all members are healthy", |members| {
        members.len() == size
            && members
                .iter()
                .all(|member| member["health"] == "healthy" && member["lag"].is_u64())
    })
    .await
}

fn roles(members: &[Value]) -> Vec<(&str, &str)> {
    let mut roles: Vec<_> = members
        .iter()
        .map(|member| {
            (
                member["name"].as_str().unwrap_or_default(),
                member["role"].as_str().unwrap(),
            )
        })
        .collect();
    roles.sort_unstable();
    roles
}

fn id_of(members: &[Value], name: &str) -> String {
    let member = members
        .iter()
        .find(|member| member["name"] == name)
        .expect("the member is in the list");
    member["id"].as_str().expect("an id is text").to_owned()
}

/// A guided change in progress.
struct GuidedChange {
    child: Child,
    lines: Lines<BufReader<ChildStdout>>,
}

impl GuidedChange {
    fn start(endpoints: &[String], args: &[&str]) -> Self {
        let mut command = quorate(endpoints, args);
        let mut child = command
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .unwrap();
        let lines = BufReader::new(child.stdout.take().expect("standard output is a pipe")).lines();
        Self { child, lines }
    }

    /// Waits for the printed settings of the new member. Returns its `ETCD_INITIAL_CLUSTER`.
    async fn settings(&mut self) -> String {
        let mut cluster = None;
        loop {
            let line = timeout(DEADLINE, self.lines.next_line())
                .await
                .expect("the settings are printed in time")
                .expect("text");
            let Some(line) = line else {
                panic!("no settings: {}", self.stderr().await)
            };
            if let Some(value) = line.strip_prefix("ETCD_INITIAL_CLUSTER=") {
                cluster = Some(value.trim_matches('"').to_owned());
            }
            if line == "ETCD_INITIAL_CLUSTER_STATE=\"existing\"" {
                return cluster.expect("the line before has the members");
            }
        }
    }

    /// Waits until the command has succeeded. Returns the rest of its output.
    async fn finish(mut self) -> String {
        let mut printed = String::new();
        while let Some(line) = timeout(DEADLINE, self.lines.next_line())
            .await
            .expect("the command ends in time")
            .expect("text")
        {
            printed.push_str(&line);
            printed.push('\n');
        }
        let stderr = self.stderr().await;
        let status = self.child.wait().await.expect("it can be waited for");
        assert!(status.success(), "{status}: {printed}{stderr}");
        printed
    }

    async fn stderr(&mut self) -> String {
        let mut stderr = String::new();
        self.child
            .stderr
            .take()
            .expect("a pipe, taken once")
            .read_to_string(&mut stderr)
            .await
            .expect("text");
        stderr
    }

    async fn kill(mut self) {
        self.child.kill().await.expect("a child can be killed");
    }
}

/// Starts the new member with the printed settings.
async fn start_member(member: &mut Member, initial_cluster: String) {
    member.set_initial_cluster(&initial_cluster, "existing");
    member.restart().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn detailed_list_shows_roles_and_unreachable_members() {
    let mut cluster = Cluster::start(3, &[]).await;
    let endpoints = cluster.endpoints();
    let members = all_healthy(&endpoints, 3).await;
    let mut kinds: Vec<&str> = roles(&members).into_iter().map(|(_, role)| role).collect();
    kinds.sort_unstable();
    assert_eq!(kinds, ["follower", "follower", "leader"]);
    for member in &members {
        assert!(
            member["db_size"].as_u64() > Some(0) && member["in_use"].as_u64() > Some(0),
            "{member}"
        );
        assert!(
            member["version"].is_string() && member["term"].as_u64() > Some(0),
            "{member}"
        );
        assert_eq!(member["endpoint"], member["client_urls"][0]);
    }

    let leader = cluster.leader().await;
    cluster.members[leader].kill();
    let name = cluster.members[leader].name.clone();
    let members = wait_for_details(&endpoints, "the others have a leader", |members| {
        members
            .iter()
            .filter(|member| member["health"] == "healthy")
            .count()
            == 2
    })
    .await;
    let dead = members
        .iter()
        .find(|member| member["name"] == name.as_str())
        .unwrap();
    assert!(
        dead["error"].as_str().unwrap().contains("refused"),
        "{dead}"
    );
    assert_eq!(
        (&dead["role"], &dead["lag"]),
        (&Value::from("follower"), &Value::Null)
    );

    // A member that accepts connections but never responds costs at most the command timeout.
    let second = (0..3).find(|&i| i != leader).unwrap();
    cluster.members[second].pause();
    let third = (0..3).find(|&i| i != leader && i != second).unwrap();
    let alone = [cluster.members[third].endpoint()];
    let (table, stderr) = expect_success(
        &alone,
        &[
            "member",
            "list",
            "--detail",
            "-w",
            "table",
            "--command-timeout=3s",
        ],
    )
    .await;
    assert!(
        stderr.contains("this list is not confirmed by a quorum"),
        "{stderr}"
    );
    assert!(table.contains("no answer in time"), "{table}");
    assert_eq!(table.matches("unhealthy").count(), 3, "{table}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn removal_that_loses_quorum_is_refused() {
    let mut cluster = Cluster::start(3, &[]).await;
    let endpoints = cluster.endpoints();
    let members = all_healthy(&endpoints, 3).await;
    let dead = id_of(&members, "m3");
    let healthy = id_of(&members, "m2");
    cluster.members[2].kill();
    wait_for_details(&endpoints, "the others have a leader", |members| {
        members
            .iter()
            .filter(|member| member["health"] == "healthy")
            .count()
            == 2
    })
    .await;

    let arithmetic = "now voters 3, quorum 2, healthy 2; then voters 2, quorum 2, healthy 1";
    for args in [
        &["member", "remove", "m2"][..],
        &["member", "remove", &healthy],
        &["member", "remove", "m2", "--dry-run"],
    ] {
        let stderr = expect_failure(&endpoints, args, 1).await;
        assert!(
            stderr.contains(&format!(
                "Error: removing m2 ({healthy}) would lose the quorum: {arithmetic}\n"
            )),
            "{stderr}"
        );
        assert!(stderr.contains("Not healthy: m3"), "{stderr}");
    }
    let (plan, _) = expect_success(
        &endpoints,
        &[
            "member",
            "remove",
            "m2",
            "--dry-run",
            "--even-if-quorum-is-lost",
        ],
    )
    .await;
    assert!(
        plan.contains(&format!(
            "remove m2 ({healthy}): voters 3 → 2, quorum 2 → 2, healthy 2 → 1"
        )),
        "{plan}"
    );

    let (printed, stderr) = expect_success(&endpoints, &["member", "remove", &dead]).await;
    assert!(
        printed.starts_with(&format!("Member {dead:>16} removed from cluster ")),
        "{printed}"
    );
    assert_eq!(
        stderr,
        format!("remove m3 ({dead}): voters 3 → 2, quorum 2 → 2, healthy 2 → 2\n")
    );
    // Removing a member that is already gone succeeds.
    let (printed, _) = expect_success(&endpoints, &["member", "remove", &dead]).await;
    assert!(
        printed.starts_with(&format!("Member {dead:>16} is not in cluster ")),
        "{printed}"
    );
    let (json, _) = expect_success(&endpoints, &["member", "remove", &dead, "-w", "json"]).await;
    let json: Value = serde_json::from_str(&json).unwrap();
    assert_eq!(json["members"].as_array().map(Vec::len), Some(2));
    let (printed, _) = expect_success(&endpoints, &["member", "remove", "m3"]).await;
    assert_eq!(printed, "Member m3 is not in the cluster\n");

    // The name is added again, and its member has not started.
    add_member(&cluster, "m3", true).await;
    let error = expect_failure(&endpoints, &["member", "remove", "m3"], 1).await;
    assert!(
        error.contains("has no name until it has started"),
        "{error}"
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn leader_transfers_leadership_before_removal() {
    let cluster = Cluster::stable(3, &[]).await;
    all_healthy(&cluster.endpoints(), 3).await;
    let leader = cluster.leader().await;
    // The command gets only the leader's endpoint, and finds the others itself.
    let through = [cluster.members[leader].endpoint()];
    let name = cluster.members[leader].name.as_str();
    let (printed, stderr) = expect_success(&through, &["member", "remove", name]).await;
    assert_eq!(printed.lines().count(), 1, "{printed}");
    let stderr: Vec<&str> = stderr.lines().collect();
    assert!(
        stderr[0].starts_with(&format!("move leadership from {name} ")),
        "{stderr:?}"
    );
    assert!(
        stderr[1].starts_with(&format!("remove {name} ")),
        "{stderr:?}"
    );
    let rest: Vec<String> = cluster
        .members
        .iter()
        .filter(|member| member.name != name)
        .map(|member| member.endpoint())
        .collect();
    all_healthy(&rest, 2).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn interrupted_add_resumes() {
    let mut cluster = Cluster::start(1, &[]).await;
    let endpoints = cluster.endpoints();
    all_healthy(&endpoints, 1).await;
    let joiner = cluster.add_extra_member("m2");
    let urls = format!("--peer-urls={}", joiner.peer_url());
    let add = ["member", "add", "m2", &urls, "--wait"];

    let mut first = GuidedChange::start(&endpoints, &add);
    let settings = first.settings().await;
    first.kill().await;
    // The repeated command prints the same settings, and `--timeout` limits its wait.
    let stderr = expect_failure(&endpoints, &[&add[..], &["--timeout=4s"]].concat(), 1).await;
    assert!(
        stderr.contains("not done within 4s: wait until m2 "),
        "{stderr}"
    );
    let mut second = GuidedChange::start(&endpoints, &add);
    assert_eq!(second.settings().await, settings);
    start_member(joiner, settings).await;
    let printed = second.finish().await;
    assert!(printed.contains("promoted in cluster"), "{printed}");

    assert_eq!(all_healthy(&endpoints, 2).await.len(), 2);
    let (printed, stderr) = expect_success(&endpoints, &add).await;
    assert!(
        printed.contains("is a voting member of cluster"),
        "{printed}"
    );
    assert_eq!(stderr, "");
    // The name or the peer URLs of a member cannot be given to another member.
    let stderr = expect_failure(&endpoints, &["member", "add", "m3", &urls, "--wait"], 1).await;
    assert!(stderr.contains("not m3"), "{stderr}");
    let stderr = expect_failure(
        &endpoints,
        &[
            "member",
            "add",
            "m2",
            "--peer-urls=http://127.0.0.1:1",
            "--wait",
        ],
        1,
    )
    .await;
    assert!(stderr.contains("the name m2 belongs to member"), "{stderr}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn replaced_leader_leaves_after_new_member_votes() {
    let mut cluster = Cluster::start(3, &[]).await;
    let endpoints = cluster.endpoints();
    all_healthy(&endpoints, 3).await;
    let old = cluster.members[cluster.leader().await].name.clone();
    let joiner = cluster.add_extra_member("m4");
    let urls = format!("--peer-urls={}", joiner.peer_url());
    // An unknown member is not mistaken for an interrupted replacement.
    let stderr = expect_failure(&endpoints, &["member", "replace", "m9", "m4", &urls], 1).await;
    assert!(
        stderr.contains("no member has the id or name m9") && stderr.contains("the members are m"),
        "{stderr}"
    );
    assert!(
        stderr.contains(&format!("quorate member add m4 {urls} --wait")),
        "{stderr}"
    );
    assert_eq!(all_healthy(&endpoints, 3).await.len(), 3);
    let replace = ["member", "replace", &old, "m4", &urls];
    let mut guided = GuidedChange::start(&endpoints, &replace);
    let settings = guided.settings().await;
    start_member(joiner, settings).await;
    let printed = guided.finish().await;
    let printed: Vec<&str> = printed.lines().collect();
    assert!(
        matches!(&printed[..], [promoted, removed] if promoted.contains("promoted in") && removed.contains("removed from"))
    );

    let rest: Vec<String> = cluster
        .members
        .iter()
        .filter(|member| member.name != old)
        .map(|member| member.endpoint())
        .collect();
    let members = all_healthy(&rest, 3).await;
    assert!(
        !roles(&members).iter().any(|(name, _)| *name == old),
        "{members:?}"
    );
    let (printed, _) = expect_success(&rest, &replace).await;
    assert!(
        printed.contains("is a voting member of cluster"),
        "{printed}"
    );

    // A replacement that stopped after removing the dead member continues, also by name.
    let dead = cluster
        .members
        .iter_mut()
        .find(|member| member.name != old && member.name != "m4")
        .unwrap();
    dead.kill();
    let name = dead.name.clone();
    let rest: Vec<String> = cluster
        .members
        .iter()
        .filter(|member| ![&old, &name].contains(&&member.name))
        .map(|member| member.endpoint())
        .collect();
    wait_for_details(&rest, "the others have a leader", |members| {
        members
            .iter()
            .filter(|member| member["health"] == "healthy")
            .count()
            == 2
    })
    .await;
    expect_success(&rest, &["member", "remove", &id_of(&members, &name)]).await;
    let joiner = cluster.add_extra_member("m5");
    let urls = format!("--peer-urls={}", joiner.peer_url());
    let mut guided = GuidedChange::start(&rest, &["member", "replace", &name, "m5", &urls]);
    let settings = guided.settings().await;
    start_member(joiner, settings).await;
    assert!(guided.finish().await.contains("promoted in cluster"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn dead_member_is_replaced_under_its_old_name() {
    let mut cluster = Cluster::start(3, &[]).await;
    let endpoints = cluster.endpoints();
    let members = all_healthy(&endpoints, 3).await;
    let old = id_of(&members, "m3");
    cluster.members[2].kill();
    std::fs::remove_dir_all(&cluster.members[2].data_dir).unwrap();
    wait_for_details(&endpoints, "the others have a leader", |members| {
        members
            .iter()
            .filter(|member| member["health"] == "healthy")
            .count()
            == 2
    })
    .await;
    let urls = format!("--peer-urls={}", cluster.members[2].peer_url());
    let replace = ["member", "replace", "m3", "m3", &urls];
    let mut first = GuidedChange::start(&endpoints, &replace);
    let settings = first.settings().await;
    first.kill().await;
    let mut second = GuidedChange::start(&endpoints, &replace);
    assert_eq!(second.settings().await, settings);
    start_member(&mut cluster.members[2], settings).await;
    assert!(second.finish().await.contains("promoted in cluster"));
    let members = all_healthy(&endpoints, 3).await;
    assert_ne!(id_of(&members, "m3"), old);
    let (printed, _) = expect_success(&endpoints, &replace).await;
    assert!(
        printed.contains("is a voting member of cluster"),
        "{printed}"
    );
}

/// Regression: the entry for this id stopped every member, also after a restart.
#[tokio::test]
async fn member_with_id_zero_is_not_found() {
    let cluster = Cluster::start(1, &["--strict-reconfig-check=false"]).await;
    let mut clients = cluster.clients().await;
    let update = clients.cluster.member_update(MemberUpdateRequest {
        id: 0,
        peer_ur_ls: vec!["http://a:1".into()],
    });
    assert!(auth::refused(update.await).contains("member not found"));
    let removal = clients.cluster.member_remove(MemberRemoveRequest { id: 0 });
    assert!(auth::refused(removal.await).contains("member not found"));
    put(&mut clients, "still", "serves").await;
}
