//! Completes the settings of the command line from the environment or a configuration file.

mod env;
mod file;
pub(crate) mod yaml;

use std::path::Path;

use quorate_command_line::Program;

use super::{
    error::ConfigError,
    flags::{self, Successor, Value, former},
    ignored::{Ignored, refuse_or_warn},
    settings::Settings,
};

/// Reads the configuration file, if one is given, or else the environment. Returns warnings.
pub(super) fn complete(
    settings: &mut Settings,
    program: Program,
) -> Result<Vec<String>, ConfigError> {
    let path = match settings.get(flags::CONFIG_FILE) {
        path if path.is_empty() => std::env::var_os("ETCD_CONFIG_FILE").unwrap_or_default(),
        path => path.into(),
    };
    let mut ignored = if path.is_empty() {
        env::apply(settings, std::env::vars_os())?
    } else {
        replace_by_file(settings, Path::new(&path))?
    };
    ignored.extend(env::unknown(std::env::vars_os()));
    let mut warnings = refuse_or_warn(&ignored, program)?;
    warnings.extend(translate_former_flags(settings));
    Ok(warnings)
}

/// Replaces all values by those of the file. Returns what it ignores of the file, and each flag and
/// variable that differs from it.
fn replace_by_file(settings: &mut Settings, path: &Path) -> Result<Vec<Ignored>, ConfigError> {
    const REMEDY: &str = "all settings come from the configuration file, so set it only there";
    let (from_file, mut ignored) = file::read(path)?;
    let given = std::mem::replace(settings, from_file);

    for flag in flags::settable() {
        if [flags::CONFIG_FILE.name, flags::VERSION.name].contains(&flag.name) {
            continue;
        }
        let used = settings.value(flag);
        if given.source(flag).is_some() && given.value(flag) != used {
            ignored.push(Ignored::new(format!("--{}", flag.name), REMEDY));
        }
        let variable = flag.env_name();
        let text = std::env::var_os(&variable).unwrap_or_default();
        if !text.is_empty() && flag.syntax.parse(&text.to_string_lossy()) != Ok(used) {
            ignored.push(Ignored::new(variable, REMEDY));
        }
    }
    settings.leftover = given.leftover;
    Ok(ignored)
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
