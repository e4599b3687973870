//! Divides a backup into parts for the target.
//!
//! Up to its compact revision, a backup has only the newest version of each key. Keys that were
//! deleted before may have left no trace. So all of this becomes readable at once, after the target
//! has deleted the keys that it received earlier and that are not in the backup any more:
//!
//! ```text
//!  records up to the compact revision ─► kept records of before ─► compacted ─► records after it
//!              not readable yet           (if there are any)                       readable
//! ```

use bytes::Bytes;
use quorate_proto::migration::{Kept, Position, Record};

use super::target::Chunk;
use quorate_core::offline::backup::{BackupContents, BackupError};

/// Records that are compared in one step.
const KEPT_RECORDS_MAX: usize = 20_000;
/// Main revisions that are compared in one step. The target may have many records in them.
const KEPT_REVISIONS_MAX: i64 = 100_000;

/// A part of a backup.
#[derive(Debug)]
pub(crate) enum BackupPart {
    Records(Chunk),
    Kept(Kept),
    /// All records up to this compact revision have been sent.
    Compacted(i64),
}

/// Reads a backup for a target.
pub(crate) struct BackupReader<'a> {
    pub backup: &'a BackupContents,
    /// The position of the last record that the target has.
    pub received: Position,
    pub current: i64,
    /// The compact revision of an earlier backup that the target has begun to receive.
    pub gaps_until: i64,
    pub chunk_bytes: usize,
    /// Receives each part. It returns `false` to stop the reading.
    pub send: &'a dyn Fn(BackupPart) -> bool,
}

/// The receiver of the parts has ended the reading.
struct ReceiverGone;

type Read<T> = Result<Result<T, ReceiverGone>, BackupError>;

impl BackupReader<'_> {
    /// Sends all parts that the target lacks, and returns whether there are any. There are none if
    /// the backup is from a member that is behind.
    ///
    /// # Errors
    /// If the backup cannot be read or is damaged.
    pub(crate) fn run(&self) -> Result<bool, BackupError> {
        let compact = self.backup.compact_revision()?;
        if self.gaps_until > self.current.max(compact) {
            return Ok(false);
        }
        let mut after = self.received;
        if compact > self.current {
            if self.send_compacted(compact)?.is_err() {
                return Ok(true);
            }
            after = Position { main: compact, sub: u32::MAX };
        }
        let last = self.send_records(after, i64::MAX)?.unwrap_or(i64::MAX);
        Ok(last.max(compact) > self.current)
    }

    /// Sends everything up to the compact revision.
    fn send_compacted(&self, compact: i64) -> Read<()> {
        if self.send_records(self.received, compact)?.is_err() || self.send_kept(compact)?.is_err() {
            return Ok(Err(ReceiverGone));
        }
        Ok(self.give(BackupPart::Compacted(compact)))
    }

    fn give(&self, part: BackupPart) -> Result<(), ReceiverGone> {
        if (self.send)(part) { Ok(()) } else { Err(ReceiverGone) }
    }

    /// Sends the records after a position, up to revision `until`. Returns the last main revision. Without a limit, the
    /// records become readable.
    fn send_records(&self, after: Position, until: i64) -> Read<i64> {
        let is_readable = until == i64::MAX;
        let new = || Chunk { gaps_until: if is_readable { 0 } else { until }, ..Chunk::default() };
        let (mut chunk, mut bytes, mut last, mut given) = (new(), 0, 1, Ok(()));
        self.backup.records(|at, key, value| {
            if at.main > until {
                return false;
            }
            last = at.main;
            if (at.main, at.sub) <= (after.main, after.sub) {
                return true;
            }
            if bytes >= self.chunk_bytes {
                // Revision `at` may have begun in this chunk.
                chunk.complete = if is_readable { at.main - 1 } else { 0 };
                given = self.give(BackupPart::Records(std::mem::replace(&mut chunk, new())));
                bytes = 0;
            }
            bytes += key.len() + value.len();
            chunk.records.push(Record { revision: Bytes::copy_from_slice(key), value: Bytes::copy_from_slice(value) });
            given.is_ok()
        })?;
        chunk.complete = if is_readable { last } else { 0 };
        Ok(given.and_then(|()| self.give(BackupPart::Records(chunk))).map(|()| last))
    }

    /// Sends the revisions of the records that are both in the target and in the backup. The target
    /// deletes its other records.
    fn send_kept(&self, compact: i64) -> Read<()> {
        // No cluster has a record of revision 1.
        let end = self.received.main.min(compact - 1);
        let rest_from = |from| Kept { from, at: compact, ..Kept::default() };
        let (mut next, mut given) = (rest_from(1), Ok(()));
        let close = |next: &mut Kept, to: i64| self.give(BackupPart::Kept(Kept { to, ..std::mem::replace(next, rest_from(to)) }));
        self.backup.records(|at, _, _| {
            if at.main > end {
                return false;
            }
            if next.mains.len() >= KEPT_RECORDS_MAX && next.mains.last() != Some(&at.main) {
                given = close(&mut next, at.main - 1);
            }
            while given.is_ok() && at.main - next.from > KEPT_REVISIONS_MAX {
                let to = next.from + KEPT_REVISIONS_MAX;
                given = close(&mut next, to);
            }
            next.mains.push(at.main);
            next.subs.push(at.sub);
            given.is_ok()
        })?;
        while given.is_ok() && next.from < end {
            let to = end.min(next.from + KEPT_REVISIONS_MAX);
            given = close(&mut next, to);
        }
        Ok(given)
    }
}
