//! Gives tokens their meaning: removes quotes, inserts variables, and adds the prefix to keys.

use std::{
    collections::BTreeMap,
    ffi::OsString,
    os::unix::ffi::{OsStrExt, OsStringExt},
};

use bytes::Bytes;
use clap::Command;
use quorate_client::gotext::unquote;
use quorate_command_line::{self as command_line, Line, Personality};
use quorate_tools::keys::children::directory;

use super::{
    error::invalid,
    lexer::{self, Token},
};
use crate::cmd::{
    catalog::parser_definitions,
    support::{
        args::{
            empty,
            operands::{Operand, operand},
        },
        error::CliError,
        output::{Cell, Decode},
        stray_syntax,
    },
};

/// Precedes a word while flags are parsed, so that data such as `--prefix` cannot become a flag.
const DATA_MARK: u8 = 0;
/// Follows [`DATA_MARK`] in a word that must not get the prefix.
const ABSOLUTE_MARK: u8 = 1;

/// The commands that change or grant all keys with a prefix.
const CHANGE_RANGES: [&str; 8] = [
    "backup",
    "cp",
    "del",
    "make-mirror",
    "mv",
    "quota",
    "revert",
    "role",
];

/// What the words of a statement can refer to.
pub(crate) struct Scope {
    pub commands: Command,
    /// The prefix that `cd` has set. It is empty or ends with `/`.
    pub prefix: Bytes,
    pub variables: BTreeMap<String, Vec<(String, Cell)>>,
}

impl Scope {
    pub(crate) fn new() -> Self {
        Self {
            commands: parser_definitions(Personality::Quorate),
            prefix: Bytes::new(),
            variables: BTreeMap::new(),
        }
    }

    /// Parses a command, and makes its keys absolute.
    pub(crate) fn command(&self, tokens: &[Token<'_>]) -> Result<Line, CliError> {
        let words = tokens
            .iter()
            .map(|token| self.marked_word(token))
            .collect::<Result<Vec<_>, _>>()?;
        let mut line = command_line::read(&self.commands, Personality::Quorate, &words)?;
        let changes_ranges = line
            .path
            .first()
            .is_some_and(|name| CHANGE_RANGES.contains(&name.as_str()));
        if changes_ranges {
            for token in tokens {
                self.refuse_empty_variables(token)?;
            }
        }

        // The marks have done their work, and are removed.
        let is_marked = |word: &OsString| word.as_bytes().starts_with(&[DATA_MARK, ABSOLUTE_MARK]);
        let is_absolute: Vec<bool> = line.args.iter().map(is_marked).collect();
        let has_absolute_value: Vec<bool> = line.flags.iter().map(|it| is_marked(&it.1)).collect();
        for word in line
            .args
            .iter_mut()
            .chain(line.flags.iter_mut().map(|(_, value)| value))
        {
            if let [DATA_MARK, ABSOLUTE_MARK, data @ ..] | [DATA_MARK, data @ ..] = word.as_bytes()
            {
                *word = OsString::from_vec(data.to_vec());
            }
        }
        self.add_prefix(&mut line, &is_absolute)?;
        self.add_prefix_to_flags(&mut line, &has_absolute_value);
        Ok(line)
    }

    /// Returns the word of a token, with [`DATA_MARK`] and [`ABSOLUTE_MARK`] where it needs them.
    fn marked_word(&self, token: &Token<'_>) -> Result<OsString, CliError> {
        let mut word = self.word(token)?;
        let is_flag = token.text.starts_with('-');
        if self.begins_with_key(token) {
            word.insert(0, DATA_MARK);
            word.insert(1, ABSOLUTE_MARK);
        } else if !is_flag && matches!(word.first(), Some(&(b'-' | DATA_MARK))) {
            word.insert(0, DATA_MARK);
        }
        // One leading mark is removed from every value after parsing. So a value in
        // `--flag=value` that begins with this byte gets a second one.
        if is_flag
            && let Some(equals) = word.iter().position(|byte| *byte == b'=')
            && word.get(equals + 1) == Some(&DATA_MARK)
        {
            word.insert(equals + 1, DATA_MARK);
        }
        Ok(OsString::from_vec(word))
    }

    /// Adds the prefix of `cd` to the arguments that are keys, except those that are absolute.
    fn add_prefix(&self, line: &mut Line, is_absolute: &[bool]) -> Result<(), CliError> {
        for flag in ["from-key", "all"] {
            if line.has(flag) && !self.prefix.is_empty() {
                return Err(invalid(format!(
                    "--{flag} would reach beyond the prefix; leave it with cd first"
                )));
            }
        }
        let name = line.path.join(" ");
        if operand(&line.path, line.args.len()) == Some(Operand::Prefix) {
            line.args.push(OsString::new());
        }
        let operands = match line.before_dashes {
            // The words after `--` are a program that the watch runs.
            Some(count) if line.path == ["watch"] => count,
            _ => line.args.len(),
        };
        for (at, arg) in line.args.iter_mut().enumerate().take(operands) {
            let is_key = matches!(
                operand(&line.path, at),
                Some(Operand::Key | Operand::Prefix)
            );
            // The prefix must not hide an empty key from the command that refuses it.
            let is_refused = arg.is_empty() && !empty::is_allowed(&name, at);
            if is_key && !is_refused && is_absolute.get(at) != Some(&true) {
                *arg = OsString::from_vec(self.key(arg.as_bytes()));
            }
        }
        Ok(())
    }

    /// Like [`Self::add_prefix`], for the flags that select keys by a prefix, as in `revert`.
    fn add_prefix_to_flags(&self, line: &mut Line, is_absolute: &[bool]) {
        let command = command_line::command_at(&self.commands, &line.path);
        for ((name, value), is_absolute) in line.flags.iter_mut().zip(is_absolute) {
            let is_selection = match name.as_str() {
                "prefix" => command_line::find_long(command, name)
                    .is_some_and(|flag| !command_line::is_switch(flag)),
                "keys" => line.path == ["apply"],
                _ => false,
            };
            if is_selection && !is_absolute && !value.is_empty() {
                *value = OsString::from_vec(self.key(value.as_bytes()));
            }
        }
    }

    /// Returns the absolute key that a token stands for.
    pub(crate) fn key_of(&self, token: &Token<'_>) -> Result<Vec<u8>, CliError> {
        self.refuse_empty_variables(token)?;
        let word = self.word(token)?;
        Ok(if self.begins_with_key(token) {
            word
        } else {
            self.key(&word)
        })
    }

    /// Refuses an empty variable in a prefix, which would select more keys than the script means.
    fn refuse_empty_variables(&self, token: &Token<'_>) -> Result<(), CliError> {
        let mut names = token.text.split('$').skip(1).map(|rest| split_name(rest).0);
        match names.find(|name| self.variable(name).is_ok_and(|value| value.is_empty())) {
            Some(name) if !token.text.starts_with('\'') => Err(invalid(format!(
                "${name} is empty, and could select all keys"
            ))),
            _ => Ok(()),
        }
    }

    /// Whether a token begins with a key from an earlier result. Such a key is already absolute.
    fn begins_with_key(&self, token: &Token<'_>) -> bool {
        let variable = token.text.trim_start_matches('"').strip_prefix('$');
        variable.is_some_and(
            |text| matches!(self.cell(split_name(text).0), Ok(Cell::Key(key)) if !key.is_empty()),
        )
    }

    /// Makes a key absolute. Below a prefix, leading `.` and `..` work as in paths.
    fn key(&self, mut name: &[u8]) -> Vec<u8> {
        let mut base = if name.starts_with(b"/") {
            &[]
        } else {
            &self.prefix[..]
        };
        while let Some((_, parent)) = base.split_last() {
            let first = name
                .split_inclusive(|byte| *byte == b'/')
                .next()
                .unwrap_or_default();
            match first {
                b"." | b"./" => {}
                b".." | b"../" => {
                    let slash = parent.iter().rposition(|byte| *byte == b'/');
                    base = &base[..slash.map_or(0, |at| at + 1)];
                }
                _ => break,
            }
            name = &name[first.len()..];
        }
        [base, name].concat()
    }

    pub(crate) fn change_directory(&mut self, name: &Token<'_>) -> Result<(), CliError> {
        let stays_at_top =
            self.prefix.is_empty() && matches!(self.word(name)?.as_slice(), b"." | b"..");
        if !stays_at_top {
            self.prefix = directory(&self.key_of(name)?);
        }
        Ok(())
    }

    /// The bytes that a token stands for.
    pub(crate) fn word(&self, Token { text, .. }: &Token<'_>) -> Result<Vec<u8>, CliError> {
        if *text == "\\" {
            return Err(invalid("a \\ continues a line only as its last character"));
        }
        let Some(opening) = lexer::opening_quote(text) else {
            stray_syntax::refuse(text)?;
            return self.expand(text, false);
        };
        let closing = lexer::closing_quote(text, opening);
        // Errors do not repeat the word, which may be a password.
        let closing = closing.ok_or_else(|| invalid("the closing quote is missing"))?;
        if closing + 1 != text.len() {
            return Err(invalid("a space must follow the closing quote"));
        }
        let inner = &text[opening + 1..closing];
        let inner = if text.ends_with('"') {
            self.expand(inner, true)?
        } else {
            inner.into()
        };
        Ok([&text.as_bytes()[..opening], &inner].concat())
    }

    /// Replaces variables by their values. With `has_escapes`, also resolves `\n`, `\$` and so on.
    fn expand(&self, mut text: &str, has_escapes: bool) -> Result<Vec<u8>, CliError> {
        let mut word = Vec::new();
        loop {
            let (literal, rest) = split_optional(text, '$');
            let backslashes = literal.len() - literal.trim_end_matches('\\').len();
            let is_escaped = has_escapes && backslashes % 2 == 1;
            if has_escapes {
                // The backslash of `\$` is dropped here, because `unquote` does not know it.
                let literal = if is_escaped {
                    &literal[..literal.len() - 1]
                } else {
                    literal
                };
                let quoted = format!("\"{literal}\"");
                let (bytes, _) = unquote(quoted.as_bytes()).ok_or_else(|| {
                    invalid("a word in double quotes has an invalid escape")
                        .hint("For a backslash, write two, or use 'single quotes'.")
                })?;
                word.extend(bytes);
            } else {
                word.extend(literal.bytes());
            }
            let Some(rest) = rest else { return Ok(word) };
            let (name, tail) = if is_escaped {
                ("", rest)
            } else {
                split_name(rest)
            };
            word.extend(if name.is_empty() {
                "$".into()
            } else {
                self.variable(name)?
            });
            text = tail;
        }
    }

    fn variable(&self, path: &str) -> Result<Bytes, CliError> {
        match self.cell(path)? {
            Cell::Key(bytes) | Cell::Value(bytes) => Ok(bytes.clone()),
            // An empty word could select all keys.
            Cell::Data(value) if value.is_null() => Err(invalid(format!("${path} has no value"))),
            cell => Ok(cell.text(Decode::Auto).into()),
        }
    }

    /// Looks up `name.field`. A name alone means the field `value`, or else the first field.
    fn cell(&self, path: &str) -> Result<&Cell, CliError> {
        let (name, field) = split_optional(path, '.');
        let row = self
            .variables
            .get(name)
            .ok_or_else(|| invalid(format!("${name} is not set")))?;
        let named = |wanted: &str| row.iter().find(|(name, _)| name == wanted);
        let cell = match field {
            Some(field) => named(field),
            None => named("value").or(row.first()),
        };
        match cell {
            Some((_, cell)) => Ok(cell),
            None => {
                let fields: Vec<&str> = row.iter().map(|(name, _)| name.as_str()).collect();
                Err(invalid(format!(
                    "${path} does not exist; the fields are {}",
                    fields.join(", ")
                )))
            }
        }
    }
}

pub(crate) fn is_name_character(c: char) -> bool {
    c.is_ascii_alphanumeric() || c == '_'
}

/// Splits the text after a `$` into the variable with its field, and the rest.
fn split_name(text: &str) -> (&str, &str) {
    text.strip_prefix('{')
        .and_then(|text| text.split_once('}'))
        .unwrap_or_else(|| {
            let end = text
                .find(|c| !is_name_character(c) && c != '.')
                .unwrap_or(text.len());
            text.split_at(text[..end].trim_end_matches('.').len())
        })
}

/// Returns the text before the separator, and the text after it if there is a separator.
fn split_optional(text: &str, separator: char) -> (&str, Option<&str>) {
    match text.split_once(separator) {
        Some((before, after)) => (before, Some(after)),
        None => (text, None),
    }
}
