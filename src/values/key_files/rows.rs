//! Splits text into lines, and CSV into rows of cells.
//!
//! The crate `csv` would take the rest of a file as one cell after a missing quote. Nor does it
//! report which cells had quotes, on which the meaning of their spaces depends.

use std::io::BufRead;

use quorate_net::text::NOT_UNICODE;

use super::{error::ReadError, source::Input};

pub(super) struct Cell {
    pub text: String,
    pub has_quotes: bool,
}

impl Cell {
    pub(super) fn is_blank(&self) -> bool {
        self.text.is_empty() || (!self.has_quotes && self.text.trim().is_empty())
    }
}

pub(super) struct Rows<'a> {
    input: Input<'a>,
    /// The number of the line that was read last.
    pub line_number: usize,
    /// The end of that line, and that of the last row.
    line_end: String,
    row_end: String,
}

impl<'a> Rows<'a> {
    pub(super) fn new(input: Input<'a>) -> Self {
        Self {
            input,
            line_number: 0,
            line_end: String::new(),
            row_end: String::new(),
        }
    }

    /// Returns the next line without its end, which is LF, CR LF or CR.
    pub(super) fn line(&mut self) -> Result<Option<String>, ReadError> {
        let mut line = Vec::new();
        loop {
            let buffer = self.input.fill_buf()?;
            if buffer.is_empty() && line.is_empty() {
                return Ok(None);
            }
            let end = memchr::memchr2(b'\r', b'\n', buffer);
            let length = end.unwrap_or(buffer.len());
            line.extend(&buffer[..length]);
            self.input.consume(length);
            if end.is_some() || length == 0 {
                break;
            }
        }
        self.line_end.clear();
        for end in *b"\r\n" {
            if self.input.fill_buf()?.first() == Some(&end) {
                self.input.consume(1);
                self.line_end.push(end.into());
            }
        }
        self.line_number += 1;
        let line = String::from_utf8(line).map_err(|_| self.invalid(NOT_UNICODE))?;
        Ok(Some(line))
    }

    /// Returns the next row. A line end inside quotes becomes LF if the rows end in the same way,
    /// because an editor converts both.
    pub(super) fn row(&mut self, separator: char) -> Result<Option<Vec<Cell>>, ReadError> {
        let Some(mut line) = self.line()? else {
            return Ok(None);
        };
        let mut start = 0;
        let mut cells = Vec::new();
        loop {
            let rest = &line[start..];
            let inside = rest.trim_start_matches(' ').strip_prefix('"');
            let quoted = match inside.map(|inside| line.len() - inside.len()) {
                Some(after_quote) => {
                    start = after_quote;
                    Some(self.quoted(&mut line, &mut start)?)
                }
                None => None,
            };
            let rest = &line[start..];
            let bare = rest.split(separator).next().unwrap_or_default();
            if quoted.is_some() && !bare.trim().is_empty() {
                return Err(
                    self.invalid("text follows a closing quote; write a quote inside quotes twice")
                );
            }
            cells.push(Cell {
                has_quotes: quoted.is_some(),
                text: quoted.unwrap_or_else(|| bare.to_owned()),
            });
            if bare.len() == rest.len() {
                self.row_end.clone_from(&self.line_end);
                return Ok(Some(cells));
            }
            start += bare.len() + separator.len_utf8();
        }
    }

    /// Reads up to the closing quote, and moves `line` and `start` behind it.
    fn quoted(&mut self, line: &mut String, start: &mut usize) -> Result<String, ReadError> {
        let unclosed = self.invalid("a quote is not closed; the file may be cut");
        let mut text = String::new();
        loop {
            let Some((part, after)) = line[*start..].split_once('"') else {
                text += &line[*start..];
                let is_as_rows = self.line_end == self.row_end;
                text += if is_as_rows { "\n" } else { &self.line_end };
                let Some(next) = self.line()? else {
                    return Err(unclosed);
                };
                (*line, *start) = (next, 0);
                continue;
            };
            text += part;
            *start += part.len() + 1;
            if !after.starts_with('"') {
                return Ok(text);
            }
            text.push('"');
            *start += 1;
        }
    }

    pub(super) fn invalid(&self, reason: impl Into<String>) -> ReadError {
        ReadError::Invalid {
            line: self.line_number,
            reason: reason.into(),
        }
    }
}
