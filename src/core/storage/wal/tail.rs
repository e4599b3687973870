//! Checks the end of the log: distinguishes an incomplete last record from damaged durable data.
//!
//! A crash can leave the last record incomplete. It was never acknowledged, so the engine may drop
//! it. But the engine also drops everything behind a damaged record in the middle of the last file,
//! and this would lose acknowledged entries. Two facts reveal such damage:
//!
//! - Each record is synced before the next one is written. If a valid record follows a damaged one,
//!   the damaged one was durable.
//! - Everything before the durable mark (`durable`) was durable.
//!
//! In both cases the member must not start.
//!
//! This is the part of the engine's file format that the check needs. The engine writes version 2.
//! If the header of a file is incomplete, it continues that file in version 1, which has no
//! alignment field and no file number in its checksums.
//!
//! ```text
//! file:    magic 53 | version 8 | alignment 8 | record ..          then zeros, preallocated
//! record:  length << 8 | compression 8 | footer offset 8 | entries | crc32 of entries 4 |
//!          footer | crc32 of footer ^ file number 4
//!          (the two header words are big-endian, checksums little-endian;
//!          without entries there is no checksum of them)
//! ```

use std::{
    ffi::OsStr,
    fs::{self, File},
    io::{self, Read, Seek, SeekFrom},
    os::unix::fs::FileExt,
    path::{Path, PathBuf},
};

use super::durable::Mark;

const MAGIC: &[u8] = b"RAFT-LOG-FILE-HEADER-9986AB3E47F320B394C8E84916EB0ED5";
const VERSION_BYTES: usize = 8;
const ALIGNMENT_BYTES: usize = 8;
const RECORD_HEAD_BYTES: usize = 16;
const CHECKSUM_BYTES: usize = 4;
const SUFFIX: &str = ".raftlog";
/// The engine copies live records to these files before it removes old ones.
const REWRITE_SUFFIX: &str = ".rewrite";

/// The state of the end of a log.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum End {
    /// The last record is valid. Preallocated zeros may follow.
    Whole,
    /// The last record is incomplete and was never acknowledged. The text says where.
    Unfinished(String),
    /// Durable data is missing or damaged. The text says what.
    Damaged(String),
}

/// Checks the newest file of a log. All data before `mark` must be valid.
pub(super) fn check(directory: &Path, mark: Mark) -> io::Result<End> {
    let newest = newest_file(directory, SUFFIX)?;
    let number = newest.as_ref().map_or(0, |(number, _)| *number);
    if number < mark.file {
        return Ok(End::Damaged(format!(
            "file {} is missing",
            directory.join(file_name(mark.file)).display()
        )));
    }
    let Some((number, path)) = newest else {
        return Ok(End::Whole);
    };
    let bytes = fs::read(&path)?;
    let durable = if mark.file == number {
        usize::try_from(mark.bytes).unwrap_or(usize::MAX)
    } else {
        0
    };
    Ok(match end_of(&bytes, number, durable) {
        End::Whole => End::Whole,
        End::Unfinished(detail) => End::Unfinished(format!("{} {detail}", path.display())),
        End::Damaged(detail) => End::Damaged(format!("{} {detail}", path.display())),
    })
}

/// Writes again what is not known to be durable at the end of a log, and syncs it.
///
/// After a failed sync, Linux keeps the data in its cache but never writes it. A restart without a
/// reboot would read that data, and append acknowledged entries behind a hole.
pub(super) fn make_durable(directory: &Path, mark: Mark) -> io::Result<()> {
    if let Some((number, path)) = newest_file(directory, SUFFIX)? {
        write_again(&path, if mark.file == number { mark.bytes } else { 0 })?;
    }
    if let Some((_, path)) = newest_file(directory, REWRITE_SUFFIX)? {
        write_again(&path, 0)?;
    }
    Ok(())
}

fn write_again(path: &Path, from: u64) -> io::Result<()> {
    let mut file = File::options().read(true).write(true).open(path)?;
    let mut bytes = Vec::new();
    file.seek(SeekFrom::Start(from))?;
    file.read_to_end(&mut bytes)?;
    // Zeros at the end are preallocated space, or equal to it.
    let Some(last) = bytes.iter().rposition(|&byte| byte != 0) else {
        return Ok(());
    };
    file.write_all_at(&bytes[..=last], from)?;
    file.sync_data()
}

fn file_name(number: u64) -> String {
    format!("{number:016}{SUFFIX}")
}

/// Returns the number in the name of a `.raftlog` file.
pub(super) fn file_number(name: &OsStr) -> Option<u64> {
    number_before(SUFFIX, name)
}

fn number_before(suffix: &str, name: &OsStr) -> Option<u64> {
    name.to_str()?.strip_suffix(suffix)?.parse().ok()
}

fn newest_file(directory: &Path, suffix: &str) -> io::Result<Option<(u64, PathBuf)>> {
    let listing = match fs::read_dir(directory) {
        Ok(listing) => listing,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        Err(error) => return Err(error),
    };
    let mut newest = None;
    for entry in listing {
        let entry = entry?;
        if let Some(number) = number_before(suffix, &entry.file_name()) {
            newest = newest.max(Some((number, entry.path())));
        }
    }
    Ok(newest)
}

/// Returns where the records begin, and the value that their checksums are combined with. `None` if
/// the header is damaged.
fn layout(bytes: &[u8], number: u64) -> Option<(usize, u32)> {
    let version: &[u8; VERSION_BYTES] = bytes.strip_prefix(MAGIC)?.first_chunk()?;
    match u64::from_be_bytes(*version) {
        1 => Some((MAGIC.len() + VERSION_BYTES, 0)),
        2 => Some((MAGIC.len() + VERSION_BYTES + ALIGNMENT_BYTES, number as u32)),
        _ => None,
    }
}

/// Judges the end of the log file with this number, whose first `durable` bytes must be valid.
fn end_of(bytes: &[u8], number: u64, durable: usize) -> End {
    let layout = layout(bytes, number);
    let (mut at, signature) =
        layout.unwrap_or((MAGIC.len() + VERSION_BYTES + ALIGNMENT_BYTES, number as u32));
    while layout.is_some()
        && let Some(length) = record_at(bytes, at, signature)
    {
        at += length;
    }
    let broken = at;
    if broken < durable || bytes.len() < durable {
        return End::Damaged(format!(
            "has a broken record at byte {broken}, though it was durable up to byte {durable}"
        ));
    }
    if bytes.len() <= broken || bytes[broken..].iter().all(|&byte| byte == 0) {
        return End::Whole;
    }
    let follows = (at + 1..bytes.len().saturating_sub(RECORD_HEAD_BYTES))
        .find(|&next| record_at(bytes, next, signature).is_some());
    match follows {
        Some(next) => End::Damaged(format!(
            "has a broken record at byte {broken} followed by a valid record at byte {next}"
        )),
        None => End::Unfinished(format!("ends with an unfinished record at byte {broken}")),
    }
}

/// Returns the length of the record at `at`, if it is complete and valid.
fn record_at(bytes: &[u8], at: usize, signature: u32) -> Option<usize> {
    let rest = bytes.get(at..)?;
    let head: &[u8; RECORD_HEAD_BYTES] = rest.first_chunk()?;
    let (words, _) = head.as_chunks::<8>();
    let first = u64::from_be_bytes(words[0]);
    // The engine never compresses. No checksum covers the compression byte, so it is checked here.
    if first & 0xff != 0 {
        return None;
    }
    let length = usize::try_from(first >> 8).ok()?;
    let footer = usize::try_from(u64::from_be_bytes(words[1])).ok()?;
    // These bytes may be no record header at all, so the numbers can have any value.
    if footer < RECORD_HEAD_BYTES
        || length > rest.len()
        || length.checked_sub(footer)? <= CHECKSUM_BYTES
    {
        return None;
    }
    let entries = &rest[RECORD_HEAD_BYTES..footer];
    let footer = &rest[footer..length];
    let whole =
        (entries.is_empty() || checksum_fits(entries, 0)) && checksum_fits(footer, signature);
    whole.then_some(length)
}

fn checksum_fits(bytes: &[u8], signature: u32) -> bool {
    let Some((content, checksum)) = bytes.split_last_chunk::<CHECKSUM_BYTES>() else {
        return false;
    };
    !content.is_empty() && crc32fast::hash(content) == u32::from_le_bytes(*checksum) ^ signature
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Regression test: an incomplete record can contain a run of `ff` bytes, for example from a
    /// client's -1. The search for a valid record reads them as lengths.
    #[test]
    fn impossible_lengths_are_not_a_record() {
        let mut bytes = [MAGIC, &[0; 16], &[1; 40], &[0xff; 20]].concat();
        bytes.resize(bytes.len() + 4096, 0);
        assert_eq!(
            end_of(&bytes, 1, 0),
            End::Unfinished("ends with an unfinished record at byte 69".into())
        );
        let head = [
            0, 0, 0, 0, 0, 1, 0, 0, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff,
        ];
        assert_eq!(
            record_at(&[head.as_slice(), &[0; 512]].concat(), 0, 1),
            None
        );
    }

    /// Returns a file as the engine writes it, with records of these lengths.
    fn log_file(number: u64, lengths: &[usize]) -> Vec<u8> {
        let mut file = [MAGIC, &2u64.to_be_bytes(), &[0; ALIGNMENT_BYTES]].concat();
        for length in lengths {
            let summed = |content: Vec<u8>, signature: u32| {
                let sum = crc32fast::hash(&content) ^ signature;
                [content, sum.to_le_bytes().to_vec()].concat()
            };
            let entries = summed(vec![7; *length], 0);
            let footer = summed(vec![9; 5], number as u32);
            let at = (RECORD_HEAD_BYTES + entries.len()) as u64;
            let whole = at + footer.len() as u64;
            file.extend(
                [
                    &(whole << 8).to_be_bytes()[..],
                    &at.to_be_bytes(),
                    &entries,
                    &footer,
                ]
                .concat(),
            );
        }
        file
    }

    #[test]
    fn mangled_log_file_is_never_mistaken_for_a_torn_end() {
        let good = log_file(5, &[40, 1, 300]);
        let first = log_file(5, &[40]).len();
        assert_eq!(end_of(&good, 5, good.len()), End::Whole);
        // What a killed member leaves: zeros behind the last record, or an incomplete record.
        assert_eq!(
            end_of(&[&good[..], &[0; 4096]].concat(), 5, good.len()),
            End::Whole
        );
        assert!(matches!(
            end_of(&good[..good.len() - 9], 5, first),
            End::Unfinished(_)
        ));
        let mut broken = good.clone();
        broken[first - 1] ^= 1;
        assert!(
            matches!(end_of(&broken, 5, 0), End::Damaged(text) if text.contains("followed by a valid record"))
        );
        quorate_testing::mangle::never_panics_with_cases(
            500,
            &[good.clone(), log_file(5, &[2])],
            |bytes| {
                let found = end_of(bytes, 5, good.len());
                // The bytes between the version and the first record are not used.
                let head = MAGIC.len() + VERSION_BYTES;
                let records = MAGIC.len() + VERSION_BYTES + ALIGNMENT_BYTES;
                let is_whole = bytes.starts_with(&good[..head])
                    && bytes
                        .get(records..)
                        .is_some_and(|bytes| bytes.starts_with(&good[records..]));
                assert!(
                    is_whole || matches!(found, End::Damaged(_)),
                    "lost durable bytes are not reported"
                );
                drop(end_of(bytes, 5, 0));
            },
        );
    }
}
