//! Each method and command has a row in the wide table of the benchmarks.

use std::{collections::BTreeSet, fs, path::Path};

use serde_json::Value;

use crate::{assert_none, source::root};

#[test]
fn each_method_has_a_row() {
    let called = steps("call");
    let mut methods = Vec::new();
    for package in ["etcd", "quorate"] {
        for text in files_in(&root().join("proto/proto").join(package)) {
            let mut service = "";
            for line in text.lines() {
                let mut words = line.trim().split([' ', '(']);
                match (words.next(), words.next()) {
                    (Some("service"), Some(name)) => service = name,
                    // Only members call that service.
                    (Some("rpc"), Some(name)) if service != "Peer" => {
                        methods.push(format!("{service}/{name}"));
                    }
                    _ => {}
                }
            }
        }
    }
    assert!(methods.contains(&"KV/Put".to_owned()));
    methods.retain(|method| !called.contains(method));
    assert_none(&methods);
}

#[test]
fn each_command_has_a_row() {
    let lines = steps("run");
    let reference = fs::read_to_string(root().join("docs/cli.md")).unwrap();
    let titles = reference.lines();
    let commands: Vec<_> = titles
        .filter_map(|line| line.strip_prefix("### quorate "))
        .collect();
    assert!(commands.contains(&"lease grant"));
    // A row for a subcommand also counts for its parent.
    let lacks_row = |command: &&str| {
        let runs_it = |line: &String| format!("{line} ").starts_with(&format!("{command} "));
        !lines.iter().any(runs_it)
    };
    let missing = commands.into_iter().filter(lacks_row);
    assert_none(&missing.map(str::to_owned).collect::<Vec<_>>());
}

/// Returns the texts of the steps of one kind.
fn steps(kind: &str) -> BTreeSet<String> {
    let mut texts = BTreeSet::new();
    for text in files_in(&root().join("benches/wide/rows")) {
        for group in yaml_serde::from_str::<Vec<Value>>(&text).unwrap() {
            let steps = group["steps"].as_array().unwrap().iter();
            texts.extend(steps.filter_map(|step| Some(step[kind].as_str()?.to_owned())));
        }
    }
    texts
}

fn files_in(folder: &Path) -> Vec<String> {
    let entries = fs::read_dir(folder).unwrap();
    entries
        .map(|entry| fs::read_to_string(entry.unwrap().path()).unwrap())
        .collect()
}
