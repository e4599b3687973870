//! Keeps the lines of an import in a file, if their source cannot be read twice.

use std::{
    fs::File,
    io::{self, BufRead, BufReader, BufWriter, Read, Seek, Write},
};

use prost::Message;

use quorate_values::key_files::Line;

/// Takes lines. Each is stored after its length.
pub struct Spool(BufWriter<File>);

/// Returns the lines of a [`Spool`] in their order.
pub struct Spooled(BufReader<File>);

impl Spool {
    /// Uses an empty file.
    pub fn new(file: File) -> Self {
        Self(BufWriter::new(file))
    }

    /// Appends a line.
    ///
    /// # Errors
    /// If the file cannot be written.
    pub fn push(&mut self, line: &Line) -> io::Result<()> {
        let encoded = line.encode_to_vec();
        self.0.write_all(&encoded.len().to_le_bytes())?;
        self.0.write_all(&encoded)
    }

    /// Begins to read the lines.
    ///
    /// # Errors
    /// If the rest of the file cannot be written.
    pub fn into_lines(self) -> io::Result<Spooled> {
        let mut file = self.0.into_inner()?;
        file.rewind()?;
        Ok(Spooled(BufReader::new(file)))
    }
}

impl Spooled {
    /// Returns the next line, or `None` at the end.
    ///
    /// # Errors
    /// If the file cannot be read.
    pub fn read(&mut self) -> io::Result<Option<Line>> {
        if self.0.fill_buf()?.is_empty() {
            return Ok(None);
        }
        let mut length = [0; size_of::<usize>()];
        self.0.read_exact(&mut length)?;
        let mut encoded = vec![0; usize::from_le_bytes(length)];
        self.0.read_exact(&mut encoded)?;
        Ok(Some(Line::decode(&encoded[..])?))
    }
}
