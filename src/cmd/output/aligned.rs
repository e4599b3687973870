//! Tables that fit the terminal and are written page by page. No text is cut off.
//!
//! If the rows are too wide, the widest column is wrapped. If that is not enough, each row is
//! written as a block with one line for each cell.
//!
//! Only bold and the terminal's own colours are used, which suit light and dark backgrounds.

use super::{Cell, Decode, Row};
use console::{Style, measure_text_width};
use serde_json::Value;
use std::io::{self, Write};

const GAP: &str = "  ";
/// A column is not wrapped to fewer characters.
const WRAPPED_WIDTH_MIN: usize = 28;
/// Limit of a column's padding. Without it, one long value would enlarge all lines in a pipe.
const PADDED_WIDTH_MAX: usize = 300;

/// A table that is being written.
#[derive(Default)]
pub struct Aligned {
    /// Widths of the longest texts so far. Later pages can only widen a column.
    widths: Vec<usize>,
}

impl Aligned {
    /// Writes at least one row to a terminal of `screen` columns.
    pub fn write(&mut self, out: &mut dyn Write, rows: &[Row<'_>], decode: Decode, screen: usize) -> io::Result<()> {
        let titles: Vec<Text> = rows[0].iter().map(|(name, cell)| Text::title(name, cell)).collect();
        let rows: Vec<Vec<Text>> = rows.iter().map(|row| row.iter().map(|(_, cell)| Text::of(cell, decode)).collect()).collect();
        let is_first = self.widths.is_empty();
        self.widths.resize(titles.len(), 0);
        for row in rows.iter().chain([&titles]) {
            for (width, cell) in self.widths.iter_mut().zip(row) {
                *width = cell.text.lines().map(measure_text_width).fold(*width, usize::max);
            }
        }
        if let Some(widths) = self.fit(screen) {
            return is_first.then_some(&titles).into_iter().chain(&rows).try_for_each(|row| write_row(out, row, &widths));
        }
        let left = titles.iter().map(|title| title.text.len()).max().unwrap_or(0);
        let widths = [left, screen.saturating_sub(left + GAP.len()).max(WRAPPED_WIDTH_MIN)];
        for (at, row) in rows.into_iter().enumerate() {
            if at > 0 || !is_first {
                writeln!(out)?;
            }
            for (title, cell) in titles.iter().zip(row).filter(|(_, cell)| !cell.text.is_empty()) {
                write_row(out, &[title.clone(), cell].map(|text| Text { is_number: false, ..text }), &widths)?;
            }
        }
        Ok(())
    }

    fn fit(&self, screen: usize) -> Option<Vec<usize>> {
        let mut widths = self.widths.clone();
        let excess = (widths.iter().sum::<usize>() + GAP.len() * widths.len().saturating_sub(1)).saturating_sub(screen);
        if excess > 0 {
            let widest = widths.iter_mut().max()?;
            *widest = widest.checked_sub(excess).filter(|width| *width >= WRAPPED_WIDTH_MIN)?;
        }
        Some(widths)
    }
}

#[derive(Clone)]
struct Text {
    text: String,
    style: Style,
    is_number: bool,
}

impl Text {
    fn title(name: &str, cell: &Cell) -> Self {
        Self { text: name.to_uppercase().replace('_', " "), style: Style::new().bold(), is_number: is_number(cell) }
    }

    fn of(cell: &Cell, decode: Decode) -> Self {
        let style = match cell {
            Cell::Coloured(colour, _) => Style::new().fg(*colour),
            Cell::Key(_) => Style::new().cyan(),
            _ => Style::new(),
        };
        Self { text: cell.display(decode).replace('\t', "    "), style, is_number: is_number(cell) }
    }
}

fn is_number(cell: &Cell) -> bool {
    matches!(cell, Cell::Size(_) | Cell::Data(Value::Number(_)))
}

fn write_row(out: &mut dyn Write, row: &[Text], widths: &[usize]) -> io::Result<()> {
    let columns: Vec<Vec<&str>> = row.iter().zip(widths).map(|(cell, width)| wrap(&cell.text, *width)).collect();
    for at in 0..columns.iter().map(Vec::len).fold(1, usize::max) {
        let mut line = String::new();
        for ((cell, lines), width) in row.iter().zip(&columns).zip(widths) {
            let text = lines.get(at).copied().unwrap_or_default();
            let padding = " ".repeat(PADDED_WIDTH_MAX.min(*width).saturating_sub(measure_text_width(text)));
            let text = if text.is_empty() { String::new() } else { cell.style.apply_to(text).to_string() };
            line.extend(if cell.is_number { [&padding, &text, GAP] } else { [&text, &padding, GAP] });
        }
        writeln!(out, "{}", line.trim_end())?;
    }
    Ok(())
}

/// Breaks text into lines of at most `width` columns, after a space if there is one.
fn wrap(text: &str, width: usize) -> Vec<&str> {
    let mut lines = Vec::new();
    for mut rest in text.lines() {
        while let Some(end) = first_beyond(rest, width) {
            let (line, tail) = rest.split_at(rest[..end].rfind(' ').filter(|at| *at > end / 2).map_or(end, |at| at + 1));
            lines.push(line);
            rest = tail;
        }
        lines.push(rest);
    }
    lines
}

/// The position of the first character that does not fit. It is never the first character.
fn first_beyond(line: &str, width: usize) -> Option<usize> {
    let mut used = 0;
    line.char_indices().find_map(|(at, c)| {
        used += if c.is_ascii() { 1 } else { measure_text_width(c.encode_utf8(&mut [0; 4])) };
        (used > width && at > 0).then_some(at)
    })
}
