//! A snapshot that is being sent, independent of the network: it is cut into chunks and can resume.
//!
//! The snapshot stays open across broken connections. There is a resume point for each chunk that
//! the receiver has not confirmed yet. So the next attempt can continue after any of them, and the
//! trailer still counts everything from the start. The number of resume points is limited by the
//! number of chunks in flight.

use std::collections::VecDeque;

use quorate_proto::peer::{self as wire, snapshot_chunk::Part};

use super::{
    rows::{Block, Tally},
    traits::{OpenSnapshot, RowPosition, SnapshotReader},
};

/// A snapshot that is being sent. Its methods may block.
pub struct SnapshotSender {
    header: wire::SnapshotHeader,
    /// `None` when the receiver has confirmed all chunks.
    reader: Option<Box<dyn SnapshotReader>>,
    /// Whether the last part was the trailer.
    is_all_read: bool,
    /// Size at which a chunk takes no further row.
    chunk_bytes: usize,
    tally: Tally,
    /// The positions at which an attempt can continue; never empty. The first is after the last
    /// chunk that the receiver has confirmed, or at the start.
    resume_points: VecDeque<ResumePoint>,
}

/// The totals up to the end of a chunk, and its last row. There is no row at the start.
struct ResumePoint {
    tally: Tally,
    last_row: Option<RowPosition>,
}

impl SnapshotSender {
    /// Begins to send a snapshot. Each transfer needs its own `nonce`. A chunk takes no further row
    /// when it has reached `chunk_bytes`.
    pub fn new(
        OpenSnapshot { header, reader }: OpenSnapshot,
        nonce: u64,
        chunk_bytes: usize,
    ) -> Self {
        let header = wire::SnapshotHeader {
            message: Some(header),
            nonce,
        };
        let resume_points = VecDeque::from([ResumePoint {
            tally: Tally::default(),
            last_row: None,
        }]);
        Self {
            header,
            reader: Some(reader),
            is_all_read: false,
            chunk_bytes,
            tally: Tally::default(),
            resume_points,
        }
    }

    /// The header that starts each attempt.
    pub fn header(&self) -> &wire::SnapshotHeader {
        &self.header
    }

    /// Continues after the chunks that the receiver has stored.
    ///
    /// # Errors
    /// When `stored` matches no resume point. Then the receiver has lost chunks that it had
    /// confirmed, or has chunks of another snapshot.
    pub fn resume_at(&mut self, stored: wire::SnapshotTally) -> Result<(), String> {
        let at = self
            .resume_points
            .iter()
            .position(|point| point.tally == stored.into());
        let at = at.ok_or_else(|| {
            format!(
                "the peer has lost a part of the snapshot and continues at chunk {}; \
                 a new snapshot follows",
                stored.chunks
            )
        })?;
        self.resume_points.truncate(at + 1);
        let ResumePoint { tally, last_row } = &self.resume_points[at];
        self.tally = *tally;
        self.is_all_read = false;
        match &mut self.reader {
            Some(reader) => reader.continue_after(last_row.as_ref()),
            None => Ok(()),
        }
    }

    /// Records that the receiver has this many chunks. It will not ask for them again.
    ///
    /// After the last one, the snapshot is closed. The receiver may need minutes to check it, and an
    /// open one makes the state file grow.
    pub fn confirm(&mut self, chunks: u64) {
        while self
            .resume_points
            .get(1)
            .is_some_and(|point| point.tally.chunks() <= chunks)
        {
            self.resume_points.pop_front();
        }
        if self.is_all_read && self.resume_points.len() == 1 {
            self.reader = None;
        }
    }

    /// Returns the next chunk, or the trailer after the last one.
    ///
    /// # Errors
    /// When the snapshot cannot be read.
    pub fn next_part(&mut self) -> Result<Part, String> {
        let mut block = Block::new(self.chunk_bytes);
        let table = match &mut self.reader {
            Some(reader) => reader.read(&mut block)?,
            None => None,
        };
        let Some(table) = table else {
            self.is_all_read = true;
            return Ok(Part::Trailer(self.tally.into()));
        };
        let last = block
            .last_key()
            .ok_or_else(|| format!("table {table:?} gave no rows"))?;
        let last_row = RowPosition {
            table: table.clone(),
            key: last.to_vec(),
        };
        let rows = block.rows();
        let chunk = block.seal(table);
        self.tally.add(rows, chunk.crc32c);
        self.resume_points.push_back(ResumePoint {
            tally: self.tally,
            last_row: Some(last_row),
        });
        Ok(Part::Rows(chunk))
    }
}
