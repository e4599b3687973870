//! Environment variables: `ETCD_NAME` is `--name`, and so on for every flag.
//!
//! - A variable without a value counts as not set.
//! - A variable that matches no flag is [`unknown`], unless it is known to be no setting.
//! - The same flag on the command line and in the environment is refused if the values differ, since
//!   it is not clear which one is meant.

use std::ffi::OsString;

use crate::{
    error::ConfigError,
    flags::{self, Flag, former},
    ignored::{Ignored, has_same_letters, letters},
    settings::{Origin, Settings},
};

/// Variables of images and install scripts, of etcd's own checks, and of `lock` and `watch`.
const NO_SETTINGS: [&str; 10] = [
    "ETCD_VERSION",
    "ETCD_VER",
    "ETCD_UNSUPPORTED_ARCH",
    "ETCD_VERIFY",
    "ETCD_LOCK_KEY",
    "ETCD_LOCK_REV",
    "ETCD_WATCH_EVENT_TYPE",
    "ETCD_WATCH_KEY",
    "ETCD_WATCH_REVISION",
    "ETCD_WATCH_VALUE",
];

/// Adds the environment variables to `settings`. Returns those of former flags that are malformed.
///
/// # Errors
/// [`ConfigError::GivenTwice`], or [`ConfigError::Environment`] for a malformed value.
pub(crate) fn apply(
    settings: &mut Settings,
    variables: impl Iterator<Item = (OsString, OsString)>,
) -> Result<Vec<Ignored>, ConfigError> {
    let mut ignored = Vec::new();
    for (name, value) in with_values(variables) {
        let Some(flag) = flag_of(&name) else {
            continue;
        };
        if settings.source(flag) == Some(Origin::CommandLine) {
            // The settings that `member add` prints repeat the name and the peer URLs.
            if flag.syntax.parse(&value) == Ok(settings.value(flag)) {
                continue;
            }
            return Err(ConfigError::GivenTwice {
                flag: flag.name,
                variable: name,
            });
        }
        match flag.syntax.parse(&value) {
            Ok(value) => settings.set(flag, value, Origin::Environment),
            // etcd 3.7 does not know the variable, so it starts with any value.
            Err(expected) if former::contains(flag) => ignored.push(Ignored::new(name, expected)),
            Err(expected) => {
                return Err(ConfigError::Environment {
                    variable: name,
                    value,
                    expected,
                });
            }
        }
    }
    Ok(ignored)
}

/// Returns the variables that look like settings, but match no flag.
pub(crate) fn unknown(variables: impl Iterator<Item = (OsString, OsString)>) -> Vec<Ignored> {
    let mut ignored = Vec::new();
    for (name, value) in with_values(variables) {
        if flag_of(&name).is_some() || NO_SETTINGS.contains(&&*name) || is_of_service(&name, &value)
        {
            continue;
        }
        let corrected = name.to_ascii_uppercase().replacen("QUORATE_", "ETCD_", 1);
        // A pod may have thousands of variables, and each would be compared with each flag.
        if !letters(&corrected).starts_with("etcd") {
            continue;
        }
        let settings = flags::shown().filter(|flag| flag.name != flags::VERSION.name);
        let mut known = settings.map(Flag::env_name);
        let meant = known.find(|known| has_same_letters(known, &corrected));
        if name.starts_with("ETCD_") || meant.is_some() {
            let what = format!("environment variable {name}");
            ignored.push(Ignored::unknown(&what, meant.as_deref()));
        }
    }
    ignored
}

/// Returns the variables that are not empty, sorted by name.
fn with_values(variables: impl Iterator<Item = (OsString, OsString)>) -> Vec<(String, String)> {
    let text = |text: OsString| text.to_string_lossy().into_owned();
    let mut variables: Vec<_> = variables
        .filter(|(_, value)| !value.is_empty())
        .map(|(name, value)| (text(name), text(value)))
        .collect();
    variables.sort();
    variables
}

fn flag_of(variable: &str) -> Option<&'static Flag> {
    if !variable.starts_with("ETCD_") {
        return None;
    }
    flags::settable().find(|flag| flag.env_name() == variable && flag.name != flags::VERSION.name)
}

/// Whether Kubernetes makes such a variable for a service whose name begins with `etcd`.
fn is_of_service(name: &str, value: &str) -> bool {
    const PROTOCOLS: [&str; 3] = ["tcp", "udp", "sctp"];
    let words: Vec<&str> = name.split('_').collect();
    let has_protocol = |word: &str| PROTOCOLS.contains(&&*word.to_ascii_lowercase());
    // As in `ETCD_PORT=tcp://10.0.0.1:2379`.
    let is_url = value
        .split_once("://")
        .is_some_and(|(scheme, _)| has_protocol(scheme));
    // As in `ETCD_PORT_2379_TCP_ADDR`.
    let is_of_port = words.array_windows().any(|[port, number, protocol]| {
        *port == "PORT" && number.parse::<u16>().is_ok() && has_protocol(protocol)
    });
    name.ends_with("_SERVICE_HOST")
        || name.contains("_SERVICE_PORT")
        || (name.ends_with("_PORT") && is_url)
        || is_of_port
}

#[cfg(test)]
mod tests {
    use super::*;

    fn settings(args: &[&str]) -> Settings {
        Settings::from_args(&args.iter().map(OsString::from).collect::<Vec<_>>())
            .unwrap()
            .0
    }

    fn variables(pairs: &[(&str, &str)]) -> impl Iterator<Item = (OsString, OsString)> {
        pairs
            .iter()
            .map(|(name, value)| (OsString::from(name), OsString::from(value)))
            .collect::<Vec<_>>()
            .into_iter()
    }

    #[test]
    fn every_flag_has_a_variable() {
        for flag in flags::settable().filter(|flag| flag.name != "version") {
            let mut settings = Settings::default();
            let value = if flag.default.is_empty() {
                "http://h:1"
            } else {
                flag.default
            };
            if flag.syntax.parse(value).is_err() {
                continue; // a choice with the empty default alone
            }
            let warnings = apply(&mut settings, variables(&[(&flag.env_name(), value)])).unwrap();
            assert!(warnings.is_empty(), "{warnings:?}");
            assert_eq!(
                settings.source(flag),
                Some(Origin::Environment),
                "--{}",
                flag.name
            );
        }
    }

    #[test]
    fn an_empty_variable_counts_as_not_set() {
        let mut settings = settings(&["--name=a"]);
        apply(
            &mut settings,
            variables(&[("ETCD_NAME", ""), ("ETCD_DATA_DIR", "")]),
        )
        .unwrap();
        assert_eq!(settings.source(flags::DATA_DIR), None);
    }

    #[test]
    fn variable_and_flag_together_are_refused() {
        let error = apply(
            &mut settings(&["--name=a"]),
            variables(&[("ETCD_NAME", "b")]),
        )
        .unwrap_err();
        assert_eq!(
            error.to_string(),
            "--name and the environment variable ETCD_NAME are both set; remove one of them"
        );
    }

    #[test]
    fn only_variables_that_look_like_settings_are_unknown() {
        let harmless = [
            ("HOME", "/"),
            ("ETCDCTL_API", "3"),
            ("ETCD_NAME", "a"),
            ("ETCD_VERSION", "3.5.0"),
            ("ETCD_SERVICE_HOST", "10.0.0.1"),
            ("ETCD_SERVICE_PORT", "2379"),
            ("ETCD_SERVICE_PORT_CLIENT", "2379"),
            ("ETCD_PORT", "tcp://10.0.0.1:2379"),
            ("ETCD_CLIENT_PORT", "tcp://10.0.0.1:2379"),
            ("ETCD_0_PORT_2379_TCP", "tcp://10.0.0.1:2379"),
            ("ETCD_PORT_2379_TCP_PROTO", "tcp"),
            ("QUORATE_PORT", "tcp://10.0.0.1:2379"),
        ];
        assert_eq!(unknown(variables(&harmless)), []);
        for name in ["ETCD_DATADIR", "QUORATE_DATA_DIR", "etcd_data_dir"] {
            let found = unknown(variables(&[(name, "/data")]));
            assert_eq!(found[0].remedy, "use ETCD_DATA_DIR, or remove it");
        }
        assert_eq!(unknown(variables(&[("ETCD_PORT", "2379")])).len(), 1);
    }

    #[test]
    fn a_bad_value_names_its_variable() {
        let error =
            apply(&mut settings(&[]), variables(&[("ETCD_PRE_VOTE", "maybe")])).unwrap_err();
        assert_eq!(
            error.to_string(),
            "invalid value \"maybe\" for ETCD_PRE_VOTE: expected true or false"
        );
    }
}
