//! The command line: finds the command that the arguments name, and runs it.
//!
//! ```text
//! program name and arguments
//!   │  run: called as `etcd` it serves, as `etcdctl` it follows that program's conventions
//!   │
//!   │  command_line::read     the flag conventions of etcd's programs → one canonical form
//!   │  clap            canonical form → the structure of the command
//!   │
//!   ├─ serve, bench, recover and the other TOOLS     have separate flags
//!   └─ client commands, with the global flags
//!        the command   builds a request, sends it with client, prints the reply with output
//! ```
//!
//! - A command's flags are declared once: as a clap structure, or for `serve` in its table.
//!   Parsing, environment variables, help, completions and manual pages are made from that.
//! - Each command has a file or folder of its name. [`etcdutl`] and [`benchmark`] are programs of
//!   etcd that this binary also replaces. What commands share is in [`support`].
//! - [`catalog`] lists the commands, and explains how to add one.
//! - A failure is a [`CliError`]. Its kind is the exit code.

#![expect(
    clippy::disallowed_methods,
    reason = "a client waits with deadlines and measures what it waits for"
)]

mod alarm;
mod apply;
mod auth;
mod backup;
mod bench;
mod benchmark;
mod cas;
mod catalog;
mod cert;
mod check;
mod client;
mod compaction;
mod completion;
mod context;
mod cp;
mod defrag;
mod del;
mod dev;
mod diff;
mod discovery;
mod doctor;
mod downgrade;
mod du;
mod edit;
mod elect;
mod endpoint;
mod etcdutl;
mod events;
mod export;
mod find;
mod gateway;
mod generate;
mod get;
mod grpc_proxy;
mod help;
mod import;
mod lease;
mod lock;
mod log;
mod ls;
mod make_mirror;
mod member;
mod migrate;
mod move_leader;
mod mv;
mod options;
mod put;
mod quota;
mod recover;
mod revert;
mod role;
mod serve;
mod shell;
mod slow;
mod snapshot;
mod status;
mod support;
mod top;
mod tree;
mod txn;
mod ui;
mod upgrade;
mod user;
mod version;
mod wait;
mod watch;

use std::{env, ffi::OsString, process::ExitCode};

use catalog::{
    Cli, TOOLS, Verb, definitions, dispatch, help_definitions, parser_definitions_for, print_help,
    run_help,
};
use clap::Parser;
use quorate_command_line::{self as command_line, Invocation, Personality, Program};
use support::{
    args::ignored,
    client::resolve,
    context::Context,
    error::{CliError, Kind, is_json},
    json_errors, key, line_ends, output,
    runtime::{runtime, runtime_with_worker},
};

/// Commands that connect to no server, and so ignore the `ETCDCTL_` variables.
const LOCAL: [&str; 4] = ["version", "options", "completion", "context"];

/// Runs the command line of this process.
pub(crate) fn run(invocation: &Invocation) -> ExitCode {
    let args = invocation.args();
    if invocation.program == Program::Quorate {
        let is_tool = TOOLS.contains(&invocation.command().0);
        let default = env::var_os("ETCDCTL_OUTPUT").filter(|_| !is_tool);
        json_errors::follow_arguments(args, default);
    }
    match (invocation.program, invocation.command()) {
        (Program::Quorate, (lock::watchdog::COMMAND, [])) => {
            lock::watchdog::run().unwrap_or_else(|error| error.report())
        }
        (Program::Quorate, ("--version" | "-V", rest)) => {
            run_client(Personality::Quorate, &[&["version".into()], rest].concat())
        }
        (Program::Quorate, (name, rest)) if TOOLS.contains(&name) => {
            run_tool(Personality::Quorate, name, rest)
        }
        (Program::Quorate, _) => run_client(Personality::Quorate, args),
        (Program::Etcd, (proxy @ ("gateway" | "grpc-proxy"), rest)) => {
            as_etcd_tool(run_tool(Personality::Etcd, proxy, rest))
        }
        (Program::Etcd, _) => serve::run(Program::Etcd, args),
        (Program::Etcdctl, _) => run_client(Personality::Etcdctl, args),
        (Program::Benchmark, _) => benchmark::run(args).unwrap_or_else(|error| error.report()),
        (Program::Etcdutl, (completion::REQUEST, [text])) => etcdutl::complete(&key::text(text))
            .map_or_else(|error| error.report(), |()| ExitCode::SUCCESS),
        (Program::Etcdutl, _) => as_etcd_tool(
            read_tool(Personality::Etcd, args, etcdutl::Cli::run)
                .unwrap_or_else(|error| error.report()),
        ),
    }
}

/// Converts an exit code for etcd's tools, which have no separate code for a wrong command line.
fn as_etcd_tool(code: ExitCode) -> ExitCode {
    if code == ExitCode::from(Kind::Usage.code()) {
        ExitCode::FAILURE
    } else {
        code
    }
}

/// Runs one of [`TOOLS`].
fn run_tool(personality: Personality, name: &str, args: &[OsString]) -> ExitCode {
    let done = match name {
        "serve" if is_json() => Err(CliError::new(Kind::Usage, "serve has no --output")
            .hint("Its log is JSON with --log-format=json.")),
        "serve" => return serve::run(Program::Quorate, args),
        "bench" => read_tool(personality, args, bench::Cli::run),
        "gateway" => read_tool(personality, args, gateway::Cli::run),
        "grpc-proxy" => read_tool(personality, args, grpc_proxy::Cli::run),
        "dev" => read_tool(personality, args, dev::Cli::run),
        "cert" => read_tool(personality, args, cert::Cli::run),
        "recover" => read_tool(personality, args, recover::Cli::run),
        _ => read_tool(personality, args, |cli: generate::Cli| {
            cli.run(definitions(Personality::Quorate))
        }),
    };
    done.unwrap_or_else(|error| error.report())
}

/// Reads the arguments of one of [`TOOLS`] and runs it, or prints its help.
fn read_tool<C: Parser>(
    personality: Personality,
    args: &[OsString],
    run: fn(C) -> Result<ExitCode, CliError>,
) -> Result<ExitCode, CliError> {
    let root = C::command();
    let name = format!("quorate {}", root.get_name());
    let mut root = help::with_examples(root, &name).bin_name(name);
    root.build();
    let misused = |error: CliError| error.with_kind(Kind::Usage);
    let mut line = command_line::read(&root, Personality::Quorate, args)
        .map_err(|mistake| misused(mistake.into()))?;
    if line.path.first().is_some_and(|name| name == "help") {
        line.path.remove(0);
        line.help = Some(true);
    }
    let mut command = command_line::command_at(&root, &line.path).clone();
    if line.help.is_none() && !command.has_subcommands() {
        let given = line.clone();
        match root.get_name() {
            "bench" => bench::add_connection(&command, &mut line)?,
            "cert" if line.path == ["rotate"] => resolve::complete_for_tool(&command, &mut line)?,
            _ => {}
        }
        line_ends::remove(personality, &root, &mut line);
        json_errors::follow_line(&line);
        let cli = line
            .fill(&mut root)
            .map_err(|mistake| misused(mistake.into()))?;
        ignored::check(personality, &root, &given, &line).map_err(misused)?;
        return run(cli);
    }
    if line.help.is_none() && is_json() {
        return Err(misused(missing_command()));
    }
    let text = if line.help == Some(false) {
        command.render_help()
    } else {
        command.render_long_help()
    };
    output::line(text.to_string().trim_end())?;
    let lacks_subcommand = line.help.is_none();
    Ok(if lacks_subcommand {
        ExitCode::from(Kind::Usage.code())
    } else {
        ExitCode::SUCCESS
    })
}

/// The error in place of a help text that a reader of JSON could not parse.
fn missing_command() -> CliError {
    CliError::bad_args("a command is missing").hint("See --help for the commands")
}

fn run_client(personality: Personality, args: &[OsString]) -> ExitCode {
    try_client(personality, args).unwrap_or_else(|error| error.report())
}

/// Reads the line of a client command and runs it, or prints help or completions.
fn try_client(personality: Personality, args: &[OsString]) -> Result<ExitCode, CliError> {
    if let [request, text] = args
        && request == completion::REQUEST
    {
        return completion::respond(&help_definitions(personality), &key::text(text))
            .map(|()| ExitCode::SUCCESS);
    }
    let mut root = parser_definitions_for(personality, args);
    // Only the full definitions have all names that an error can suggest.
    let mut line = command_line::read(&root, personality, args).map_err(|error| {
        command_line::read(&help_definitions(personality), personality, args)
            .err()
            .unwrap_or(error)
    })?;
    if line.path == ["help"] {
        run_help(personality, &line.args)?;
        return Ok(ExitCode::SUCCESS);
    }
    ignored::check_lock(personality, &line)?;
    let first = line.path.first().map_or_default(String::as_str);
    if line.help.is_some() || command_line::command_at(&root, &line.path).has_subcommands() {
        if line.help.is_none()
            && let Some(word) = line.args.first()
        {
            ignored::report(
                personality,
                &format!("\"{}\" was not run as a command", word.display()),
                "See --help for the commands",
            )?;
        }
        if line.help.is_none() && is_json() {
            return Err(missing_command());
        }
        print_help(personality, &line.path, line.help == Some(true))?;
        return Ok(ExitCode::SUCCESS);
    }
    if TOOLS.contains(&first) {
        return Ok(run_tool(personality, first, &line.args));
    }
    let given = line.clone();
    if !LOCAL.contains(&first) {
        let connects = !ignored::is_offline(personality, &root, &line);
        resolve::complete(personality, &mut line, connects)?.report();
    }
    line_ends::remove(personality, &root, &mut line);
    if personality == Personality::Quorate && line.has("output") {
        json_errors::follow_line(&line);
    }
    support::source::flags::read_times_as_revisions(&mut line);
    let cli: Cli = line.fill(&mut root)?;
    ignored::check(personality, &root, &given, &line)?;
    run_verb(
        cli.verb,
        Context {
            given,
            ..Context::new(personality, cli.global, line)
        },
    )?;
    Ok(ExitCode::SUCCESS)
}

fn run_verb(verb: Verb, mut context: Context) -> Result<(), CliError> {
    let runtime = match verb {
        // A slow reader must cost these commands neither their lease nor events.
        Verb::Elect(_)
        | Verb::Lease(lease::Verb::KeepAlive(_))
        | Verb::Lock(_)
        | Verb::Watch(_) => runtime_with_worker()?,
        _ => runtime()?,
    };
    let result = runtime.block_on(async {
        support::source::attach(&mut context).await?;
        if !matches!(
            verb,
            Verb::Version(_) | Verb::Options(_) | Verb::Completion(_) | Verb::Context(_)
        ) {
            support::client::discover_endpoints(&mut context.global).await?;
        }
        let done = match verb {
            Verb::Shell(args) => Box::pin(shell::run(args.file.as_deref(), &context)).await,
            verb => dispatch(verb, &context).await,
        };
        match done {
            Ok(()) => Ok(()),
            Err(error) => Err(json_errors::explain_lost_quorum(&context.global, error).await),
        }
    });
    // A read from standard input may still be waiting for a line.
    runtime.shutdown_background();
    result
}
