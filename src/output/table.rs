//! `--output=table`: a table without a box that fits the terminal. `comfy_table` wraps and
//! colours it. In a pipe, cells are only padded.
//!
//! A list arrives page by page, so the widths of the columns are chosen here, and kept for the next
//! page. If the rows are too wide, the widest column is wrapped. If that is not enough, each row is
//! written as a block with one line for each cell. No text is cut off.
//!
//! Only bold and the terminal's own colours are used, which suit light and dark backgrounds.

use std::io::{self, Write};

use comfy_table::{Attribute, CellAlignment, Color, ColumnConstraint, Table, Width, presets};
use serde_json::Value;
use unicode_width::UnicodeWidthStr;

use super::{
    cell::{Cell, Row},
    decode::Decode,
};

/// The spaces between two columns.
const GAP: u16 = 2;
/// Least width to which a column is wrapped.
const WRAPPED_WIDTH_MIN: usize = 28;
/// In a pipe, a row with a wider cell is not aligned. One long value would otherwise enlarge all
/// lines.
const PIPED_WIDTH_MAX: usize = 300;
/// The library needs quadratic time to wrap a word, so it gets this many lines of one at a time.
const WRAPPED_LINES_MAX: usize = 8;

/// A table that is being written.
#[derive(Default)]
pub(crate) struct PagedTable {
    /// Widths of the longest texts so far. Later pages can only widen a column.
    widths: Vec<usize>,
}

/// The text of a cell, and how it is shown.
#[derive(Clone)]
struct Text {
    text: String,
    /// The width of its longest line.
    width: usize,
    alignment: CellAlignment,
    colour: Option<Color>,
    is_bold: bool,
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
        let titles = rows[0].iter().map(|(name, cell)| Text::title(name, cell));
        let mut texts = vec![titles.collect::<Vec<_>>()];
        for row in rows {
            texts.push(row.iter().map(|(_, cell)| Text::of(cell, decode)).collect());
        }
        let is_aligned =
            |row: &[Text]| screen.is_some() || row.iter().all(|it| it.width <= PIPED_WIDTH_MAX);
        self.widths.resize(texts[0].len(), 0);
        for row in texts.iter().filter(|row| is_aligned(row)) {
            for (width, text) in self.widths.iter_mut().zip(row) {
                *width = text.width.max(*width);
            }
        }

        let is_plain = screen.is_none() && !console::colors_enabled();
        let screen = screen.unwrap_or(usize::MAX);
        let Some(widths) = self.widths_that_fit(screen) else {
            for (at, row) in texts[1..].iter().enumerate() {
                if at > 0 || !is_first {
                    writeln!(out)?;
                }
                draw_block(out, &texts[0], row, screen)?;
            }
            return Ok(());
        };
        let shown = &texts[usize::from(!is_first)..];
        for run in shown.chunk_by(|one, next| is_aligned(one) && is_aligned(next)) {
            if is_aligned(&run[0]) && is_plain {
                run.iter().try_for_each(|row| pad(out, row, &widths))?;
            } else if is_aligned(&run[0]) {
                draw(out, run, &widths)?;
            } else {
                // Programs such as `grep` need the row in one line.
                let cells: Vec<_> = run[0].iter().map(|cell| cell.text.as_str()).collect();
                writeln!(out, "{}", cells.join("  ").trim_end())?;
            }
        }
        Ok(())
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

impl Text {
    fn new(text: String, cell: &Cell) -> Self {
        let is_number = matches!(cell, Cell::Size(_) | Cell::Data(Value::Number(_)));
        Self {
            width: text.lines().map(line_width).max().unwrap_or(0),
            text,
            alignment: if is_number {
                CellAlignment::Right
            } else {
                CellAlignment::Left
            },
            colour: None,
            is_bold: false,
        }
    }

    fn title(name: &str, cell: &Cell) -> Self {
        Self {
            is_bold: true,
            ..Self::new(title(name), cell)
        }
    }

    fn of(cell: &Cell, decode: Decode) -> Self {
        let colour = match cell {
            Cell::Coloured(colour, _) => Some(terminal_colour(*colour)),
            Cell::Key(_) => Some(Color::DarkCyan),
            _ => None,
        };
        let mut text = cell.display(decode);
        if text.contains('\t') {
            text = text.replace('\t', "    ");
        }
        Self {
            colour,
            ..Self::new(text, cell)
        }
    }

    /// Returns the library's cell, for a column of this width.
    fn to_cell(&self, width: usize) -> comfy_table::Cell {
        let text = with_short_words(&self.text, width.max(1) * WRAPPED_LINES_MAX);
        let mut cell = comfy_table::Cell::new(text).set_alignment(self.alignment);
        if let Some(colour) = self.colour {
            cell = cell.fg(colour);
        }
        if self.is_bold {
            cell = cell.add_attribute(Attribute::Bold);
        }
        cell
    }
}

/// Converts `db_size` to `DB SIZE`.
pub(super) fn title(name: &str) -> String {
    name.to_uppercase().replace('_', " ")
}

fn line_width(line: &str) -> usize {
    if line.is_ascii() {
        line.len()
    } else {
        line.width()
    }
}

/// Writes a row whose cells fit into these widths.
fn pad(out: &mut dyn Write, row: &[Text], widths: &[usize]) -> io::Result<()> {
    let mut cells: Vec<_> = row
        .iter()
        .map(|cell| cell.text.lines().peekable())
        .collect();
    let spaces = " ".repeat(widths.iter().max().unwrap_or(&0) + usize::from(GAP));
    let mut line = String::with_capacity(widths.len() * spaces.len());
    loop {
        for ((lines, cell), width) in cells.iter_mut().zip(row).zip(widths) {
            let text = lines.next().unwrap_or_default();
            let free = width - line_width(text);
            let before = if cell.alignment == CellAlignment::Right {
                free
            } else {
                0
            };
            let after = free - before + usize::from(GAP);
            line.extend([&spaces[..before], text, &spaces[..after]]);
        }
        line.truncate(line.trim_ascii_end().len());
        line.push('\n');
        out.write_all(line.as_bytes())?;
        line.clear();
        if cells.iter_mut().all(|lines| lines.peek().is_none()) {
            return Ok(());
        }
    }
}

/// Writes a table whose columns have these widths.
fn draw(out: &mut dyn Write, rows: &[Vec<Text>], widths: &[usize]) -> io::Result<()> {
    let mut table = Table::new();
    for row in rows {
        table.add_row(
            row.iter()
                .zip(widths)
                .map(|(text, width)| text.to_cell(*width)),
        );
    }
    table.load_style(presets::NOTHING);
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
fn draw_block(out: &mut dyn Write, titles: &[Text], row: &[Text], screen: usize) -> io::Result<()> {
    let on_the_left = |text: &Text| Text {
        alignment: CellAlignment::Left,
        ..text.clone()
    };
    let lines: Vec<_> = titles
        .iter()
        .zip(row)
        .filter(|(_, cell)| !cell.text.is_empty())
        .map(|(title, cell)| vec![on_the_left(title), on_the_left(cell)])
        .collect();
    let title_width = titles.iter().map(|title| title.width).max().unwrap_or(0);
    let remaining = screen.saturating_sub(title_width + usize::from(GAP));
    draw(
        out,
        &lines,
        &[title_width, remaining.max(WRAPPED_WIDTH_MIN)],
    )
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

/// Breaks each word after this many characters, and drops a line break at the end of the text.
fn with_short_words(text: &str, chars_max: usize) -> String {
    let mut broken = String::with_capacity(text.len());
    let mut word_chars = 0;
    for c in text.strip_suffix('\n').unwrap_or(text).chars() {
        word_chars = if matches!(c, ' ' | '\n') {
            0
        } else {
            word_chars + 1
        };
        if word_chars > chars_max {
            broken.push('\n');
            word_chars = 1;
        }
        broken.push(c);
    }
    broken
}

#[cfg(test)]
mod tests {
    use console::measure_text_width;

    use super::*;
    use crate::row;

    /// Writes each row as a separate page.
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
    fn pipe_gets_the_table_of_a_wide_terminal() {
        let rows = [
            row!["a" => "界\n\nlast\n", "size" => 1, "b" => "one\ntwo"],
            row!["a" => "", "size" => 123_456, "b" => ""],
        ];
        assert_eq!(written(&rows, None), written(&rows, Some(200)));
    }

    #[test]
    fn long_row_stays_one_line_in_a_pipe_and_widens_no_other() {
        let long = "x".repeat(1000);
        let rows = [
            row!["a" => "b", "c" => "d"],
            row!["a" => long.as_str(), "c" => "d"],
        ];
        assert_eq!(written(&rows, None), format!("A  C\nb  d\n{long}  d\n"));
    }

    #[test]
    fn no_text_is_lost_or_wider_than_the_screen() {
        for text in ["x".repeat(100_000), "\u{754c}x ".repeat(500)] {
            for screen in [Some(80), Some(40), None] {
                let row = row!["name" => "n".repeat(20), "value" => text.as_str()];
                let output = written(&[row], screen);
                assert_eq!(output.matches('x').count(), text.matches('x').count());
                let widest = output.lines().map(measure_text_width).max();
                assert!(screen.is_none() || widest <= screen, "{widest:?}");
            }
        }
    }
}
