//! Compares what scripts rely on with the previous release. The newest section of the changelog must
//! name each thing that went, in backticks, under the heading "Removed".

use std::{
    collections::BTreeMap,
    fs,
    path::{Path, PathBuf},
};

use regex::Regex;
use serde_json::Value;
use tokio::process::Command;

use super::{current, server};
use crate::{
    common::{
        Cluster, Member, blocking,
        command::{Running, output},
        free_ports, http,
        migration::text,
        wait_until,
    },
    programs::{previous_release, previous_source},
};

const ROOT: &str = env!("CARGO_MANIFEST_DIR");

/// The commands whose JSON is compared. Those after the empty line run on a stopped member.
const SCRIPT: &str = "tests/external/upgrades/script.txt";

/// The parts of an interface, each with the words that the changelog must have if it goes.
type Parts = BTreeMap<String, Vec<String>>;

#[tokio::test]
async fn commands_and_flags() {
    let old = flags_of(&previous_release().await);
    assert!(old.contains_key("backup run --keep") && old.contains_key("--endpoints"));
    let mut new = flags_of(&current());
    for (name, words) in &old {
        if !new.contains_key(name) && is_accepted(words).await {
            new.insert(name.clone(), words.clone());
        }
    }
    assert!(!is_accepted(&["get".into(), "--none".into()]).await);
    assert_announced(&old, &new);
}

#[tokio::test]
async fn json_fields_and_metrics() {
    let (old_fields, old_metrics) = observe(&previous_release().await).await;
    let (fields, metrics) = observe(&current()).await;
    assert!(old_fields.contains_key("status -o json: [].name is a string"));
    assert!(old_metrics.contains_key("quorate_build_info has the label release"));
    assert_announced(&old_fields, &fields);
    assert_announced(&old_metrics, &metrics);
}

#[tokio::test]
async fn chart_values_and_alerts() {
    let old = chart_of(&previous_source().await);
    assert!(old.contains_key("the value backup.url"));
    assert_announced(&old, &chart_of(&PathBuf::from(ROOT)));
}

#[test]
fn a_removal_needs_a_line_in_the_newest_section() {
    let old = Parts::from([part("get --old", &["get", "--old"])]);
    let is_announced = |log: String| unannounced(&old, &Parts::new(), &log).is_empty();
    let is_removed = |items| is_announced(format!("## 2\n### Removed\n{items}\n## 1\n"));
    assert!(is_removed("- `quorate get` has no\n  `--old`."));
    assert!(!is_removed("- `get --older`"));
    assert!(!is_removed("- `get`\n- `--old`"));
    assert!(!is_removed("### Fixed\n- `get --old`"));
    assert!(!is_announced(
        "## 2\n## 1\n### Removed\n- `get --old`".into()
    ));
}

fn part(name: &str, words: &[&str]) -> (String, Vec<String>) {
    let words = words.iter().map(|&word| word.to_owned());
    (name.to_owned(), words.collect())
}

fn assert_announced(old: &Parts, new: &Parts) {
    let changelog = fs::read_to_string(Path::new(ROOT).join("CHANGELOG.md")).unwrap();
    let missing = unannounced(old, new, &changelog);
    println!("{} parts were compared", old.len());
    assert!(
        missing.is_empty(),
        "these went without a line under \"Removed\" in CHANGELOG.md:\n{}",
        missing.join("\n")
    );
}

/// Returns the parts that went, and whose words no item of the newest removals has in backticks.
fn unannounced(old: &Parts, new: &Parts, changelog: &str) -> Vec<String> {
    let heading = Regex::new("(?m)^## ").unwrap();
    let section = heading.split(changelog).nth(1).unwrap();
    let removed = section
        .split("\n### ")
        .find(|it| it.starts_with("Removed\n"));
    let items: Vec<Vec<&str>> = removed
        .unwrap_or_default()
        .split("\n- ")
        .map(quoted_words)
        .collect();
    let is_named = |words: &[String]| {
        let has_all = |item: &Vec<&str>| words.iter().all(|word| item.contains(&word.as_str()));
        items.iter().any(has_all)
    };
    old.iter()
        .filter(|(name, words)| !new.contains_key(*name) && !is_named(words))
        .map(|(name, _)| name.clone())
        .collect()
}

fn quoted_words(text: &str) -> Vec<&str> {
    let quoted = text.split('`').skip(1).step_by(2);
    quoted
        .flat_map(|code| code.split([' ', '\n', '=', '{', '}']))
        .collect()
}

/// Reads the commands and flags from the manual pages that a build generates.
fn flags_of(program: &Path) -> Parts {
    let folder = tempfile::tempdir().unwrap();
    blocking::run(program, &["generate", "man", text(folder.path())]);
    let synopsis = Regex::new(r"\.SH SYNOPSIS\n\\fBquorate([\w -]*)").unwrap();
    let flag = Regex::new(r"\\fB(-[\w-]+)").unwrap();
    let mut parts = Parts::new();
    for file in fs::read_dir(folder.path()).unwrap() {
        let page = fs::read_to_string(file.unwrap().path()).unwrap();
        let page = page.replace(r"\-", "-");
        let command = &synopsis.captures(&page).expect("a page has a synopsis")[1];
        let entries = page.split(".TP\n").skip(1);
        let titles = entries.filter_map(|entry| entry.lines().next());
        let flags = titles.flat_map(|title| flag.captures_iter(title));
        let lines = flags.map(|flag| format!("{command} {}", &flag[1]));
        for line in lines.chain([command.to_owned()]) {
            let words: Vec<_> = line.split_whitespace().collect();
            parts.extend([part(&words.join(" "), &words)]);
        }
    }
    parts
}

/// Whether this build accepts a command or flag, perhaps as an alias that its pages do not show.
async fn is_accepted(words: &[String]) -> bool {
    for value in [None, Some("1")] {
        let mut help = Command::new(current());
        help.args(words).args(value).arg("--help");
        if output(&mut help).await.status.success() {
            return true;
        }
    }
    false
}

/// Runs the script against a cluster of one build. Returns the fields of its answers, and the metrics.
async fn observe(program: &Path) -> (Parts, Parts) {
    let flags = ["--bcrypt-cost=4", "--warning-unary-request-duration=1ns"];
    let mut cluster = Cluster::prepare(&server(program), 3, &flags);
    // `doctor` warns of this, so it has a remedy also on a machine that is not slow.
    cluster.members[2].add_flags(&["--quota-backend-bytes=100000000"]);
    cluster.members.iter_mut().for_each(Member::start);
    cluster.all_ready().await.unwrap();
    let (folder, endpoints) = (cluster.dir().to_owned(), cluster.endpoints());
    let command = |line: &str| {
        let mut command = Command::new(program);
        command
            .args(line.split(' '))
            .current_dir(&folder)
            .env("XDG_CONFIG_HOME", &folder)
            .env("ETCDCTL_ENDPOINTS", &endpoints[0])
            .env("ETCDCTL_COMMAND_TIMEOUT", "1m")
            .env("ETCDCTL_DIAL_TIMEOUT", "1m")
            .kill_on_drop(true);
        command
    };
    let of_backup = format!("127.0.0.1:{}", free_ports(1)[0]);
    let backup = format!("backup run backup --metrics-addr={of_backup}");
    let _backup = Running::start(&mut command(&backup));
    let mut holder = Running::start(&mut command("lock name"));
    holder.lines(1).await;
    let _watcher = Running::start(&mut command("watch /app/ --prefix"));
    for ready in ["backup verify backup", "client watches -o csv"] {
        wait_until(ready, async || {
            let done = output(&mut command(ready)).await;
            let has_watcher = String::from_utf8_lossy(&done.stdout).contains("/app/");
            done.status.success() && (has_watcher || ready.starts_with("backup"))
        })
        .await;
    }

    let script = fs::read_to_string(Path::new(ROOT).join(SCRIPT)).unwrap();
    let (online, offline) = script.split_once("\n\n").unwrap();
    let mut fields = Parts::new();
    for line in online.lines() {
        fields.extend(fields_of(line, &mut command(line)).await);
    }
    let mut metrics = Parts::new();
    for endpoint in endpoints.iter().chain([&of_backup]) {
        let (_, page) = http::get(endpoint, "/metrics").await;
        metrics.extend(metrics_of(page.as_str().unwrap()));
    }
    cluster.members[0].kill();
    for line in offline.lines() {
        fields.extend(fields_of(line, &mut command(line)).await);
    }
    (fields, metrics)
}

/// Runs a line of the script. Returns the fields of its output, if that is JSON.
async fn fields_of(line: &str, command: &mut Command) -> Parts {
    let done = output(command).await;
    let mut parts = Parts::new();
    if !line.ends_with(" json") {
        assert!(done.status.success(), "{line}: {done:?}");
        return parts;
    }
    for value in serde_json::Deserializer::from_slice(&done.stdout).into_iter() {
        let value = value.unwrap_or_else(|error| panic!("{line}: {error}: {done:?}"));
        add_fields(&mut parts, line, "", &value);
    }
    assert!(!parts.is_empty(), "{line}: {done:?}");
    parts
}

fn add_fields(parts: &mut Parts, line: &str, path: &str, value: &Value) {
    let kind = match value {
        // Such a field may have any type.
        Value::Null => "present",
        Value::Bool(_) => "a boolean",
        Value::Number(_) => "a number",
        Value::String(_) => "a string",
        Value::Array(items) => {
            for item in items {
                add_fields(parts, line, &format!("{path}[]"), item);
            }
            "a list"
        }
        Value::Object(fields) => {
            for (name, field) in fields {
                add_fields(parts, line, &format!("{path}.{name}"), field);
            }
            "an object"
        }
    };
    if let Some((_, field)) = path.rsplit_once('.') {
        let words = [
            line.split(' ').next().unwrap(),
            field.trim_end_matches("[]"),
        ];
        for kind in [kind, "present"] {
            parts.extend([part(&format!("{line}: {path} is {kind}"), &words)]);
        }
    }
}

/// Returns the metrics of a page, with their types and labels.
fn metrics_of(page: &str) -> Parts {
    let label = Regex::new(r#"[{,](\w+)=""#).unwrap();
    let mut metric = "";
    let mut parts = Parts::new();
    for line in page.lines() {
        if let Some(declaration) = line.strip_prefix("# TYPE ") {
            let (name, kind) = declaration.split_once(' ').unwrap();
            metric = name;
            parts.extend([part(&format!("{metric} is a {kind}"), &[metric])]);
        } else if !line.starts_with('#') {
            for found in label.captures_iter(line) {
                let name = format!("{metric} has the label {}", &found[1]);
                parts.extend([part(&name, &[metric])]);
            }
        }
    }
    parts
}

/// Reads the values of the chart and the names of the alerts from the source of a release.
fn chart_of(source: &Path) -> Parts {
    fn add_values(parts: &mut Parts, prefix: &str, schema: &Value) {
        for (name, property) in schema["properties"].as_object().into_iter().flatten() {
            let path = format!("{prefix}{name}");
            parts.extend([part(&format!("the value {path}"), &[&path])]);
            add_values(parts, &format!("{path}."), property);
            let of_entries = &property["additionalProperties"];
            add_values(parts, &format!("{path}.NAME."), of_entries);
        }
    }
    let read = |name| fs::read_to_string(source.join("deploy/chart").join(name)).unwrap();
    let mut parts = Parts::new();
    let schema = serde_json::from_str(&read("values.schema.json")).unwrap();
    add_values(&mut parts, "", &schema);
    let alert = Regex::new(r"- alert: (\w+)").unwrap();
    for found in alert.captures_iter(&read("alerts.yml")) {
        parts.extend([part(&format!("the alert {}", &found[1]), &[&found[1]])]);
    }
    parts
}
