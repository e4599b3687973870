//! Flags that etcdctl does not have. They have a separate heading, by which they are hidden
//! when the binary follows etcdctl's conventions.

use std::any::TypeId;

use clap::{Arg, Command, builder::StyledStr};
use quorate_client::gotext::flag_int;

use crate::cmd::support::point::Point;

/// The help heading of these flags.
pub(crate) const HEADING: &str = "Beyond etcdctl";

/// The command as etcdctl has it: without the subcommands in `beyond`, and with these flags hidden,
/// which makes them unknown.
pub(crate) fn as_etcdctl(command: &Command, beyond: &[&str]) -> Command {
    let verbs = command
        .get_subcommands()
        .filter(|verb| !beyond.contains(&verb.get_name()));
    let mut plain =
        Command::new(command.get_name().to_owned()).subcommands(verbs.cloned().map(hide_flags));
    if let Some(about) = command.get_about() {
        plain = plain.about(about.clone());
    }
    plain
}

/// The program without some commands. If they were only hidden, abbreviations would still match
/// them.
pub(crate) fn without_commands(root: &Command, is_removed: impl Fn(&str) -> bool) -> Command {
    let commands = root
        .get_subcommands()
        .filter(|command| !is_removed(command.get_name()))
        .cloned();
    Command::new(root.get_name().to_owned())
        .disable_help_subcommand(true)
        .args(root.get_arguments())
        .subcommands(commands)
}

/// The command with these flags hidden, and without the closing text of its long help, which is
/// about them.
pub(crate) fn hide_flags(command: Command) -> Command {
    let is_beyond = |arg: &Arg| arg.get_help_heading() == Some(HEADING);
    command
        .after_long_help(None)
        .mut_args(|arg| if is_beyond(&arg) { arg.hide(true) } else { arg })
}

/// The command and those below it with flags that take only revisions, with etcdctl's errors.
pub(crate) fn without_times(command: Command) -> Command {
    let plain = |text: &StyledStr| text.to_string().replace(" or time", "");
    let about = command.get_about().map(plain);
    let command = command.mut_args(|arg| {
        let arg = match arg.get_help().map(plain) {
            Some(help) if arg.get_value_names().is_some_and(|it| it == ["REVISION"]) => {
                arg.help(help)
            }
            _ => arg,
        };
        if arg.get_value_parser().type_id() == TypeId::of::<Point>() {
            return arg.value_parser(|text: &str| flag_int(text).map(Point::Revision));
        }
        arg
    });
    match about {
        Some(about) if command.get_name() == "compaction" => command.about(about),
        _ => command.mut_subcommands(without_times),
    }
}
