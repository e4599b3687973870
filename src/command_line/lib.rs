//! Reads all command lines, by the flag conventions of etcdctl and etcd.
//!
//! clap holds the definitions: names, values and help. This module accepts what users of etcdctl
//! expect:
//!
//! - flags anywhere, also after positional arguments
//! - `--flag=value` and `--flag value`, `--switch=false`, and single-letter flags in a row
//! - any unambiguous beginning of a command's name
//! - the last value of a repeated flag; `-1` is an unknown flag, not a number; `--` ends the flags
//!
//! The server's flags differ, as in etcd: one dash is as good as two, and the first argument that
//! is not a flag ends them.
//!
//! The result is passed to clap in one canonical form: command names, `--name=value`, `--`,
//! positional arguments. clap would read none of these differently.

mod invocation;
mod personality;

use std::{
    collections::BTreeMap,
    error::Error,
    ffi::{OsStr, OsString},
    os::unix::ffi::{OsStrExt, OsStringExt},
};

use clap::{Arg, ArgAction, Command, FromArgMatches, Parser, error::ContextKind};
use quorate_client::gotext::parse_bool;

pub use self::{
    invocation::{Invocation, Program},
    personality::Personality,
};

/// A mistake on a command line.
#[derive(Debug, thiserror::Error)]
#[error("{text}")]
pub struct Mistake {
    pub text: String,
    /// The remedy, which is printed on a separate line.
    pub hint: Option<String>,
}

impl Mistake {
    fn new(text: String) -> Self {
        Self { text, hint: None }
    }

    fn hint(mut self, hint: impl Into<String>) -> Self {
        self.hint = Some(hint.into());
        self
    }
}

/// A parsed command line.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Line {
    /// Names of the command and its subcommands, without the program's name.
    pub path: Vec<String>,
    /// Long names of the flags with their values, in the order of the command line.
    pub flags: Vec<(String, OsString)>,
    /// Positional arguments.
    pub args: Vec<OsString>,
    /// Number of `args` before a `--`, if there was one.
    pub before_dashes: Option<usize>,
    /// Number of `args` before the last flag.
    pub before_last_flag: usize,
    /// Whether help was requested: `Some(true)` by `--help`, `Some(false)` by the short `-h`.
    pub help: Option<bool>,
}

impl Line {
    pub fn has(&self, flag: &str) -> bool {
        self.flags.iter().any(|(name, _)| name == flag)
    }

    /// Fills the structure that `root` was made from.
    ///
    /// # Errors
    /// A value that its flag refuses, or a missing argument.
    pub fn fill<C: FromArgMatches>(&self, root: &mut Command) -> Result<C, Mistake> {
        let matches = root.try_get_matches_from_mut(self.canonical(root));
        matches
            .and_then(|matches| C::from_arg_matches(&matches))
            .map_err(|error| refused_value(&error))
    }

    /// The line in canonical form for clap.
    fn canonical(&self, root: &Command) -> Vec<OsString> {
        let command = command_at(root, &self.path);
        let mut out: Vec<OsString> = vec![root.get_name().into()];
        out.extend(self.path.iter().map(OsString::from));
        let mut last: BTreeMap<&str, &OsStr> = BTreeMap::new();
        for (name, value) in &self.flags {
            if find_long(command, name)
                .is_some_and(|arg| matches!(arg.get_action(), ArgAction::Append))
            {
                out.push(flag_with_value(name, value));
            } else {
                last.insert(name, value);
            }
        }
        for (name, value) in last {
            let switch = find_long(command, name)
                .is_some_and(|arg| matches!(arg.get_action(), ArgAction::SetTrue));
            if !switch {
                out.push(flag_with_value(name, value));
            } else if parse_bool(&value.to_string_lossy()) == Ok(true) {
                out.push(format!("--{name}").into());
            }
        }
        out.push("--".into());
        out.extend(self.args.iter().cloned());
        out
    }
}

fn flag_with_value(name: &str, value: &OsStr) -> OsString {
    let mut flag = OsString::from(format!("--{name}="));
    flag.push(value);
    flag
}

/// Reads a line that is not the program's own command line into the structure that defines it.
/// Returns the definitions, the line and the structure.
///
/// # Errors
/// As [`read`] and [`Line::fill`].
pub fn parse<C: Parser>(words: &[OsString]) -> Result<(Command, Line, C), Mistake> {
    let mut root = C::command();
    root.build();
    let line = read(&root, Personality::Quorate, words)?;
    let filled = line.fill(&mut root)?;
    Ok((root, line, filled))
}

/// Reads a command line without the program's name. `root` has the definitions and must have been
/// built.
///
/// # Errors
/// An unknown command or flag, a flag without its value, or a switch with an invalid truth value.
pub fn read(root: &Command, personality: Personality, args: &[OsString]) -> Result<Line, Mistake> {
    let mut path = Vec::new();
    let mut command = root;
    let mut args = args.to_vec();
    while command.has_subcommands() {
        let Some(at) = first_positional(command, &args) else {
            break;
        };
        let name = args[at].to_string_lossy().into_owned();
        match find_subcommand(command, &name) {
            Some(found) => {
                path.push(found.get_name().to_owned());
                command = found;
                args.remove(at);
                // Hidden commands have no definitions by which their arguments could be read.
                if command.is_hide_set() {
                    return Ok(Line {
                        path,
                        args,
                        ..Line::default()
                    });
                }
            }
            // Below the root, etcdctl responds to a wrong name with help and success.
            None if !path.is_empty() && personality == Personality::Etcdctl => break,
            None => return Err(unknown_command(command, &name)),
        }
    }
    let line = Line {
        path,
        ..Line::default()
    };
    read_arguments(command, personality, args, line)
}

/// Adds the flags and positional arguments of `command` to a line that has only its path.
fn read_arguments(
    command: &Command,
    personality: Personality,
    args: Vec<OsString>,
    mut line: Line,
) -> Result<Line, Mistake> {
    let mut words = args.into_iter();
    while let Some(word) = words.next() {
        let bytes = word.as_bytes();
        if bytes == b"--" {
            line.before_dashes = Some(line.args.len());
            line.args.extend(words.by_ref());
        } else if let Some(flag) = bytes.strip_prefix(b"--") {
            line.before_last_flag = line.args.len();
            read_long(command, personality, flag, &mut words, &mut line)?;
        } else if bytes.len() > 1 && bytes[0] == b'-' {
            line.before_last_flag = line.args.len();
            match personality {
                Personality::Etcd => {
                    read_long(command, personality, &bytes[1..], &mut words, &mut line)?;
                }
                _ => read_short(command, &bytes[1..], &mut words, &mut line)?,
            }
        } else {
            line.args.push(word);
        }
        let ends_server_flags = line.help.is_some() || !line.args.is_empty();
        if personality == Personality::Etcd && ends_server_flags {
            line.args.extend(words.by_ref());
        }
    }
    Ok(line)
}

/// The command at a path.
pub fn command_at<'c>(root: &'c Command, path: &[String]) -> &'c Command {
    path.iter().fold(root, |command, name| {
        command
            .find_subcommand(name)
            .expect("the path was read from these definitions")
    })
}

/// Converts the errors that clap still reports: values refused by their parsers.
fn refused_value(error: &clap::Error) -> Mistake {
    let context = |kind| error.get(kind).map(ToString::to_string);
    let (Some(flag), Some(value), Some(reason)) = (
        context(ContextKind::InvalidArg),
        context(ContextKind::InvalidValue),
        error.source(),
    ) else {
        return Mistake::new(
            error
                .to_string()
                .trim_start_matches("error: ")
                .trim_end()
                .to_owned(),
        );
    };
    let flag = flag.split([' ', '=']).next().unwrap_or_default().to_owned();
    Mistake::new(format!(
        "invalid argument \"{value}\" for \"{flag}\" flag: {reason}"
    ))
}

/// Reads `name` or `name=value` after the dashes. A missing value is taken from `words`.
fn read_long(
    command: &Command,
    personality: Personality,
    flag: &[u8],
    words: &mut impl Iterator<Item = OsString>,
    line: &mut Line,
) -> Result<(), Mistake> {
    let (name, value) = match flag.iter().position(|b| *b == b'=') {
        Some(at) => (
            &flag[..at],
            Some(OsString::from_vec(flag[at + 1..].to_vec())),
        ),
        None => (flag, None),
    };
    let name = String::from_utf8_lossy(name).into_owned();
    if name.is_empty() || name.starts_with('-') {
        return Err(Mistake::new(format!(
            "bad flag syntax: --{}",
            String::from_utf8_lossy(flag)
        )));
    }
    let is_etcd = personality == Personality::Etcd;
    let Some(arg) = find_long(command, &name) else {
        if name == "help" || (is_etcd && name == "h") {
            line.help = Some(name == "help");
            return Ok(());
        }
        let known = command
            .get_arguments()
            .filter(|arg| !arg.is_hide_set())
            .filter_map(Arg::get_long);
        let name = without_value(&name);
        return Err(match nearest(name, known) {
            Some(near) if is_etcd => {
                Mistake::new(format!("unknown flag --{name}; did you mean --{near}?"))
            }
            None if is_etcd => Mistake::new(format!("unknown flag --{name}")),
            Some(near) => Mistake::new(format!("unknown flag: --{name}"))
                .hint(format!("Did you mean --{near}?")),
            None => Mistake::new(format!("unknown flag: --{name}")),
        });
    };
    let value = match value {
        Some(value) => value,
        None if is_switch(arg) => "true".into(),
        None => words.next().ok_or_else(|| {
            Mistake::new(if is_etcd {
                format!("--{name} needs a value")
            } else {
                format!("flag needs an argument: --{name}")
            })
        })?,
    };
    if is_etcd {
        // The server checks the values of its flags itself.
        line.flags.push((name, value));
        return Ok(());
    }
    push_flag(arg, value, line)
}

/// Returns the beginning of an unknown flag. The rest may be a password, as in `-password=secret`.
fn without_value(flag: &str) -> &str {
    flag.split(['=', ':', ' ']).next().unwrap_or_default()
}

/// Reads a row of single-letter flags. The first one that takes a value ends the row.
fn read_short(
    command: &Command,
    letters: &[u8],
    words: &mut impl Iterator<Item = OsString>,
    line: &mut Line,
) -> Result<(), Mistake> {
    let mut rest = letters;
    while let Some((letter, tail)) = rest.split_first() {
        let name = char::from(*letter);
        let shown = String::from_utf8_lossy(rest).into_owned();
        let Some(arg) = command.get_arguments().find(|arg| {
            arg.get_short() == Some(name) && arg.get_long() != Some("help") && !arg.is_hide_set()
        }) else {
            if name == 'h' {
                line.help.get_or_insert(false);
                rest = tail;
                continue;
            }
            let shown = without_value(&shown);
            let error = Mistake::new(format!("unknown shorthand flag: '{name}' in -{shown}"));
            let number = name.is_ascii_digit() || name == '.';
            return Err(if number {
                error.hint("Put -- before arguments that begin with a dash")
            } else {
                error
            });
        };
        if is_switch(arg) && tail.first() != Some(&b'=') {
            push_flag(arg, "true".into(), line)?;
            rest = tail;
            continue;
        }
        let value = match tail {
            [b'=', value @ ..] => OsString::from_vec(value.to_vec()),
            [] => words.next().ok_or_else(|| {
                Mistake::new(format!("flag needs an argument: '{name}' in -{shown}"))
            })?,
            value => OsString::from_vec(value.to_vec()),
        };
        return push_flag(arg, value, line);
    }
    Ok(())
}

fn push_flag(arg: &Arg, value: OsString, line: &mut Line) -> Result<(), Mistake> {
    let name = arg
        .get_long()
        .expect("every flag of ours has a long name")
        .to_owned();
    if is_switch(arg)
        && let Err(error) = parse_bool(&value.to_string_lossy())
    {
        let short = arg.get_short().map_or_default(|c| format!("-{c}, "));
        let value = value.to_string_lossy();
        return Err(Mistake::new(format!(
            "invalid argument \"{value}\" for \"{short}--{name}\" flag: {error}"
        )));
    }
    line.flags.push((name, value));
    Ok(())
}

/// The flag of that name. Flags that are hidden for this program do not exist.
pub fn find_long<'c>(command: &'c Command, name: &str) -> Option<&'c Arg> {
    let is_named = |arg: &Arg| {
        arg.get_long() == Some(name)
            || arg
                .get_all_aliases()
                .is_some_and(|aliases| aliases.contains(&name))
    };
    command
        .get_arguments()
        .find(|arg| is_named(arg) && name != "help" && !arg.is_hide_set())
}

/// Whether a flag needs no value: without one it means true, and a value can only follow a `=`.
pub fn is_switch(arg: &Arg) -> bool {
    matches!(arg.get_action(), ArgAction::SetTrue)
        || (matches!(arg.get_action(), ArgAction::Set)
            && arg.get_num_args().is_some_and(|n| n.min_values() == 0))
}

/// The position of the first argument that is neither a flag nor a flag's value.
fn first_positional(command: &Command, args: &[OsString]) -> Option<usize> {
    let mut at = 0;
    while at < args.len() {
        let bytes = args[at].as_bytes();
        if bytes == b"--" {
            return None;
        }
        if bytes.len() < 2 || bytes[0] != b'-' {
            return Some(at);
        }
        at += if takes_next_word(command, bytes) {
            2
        } else {
            1
        };
    }
    None
}

/// Whether the word after this flag is its value. Unknown flags are assumed to take a value.
fn takes_next_word(command: &Command, flag: &[u8]) -> bool {
    if flag.contains(&b'=') {
        return false;
    }
    match flag.strip_prefix(b"--") {
        Some(name) => {
            let name = String::from_utf8_lossy(name);
            name != "help" && find_long(command, &name).is_none_or(|arg| !is_switch(arg))
        }
        None => {
            let letter = char::from(flag[1]);
            let arg = command
                .get_arguments()
                .find(|arg| arg.get_short() == Some(letter));
            flag.len() == 2 && letter != 'h' && arg.is_none_or(|arg| !is_switch(arg))
        }
    }
}

/// The subcommand of that name, or the only one whose name begins with it.
fn find_subcommand<'c>(command: &'c Command, name: &str) -> Option<&'c Command> {
    if let Some(found) = command.find_subcommand(name) {
        return Some(found);
    }
    let mut starting = command
        .get_subcommands()
        .filter(|sub| !name.is_empty() && sub.get_name().starts_with(name));
    let first = starting.next()?;
    let is_ambiguous = starting.next().is_some();
    if is_ambiguous { None } else { Some(first) }
}

fn unknown_command(command: &Command, name: &str) -> Mistake {
    let program = command.get_bin_name().unwrap_or(command.get_name());
    let error = Mistake::new(format!("unknown command \"{name}\" for \"{program}\""));
    let known = command
        .get_subcommands()
        .filter(|sub| !sub.is_hide_set())
        .map(Command::get_name);
    match nearest(name, known) {
        Some(near) => error.hint(format!("Did you mean {near}?")),
        None => error.hint(format!("Run '{program} --help' for usage")),
    }
}

/// Returns the known name that is most similar to `name`, as a suggestion. A name that differs by
/// one typing mistake is preferred. Other names need a Jaro-Winkler similarity above 0.8.
fn nearest<'n>(name: &str, known: impl Iterator<Item = &'n str>) -> Option<&'n str> {
    known
        .map(|candidate| {
            let is_typo = strsim::osa_distance(name, candidate) == 1;
            let bonus = if is_typo { 1.0 } else { 0.0 };
            (bonus + strsim::jaro_winkler(name, candidate), candidate)
        })
        .filter(|(likeness, _)| *likeness > 0.8)
        .max_by(|a, b| a.0.total_cmp(&b.0))
        .map(|(_, candidate)| candidate)
}

#[cfg(test)]
mod tests;
