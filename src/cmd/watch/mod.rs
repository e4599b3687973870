//! `watch`: prints changes as they happen, and runs a command for each.
//!
//! - [`args`] reads the key, the range and the command from arguments, environment and interactive
//!   lines.
//! - [`Watcher`](quorate_client::watcher::Watcher) keeps the watches alive when connections are lost.
//! - [`read_ahead`] takes the events while the output or the command is slow.
//! - [`exec`] runs the command for an event, and [`termination`] ends it with this process.

mod args;
mod exec;
mod read_ahead;
mod termination;

use std::{
    env,
    ffi::OsString,
    io::{self, Write},
    os::unix::ffi::OsStrExt,
};

use args::Options;
use console::style;
use quorate_client::{
    Client, Error as RpcError,
    watcher::{Watch, reason},
};
use quorate_command_line::Personality;
use quorate_proto::etcdserverpb::WatchResponse;
use quorate_tools::reason::Reason;
use read_ahead::{ReadAhead, Received, Request};
use tokio::io::AsyncBufReadExt;

use super::support::{
    args::words::words,
    client::inherited::ChildEnvironment,
    context::{Context, Session},
    error::{CliError, Kind, note},
    output::{self, Output, Reply, printable},
    text_input::{self, StandardInput},
    watch_origins::{WatchOrigins, revision_of},
};

const READER_RUNS: &str = "the reader runs while it can get requests";

/// Watch a key or a range of keys
///
/// A command after -- is run for every event. ETCD_WATCH_REVISION, ETCD_WATCH_EVENT_TYPE,
/// ETCD_WATCH_KEY and ETCD_WATCH_VALUE in its environment describe the event. ETCDCTL_WATCH_KEY and
/// ETCDCTL_WATCH_RANGE_END can replace the arguments. The command inherits the connection.
#[derive(Clone, Debug, clap::Args)]
#[command(
    override_usage = "quorate watch [options] [key or prefix] [range_end] [--] \
                      [exec-command arg1 arg2 ...]"
)]
pub(crate) struct Args {
    /// Key, the end of the range (exclusive), and a command after --
    #[arg(value_name = "KEY [RANGE_END] [-- COMMAND]", num_args = 0..)]
    args: Vec<OsString>,

    /// Read watch and progress commands from standard input
    #[arg(short, long)]
    interactive: bool,

    #[command(flatten)]
    options: Options,
}

impl Args {
    /// The watch in the arguments, which have no command.
    pub(crate) async fn into_watch(self, client: &Client) -> Result<Watch, CliError> {
        let environment = args::Environment::default();
        let parsed = args::from_arguments(self.args, None, &self.options, &environment)?;
        Ok(parsed.started(client).await?.watch)
    }

    pub(crate) async fn run(self, context: &Context) -> Result<(), CliError> {
        let variable = |name| env::var_os(name).filter(|value| !value.is_empty());
        let environment = args::Environment {
            key: variable("ETCDCTL_WATCH_KEY"),
            range_end: variable("ETCDCTL_WATCH_RANGE_END"),
        };
        environment.check()?;
        if self.interactive {
            return interactive(&context.session()?, &environment, context).await;
        }
        let watch = args::from_arguments(
            self.args,
            context.line.before_dashes,
            &self.options,
            &environment,
        )?;
        let session = context.session()?;
        session.client.check_reachable().await?;
        let inherited = ChildEnvironment::of(context, &session.client)?;
        let watch = watch.started(&session.client).await?;
        let mut origins = origins_for(&session);
        let (requests, mut replies) = ReadAhead::start(&session.client);
        requests.send(Request::Watch(watch)).expect(READER_RUNS);
        drop(requests);
        let mut cause = None;
        while let Some(batch) = replies.next().await {
            if let Some(last) = batch.iter().find(|received| received.reply.canceled) {
                cause = Reason::in_text(reason(&last.reply));
            }
            show_all(&inherited, &session, &mut origins, batch).await?;
        }
        let error = CliError::new(Kind::Interrupted, "watch is canceled by the server");
        Err(error.because(cause.unwrap_or(Reason::Interrupted)))
    }
}

/// Runs commands from standard input until it ends.
async fn interactive(
    session: &Session,
    environment: &args::Environment,
    context: &Context,
) -> Result<(), CliError> {
    let mut lines = text_input::in_background(StandardInput).split(b'\n');
    if context.personality == Personality::Etcdctl {
        session.client.check_reachable().await?;
        check_login(session)?;
    }
    let inherited = ChildEnvironment::of(context, &session.client)?;
    let mut origins = origins_for(session);
    let (requests, mut replies) = ReadAhead::start(&session.client);
    loop {
        tokio::select! {
            line = lines.next_segment() => {
                let line = line.map_err(|error| CliError::caused(Kind::InvalidInput, error))?;
                let Some(line) = line else {
                    let text = "error reading watch request line: EOF";
                    return Err(CliError::new(Kind::InvalidInput, text));
                };
                let request = match parse_line(&line, environment, context.personality)? {
                    Some(Request::Watch(watch)) => {
                        Request::Watch(watch.started(&session.client).await?)
                    }
                    Some(request) => request,
                    None => continue,
                };
                requests.send(request).expect(READER_RUNS);
            }
            Some(batch) = replies.next() => show_all(&inherited, session, &mut origins, batch).await?,
        }
    }
}

/// Reads an interactive line. Reports an invalid one, and returns `None` then.
///
/// # Errors
/// A `watch` line with wrong arguments ends the program: exit code 128.
fn parse_line(
    line: &[u8],
    environment: &args::Environment,
    personality: Personality,
) -> Result<Option<Request>, CliError> {
    let mut words = words(line, personality)?.into_iter();
    let line = String::from_utf8_lossy(line);
    match words.next().as_deref().map(OsStrExt::as_bytes) {
        Some(b"watch") => {
            let words: Vec<OsString> = words.collect();
            if words.is_empty() && environment.key.is_none() {
                note(format_args!(
                    "Invalid command {line} (command type or key is not provided)"
                ));
                return Ok(None);
            }
            match args::from_line(&words, environment)? {
                Ok(watch) => return Ok(Some(Request::Watch(watch))),
                Err(error) => note(format_args!("Invalid command {line} ({error})")),
            }
        }
        Some(b"progress") => return Ok(Some(Request::Progress)),
        Some(_) => note(format_args!("Invalid command {line} (only support watch)")),
        None => note(format_args!(
            "Invalid command: {line} (watch and progress supported)"
        )),
    }
    Ok(None)
}

/// The formats of etcdctl have no place for origins, except on a terminal.
fn origins_for(Session { client, output }: &Session) -> WatchOrigins {
    let shows_origins = output.is_for_person() || output.format().is_none();
    WatchOrigins::new(shows_origins.then(|| client.clone()))
}

async fn show_all(
    inherited: &ChildEnvironment,
    session: &Session,
    origins: &mut WatchOrigins,
    batch: Vec<Received>,
) -> Result<(), CliError> {
    origins.read(batch.iter().map(|it| &it.reply)).await;
    for received in batch {
        show(inherited, session, origins, received).await?;
    }
    Ok(())
}

/// Prints one reply and runs the command for its events.
async fn show(
    inherited: &ChildEnvironment,
    session: &Session,
    origins: &WatchOrigins,
    received: Received,
) -> Result<(), CliError> {
    let Received { reply, command, .. } = &received;
    if reply.canceled {
        check_login(session)?;
        note(format_args!("watch was canceled ({})", reason(reply)));
    }
    let revision = reply.header.unwrap_or_default().revision;
    let changes_state = reply.canceled || reply.created || reply.compact_revision != 0;
    let is_progress = reply.events.is_empty() && !changes_state && revision != 0;
    if is_progress {
        session
            .output
            .remark(&format!("progress notify: {revision}"))?;
    }
    print(&session.output, origins, reply)?;
    for event in &reply.events {
        exec::run(inherited, command, revision, event).await?;
    }
    Ok(())
}

/// Prints the events of a reply. On a terminal, a line with its origin precedes each revision.
fn print(output: &Output, origins: &WatchOrigins, reply: &WatchResponse) -> Result<(), CliError> {
    if output.format().is_none() {
        let mut out = io::BufWriter::new(io::stdout().lock());
        origins.write_rows(output, &mut out, reply)?;
        return Ok(out.flush()?);
    }
    if !output.is_for_person() {
        return output.print(Reply::Watch(reply));
    }
    let is_same_revision = |one: &_, next: &_| revision_of(one) == revision_of(next);
    for events in reply.events.chunk_by(is_same_revision) {
        if let Some(origin) = origins.text(&events[0]) {
            let title = format!("revision {} {origin}", revision_of(&events[0]));
            output::styled_line(&style(printable(title.as_bytes())).yellow().to_string())?;
        }
        output.print(Reply::Watch(&WatchResponse {
            events: events.to_vec(),
            ..WatchResponse::default()
        }))?;
    }
    Ok(())
}

/// Fails if the server has refused the login.
fn check_login(session: &Session) -> Result<(), CliError> {
    match session.client.login_error() {
        Some(refused) => Err(RpcError::Login(Box::new(refused)).into()),
        None => Ok(()),
    }
}
