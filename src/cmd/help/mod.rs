//! Help texts: examples for all commands, the topics of `quorate help`, and `docs/cli.md`.
//!
//! `examples.txt` has one command line per line. A command shows the lines that run it, and a group
//! of commands shows the first line of each member.

pub mod reference;

use super::{
    Personality, definitions, full_definitions,
    support::{args::command_line, error::CliError, output},
};
use clap::Command;

const EXAMPLES: &str = include_str!("examples.txt");
const TITLE: &str = "Examples:";
const FIRST_STEPS: [&str; 4] = ["quorate serve", "quorate put /app/colour blue", "quorate tree /app", "quorate shell"];

/// The names and texts of the topics. The texts are Markdown that reads well as plain text.
pub const TOPICS: [(&str, &str); 6] = [
    ("connecting", include_str!("connecting.md")),
    ("output", include_str!("output.md")),
    ("keys", include_str!("keys.md")),
    ("scripting", SCRIPTING),
    ("exit-codes", include_str!("exit-codes.md")),
    ("install", include_str!("install.md")),
];
/// The language of the shell.
pub const SCRIPTING: &str = include_str!("scripting.md");

/// Prints the help of a command.
pub fn print(personality: Personality, path: &[String], is_long: bool) -> Result<(), CliError> {
    let is_quorate = personality == Personality::Quorate;
    let mut root =
        if is_quorate { definitions(personality).mut_args(|arg| arg.hide(true)) } else { full_definitions(personality) };
    root.build();
    let path = if path == ["help"] { &[] } else { path };
    let mut command = command_line::command_at(&root, path).clone();
    let text = if is_long { command.render_long_help() } else { command.render_help() };
    let text = if is_quorate && console::colors_enabled() { text.ansi().to_string() } else { text.to_string() };
    let program = personality.program();
    // Usage lines written by hand begin with quorate's name.
    output::line(text.replace("Usage: quorate ", &format!("Usage: {program} ")).trim_end())?;
    if (is_quorate || !is_long) && !path.first().is_some_and(|name| super::TOOLS.contains(&name.as_str())) {
        output::line(&format!("\nUse \"{program} options\" for the global options"))?;
    }
    if is_quorate && path.is_empty() {
        output::line(&format!(
            "Use \"quorate help TOPIC\" for a command, or for:\n  {}",
            TOPICS.map(|(name, _)| name).join(", ")
        ))?;
    }
    Ok(())
}

/// Adds the examples to a command and its subcommands. `path` is the text that runs the command.
pub fn with_examples(command: Command, path: &str) -> Command {
    let command = command.mut_subcommands(|sub| {
        let path = format!("{path} {}", sub.get_name());
        with_examples(sub, &path)
    });
    let examples: Vec<String> = match path {
        "quorate" => FIRST_STEPS.map(Into::into).into(),
        _ if !examples_of(&command).is_empty() => return command,
        _ if command.has_subcommands() => {
            command.get_subcommands().filter_map(|sub| examples_of(sub).into_iter().next()).collect()
        }
        _ => EXAMPLES.lines().filter(|line| format!("{line} ").starts_with(&format!("{path} "))).map(Into::into).collect(),
    };
    if examples.is_empty() {
        return command;
    }
    let text = format!("{TITLE}\n  {}", examples.join("\n  "));
    let long = command.get_after_long_help().or(command.get_after_help()).map_or(text.clone(), |own| format!("{own}\n\n{text}"));
    command.after_help(text).after_long_help(long)
}

/// The text at the end of a command's long help.
fn closing_text(command: &Command) -> String {
    command.get_after_long_help().or(command.get_after_help()).map(ToString::to_string).unwrap_or_default()
}

fn examples_of(command: &Command) -> Vec<String> {
    let text = closing_text(command);
    let lines = text.lines().skip_while(|line| !line.starts_with("Example")).map(str::trim);
    lines.filter(|line| line.starts_with("quorate ")).map(Into::into).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_command_has_an_example() {
        fn lacking(command: &Command) -> Vec<String> {
            let below = command.get_subcommands().filter(|sub| !sub.is_hide_set()).flat_map(lacking);
            let own = (!closing_text(command).contains("Example")).then(String::new);
            below.chain(own).map(|path| format!("{} {path}", command.get_name())).collect()
        }
        assert_eq!(lacking(&definitions(Personality::Quorate)), [""; 0], "add lines to examples.txt");
    }

    #[test]
    fn examples_use_commands_and_flags_that_exist() {
        let mut root = full_definitions(Personality::Quorate);
        root.build();
        for example in EXAMPLES.lines() {
            let words: Vec<_> = shlex::split(example).unwrap().into_iter().skip(1).map(Into::into).collect();
            command_line::read(&root, Personality::Quorate, &words).expect(example);
        }
    }
}
