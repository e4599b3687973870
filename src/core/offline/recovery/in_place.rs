//! Requests a recovery from a running member. `startup/recovery.rs` carries it out.

use std::path::{Path, PathBuf};

use quorate_storage::data_dir::{DataDir, is_used, recovery_offer, set_aside};

use crate::error::OfflineError;

/// A recovery that a member offers.
pub struct InPlace {
    pub offer: recovery_offer::Offer,
    root: PathBuf,
    /// Where the old data will be.
    set_aside: PathBuf,
}

/// The state of a requested recovery.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Progress {
    Running,
    Done,
    /// The member has withdrawn its offer.
    Dropped,
}

impl InPlace {
    /// Returns the offer of the member that runs in this directory.
    ///
    /// # Errors
    /// If the offer cannot be read, or no further data can be set aside.
    pub fn offered(root: &Path) -> Result<Option<Self>, OfflineError> {
        let Some(offer) = recovery_offer::offered(root)?.filter(|_| DataDir::is_open(root)) else {
            return Ok(None);
        };
        Ok(Some(Self {
            offer,
            root: root.to_owned(),
            set_aside: set_aside::next_place(root)?,
        }))
    }

    /// Asks the member to begin.
    ///
    /// # Errors
    /// [`OfflineError::DataDir`] if the member has withdrawn its offer, or this process may not
    /// write the data directory.
    pub fn request(&self) -> Result<(), OfflineError> {
        Ok(recovery_offer::request(&self.root)?)
    }

    /// Checks how far the member has come.
    pub fn progress(&self) -> Progress {
        // The request moves from the first directory to the second, so the order matters.
        if recovery_offer::is_requested(&self.root) || recovery_offer::is_requested(&self.set_aside)
        {
            Progress::Running
        } else if is_used(&self.set_aside) {
            Progress::Done
        } else {
            Progress::Dropped
        }
    }
}
