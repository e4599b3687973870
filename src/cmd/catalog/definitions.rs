//! The definitions of all commands for clap, as each program shows and parses them.

use std::ffi::OsString;

use clap::{Arg, Command, CommandFactory, Subcommand};
use quorate_command_line::{self as command_line, Personality};

use super::verbs::{Cli, KeyVerb, Verb};
use crate::cmd::{
    bench, cert, dev, gateway, generate, grpc_proxy, help, recover,
    support::{
        args::{extensions, global},
        error::CliError,
        output, source,
    },
};

/// The commands that have their own flags instead of the global ones.
pub(crate) const TOOLS: [&str; 8] = [
    "serve",
    "dev",
    "gateway",
    "grpc-proxy",
    "bench",
    "recover",
    "cert",
    "generate",
];

/// Runs `help WORDS`: prints the topic or the long help of the command that the words name.
pub(crate) fn run_help(personality: Personality, words: &[OsString]) -> Result<(), CliError> {
    if personality == Personality::Quorate
        && let Some((_, text)) = help::TOPICS.iter().find(|(name, _)| *words == [*name])
    {
        return output::line(text.trim_end());
    }
    let line = command_line::read(&help_definitions(personality), personality, words)?;
    print_help(personality, &line.path, true)
}

/// Prints the help of the command at `path`.
pub(crate) fn print_help(
    personality: Personality,
    path: &[String],
    is_long: bool,
) -> Result<(), CliError> {
    let root = match personality {
        Personality::Quorate => definitions(personality).mut_args(|arg| arg.hide(true)),
        _ => full_definitions(personality),
    };
    let is_client = !path
        .first()
        .is_some_and(|name| TOOLS.contains(&name.as_str()));
    help::print(root, is_client, personality, path, is_long)
}

/// The definitions for parsing. Commands of which only the name is known here are hidden.
pub(crate) fn parser_definitions(personality: Personality) -> Command {
    ready_for_parsing(personality, commands(personality))
}

/// Like [`parser_definitions`], with only the commands that one of these words may name. Copying
/// the global flags to all others would be a third of the CPU time of a command.
pub(crate) fn parser_definitions_for(personality: Personality, words: &[OsString]) -> Command {
    let all = commands(personality);
    let begins_with_word = |name: &str| {
        let mut words = words.iter();
        words.any(|word| name.as_bytes().starts_with(word.as_encoded_bytes()))
    };
    let may_be_named = |command: &Command| {
        begins_with_word(command.get_name()) || command.get_all_aliases().any(begins_with_word)
    };
    let is_unnamed = |name: &str| !all.find_subcommand(name).is_some_and(may_be_named);
    ready_for_parsing(personality, extensions::without_commands(&all, is_unnamed))
}

/// The client commands without the global flags. clap would copy their defaults for each line.
pub(crate) fn verb_definitions() -> Command {
    let verbs = Verb::augment_subcommands(Command::new("quorate"));
    let mut root = source::flags::add_to_readers(verbs).disable_help_subcommand(true);
    root.build();
    root
}

fn ready_for_parsing(personality: Personality, commands: Command) -> Command {
    let tools = if personality == Personality::Quorate {
        &TOOLS[..]
    } else {
        &[]
    };
    let hidden = tools
        .iter()
        .chain(&["help"])
        .map(|name| Command::new(name).hide(true));
    let mut root = commands.subcommands(hidden);
    root.build();
    root
}

/// All commands that a program shows: the client commands, and for quorate also [`TOOLS`]. The
/// global flags are attached to the root only, because the latter do not take them.
pub(crate) fn definitions(personality: Personality) -> Command {
    let root = commands(personality).mut_args(|arg| arg.global(false));
    if personality == Personality::Quorate {
        let root = root.subcommands([
            quorate_serve::command(),
            dev::Cli::command(),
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
        .mut_subcommand("upgrade", |command| command.hide(true))
}

/// The full definitions with `help`, ready for reading lines that are not run.
pub(crate) fn help_definitions(personality: Personality) -> Command {
    let mut root = full_definitions(personality).subcommand(Command::new("help"));
    root.build();
    root
}

/// The same definitions, with the global flags repeated at each client command.
pub(crate) fn full_definitions(personality: Personality) -> Command {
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

/// The client commands under a program's name. etcdctl lacks our additions.
fn commands(personality: Personality) -> Command {
    let root = Cli::command()
        .name(personality.program())
        .mut_args(|arg| arg.global(true).hide_short_help(true));
    if personality == Personality::Quorate {
        return source::flags::add_to_readers(root);
    }
    let root = extensions::without_commands(&root, |name| {
        [
            "shell", "doctor", "status", "du", "top", "slow", "client", "quota", "backup", "ui",
            "context", "apply", "events",
        ]
        .contains(&name)
            || KeyVerb::has_subcommand(name)
    });
    let root = extensions::without_times(root)
        .mut_args(|arg| global::for_program(personality, arg))
        .mut_subcommand("del", extensions::hide_flags);
    root.mut_subcommand("member", |command| {
        extensions::as_etcdctl(
            &command,
            &[
                "replace", "repair", "may-stop", "drain", "undrain", "restart",
            ],
        )
    })
    .mut_subcommand("move-leader", extensions::hide_flags)
    .mut_subcommand("check", |command| {
        command.mut_subcommands(extensions::hide_flags)
    })
    .mut_subcommand("role", |command| {
        command.mut_subcommands(extensions::hide_flags)
    })
    .mut_subcommand("lock", extensions::hide_flags)
    .mut_subcommand("put", extensions::hide_flags)
}

fn with_args(command: Command, args: &[Arg]) -> Command {
    command
        .args(args)
        .mut_subcommands(|sub| with_args(sub, args))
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

    /// The shell passes each flag either to the command or to the global flags.
    #[test]
    fn no_command_has_the_name_of_a_global_flag() {
        let mut commands = vec![verb_definitions()];
        while let Some(command) = commands.pop() {
            for flag in global::definitions() {
                let name = flag.get_long().unwrap();
                assert!(command_line::find_long(&command, name).is_none(), "{name}");
            }
            commands.extend(command.get_subcommands().cloned());
        }
    }

    #[test]
    fn files_are_named_after_the_commands() {
        let root = help_definitions(Personality::Quorate);
        let commands = root
            .get_subcommands()
            .map(Command::get_name)
            .chain(["benchmark", "etcdutl"]);
        let mut expected: Vec<_> = commands
            .chain(["catalog", "mod", "support"])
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
