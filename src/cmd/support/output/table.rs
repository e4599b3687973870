//! `--output=table`: a table without a box that fits the terminal, written page by page.
//!
//! If the rows are too wide, the widest column is wrapped. If that is not enough, each row is
//! written as a block with one line for each cell. No text is cut off.
//!
//! Only bold and the terminal's own colours are used, which suit light and dark backgrounds.

use std::io::{self, Write};

use console::{Alignment, Style};
use serde_json::Value;

use super::{
    cell::{Cell, Row},
    decode::Decode,
    grid::{Frame, Text, title, widen, write_row},
};

/// Least width to which a column is wrapped.
const WRAPPED_WIDTH_MIN: usize = 28;

/// Padding is limited, because one long value would otherwise enlarge all lines in a pipe.
const NO_BOX: Frame = Frame {
    left: "",
    gap: "  ",
    right: "",
    padded_width_max: 300,
};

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
            .map(|(name, cell)| title_text(name, cell))
            .collect();
        let rows: Vec<Vec<Text>> = rows
            .iter()
            .map(|row| {
                row.iter()
                    .map(|(_, cell)| cell_text(cell, decode))
                    .collect()
            })
            .collect();
        let is_first = self.widths.is_empty();
        self.widths.resize(titles.len(), 0);
        for row in rows.iter().chain([&titles]) {
            widen(&mut self.widths, row);
        }

        if let Some(widths) = self.fit(screen) {
            if is_first {
                write_row(out, &titles, &widths, &NO_BOX)?;
            }
            for row in &rows {
                write_row(out, row, &widths, &NO_BOX)?;
            }
        } else {
            for (at, row) in rows.into_iter().enumerate() {
                if at > 0 || !is_first {
                    writeln!(out)?;
                }
                write_block(out, &titles, row, screen)?;
            }
        }
        Ok(())
    }

    /// Returns widths that fit the screen, or `None` if wrapping the widest column is not enough.
    fn fit(&self, screen: usize) -> Option<Vec<usize>> {
        let mut widths = self.widths.clone();
        let gaps = NO_BOX.gap.len() * widths.len().saturating_sub(1);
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

fn alignment(cell: &Cell) -> Alignment {
    if matches!(cell, Cell::Size(_) | Cell::Data(Value::Number(_))) {
        Alignment::Right
    } else {
        Alignment::Left
    }
}

/// Writes one row with a line for each cell that is not empty: its title, then its text.
fn write_block(
    out: &mut dyn Write,
    titles: &[Text],
    row: Vec<Text>,
    screen: usize,
) -> io::Result<()> {
    let title_width = titles
        .iter()
        .map(|title| title.text.len())
        .max()
        .unwrap_or(0);
    let remaining = screen.saturating_sub(title_width + NO_BOX.gap.len());
    let widths = [title_width, remaining.max(WRAPPED_WIDTH_MIN)];
    for (title, cell) in titles.iter().zip(row) {
        if cell.text.is_empty() {
            continue;
        }
        let line = [title.clone(), cell].map(|text| Text {
            align: Alignment::Left,
            ..text
        });
        write_row(out, &line, &widths, &NO_BOX)?;
    }
    Ok(())
}

fn title_text(name: &str, cell: &Cell) -> Text {
    Text {
        text: title(name),
        style: Style::new().bold(),
        align: alignment(cell),
    }
}

fn cell_text(cell: &Cell, decode: Decode) -> Text {
    let style = match cell {
        Cell::Coloured(colour, _) => Style::new().fg(*colour),
        Cell::Key(_) => Style::new().cyan(),
        _ => Style::new(),
    };
    Text {
        text: cell.display(decode).replace('\t', "    "),
        style,
        align: alignment(cell),
    }
}
