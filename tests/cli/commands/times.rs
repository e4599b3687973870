//! Who changed what and when: `log`, `watch`, and times in place of revisions.

use quorate_proto::authpb::permission::Type;
use serde_json::Value;

use crate::common::{
    Cluster,
    auth::{self, PASSWORD},
    shell, wait_until,
};

/// Runs a line that must succeed without a note, and returns its output.
async fn output(cluster: &Cluster, line: &str) -> String {
    let transcript = shell::run(cluster, line).await;
    let is_output = |it: &str| !it.starts_with("? ") && !it.starts_with("! ");
    assert!(transcript.lines().all(is_output), "{line}\n{transcript}");
    transcript.trim_end().to_owned()
}

async fn assert_reports(cluster: &Cluster, line: &str, parts: &[&str]) {
    let transcript = shell::run(cluster, line).await;
    let has_all = parts.iter().all(|part| transcript.contains(part));
    assert!(has_all, "{line}\n{transcript}");
}

/// Returns these fields of each row of a command, as words.
async fn fields(cluster: &Cluster, line: &str, names: &[&str]) -> Vec<String> {
    let json = output(cluster, &format!("{line} -o json")).await;
    let word = |value: &Value| value.as_str().map_or_else(|| value.to_string(), Into::into);
    let words = |row: &Value| Vec::from_iter(names.iter().map(|name| word(&row[name]))).join(" ");
    let rows: Vec<Value> = serde_json::from_str(&json).unwrap();
    rows.iter().map(words).collect()
}

fn by(user: &str) -> String {
    format!("quorate --user {user}:{PASSWORD}")
}

/// Starts a cluster in which `alice` may read and write the keys below `/app/`.
async fn cluster_with_users(size: usize) -> Cluster {
    auth::cluster(size, &[], &[(Type::Readwrite, "/app/", "/app0")]).await
}

/// Writes `k` three times, and returns the times of these revisions, 2 to 4.
async fn three_versions(cluster: &Cluster) -> Vec<String> {
    let line = "quorate put k one; quorate put k two; quorate put k three";
    output(cluster, line).await;
    let times = fields(cluster, "quorate log k", &["time"]).await;
    assert!(times.is_sorted_by(|one, next| one < next), "{times:?}");
    times
}

#[tokio::test]
async fn deleted_folder_has_an_author_on_each_member_and_stays_readable() {
    let cluster = cluster_with_users(3).await;
    let (root, alice) = (by("root"), by("alice"));
    let input = r#"printf '{"key":"/app/k%s","value":"v"}\n' {100..399} >in"#;
    shell::run(&cluster, &format!("{input}; {root} import in")).await;
    let delete = format!("{alice} del --prefix /app/");
    assert_eq!(output(&cluster, &delete).await, "300");

    let log = format!("{root} log --prefix /app/ -n 1");
    let names = ["event", "user", "address", "cause"];
    for endpoint in cluster.endpoints() {
        let line = format!("ETCDCTL_ENDPOINTS={endpoint} {log}");
        let rows = fields(&cluster, &line, &names).await;
        assert_eq!(rows, ["DELETE alice 127.0.0.1 request"; 300]);
    }
    let table = shell::run(&cluster, &format!("{log} -o table")).await;
    assert_eq!(table.matches("alice@127.0.0.1").count(), 4, "{table}");
    assert!(table.contains("(297 more)") && table.contains("add -o plain"));
}

#[tokio::test]
async fn vanished_registration_tells_expiry_from_revocation() {
    let cluster = cluster_with_users(1).await;
    let (root, alice) = (by("root"), by("alice"));
    let register = |ttl, key| {
        format!("L=$({alice} lease grant {ttl} | cut -d' ' -f2); {alice} put {key} up --lease $L")
    };
    let revoke = format!("{}; {root} lease revoke $L", register(600, "/app/a"));
    output(&cluster, &revoke).await;
    output(&cluster, &register(4, "/app/b")).await;
    wait_until("the lease has expired", async || {
        let get = format!("{root} get /app/b");
        output(&cluster, &get).await.is_empty()
    })
    .await;

    let log = format!("{root} log --prefix /app/ --since 10m");
    assert_eq!(
        fields(&cluster, &log, &["event", "key", "author", "cause"]).await,
        [
            "PUT /app/a alice@127.0.0.1 request",
            "DELETE /app/a root@127.0.0.1 lease revocation",
            "PUT /app/b alice@127.0.0.1 request",
            "DELETE /app/b cluster lease expiry",
        ]
    );
}

#[tokio::test]
async fn ended_burst_names_its_busiest_author_only_to_root() {
    let cluster = cluster_with_users(1).await;
    let (root, alice) = (by("root"), by("alice"));
    let burst = format!("printf 'put /app/jobs/%s x\\n' {{1..20}} | {alice} shell");
    let quiet = format!("printf 'put /other %s\\n' {{1..30}} | {root} shell");
    let line = format!("{quiet}; {root} put /a 1; {burst}; {root} put /b 1; {quiet}");
    output(&cluster, &line).await;
    let since = &fields(&cluster, &format!("{root} log /a"), &["time"]).await[0];
    let until = &fields(&cluster, &format!("{root} log /b"), &["time"]).await[0];

    let count = format!("{root} log --since {since} --until {until} --by-author");
    assert_eq!(
        fields(&cluster, &count, &["user", "cause", "puts", "prefix"]).await,
        ["alice request 20 /app/jobs/", "root request 2 /"]
    );
    for author in ["alice", "alice@127.0.0.1"] {
        let last = format!("{root} log --author {author} -n 2");
        let keys = fields(&cluster, &last, &["key"]).await;
        assert_eq!(keys, ["/app/jobs/19", "/app/jobs/20"]);
    }
    let unknown = format!("{root} log --author ali");
    assert_reports(&cluster, &unknown, &["! No change matches"]).await;

    let own = format!("{alice} log --prefix /app/ -n 1");
    assert_reports(&cluster, &own, &["Z\tx\thidden\trequest"]).await;
    for flag in ["--author alice", "--by-author"] {
        let refusal = ["only a user with the role root sees authors", "? 1"];
        assert_reports(&cluster, &format!("{own} {flag}"), &refusal).await;
    }
}

#[tokio::test]
async fn each_command_takes_a_time_in_place_of_a_revision() {
    let cluster = Cluster::single().await;
    let times = three_versions(&cluster).await;
    let (first, second) = (&times[0], &times[1]);
    let hash = output(&cluster, "quorate endpoint hashkv --rev 3").await;
    let save = "quorate snapshot save --native s.db >/dev/null 2>&1";
    let hash_file = format!("{save}; quorate snapshot hashkv s.db --rev 3");
    let hash_of_file = output(&cluster, &hash_file).await;
    for (line, expected) in [
        (format!("get k --at {second}"), "k\ntwo"),
        (format!("get k --rev {first}"), "k\none"),
        ("get k --at now".into(), "k\nthree"),
        ("get k --at 1h".into(), ""),
        (format!("get k --max-mod-rev {second}"), ""),
        (format!("get k --min-mod-rev {second}"), "k\nthree"),
        (format!("get k --source s.db --rev {second}"), "k\ntwo"),
        (format!("shell <<< 'get k --at {second}'"), "k\ntwo"),
        ("ls --at 1h".into(), ""),
        ("tree --at 1h".into(), ". (0)"),
        (format!("find two --at {second} | cut -f1"), "k"),
        (format!("export --at {second} | grep -c two"), "1"),
        (
            format!("diff --from-at {first} --at {second}"),
            "changed k\n-one\n+two",
        ),
        (format!("log k --since {second} | cut -f5"), "two\nthree"),
        (format!("log k --at {second} | cut -f5"), "one\ntwo"),
        (format!("endpoint hashkv --rev {second}"), &hash),
        (
            format!("snapshot hashkv s.db --rev {second}"),
            &hash_of_file,
        ),
        ("cas k four --if-mod-rev now".into(), "OK"),
    ] {
        let line = format!("quorate {line}");
        assert_eq!(output(&cluster, &line).await, expected, "{line}");
    }
    for (line, problem) in [
        (format!("del k --if-mod-rev {second}"), "? 7"),
        ("get k --at 2999-01-01".into(), "is in the future"),
        ("get k --at 1402".into(), "expected a time"),
        ("get k --at 01/02/2026".into(), "either way round"),
        ("log k --since 1m --until 2m".into(), "after --until"),
        ("etcdctl get k --rev 5m".into(), "strconv.ParseInt"),
        ("etcdctl compaction 0s".into(), "strconv.ParseInt"),
    ] {
        assert_reports(&cluster, &format!("quorate {line}"), &[problem, "\n? "]).await;
    }
}

#[tokio::test]
async fn time_in_a_table_is_local_and_names_its_revision() {
    let cluster = Cluster::single().await;
    three_versions(&cluster).await;
    let shown = r"quorate log k -o table | sed -nE 's/^ *3 +PUT +(.*[0-9]) +127.*/\1/p'";
    let line = format!("export TZ=XYZ-5:45; quorate get k --at \"$({shown})\"");
    assert_eq!(output(&cluster, &line).await, "k\ntwo");
}

#[tokio::test]
async fn compaction_keeps_its_time_and_earlier_times_are_reported() {
    let cluster = Cluster::single().await;
    let times = three_versions(&cluster).await;
    let (first, second) = (&times[0], &times[1]);
    for (time, expected) in [
        ("1h", "nothing to compact"),
        (second, "compacted revision 3"),
        (second, "nothing to compact"),
        (first, "nothing to compact"),
    ] {
        let line = format!("quorate compaction {time}");
        assert_eq!(output(&cluster, &line).await, expected, "{line}");
    }
    let future = ["is in the future", "? 1"];
    assert_reports(&cluster, "quorate compaction 2999-01-01", &future).await;
    let get = format!("quorate get k --at {second}");
    assert_eq!(output(&cluster, &get).await, "k\ntwo");

    for line in ["get k --at", "watch k --rev", "log k --until"] {
        let line = format!("quorate {line} {first}");
        assert_reports(&cluster, &line, &["has been compacted", "? 1"]).await;
    }
    let partial = [
        "two\nthree\n! The list begins only at",
        "has been compacted",
    ];
    assert_reports(&cluster, "quorate log k --since 1h | cut -f5", &partial).await;
}

#[tokio::test]
async fn followers_show_the_origins_of_past_and_new_changes() {
    let cluster = Cluster::single().await;
    let times = three_versions(&cluster).await;
    let watch = format!("watch k --rev {}", times[2]);
    for (command, value) in [(&watch[..], "three"), ("log k -f -n 1", "new")] {
        let line = format!(
            "coproc {{ exec quorate {command} -o ndjson; }}; trap 'kill $COPROC_PID' EXIT
            read -r past <&$COPROC; quorate cas k new --if-mod-rev now >/dev/null
            read -r new <&$COPROC; echo $past; echo $new"
        );
        let lines = output(&cluster, &line).await;
        let rows: Vec<Value> = lines.lines().map(|it| it.parse().unwrap()).collect();
        assert_eq!(rows[0]["value"], value, "{lines}");
        assert_eq!(rows[0]["author"], "127.0.0.1", "{lines}");
        assert_eq!(rows[1]["cause"], "transaction", "{lines}");
        assert!(rows[0]["time"].as_str() < rows[1]["time"].as_str());
    }
}

#[tokio::test]
async fn last_changes_are_found_behind_many_others() {
    let cluster = Cluster::single().await;
    three_versions(&cluster).await;
    let others = "quorate del k; quorate bench put --total 1100 --clients 50";
    shell::run(&cluster, others).await;
    let newest = fields(&cluster, "quorate log -n 1", &["revision"]).await;
    assert!(newest[0].parse::<i64>().unwrap() > 1100, "{newest:?}");
    let last = fields(&cluster, "quorate log k -n 2", &["event", "value"]).await;
    assert_eq!(last, ["PUT three", "DELETE null"]);
}
