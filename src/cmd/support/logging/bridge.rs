//! Passes warnings and errors of libraries that use the `log` crate to our log.

use log::{Level, LevelFilter, Log, Metadata, Record};

/// The module of raft-engine that warns of "corruption" when it finds preallocated zeros or an
/// unfinished last record. Both are normal after a crash. `quorate_storage::wal` has checked the
/// end of the log before and reports real damage.
const ENGINE_RECOVERY: &str = "raft_engine::file_pipe_log::pipe_builder";

struct Bridge;

impl Log for Bridge {
    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        metadata.level() <= Level::Warn
    }

    fn log(&self, record: &Record<'_>) {
        match record.level() {
            Level::Error => tracing::error!(module = record.target(), "{}", record.args()),
            Level::Warn if record.target() == ENGINE_RECOVERY => {}
            Level::Warn => tracing::warn!(module = record.target(), "{}", record.args()),
            Level::Info | Level::Debug | Level::Trace => {}
        }
    }

    fn flush(&self) {}
}

/// Installs the bridge. If another logger is already installed, that one stays.
pub(crate) fn install() {
    if log::set_logger(&Bridge).is_ok() {
        log::set_max_level(LevelFilter::Warn);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cmd::support::logging::{Level as Shown, config::LogFormat, tests::logged};

    #[test]
    fn warnings_and_errors_of_libraries_are_logged_with_their_module() {
        install();
        let text = logged(Shown::Debug, LogFormat::Console, || {
            log::info!("chatter");
            log::warn!(target: ENGINE_RECOVERY, "Truncating log file due to broken batch: Corruption");
            log::warn!(target: "raft_engine::engine", "a {} tail", "torn");
        });
        assert_eq!(text.lines().count(), 1, "{text}");
        assert!(
            text.contains("a torn tail\t{\"module\": \"raft_engine::engine\"}"),
            "{text}"
        );
    }
}
