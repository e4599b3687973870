//! Completes and colours the line at the prompt.

use std::{borrow::Cow, ffi::OsString};

use bytes::Bytes;
use clap::Command;
use console::{Style, style};
use quorate_client::{Client, gotext::quote};
use rustyline::{
    completion::{Completer, Pair},
    highlight::{CmdKind, Highlighter},
    hint::Hinter,
    validate::{ValidationContext, ValidationResult, Validator},
};
use tokio::runtime::Handle;

use super::{
    interpreter::BUILT_IN,
    lexer::{self, Token},
    scope::Scope,
};
use crate::cmd::{
    completion,
    completion::{candidates, candidates::Candidates},
    support::{args::operands::Operand, context::Context, error::CliError},
};

pub(crate) struct Helper {
    commands: Command,
    client: Client,
    prefix: Bytes,
    /// The names to complete: each variable, alone and with each of its fields.
    variables: Vec<String>,
    /// The line is a password. It is shown as blanks.
    pub is_secret: bool,
}

impl Helper {
    pub(crate) fn new(context: &Context, scope: &Scope) -> Result<Self, CliError> {
        let client = completion::lookup_flags(&context.global, &context.line).client()?;
        Ok(Self {
            commands: scope.commands.clone(),
            client,
            prefix: Bytes::new(),
            variables: Vec::new(),
            is_secret: false,
        })
    }

    /// Copies the current prefix and the variable names from the shell.
    pub(crate) fn update(&mut self, scope: &Scope) {
        self.prefix = scope.prefix.clone();
        self.variables.clear();
        for (name, row) in &scope.variables {
            self.variables.extend(
                row.iter()
                    .map(|(field, _)| format!("${name}.{field}"))
                    .chain([format!("${name}")]),
            );
        }
    }

    /// Returns the completions of `word`, which follows the tokens `before`.
    fn candidates(&self, before: &[Token<'_>], word: &str) -> Vec<String> {
        let known = |names: &[&str]| {
            names
                .iter()
                .filter(|name| name.starts_with(word))
                .map(|name| (*name).to_owned())
                .collect()
        };
        let words: Vec<&str> = current_command(before)
            .iter()
            .map(|token| token.text)
            .collect();
        match words[..] {
            _ if word.starts_with('$') => known(
                &self
                    .variables
                    .iter()
                    .map(String::as_str)
                    .collect::<Vec<_>>(),
            ),
            [] if is_transaction(before) => known(&["put", "get", "del"]),
            [] => [
                known(&BUILT_IN.map(|(name, _)| name)),
                self.arguments(&[], word),
            ]
            .concat(),
            ["cd"] | ["if", .., "("] => self.look_up(Operand::Key, word),
            ["if"] | ["if", .., "and"] => {
                known(&["mod(", "create(", "version(", "value(", "lease("])
            }
            ["if", ..] => known(&["and", "then"]),
            ["\\timing"] => known(&["on", "off"]),
            ["\\format"] => self.arguments(&["--output"], word),
            _ => self.arguments(&words, word),
        }
    }

    /// Completes a word of a client command, as on the command line.
    fn arguments(&self, before: &[&str], word: &str) -> Vec<String> {
        match candidates::find(
            &self.commands,
            &before.iter().map(OsString::from).collect::<Vec<_>>(),
            word,
        ) {
            Candidates::Known(names) => names,
            Candidates::Live(operand, _) => self.look_up(operand, word),
        }
    }

    /// Asks the cluster for names that begin with `word`, and quotes them if necessary.
    fn look_up(&self, operand: Operand, word: &str) -> Vec<String> {
        let base = if word.starts_with('/') {
            &[]
        } else {
            &self.prefix[..]
        };
        let names =
            Handle::current().block_on(candidates::look_up(&self.client, operand, base, word));
        let is_plain = |name: &str| {
            !name.starts_with(['-', '#']) && !name.contains(|c| " \"'$\\()=!<>;".contains(c))
        };
        names
            .into_iter()
            .map(|name| {
                if is_plain(&name) {
                    name
                } else {
                    quote(name.as_bytes()).replace('$', "\\$")
                }
            })
            .collect()
    }

    /// Chooses the colour of a token. An unknown command is red.
    fn style_of(&self, before: &[Token<'_>], text: &str) -> Style {
        let mut names = self
            .commands
            .get_subcommands()
            .map(Command::get_name)
            .chain(BUILT_IN.map(|(name, _)| name));
        match text {
            "and" | "then" | "else" if is_transaction(before) => Style::new().bold(),
            _ if text.starts_with(['"', '\'']) => Style::new().green(),
            _ if text.starts_with('$') => Style::new().magenta(),
            _ if text.starts_with('-') => Style::new().cyan(),
            _ if !current_command(before).is_empty() => Style::new(),
            _ if names.any(|name| name.starts_with(text)) => Style::new().bold(),
            _ => Style::new().red(),
        }
    }
}

fn is_transaction(tokens: &[Token<'_>]) -> bool {
    lexer::split_let(tokens)
        .1
        .first()
        .is_some_and(|token| token.text == "if")
}

/// The tokens of the last command: without `let`, and in a transaction only the last operation.
fn current_command<'a, 't>(tokens: &'a [Token<'t>]) -> &'a [Token<'t>] {
    let is_separator =
        |token: &Token<'_>| matches!(token.text, "then" | "else" | ";") && is_transaction(tokens);
    lexer::split_let(tokens)
        .1
        .rsplit(is_separator)
        .next()
        .unwrap_or_default()
}

impl Completer for Helper {
    type Candidate = Pair;

    fn complete(
        &self,
        line: &str,
        cursor: usize,
        _: &rustyline::Context<'_>,
    ) -> rustyline::Result<(usize, Vec<Pair>)> {
        if self.is_secret {
            // Tab is a character of the password.
            let tab = Pair {
                display: String::new(),
                replacement: "\t".into(),
            };
            return Ok((cursor, vec![tab]));
        }
        let mut before = lexer::tokens(&line[..cursor]);
        let word = before.pop_if(|token| token.end() == cursor && !matches!(token.text, "(" | ";"));
        let word = word.unwrap_or(Token {
            start: cursor,
            text: "",
        });
        let pairs = self
            .candidates(&before, word.text.trim_matches(['"', '\'']))
            .into_iter()
            .map(|name| {
                let continues = name.trim_end_matches('"').ends_with(['/', '('])
                    || line[..word.start].ends_with('(');
                Pair {
                    replacement: format!("{name}{}", if continues { "" } else { " " }),
                    display: name,
                }
            });
        Ok((word.start, pairs.collect()))
    }
}

impl Highlighter for Helper {
    fn highlight<'l>(&self, line: &'l str, _: usize) -> Cow<'l, str> {
        if self.is_secret {
            return " ".repeat(console::measure_text_width(line)).into();
        }
        let tokens = lexer::tokens(line);
        let mut text = String::new();
        let mut end = 0;
        for (at, token) in tokens.iter().enumerate() {
            text += &format!(
                "{}{}",
                &line[end..token.start],
                self.style_of(&tokens[..at], token.text)
                    .apply_to(token.text)
            );
            end = token.end();
        }
        (text + &line[end..]).into()
    }

    fn highlight_prompt<'b, 's: 'b, 'p: 'b>(&'s self, prompt: &'p str, _: bool) -> Cow<'b, str> {
        style(prompt).cyan().to_string().into()
    }

    fn highlight_char(&self, _: &str, _: usize, kind: CmdKind) -> bool {
        self.is_secret || (kind == CmdKind::Other && console::colors_enabled())
    }
}

impl Validator for Helper {
    fn validate(&self, context: &mut ValidationContext<'_>) -> rustyline::Result<ValidationResult> {
        let is_continued = !self.is_secret
            && context.input().ends_with('\\')
            && lexer::is_continued(context.input());
        Ok(if is_continued {
            ValidationResult::Incomplete
        } else {
            ValidationResult::Valid(None)
        })
    }
}

impl Hinter for Helper {
    type Hint = String;
}

impl rustyline::Helper for Helper {}
