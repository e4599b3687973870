//! Standard output: prints replies and rows in the format that the user has chosen.

use std::{
    io::{
        IsTerminal, Write, {self},
    },
    sync::Arc,
};

use parking_lot::Mutex;
use serde_json::Value;

use super::{
    Cell, Decode, Layout, Row, fields,
    format::{Format, unsupported},
    json,
    layout::RowWriter,
    protobuf,
    reply::{Printer, Reply},
    reply_rows, simple, table,
};
use crate::cmd::support::error::{CliError, note};

/// A [`List`] prints its rows when they reach this size.
const PAGE_BYTES: usize = 1 << 20;

/// Receives the first row that a command prints, for the variables of the shell.
pub(crate) type FirstRow = Arc<Mutex<Option<Vec<(String, Cell)>>>>;

/// The settings of the output that etcdctl does not have.
#[derive(Clone, Debug, Default)]
pub(crate) struct RowOptions {
    pub layout: Option<Layout>,
    pub decode: Option<Decode>,
    /// The output is a terminal, and no format was requested.
    pub is_for_person: bool,
    pub first_row: Option<FirstRow>,
}

impl Output {
    /// An output in a layout, for commands without the global flags.
    pub(crate) fn in_layout(layout: Layout) -> Self {
        Self::new(Format::Simple, false).with(RowOptions {
            layout: Some(layout),
            ..Default::default()
        })
    }

    /// Whether a format was requested, by `--output` or `--write-out`.
    pub(crate) fn has_layout(&self) -> bool {
        self.format != Format::Simple
    }

    /// The layout of rows. The default is a table on a terminal, and plain text in a pipe.
    pub(crate) fn layout(&self) -> Layout {
        self.options.layout.unwrap_or_else(|| match self.format {
            Format::Json => Layout::Json,
            format if format == Format::Table || io::stdout().is_terminal() => Layout::Table,
            _ => Layout::Plain,
        })
    }

    /// Refuses the formats of etcdctl that cannot show rows.
    pub(crate) fn check_rows(&self) -> Result<(), CliError> {
        match self.format {
            Format::Fields => Err(unsupported("fields")),
            Format::Protobuf => Err(unsupported("protobuf")),
            _ => Ok(()),
        }
    }

    /// How keys and values are shown in rows.
    pub(crate) fn decode(&self) -> Decode {
        self.options
            .decode
            .unwrap_or(if self.hex { Decode::Hex } else { Decode::Auto })
    }

    /// Prints a complete list.
    pub(crate) fn rows(&self, rows: &[Row<'_>]) -> Result<(), CliError> {
        self.write_rows(&mut io::BufWriter::new(io::stdout().lock()), rows, true)
    }

    /// Begins a list of any length.
    pub(crate) fn list(&self) -> List<'_> {
        List {
            output: self,
            rows: Vec::new(),
            bytes: 0,
        }
    }

    /// Prints the result of a command: the row if a format was requested, otherwise the text.
    pub(crate) fn result(&self, text: &str, row: Row<'_>) -> Result<(), CliError> {
        if self.has_layout() {
            return self.rows(&[row]);
        }
        self.remember(|| Some(row));
        if text.is_empty() { Ok(()) } else { line(text) }
    }

    /// Prints the row with `--output`, for a command that prints nothing otherwise.
    pub(crate) fn row_on_request(&self, row: Row<'_>) -> Result<(), CliError> {
        self.options.layout.map_or(Ok(()), |_| self.rows(&[row]))
    }

    /// Prints a line that etcdctl prints in all formats, or the row with `--output`.
    pub(crate) fn line_or_row(&self, text: &str, row: Row<'_>) -> Result<(), CliError> {
        if self.options.layout.is_some() {
            self.rows(&[row])
        } else {
            line(text)
        }
    }

    /// Prints a line that etcdctl prints in all formats. With `--output` it goes to standard error.
    pub(crate) fn remark(&self, text: &str) -> Result<(), CliError> {
        if self.options.layout.is_none() {
            return line(text);
        }
        note(text);
        Ok(())
    }

    /// Prints a JSON object as one row, or an array of objects with equal fields as a list.
    pub(crate) fn document(&self, document: &Value) -> Result<(), CliError> {
        let objects = document
            .as_array()
            .map_or(std::slice::from_ref(document), Vec::as_slice)
            .iter()
            .filter_map(Value::as_object);
        let rows = objects.map(|object| {
            object
                .iter()
                .map(|(name, value)| (name.as_str(), value.clone().into()))
                .collect()
        });
        self.rows(&rows.collect::<Vec<_>>())
    }

    /// Passes a row to the shell, if it is the first one of the command.
    pub(crate) fn remember<'n>(&self, row: impl FnOnce() -> Option<Row<'n>>) {
        if let Some(mut first) = self
            .options
            .first_row
            .as_ref()
            .map(|first| first.lock())
            .filter(|first| first.is_none())
        {
            *first = row().map(|row| {
                row.into_iter()
                    .map(|(name, cell)| (name.to_owned(), cell))
                    .collect()
            });
        }
    }

    pub(super) fn write_rows(
        &self,
        out: &mut dyn Write,
        rows: &[Row<'_>],
        is_end: bool,
    ) -> Result<(), CliError> {
        self.check_rows()?;
        self.remember(|| rows.first().cloned());
        let mut writer = self.writer.lock();
        writer.page(out, self.layout(), self.decode(), rows)?;
        if is_end {
            writer.end(out, self.layout())?;
        }
        Ok(out.flush()?)
    }
}

/// A list that is printed in pages.
pub(crate) struct List<'o> {
    output: &'o Output,
    rows: Vec<Row<'static>>,
    bytes: usize,
}

impl List<'_> {
    /// Adds a row. All rows must have the same columns.
    pub(crate) fn push(&mut self, row: Row<'static>) -> Result<(), CliError> {
        for (_, cell) in &row {
            self.bytes += size_of::<Cell>()
                + if let Cell::Key(bytes) | Cell::Value(bytes) = cell {
                    bytes.len()
                } else {
                    0
                };
        }
        // A slice of a response would keep the whole response in memory.
        let detached = row.into_iter().map(|(name, cell)| match cell {
            Cell::Key(key) => (name, Cell::Key(key.to_vec().into())),
            Cell::Value(value) => (name, Cell::Value(value.to_vec().into())),
            cell => (name, cell),
        });
        self.rows.push(detached.collect());
        if self.bytes < PAGE_BYTES {
            return Ok(());
        }
        self.bytes = 0;
        self.output.write_rows(
            &mut io::BufWriter::new(io::stdout().lock()),
            &std::mem::take(&mut self.rows),
            false,
        )
    }

    /// Prints the last rows.
    pub(crate) fn end(self) -> Result<(), CliError> {
        self.output.rows(&self.rows)
    }
}

/// Standard output in the requested format.
pub(crate) struct Output {
    pub format: Format,
    pub hex: bool,
    options: RowOptions,
    pub writer: Mutex<RowWriter>,
}

impl Output {
    /// Creates an output. `hex` prints byte strings and ids in hexadecimal, if the format supports
    /// it.
    pub(crate) fn new(format: Format, hex: bool) -> Self {
        Self {
            format,
            hex,
            options: RowOptions::default(),
            writer: Default::default(),
        }
    }

    /// Adds the settings for rows. Every layout counts as [`Format::Json`], so that commands omit
    /// the lines that are meant for people.
    pub(crate) fn with(self, options: RowOptions) -> Self {
        Self {
            format: if options.layout.is_some() {
                Format::Json
            } else {
                self.format
            },
            options,
            ..self
        }
    }

    /// Whether the output is a terminal, and no format was requested.
    pub(crate) fn is_for_person(&self) -> bool {
        self.options.is_for_person
    }

    pub(crate) fn format(&self) -> Format {
        self.format
    }

    /// Writes the reply and flushes.
    ///
    /// # Errors
    /// As [`Printer::print`].
    pub(crate) fn print(&self, reply: Reply<'_>) -> Result<(), CliError> {
        let mut out = io::BufWriter::new(io::stdout().lock());
        self.write(&mut out, reply)?;
        Ok(out.flush()?)
    }

    /// Writes the reply to `out`.
    ///
    /// # Errors
    /// As [`Printer::print`].
    pub(crate) fn write(&self, out: &mut dyn Write, reply: Reply<'_>) -> Result<(), CliError> {
        if self.options.layout.is_some() || self.is_for_person() && reply_rows::is_list(reply) {
            let rows = reply_rows::rows(reply);
            let is_notification = rows.is_empty() && matches!(reply, Reply::Watch(_));
            return self.write_rows(out, &rows, !is_notification);
        }
        self.remember(|| reply_rows::rows(reply).into_iter().next());
        let decode = self
            .options
            .decode
            .or(self.is_for_person().then_some(Decode::Auto));
        printer(self.format, self.hex, decode).print(out, reply)
    }
}

/// Writes a line that is the same in every format, and flushes.
pub(crate) fn line(text: &str) -> Result<(), CliError> {
    let mut out = io::stdout().lock();
    writeln!(out, "{text}")?;
    Ok(out.flush()?)
}

/// Erases the screen for the next page. It takes two steps, because terminals copy the screen into
/// their history when all of it is erased at once.
pub(crate) fn clear_screen() -> Result<(), CliError> {
    let mut out = io::stdout().lock();
    out.write_all(b"\x1b[2H\x1b[J\x1b[H\x1b[K")?;
    Ok(out.flush()?)
}

pub(crate) fn printer(format: Format, hex: bool, decode: Option<Decode>) -> Box<dyn Printer> {
    match format {
        Format::Simple => Box::new(simple::Simple { hex, decode }),
        Format::Fields => Box::new(fields::Fields { hex }),
        Format::Json => Box::new(json::Json { hex }),
        Format::Table => Box::new(table::Table),
        Format::Protobuf => Box::new(protobuf::Protobuf),
    }
}
