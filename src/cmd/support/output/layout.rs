//! `--output`: writes rows in a layout, page by page, so that lists of any length fit in memory.

use std::io::{self, Write};

use quorate_tools::values::{csv, lossless::from_lossless, plain};
use serde::{Serialize, Serializer};

use super::{
    cell::{Cell, Row},
    decode::Decode,
    table::PagedTable,
    yaml,
};

/// A layout of rows.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum Layout {
    Table,
    Json,
    Yaml,
    Ndjson,
    Csv,
    Plain,
}

/// Remembers what earlier pages have written.
#[derive(Default)]
pub(crate) struct RowWriter {
    /// The columns of the last title line.
    names: Vec<String>,
    table: PagedTable,
    is_list_open: bool,
}

impl RowWriter {
    /// Writes rows that all have the same columns.
    pub(crate) fn page(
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
        for row in rows {
            let object = Object(row, decode);
            let cells = row.iter().map(|(_, cell)| cell);
            match layout {
                Layout::Json => {
                    let opening = if self.is_list_open { ',' } else { '[' };
                    write!(out, "{opening}\n  {}", serde_json::to_string(&object)?)?;
                }
                Layout::Ndjson => writeln!(out, "{}", serde_json::to_string(&object)?)?,
                Layout::Yaml => write!(out, "{}", yaml::to_string(&[object]))?,
                Layout::Csv => {
                    write!(
                        out,
                        "{}",
                        csv::row(cells.map(|cell| csv_cell(cell, decode)))
                    )?;
                }
                Layout::Plain | Layout::Table => {
                    let fields: Vec<_> = cells.map(|cell| plain_field(cell, decode)).collect();
                    writeln!(out, "{}", fields.join("\t"))?;
                }
            }
            self.is_list_open = true;
        }
        Ok(())
    }

    /// Ends the list. After a failure it is not ended, so a JSON parser notices the missing rows.
    pub(crate) fn end(&mut self, out: &mut dyn Write, layout: Layout) -> io::Result<()> {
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
fn csv_cell(cell: &Cell, decode: Decode) -> Vec<u8> {
    from_lossless(&cell.data(decode)).unwrap_or_else(|| cell.text(decode).into())
}

fn plain_field(cell: &Cell, decode: Decode) -> String {
    match cell {
        Cell::Key(key) => plain::field(&decode.for_keys().unescaped(key)),
        Cell::Value(value) => plain::field(&decode.unescaped(value)),
        Cell::Size(_) => cell.display(decode),
        Cell::Data(_) | Cell::Coloured(..) => plain::field(cell.text(decode).as_bytes()),
    }
}
