//! The command line: every command of the binary, and how the right one is found.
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
//! - The [`shell`] is the only command that uses this module, because it runs the other commands.
//! - A failure is a [`CliError`]. Its kind is the exit code.

#![expect(
    clippy::disallowed_methods,
    reason = "a client waits with deadlines and measures what it waits for"
)]

mod alarm;
mod auth;
mod backup;
mod bench;
mod benchmark;
mod cas;
mod cert;
mod check;
mod compaction;
mod completion;
mod cp;
mod defrag;
mod del;
mod diff;
mod discovery;
mod doctor;
mod downgrade;
mod du;
mod edit;
mod elect;
mod endpoint;
mod etcdutl;
mod export;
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
mod role;
mod serve;
mod shell;
mod snapshot;
mod status;
mod support;
mod top;
mod tree;
mod txn;
mod user;
mod version;
mod wait;
mod watch;

use std::{
    env,
    ffi::{OsStr, OsString},
    path::Path,
    process::ExitCode,
};

use clap::{Arg, Command, CommandFactory, Parser, Subcommand};
use futures_util::future::{LocalBoxFuture, ready};
use support::{
    args::{
        command_line::{
            Line, {self},
        },
        extensions,
        global::{
            Global, {self},
        },
        ignored,
    },
    client,
    context::Context,
    error::{CliError, Kind, note},
    key, output,
    personality::Personality,
    runtime::runtime,
};

/// The client's commands.
#[derive(Debug, Parser)]
#[command(
    name = "quorate",
    about = "Run, use and manage a replicated key-value store that speaks the etcd v3 protocol",
    disable_help_subcommand = true,
    subcommand_required = false
)]
struct Cli {
    #[command(flatten)]
    global: Global,
    #[command(subcommand)]
    verb: Verb,
}

#[derive(Debug, Subcommand)]
enum Verb {
    Put(put::Args),
    Get(get::Args),
    Del(del::Args),
    Txn(txn::Args),
    Watch(watch::Args),
    #[command(flatten)]
    Keys(KeyVerb),
    Shell(shell::Args),
    Compaction(compaction::Args),
    #[command(subcommand)]
    Lease(lease::Verb),
    #[command(subcommand)]
    Member(member::Verb),
    #[command(subcommand)]
    Discovery(discovery::Verb),
    Endpoint(endpoint::Args),
    MoveLeader(move_leader::Args),
    #[command(subcommand)]
    Alarm(alarm::Verb),
    Defrag(defrag::Args),
    Du(du::Args),
    Top(top::Args),
    #[command(subcommand)]
    Quota(quota::Verb),
    #[command(subcommand)]
    Snapshot(snapshot::Verb),
    #[command(subcommand)]
    Backup(backup::Verb),
    #[command(subcommand)]
    Migrate(migrate::Verb),
    #[command(subcommand)]
    Auth(auth::Verb),
    #[command(subcommand)]
    User(user::Verb),
    #[command(subcommand)]
    Role(role::Verb),
    #[command(subcommand)]
    Downgrade(downgrade::Verb),
    MakeMirror(make_mirror::Args),
    Doctor(doctor::Args),
    Status(status::Args),
    Lock(lock::Args),
    Elect(elect::Args),
    #[command(subcommand)]
    Check(check::Verb),
    Version(version::Args),
    Options(options::Args),
    Completion(completion::Args),
}

// The commands for keys that etcdctl does not have. A doc comment here would replace the help text.
#[derive(Debug, Subcommand)]
enum KeyVerb {
    Ls(ls::Args),
    Tree(tree::Args),
    Edit(edit::Args),
    Cas(cas::Args),
    Cp(cp::Args),
    Mv(mv::Args),
    Log(log::Args),
    Diff(diff::Args),
    Wait(wait::Args),
    Export(export::Args),
    Import(import::Args),
}

/// The commands that have their own flags instead of the global ones.
const TOOLS: [&str; 7] = [
    "serve",
    "gateway",
    "grpc-proxy",
    "bench",
    "recover",
    "cert",
    "generate",
];
/// Commands that connect to no server, and so ignore the `ETCDCTL_` variables.
const LOCAL: [&str; 3] = ["version", "options", "completion"];

/// Runs a command line; the first argument is the program's name.
pub(crate) fn run(args: impl Iterator<Item = OsString>) -> ExitCode {
    let mut args = args.collect::<Vec<_>>().into_iter();
    let program = args.next().unwrap_or_default();
    let program = Path::new(&program)
        .file_name()
        .and_then(OsStr::to_str)
        .unwrap_or_default()
        .to_owned();
    let rest: Vec<OsString> = args.collect();
    as_program(&program, &rest).unwrap_or_else(|| quorate(&rest))
}

/// Runs one of the etcd programs that this binary replaces, if `name` is one of them.
fn as_program(name: &str, args: &[OsString]) -> Option<ExitCode> {
    match name {
        "etcd" => Some(match args.first().and_then(|word| word.to_str()) {
            Some(proxy @ ("gateway" | "grpc-proxy")) => {
                as_etcd_tool(run_tool(Personality::Etcd, proxy, &args[1..]))
            }
            _ => serve::run(serve::Program::Etcd, args),
        }),
        "etcdctl" => Some(run_client(Personality::Etcdctl, args)),
        "benchmark" => Some(benchmark::run(args).unwrap_or_else(|error| error.report())),
        "etcdutl"
            if let [request, text] = args
                && request == completion::REQUEST =>
        {
            Some(
                etcdutl::complete(&key::text(text))
                    .map_or_else(|error| error.report(), |()| ExitCode::SUCCESS),
            )
        }
        "etcdutl" => Some(as_etcd_tool(
            read_tool(Personality::Etcd, args, etcdutl::Cli::run)
                .unwrap_or_else(|error| error.report()),
        )),
        _ => None,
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

fn quorate(args: &[OsString]) -> ExitCode {
    let Some((name, rest)) = args.split_first() else {
        return run_client(Personality::Quorate, args);
    };
    let name = name.to_string_lossy();
    if TOOLS.contains(&&*name) {
        return run_tool(Personality::Quorate, &name, rest);
    }
    match &*name {
        "--version" | "-V" => {
            run_client(Personality::Quorate, &[&["version".into()], rest].concat())
        }
        _ => as_program(&name, rest).unwrap_or_else(|| run_client(Personality::Quorate, args)),
    }
}

/// Runs one of [`TOOLS`].
fn run_tool(personality: Personality, name: &str, args: &[OsString]) -> ExitCode {
    let done = match name {
        "serve" => return serve::run(serve::Program::Quorate, args),
        "bench" => read_tool(personality, args, bench::Cli::run),
        "gateway" => read_tool(personality, args, gateway::Cli::run),
        "grpc-proxy" => read_tool(personality, args, grpc_proxy::Cli::run),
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
    let mut line = command_line::read(&root, Personality::Quorate, args).map_err(misused)?;
    if line.path.first().is_some_and(|name| name == "help") {
        line.path.remove(0);
        line.help = Some(true);
    }
    let mut command = command_line::command_at(&root, &line.path).clone();
    if line.help.is_none() && !command.has_subcommands() {
        let given = line.clone();
        if root.get_name() == "bench" {
            bench::add_environment(&mut line);
        }
        let cli = line.fill(&root).map_err(misused)?;
        ignored::check(personality, &root, &given, &line).map_err(misused)?;
        return run(cli);
    }
    let text = if line.help == Some(false) {
        command.render_help()
    } else {
        command.render_long_help()
    };
    output::line(text.to_string().trim_end())?;
    Ok(line
        .help
        .map_or(ExitCode::from(Kind::Usage.code()), |_| ExitCode::SUCCESS))
}

fn run_client(personality: Personality, args: &[OsString]) -> ExitCode {
    try_client(personality, args).unwrap_or_else(|error| error.report())
}

fn try_client(personality: Personality, args: &[OsString]) -> Result<ExitCode, CliError> {
    if let [request, text] = args
        && request == completion::REQUEST
    {
        return completion::respond(&help_definitions(personality), &key::text(text))
            .map(|()| ExitCode::SUCCESS);
    }
    let root = parser_definitions(personality);
    // Only the full definitions have all names that an error can suggest.
    let mut line = command_line::read(&root, personality, args).map_err(|error| {
        command_line::read(&help_definitions(personality), personality, args)
            .err()
            .unwrap_or(error)
    })?;
    if line.path == ["help"] {
        if let Some((_, text)) = help::TOPICS
            .iter()
            .find(|(name, _)| line.args == [*name] && personality == Personality::Quorate)
        {
            return output::line(text.trim_end()).map(|()| ExitCode::SUCCESS);
        }
        line = Line {
            help: Some(true),
            ..command_line::read(&help_definitions(personality), personality, &line.args)?
        };
    }
    ignored::check_lock(personality, &line)?;
    let first = line.path.first().map(String::as_str).unwrap_or_default();
    if line.help.is_some() || command_line::command_at(&root, &line.path).has_subcommands() {
        if let (None, Some(word)) = (line.help, line.args.first()) {
            ignored::report(
                personality,
                &format!("\"{}\" was not run as a command", word.display()),
                "See --help for the commands",
            )?;
        }
        print_help(personality, &line.path, line.help == Some(true))?;
        return Ok(ExitCode::SUCCESS);
    }
    if TOOLS.contains(&first) {
        return Ok(run_tool(personality, first, &line.args));
    }
    let given = line.clone();
    if !LOCAL.contains(&first) {
        for name in global::add_environment(&mut line, env::vars_os())? {
            note(format_args!(
                "Warning: {name} in the environment is not used by this command"
            ));
        }
    }
    let cli: Cli = line.fill(&root)?;
    ignored::check(personality, &root, &given, &line)?;
    run_verb(cli.verb, Context::new(personality, cli.global, line))?;
    Ok(ExitCode::SUCCESS)
}

/// Prints the help of the command at `path`.
fn print_help(personality: Personality, path: &[String], is_long: bool) -> Result<(), CliError> {
    let root = match personality {
        Personality::Quorate => definitions(personality).mut_args(|arg| arg.hide(true)),
        _ => full_definitions(personality),
    };
    let is_client = !path
        .first()
        .is_some_and(|name| TOOLS.contains(&name.as_str()));
    help::print(root, is_client, personality, path, is_long)
}

/// The client commands under a program's name. etcdctl lacks our additions.
fn commands(personality: Personality) -> Command {
    let root = Cli::command()
        .name(personality.program())
        .mut_args(|arg| arg.global(true).hide_short_help(true));
    if personality == Personality::Quorate {
        return root;
    }
    let root = extensions::without_commands(&root, |name| {
        ["shell", "doctor", "status", "du", "top", "quota", "backup"].contains(&name)
            || KeyVerb::has_subcommand(name)
    });
    let root = root
        .mut_args(|arg| global::for_program(personality, arg))
        .mut_subcommand("del", extensions::hide_flags);
    root.mut_subcommand("member", |command| {
        extensions::as_etcdctl(&command, &["replace", "repair"])
    })
    .mut_subcommand("move-leader", extensions::hide_flags)
    .mut_subcommand("check", |command| {
        command.mut_subcommands(extensions::hide_flags)
    })
    .mut_subcommand("lock", extensions::hide_flags)
    .mut_subcommand("put", extensions::hide_flags)
}

/// All commands that a program shows: the client commands, and for quorate also [`TOOLS`]. The
/// global flags are attached to the root only, because the latter do not take them.
fn definitions(personality: Personality) -> Command {
    let root = commands(personality).mut_args(|arg| arg.global(false));
    if personality == Personality::Quorate {
        let root = root.subcommands([
            serve::command(),
            gateway::Cli::command(),
            grpc_proxy::Cli::command(),
            bench::Cli::command(),
            recover::Cli::command(),
            cert::Cli::command(),
            generate::Cli::command(),
        ]);
        return help::with_examples(root, "quorate");
    }
    // These commands are accepted under this name too, but not shown.
    root.about("A simple command line client for etcd")
        .mut_subcommand("discovery", |command| command.hide(true))
        .mut_subcommand("migrate", |command| command.hide(true))
}

/// The same definitions, with the global flags repeated at each client command.
fn full_definitions(personality: Personality) -> Command {
    let globals: Vec<Arg> = global::definitions()
        .into_iter()
        .map(|arg| global::for_program(personality, arg))
        .collect();
    definitions(personality).mut_subcommands(|command| {
        if TOOLS.contains(&command.get_name()) {
            command
        } else {
            with_args(command, &globals)
        }
    })
}

/// The full definitions with `help`, ready for reading lines that are not run.
fn help_definitions(personality: Personality) -> Command {
    let mut root = full_definitions(personality).subcommand(Command::new("help"));
    root.build();
    root
}

fn with_args(command: Command, args: &[Arg]) -> Command {
    command
        .args(args)
        .mut_subcommands(|sub| with_args(sub, args))
}

/// The definitions for parsing. Commands of which only the name is known here are hidden.
fn parser_definitions(personality: Personality) -> Command {
    let tools = if personality == Personality::Quorate {
        &TOOLS[..]
    } else {
        &[]
    };
    let hidden = tools
        .iter()
        .chain(&["help"])
        .map(|name| Command::new(name).hide(true));
    let mut root = commands(personality).subcommands(hidden);
    root.build();
    root
}

fn run_verb(verb: Verb, mut context: Context) -> Result<(), CliError> {
    let runtime = runtime()?;
    let result = runtime.block_on(async {
        if !matches!(
            verb,
            Verb::Version(_) | Verb::Options(_) | Verb::Completion(_)
        ) {
            client::discover_endpoints(&mut context.global).await?;
        }
        dispatch(verb, &context).await
    });
    // A read from standard input may still be waiting for a line.
    runtime.shutdown_background();
    result
}

/// Runs a client command. Each command has its own boxed future, so the compiler does not merge
/// them into one huge function.
fn dispatch(verb: Verb, context: &Context) -> LocalBoxFuture<'_, Result<(), CliError>> {
    match verb {
        Verb::Put(args) => Box::pin(args.run(context)),
        Verb::Get(args) => Box::pin(args.run(context)),
        Verb::Del(args) => Box::pin(args.run(context)),
        Verb::Txn(args) => Box::pin(args.run(context)),
        Verb::Watch(args) => Box::pin(args.run(context)),
        Verb::Keys(verb) => Box::pin(verb.run(context)),
        Verb::Shell(args) => Box::pin(args.run(context)),
        Verb::Compaction(args) => Box::pin(args.run(context)),
        Verb::Lease(verb) => Box::pin(verb.run(context)),
        Verb::Member(verb) => Box::pin(verb.run(context)),
        Verb::Discovery(verb) => Box::pin(verb.run(context)),
        Verb::Endpoint(args) => Box::pin(args.run(context)),
        Verb::MoveLeader(args) => Box::pin(args.run(context)),
        Verb::Alarm(verb) => Box::pin(verb.run(context)),
        Verb::Defrag(args) => Box::pin(args.run(context)),
        Verb::Du(args) => Box::pin(args.run(context)),
        Verb::Top(args) => Box::pin(args.run(context)),
        Verb::Quota(verb) => Box::pin(verb.run(context)),
        Verb::Snapshot(verb) => Box::pin(verb.run(context)),
        Verb::Backup(verb) => Box::pin(verb.run(context)),
        Verb::Migrate(verb) => Box::pin(verb.run(context)),
        Verb::Auth(verb) => Box::pin(verb.run(context)),
        Verb::User(verb) => Box::pin(verb.run(context)),
        Verb::Role(verb) => Box::pin(verb.run(context)),
        Verb::Downgrade(verb) => Box::pin(verb.run(context)),
        Verb::MakeMirror(args) => Box::pin(args.run(context)),
        Verb::Doctor(args) => Box::pin(args.run(context)),
        Verb::Status(args) => Box::pin(args.run(context)),
        Verb::Lock(args) => Box::pin(args.run(context)),
        Verb::Elect(args) => Box::pin(args.run(context)),
        Verb::Check(verb) => Box::pin(verb.run(context)),
        Verb::Version(_) => Box::pin(ready(version::print(context))),
        Verb::Options(_) => Box::pin(ready(options::print(context.personality))),
        Verb::Completion(args) => Box::pin(ready(args.run(context.personality.program()))),
    }
}

impl KeyVerb {
    async fn run(self, context: &Context) -> Result<(), CliError> {
        let session = &context.session()?;
        session.output.check_rows()?;
        match self {
            Self::Ls(args) => args.run(session).await,
            Self::Tree(args) => args.run(session).await,
            Self::Edit(args) => args.run(session, &context.global.endpoints).await,
            Self::Cas(args) => args.run(session).await,
            Self::Cp(args) => args.run(session).await,
            Self::Mv(args) => args.run(session).await,
            Self::Log(args) => args.run(session).await,
            Self::Diff(args) => args.run(session, &context.global).await,
            Self::Wait(args) => args.run(session).await,
            Self::Export(args) => args.run(session).await,
            Self::Import(args) => args.run(session).await,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clap_accepts_the_definitions() {
        parser_definitions(Personality::Quorate).debug_assert();
        parser_definitions(Personality::Etcdctl).debug_assert();
        full_definitions(Personality::Quorate).debug_assert();
    }

    #[test]
    fn files_are_named_after_the_commands() {
        let root = help_definitions(Personality::Quorate);
        let commands = root
            .get_subcommands()
            .map(Command::get_name)
            .chain(["benchmark", "etcdutl"]);
        let mut expected: Vec<_> = commands
            .chain(["mod", "support"])
            .map(|name| name.replace('-', "_"))
            .collect();
        let entries = std::fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/src/cmd")).unwrap();
        let mut found: Vec<_> = entries
            .map(|entry| {
                entry
                    .unwrap()
                    .path()
                    .file_stem()
                    .unwrap()
                    .display()
                    .to_string()
            })
            .collect();
        expected.sort();
        found.sort();
        assert_eq!(
            found, expected,
            "code that commands share belongs in support/"
        );
    }

    #[test]
    fn every_flag_and_command_has_a_help_text() {
        fn check(command: &Command, path: &str) {
            let path = format!("{path} {}", command.get_name());
            assert!(
                command.is_hide_set() || command.get_about().is_some(),
                "{path}"
            );
            for arg in command.get_arguments() {
                assert!(arg.get_help().is_some(), "{path}: {}", arg.get_id());
            }
            command.get_subcommands().for_each(|sub| check(sub, &path));
        }
        check(&Cli::command(), "");
        check(&definitions(Personality::Etcdctl), "");
    }

    #[test]
    fn tools_can_be_abbreviated_and_get_all_arguments() {
        let args = ["-w", "json", "ben", "put", "--nosuch"].map(OsString::from);
        let line = command_line::read(
            &parser_definitions(Personality::Quorate),
            Personality::Quorate,
            &args,
        )
        .unwrap();
        assert_eq!(
            (line.path, line.args),
            (
                vec!["bench".to_owned()],
                ["-w", "json", "put", "--nosuch"].map(Into::into).into()
            )
        );
    }
}
