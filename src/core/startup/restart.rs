//! The reasons why one process runs several members, one after another.

use quorate_peer::history::Met;
use quorate_raft::FORKED;
use quorate_storage::data_dir::DataDirError;

use crate::error::ServeError;

/// Why a process starts another member after the last one has stopped.
pub(crate) enum Restart {
    /// The data cannot be used, for this reason.
    AsNewcomer(String),
    /// An operator has requested a recovery.
    Recovered,
    /// Its cluster was replaced, for this reason. The next start tells the other members.
    Replaced(String),
    /// Another history has precedence. The restart ends all links and the connections of all clients,
    /// and the next member waits before it accepts new ones.
    GaveWay,
}

/// What a process remembers of the members that it has run.
#[derive(Default)]
pub(crate) struct Memory {
    pub met: Met,
    /// No later entry was written for a client of this process. `None` before its data is opened.
    pub served_until: Option<u64>,
}

impl Restart {
    /// Returns the restart that overcomes an error, if there is one. Only a member that `may_rejoin`
    /// can give up its data.
    pub(crate) fn after(error: &ServeError, may_rejoin: bool) -> Option<Self> {
        if matches!(error, ServeError::Fault(fault) if fault.starts_with(FORKED)) {
            return Some(Self::GaveWay);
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
        (is_unusable && may_rejoin).then(|| Self::AsNewcomer(error.to_string()))
    }
}
