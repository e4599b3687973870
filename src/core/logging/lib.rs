//! The server's log: one line for each event, as JSON or as text, to any number of outputs.
//!
//! Events come from `tracing` macros. An event that is filtered out costs one load at its call
//! site. A line is built in a buffer of its thread and written immediately, so that a crash loses
//! none. An output that fails or blocks loses lines and counts them, but never stops the
//! server. Other crates are logged from level error upwards, or from level warn if they use the
//! crate `log`.

mod config;
mod file;
mod line;
mod old_files;
mod queue;
mod sink;

use std::{cell::RefCell, sync::Arc};

pub use config::{EXIT, FATAL, LogConfig, LogFormat, LogOutput, Rotation};
use jiff::tz::TimeZone;
use line::{LOG_TARGET, LogLine, Stamp};
use parking_lot::RwLock;
use queue::Queue;
use quorate_config::LogLevel as Level;
use sink::Sink;
use tracing::{Event, Metadata, Subscriber, level_filters::LevelFilter, subscriber::Interest};
use tracing_log::{LogTracer, log};
use tracing_subscriber::{
    Registry,
    layer::{Context, Layer, SubscriberExt},
};

/// Whether a crate follows `--log-level`: ours do, and the consensus library, which reports
/// elections. Other crates are logged from level error upwards.
fn is_own_crate(name: &str) -> bool {
    name == "quorate" || name.starts_with("quorate_") || name == "raft"
}

/// Installs the logger for the whole process. Can be called once. Returns a function that changes
/// its level.
///
/// # Errors
/// A file can't be opened.
pub fn install(config: &LogConfig) -> anyhow::Result<impl Fn(Level) + use<>> {
    let layer = LogLayer::new(config)?;
    let level = Arc::clone(&layer.level);
    tracing::subscriber::set_global_default(Registry::default().with(layer))?;
    LogTracer::init_with_filter(log::LevelFilter::Warn)?;
    Ok(move |new| {
        *level.write() = new;
        tracing::callsite::rebuild_interest_cache();
    })
}

/// Writes events as lines.
struct LogLayer {
    level: Arc<RwLock<Level>>,
    format: LogFormat,
    queue: Queue,
    zone: TimeZone,
}

impl LogLayer {
    fn new(config: &LogConfig) -> anyhow::Result<Self> {
        let mut sink = Sink::open(&config.outputs, config.rotation.as_ref())?;
        let queue = Queue::start(move |line, lines_lost| sink.write(line, lines_lost))?;
        Ok(Self {
            level: Arc::new(RwLock::new(config.level)),
            format: config.format,
            queue,
            zone: TimeZone::system(),
        })
    }

    /// Whether events of this level and origin are logged.
    fn shows(&self, metadata: &Metadata<'_>) -> bool {
        if !metadata.is_event() {
            return false;
        }
        let target = metadata.target();
        if target.starts_with(EXIT) {
            return true;
        }
        // Most warnings of libraries are about data from a connection, one for each frame. So a
        // client could fill the disk with them.
        let is_own = target.split("::").next().is_some_and(is_own_crate);
        let is_from_log_crate = metadata.fields().field(LOG_TARGET).is_some();
        let is_wanted = is_own || is_from_log_crate;
        if !is_wanted && *metadata.level() != tracing::Level::ERROR {
            return false;
        }
        // A person at a terminal sees the routine messages of Raft only at the level debug.
        let is_raft_routine = target == "raft" && *metadata.level() == tracing::Level::INFO;
        if is_raft_routine && matches!(self.format, LogFormat::Terminal { .. }) {
            return *self.level.read() == Level::Debug;
        }
        let shows_only_exits = *self.level.read() == Level::Fatal;
        !shows_only_exits && *metadata.level() <= self.filter()
    }

    fn filter(&self) -> LevelFilter {
        match *self.level.read() {
            Level::Debug => LevelFilter::DEBUG,
            Level::Info => LevelFilter::INFO,
            Level::Warn => LevelFilter::WARN,
            Level::Error | Level::Fatal => LevelFilter::ERROR,
        }
    }
}

thread_local! {
    static LINE: RefCell<LogLine> = RefCell::default();
}

impl<S: Subscriber> Layer<S> for LogLayer {
    fn register_callsite(&self, metadata: &'static Metadata<'static>) -> Interest {
        if self.shows(metadata) {
            Interest::always()
        } else {
            Interest::never()
        }
    }

    fn enabled(&self, metadata: &Metadata<'_>, _: Context<'_, S>) -> bool {
        self.shows(metadata)
    }

    fn max_level_hint(&self) -> Option<LevelFilter> {
        Some(self.filter())
    }

    fn on_event(&self, event: &Event<'_>, _: Context<'_, S>) {
        let stamp = Stamp::now(&self.zone);
        let write = |line: &mut LogLine| {
            line.fill(self.format, &stamp, event);
            self.queue
                .write(line.bytes(), event.metadata().target().starts_with(EXIT));
        };
        LINE.with(|shared| match shared.try_borrow_mut() {
            Ok(mut line) => write(&mut line),
            // The thread's buffer is in use: formatting a value has logged another event.
            Err(_) => write(&mut LogLine::default()),
        });
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use serde_json::Value;

    use super::*;

    /// The text that `emit` writes to a log file with this level and format.
    fn logged(level: Level, format: LogFormat, emit: impl FnOnce()) -> String {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("log");
        let config = LogConfig {
            level,
            format,
            outputs: vec![LogOutput::File(path.clone())],
            rotation: None,
        };
        let subscriber = Registry::default().with(LogLayer::new(&config).unwrap());
        tracing::subscriber::with_default(subscriber, emit);
        fs::read_to_string(path).unwrap()
    }

    #[test]
    fn warnings_and_errors_of_libraries_are_logged_with_their_module() {
        LogTracer::init_with_filter(log::LevelFilter::Warn).unwrap();
        let text = logged(Level::Debug, LogFormat::Console, || {
            log::info!("chatter");
            log::warn!(target: "library::part", "a {} tail", "torn");
        });
        assert_eq!(text.lines().count(), 1, "{text}");
        assert!(
            text.contains("a torn tail\t{\"module\": \"library::part\"}"),
            "{text}"
        );
        assert!(text.contains("logging/lib.rs:"), "{text}");
    }

    #[test]
    fn json_fields_are_in_order() {
        let line = logged(Level::Info, LogFormat::Json, || {
            tracing::info!("local-member-id" = "8e9e05c52164694d", term = 7_u64, ok = true, ratio = 0.5, error = %"a \"b\"\n", "elected leader");
        });
        assert!(line.ends_with("}\n") && line.lines().count() == 1);
        let order: Vec<usize> = [
            "{\"level\":",
            ",\"ts\":",
            ",\"caller\":",
            ",\"msg\":",
            ",\"local-member-id\":",
        ]
        .map(|key| line.find(key).unwrap())
        .into();
        assert!(order.is_sorted());
        let object: Value = serde_json::from_str(&line).unwrap();
        assert_eq!(object["level"], "info");
        assert_eq!(object["msg"], "elected leader");
        assert_eq!(object["local-member-id"], "8e9e05c52164694d");
        assert_eq!(object["term"], 7);
        assert_eq!(object["ok"], true);
        assert_eq!(object["ratio"], 0.5);
        assert_eq!(object["error"], "a \"b\"\n");
        let caller = object["caller"].as_str().unwrap();
        assert!(caller.starts_with("logging/lib.rs:"), "{caller}");
    }

    #[test]
    fn console_line_is_tab_separated() {
        let text = logged(Level::Info, LogFormat::Console, || {
            tracing::warn!(count = 2, name = "a", "one");
            tracing::info!("two");
        });
        let lines: Vec<Vec<&str>> = text
            .lines()
            .map(|line| line.split('\t').collect())
            .collect();
        assert_eq!(lines[0][1], "warn");
        assert_eq!(lines[0][3..], ["one", "{\"count\": 2, \"name\": \"a\"}"]);
        assert_eq!(lines[1][1], "info");
        assert_eq!(lines[1][3..], ["two"]);
    }

    #[test]
    fn lines_below_the_level_are_left_out() {
        let emit = || {
            tracing::debug!("d");
            tracing::info!("i");
            tracing::warn!("w");
            tracing::error!("e");
            tracing::error!(target: FATAL, "f");
        };
        let messages = |level| {
            let text = logged(level, LogFormat::Console, emit);
            text.lines()
                .map(|line| line.split('\t').nth(3).unwrap().to_owned())
                .collect::<String>()
        };
        assert_eq!(messages(Level::Debug), "diwef");
        assert_eq!(messages(Level::Info), "iwef");
        assert_eq!(messages(Level::Warn), "wef");
        assert_eq!(messages(Level::Error), "ef");
        assert_eq!(messages(Level::Fatal), "f");
    }

    #[test]
    fn other_crates_are_logged_from_error_upwards() {
        let text = logged(Level::Debug, LogFormat::Console, || {
            tracing::debug!(target: "h2::proto", "frame");
            tracing::info!(target: "quoratecousin", "chat");
            tracing::warn!(target: "h2::proto::ping_pong", "recv PING ack that we never sent");
            tracing::error!(target: "hyper", "trouble");
            tracing::info!(target: "raft", "became leader");
            tracing::info!(target: "quorate_startup", "ready");
        });
        assert_eq!(text.lines().count(), 3);
        assert!(text.contains("trouble") && text.contains("became leader"));
    }

    #[test]
    fn terminal_gets_routine_messages_of_raft_only_at_level_debug() {
        let emit = || {
            tracing::info!(target: "raft", "cannot campaign");
            tracing::error!(target: "raft", "trouble");
        };
        let lines = |level, format| logged(level, format, emit).lines().count();
        let terminal = LogFormat::Terminal { colour: false };
        assert_eq!(lines(Level::Info, terminal), 1);
        assert_eq!(lines(Level::Debug, terminal), 2);
        assert_eq!(lines(Level::Info, LogFormat::Json), 2);
    }

    #[test]
    fn fatal_events_have_level_fatal() {
        let line = logged(
            Level::Error,
            LogFormat::Json,
            || tracing::error!(target: FATAL, "the end"),
        );
        assert_eq!(
            serde_json::from_str::<Value>(&line).unwrap()["level"],
            "fatal"
        );
    }

    #[test]
    fn value_may_log_while_it_is_formatted() {
        struct Chatty;
        impl std::fmt::Display for Chatty {
            fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                tracing::info!("inner");
                f.write_str("outer")
            }
        }
        let text = logged(
            Level::Info,
            LogFormat::Json,
            || tracing::info!(value = %Chatty, "with a value"),
        );
        assert!(
            text.contains("with a value") || text.contains("inner"),
            "{text}"
        );
        assert!(
            text.lines()
                .all(|line| serde_json::from_str::<Value>(line).is_ok())
        );
    }

    #[test]
    fn a_file_that_cannot_be_opened_is_named() {
        let config = LogConfig {
            outputs: vec![LogOutput::File("/nonexistent/log".into())],
            ..LogConfig::default()
        };
        let error = LogLayer::new(&config).err().unwrap();
        assert!(
            error
                .to_string()
                .starts_with("can't open the log file /nonexistent/log: "),
            "{error}"
        );
    }
}
