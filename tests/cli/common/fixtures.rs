//! Folders with the files of an earlier build, in `files.tar.gz`, and with its answers about their
//! content, in `answers.json`.

use std::{collections::BTreeMap, fs, path::Path};

use serde_json::Value;

use super::{
    Cluster, Member, ServerCommand,
    blocking::{quorate, run},
};

/// Prepares a cluster of one member, and unpacks the files of a fixture into its folder.
pub fn unpack(fixture: &Path) -> Cluster {
    let cluster = Cluster::prepare(&ServerCommand::under_test(), 1, &[]);
    let archive = fixture.join("files.tar.gz");
    let folder = cluster.dir().to_str().unwrap();
    run(
        Path::new("tar"),
        &["-xzf", archive.to_str().unwrap(), "-C", folder],
    );
    cluster
}

/// Like [`unpack`], and gives the member the directory `killed` of the fixture.
pub fn with_killed_directory(fixture: &Path) -> Cluster {
    let cluster = unpack(fixture);
    fs::rename(cluster.dir().join("killed"), &cluster.members[0].data_dir).unwrap();
    cluster
}

/// Checks that a member gives the recorded answers, and accepts a write.
pub fn check_answers(fixture: &Path, member: &Member) {
    let endpoints = format!("--endpoints={}", member.endpoint());
    let ask = |line: &str| -> Value {
        let mut words = vec![
            endpoints.as_str(),
            "--dial-timeout=60s",
            "--command-timeout=60s",
        ];
        words.extend(line.split(' '));
        serde_json::from_str(&quorate(&words)).unwrap()
    };
    let text = fs::read_to_string(fixture.join("answers.json")).unwrap();
    let answers: BTreeMap<String, Value> = serde_json::from_str(&text).unwrap();
    assert!(!answers.is_empty());
    for (line, recorded) in answers {
        let found = ask(&line);
        assert!(
            includes(&found, &recorded),
            "{}: `{line}` printed\n{found}\ninstead of\n{recorded}",
            fixture.display()
        );
    }
    let written = ask("--user=root:fixture put /last again --prev-kv -w json");
    assert_eq!(written["prev_kv"]["version"], 1);
}

/// Whether `found` equals `recorded`, except for additional fields.
pub fn includes(found: &Value, recorded: &Value) -> bool {
    match (found, recorded) {
        (Value::Object(found), Value::Object(recorded)) => recorded
            .iter()
            .all(|(name, old)| found.get(name).is_some_and(|new| includes(new, old))),
        (Value::Array(found), Value::Array(recorded)) => {
            found.len() == recorded.len()
                && found
                    .iter()
                    .zip(recorded)
                    .all(|(new, old)| includes(new, old))
        }
        _ => found == recorded,
    }
}
