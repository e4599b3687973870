//! The reasons why one process runs several members, one after another.

use quorate_raft::DIVERGED;
use quorate_storage::data_dir::DataDirError;

use crate::error::ServeError;

/// Why a process starts another member after the last one has stopped.
pub(crate) enum Restart {
    /// The data cannot be used, for this reason.
    AsNewcomer(String),
    /// An operator has requested a recovery.
    Recovered,
    /// The cluster at these URLs has precedence. The restart ends the connections of all clients,
    /// and the next member waits before it accepts new ones.
    Displaced(Vec<String>),
}

impl Restart {
    /// Returns the restart that overcomes an error with `--join`, if there is one.
    pub(crate) fn after(error: &ServeError) -> Option<Self> {
        if matches!(error, ServeError::Fault(fault) if fault.contains(DIVERGED)) {
            return Some(Self::AsNewcomer(DIVERGED.into()));
        }
        let is_unusable = matches!(
            error,
            ServeError::DataDir(
                DataDirError::Identity { .. }
                    | DataDirError::StateLost { .. }
                    | DataDirError::LogLost { .. }
                    | DataDirError::WitnessLost { .. }
            ) | ServeError::NotRepaired { .. }
                | ServeError::OutdatedWitness { .. }
        );
        is_unusable.then(|| Self::AsNewcomer(error.to_string()))
    }
}
