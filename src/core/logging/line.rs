//! Formats one event as one line, in the two formats of etcd's logger or for a terminal.

use std::fmt::{self, Write};

use jiff::{Timestamp, tz::TimeZone};
use quorate_escape::escape_controls;
use tracing::{
    Event, Level, Metadata,
    field::{Field, Visit},
};
use tracing_log::NormalizeEvent;

use super::config::{FATAL, LogFormat};

/// The name of the field with an event's text in `tracing`.
const MESSAGE: &str = "message";
/// The field in which `tracing-log` passes the target of a record. It is printed as `module`.
pub(super) const LOG_TARGET: &str = "log.target";
/// The other fields of `tracing-log`. They are omitted, because each line has its caller.
const LOG_LOCATION: [&str; 3] = ["log.module_path", "log.file", "log.line"];

/// The time of an event, such as `2006-01-02T15:04:05.999999+0200`, with `Z` for UTC. Trailing
/// zeros of the fraction are omitted.
pub(crate) struct Stamp(String);

impl Stamp {
    #[expect(clippy::disallowed_methods, reason = "log lines bear the time of day")]
    pub(crate) fn now(zone: &TimeZone) -> Self {
        Self::at(Timestamp::now(), zone)
    }

    /// Hours, minutes and seconds.
    fn time_of_day(&self) -> &str {
        &self.0["2006-01-02T".len().."2006-01-02T15:04:05".len()]
    }

    fn at(time: Timestamp, zone: &TimeZone) -> Self {
        let offset = zone.to_offset(time);
        let local = offset.to_datetime(time);
        let mut text = String::with_capacity(32);
        push(
            &mut text,
            format_args!("{}", local.strftime("%Y-%m-%dT%H:%M:%S")),
        );
        let micros = local.subsec_nanosecond() / 1000;
        if micros != 0 {
            push(&mut text, format_args!(".{micros:06}"));
            text.truncate(text.trim_end_matches('0').len());
        }
        let seconds = offset.seconds();
        if seconds == 0 {
            text.push('Z');
        } else {
            let sign = if seconds < 0 { '-' } else { '+' };
            let minutes = seconds.unsigned_abs() / 60;
            push(
                &mut text,
                format_args!("{sign}{:02}{:02}", minutes / 60, minutes % 60),
            );
        }
        Self(text)
    }
}

/// A log line. Its buffers are reused for the next line.
#[derive(Default)]
pub(crate) struct LogLine {
    text: String,
    fields: Fields,
}

impl LogLine {
    /// Replaces the line by the text of an event.
    pub(crate) fn fill(&mut self, format: LogFormat, stamp: &Stamp, event: &Event<'_>) {
        self.fields.clear(format);
        event.record(&mut self.fields);
        self.text.clear();
        let of_log_record = event.normalized_metadata();
        let metadata = of_log_record.as_ref().unwrap_or(event.metadata());
        match format {
            LogFormat::Json => self.fill_json(stamp, metadata),
            LogFormat::Terminal { colour } => self.fill_terminal(stamp, metadata, colour),
            LogFormat::Console => self.fill_console(stamp, metadata),
        }
        self.text.push('\n');
    }

    /// The line with its line break.
    pub(crate) fn bytes(&self) -> &[u8] {
        self.text.as_bytes()
    }

    fn fill_json(&mut self, stamp: &Stamp, metadata: &Metadata<'_>) {
        let text = &mut self.text;
        push(
            text,
            format_args!(
                "{{\"level\":\"{}\",\"ts\":\"{}\",\"caller\":\"",
                level(metadata),
                stamp.0
            ),
        );
        push_caller(text, metadata);
        text.push_str("\",\"msg\":");
        push_quoted(text, &self.fields.message);
        text.push_str(&self.fields.rest);
        text.push('}');
    }

    fn fill_terminal(&mut self, stamp: &Stamp, metadata: &Metadata<'_>, colour: bool) {
        let of_level = match *metadata.level() {
            Level::ERROR => "\x1b[31m",
            Level::WARN => "\x1b[33m",
            Level::INFO => "\x1b[32m",
            Level::DEBUG | Level::TRACE => "",
        };
        let [of_level, dim, reset] = if colour {
            [of_level, "\x1b[2m", "\x1b[0m"]
        } else {
            [""; 3]
        };
        let time = stamp.time_of_day();
        let level = level(metadata);
        let fields = &self.fields.rest;
        let message = self.fields.message.replace(char::is_control, " ");
        push(
            &mut self.text,
            format_args!(
                "{dim}{time}{reset} {of_level}{level:<5}{reset} {message}{dim}{fields}{reset}"
            ),
        );
    }

    fn fill_console(&mut self, stamp: &Stamp, metadata: &Metadata<'_>) {
        let text = &mut self.text;
        push(text, format_args!("{}\t{}\t", stamp.0, level(metadata)));
        push_caller(text, metadata);
        text.push('\t');
        // A line break in the text would split the line.
        text.push_str(&escape_controls(&self.fields.message).replace('\n', "\\n"));
        if let Some(fields) = self.fields.rest.strip_prefix(", ") {
            push(text, format_args!("\t{{{fields}}}"));
        }
    }
}

fn level(metadata: &Metadata<'_>) -> &'static str {
    match *metadata.level() {
        Level::ERROR if metadata.target() == FATAL => "fatal",
        Level::ERROR => "error",
        Level::WARN => "warn",
        Level::INFO => "info",
        Level::DEBUG | Level::TRACE => "debug",
    }
}

/// Appends folder, file and line, such as `consensus/node_loop/:42`.
fn push_caller(text: &mut String, metadata: &Metadata<'_>) {
    let path = metadata.file().unwrap_or("unknown");
    let start = path
        .rmatch_indices('/')
        .nth(1)
        .map_or(0, |(index, _)| index + 1);
    push(
        text,
        format_args!("{}:{}", &path[start..], metadata.line().unwrap_or(0)),
    );
}

/// The fields of an event: its message, and the others in the format of the line, each after a
/// separator.
#[derive(Default)]
struct Fields {
    message: String,
    rest: String,
    format: LogFormat,
    scratch: String,
}

impl Fields {
    fn clear(&mut self, format: LogFormat) {
        self.message.clear();
        self.rest.clear();
        self.format = format;
    }

    fn key(&mut self, field: &Field) {
        let name = match field.name() {
            LOG_TARGET => "module",
            name => name,
        };
        let (comma, colon) = match self.format {
            LogFormat::Json => (",", ":"),
            LogFormat::Console => (", ", ": "),
            LogFormat::Terminal { .. } => {
                return push(&mut self.rest, format_args!(" {name}="));
            }
        };
        self.rest.push_str(comma);
        push_quoted(&mut self.rest, name);
        self.rest.push_str(colon);
    }

    fn number(&mut self, field: &Field, value: fmt::Arguments<'_>) {
        if !LOG_LOCATION.contains(&field.name()) {
            self.key(field);
            push(&mut self.rest, value);
        }
    }
}

/// Defines the methods for values that are written without quotes.
macro_rules! record_unquoted {
    ($($method:ident: $type:ty),*) => {$(
        fn $method(&mut self, field: &Field, value: $type) {
            self.number(field, format_args!("{value}"));
        }
    )*};
}

impl Visit for Fields {
    record_unquoted!(record_i64: i64, record_u64: u64, record_i128: i128, record_u128: u128);
    record_unquoted!(record_bool: bool);

    fn record_f64(&mut self, field: &Field, value: f64) {
        if value.is_finite() {
            self.number(field, format_args!("{value}"));
        } else {
            // JSON has no infinite numbers and no NaN.
            self.number(field, format_args!("\"{value}\""));
        }
    }

    fn record_str(&mut self, field: &Field, value: &str) {
        if field.name() == MESSAGE {
            self.message.push_str(value);
        } else if !LOG_LOCATION.contains(&field.name()) {
            self.key(field);
            push_quoted(&mut self.rest, value);
        }
    }

    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        if field.name() == MESSAGE {
            push(&mut self.message, format_args!("{value:?}"));
        } else {
            self.scratch.clear();
            push(&mut self.scratch, format_args!("{value:?}"));
            self.key(field);
            push_quoted(&mut self.rest, &self.scratch);
        }
    }
}

/// Appends formatted text. If a value fails to format, the text so far is kept, with a note.
fn push(text: &mut String, arguments: fmt::Arguments<'_>) {
    if text.write_fmt(arguments).is_err() {
        text.push_str("(can't be formatted)");
    }
}

/// Appends a JSON string.
fn push_quoted(text: &mut String, value: &str) {
    let json = serde_json::Value::from(value).to_string();
    text.push_str(&escape_controls(&json));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stamp_omits_trailing_zeros_and_writes_utc_as_z() {
        let stamp = |text: &str, zone: TimeZone| Stamp::at(text.parse().unwrap(), &zone).0;
        assert_eq!(
            stamp("2026-01-02T03:04:05.1200009Z", TimeZone::UTC),
            "2026-01-02T03:04:05.12Z"
        );
        assert_eq!(
            stamp("2026-01-02T03:04:05.0000009Z", TimeZone::UTC),
            "2026-01-02T03:04:05Z"
        );
        let east = TimeZone::fixed(jiff::tz::offset(5));
        assert_eq!(
            stamp("2026-01-02T23:04:05.123456Z", east),
            "2026-01-03T04:04:05.123456+0500"
        );
        let west = TimeZone::fixed(jiff::tz::Offset::from_seconds(-12_600).unwrap());
        assert_eq!(
            stamp("2026-01-02T03:04:05.5Z", west),
            "2026-01-01T23:34:05.5-0330"
        );
    }

    #[test]
    fn quoted_text_is_valid_json() {
        for text in ["", "plain", "\"\\\n\r\t\u{1}\u{1f}", "µ→\u{7f}", "a\u{0}b"] {
            let mut quoted = String::new();
            push_quoted(&mut quoted, text);
            assert_eq!(serde_json::from_str::<String>(&quoted).unwrap(), text);
        }
    }
}
