//! Standard output: prints replies and rows in the format that the user has chosen.
//!
//! [`Output`] chooses one of [`quorate_output`] by its [`Mode`]. Our own commands pass rows of named
//! cells:
//!
//! ```text
//! output.rows(&[row!["name" => name, "size" => Cell::Size(bytes)]])   a short list
//! output.list(), then push and end                                    a list of any length
//! output.result("Moved 3 keys", row!["keys" => 3])                    a sentence, or a row with -o
//! ```

use std::{
    io::{self, IsTerminal, Write},
    sync::Arc,
};

use parking_lot::Mutex;
use quorate_escape::escape_controls;
pub(crate) use quorate_output::{
    AuthReply, Cell, Decode, Format, Health, Layout, Reply, Row, printable,
    reply_rows::{event_cell, event_row, health_cell, key_row},
    row, write_range,
};
use quorate_output::{PrintError, RowWriter, printer, reply_rows};
pub(crate) use quorate_values::lossless::lossless;

use super::error::{CliError, Kind, note};

/// A [`List`] prints its rows when they reach this size.
const PAGE_BYTES: usize = 1 << 20;
/// This is what a pipe holds.
const BUFFER_BYTES: usize = 1 << 16;

/// Receives the first row that a command prints, for the variables of the shell.
pub(crate) type FirstRow = Arc<Mutex<Option<Vec<(String, Cell)>>>>;

/// The form of output that the user has chosen.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Mode {
    /// `--write-out`, or no flag. Our own commands print their rows in the layout of that name.
    Etcdctl(Format),
    /// `--output`: every command prints rows.
    Rows(Layout),
}

impl Mode {
    /// Combines `--write-out` and `--output`. The latter has precedence.
    pub(crate) fn of_flags(format: Format, layout: Option<Layout>) -> Self {
        layout.map_or(Self::Etcdctl(format), Self::Rows)
    }
}

/// The settings of an [`Output`] besides its mode.
#[derive(Clone, Debug, Default)]
pub(crate) struct OutputOptions {
    /// Print byte strings and ids in hexadecimal, if the format supports it.
    pub hex: bool,
    pub decode: Option<Decode>,
    /// The output is a terminal, and no format was requested.
    pub is_for_person: bool,
    pub first_row: Option<FirstRow>,
}

/// Standard output in the requested form.
pub(crate) struct Output {
    mode: Mode,
    options: OutputOptions,
    writer: Mutex<RowWriter>,
}

impl Output {
    pub(crate) fn new(mode: Mode, options: OutputOptions) -> Self {
        Self {
            mode,
            options,
            writer: Mutex::default(),
        }
    }

    /// The format of etcdctl, or `None` with `--output`.
    pub(crate) fn format(&self) -> Option<Format> {
        match self.mode {
            Mode::Etcdctl(format) => Some(format),
            Mode::Rows(_) => None,
        }
    }

    /// Whether the output is a terminal, and no format was requested.
    pub(crate) fn is_for_person(&self) -> bool {
        self.options.is_for_person
    }

    /// Writes the reply and flushes.
    ///
    /// # Errors
    /// As [`Output::write`].
    pub(crate) fn print(&self, reply: Reply<'_>) -> Result<(), CliError> {
        let mut out = buffered_stdout();
        self.write(&mut out, reply)?;
        Ok(out.flush()?)
    }

    /// Writes the reply to `out`.
    ///
    /// # Errors
    /// Exit code 4 if the format cannot print the reply; errors of writing.
    pub(crate) fn write(&self, out: &mut dyn Write, reply: Reply<'_>) -> Result<(), CliError> {
        let prefers_table = self.is_for_person() && reply_rows::is_list(reply);
        if let Mode::Etcdctl(format) = self.mode
            && !prefers_table
        {
            self.remember(|| reply_rows::rows(reply).into_iter().next());
            // Raw bytes could control a terminal, so they are always decoded for people.
            let default_decode = self.is_for_person().then_some(Decode::Auto);
            let decode = self.options.decode.or(default_decode);
            let printer = printer(format, self.options.hex, decode);
            let escapes = match format {
                // Its printer escapes.
                Format::Json => false,
                Format::Table => io::stdout().is_terminal(),
                _ => self.is_for_person(),
            };
            if let (Format::Simple, Reply::Health(list)) = (format, reply) {
                note_unhealthy(list);
            }
            return escape_if(escapes, out, |out| Ok(printer.print(out, reply)?));
        }

        self.write_rows(out, &reply_rows::rows(reply))
    }

    /// Writes a complete list to `out`.
    pub(crate) fn write_rows(&self, out: &mut dyn Write, rows: &[Row<'_>]) -> Result<(), CliError> {
        self.write_page(out, rows)?;
        Ok(self.end_list(out)?)
    }

    /// Whether a format was requested, by `--output` or `--write-out`.
    pub(crate) fn has_layout(&self) -> bool {
        self.mode != Mode::Etcdctl(Format::Simple)
    }

    /// The layout of rows. The default is a table on a terminal, and plain text in a pipe.
    pub(crate) fn layout(&self) -> Layout {
        match self.mode {
            Mode::Rows(layout) => layout,
            Mode::Etcdctl(Format::Json) => Layout::Json,
            Mode::Etcdctl(Format::Table) => Layout::Table,
            Mode::Etcdctl(_) if io::stdout().is_terminal() => Layout::Table,
            Mode::Etcdctl(_) => Layout::Plain,
        }
    }

    /// Refuses the formats of etcdctl that cannot show rows.
    pub(crate) fn check_rows(&self) -> Result<(), CliError> {
        match self.format() {
            Some(Format::Fields) => Err(unsupported("fields")),
            Some(Format::Protobuf) => Err(unsupported("protobuf")),
            _ => Ok(()),
        }
    }

    /// How keys and values are shown in rows.
    pub(crate) fn decode(&self) -> Decode {
        match self.options.decode {
            Some(decode) => decode,
            None if self.options.hex => Decode::Hex,
            None => Decode::Auto,
        }
    }

    /// Prints a complete list.
    pub(crate) fn rows(&self, rows: &[Row<'_>]) -> Result<(), CliError> {
        let mut out = buffered_stdout();
        self.write_rows(&mut out, rows)?;
        Ok(out.flush()?)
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
        match self.mode {
            Mode::Etcdctl(_) => Ok(()),
            Mode::Rows(_) => self.rows(&[row]),
        }
    }

    /// Prints a line that etcdctl prints in all formats, or the row with `--output`.
    pub(crate) fn line_or_row(&self, text: &str, row: Row<'_>) -> Result<(), CliError> {
        match self.mode {
            Mode::Etcdctl(_) => line(text),
            Mode::Rows(_) => self.rows(&[row]),
        }
    }

    /// Prints a line that etcdctl prints in all formats. With `--output` it goes to standard error.
    pub(crate) fn remark(&self, text: &str) -> Result<(), CliError> {
        match self.mode {
            Mode::Etcdctl(_) => line(text)?,
            Mode::Rows(_) => note(text),
        }
        Ok(())
    }

    /// Passes a row to the shell, if it is the first one of the command.
    pub(crate) fn remember<'n>(&self, row: impl FnOnce() -> Option<Row<'n>>) {
        let Some(first_row) = &self.options.first_row else {
            return;
        };
        let mut first_row = first_row.lock();
        if first_row.is_none()
            && let Some(row) = row()
        {
            let cells = row.into_iter().map(|(name, cell)| (name.to_owned(), cell));
            *first_row = Some(cells.collect());
        }
    }

    /// Writes the next rows of a list.
    fn write_page(&self, out: &mut dyn Write, rows: &[Row<'_>]) -> Result<(), CliError> {
        self.check_rows()?;
        self.remember(|| rows.first().cloned());
        let layout = self.layout();
        // In these layouts, `import` could not tell a decoded value from a stored one.
        let is_flat = matches!(self.mode, Mode::Rows(Layout::Csv | Layout::Plain));
        let decode = match self.decode() {
            Decode::Auto if is_flat => Decode::Exact,
            decode => decode,
        };
        Ok(self.writer.lock().page(out, layout, decode, rows)?)
    }

    fn end_list(&self, out: &mut dyn Write) -> io::Result<()> {
        self.writer.lock().end(out, self.layout())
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
    pub(crate) fn push(&mut self, mut row: Row<'static>) -> Result<(), CliError> {
        for (_, cell) in &mut row {
            self.bytes += size_of::<Cell>();
            if let Cell::Key(bytes) | Cell::Value(bytes) = cell {
                self.bytes += bytes.len();
                // A slice of a response would keep the whole response in memory, so it is copied.
                *bytes = bytes.to_vec().into();
            }
        }
        self.rows.push(row);
        if self.bytes < PAGE_BYTES {
            return Ok(());
        }

        let page = std::mem::take(&mut self.rows);
        self.bytes = 0;
        let mut out = buffered_stdout();
        self.output.write_page(&mut out, &page)?;
        Ok(out.flush()?)
    }

    /// Prints the last rows.
    pub(crate) fn end(self) -> Result<(), CliError> {
        self.output.rows(&self.rows)
    }
}

impl From<PrintError> for CliError {
    fn from(error: PrintError) -> Self {
        match error {
            PrintError::Io(error) => error.into(),
            PrintError::Unsupported(_) => Self::new(Kind::Unsupported, error.to_string()),
        }
    }
}

/// The error of a format that cannot print a reply.
pub(crate) fn unsupported(format: &'static str) -> CliError {
    PrintError::Unsupported(format).into()
}

fn note_unhealthy(list: &[Health]) {
    for Health {
        endpoint, error, ..
    } in list
    {
        if let Some(error) = error {
            note(format_args!(
                "{endpoint} is unhealthy: failed to commit proposal: {error}"
            ));
        }
    }
}

fn buffered_stdout() -> impl Write {
    io::BufWriter::with_capacity(BUFFER_BYTES, io::stdout().lock())
}

/// Lets `write` write to `out`, and escapes the control characters of that on request.
fn escape_if(
    escapes: bool,
    out: &mut dyn Write,
    write: impl FnOnce(&mut dyn Write) -> Result<(), CliError>,
) -> Result<(), CliError> {
    if !escapes {
        return write(out);
    }
    let mut text = Vec::new();
    write(&mut text)?;
    Ok(out.write_all(escape_controls(&text).as_bytes())?)
}

/// Writes a line that is the same in every format, and flushes. It cannot control a terminal.
pub(crate) fn line(text: &str) -> Result<(), CliError> {
    if io::stdout().is_terminal() {
        return styled_line(&escape_controls(text));
    }
    styled_line(text)
}

/// Like [`line()`], for a text with colours whose other parts are escaped already.
pub(crate) fn styled_line(text: &str) -> Result<(), CliError> {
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
