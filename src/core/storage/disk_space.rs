//! Free space of a file system, and the part of it that writes of clients must leave free.

use std::path::Path;

/// The reserve is the size of the disk divided by this number, up to [`RESERVE_BYTES_MAX`].
const RESERVE_PART: u64 = 6;
const RESERVE_BYTES_MAX: u64 = 256 << 20;
/// With fewer free inodes a disk counts as full, because the log needs new files.
const INODES_MIN: u64 = 8;

/// The free and the total size of a file system, in bytes.
#[derive(Clone, Copy, Debug)]
pub struct DiskSpace {
    pub free: u64,
    pub total: u64,
}

impl DiskSpace {
    /// Measures the file system that holds `path`. `None` if it does not report its size.
    pub fn of(path: &Path) -> Option<Self> {
        let disk = rustix::fs::statvfs(path)
            .ok()
            .filter(|disk| disk.f_blocks > 0)?;
        let has_inodes = disk.f_files == 0 || disk.f_favail >= INODES_MIN;
        let free = if has_inodes {
            disk.f_bavail.saturating_mul(disk.f_frsize)
        } else {
            0
        };
        Some(Self {
            free,
            total: disk.f_blocks.saturating_mul(disk.f_frsize),
        })
    }

    /// Returns the bytes that new data may take, with `reusable` bytes of unused pages in the state
    /// file. The rest is a reserve for deletes, compactions and the raft log.
    pub fn usable(self, reusable: u64) -> u64 {
        let reserve = (self.total / RESERVE_PART).min(RESERVE_BYTES_MAX);
        // The log cannot use pages of the state file, so a quarter of the reserve must be free.
        if self.free < reserve / 4 {
            0
        } else {
            self.free.saturating_add(reusable).saturating_sub(reserve)
        }
    }
}
