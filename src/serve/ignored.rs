//! Settings that were given, but would have no effect.
//!
//! Such a setting may be the one that protects a port or names the data, so `quorate serve` refuses
//! it. Under the name `etcd` it causes a warning, because installers pass settings of many releases.

use quorate_command_line::Program;

use crate::error::ConfigError;

/// A setting without effect.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Ignored {
    /// The subject of a sentence, such as "unknown key a of the configuration file".
    pub what: String,
    pub remedy: String,
}

impl Ignored {
    pub(crate) fn new(what: impl Into<String>, remedy: impl Into<String>) -> Self {
        Self {
            what: what.into(),
            remedy: remedy.into(),
        }
    }

    /// Describes an unknown setting. `meant` is the known one with the same letters.
    pub(crate) fn unknown(what: &str, meant: Option<&str>) -> Self {
        let remedy = match meant {
            Some(meant) => format!("use {meant}, or remove it"),
            None => "correct or remove it".to_owned(),
        };
        Self::new(format!("unknown {what}"), remedy)
    }
}

/// Whether two names differ only in case and punctuation, as `data-dir` and `dataDir` do.
pub(crate) fn has_same_letters(one: &str, other: &str) -> bool {
    letters(one) == letters(other)
}

/// Returns a name in lower case, and without punctuation.
pub(crate) fn letters(name: &str) -> String {
    name.to_ascii_lowercase().replace(['-', '_', '.'], "")
}

/// Returns a warning for each setting.
///
/// # Errors
/// [`ConfigError::Ignored`] with all settings, unless the program runs under the name `etcd`.
pub(crate) fn refuse_or_warn(
    ignored: &[Ignored],
    program: Program,
) -> Result<Vec<String>, ConfigError> {
    let texts = |verb| -> Vec<String> {
        let text = |Ignored { what, remedy }: &Ignored| format!("{what} {verb}: {remedy}");
        ignored.iter().map(text).collect()
    };
    if program == Program::Quorate && !ignored.is_empty() {
        return Err(ConfigError::Ignored(texts("would be ignored")));
    }
    Ok(texts("is ignored"))
}
