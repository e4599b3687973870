//! Reads passwords and confirmations from the terminal or from standard input.

use std::{
    fs::File,
    io::{self, BufRead, BufReader, IsTerminal, Write},
    sync::OnceLock,
};

use quorate_escape::escape_controls;

use super::error::{CliError, Kind};
use super::text_input::StandardInput;

/// Shows a prompt and reads a password. Returns `None` if it cannot be used now.
type PasswordReader = Box<dyn Fn(&str) -> Option<io::Result<String>> + Send + Sync>;

/// The line editor of the shell, which may already hold a password that was typed ahead.
pub(crate) static SHELL_EDITOR: OnceLock<PasswordReader> = OnceLock::new();

/// Shows `prompt` and reads a line without echo. If standard input is no terminal, the line is read
/// from there and the prompt goes to standard output, as in etcdctl.
///
/// # Errors
/// The input cannot be read or is interrupted, or the password is not UTF-8.
pub(crate) fn ask_password(prompt: &str) -> io::Result<String> {
    let prompt = &*escape_controls(prompt);
    if let Some(read) = SHELL_EDITOR.get().and_then(|read| read(prompt)) {
        return read;
    }
    if io::stdin().is_terminal() {
        return ask_at_terminal(prompt);
    }
    let mut out = io::stdout();
    out.write_all(prompt.as_bytes())?;
    out.flush()?;
    let line = line_from_input()?;
    out.write_all(b"\n")?;
    Ok(line)
}

/// Shows `prompt` at the terminal, even if the output is redirected.
fn show_at_terminal(prompt: &str) -> io::Result<()> {
    match File::options().write(true).open("/dev/tty") {
        Ok(mut terminal) => terminal.write_all(prompt.as_bytes()),
        // A process has no controlling terminal after `setsid` or `su -c`.
        Err(_) => io::stderr().write_all(prompt.as_bytes()),
    }
}

/// Shows `prompt` at the terminal, and reads a password there.
fn ask_at_terminal(prompt: &str) -> io::Result<String> {
    let line = quorate_platform::read_hidden_line(|| show_at_terminal(prompt))?;
    String::from_utf8(line).map_err(|_| {
        let text = "the password is not UTF-8; set the terminal to that encoding";
        io::Error::new(io::ErrorKind::InvalidData, text)
    })
}

/// Reads a line of standard input, and returns it without its end.
///
/// # Errors
/// Standard input cannot be read.
pub(crate) fn line_from_input() -> io::Result<String> {
    let mut line = String::new();
    // A larger buffer would take the lines that belong to the next reader.
    BufReader::with_capacity(1, StandardInput).read_line(&mut line)?;
    Ok(quorate_net::text::without_line_end(&line).to_owned())
}

/// Whether a person can see a question and answer it.
pub(crate) fn can_ask() -> bool {
    io::stdin().is_terminal()
}

/// Asks a question at the terminal. A command calls this unless it has got `--yes`.
///
/// # Errors
/// There is no terminal, or the answer is not yes: exit code 7.
pub(crate) fn confirm(question: &str) -> Result<(), CliError> {
    let unchanged = CliError::new(Kind::Unmet, "nothing was changed");
    if !can_ask() {
        return Err(unchanged.hint(format!(
            "{question} There is no terminal to ask at, so confirm that with --yes."
        )));
    }
    show_at_terminal(&format!("{} [y/N] ", escape_controls(question)))?;
    let answer = line_from_input()?.trim().to_lowercase();
    if ["y", "yes"].contains(&answer.as_str()) {
        Ok(())
    } else {
        Err(unchanged)
    }
}
