//! Reads files of keys for `import`. The beginning of a file shows its format, and its name does not
//! matter.
//!
//! ```text
//! input ─► source ─┬─ json     exports, `get -o json`, etcdctl, Consul ─┐
//!                  ├─ yaml     `get -o yaml`                            ├─► record ─► Line
//!                  └─ columns  CSV, `get -o plain`                     ─┘
//! ```
//!
//! Nothing is guessed. A field that an import would drop is refused, and so is text that could
//! mean two things. [`marks`] tells a whole export from a cut one.

mod columns;
mod error;
mod json;
mod line;
pub mod marks;
mod record;
mod rows;
mod source;
#[cfg(test)]
mod tests;
mod yaml;

use std::io::{BufReader, Read};

pub use error::ReadError;
use record::Records;
use source::{Progress, Source};

pub use line::Line;

/// The format must show within this many bytes, or within the limit of a record if that is higher.
const HEAD_BYTES: u64 = 64 * 1024;

/// Passes each key and directory of UTF-8 text to `sink`, until that returns `false`.
///
/// # Errors
/// The input cannot be read, is malformed or cut, or has a record of more than `record_bytes_max`.
/// The lines before the error have been passed on.
pub fn read(
    mut input: impl Read,
    record_bytes_max: u64,
    sink: &mut dyn FnMut(Line) -> bool,
) -> Result<(), ReadError> {
    let mut head = Vec::new();
    let head_bytes = record_bytes_max.max(HEAD_BYTES);
    (&mut input).take(head_bytes).read_to_end(&mut head)?;
    let format = Format::of(&head)?;

    let progress = Progress::new(record_bytes_max);
    let mut input = head.chain(input);
    let source = BufReader::new(Source::new(&mut input, &progress));
    let mut records = Records::new(&progress, sink);
    match format {
        Format::Json => json::read(source, &mut records),
        Format::Yaml => yaml::read(source, &mut records),
        Format::Plain => columns::read_plain(source, &mut records),
        Format::Csv(titles) => columns::read_csv(source, titles, &mut records),
    }
}

enum Format {
    Json,
    Yaml,
    Plain,
    Csv(columns::Titles),
}

impl Format {
    fn of(head: &[u8]) -> Result<Self, ReadError> {
        match head.trim_ascii_start().first() {
            Some(b'{' | b'[') => return Ok(Self::Json),
            // An export without keys.
            None if head.starts_with(marks::END.as_bytes()) => return Ok(Self::Json),
            None => return Err(ReadError::Empty),
            Some(_) => {}
        }
        let head = String::from_utf8_lossy(head);
        if yaml::begins_list(&head) {
            Ok(Self::Yaml)
        } else if columns::begins_plain(&head) {
            Ok(Self::Plain)
        } else if let Some(titles) = columns::Titles::find(&head) {
            Ok(Self::Csv(titles))
        } else if head.split_whitespace().take(2).eq(["KEY", "VALUE"]) {
            Err(ReadError::Table)
        } else {
            Err(ReadError::UnknownFormat)
        }
    }
}
