//! What is logged, in which format, and to which outputs.

use std::path::PathBuf;

use quorate_config::LogLevel as Level;

/// Target of events that end the server. They are logged at every `--log-level`.
pub const EXIT: &str = "exit";
/// Like [`EXIT`], but with the level `fatal`.
pub const FATAL: &str = "exit::fatal";

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum LogFormat {
    /// One JSON object.
    #[default]
    Json,
    /// Columns separated by tabs, with the fields as an object at the end.
    Console,
    /// For people: time of day, level, message, and fields as `name=value`.
    Terminal { colour: bool },
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LogOutput {
    Stderr,
    Stdout,
    File(PathBuf),
}

/// When a log file is rotated, and how many old files are kept.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Rotation {
    pub file_bytes_max: u64,
    /// 0 means no limit.
    pub age_days_max: u64,
    /// 0 means no limit.
    pub backups_max: usize,
    /// Name rotated files by local time instead of UTC.
    pub local_time: bool,
    /// Compress rotated files with gzip.
    pub compress: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LogConfig {
    pub level: Level,
    pub format: LogFormat,
    /// If empty, nothing is logged.
    pub outputs: Vec<LogOutput>,
    /// Applies to the one file in `outputs`.
    pub rotation: Option<Rotation>,
}

impl Default for LogConfig {
    fn default() -> Self {
        Self {
            level: Level::Info,
            format: LogFormat::Json,
            outputs: vec![LogOutput::Stderr],
            rotation: None,
        }
    }
}
