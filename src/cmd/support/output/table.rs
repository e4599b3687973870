//! Tables, in two looks that share the code for measuring and writing rows.
//!
//! - [`Table`] is etcdctl's `--write-out=table`: members and endpoints in a box.
//! - [`PagedTable`] is our `--output=table`. It has no box, fits the terminal and is written page
//!   by page. If the rows are too wide, the widest column is wrapped. If that is not enough, each
//!   row is written as a block with one line for each cell. No text is cut off.
//!
//! Only bold and the terminal's own colours are used, which suit light and dark backgrounds.

use std::io::{
    Write, {self},
};

use console::{Alignment, Style, measure_text_width, pad_str};
use serde_json::Value;

use super::{
    Cell, Decode, Row,
    format::unsupported,
    guided,
    reply::{Printer, Reply},
    rows::{
        Rows, {self},
    },
};
use crate::cmd::support::error::CliError;

/// Least width to which a column is wrapped.
const WRAPPED_WIDTH_MIN: usize = 28;

/// The characters around and between the cells of a row.
struct Frame {
    left: &'static str,
    gap: &'static str,
    right: &'static str,
    /// A cell is padded to at most this width.
    padded_width_max: usize,
}

const BOX: Frame = Frame {
    left: "│ ",
    gap: " │ ",
    right: " │",
    padded_width_max: usize::MAX,
};
/// Padding is limited, because one long value would otherwise enlarge all lines in a pipe.
const NO_BOX: Frame = Frame {
    left: "",
    gap: "  ",
    right: "",
    padded_width_max: 300,
};

/// The printer of etcdctl's format `table`.
pub(crate) struct Table;

impl Printer for Table {
    fn print(&self, out: &mut dyn Write, reply: Reply<'_>) -> Result<(), CliError> {
        let written = match reply {
            Reply::MemberList(reply) => write_box(out, rows::members(reply)),
            Reply::MemberDetails { members, .. } => write_box(out, guided::details(members)),
            Reply::Health(list) => write_box(out, rows::health(list)),
            Reply::Status(list) => write_box(out, rows::status(list)),
            Reply::HashKv(list) => write_box(out, rows::hashes(list)),
            Reply::FileStatus(status) => write_box(out, rows::file_status(status)),
            Reply::FileHash(hash) => write_box(out, rows::file_hash(hash)),
            _ => return Err(unsupported("table")),
        };
        Ok(written?)
    }
}

/// Writes etcdctl's table: a box around all rows, centred titles, and cells aligned to the right.
fn write_box<const N: usize>(out: &mut dyn Write, list: Rows<N>) -> io::Result<()> {
    let titles = list.titles.map(|name| Text {
        text: title(name),
        style: Style::new(),
        align: Alignment::Center,
    });
    let cell = |text| Text {
        text,
        style: Style::new(),
        align: Alignment::Right,
    };
    let rows: Vec<[Text; N]> = list.rows.into_iter().map(|row| row.map(cell)).collect();
    let mut widths = [0; N];
    rows.iter()
        .chain([&titles])
        .for_each(|row| widen(&mut widths, row));
    let rule = |junction| widths.map(|width| "─".repeat(width + 2)).join(junction);
    writeln!(out, "┌{}┐", rule("┬"))?;
    write_row(out, &titles, &widths, &BOX)?;
    if !rows.is_empty() {
        writeln!(out, "├{}┤", rule("┼"))?;
    }
    rows.iter()
        .try_for_each(|row| write_row(out, row, &widths, &BOX))?;
    writeln!(out, "└{}┘", rule("┴"))
}

/// A table that is being written.
#[derive(Default)]
pub(crate) struct PagedTable {
    /// Widths of the longest texts so far. Later pages can only widen a column.
    widths: Vec<usize>,
}

impl PagedTable {
    /// Writes at least one row to a terminal of `screen` columns.
    pub(crate) fn write(
        &mut self,
        out: &mut dyn Write,
        rows: &[Row<'_>],
        decode: Decode,
        screen: usize,
    ) -> io::Result<()> {
        let titles: Vec<Text> = rows[0]
            .iter()
            .map(|(name, cell)| Text::title(name, cell))
            .collect();
        let rows: Vec<Vec<Text>> = rows
            .iter()
            .map(|row| row.iter().map(|(_, cell)| Text::of(cell, decode)).collect())
            .collect();
        let is_first = self.widths.is_empty();
        self.widths.resize(titles.len(), 0);
        rows.iter()
            .chain([&titles])
            .for_each(|row| widen(&mut self.widths, row));
        if let Some(widths) = self.fit(screen) {
            return is_first
                .then_some(&titles)
                .into_iter()
                .chain(&rows)
                .try_for_each(|row| write_row(out, row, &widths, &NO_BOX));
        }
        let left = titles
            .iter()
            .map(|title| title.text.len())
            .max()
            .unwrap_or(0);
        let widths = [
            left,
            screen
                .saturating_sub(left + NO_BOX.gap.len())
                .max(WRAPPED_WIDTH_MIN),
        ];
        for (at, row) in rows.into_iter().enumerate() {
            if at > 0 || !is_first {
                writeln!(out)?;
            }
            for (title, cell) in titles
                .iter()
                .zip(row)
                .filter(|(_, cell)| !cell.text.is_empty())
            {
                write_row(
                    out,
                    &[title.clone(), cell].map(|text| Text {
                        align: Alignment::Left,
                        ..text
                    }),
                    &widths,
                    &NO_BOX,
                )?;
            }
        }
        Ok(())
    }

    fn fit(&self, screen: usize) -> Option<Vec<usize>> {
        let mut widths = self.widths.clone();
        let excess = (widths.iter().sum::<usize>()
            + NO_BOX.gap.len() * widths.len().saturating_sub(1))
        .saturating_sub(screen);
        if excess > 0 {
            let widest = widths.iter_mut().max()?;
            *widest = widest
                .checked_sub(excess)
                .filter(|width| *width >= WRAPPED_WIDTH_MIN)?;
        }
        Some(widths)
    }
}

#[derive(Clone)]
struct Text {
    text: String,
    style: Style,
    align: Alignment,
}

impl Text {
    fn title(name: &str, cell: &Cell) -> Self {
        Self {
            text: title(name),
            style: Style::new().bold(),
            align: alignment(cell),
        }
    }

    fn of(cell: &Cell, decode: Decode) -> Self {
        let style = match cell {
            Cell::Coloured(colour, _) => Style::new().fg(*colour),
            Cell::Key(_) => Style::new().cyan(),
            _ => Style::new(),
        };
        Self {
            text: cell.display(decode).replace('\t', "    "),
            style,
            align: alignment(cell),
        }
    }
}

fn title(name: &str) -> String {
    name.to_uppercase().replace('_', " ")
}

fn alignment(cell: &Cell) -> Alignment {
    if matches!(cell, Cell::Size(_) | Cell::Data(Value::Number(_))) {
        Alignment::Right
    } else {
        Alignment::Left
    }
}

/// Widens the columns so that each line of the row's cells fits.
fn widen(widths: &mut [usize], row: &[Text]) {
    for (width, cell) in widths.iter_mut().zip(row) {
        *width = cell
            .text
            .lines()
            .map(measure_text_width)
            .fold(*width, usize::max);
    }
}

fn write_row(out: &mut dyn Write, row: &[Text], widths: &[usize], frame: &Frame) -> io::Result<()> {
    let columns: Vec<Vec<&str>> = row
        .iter()
        .zip(widths)
        .map(|(cell, width)| wrap(&cell.text, *width))
        .collect();
    for at in 0..columns.iter().map(Vec::len).fold(1, usize::max) {
        let cells = row
            .iter()
            .zip(&columns)
            .zip(widths)
            .map(|((cell, lines), width)| {
                let text = lines
                    .get(at)
                    .filter(|text| !text.is_empty())
                    .map(|text| cell.style.apply_to(text).to_string());
                pad_str(
                    &text.unwrap_or_default(),
                    frame.padded_width_max.min(*width),
                    cell.align,
                    None,
                )
                .into_owned()
            });
        let line = [
            frame.left,
            &cells.collect::<Vec<_>>().join(frame.gap),
            frame.right,
        ]
        .concat();
        writeln!(out, "{}", line.trim_end())?;
    }
    Ok(())
}

/// Breaks text into lines of at most `width` columns, after a space if there is one.
fn wrap(text: &str, width: usize) -> Vec<&str> {
    let mut lines = Vec::new();
    for mut rest in text.lines() {
        while let Some(end) = first_beyond(rest, width) {
            let (line, tail) = rest.split_at(
                rest[..end]
                    .rfind(' ')
                    .filter(|at| *at > end / 2)
                    .map_or(end, |at| at + 1),
            );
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
    if line.len() <= width.saturating_mul(16) && measure_text_width(line) <= width {
        return None;
    }
    let mut used = 0;
    line.char_indices().find_map(|(at, c)| {
        used += if c.is_ascii() {
            1
        } else {
            measure_text_width(c.encode_utf8(&mut [0; 4]))
        };
        (used > width && at > 0).then_some(at)
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cmd::support::output::samples::*;

    #[test]
    fn joined_characters_fit_the_width_of_their_cell() {
        let name = "a\u{1f468}\u{200d}\u{1f469}\u{200d}\u{1f467}b";
        assert_eq!(wrap(name, measure_text_width(name)), [name]);
    }

    #[test]
    fn titles_are_centred_and_cells_are_on_the_right() {
        let text = printed(&Table, Reply::HashKv(&hashes()));
        let expected = "\
┌──────────┬────────────┬───────────────┐
│ ENDPOINT │    HASH    │ HASH REVISION │
├──────────┼────────────┼───────────────┤
│      a:2 │ 1084519789 │             7 │
└──────────┴────────────┴───────────────┘
";
        assert_eq!(text, expected);
    }

    #[test]
    fn an_odd_space_stands_behind_the_title() {
        let text = printed(&Table, Reply::MemberList(&members()));
        assert!(text.contains("│ STATUS  │"), "{text}");
        assert!(text.contains("│ started │"), "{text}");
    }

    #[test]
    fn a_list_of_nothing_has_titles_only() {
        let expected = "\
┌──────────┬──────┬───────────────┐
│ ENDPOINT │ HASH │ HASH REVISION │
└──────────┴──────┴───────────────┘
";
        assert_eq!(printed(&Table, Reply::HashKv(&[])), expected);
    }

    #[test]
    fn replies_without_rows_are_refused() {
        assert_eq!(
            refused(&Table, Reply::Put(&put())),
            "table not supported as output format"
        );
    }
}
