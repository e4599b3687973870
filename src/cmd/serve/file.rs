//! The configuration file, in YAML or JSON. With a file, the command line and the environment are
//! ignored.
//!
//! Keys are the names of the flags, some of them below a heading such as
//! `client-transport-security`. Durations are nanoseconds, as in etcd, or texts as on the command
//! line. Unknown keys cause a warning and are ignored, so that old files keep working.

use std::path::Path;

use serde_norway::Value as Yaml;

use super::{
    error::ConfigError,
    flag::{Flag, Syntax, Value},
    flags,
    settings::{Origin, Settings},
};

/// Largest configuration file, in bytes. Real ones have a few thousand.
const FILE_BYTES_MAX: u64 = 1024 * 1024;

/// Reads the file into new settings. Returns warnings to log.
///
/// # Errors
/// [`ConfigError::File`] if it can't be read or is no mapping, [`ConfigError::FileValue`] for a
/// malformed value.
pub(crate) fn read(path: &Path) -> Result<(Settings, Vec<String>), ConfigError> {
    let failed = |why: String| ConfigError::File { path: path.to_owned(), why };
    let length = std::fs::metadata(path).map_err(|error| failed(error.to_string()))?.len();
    if length > FILE_BYTES_MAX {
        return Err(failed(format!("it has {length} bytes, and the limit is {FILE_BYTES_MAX}")));
    }
    let text = std::fs::read_to_string(path).map_err(|error| failed(error.to_string()))?;
    parse(&text).map_err(|problem| match problem {
        Problem::Syntax(why) => failed(why),
        Problem::Value { key, expected } => ConfigError::FileValue { path: path.to_owned(), key, expected },
    })
}

#[derive(Debug, PartialEq, Eq)]
enum Problem {
    Syntax(String),
    Value { key: String, expected: String },
}

fn parse(text: &str) -> Result<(Settings, Vec<String>), Problem> {
    let root: Yaml = serde_norway::from_str(text).map_err(|error| Problem::Syntax(error.to_string()))?;
    let mut settings = Settings::default();
    if root.is_null() {
        return Ok((settings, Vec::new()));
    }
    if !root.is_mapping() {
        return Err(Problem::Syntax("expected a mapping of keys to values".to_owned()));
    }
    for flag in flags::shown() {
        let Some(key) = flag.file_key else { continue };
        if let Some(found) = look_up(&root, key).filter(|value| !value.is_null()) {
            let value = convert(flag, found).map_err(|expected| Problem::Value { key: key.to_owned(), expected })?;
            settings.set(flag, value, Origin::File);
        }
    }
    let mut warnings = Vec::new();
    warn_of_unknown(&root, &mut Vec::new(), &mut warnings);
    Ok((settings, warnings))
}

/// Finds a value. Keys are case-insensitive, as in etcd.
fn look_up<'a>(root: &'a Yaml, path: &str) -> Option<&'a Yaml> {
    path.split('.').try_fold(root, |node, key| {
        let found = node.as_mapping()?.iter().find(|(name, _)| name.as_str().is_some_and(|name| name.eq_ignore_ascii_case(key)));
        found.map(|(_, value)| value)
    })
}

fn convert(flag: &Flag, yaml: &Yaml) -> Result<Value, String> {
    if let (Syntax::Duration, Some(nanos)) = (flag.syntax, yaml.as_i64()) {
        return Ok(Value::Duration(nanos));
    }
    let text = match (flag.syntax, yaml) {
        (Syntax::Urls | Syntax::List, Yaml::Sequence(items)) => {
            items.iter().map(scalar).collect::<Option<Vec<_>>>().map(|items| items.join(","))
        }
        (Syntax::Text, Yaml::Mapping(pairs)) => {
            let pairs = pairs.iter().map(|(key, value)| Some(format!("{}={}", scalar(key)?, scalar(value)?)));
            pairs.collect::<Option<Vec<_>>>().map(|pairs| pairs.join(","))
        }
        _ => scalar(yaml),
    };
    let text = text.ok_or_else(|| "expected a single value".to_owned())?;
    flag.syntax.parse(&text).map_err(|expected| format!("{expected}, found \"{text}\""))
}

fn scalar(yaml: &Yaml) -> Option<String> {
    match yaml {
        Yaml::Bool(value) => Some(value.to_string()),
        Yaml::Number(value) => Some(value.to_string()),
        Yaml::String(value) => Some(value.clone()),
        Yaml::Null => Some(String::new()),
        _ => None,
    }
}

fn warn_of_unknown(node: &Yaml, path: &mut Vec<String>, warnings: &mut Vec<String>) {
    let Some(mapping) = node.as_mapping() else { return };
    for (key, value) in mapping {
        let Some(key) = key.as_str() else {
            warnings.push("a key of the configuration file that is not a string is ignored".to_owned());
            continue;
        };
        path.push(key.to_ascii_lowercase());
        let known = |exactly: bool| {
            flags::shown().filter_map(|flag| flag.file_key).any(|key| {
                let mut levels = key.split('.');
                path.iter().all(|name| levels.next() == Some(name)) && (!exactly || levels.next().is_none())
            })
        };
        if !known(false) {
            warnings.push(format!("unknown key {} of the configuration file is ignored", path.join(".")));
        } else if !known(true) {
            warn_of_unknown(value, path, warnings);
        }
        path.pop();
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn keys_are_flag_names_some_below_a_heading() {
        let text = r"
name: infra0
data-dir: /var/lib/a,b
election-timeout: 2000
listen-client-urls: http://10.0.0.1:2379,http://127.0.0.1:2379
log-outputs: [stderr, /var/log/x]
socket-options:
  reuse-port: true
client-transport-security:
  cert-file: /c
  allowed-cn: [alice, bob]
grpc-keepalive-interval: 5000000000
grpc-keepalive-timeout: 7s
auto-compaction-retention: 5
feature-gates: {LeaseCheckpoint: true}
";
        let (settings, warnings) = parse(text).unwrap();
        assert!(warnings.is_empty(), "{warnings:?}");
        assert_eq!(settings.get(flags::NAME), "infra0");
        assert_eq!(settings.get(flags::DATA_DIR), "/var/lib/a,b");
        assert_eq!(settings.get(flags::ELECTION_TIMEOUT), 2000);
        assert_eq!(settings.get(flags::LISTEN_CLIENT_URLS), ["http://10.0.0.1:2379", "http://127.0.0.1:2379"]);
        assert_eq!(settings.get(flags::LOG_OUTPUTS), ["stderr", "/var/log/x"]);
        assert!(settings.get(flags::SOCKET_REUSE_PORT));
        assert_eq!(settings.get(flags::CERT_FILE), Some("/c".into()));
        assert_eq!(settings.get(flags::CLIENT_CERT_ALLOWED_CN), ["alice", "bob"]);
        assert_eq!(settings.get(flags::GRPC_KEEPALIVE_INTERVAL), Duration::from_secs(5));
        assert_eq!(settings.get(flags::GRPC_KEEPALIVE_TIMEOUT), Duration::from_secs(7));
        assert_eq!(settings.get(flags::AUTO_COMPACTION_RETENTION), "5");
        assert_eq!(settings.get(flags::FEATURE_GATES), "LeaseCheckpoint=true");
    }

    #[test]
    fn every_default_is_accepted_in_the_file() {
        for (flag, key) in flags::shown().filter_map(|flag| Some((flag, flag.file_key?))) {
            let value = match flag.syntax {
                Syntax::Bool | Syntax::Number { .. } => flag.default.to_owned(),
                Syntax::Duration => match flag.default_value() {
                    Value::Duration(nanos) => nanos.to_string(),
                    other => unreachable!("{other:?}"),
                },
                _ => format!("'{}'", flag.default),
            };
            let mut text = String::new();
            for (depth, key) in key.split('.').enumerate() {
                text.extend(["  ".repeat(depth).as_str(), key, ":\n"]);
            }
            let text = format!("{} {value}\n", text.trim_end());
            let (settings, warnings) = parse(&text).unwrap_or_else(|error| panic!("{text}: {error:?}"));
            assert_eq!(
                settings.given().map(|(flag, value)| (flag.name, value.clone())).collect::<Vec<_>>(),
                [(flag.name, flag.default_value())]
            );
            assert!(warnings.is_empty(), "{warnings:?}");
        }
    }

    #[test]
    fn json_is_read_too() {
        assert_eq!(parse(r#"{"name": "a", "pre-vote": false}"#).unwrap().0.get(flags::NAME), "a");
    }

    #[test]
    fn empty_file_and_empty_keys_mean_defaults() {
        assert_eq!(parse("").unwrap().0.given().count(), 0);
        assert_eq!(parse("# nothing\n").unwrap().0.given().count(), 0);
        assert_eq!(parse("wal-dir:\nname:\n").unwrap().0.given().count(), 0);
    }

    #[test]
    fn obsolete_keys_are_warned_about() {
        let (_, warnings) = parse("proxy: 'off'\nclient-transport-security: {ca-file: x}\n").unwrap();
        assert_eq!(
            warnings,
            [
                "unknown key proxy of the configuration file is ignored",
                "unknown key client-transport-security.ca-file of the configuration file is ignored"
            ]
        );
    }

    #[test]
    fn a_value_of_the_wrong_kind_names_its_key() {
        let error = parse("socket-options: {reuse-port: 7}").unwrap_err();
        let expected = "expected true or false, found \"7\"".to_owned();
        assert_eq!(error, Problem::Value { key: "socket-options.reuse-port".to_owned(), expected });
        assert!(matches!(parse("- a\n- b\n"), Err(Problem::Syntax(_))));
        assert!(matches!(parse("a: [1\n"), Err(Problem::Syntax(_))));
        assert!(matches!(parse("name: {a: [1]}"), Err(Problem::Value { .. })));
    }

    #[test]
    fn mangled_files_set_only_flags_with_a_key() {
        let good = [
            "name: m1\nlisten-client-urls: http://localhost:2379\nquota-backend-bytes: 8589934592\n",
            "client-transport-security:\n  cert-file: a\n  client-cert-auth: true\nlogger: zap\n",
            "a: &a [*a, {b: !!binary aGVsbG8=}]\n? x\n: - y\n",
            "auto-compaction-retention: \"1h\"\nlog-outputs: [stderr, \"x\"]\nelection-timeout: 1000\n",
        ];
        quorate_testing::mangle::never_panics_on_text(&good, |text| {
            if let Ok((settings, _)) = parse(text) {
                assert!(settings.given().all(|(flag, _)| flag.file_key.is_some()), "{text}");
            }
        });
    }
}
