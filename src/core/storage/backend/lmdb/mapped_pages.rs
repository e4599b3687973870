//! Takes the pages of a growing file out of the resident memory. They stay in the kernel's cache.
//!
//! A commit reads the last pages of the commit before it, and Linux then maps all pages around
//! them. So much of what a member has ever written would count as its memory, although no request
//! reads it.

use std::{fs, ops::Range, ptr};

use heed::{Env, WithoutTls, types::Bytes as Raw};
use rustix::mm::{Advice, madvise};

/// The pages are released when the file has grown by this part, and at least by these bytes.
/// Readers must then map their pages again, which costs little compared with those writes.
const GROWTH_PART: u64 = 32;
const GROWTH_BYTES_MIN: u64 = 2 << 20;

/// The size of a file when its pages were last released.
#[derive(Default)]
pub(super) struct MappedPages(u64);

impl MappedPages {
    /// Releases the pages if that is due for a file of `bytes`. If it fails, they only stay mapped.
    pub(super) fn release_after_growth(&mut self, env: &Env<WithoutTls>, bytes: u64) {
        if bytes < self.0 + (self.0 / GROWTH_PART).max(GROWTH_BYTES_MIN) {
            return;
        }
        self.0 = bytes;
        let Some(map) = addresses_of_map(env) else {
            return;
        };
        // SAFETY: this is a shared, read-only map of a file. The next access finds the same bytes.
        #[expect(unsafe_code, reason = "this advice would erase private memory")]
        let _ = unsafe {
            madvise(
                ptr::without_provenance_mut(map.start),
                map.len(),
                Advice::LinuxDontNeed,
            )
        };
    }
}

/// Returns the addresses of the map that contains the first row. LMDB does not report them.
fn addresses_of_map(env: &Env<WithoutTls>) -> Option<Range<usize>> {
    let txn = env.read_txn().ok()?;
    let (key, _) = env
        .open_database::<Raw, Raw>(&txn, None)
        .ok()??
        .first(&txn)
        .ok()??;
    String::from_utf8_lossy(&fs::read("/proc/self/maps").ok()?)
        .lines()
        .find_map(|line| {
            let (start, end) = line.split_once(" r--s ")?.0.split_once('-')?;
            let map =
                usize::from_str_radix(start, 16).ok()?..usize::from_str_radix(end, 16).ok()?;
            map.contains(&key.as_ptr().addr()).then_some(map)
        })
}

#[cfg(test)]
mod tests {
    use crate::backend::{Durable, Lmdb, Table};

    #[test]
    fn growth_releases_the_pages_and_readers_keep_their_rows() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("db");
        let value = vec![7; 16 << 20];
        let resident_kib = || -> usize {
            let maps = std::fs::read_to_string("/proc/self/smaps").unwrap();
            let (_, map) = maps.split_once(&format!("{}\n", path.display())).unwrap();
            map.split_once("Rss:")
                .unwrap()
                .1
                .split_whitespace()
                .next()
                .unwrap()
                .parse()
                .unwrap()
        };
        let disk = Lmdb::open_unsynced(&path).unwrap();
        disk.commit(&mut |batch| batch.put(Table::Meta, b"a", &value))
            .unwrap();
        let reader = disk.read().unwrap();
        let row = reader.get(Table::Meta, b"a").unwrap().unwrap();
        disk.commit(&mut |batch| batch.put(Table::Meta, b"b", &value))
            .unwrap();
        assert!(resident_kib() < 4096, "{} KiB", resident_kib());
        assert!(row == value);
    }
}
