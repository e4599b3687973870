//! Environment variables: `ETCD_NAME` is `--name`, and so on for every flag.
//!
//! - A variable without a value counts as not set.
//! - A variable that matches no flag causes a warning only, because tools set many for their own
//!   purposes. So does `ETCD_VERSION`, which images and installers set to the number of a release.
//! - The same flag on the command line and in the environment is refused, since it is not clear
//!   which value is meant.

use std::ffi::OsString;

use crate::{
    error::ConfigError,
    flags::{self, former},
    settings::{Origin, Settings},
};

/// Adds the environment variables to `settings`. Returns warnings to log.
///
/// # Errors
/// [`ConfigError::GivenTwice`], or [`ConfigError::Environment`] for a malformed value.
pub(crate) fn apply(
    settings: &mut Settings,
    variables: impl Iterator<Item = (OsString, OsString)>,
) -> Result<Vec<String>, ConfigError> {
    let mut variables: Vec<(String, OsString)> = variables
        .filter_map(|(name, value)| Some((name.into_string().ok()?, value)))
        .filter(|(name, value)| name.starts_with("ETCD_") && !value.is_empty())
        .collect();
    variables.sort();
    let mut warnings = Vec::new();
    for (name, value) in variables {
        let Some(flag) = flags::settable()
            .find(|flag| flag.env_name() == name && flag.name != flags::VERSION.name)
        else {
            warnings.push(format!("unknown environment variable {name} is ignored"));
            continue;
        };
        if settings.source(flag) == Some(Origin::CommandLine) {
            return Err(ConfigError::GivenTwice {
                flag: flag.name,
                variable: name,
            });
        }
        let value = value.to_string_lossy().into_owned();
        match flag.syntax.parse(&value) {
            Ok(value) => settings.set(flag, value, Origin::Environment),
            // etcd 3.7 does not know the variable, so it starts with any value.
            Err(expected) if former::contains(flag) => {
                warnings.push(format!("{name} is ignored: {expected}"));
            }
            Err(expected) => {
                return Err(ConfigError::Environment {
                    variable: name,
                    value,
                    expected,
                });
            }
        }
    }
    Ok(warnings)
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
    fn unknown_etcd_variables_cause_warnings() {
        let warnings = apply(
            &mut settings(&[]),
            variables(&[("ETCD_VERIFY", "all"), ("HOME", "/"), ("ETCDCTL_API", "3")]),
        )
        .unwrap();
        assert_eq!(
            warnings,
            ["unknown environment variable ETCD_VERIFY is ignored"]
        );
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
