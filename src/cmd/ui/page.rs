//! The content of a page.

use ratatui::style::Color;
use unicode_width::UnicodeWidthStr;

use super::{change::Change, place::Place, text::Text};
use crate::cmd::support::output::{Cell, Decode, Row};

/// Rows of a table. A filter or a prefix finds further ones.
pub(super) const ROWS_MAX: usize = 1000;
/// Bytes that are shown of a text.
const TEXT_BYTES_MAX: usize = 128 * 1024;

/// What is shown for a place, from top to bottom.
#[derive(Clone, Debug, Default)]
pub(super) struct Page {
    pub notes: Vec<Text>,
    pub tables: Vec<Table>,
    pub graphs: Vec<Graph>,
    /// Lines that scroll, on a page without tables.
    pub text: Vec<Text>,
    /// What Enter and x do on a page without tables.
    pub target: Option<Place>,
    pub change: Option<Change>,
}

impl Page {
    pub(super) fn note(mut self, text: &str) -> Self {
        self.notes.push(Text::new(text));
        self
    }

    /// Adds notes about what is wrong or missing.
    pub(super) fn problems(mut self, problems: &[String]) -> Self {
        let problems = problems
            .iter()
            .map(|text| Text::coloured(Color::Yellow, text));
        self.notes.extend(problems);
        self
    }

    /// Adds a table with the first [`ROWS_MAX`] items, unless there are none.
    pub(super) fn table(mut self, decode: Decode, items: impl IntoIterator<Item = Item>) -> Self {
        let mut table = Table::default();
        for item in items.into_iter().take(ROWS_MAX) {
            table.push(item, decode);
        }
        if !table.lines.is_empty() {
            self.tables.push(table);
        }
        self
    }

    /// Sets the text. `colour_of` gives each line its colour.
    pub(super) fn text(mut self, text: &str, colour_of: fn(&str) -> Color) -> Self {
        let shown = &text[..text.floor_char_boundary(TEXT_BYTES_MAX)];
        let lines = shown.split('\n').map(|line| line.replace('\t', "    "));
        self.text = lines
            .map(|line| Text::coloured(colour_of(&line), &line))
            .collect();
        if shown.len() < text.len() {
            return self.problems(&["Only the beginning is shown; the command prints all.".into()]);
        }
        self
    }
}

/// A row, and what can be done with it.
pub(super) struct Item {
    /// Keeps the row selected when the order changes.
    pub id: String,
    pub row: Row<'static>,
    /// What Enter opens.
    pub target: Option<Place>,
    /// What x does.
    pub change: Option<Change>,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Table {
    pub columns: Vec<Column>,
    pub lines: Vec<Line>,
}

#[derive(Clone, Debug)]
pub(super) struct Column {
    pub title: String,
    /// That of the widest cell, or of the title.
    pub width: usize,
    pub is_number: bool,
}

/// An [`Item`] whose cells are ready to be drawn.
#[derive(Clone, Debug)]
pub(super) struct Line {
    pub id: String,
    pub cells: Vec<Text>,
    pub target: Option<Place>,
    pub change: Option<Change>,
}

impl Table {
    fn push(
        &mut self,
        Item {
            id,
            row,
            target,
            change,
        }: Item,
        decode: Decode,
    ) {
        if self.columns.is_empty() {
            let columns = row.iter().map(|(name, _)| Column {
                title: name.replace('_', " ").to_uppercase(),
                width: name.len(),
                is_number: false,
            });
            self.columns = columns.collect();
        }
        let mut cells = Vec::new();
        for (column, (_, cell)) in self.columns.iter_mut().zip(&row) {
            let text = Text::of_cell(cell, decode);
            column.width = column.width.max(text.as_str().width());
            column.is_number |= matches!(
                cell,
                Cell::Size(_) | Cell::Data(serde_json::Value::Number(_))
            );
            cells.push(text);
        }
        self.lines.push(Line {
            id,
            cells,
            target,
            change,
        });
    }
}

/// Values over time, the newest last.
#[derive(Clone, Debug)]
pub(super) struct Graph {
    pub title: String,
    pub values: Vec<u64>,
}

/// Returns the place that shows all cells of a row, one on each line.
pub(super) fn details(command: &'static str, row: &Row<'_>, decode: Decode) -> Place {
    let width = row.iter().map(|(name, _)| name.len()).max().unwrap_or(0);
    let lines = row
        .iter()
        .map(|(name, cell)| format!("{name:width$}  {}", cell.display(decode)));
    Place::Details {
        command,
        lines: lines.collect(),
    }
}
