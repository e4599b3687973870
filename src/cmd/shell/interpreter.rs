//! Runs the statements of the shell.

use std::{
    ffi::OsString,
    io::{self, IsTerminal},
    sync::Arc,
    time::Instant,
};

use clap::{Command, ValueEnum};
use quorate_client::{Client, gotext::parse_int, keys::requests};
use quorate_command_line::{self as command_line, Line, Personality};

use super::{
    error::invalid,
    jobs::{Job, JobPrinter, Jobs},
    lexer::{self, Token},
    scope::{Scope, is_name_character},
    transaction,
};
use crate::cmd::{
    catalog::{TOOLS, Verb, dispatch, print_help, run_help, verb_definitions},
    help,
    support::{
        args::{
            contexts,
            global::{self, Global},
            ignored,
        },
        client,
        context::{Context, ShellLink},
        error::{CliError, note},
        json_errors,
        keys::{deletion, progress::until_signal},
        output::{self, Cell, Decode, FirstRow, Layout, Reply, printable, row},
        source::{self, flags::names_source, opened::Source},
    },
};

/// The commands that only the shell has, with their usage.
pub(crate) const BUILT_IN: [(&str, &str); 11] = [
    ("cd", "cd [PREFIX]"),
    ("pwd", "pwd"),
    ("let", "let NAME = COMMAND"),
    ("if", "if COMPARE then OPERATION"),
    ("jobs", "jobs"),
    ("stop", "stop JOB"),
    ("\\timing", "\\timing [on|off]"),
    ("\\format", "\\format [table|json|yaml|ndjson|csv|plain]"),
    ("help", "help [COMMAND]"),
    ("exit", "exit"),
    ("quit", "quit"),
];
/// Commands that handle Ctrl-C themselves, and need time to clean up after it.
const HANDLE_SIGNALS: [&str; 6] = ["lock", "elect", "edit", "check", "migrate", "ui"];
/// Global flags that do not affect the connection.
const OUTPUT_FLAGS: [&str; 4] = ["output", "write-out", "decode", "hex"];

pub(crate) struct Interpreter {
    pub scope: Scope,
    pub client: Client,
    /// The definitions that fill a [`Verb`].
    verbs: Command,
    pub has_ended: bool,
    /// The global flags that each command inherits.
    flags: Vec<(String, OsString)>,
    /// The command line of the shell as it was typed.
    given: Line,
    /// The data of `--source`, which stays open for all commands.
    source: Option<Arc<Source>>,
    pub jobs: Jobs,
    result: FirstRow,
    shows_time: bool,
}

impl Interpreter {
    pub(crate) fn new(context: Context, printer: JobPrinter) -> Result<Self, CliError> {
        Ok(Self {
            scope: Scope::new(),
            verbs: verb_definitions(),
            client: context.session()?.client,
            has_ended: false,
            flags: global::flags_of(&context.line),
            given: context.given,
            source: context.source,
            jobs: Jobs::new(printer),
            result: FirstRow::default(),
            shows_time: false,
        })
    }

    /// Runs a statement, and stores its result in the variables.
    pub(crate) async fn run(&mut self, statement: &str) -> Result<(), CliError> {
        // Until the statement has its own `-o`, failures follow that of the shell.
        json_errors::follow_line(&Line {
            flags: self.flags.clone(),
            ..Line::default()
        });
        let tokens = lexer::tokens(statement);
        let (name, tokens) = lexer::split_let(&tokens);
        if name.is_some_and(|name| !name.chars().all(is_name_character)) {
            return Err(invalid(
                "the name of a variable can have letters, digits and _",
            ));
        }
        if name.is_none() && self.run_built_in(tokens)? {
            return Ok(());
        }
        self.result = FirstRow::default();
        self.client.begin_command();
        let start = Instant::now();
        let done = Box::pin(self.run_request(tokens)).await;
        if self.shows_time {
            note(format_args!(
                "Time: {:.2} ms",
                start.elapsed().as_secs_f64() * 1e3
            ));
        }
        // Without a result, a variable must not keep its old value.
        let result = if done.is_ok() {
            self.result.lock().take()
        } else {
            None
        };
        for name in name.into_iter().chain(["_"]) {
            match &result {
                Some(row) => self.scope.variables.insert(name.to_owned(), row.clone()),
                None => self.scope.variables.remove(name),
            };
        }
        done.inspect_err(|error| self.client.reconnect(&error.to_string()))?;
        match name {
            Some(name) if result.is_none() => {
                Err(invalid(format!("there is no result for ${name}")))
            }
            _ => Ok(()),
        }
    }

    /// Returns `false` if the tokens are not a built-in command.
    fn run_built_in(&mut self, tokens: &[Token<'_>]) -> Result<bool, CliError> {
        let usage = |name: &str| {
            BUILT_IN
                .iter()
                .find(|(known, _)| *known == name)
                .map(|(_, usage)| usage)
        };
        match tokens.iter().map(|token| token.text).collect::<Vec<_>>()[..] {
            [] => {}
            ["if", _, ..] => return Ok(false),
            ["exit" | "quit" | "\\q"] => self.has_ended = true,
            ["cd"] => self.scope.prefix.clear(),
            ["cd", _] => self.scope.change_directory(&tokens[1])?,
            ["pwd"] => {
                let prefix = &self.scope.prefix;
                let output = self.context(Line::default())?.output()?;
                output.result(
                    &printable(prefix),
                    row!["prefix" => Cell::Key(prefix.clone())],
                )?;
            }
            ["jobs"] => self
                .context(Line::default())?
                .output()?
                .rows(&self.jobs.rows())?,
            ["stop", number] => self.jobs.stop(number)?,
            ["\\timing"] => {
                self.shows_time = !self.shows_time;
                note(if self.shows_time {
                    "Timing is on"
                } else {
                    "Timing is off"
                });
            }
            ["\\timing", state @ ("on" | "off")] => self.shows_time = state == "on",
            ["\\format"] => self.set_layout(None),
            ["\\format", layout] if Layout::from_str(layout, false).is_ok() => {
                self.set_layout(Some(layout));
            }
            ["help", "commands"] => print_help(Personality::Quorate, &[], false)?,
            ["help" | "\\?", ref topic @ ..]
                if topic.first().is_none_or(|name| usage(name).is_some()) =>
            {
                output::line(help::SCRIPTING.trim_end())?;
            }
            ["help", ref words @ ..] => {
                let words: Vec<_> = words.iter().map(OsString::from).collect();
                run_help(Personality::Quorate, &words)?;
            }
            [name, ..] => {
                return match usage(name) {
                    Some(usage) => Err(invalid(format!("usage: {usage}"))),
                    None => Ok(false),
                };
            }
        }
        Ok(true)
    }

    fn set_layout(&mut self, layout: Option<&str>) {
        self.flags
            .retain(|(name, _)| name != "output" && name != "write-out");
        self.flags
            .extend(layout.map(|layout| ("output".into(), layout.into())));
    }

    /// Runs a transaction or a client command.
    async fn run_request(&mut self, tokens: &[Token<'_>]) -> Result<(), CliError> {
        if let [Token { text: "if", .. }, rest @ ..] = tokens {
            let request = transaction::parse(&mut self.scope, rest)?;
            let context = self.context(Line::default())?;
            let output = context.output()?;
            let sending = async {
                deletion::confirm_transaction(&context, &self.client, &request).await?;
                Ok(self.client.txn(request).await?)
            };
            return output.print(Reply::Txn(&until_signal(Box::pin(sending)).await?));
        }
        let line = self.scope.command(tokens)?;
        if line.has("output") {
            json_errors::follow_line(&line);
        }
        ignored::check_lock(Personality::Quorate, &line)?;
        if line.help.is_some()
            || command_line::command_at(&self.scope.commands, &line.path).has_subcommands()
        {
            return print_help(Personality::Quorate, &line.path, line.help == Some(true));
        }
        check_usable(&line)?;
        let handles_signals = HANDLE_SIGNALS.contains(&line.path[0].as_str());
        let command = Box::pin(self.run_command(line));
        if handles_signals {
            command.await
        } else {
            until_signal(command).await
        }
    }

    /// Runs a client command. Watches and the renewal of leases continue as background jobs.
    async fn run_command(&mut self, mut line: Line) -> Result<(), CliError> {
        let keeps_alive = line.path == ["lease", "keep-alive"] && !line.has("once");
        let is_renewed = keeps_alive || line.path == ["lease", "grant"];
        if is_renewed {
            self.jobs.check_capacity()?;
        }
        if keeps_alive {
            // The command does the first renewal, and a job does the others.
            line.flags.push(("once".into(), "true".into()));
        }

        source::flags::read_times_as_revisions(&mut line);
        let verb: Verb = global::without_flags(&line).fill(&mut self.verbs)?;
        let mut context = self.context(line.clone())?;
        ignored::check(
            Personality::Quorate,
            &self.scope.commands,
            &line,
            &context.line,
        )?;
        if line.path == ["lease", "revoke"]
            && let [id] = &line.args[..]
            && let Ok(id) = parse_int(&id.to_string_lossy(), 16)
        {
            self.jobs.stop_renewing(id);
        }
        source::attach(&mut context).await?;
        client::discover_endpoints(&mut context.global).await?;
        match verb {
            Verb::Watch(args) if context.line.before_dashes.is_none() => {
                let client = context.session()?.client;
                let mut watch = args.into_watch(&client).await?;
                // The watch must see the next command, even if its stream opens later.
                let (_, revision) = requests::get(&client, &watch.key, 0).await?;
                if watch.start_revision == 0 {
                    watch.start_revision = revision + 1;
                }
                return self.jobs.start(Job::Watch(watch), &context);
            }
            verb => dispatch(verb, &context).await?,
        }
        if is_renewed {
            let id = self.printed_lease();
            let id = id.ok_or_else(|| invalid("the server has not named the lease"))?;
            self.jobs.stop_renewing(id);
            self.jobs.start(Job::Lease(id), &context)?;
        }
        Ok(())
    }

    /// Returns the lease id in the first cell of the last command's result.
    fn printed_lease(&self) -> Option<i64> {
        let row = self.result.lock();
        let (_, id) = row.as_ref()?.first()?;
        parse_int(&id.text(Decode::Auto), 16).ok()
    }

    /// Adds the shell's flags to a command. It shares the connection unless its own flags affect
    /// it.
    fn context(&self, mut line: Line) -> Result<Context, CliError> {
        let shares_client = global::flags_of(&line)
            .iter()
            .all(|(name, _)| OUTPUT_FLAGS.contains(&name.as_str()));
        let has_own_context = line.has("context");
        let names_cluster = has_own_context || contexts::names_endpoints(&line);
        let leaves_source = names_cluster || names_source(&line);
        if self.source.is_some() && leaves_source && !names_cluster && !line.has("source") {
            let text =
                "the shell's source is open already, so a flag has no effect without --source";
            return Err(invalid(text).hint("For the other side of diff, use --from-identity."));
        }
        let given = if names_cluster { &line } else { &self.given }.clone();
        if has_own_context {
            contexts::add_context(Personality::Quorate, &mut line)?;
        }
        // The credentials of the shell's context are not sent to other endpoints.
        let has_context = self.flags.iter().any(|(name, _)| name == "context");
        let leaves_context = has_own_context || (has_context && contexts::names_endpoints(&line));
        let is_replaced = |name: &str| match name {
            _ if leaves_context && (name == "context" || contexts::is_connection_flag(name)) => {
                true
            }
            "password" | "auth-jwt-token" if line.has("user") => true,
            "source" => leaves_source,
            "discovery-srv" if line.has("endpoints") => true,
            "output" | "decode" if line.has("write-out") => true,
            _ => line.has(name),
        };
        let inherited: Vec<_> = self
            .flags
            .iter()
            .filter(|(name, _)| !is_replaced(name))
            .cloned()
            .collect();
        line.flags.extend(inherited);
        let shell = Some(ShellLink {
            client: shares_client.then(|| self.client.clone()),
            first_row: self.result.clone(),
        });
        let global = Global::of_line(&line)?;
        // The next line of the script would be sent as the password.
        if global.asks_for_password() && !io::stdin().is_terminal() {
            return Err(invalid("there is no terminal to ask for the password"));
        }
        Ok(Context {
            shell,
            source: self.source.clone().filter(|_| !leaves_source),
            given,
            ..Context::new(Personality::Quorate, global, line)
        })
    }
}

/// Refuses commands that are not clients, would consume the shell's input, or are likely mistakes.
fn check_usable(line: &Line) -> Result<(), CliError> {
    let has_password = line.has("new-user-password")
        || line.has("no-password")
        || line
            .args
            .first()
            .is_some_and(|name| name.as_encoded_bytes().contains(&b':'));
    let reason = match line.path.join(" ").as_str() {
        "txn" => "write a transaction as: if mod(k) = 3 then put k new else get k",
        "put" if line.args.len() < 2 && !line.has("file") && !line.has("ignore-value") => {
            "put needs a key, and a value or --file"
        }
        "del" if line.args.len() == 2 && !line.has("range") && !line.has("dry-run") => {
            ignored::UNCONFIRMED_RANGE
        }
        "watch" if line.has("interactive") => "watches in the shell need no --interactive",
        "import" if line.args == ["-"] => "import needs a file in the shell",
        "user add" | "user passwd" if !has_password && !io::stdin().is_terminal() => {
            "there is no terminal to ask for the password"
        }
        name if name == "shell" || name.starts_with("context ") || TOOLS.contains(&name) => {
            "this command cannot run inside the shell"
        }
        _ => return Ok(()),
    };
    Err(invalid(reason))
}
