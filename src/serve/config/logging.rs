//! The flags of the log: its level, format, outputs and rotation.

use quorate_core::config::LogLevel;
use quorate_logging::{LogConfig, LogFormat, LogOutput, Rotation};
use serde::Deserialize;

use crate::{error::ConfigError, flags, settings::Settings};

/// etcd's name for the journal of systemd.
const JOURNAL: &str = "systemd/journal";
/// Size limit of a log file if none is given.
const ROTATION_MEGABYTES_DEFAULT: u64 = 100;

/// The configuration of the log. It is made first, so that all other errors reach the right
/// outputs.
pub(crate) fn log_config(settings: &Settings) -> Result<LogConfig, ConfigError> {
    let mut outputs: Vec<LogOutput> = Vec::new();
    for name in settings.get(flags::LOG_OUTPUTS) {
        let output = match name.as_str() {
            "" => continue,
            "default" | "stderr" | JOURNAL => LogOutput::Stderr,
            "stdout" => LogOutput::Stdout,
            output => {
                let path = path_of(output).ok_or_else(|| ConfigError::Output {
                    flag: flags::LOG_OUTPUTS.name,
                    output: output.to_owned(),
                    allowed: "stderr, stdout, systemd/journal, file:///PATH",
                })?;
                LogOutput::File(path.into())
            }
        };
        if !outputs.contains(&output) {
            outputs.push(output);
        }
    }
    let files = outputs
        .iter()
        .filter(|output| matches!(output, LogOutput::File(_)))
        .count();
    let rotation = if settings.get(flags::ENABLE_LOG_ROTATION) {
        if files != 1 {
            return Err(ConfigError::RotationNeedsOneFile);
        }
        Some(rotation(&settings.get(flags::LOG_ROTATION_CONFIG_JSON))?)
    } else {
        None
    };
    // The flag takes only the names of levels, and the empty text.
    let level = LogLevel::parse(&settings.get(flags::LOG_LEVEL)).unwrap_or(LogLevel::Info);
    let format = if settings.get(flags::LOG_FORMAT) == "console" {
        LogFormat::Console
    } else {
        LogFormat::Json
    };
    Ok(LogConfig {
        level,
        format,
        outputs,
        rotation,
    })
}

/// Refuses an output that the audit log lacks. It would become the name of a file.
pub(super) fn check_audit_log(settings: &Settings) -> Result<(), ConfigError> {
    let output = settings.get(flags::AUDIT_LOG);
    if has_scheme(&output) || ["stdout", JOURNAL].contains(&&*output) {
        return Err(ConfigError::Output {
            flag: flags::AUDIT_LOG.name,
            output,
            allowed: "stderr",
        });
    }
    Ok(())
}

/// Returns the file that an output names, or `None` for another kind of URL.
fn path_of(output: &str) -> Option<&str> {
    if !has_scheme(output) {
        return Some(output);
    }
    let local = ["file://localhost", "file://", "file:"];
    let path = local
        .into_iter()
        .find_map(|start| output.strip_prefix(start));
    path.filter(|path| path.starts_with('/'))
}

/// Whether a text begins like a URL. Source: RFC 3986, 3.1.
fn has_scheme(text: &str) -> bool {
    let is_of_scheme = |c: char| c.is_ascii_alphanumeric() || "+-.".contains(c);
    text.starts_with(|c: char| c.is_ascii_alphabetic())
        && text.trim_start_matches(is_of_scheme).starts_with(':')
}

/// Warns of settings that work differently than in etcd.
pub(super) fn warn_of_differences(settings: &Settings, warnings: &mut Vec<String>) {
    if settings
        .get(flags::LOG_OUTPUTS)
        .iter()
        .any(|output| output == JOURNAL)
    {
        warnings.push(format!(
            "--log-outputs={JOURNAL} writes to stderr, which systemd forwards to the journal"
        ));
    }
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "lowercase")]
struct RotationJson {
    maxsize: Option<i64>,
    maxage: Option<i64>,
    maxbackups: Option<i64>,
    localtime: Option<bool>,
    compress: Option<bool>,
}

/// Parses `--log-rotation-config-json`. As in Go, the case of its names does not matter.
pub(super) fn rotation(json: &str) -> Result<Rotation, ConfigError> {
    let json: RotationJson = serde_json::from_str(&json.to_lowercase())
        .map_err(|error| ConfigError::RotationJson(error.to_string()))?;
    let megabytes = json.maxsize.filter(|size| *size > 0);
    let megabytes = megabytes.map_or(ROTATION_MEGABYTES_DEFAULT, i64::unsigned_abs);
    // A negative number means no limit, like 0.
    let limit = |number: Option<i64>| number.unwrap_or(0).max(0).unsigned_abs();
    Ok(Rotation {
        file_bytes_max: megabytes.saturating_mul(1024 * 1024),
        age_days_max: limit(json.maxage),
        backups_max: limit(json.maxbackups) as usize,
        local_time: json.localtime.unwrap_or(false),
        compress: json.compress.unwrap_or(false),
    })
}
