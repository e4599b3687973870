//! Reads what to watch and which command to run, from the command line, the environment or an
//! interactive line.

use std::{ffi::OsString, os::unix::ffi::OsStrExt};

use clap::Parser;
use quorate_client::{Client, gotext::quote, watcher::Watch};
use quorate_command_line as command_line;

use crate::cmd::support::{
    error::CliError,
    key::{bytes, open_range},
    point::Point,
};

const COUNT: &str = "bad number of arguments";
const CONFLICT: &str = "bad number of arguments (found conflicting environment key)";
const NO_COMMAND: &str = "bad number of arguments (found separator --, but no commands)";

/// The environment variables that replace arguments.
#[derive(Debug, Default)]
pub(crate) struct Environment {
    pub key: Option<OsString>,
    pub range_end: Option<OsString>,
}

impl Environment {
    /// Refuses a range end without a key: exit code 128.
    pub(crate) fn check(&self) -> Result<(), CliError> {
        match (&self.key, &self.range_end) {
            (None, Some(end)) => {
                let end = quote(end.as_bytes());
                Err(CliError::bad_args(format!(
                    "ETCDCTL_WATCH_KEY is empty but got ETCDCTL_WATCH_RANGE_END={end}"
                )))
            }
            _ => Ok(()),
        }
    }
}

/// An interactive line.
#[derive(Parser)]
#[command(name = "watch")]
struct InteractiveLine {
    #[arg(num_args = 0..)]
    args: Vec<OsString>,
    /// Accepted and without effect: the line is interactive already
    #[arg(short, long)]
    interactive: bool,
    #[command(flatten)]
    options: Options,
}

/// A watch, and the command to run for each of its events.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct WatchCommand {
    pub watch: Watch,
    /// [`Self::started`] makes this the start revision of the watch.
    start: Point,
    /// The program and its arguments; empty for none.
    pub command: Vec<OsString>,
}

impl WatchCommand {
    /// Sets the start revision, for which a time needs the cluster.
    pub(crate) async fn started(mut self, client: &Client) -> Result<Self, CliError> {
        self.watch.start_revision = self.start.first_revision(client).await?;
        Ok(self)
    }
}

/// The watch in the arguments of the command line. `before_dashes` is the number of arguments
/// before a `--`.
///
/// # Errors
/// Wrong arguments: exit code 128.
pub(crate) fn from_arguments(
    args: Vec<OsString>,
    before_dashes: Option<usize>,
    options: &Options,
    environment: &Environment,
) -> Result<WatchCommand, CliError> {
    let (args, command) = split(args, before_dashes)?;
    watch(args, command, options, environment)?
}

/// The watch in the arguments of an interactive `watch` line. The inner error is only reported, and
/// the next line is read.
///
/// # Errors
/// Wrong arguments: exit code 128.
pub(crate) fn from_line(
    words: &[OsString],
    environment: &Environment,
) -> Result<Result<WatchCommand, CliError>, CliError> {
    let (_, read, line) = command_line::parse::<InteractiveLine>(words)
        .map_err(|error| CliError::bad_args(error.to_string()))?;
    let (args, command) = split(line.args, read.before_dashes)?;
    watch(args, command, &line.options, environment)
}

/// Separates the arguments from the command.
fn split(
    mut args: Vec<OsString>,
    before_dashes: Option<usize>,
) -> Result<(Vec<OsString>, Vec<OsString>), CliError> {
    let Some(at) = before_dashes else {
        return Ok((args, Vec::new()));
    };
    let command = args.split_off(at);
    if command.is_empty() {
        Err(CliError::bad_args(NO_COMMAND))
    } else {
        Ok((args, command))
    }
}

/// Builds the watch. As in etcdctl, an outer error ends an interactive session, and an inner error
/// does not.
fn watch(
    args: Vec<OsString>,
    command: Vec<OsString>,
    options: &Options,
    environment: &Environment,
) -> Result<Result<WatchCommand, CliError>, CliError> {
    let args = match &environment.key {
        Some(_) if !args.is_empty() => return Err(CliError::bad_args(CONFLICT)),
        Some(key) => std::iter::once(key.clone())
            .chain(environment.range_end.clone())
            .collect(),
        None => args,
    };
    let mut args = args.into_iter().map(bytes);
    let Some(key) = args.next() else {
        return Err(CliError::bad_args(COUNT));
    };
    let (key, range_end) = match args.next() {
        Some(_) if options.prefix => {
            return Ok(Err(CliError::bad_args(
                "`range_end` and `--prefix` are mutually exclusive",
            )));
        }
        Some(_) if args.next().is_some() => return Ok(Err(CliError::bad_args(COUNT))),
        Some(end) => (key, end),
        None => open_range(key, options.prefix, false),
    };
    let watch = Watch {
        key,
        range_end,
        start_revision: 0,
        prev_kv: options.prev_kv,
        progress_notify: options.progress_notify,
    };
    Ok(Ok(WatchCommand {
        watch,
        start: options.rev.clone(),
        command,
    }))
}

/// The flags that an interactive `watch` line takes, too.
#[derive(Clone, Debug, Default, clap::Args)]
pub(crate) struct Options {
    /// Watch the keys that begin with the key
    #[arg(long)]
    prefix: bool,

    /// Revision or time to start at, 0 for now
    #[arg(long, value_name = "REVISION", default_value = "0", value_parser = Point::of_go_flag)]
    rev: Point,

    /// Get the key-value pair as it was before the event, too
    #[arg(long)]
    pub prev_kv: bool,

    /// Request periodic progress notifications from the server
    #[arg(long)]
    progress_notify: bool,
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;

    use super::*;

    fn list(words: &str) -> Vec<OsString> {
        words.split_whitespace().map(Into::into).collect()
    }

    fn environment(key: &str) -> Environment {
        Environment {
            key: (!key.is_empty()).then(|| key.into()),
            range_end: None,
        }
    }

    fn of(words: &str, dashes: Option<usize>, key: &str) -> Result<WatchCommand, String> {
        from_arguments(list(words), dashes, &Options::default(), &environment(key)).map_err(
            |error| {
                assert_eq!(error.kind(), crate::cmd::support::error::Kind::BadArgs);
                error.to_string()
            },
        )
    }

    #[expect(
        clippy::unnecessary_wraps,
        reason = "compared with what parsing answers"
    )]
    fn expected(key: &str, end: &str, command: &str) -> Result<WatchCommand, String> {
        let key = Bytes::from(key.to_owned());
        let range_end = Bytes::from(end.to_owned());
        Ok(WatchCommand {
            watch: Watch {
                key,
                range_end,
                ..Watch::default()
            },
            start: Point::default(),
            command: list(command),
        })
    }

    #[test]
    fn arguments_after_double_dash_are_the_command() {
        assert_eq!(of("a", None, ""), expected("a", "", ""));
        assert_eq!(of("a b", None, ""), expected("a", "b", ""));
        assert_eq!(of("a b echo x", Some(2), ""), expected("a", "b", "echo x"));
    }

    #[test]
    fn environment_replaces_missing_key() {
        assert_eq!(of("", None, "k"), expected("k", "", ""));
        assert_eq!(of("echo x", Some(0), "k"), expected("k", "", "echo x"));
        let both = Environment {
            key: Some("k".into()),
            range_end: Some("m".into()),
        };
        let watch = from_arguments(Vec::new(), None, &Options::default(), &both).unwrap();
        assert_eq!(Ok(watch), expected("k", "m", ""));
    }

    #[test]
    fn wrong_numbers_of_arguments_are_refused() {
        assert_eq!(of("", None, "").unwrap_err(), COUNT);
        assert_eq!(of("echo", Some(0), "").unwrap_err(), COUNT);
        assert_eq!(of("a", Some(1), "").unwrap_err(), NO_COMMAND);
        assert_eq!(of("a", None, "k").unwrap_err(), CONFLICT);
        assert_eq!(of("a b c", None, "").unwrap_err(), COUNT);
        assert!(
            Environment {
                key: None,
                range_end: Some("m".into())
            }
            .check()
            .is_err()
        );
    }

    #[test]
    fn interactive_line_has_flags() {
        let words = list("--rev=5 a/ --prefix -- echo x");
        let WatchCommand {
            watch,
            start,
            command,
        } = from_line(&words, &Environment::default()).unwrap().unwrap();
        assert_eq!(
            (start, watch.range_end.as_ref()),
            (Point::Revision(5), b"a0".as_slice())
        );
        assert_eq!(command, list("echo x"));
        assert!(from_line(&list("a --nosuch"), &Environment::default()).is_err());
        assert!(
            from_line(&list("a b --prefix"), &Environment::default())
                .unwrap()
                .is_err()
        );
    }
}
