//! `--output`: writes rows in a layout, page by page, so that lists of any length fit in memory.

use std::{
    borrow::Cow,
    io::{self, Write},
};

use quorate_escape::escape_controls;
use quorate_values::{csv, lossless::from_lossless, plain};
use serde::{Serialize, Serializer};

use super::{
    cell::{Cell, Row},
    decode::Decode,
    table::PagedTable,
    yaml,
};

/// Most rows fit into this.
const ROW_BYTES: usize = 1024;

/// A layout of rows.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub enum Layout {
    Table,
    Json,
    Yaml,
    Ndjson,
    Csv,
    Plain,
}

/// Remembers what earlier pages have written.
#[derive(Default)]
pub struct RowWriter {
    /// The columns of the last title line.
    names: Vec<String>,
    table: PagedTable,
    is_list_open: bool,
}

impl RowWriter {
    /// Writes rows that all have the same columns.
    ///
    /// # Errors
    /// If `out` cannot be written.
    pub fn page(
        &mut self,
        out: &mut dyn Write,
        layout: Layout,
        decode: Decode,
        rows: &[Row<'_>],
    ) -> io::Result<()> {
        let Some(first) = rows.first() else {
            return Ok(());
        };
        let names: Vec<String> = first.iter().map(|(name, _)| (*name).to_owned()).collect();
        if names != self.names {
            if layout == Layout::Csv {
                write!(out, "{}", csv::row(&names))?;
            }
            self.names = names;
            self.table = PagedTable::default();
        }
        if layout == Layout::Table {
            let width = console::Term::stdout()
                .size_checked()
                .map(|(_, columns)| columns.into());
            return self.table.write(out, rows, decode, width);
        }
        let mut page = Vec::new();
        for row in rows {
            self.write_row(&mut page, layout, decode, row)?;
            self.is_list_open = true;
        }
        if matches!(layout, Layout::Json | Layout::Ndjson) {
            return out.write_all(escape_controls(&page).as_bytes());
        }
        // The other layouts escape their cells.
        out.write_all(&page)
    }

    fn write_row(
        &self,
        out: &mut Vec<u8>,
        layout: Layout,
        decode: Decode,
        row: &Row<'_>,
    ) -> io::Result<()> {
        let cells = row.iter().map(|(_, cell)| cell);
        match layout {
            Layout::Json => {
                out.extend_from_slice(if self.is_list_open {
                    b",\n  "
                } else {
                    b"[\n  "
                });
                serde_json::to_writer(out, &Object(row, decode))?;
            }
            Layout::Ndjson => {
                serde_json::to_writer(&mut *out, &Object(row, decode))?;
                out.push(b'\n');
            }
            Layout::Yaml => {
                let mut item = String::with_capacity(ROW_BYTES);
                let fields = row.iter().map(|(name, cell)| (*name, cell.data(decode)));
                yaml::write_item(&mut item, fields);
                out.extend_from_slice(item.as_bytes());
            }
            Layout::Csv => {
                let line = csv::row(cells.map(|cell| csv_cell(cell, decode)));
                out.extend_from_slice(line.as_bytes());
            }
            Layout::Plain | Layout::Table => {
                for (position, cell) in cells.enumerate() {
                    out.extend((position > 0).then_some(b'\t'));
                    out.extend_from_slice(plain_field(cell, decode).as_bytes());
                }
                out.push(b'\n');
            }
        }
        Ok(())
    }

    /// Ends the list. After a failure it is not ended, so a JSON parser notices the missing rows.
    ///
    /// # Errors
    /// If `out` cannot be written.
    pub fn end(&mut self, out: &mut dyn Write, layout: Layout) -> io::Result<()> {
        match (layout, std::mem::take(&mut self.is_list_open)) {
            (Layout::Json, true) => writeln!(out, "\n]"),
            (Layout::Json | Layout::Yaml, false) => writeln!(out, "[]"),
            _ => Ok(()),
        }
    }
}

/// A row as a map, in the order of its columns.
struct Object<'r>(&'r Row<'r>, Decode);

impl Serialize for Object<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_map(self.0.iter().map(|(name, cell)| (name, cell.data(self.1))))
    }
}

/// Returns text and binary data as they are, and anything else as text for programs.
fn csv_cell(cell: &Cell, decode: Decode) -> Cow<'_, [u8]> {
    if let (Cell::Key(bytes) | Cell::Value(bytes), Decode::Exact) = (cell, decode) {
        return bytes[..].into();
    }
    let bytes = from_lossless(&cell.data(decode));
    bytes.unwrap_or_else(|| cell.text(decode).into()).into()
}

fn plain_field(cell: &Cell, decode: Decode) -> String {
    match cell {
        Cell::Key(key) => plain::field(&decode.for_keys().unescaped(key)),
        Cell::Value(value) => plain::field(&decode.unescaped(value)),
        Cell::Size(_) => cell.display(decode),
        Cell::Data(_) | Cell::Coloured(..) => plain::field(cell.text(decode).as_bytes()),
    }
}
