//! The bytes of the input on their way to a parser: limits the size of a record, and finds marks.

use std::{
    cell::Cell,
    io::{self, BufReader, Read},
};

use super::marks::Marks;

/// The input of each parser.
pub(super) type Input<'a> = BufReader<Source<'a>>;

/// What the [`Source`] has seen. It is shared, because a parser owns the source.
pub(super) struct Progress {
    record_bytes_max: u64,
    /// The bytes since the last record, to within the size of the buffer.
    record_bytes: Cell<u64>,
    marks: Cell<Marks>,
}

impl Progress {
    pub(super) fn new(record_bytes_max: u64) -> Self {
        Self {
            record_bytes_max,
            record_bytes: Cell::default(),
            marks: Cell::default(),
        }
    }

    pub(super) fn end_record(&self) {
        self.record_bytes.set(0);
    }

    pub(super) fn is_cut(&self) -> bool {
        self.marks.get().is_cut()
    }
}

pub(super) struct Source<'a> {
    input: &'a mut dyn Read,
    progress: &'a Progress,
}

impl<'a> Source<'a> {
    pub(super) fn new(input: &'a mut dyn Read, progress: &'a Progress) -> Self {
        Self { input, progress }
    }

    /// Returns the input, for a parser that needs all of it at once.
    pub(super) fn without_limit(self) -> &'a mut dyn Read {
        self.input
    }
}

impl Read for Source<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let Progress {
            record_bytes_max,
            record_bytes,
            marks,
        } = self.progress;
        if record_bytes.get() > *record_bytes_max {
            return Err(io::Error::other(format!(
                "a record is longer than {record_bytes_max} bytes, or has no closing quote; see \
                 --max-request-bytes"
            )));
        }
        let length = self.input.read(buffer)?;
        record_bytes.update(|bytes| bytes + length as u64);
        marks.update(|mut marks| {
            marks.scan(&buffer[..length]);
            marks
        });
        Ok(length)
    }
}
