//! Free space of a file system, and the part of it that writes of clients must leave free.

use std::{
    fs::File,
    io::Write,
    path::{Path, PathBuf},
    sync::atomic::{AtomicBool, Ordering},
};

use rustix::fs::{StatVfs, fstatvfs, statvfs};

/// The reserve is the size of the disk divided by this number, up to [`RESERVE_BYTES_MAX`].
const RESERVE_PART: u64 = 6;
const RESERVE_BYTES_MAX: u64 = 256 << 20;
/// See [`DiskSpace::is_nearly_full`].
pub(crate) const NEARLY_FULL_BYTES: u64 = 256 << 20;
/// With fewer free inodes a disk counts as full, because the log needs new files.
const INODES_MIN: u64 = 8;
/// A disk that takes a new file of this size is not full, whatever it reports.
const PROBE_BYTES: usize = 64 << 10;

/// The file system of a folder, whose numbers decide whether writes are refused.
///
/// Some file systems leave the numbers of free blocks or inodes at 0. So a 0 that is there from the
/// beginning counts only if a write fails too.
pub struct Disk {
    folder: PathBuf,
    zero_is_unset: bool,
    /// Whether the folder was missing at the last measurement.
    is_missing: AtomicBool,
}

impl Disk {
    /// Finds out what the file system reports. It writes a temporary file only if that seems full.
    pub fn examine(folder: &Path) -> Self {
        let seems_full = DiskSpace::of(folder).is_some_and(|space| space.free == 0);
        let probe = || tempfile::NamedTempFile::new_in(folder)?.write_all(&vec![0; PROBE_BYTES]);
        let has_zero = |disk: StatVfs| disk.f_bavail == 0 || disk.f_favail == 0;
        Self {
            folder: folder.to_owned(),
            zero_is_unset: seems_full && statvfs(folder).is_ok_and(has_zero) && probe().is_ok(),
            is_missing: AtomicBool::new(false),
        }
    }

    /// Measures the space. `None` if the file system does not report it.
    ///
    /// A folder that was removed has no space. The member does not stop then, because its open
    /// files may be the only copy of the data.
    pub fn space(&self) -> Option<DiskSpace> {
        let is_missing = !self.folder.exists();
        let was_missing = self.is_missing.swap(is_missing, Ordering::Relaxed);
        if is_missing && !was_missing {
            tracing::error!(
                folder = %self.folder.display(),
                "a folder of this member was removed or moved, and its data is lost when it stops; \
                 run `quorate snapshot save` now, and then replace the member"
            );
        }
        if is_missing {
            return Some(DiskSpace { free: 0, total: 0 });
        }
        let mut disk = statvfs(&self.folder).ok()?;
        if self.zero_is_unset {
            disk.f_bavail = [disk.f_bavail, disk.f_bfree]
                .into_iter()
                .find(|it| *it > 0)?;
            if disk.f_favail == 0 {
                disk.f_files = 0;
            }
        }
        DiskSpace::from_numbers(&disk)
    }
}

/// The free and the total size of a file system, in bytes.
#[derive(Clone, Copy, Debug)]
pub struct DiskSpace {
    pub free: u64,
    pub total: u64,
}

impl DiskSpace {
    /// Returns what the file system that holds `path` reports. `None` if that lacks its size. Use
    /// [`Disk`] before anything is refused.
    pub fn of(path: &Path) -> Option<Self> {
        Self::from_numbers(&statvfs(path).ok()?)
    }

    /// Like [`Self::of`], for an open file, which need not have a name.
    pub(crate) fn of_file(file: &File) -> Option<Self> {
        Self::from_numbers(&fstatvfs(file).ok()?)
    }

    fn from_numbers(disk: &StatVfs) -> Option<Self> {
        let has_inodes = disk.f_files == 0 || disk.f_favail >= INODES_MIN;
        let free = if has_inodes {
            disk.f_bavail.saturating_mul(disk.f_frsize)
        } else {
            0
        };
        let total = disk.f_blocks.saturating_mul(disk.f_frsize);
        (total > 0).then_some(Self { free, total })
    }

    /// Returns the bytes that new data may take, with `reusable` bytes of unused pages in the state
    /// file. The rest is a reserve for deletes, compactions and the raft log.
    pub fn usable(self, reusable: u64) -> u64 {
        let reserve = self.reserve();
        // The log cannot use pages of the state file, so a quarter of the reserve must be free.
        if self.free <= reserve / 4 {
            0
        } else {
            self.free.saturating_add(reusable).saturating_sub(reserve)
        }
    }

    /// Whether less than 256 MiB are usable, so that a short burst of writes may be refused.
    pub fn is_nearly_full(self) -> bool {
        self.usable(0) < NEARLY_FULL_BYTES
    }

    /// Returns the bytes that the copy of a defragmentation may take. They include half of the
    /// reserve, because a state file that has filled its disk leaves nothing else.
    pub fn usable_for_copy(self) -> u64 {
        self.free.saturating_sub(self.reserve() / 2)
    }

    fn reserve(self) -> u64 {
        (self.total / RESERVE_PART).min(RESERVE_BYTES_MAX)
    }
}
