//! The durable mark: a small file that records how far the log was synced.
//!
//! The log alone does not show whether its end was durable. A last record that was damaged later
//! looks like one that a crash left incomplete. A missing newest file leaves no trace at all. So
//! after each sync, this file gets the number of the log file and the end of its durable data. When
//! the log is opened, it must reach at least that far.
//!
//! The mark itself is synced only when the log is closed. It survives a killed process. After a
//! power failure it may be some seconds old; damage to data that is newer than the mark then counts
//! as an incomplete record.
//!
//! ```text
//! at 0 and at 512, alternating:   count 8 | file number 8 | durable bytes 8 | crc32 of these 4
//! (all little-endian)
//! ```

use std::{
    fs::File,
    io::{self, Result},
    os::unix::fs::FileExt,
    path::Path,
};

use crate::data_dir::paths::DURABLE_MARK;

const SLOT_PLACES: [u64; 2] = [0, 512];
const WORDS_BYTES: usize = 24;
const SLOT_BYTES: usize = WORDS_BYTES + 4;

/// A position in the log. All data before it must be present.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Mark {
    pub file: u64,
    pub bytes: u64,
}

/// Reads the mark of the log in `directory`. Returns the start of the log if there is none.
pub(super) fn read(directory: &Path) -> Result<Mark> {
    match File::open(directory.join(DURABLE_MARK)) {
        Ok(file) => Ok(slots(&file)?.1),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Mark::default()),
        Err(error) => Err(error),
    }
}

/// Returns the newest valid count and mark in a file.
fn slots(file: &File) -> Result<(u64, Mark)> {
    let mut newest = (0, Mark::default());
    for place in SLOT_PLACES {
        let mut slot = [0; SLOT_BYTES];
        match file.read_exact_at(&mut slot, place) {
            Ok(()) => newest = newest.max(decode(&slot).unwrap_or_default()),
            Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => {}
            Err(error) => return Err(error),
        }
    }
    Ok(newest)
}

fn decode(slot: &[u8; SLOT_BYTES]) -> Option<(u64, Mark)> {
    let (content, sum) = slot.split_last_chunk::<4>()?;
    let (words, _) = content.as_chunks::<8>();
    let [count, file, bytes] = *words else {
        return None;
    };
    if crc32fast::hash(content).to_le_bytes() != *sum {
        return None;
    }
    let mark = Mark {
        file: u64::from_le_bytes(file),
        bytes: u64::from_le_bytes(bytes),
    };
    Some((u64::from_le_bytes(count), mark))
}

/// Writes the durable mark.
pub(super) struct Marker {
    file: File,
    count: u64,
    mark: Mark,
}

impl Marker {
    /// Opens the mark of the log in `directory`, or creates one.
    pub(crate) fn open(directory: &Path) -> Result<Self> {
        let file = File::options()
            .create(true)
            .truncate(false)
            .read(true)
            .write(true)
            .open(directory.join(DURABLE_MARK))?;
        let (count, mark) = slots(&file)?;
        Ok(Self { file, count, mark })
    }

    /// How far the log is durable.
    pub(crate) fn mark(&self) -> Mark {
        self.mark
    }

    /// Records that the log is durable up to `to`. The mark never moves back.
    pub(crate) fn advance(&mut self, to: Mark) -> Result<()> {
        if to <= self.mark {
            return Ok(());
        }
        self.mark = to;
        self.count += 1;
        let words = [self.count, to.file, to.bytes].map(u64::to_le_bytes);
        let mut slot = [0; SLOT_BYTES];
        slot[..WORDS_BYTES].copy_from_slice(words.as_flattened());
        let sum = crc32fast::hash(&slot[..WORDS_BYTES]).to_le_bytes();
        slot[WORDS_BYTES..].copy_from_slice(&sum);
        self.file
            .write_all_at(&slot, SLOT_PLACES[(self.count % 2) as usize])
    }

    /// Syncs the mark itself.
    pub(crate) fn sync(&self) -> Result<()> {
        self.file.sync_data()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn newest_valid_mark_is_used() {
        let dir = tempfile::tempdir().unwrap();
        assert_eq!(read(dir.path()).unwrap(), Mark::default());
        let mark = |bytes| Mark { file: 3, bytes };
        let mut marker = Marker::open(dir.path()).unwrap();
        (1..=4).for_each(|bytes| marker.advance(mark(bytes)).unwrap());
        marker.advance(mark(2)).unwrap();
        assert_eq!(read(dir.path()).unwrap(), mark(4));
        drop(marker);
        let mut marker = Marker::open(dir.path()).unwrap();
        marker.advance(Mark { file: 4, bytes: 1 }).unwrap();
        assert_eq!(read(dir.path()).unwrap(), Mark { file: 4, bytes: 1 });
        let path = dir.path().join(DURABLE_MARK);
        let mut bytes = std::fs::read(&path).unwrap();
        // The fifth mark is in the second slot.
        bytes[SLOT_PLACES[1] as usize + 16] ^= 1;
        std::fs::write(&path, &bytes).unwrap();
        assert_eq!(read(dir.path()).unwrap(), mark(4));
    }

    #[test]
    fn mangled_mark_is_ignored() {
        let dir = tempfile::tempdir().unwrap();
        let mut marker = Marker::open(dir.path()).unwrap();
        (1..=2).for_each(|bytes| marker.advance(Mark { file: 3, bytes }).unwrap());
        let path = dir.path().join(DURABLE_MARK);
        let good = std::fs::read(&path).unwrap();
        quorate_testing::mangle::never_panics_with_cases(500, &[good], |bytes| {
            std::fs::write(&path, bytes).unwrap();
            let mark = read(dir.path()).unwrap();
            assert!(
                mark == Mark::default() || (mark.file == 3 && mark.bytes <= 2),
                "{mark:?}"
            );
        });
    }
}
