//! The help text and the clap command, both made from [`mod@super::flags`].

use std::fmt::Write;

use clap::{Arg, Command};

use super::{
    flags,
    flags::{Flag, Support, Syntax, former},
};

const INTRODUCTION: &str = "Run a server

Usage:
  quorate serve [FLAGS]
  quorate serve --config-file FILE    (all settings then come from that file)
  quorate serve --version
  quorate serve --help

A flag is also read from the environment: --data-dir from ETCD_DATA_DIR, and so on. The command line wins over defaults; the same
flag in both places is refused. Durations are written like 100ms, 5s or 1h30m.

Examples:
  quorate serve --data-dir /var/lib/quorate
";

/// Printed after an error on the command line.
pub(crate) const USAGE: &str =
    "Usage: quorate serve [FLAGS]; see quorate serve --help for all flags";

/// The complete help text.
pub(crate) fn text() -> String {
    let mut text = INTRODUCTION.to_owned();
    for section in flags::SECTIONS {
        writeln!(text, "\n{}:", section.title).expect("a String takes every write");
        for flag in section.flags {
            let placeholder = flag.syntax.placeholder();
            let space = if placeholder.is_empty() { "" } else { " " };
            let default = if flag.default.is_empty() {
                String::new()
            } else {
                format!(" [default: {}]", flag.default)
            };
            writeln!(
                text,
                "  --{}{space}{placeholder}\n      {}{default}{}",
                flag.name,
                flag.help,
                support_note(flag)
            )
            .expect("a String takes every write");
        }
    }
    text
}

/// The definition for clap, from which completions and the manual page are made.
pub fn command() -> Command {
    let args = flags::SECTIONS.iter().flat_map(|section| {
        section
            .flags
            .iter()
            .map(move |flag| arg(flag).help_heading(section.title))
    });
    Command::new("serve")
        .about("Run a server")
        .disable_version_flag(true)
        .args(args)
}

/// Returns [`command`] with the hidden flags added, for reading the command line.
pub(crate) fn parser() -> Command {
    command().args(former::ALL.iter().chain(flags::IGNORED).map(arg))
}

fn arg(flag: &Flag) -> Arg {
    let mut arg =
        Arg::new(flag.name)
            .long(flag.name)
            .help(format!("{}{}", flag.help, support_note(flag)));
    arg = if flag.syntax.is_bare() {
        arg.num_args(0..=1)
            .require_equals(true)
            .default_missing_value("true")
            .value_name("BOOL")
            .value_parser(["true", "false"])
    } else {
        arg.value_name(flag.syntax.placeholder())
    };
    if let Syntax::Choice(words) = flag.syntax {
        arg = arg.value_parser(
            words
                .iter()
                .copied()
                .filter(|word| !word.is_empty())
                .collect::<Vec<_>>(),
        );
    }
    if flag.default.is_empty() {
        arg
    } else {
        arg.default_value(flag.default)
    }
}

fn support_note(flag: &Flag) -> &'static str {
    match flag.support {
        Support::Built => "",
        Support::NoEffect(_) => " (no effect here)",
        Support::Refused(_) => " (refused)",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_help_text_has_every_flag_with_its_default() {
        let text = text();
        for flag in flags::shown() {
            assert!(
                text.contains(&format!("\n  --{}", flag.name)),
                "--{}",
                flag.name
            );
        }
        assert!(text.contains(
            "--heartbeat-interval NUMBER\n      Set the milliseconds between two heartbeats of \
             the leader [default: 100]\n"
        ));
        assert!(text.contains("(no effect here)"));
    }

    #[test]
    fn clap_command_is_valid_and_complete() {
        let command = command();
        command.clone().debug_assert();
        assert_eq!(
            command
                .get_arguments()
                .filter(|arg| arg.get_id() != "help")
                .count(),
            flags::shown().count()
        );
    }
}
