//! Empty arguments, as a script passes them for a variable that is not set.
//!
//! An empty prefix selects all keys, and an empty name or path selects a default. So `quorate`
//! refuses each empty argument and each empty value of a flag, except for those in the tables of
//! this file. A new command is therefore safe until it is listed here.
//!
//! Scripts for etcdctl write `del "" --prefix` on purpose, so etcd's names accept empty arguments.

use std::ops::RangeFrom;

use clap::Command;
use quorate_command_line::{Line, Personality, find_long};

use super::global;
use crate::cmd::support::error::CliError;

/// The positions at which a command takes empty arguments, counted from 0.
const ARGUMENTS: &[(&str, RangeFrom<usize>)] = &[
    // These commands only read.
    ("bench range", 0..),
    ("client leases", 0..),
    ("client locks", 0..),
    ("diff", 0..),
    ("du", 0..),
    ("export", 0..),
    ("find", 0..),
    ("get", 0..),
    ("log", 0..),
    ("ls", 0..),
    ("top", 0..),
    ("tree", 0..),
    ("watch", 0..),
    // A value, or the arguments of another program.
    ("cas", 1..),
    ("elect", 1..),
    ("lock", 2..),
    ("put", 1..),
];

/// The flags whose empty value has a harmless meaning.
const FLAGS: &[&str] = &[
    "advertise-client-url",
    "from-wal-dir",
    "if-value",
    "key-space-prefix",
    "wal-dir",
];

/// Whether the command with this full name takes an empty argument at a position.
pub(crate) fn is_allowed(name: &str, position: usize) -> bool {
    ARGUMENTS
        .iter()
        .any(|(command, positions)| *command == name && positions.contains(&position))
}

/// Refuses the first empty argument or value of a line. `name` is the full name of its command.
/// `means_all` is the switch `--all`, with which the last argument may be an empty key.
///
/// # Errors
/// Under the name `quorate`: exit code 128.
pub(super) fn check(
    personality: Personality,
    name: &str,
    command: &Command,
    line: &Line,
    means_all: bool,
) -> Result<(), CliError> {
    if personality != Personality::Quorate {
        return Ok(());
    }
    let refusal = |what: String| {
        let has_all = find_long(command, "all").is_some();
        let remedy = if has_all && !means_all {
            "Is a variable not set? To select all keys, give --all."
        } else {
            "Is a variable not set?"
        };
        Err(CliError::bad_args(format!("{what} is empty")).hint(remedy))
    };
    for (position, arg) in line.args.iter().enumerate() {
        let stands_for_all = means_all && position + 1 == line.args.len();
        if arg.is_empty() && !stands_for_all && !is_allowed(name, position) {
            return refusal(format!("argument {} of {name}", position + 1));
        }
    }
    for (flag, value) in &line.flags {
        if value.is_empty() && !FLAGS.contains(&flag.as_str()) && !is_global(flag) {
            return refusal(format!("--{flag}"));
        }
    }
    Ok(())
}

/// The global flags are checked where the connection is made.
fn is_global(flag: &str) -> bool {
    global::definitions()
        .iter()
        .any(|arg| arg.get_long() == Some(flag))
}
