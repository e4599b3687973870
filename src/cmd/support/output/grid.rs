//! Measures, wraps and aligns the cells of a table. Our tables and etcdctl's both use it.

use std::io::{self, Write};

use console::{Alignment, Style, measure_text_width, pad_str};

/// The characters around and between the cells of a row.
pub(super) struct Frame {
    pub left: &'static str,
    pub gap: &'static str,
    pub right: &'static str,
    /// A cell is padded to at most this width.
    pub padded_width_max: usize,
}

/// The text of a cell, and how it is shown.
#[derive(Clone)]
pub(super) struct Text {
    pub text: String,
    pub style: Style,
    pub align: Alignment,
}

/// Converts `db_size` to `DB SIZE`.
pub(super) fn title(name: &str) -> String {
    name.to_uppercase().replace('_', " ")
}

/// Widens the columns so that each line of the row's cells fits.
pub(super) fn widen(widths: &mut [usize], row: &[Text]) {
    for (width, cell) in widths.iter_mut().zip(row) {
        *width = cell
            .text
            .lines()
            .map(measure_text_width)
            .fold(*width, usize::max);
    }
}

/// Writes a row. It takes several lines if a cell must be wrapped.
pub(super) fn write_row(
    out: &mut dyn Write,
    row: &[Text],
    widths: &[usize],
    frame: &Frame,
) -> io::Result<()> {
    let columns: Vec<Vec<&str>> = row
        .iter()
        .zip(widths)
        .map(|(cell, width)| wrap(&cell.text, *width))
        .collect();
    let height = columns.iter().map(Vec::len).fold(1, usize::max);
    for at in 0..height {
        let mut cells = Vec::new();
        for (column, cell) in row.iter().enumerate() {
            let text = match columns[column].get(at) {
                None | Some(&"") => String::new(),
                Some(text) => cell.style.apply_to(text).to_string(),
            };
            let width = widths[column].min(frame.padded_width_max);
            cells.push(pad_str(&text, width, cell.align, None).into_owned());
        }
        let line = [frame.left, &cells.join(frame.gap), frame.right].concat();
        writeln!(out, "{}", line.trim_end())?;
    }
    Ok(())
}

/// Breaks text into lines of at most `width` columns, after a space if there is one.
fn wrap(text: &str, width: usize) -> Vec<&str> {
    let mut lines = Vec::new();
    for mut rest in text.lines() {
        while let Some(end) = first_beyond(rest, width) {
            let break_at = match rest[..end].rfind(' ') {
                Some(space) if space > end / 2 => space + 1,
                _ => end,
            };
            let (line, tail) = rest.split_at(break_at);
            lines.push(line);
            rest = tail;
        }
        lines.push(rest);
    }
    lines
}

/// The position of the first character that does not fit. It is never the first character.
fn first_beyond(line: &str, width: usize) -> Option<usize> {
    // Joined characters, as in some emoji, are narrower together than one by one.
    // Measuring a very long line again for each of its parts would take quadratic time.
    const BYTES_PER_COLUMN_MAX: usize = 16;
    let may_fit = line.len() <= width.saturating_mul(BYTES_PER_COLUMN_MAX);
    if may_fit && measure_text_width(line) <= width {
        return None;
    }
    let mut used = 0;
    for (at, c) in line.char_indices() {
        used += if c.is_ascii() {
            1
        } else {
            measure_text_width(c.encode_utf8(&mut [0; 4]))
        };
        if used > width && at > 0 {
            return Some(at);
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn joined_characters_fit_the_width_of_their_cell() {
        let name = "a\u{1f468}\u{200d}\u{1f469}\u{200d}\u{1f467}b";
        assert_eq!(wrap(name, measure_text_width(name)), [name]);
    }
}
