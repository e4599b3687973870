//! `--output`: writes rows in a layout, page by page, so that lists of any length fit in memory.

use std::io::{self, Write};

use quorate_client::gotext::quote;
use serde::{Serialize, Serializer};

use super::{cell::Row, decode::Decode, table::PagedTable, yaml};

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
                write_csv(out, &names)?;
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
                Layout::Csv => write_csv(
                    out,
                    &cells.map(|cell| cell.text(decode)).collect::<Vec<_>>(),
                )?,
                Layout::Plain | Layout::Table => {
                    let fields: Vec<_> =
                        cells.map(|cell| one_field(cell.display(decode))).collect();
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

/// Quotes text that would otherwise look like several fields or rows.
fn one_field(text: String) -> String {
    if text.contains(['\t', '\n']) {
        quote(text.as_bytes())
    } else {
        text
    }
}

/// Formats in memory, because the errors of `csv` would hide a broken pipe.
fn write_csv(out: &mut dyn Write, fields: &[String]) -> io::Result<()> {
    let mut line = csv::Writer::from_writer(Vec::new());
    line.write_record(fields)?;
    line.flush()?;
    out.write_all(line.get_ref())
}
