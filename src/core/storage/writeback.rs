//! Lets the disk write a large file while it is still being produced.
//!
//! Otherwise the system keeps everything in memory until the final sync. That sync then takes
//! seconds, and delays a member on the same disk.

use std::{fs::File, num::NonZero};

/// The file is passed to the disk in multiples of this many bytes.
const STEP_BYTES: u64 = 1 << 20;
/// The disk has most likely written what lies this many bytes before the end.
const WRITING_BYTES: u64 = 64 << 20;

/// How much of a growing file was passed to the disk.
#[derive(Default)]
pub struct Writeback {
    started: u64,
    released: u64,
}

impl Writeback {
    /// Starts to write what was appended. Does not wait, and does not replace a sync.
    pub fn start(&mut self, file: &File) {
        let end = file
            .metadata()
            .map_or(0, |metadata| metadata.len() / STEP_BYTES * STEP_BYTES);
        if let Some(bytes) = NonZero::new(end.saturating_sub(self.started)) {
            quorate_platform::start_writing(file, self.started, bytes);
            self.started = end;
        }
    }

    /// Like [`Self::start`], for a file that is not read soon. Its written part leaves the system's
    /// cache, where it would displace the state file of a member.
    pub fn start_uncached(&mut self, file: &File) {
        self.start(file);
        let end = self.started.saturating_sub(WRITING_BYTES);
        if let Some(bytes) = NonZero::new(end.saturating_sub(self.released)) {
            quorate_platform::start_writing(file, self.released, bytes);
            self.released = end;
        }
    }
}
