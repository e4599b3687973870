//! `--output=table`: a table without a box that fits the terminal. `comfy_table` draws it.
//!
//! A list arrives page by page, so the widths of the columns are chosen here, and kept for the next
//! page. If the rows are too wide, the widest column is wrapped. If that is not enough, each row is
//! written as a block with one line for each cell. No text is cut off.
//!
//! Only bold and the terminal's own colours are used, which suit light and dark backgrounds.

use std::io::{self, Write};

use comfy_table::{
    Attribute, Cell as Text, CellAlignment, Color, ColumnConstraint, Table, Width, presets,
};
use serde_json::Value;

use super::{
    cell::{Cell, Row},
    decode::Decode,
};

/// The spaces between two columns.
const GAP: u16 = 2;
/// Least width to which a column is wrapped.
const WRAPPED_WIDTH_MIN: usize = 28;
/// Without a terminal, all columns but the last are wrapped at this width. One long value would
/// otherwise enlarge all lines.
const PIPED_WIDTH_MAX: usize = 300;
/// A longer line of a cell is broken. The library measures widths in 16 bits, and needs quadratic
/// time to wrap a word.
const LINE_CHARS_MAX: usize = 16_000;

/// A table that is being written.
#[derive(Default)]
pub(crate) struct PagedTable {
    /// Widths of the longest texts so far. Later pages can only widen a column.
    widths: Vec<usize>,
}

impl PagedTable {
    /// Writes at least one row. `screen` is the number of columns of the terminal, if there is one.
    pub(crate) fn write(
        &mut self,
        out: &mut dyn Write,
        rows: &[Row<'_>],
        decode: Decode,
        screen: Option<usize>,
    ) -> io::Result<()> {
        let is_first = self.widths.is_empty();
        let titles = rows[0].iter().map(|(name, cell)| title_text(name, cell));
        let titles: Vec<_> = titles.collect();
        let mut table = Table::new();
        if is_first {
            table.add_row(titles.clone());
        }
        for row in rows {
            table.add_row(row.iter().map(|(_, cell)| cell_text(cell, decode)));
        }
        self.widths.resize(titles.len(), 0);
        for (width, needed) in self
            .widths
            .iter_mut()
            .zip(table.column_max_content_widths())
        {
            *width = usize::from(needed).max(*width);
        }

        let Some(screen) = screen else {
            return draw(out, table, &self.widths_in_pipe());
        };
        if let Some(widths) = self.widths_that_fit(screen) {
            return draw(out, table, &widths);
        }
        for (at, row) in rows.iter().enumerate() {
            if at > 0 || !is_first {
                writeln!(out)?;
            }
            draw_block(out, row, decode, screen)?;
        }
        Ok(())
    }

    fn widths_in_pipe(&self) -> Vec<usize> {
        let mut widths = self.widths.clone();
        for width in widths.iter_mut().rev().skip(1) {
            *width = PIPED_WIDTH_MAX.min(*width);
        }
        widths
    }

    /// Returns widths that fit the screen, or `None` if wrapping the widest column is not enough.
    fn widths_that_fit(&self, screen: usize) -> Option<Vec<usize>> {
        let mut widths = self.widths.clone();
        let gaps = usize::from(GAP) * widths.len().saturating_sub(1);
        let excess = (widths.iter().sum::<usize>() + gaps).saturating_sub(screen);
        if excess > 0 {
            let widest = widths.iter_mut().max()?;
            *widest = widest
                .checked_sub(excess)
                .filter(|width| *width >= WRAPPED_WIDTH_MIN)?;
        }
        Some(widths)
    }
}

/// Converts `db_size` to `DB SIZE`.
pub(super) fn title(name: &str) -> String {
    name.to_uppercase().replace('_', " ")
}

/// Writes a table whose columns have these widths.
fn draw(out: &mut dyn Write, mut table: Table, widths: &[usize]) -> io::Result<()> {
    table.load_preset(presets::NOTHING);
    if console::colors_enabled() {
        table.enforce_styling().style_text_only();
    } else {
        table.force_no_tty();
    }
    for (column, width) in table.column_iter_mut().zip(widths) {
        let padded = u16::try_from(*width + usize::from(GAP)).unwrap_or(u16::MAX);
        column
            .set_padding((0, GAP))
            .set_constraint(ColumnConstraint::Absolute(Width::Fixed(padded)));
    }
    table
        .lines()
        .try_for_each(|line| writeln!(out, "{}", line.trim_end()))
}

/// Writes one row with a line for each cell that is not empty: its title, then its text.
fn draw_block(out: &mut dyn Write, row: &Row<'_>, decode: Decode, screen: usize) -> io::Result<()> {
    let mut table = Table::new();
    for (name, cell) in row {
        let line = [title_text(name, cell), cell_text(cell, decode)];
        if !line[1].content().is_empty() {
            table.add_row(line.map(|text| text.set_alignment(CellAlignment::Left)));
        }
    }
    let title_width = row.iter().map(|(name, _)| name.len()).max().unwrap_or(0);
    let remaining = screen.saturating_sub(title_width + usize::from(GAP));
    draw(out, table, &[title_width, remaining.max(WRAPPED_WIDTH_MIN)])
}

fn title_text(name: &str, cell: &Cell) -> Text {
    Text::new(title(name))
        .add_attribute(Attribute::Bold)
        .set_alignment(alignment(cell))
}

fn cell_text(cell: &Cell, decode: Decode) -> Text {
    let shown = cell.display(decode).replace('\t', "    ");
    let text = Text::new(with_short_lines(&shown)).set_alignment(alignment(cell));
    match cell {
        Cell::Coloured(colour, _) => text.fg(terminal_colour(*colour)),
        Cell::Key(_) => text.fg(Color::DarkCyan),
        _ => text,
    }
}

fn alignment(cell: &Cell) -> CellAlignment {
    if matches!(cell, Cell::Size(_) | Cell::Data(Value::Number(_))) {
        CellAlignment::Right
    } else {
        CellAlignment::Left
    }
}

/// Converts the colours that commands use. The library's names without "dark" are the bright ones.
fn terminal_colour(colour: console::Color) -> Color {
    match colour {
        console::Color::Red => Color::DarkRed,
        console::Color::Green => Color::DarkGreen,
        console::Color::Yellow => Color::DarkYellow,
        console::Color::Blue => Color::DarkBlue,
        console::Color::Magenta => Color::DarkMagenta,
        console::Color::Cyan => Color::DarkCyan,
        _ => Color::Reset,
    }
}

/// Breaks lines after [`LINE_CHARS_MAX`] characters, and drops a line break at the end.
fn with_short_lines(text: &str) -> String {
    let mut parts = Vec::new();
    for mut rest in text.lines() {
        while let Some((end, _)) = rest.char_indices().nth(LINE_CHARS_MAX) {
            parts.push(&rest[..end]);
            rest = &rest[end..];
        }
        parts.push(rest);
    }
    parts.join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cmd::support::output::row;

    /// Writes each row as a page of its own.
    fn written(rows: &[Row<'_>], screen: Option<usize>) -> String {
        let mut table = PagedTable::default();
        let mut out = Vec::new();
        for page in rows.chunks(1) {
            table.write(&mut out, page, Decode::Auto, screen).unwrap();
        }
        console::strip_ansi_codes(&String::from_utf8(out).unwrap()).into_owned()
    }

    #[test]
    fn later_pages_keep_the_columns() {
        let rows = [
            row!["a" => "long", "size" => 1],
            row!["a" => "b", "size" => 22],
        ];
        assert_eq!(written(&rows, None), "A     SIZE\nlong     1\nb       22\n");
    }

    #[test]
    fn no_text_is_lost_or_wider_than_the_screen() {
        for text in ["x".repeat(100_000), "\u{754c}x ".repeat(500)] {
            for screen in [Some(80), Some(40), None] {
                let row = row!["name" => "n".repeat(20), "value" => text.as_str()];
                let output = written(&[row], screen);
                assert_eq!(output.matches('x').count(), text.matches('x').count());
                let widest = output.lines().map(console::measure_text_width).max();
                assert!(screen.is_none() || widest <= screen, "{widest:?}");
            }
        }
    }
}
