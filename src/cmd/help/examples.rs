//! Adds examples to the help of each command.
//!
//! `examples.txt` has one command line per line. A command shows the lines that run it, and a group
//! of commands shows the first line of each member.

use clap::Command;

const EXAMPLES: &str = include_str!("examples.txt");
const TITLE: &str = "Examples:";
const FIRST_STEPS: [&str; 4] = [
    "quorate serve",
    "quorate put /app/colour blue",
    "quorate tree /app",
    "quorate shell",
];

/// Adds the examples to a command and its subcommands. `path` is the text that runs the command.
pub(crate) fn with_examples(command: Command, path: &str) -> Command {
    let command = command.mut_subcommands(|sub| {
        let path = format!("{path} {}", sub.get_name());
        with_examples(sub, &path)
    });
    let examples: Vec<String> = match path {
        "quorate" => FIRST_STEPS.map(Into::into).into(),
        _ if !examples_of(&command).is_empty() => return command,
        _ if command.has_subcommands() => command
            .get_subcommands()
            .filter_map(|sub| examples_of(sub).into_iter().next())
            .collect(),
        _ => EXAMPLES
            .lines()
            .filter(|line| format!("{line} ").starts_with(&format!("{path} ")))
            .map(Into::into)
            .collect(),
    };
    if examples.is_empty() {
        return command;
    }
    let text = format!("{TITLE}\n  {}", examples.join("\n  "));
    let long = command
        .get_after_long_help()
        .or(command.get_after_help())
        .map_or(text.clone(), |own| format!("{own}\n\n{text}"));
    command.after_help(text).after_long_help(long)
}

/// The text at the end of a command's long help.
pub(crate) fn closing_text(command: &Command) -> String {
    command
        .get_after_long_help()
        .or(command.get_after_help())
        .map_or_default(ToString::to_string)
}

fn examples_of(command: &Command) -> Vec<String> {
    let text = closing_text(command);
    let lines = text
        .lines()
        .skip_while(|line| !line.starts_with("Example"))
        .map(str::trim);
    lines
        .filter(|line| line.starts_with("quorate "))
        .map(Into::into)
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cmd::catalog::{definitions, full_definitions};
    use quorate_command_line::{self as command_line, Personality};

    #[test]
    fn every_command_has_an_example() {
        fn lacking(command: &Command) -> Vec<String> {
            let below = command
                .get_subcommands()
                .filter(|sub| !sub.is_hide_set())
                .flat_map(lacking);
            let own = (!closing_text(command).contains("Example")).then(String::new);
            below
                .chain(own)
                .map(|path| format!("{} {path}", command.get_name()))
                .collect()
        }
        assert_eq!(
            lacking(&definitions(Personality::Quorate)),
            [""; 0],
            "add lines to examples.txt"
        );
    }

    #[test]
    fn examples_use_commands_and_flags_that_exist() {
        let mut root = full_definitions(Personality::Quorate);
        root.build();
        for example in EXAMPLES.lines() {
            let words: Vec<_> = shlex::split(example)
                .unwrap()
                .into_iter()
                .skip(1)
                .map(Into::into)
                .collect();
            command_line::read(&root, Personality::Quorate, &words).expect(example);
        }
    }
}
