//! Completes the settings of the command line from the environment or a configuration file.

mod env;
mod file;
mod yaml;

use std::path::Path;

use super::{
    error::ConfigError,
    flags::{self, Successor, Value, former},
    settings::Settings,
};

/// Reads the configuration file, if one is given, or else the environment. Returns warnings.
pub(super) fn complete(settings: &mut Settings) -> Result<Vec<String>, ConfigError> {
    let path = match settings.get(flags::CONFIG_FILE) {
        path if path.is_empty() => std::env::var_os("ETCD_CONFIG_FILE").unwrap_or_default(),
        path => path.into(),
    };
    let mut warnings = if path.is_empty() {
        env::apply(settings, std::env::vars_os())?
    } else {
        replace_by_file(settings, Path::new(&path))?
    };
    warnings.extend(translate_former_flags(settings));
    Ok(warnings)
}

/// Replaces all values by those of the file. Warns of each flag and variable that is ignored.
fn replace_by_file(settings: &mut Settings, path: &Path) -> Result<Vec<String>, ConfigError> {
    let (from_file, mut warnings) = file::read(path)?;
    let given = std::mem::replace(settings, from_file);

    const IGNORED: &str = "is ignored, because all settings come from the configuration file";
    for flag in flags::settable() {
        if [flags::CONFIG_FILE.name, flags::VERSION.name].contains(&flag.name) {
            continue;
        }
        if given.source(flag).is_some() {
            warnings.push(format!("--{} {IGNORED}", flag.name));
        }
        let variable = flag.env_name();
        if std::env::var_os(&variable).is_some_and(|value| !value.is_empty()) {
            warnings.push(format!("{variable} {IGNORED}"));
        }
    }
    settings.leftover = given.leftover;
    Ok(warnings)
}

/// Passes the values of former flags on to their successors. Returns a warning for each, in the
/// words of etcd 3.6.
fn translate_former_flags(settings: &mut Settings) -> Vec<String> {
    let mut warnings = Vec::new();
    for flag in former::ALL {
        let (Some(successor), Some(source)) = (flag.successor, settings.source(flag)) else {
            continue;
        };
        let value = settings.value(flag);
        let is_on = settings.value(flag) == Value::Bool(true);
        let instead = match successor {
            Successor::Flag(new) => {
                if settings.source(new).is_none() {
                    settings.set(new, value, source);
                }
                new.name.to_owned()
            }
            Successor::Gate(gate) => {
                // The last mention of a gate counts.
                let gates = format!("{gate}={is_on},{}", settings.get(flags::FEATURE_GATES));
                settings.set(flags::FEATURE_GATES, Value::Text(gates), source);
                format!("feature-gates={gate}={is_on}")
            }
            Successor::DebugLevel => {
                if is_on && settings.source(flags::LOG_LEVEL).is_none() {
                    settings.set(flags::LOG_LEVEL, Value::Text("debug".to_owned()), source);
                }
                "log-level=debug".to_owned()
            }
        };
        let when = if flag.name.starts_with("experimental-") {
            " in v3.6 and will be decommissioned in v3.7"
        } else {
            ""
        };
        warnings.push(format!(
            "--{} is deprecated{when}. Use '--{instead}' instead.",
            flag.name
        ));
    }
    warnings
}
