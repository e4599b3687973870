//! Splits a statement into tokens. It never fails, because unfinished lines are coloured too.
//!
//! Punctuation has a meaning only in transactions, and a quote only at the start of a word or of a
//! flag's value. So `put k {"a":1}` needs no quotes.

/// A word or a sign, as it was typed.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Token<'t> {
    pub start: usize,
    pub text: &'t str,
}

impl Token<'_> {
    pub(crate) fn end(&self) -> usize {
        self.start + self.text.len()
    }
}

/// Returns the tokens before a comment.
pub(crate) fn tokens(line: &str) -> Vec<Token<'_>> {
    let mut tokens = Vec::new();
    let mut rest = line.trim_ascii_start();
    // The characters that are separate tokens in the current part of the statement.
    let mut signs = "";
    while !rest.is_empty() && !rest.starts_with('#') {
        let (text, tail) = rest.split_at(token_length(rest, signs));
        let continues_line = text == "\\" && tail.starts_with(['\r', '\n']);
        if !continues_line {
            tokens.push(Token {
                start: line.len() - rest.len(),
                text,
            });
        }
        match text {
            "if" if split_let(&tokens).1.len() == 1 => signs = "()=!<>",
            "then" if !signs.is_empty() => signs = ";",
            _ => {}
        }
        rest = tail.trim_ascii_start();
    }
    tokens
}

/// Separates `let NAME =` from the command.
pub(crate) fn split_let<'a, 't>(tokens: &'a [Token<'t>]) -> (Option<&'t str>, &'a [Token<'t>]) {
    match tokens {
        [
            Token { text: "let", .. },
            name,
            Token { text: "=", .. },
            command @ ..,
        ] => (Some(name.text), command),
        _ => (None, tokens),
    }
}

/// Whether the last word is a backslash.
pub(crate) fn is_continued(text: &str) -> bool {
    let text = text
        .strip_suffix('\n')
        .unwrap_or(text)
        .trim_end_matches('\r');
    text.ends_with('\\') && tokens(text).last().is_some_and(|token| token.text == "\\")
}

/// The position of the opening quote in the word at the start of `text`.
pub(crate) fn opening_quote(text: &str) -> Option<usize> {
    let flag_end = text.find(|c: char| !c.is_ascii_alphanumeric() && c != '-');
    let at = match flag_end {
        Some(end) if text.starts_with('-') && text[end..].starts_with('=') => end + 1,
        _ => 0,
    };
    text[at..].starts_with(['"', '\'']).then_some(at)
}

/// The position of the quote that closes the one at `opening`.
pub(crate) fn closing_quote(text: &str, opening: usize) -> Option<usize> {
    let bytes = text.as_bytes();
    let mut at = opening + 1;
    while *bytes.get(at)? != bytes[opening] {
        let is_escape = bytes[at] == b'\\' && bytes[opening] == b'"';
        at += if is_escape { 2 } else { 1 };
    }
    Some(at)
}

/// The length in bytes of the first token: an operator, or a word up to a space or one of `signs`.
fn token_length(text: &str, signs: &str) -> usize {
    if text.starts_with(|c| signs.contains(c)) {
        return if text.starts_with(['!', '<', '>', '=']) && text[1..].starts_with('=') {
            2
        } else {
            1
        };
    }
    let from = opening_quote(text).map_or(0, |opening| {
        closing_quote(text, opening).unwrap_or(text.len())
    });
    text[from..]
        .find(|c: char| c.is_ascii_whitespace() || signs.contains(c))
        .map_or(text.len(), |at| from + at)
}
