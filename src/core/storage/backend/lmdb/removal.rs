//! Frees the space of a removed state file in small steps.
//!
//! A file system frees all blocks when the file is closed. Syncs of the raft log would wait for
//! that.

use std::{fs::File, io, os::unix::fs::MetadataExt, thread, time::Duration};

const STEP_BYTES: u64 = 4 << 20;
const PAUSE: Duration = Duration::from_millis(4);

/// Shrinks the file when this is dropped, if it has no name any more. No transaction may be open
/// then.
pub(crate) struct GradualRemoval(pub File);

impl Drop for GradualRemoval {
    fn drop(&mut self) {
        let Ok(metadata) = self.0.metadata() else {
            return;
        };
        let is_removed = metadata.nlink() == 0;
        if is_removed && metadata.len() > 4 * STEP_BYTES {
            // After an error the file is closed, which frees it at once.
            let _ = self.0.try_clone().and_then(|file| {
                thread::Builder::new()
                    .name("remove".into())
                    .spawn(move || shrink(&file))
            });
        }
    }
}

#[expect(clippy::disallowed_methods, reason = "the simulator has no files")]
fn shrink(file: &File) -> io::Result<()> {
    for steps in (0..file.metadata()?.len() / STEP_BYTES).rev() {
        file.set_len(steps * STEP_BYTES)?;
        thread::sleep(PAUSE);
    }
    Ok(())
}
