//! Reads records in columns: CSV with titles, and the output of `get -o plain`, which has none.

use super::{
    error::ReadError,
    record::{Dialect, Fields, Records},
    rows::{Cell, Rows},
    source::Input,
};
use crate::{csv, lossless::lossless, plain};

const SEPARATORS: [char; 3] = [',', ';', '\t'];
const PLAIN_COLUMNS: [&str; 6] = [
    "key",
    "value",
    "version",
    "create_revision",
    "mod_revision",
    "lease",
];

/// Where the titles of the columns are.
#[derive(Clone, Copy)]
pub(super) struct Titles {
    lines_above: usize,
    separator: char,
}

impl Titles {
    /// Finds the first line with the titles `key` and `value`, or else the first with `key`.
    pub(super) fn find(text: &str) -> Option<Self> {
        let text = text.replace("\r\n", "\n");
        let with = |wanted: &[&str]| {
            let mut lines = text.split(['\r', '\n']).enumerate();
            lines.find_map(|(lines_above, line)| {
                let separator = SEPARATORS.into_iter().find(|separator| {
                    wanted.iter().all(|name| has_title(line, *separator, name))
                })?;
                Some(Self {
                    lines_above,
                    separator,
                })
            })
        };
        with(&["key", "value"]).or_else(|| with(&["key"]))
    }
}

fn has_title(line: &str, separator: char, name: &str) -> bool {
    let mut titles = line.split(separator);
    titles.any(|title| {
        title
            .trim()
            .trim_matches('"')
            .trim()
            .eq_ignore_ascii_case(name)
    })
}

pub(super) fn read_csv(
    input: Input<'_>,
    Titles {
        lines_above,
        separator,
    }: Titles,
    records: &mut Records<'_>,
) -> Result<(), ReadError> {
    let mut rows = Rows::new(input);
    while rows.line_number < lines_above {
        let row = rows.row(separator)?;
        if !row.is_some_and(|row| is_heading(&row)) {
            return Err(rows.invalid(format!(
                "this looks like data, but the titles are in line {}; remove it, or move them up",
                lines_above + 1
            )));
        }
    }
    let titles = rows.row(separator)?.unwrap_or_default();
    // With a space after each separator, the spaces around the cells are no data.
    let is_padded = titles.iter().any(|title| title.text.starts_with(' '));
    let titles: Vec<_> = titles
        .iter()
        .map(|it| it.text.trim().to_lowercase())
        .collect();
    loop {
        let at_line = ReadError::at(rows.line_number + 1);
        let Some(row) = rows.row(separator)? else {
            return Ok(());
        };
        if row.iter().all(Cell::is_blank) {
            records.progress.end_record();
            continue;
        }
        let fields = csv_fields(&titles, &row, is_padded).map_err(&at_line)?;
        records.add(fields, Dialect::Quorate).map_err(&at_line)?;
    }
}

/// Whether a row above the titles is empty or has one text, which does not look like a key.
fn is_heading(row: &[Cell]) -> bool {
    let mut filled = row.iter().filter(|cell| !cell.is_blank());
    filled.next().is_none_or(|cell| !cell.text.starts_with('/')) && filled.next().is_none()
}

fn csv_fields(titles: &[String], row: &[Cell], is_padded: bool) -> Result<Fields, String> {
    if titles.iter().skip(row.len()).any(|title| !title.is_empty()) {
        return Err("the row has fewer cells than the titles".into());
    }
    let mut pairs = titles.iter().zip(row);
    // `cat` leaves the byte order mark of the second file.
    let is_title = |(title, cell): (&String, &Cell)| {
        let text = cell.text.trim_start_matches('\u{feff}').trim();
        text.trim_matches('"').eq_ignore_ascii_case(title)
    };
    if pairs.all(is_title) {
        return Err("the row repeats the titles; remove it".into());
    }
    let mut fields = Fields::default();
    for (index, cell) in row.iter().enumerate() {
        let title = titles.get(index).map_or("", String::as_str);
        let trimmed = cell.text.trim();
        let text = match title {
            "key" | "value" if cell.has_quotes => cell.text.as_str(),
            "key" | "value" if is_padded || trimmed == cell.text => trimmed,
            "key" | "value" => {
                return Err(format!(
                    "the {title} has a space at an end; remove it, or put the cell in quotes"
                ));
            }
            _ if trimmed.is_empty() => continue,
            "" => {
                return Err(format!(
                    "column {} has no title; a cell that contains the separator needs quotes",
                    index + 1
                ));
            }
            _ => trimmed,
        };
        fields.add(title, lossless(&csv::cell_bytes(text)))?;
    }
    Ok(fields)
}

/// Whether the first line is a row of `get -o plain`.
pub(super) fn begins_plain(text: &str) -> bool {
    let first = text
        .trim_start_matches(['\r', '\n'])
        .split(['\r', '\n'])
        .next();
    let cells: Vec<_> = first.unwrap_or_default().split('\t').collect();
    cells.len() == PLAIN_COLUMNS.len() && cells[2..5].iter().all(|it| it.parse::<u64>().is_ok())
}

pub(super) fn read_plain(input: Input<'_>, records: &mut Records<'_>) -> Result<(), ReadError> {
    let mut rows = Rows::new(input);
    while let Some(line) = rows.line()? {
        if line.trim().is_empty() {
            continue;
        }
        let added = plain_fields(&line).and_then(|fields| records.add(fields, Dialect::Quorate));
        added.map_err(ReadError::at(rows.line_number))?;
    }
    Ok(())
}

fn plain_fields(line: &str) -> Result<Fields, String> {
    if line.split('\t').count() != PLAIN_COLUMNS.len() {
        return Err("the row lacks the six fields of `get -o plain`".into());
    }
    let mut fields = Fields::default();
    for (name, text) in PLAIN_COLUMNS.into_iter().zip(line.split('\t')) {
        let bytes = plain::field_bytes(text).ok_or("a field in quotes has an invalid escape")?;
        if name != "lease" || !bytes.is_empty() {
            fields.add(name, lossless(&bytes))?;
        }
    }
    Ok(fields)
}
