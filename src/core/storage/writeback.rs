//! Writes and frees a large file at the pace of its disk.
//!
//! Otherwise the system collects gigabytes in memory, and then passes them to the disk at once. It
//! also frees all blocks of a removed file when that is closed. Each sync of a member on the same
//! disk would wait behind them.

use std::{
    fs::File,
    io::{self, BufWriter, Write},
    num::NonZero,
    thread,
    time::Duration,
};

use crate::disk_space::{DiskSpace, NEARLY_FULL_BYTES};

/// The disk gets this many bytes at a time. At 125 MB a second, a sync waits 34 ms for them.
pub(crate) const STEP_BYTES: u64 = 4 << 20;
/// Smaller writes are joined up to this size.
const BUFFER_BYTES: usize = 256 << 10;
/// The pause after each step that shortens a file.
const FREEING_PAUSE: Duration = Duration::from_millis(4);

/// Empties a file on a new thread. It must have no name, and must not be read any more.
///
/// On a nearly full disk, up to 256 MiB are freed before this returns.
pub fn empty_in_steps(file: &File) {
    // After an error the file is closed, which frees it at once.
    let _ = begin_emptying(file);
}

fn begin_emptying(file: &File) -> io::Result<()> {
    // Refusing writes would be worse than delaying their syncs.
    if DiskSpace::of_file(file).is_some_and(DiskSpace::is_nearly_full) {
        file.set_len(file.metadata()?.len().saturating_sub(NEARLY_FULL_BYTES))?;
    }
    let file = file.try_clone()?;
    thread::Builder::new()
        .name("remove".into())
        .spawn(move || shrink(&file))?;
    Ok(())
}

#[expect(clippy::disallowed_methods, reason = "the simulator has no files")]
fn shrink(file: &File) -> io::Result<()> {
    for steps in (0..file.metadata()?.len() / STEP_BYTES).rev() {
        file.set_len(steps * STEP_BYTES)?;
        thread::sleep(FREEING_PAUSE);
    }
    Ok(())
}

/// Fills an empty file. While the disk writes one step, the next one is collected.
pub struct PacedWriter {
    file: BufWriter<File>,
    /// The bytes that it has accepted.
    length: u64,
    /// The end of the step that the disk is writing.
    started: u64,
    stays_cached: bool,
}

impl PacedWriter {
    /// Returns a writer for a file that is read soon.
    pub fn new(file: File) -> Self {
        Self {
            file: BufWriter::with_capacity(BUFFER_BYTES, file),
            length: 0,
            started: 0,
            stays_cached: true,
        }
    }

    /// Returns a writer whose bytes leave the system's cache, where they would displace the state
    /// file of a member.
    pub fn uncached(file: File) -> Self {
        Self {
            stays_cached: false,
            ..Self::new(file)
        }
    }

    /// Writes the buffered bytes, and syncs the file.
    ///
    /// # Errors
    /// If the disk fails or is full.
    pub fn sync(&mut self) -> io::Result<()> {
        self.file.flush()?;
        self.file.get_ref().sync_all()
    }

    /// Returns the file, which may lack buffered bytes.
    pub fn file(&self) -> &File {
        self.file.get_ref()
    }

    /// Waits for the previous step, and starts the next one.
    fn start_step(&mut self) -> io::Result<()> {
        self.file.flush()?;
        quorate_platform::continue_writing(self.file())?;
        let written = std::mem::replace(&mut self.started, self.length);
        if let Some(written) = NonZero::new(written).filter(|_| !self.stays_cached) {
            quorate_platform::remove_from_cache(self.file(), written);
        }
        Ok(())
    }
}

impl Write for PacedWriter {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.length == self.started + STEP_BYTES {
            self.start_step()?;
        }
        let left_in_step = (self.started + STEP_BYTES - self.length) as usize;
        let written = self.file.write(&bytes[..bytes.len().min(left_in_step)])?;
        self.length += written as u64;
        Ok(written)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.file.flush()
    }
}

#[cfg(test)]
mod tests {
    use std::io::{Read, Seek};

    use super::*;

    #[test]
    fn writes_may_end_anywhere_in_a_step() {
        let step = STEP_BYTES as usize;
        let bytes: Vec<_> = (0..3 * step + 5).map(|at| (at % 251) as u8).collect();
        for piece_bytes in [4099, step, 2 * step + 1] {
            let mut writer = PacedWriter::uncached(tempfile::tempfile().unwrap());
            for piece in bytes.chunks(piece_bytes) {
                writer.write_all(piece).unwrap();
            }
            writer.flush().unwrap();
            let mut file = writer.file();
            let mut found = Vec::new();
            file.rewind().unwrap();
            file.read_to_end(&mut found).unwrap();
            assert!(found == bytes, "pieces of {piece_bytes} bytes");
        }
    }
}
