//! `--source`: commands that read a snapshot, a backup or a stopped data directory.

use std::{
    collections::BTreeMap,
    fs,
    path::{Path, PathBuf},
};

use quorate_proto::authpb::permission::Type;
use rustix::process::Signal;

use crate::common::{
    Cluster, ServerCommand, auth,
    backup::{Backup, objects},
    command::Running,
    migration::text,
    put, shell,
};

/// Commands whose output must not depend on where the data is.
const READS: [&str; 15] = [
    "get /app/ --prefix -o json",
    "get /app/db --rev 2",
    "ls /app",
    "tree /app",
    "find db /app",
    "du /app/",
    "log /app/db",
    "log /app/gone",
    "diff --from-rev 2",
    "export",
    "user list",
    "user get alice --detail",
    "role list",
    "auth status",
    "lease list",
];

/// Runs a line that must succeed, and returns its standard output.
async fn output(cluster: &Cluster, line: &str) -> String {
    let transcript = shell::run(cluster, line).await;
    let lines = || transcript.lines();
    assert!(
        !lines().any(|it| it.starts_with("? ")),
        "{line}\n{transcript}"
    );
    let printed: Vec<_> = lines().filter(|it| !it.starts_with("! ")).collect();
    printed.join("\n")
}

/// Runs a line that must fail with an error that has `reason`.
async fn refused(cluster: &Cluster, line: &str, reason: &str) {
    let transcript = shell::run(cluster, line).await;
    assert!(
        transcript.contains("\n? ") && transcript.contains(reason),
        "{line}\n{transcript}"
    );
}

/// Runs [`READS`] in one shell.
async fn read_all(cluster: &Cluster, flags: &str) -> String {
    fs::write(cluster.dir().join("reads"), READS.join("\n")).unwrap();
    output(cluster, &format!("quorate shell reads {flags}")).await
}

/// Returns the contents of all files below a folder, and the names of its folders.
fn contents(folder: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let mut found = BTreeMap::new();
    for entry in fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            found.extend(contents(&path));
            found.insert(path, Vec::new());
        } else {
            found.insert(path.clone(), fs::read(path).unwrap());
        }
    }
    found
}

/// Writes three versions of `/app/db`, and compacts the first two. Returns the last revision.
async fn write_and_compact(cluster: &Cluster, backup: &Backup) -> i64 {
    let mut clients = cluster.clients().await;
    put(&mut clients, "/app/db", "first").await;
    put(&mut clients, "/app/db", "second").await;
    output(cluster, "quorate del /app/db").await;
    let revision = put(&mut clients, "/app/db", "third").await;
    backup.reaches(revision).await;
    output(
        cluster,
        &format!("quorate compaction --physical {revision}"),
    )
    .await;
    revision
}

#[tokio::test]
async fn each_kind_of_source_answers_like_its_cluster_without_a_login() {
    let mut cluster = Cluster::start(1, &["--bcrypt-cost=4"]).await;
    let mut clients = cluster.clients().await;
    for (key, value) in [("/app/db", "1"), ("/app/db", "2"), ("/app/web/port", "80")] {
        put(&mut clients, key, value).await;
    }
    output(
        &cluster,
        "quorate lease grant 900; quorate put /app/gone 1; quorate del /app/gone",
    )
    .await;
    auth::enable(&mut clients, &[(Type::Readwrite, "app/", "app0")]).await;
    let root = format!("--user=root:{}", auth::PASSWORD);
    let backup = Backup::local().encrypted();
    let process = backup.follow(&cluster.endpoints(), &[&root]).await;
    output(&cluster, &format!("quorate put /app/late 1 {root}")).await;
    process.stop(&backup).await;
    let expected = read_all(&cluster, &root).await;
    let origin = regex::Regex::new(r"\t[-\d]+T[:.\d]+Z\t(.*)\t127\.0\.0\.1\trequest").unwrap();
    let without_origins = origin
        .replace_all(&expected, "\tunknown\t$1\tunknown\tunknown")
        .into_owned();
    let recipient = backup.recipient.as_ref().unwrap();
    for flags in [
        "etcd.db",
        "native.db --native",
        &format!("secret.db --recipient {recipient}"),
    ] {
        output(&cluster, &format!("quorate snapshot save {flags} {root}")).await;
    }
    cluster.members[0].kill();

    let identity = format!("--identity {}", text(&backup.path("key.txt")));
    let data_dir = cluster.members[0].data_dir.clone();
    let before = (contents(&data_dir), contents(Path::new(&backup.url)));
    for source in [
        "etcd.db",
        "native.db",
        "- <native.db",
        &format!("file://{}/etcd.db", text(cluster.dir())),
        &format!("secret.db {identity}"),
        &format!("{} {identity}", backup.url),
        text(&data_dir),
        text(&data_dir.join("member/snap/db")),
    ] {
        let answers = read_all(&cluster, &format!("--source {source}")).await;
        let is_of_etcd = source.contains("etcd.db") || source.contains("secret.db");
        let expected = if is_of_etcd {
            &without_origins
        } else {
            &expected
        };
        assert_eq!(answers, *expected, "{source}");
    }
    assert!(before == (contents(&data_dir), contents(Path::new(&backup.url))));
}

#[tokio::test]
async fn writes_and_mistakes_are_refused_and_reach_no_cluster() {
    let cluster = Cluster::single().await;
    output(&cluster, "quorate put a 1; quorate snapshot save s.db").await;
    let only_read = "a source can only be read";
    for (line, reason) in [
        ("quorate put a 2 --source s.db", only_read),
        ("quorate --source s.db del a", only_read),
        ("quorate etcdctl del a --source s.db", "unknown flag"),
        ("quorate user add ann:secret --source s.db", only_read),
        ("quorate lock l --source s.db -- true", only_read),
        ("echo put a 2 | quorate shell --source s.db", only_read),
        (
            "echo 'if mod(a) = 2 then put a 2' | quorate shell --source s.db",
            only_read,
        ),
        ("quorate get a --at-rev 1", "no effect without --source"),
        (
            "echo get a --at-rev 1 | quorate shell --source s.db",
            "without --source",
        ),
        (
            "quorate get a --source s.db --at-rev 1",
            "no restore points",
        ),
        (
            "echo diff --from-source s.db --identity key | quorate shell --source s.db",
            "without --source",
        ),
        ("quorate shell --source - <s.db", "must be a file"),
        ("quorate export --source s.db --file s.db", "of the source"),
        (
            "quorate export --source - --file s.db <s.db",
            "of the source",
        ),
        (
            "quorate snapshot restore s.db --data-dir d; quorate export --source d --file d/new",
            "of the source",
        ),
        (
            "{ cat s.db; echo; } >longer.db; quorate get a --source longer.db",
            "longer.db",
        ),
        (
            "head -c -1 s.db | quorate snapshot status -",
            "the standard input",
        ),
        ("quorate get a --source ''", "--source"),
        (
            "quorate get a --source missing.db",
            "missing.db: No such file",
        ),
        (
            "head -c 5000 s.db >cut.db; quorate get a --source cut.db",
            "cut.db",
        ),
        ("mkdir empty; quorate get a --source empty", "has no backup"),
        (
            &format!(
                "quorate get a --source {}",
                text(&cluster.members[0].data_dir)
            ),
            "another process",
        ),
    ] {
        refused(&cluster, line, reason).await;
    }
    assert_eq!(output(&cluster, "quorate get a").await, "a\n1");

    // A line of the shell may name another source or a cluster.
    let script = "put a 2\nget a --source s.db\nget a";
    let line = format!("echo '{script}' | quorate shell");
    assert_eq!(output(&cluster, &line).await, "OK\na\n1\na\n2");
    let script = "get a --endpoints $ETCDCTL_ENDPOINTS\nif mod(a) = 2 then get a";
    let line = format!("echo \"{script}\" | quorate shell --source s.db");
    assert_eq!(output(&cluster, &line).await, "a\n2\nSUCCESS\n\na\n1");
}

#[tokio::test]
async fn backup_is_read_at_any_point_and_with_its_compacted_history() {
    let cluster = Cluster::single().await;
    let backup = Backup::local();
    let process = backup.follow(&cluster.endpoints(), &[]).await;
    let third = write_and_compact(&cluster, &backup).await;
    let time_of_third = backup.reaches(third).await;
    process.stop(&backup).await;
    // This process saves a second snapshot, which lacks the first versions.
    let process = backup.follow(&cluster.endpoints(), &["--native"]).await;
    put(&mut cluster.clients().await, "/app/db", "fourth").await;
    process.stop(&backup).await;

    let source = format!("--source {}", backup.url);
    let values = "-o csv | cut -d, -f5 | xargs";
    let get = "get /app/db --print-value-only";
    for (line, expected) in [
        (
            format!("quorate log /app/db {values}"),
            "value third fourth",
        ),
        (
            format!("quorate log /app/db {source} {values}"),
            "value first second third fourth",
        ),
        (
            format!("quorate log /app/db {source} --at-rev 3 {values}"),
            "value first second",
        ),
        (format!("quorate {get} {source}"), "fourth"),
        (format!("quorate {get} {source} --rev 2"), "first"),
        (
            format!("quorate {get} {source} --at {time_of_third}"),
            "third",
        ),
        (
            format!("quorate {get} {source} --at {time_of_third} --rev 3"),
            "second",
        ),
        (
            format!("echo '{get}\n{get} --rev 2' | quorate shell {source}"),
            "fourth\nfirst",
        ),
        (
            format!("quorate diff {source} --from-rev 2 --to-rev 3"),
            "changed /app/db\n-first\n+second",
        ),
        (
            format!(
                "quorate diff --from-source {} --from-at {time_of_third}",
                backup.url
            ),
            "changed /app/db\n-third\n+fourth",
        ),
    ] {
        assert_eq!(output(&cluster, &line).await, expected, "{line}");
    }
}

#[tokio::test]
async fn log_covers_all_timelines_and_the_history_in_a_snapshot() {
    let cluster = Cluster::single().await;
    let backup = Backup::local();
    output(&cluster, "quorate put k first; quorate put k second").await;
    let process = backup.follow(&cluster.endpoints(), &[]).await;
    output(&cluster, "quorate put k third").await;
    process.stop(&backup).await;
    let unrecorded = "quorate del k; quorate put a 1; quorate put a 2; quorate compaction 7";
    output(&cluster, unrecorded).await;
    let process = backup.follow(&cluster.endpoints(), &[]).await;
    process.stop(&backup).await;
    assert_eq!(backup.timelines().await.len(), 2);

    let source = format!("--source {}", backup.url);
    let log = format!("quorate log k {source} -o csv | cut -d, -f5 | xargs");
    assert_eq!(output(&cluster, &log).await, "value first second third");
    let transcript = shell::run(&cluster, &log).await;
    assert!(transcript.contains("lacks its deletion"), "{transcript}");
    let get = format!("quorate get k {source} --rev 2");
    assert_eq!(output(&cluster, &get).await, "k\nfirst");
}

#[tokio::test]
async fn log_shows_the_history_before_a_damaged_segment_with_a_key_from_a_pipe() {
    let cluster = Cluster::single().await;
    let backup = Backup::local().encrypted();
    let process = backup.follow(&cluster.endpoints(), &[]).await;
    write_and_compact(&cluster, &backup).await;
    let earlier = objects(&backup.url, "_segment_");
    put(&mut cluster.clients().await, "other", "1").await;
    process.stop(&backup).await;
    let mut later = objects(&backup.url, "_segment_");
    later.retain(|segment| !earlier.contains(segment));
    let process = backup.follow(&cluster.endpoints(), &[]).await;
    process.stop(&backup).await;
    let mut bytes = fs::read(&later[0]).unwrap();
    *bytes.last_mut().unwrap() ^= 1;
    fs::write(&later[0], bytes).unwrap();

    let key = backup.path("key.txt");
    let source = format!("--source {} --identity <(cat {})", backup.url, text(&key));
    let log = format!("quorate log /app/db {source} -o csv | cut -d, -f5 | xargs");
    assert_eq!(output(&cluster, &log).await, "value first second third");
}

#[tokio::test]
async fn separate_log_is_found_or_named() {
    let mut cluster = Cluster::prepare(&ServerCommand::under_test(), 1, &[]);
    let log = cluster.dir().join("log");
    cluster.members[0].add_flags(&["--wal-dir", text(&log)]);
    cluster.members[0].restart().await;
    output(&cluster, "quorate put a 1").await;
    cluster.members[0].kill();
    let data_dir = text(&cluster.members[0].data_dir);
    let get = format!("quorate get a --source {data_dir}");
    for line in [
        get.clone(),
        format!("mv log moved; {get} --wal-dir moved"),
        // A recovery leaves it so.
        format!("rm -rf {data_dir}/member/wal; mv moved {data_dir}/member/wal; {get}"),
    ] {
        assert_eq!(output(&cluster, &line).await, "a\n1", "{line}");
    }
}

#[tokio::test]
async fn history_is_whole_if_a_snapshot_is_the_newest_object() {
    let cluster = Cluster::single().await;
    let backup = Backup::local();
    let process = backup.follow(&cluster.endpoints(), &[]).await;
    write_and_compact(&cluster, &backup).await;
    process.stop(&backup).await;
    let earlier = objects(&backup.url, "_segment_");
    let process = backup.follow(&cluster.endpoints(), &[]).await;
    process.stop(&backup).await;
    for segment in objects(&backup.url, "_segment_") {
        if !earlier.contains(&segment) {
            fs::remove_file(segment).unwrap();
        }
    }
    let diff = format!("quorate diff --source {} --from-rev 2", backup.url);
    assert_eq!(
        output(&cluster, &diff).await,
        "changed /app/db\n-first\n+third"
    );
}

#[tokio::test]
async fn diff_with_an_old_directory_shows_what_a_recovery_has_lost() {
    let mut cluster = Cluster::start(3, &[]).await;
    output(&cluster, "quorate put kept 1; quorate get kept").await;
    cluster.members[0].kill();
    let others = cluster.endpoints()[1..].join(",");
    let lose = "quorate put lost 1; quorate put kept 2";
    output(&cluster, &format!("ETCDCTL_ENDPOINTS={others}; {lose}")).await;
    cluster.members[1].kill();
    cluster.members[2].kill();

    let [survivor, old] = [0, 1].map(|at| text(&cluster.members[at].data_dir).to_owned());
    let line = format!("quorate diff --from-source {survivor} --source {old}");
    assert_eq!(
        output(&cluster, &line).await,
        "changed kept\n-1\n+2\nadded lost\n+1"
    );
}

#[tokio::test]
async fn encrypted_backup_leaves_no_plain_file_and_opens_no_port() {
    let cluster = Cluster::single().await;
    let backup = Backup::local().encrypted();
    put(&mut cluster.clients().await, "a", "secret").await;
    let process = backup.follow(&cluster.endpoints(), &["--native"]).await;
    process.stop(&backup).await;
    let get = format!("quorate get a --source {}", backup.url);
    refused(&cluster, &get, "--identity").await;

    let temporary = backup.path("temporary");
    fs::create_dir(&temporary).unwrap();
    let key = backup.path("key.txt");
    let line = format!(
        "exec quorate shell --source {} --identity {}",
        backup.url,
        text(&key)
    );
    let mut running = Running::start(shell::bash(&cluster, &line).env("TMPDIR", &temporary));
    running.write_line("get a").await;
    assert_eq!(running.lines(2).await, ["a", "secret"]);
    assert!(contents(&temporary).is_empty());
    assert_eq!(named_sockets(running.child.id().unwrap()), [""; 0]);
    running.signal(Signal::KILL);
    running.finish().await;
    assert!(contents(&temporary).is_empty());
}

/// Returns the sockets of a process that have an address.
fn named_sockets(process: u32) -> Vec<String> {
    // These are the tables of Linux. A socket without an address has 7 columns, and only in this one.
    let unix = fs::read_to_string("/proc/net/unix").unwrap();
    let rows = unix
        .lines()
        .map(|row| row.split_whitespace().collect::<Vec<_>>());
    let unnamed: Vec<_> = rows
        .filter(|columns| columns.len() == 7)
        .map(|columns| format!("socket:[{}]", columns[6]))
        .collect();
    let descriptors = fs::read_dir(format!("/proc/{process}/fd")).unwrap();
    let targets = descriptors.filter_map(|entry| fs::read_link(entry.unwrap().path()).ok());
    targets
        .map(|target| text(&target).to_owned())
        .filter(|target| target.starts_with("socket:") && !unnamed.contains(target))
        .collect()
}

#[tokio::test]
async fn drill_restores_a_backup_with_users_and_refuses_two_timelines() {
    let cluster = Cluster::start(1, &["--bcrypt-cost=4"]).await;
    let backup = Backup::local().encrypted();
    let mut clients = cluster.clients().await;
    put(&mut clients, "a", "1").await;
    auth::enable(&mut clients, &[(Type::Read, "a", "")]).await;
    let root = format!("--user=root:{}", auth::PASSWORD);
    let process = backup.follow(&cluster.endpoints(), &[&root]).await;
    output(&cluster, &format!("quorate put b 1 {root}")).await;
    process.stop(&backup).await;
    let printed = backup.run("verify", &["--drill"]).await.unwrap();
    assert!(
        printed.contains("restored revision 3, and read 2 keys"),
        "{printed}"
    );

    let other = Cluster::single().await;
    let process = backup.follow(&other.endpoints(), &[]).await;
    process.stop(&backup).await;
    backup.run("verify", &[]).await.unwrap();
    let refusal = backup.run("verify", &["--drill"]).await.unwrap_err();
    assert!(
        refusal.contains("the drill has failed: the backup has 2 timelines"),
        "{refusal}"
    );
}
