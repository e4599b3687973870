//! Follows the remedies that errors name, as an operator would.

use std::{fs, path::Path};

use super::{
    Cluster, Member,
    command::{self, Running},
    wait_for,
};

/// Starts a member that must exit instead of serving. Returns the last line of its log.
pub async fn refusal(member: &mut Member) -> String {
    member.start();
    member.ready().await.expect_err("it must not serve");
    last_line(member)
}

/// Waits until a running member exits with an error. Returns the last line of its log.
pub async fn fault(member: &mut Member) -> String {
    assert_eq!(
        wait_for("the member exits", async || member.exited())
            .await
            .code(),
        Some(1)
    );
    last_line(member)
}

fn last_line(member: &Member) -> String {
    member.log_text().lines().last().unwrap().to_owned()
}

/// Runs `quorate` with the running members as endpoints. Returns its exit code, and all that it
/// printed.
pub async fn attempt(cluster: &Cluster, args: &[impl AsRef<str>]) -> (i32, String) {
    let output = command::output(&mut client_of(cluster, args)).await;
    (
        output.status.code().unwrap(),
        String::from_utf8([output.stdout, output.stderr].concat()).unwrap(),
    )
}

/// Like [`attempt`], for a command that must succeed.
pub async fn step(cluster: &Cluster, args: &[impl AsRef<str>]) -> String {
    let (code, printed) = attempt(cluster, args).await;
    assert_eq!(code, 0, "{printed}");
    printed
}

/// Like [`attempt`], for a command that must fail and print `advice`.
pub async fn refused_step(cluster: &Cluster, args: &[impl AsRef<str>], advice: &str) -> String {
    let (code, printed) = attempt(cluster, args).await;
    assert!(
        code != 0 && printed.contains(advice),
        "exit code {code}: {printed}"
    );
    printed
}

fn client_of(cluster: &Cluster, args: &[impl AsRef<str>]) -> tokio::process::Command {
    let running: Vec<_> = cluster
        .members
        .iter()
        .filter(|member| member.is_running())
        .map(Member::endpoint)
        .collect();
    let mut client = command::quorate(
        &running,
        &args.iter().map(AsRef::as_ref).collect::<Vec<_>>(),
    );
    // The defaults are too short for a busy machine.
    client
        .env("ETCDCTL_COMMAND_TIMEOUT", "20s")
        .env("ETCDCTL_DIAL_TIMEOUT", "20s");
    client
}

/// Returns the arguments of the first command in backticks that begins with `quorate` and
/// `beginning`.
pub fn advised(text: &str, beginning: &str) -> Vec<String> {
    let mut commands = text
        .split('`')
        .filter_map(|part| part.strip_prefix("quorate "));
    let found = commands.find(|command| command.starts_with(beginning));
    found
        .unwrap_or_else(|| panic!("`{beginning}` is not advised: {text}"))
        .split(' ')
        .map(str::to_owned)
        .collect()
}

/// Returns the arguments of a `member replace` that gives a member a new id, under its name and
/// URL.
pub fn replacement(member: &Member, id: u64) -> Vec<String> {
    let url = format!("--peer-urls={}", member.peer_url());
    ["member", "replace", &format!("{id:x}"), &member.name, &url]
        .map(str::to_owned)
        .into()
}

/// Runs `member replace` with these arguments. Empties the stopped member `at`, and starts it with
/// the printed settings.
pub async fn replace(cluster: &mut Cluster, at: usize, args: &[String]) {
    let mut replacing = Running::start(&mut client_of(cluster, args));
    let initial_cluster = loop {
        if let Some(list) = replacing.lines(1).await[0].strip_prefix("ETCD_INITIAL_CLUSTER=") {
            break list.trim_matches('"').to_owned();
        }
    };
    let member = &mut cluster.members[at];
    fs::remove_dir_all(&member.data_dir).unwrap();
    member.set_initial_cluster(&initial_cluster, "existing");
    member.restart().await;
    let (printed, code) = replacing.finish().await;
    assert_eq!(code, Some(0), "{printed:?}");
}

/// Replaces a text by another of the same length, wherever the file has it.
pub fn falsify(file: &Path, right: &str, wrong: &str) {
    let before = fs::read(file).unwrap();
    let after = regex::bytes::Regex::new(right)
        .unwrap()
        .replace_all(&before, wrong.as_bytes());
    assert!(after != before, "{} lacks {right}", file.display());
    fs::write(file, after).unwrap();
}
