//! Chooses the revision at which a restored or recovered cluster begins.

use quorate_server::unix_millis;
use quorate_state::mvcc::revision_above;

use crate::{error::OfflineError, new_cluster::NewCluster};

/// The revision in a new data directory. It is not below that of the data.
#[derive(Clone, Copy, Debug)]
pub(crate) struct FirstRevision {
    pub revision: i64,
    /// Whether all history below `revision` counts as compacted.
    pub is_compacted: bool,
    /// Whether the members raise it when they first run; see `server/members/first_revision.rs`.
    pub is_provisional: bool,
}

impl FirstRevision {
    /// Adds `--bump-revision` to the revision of the data. Refuses a negative bump and an overflow.
    pub(crate) fn bumped(data: i64, bump: i64, is_compacted: bool) -> Result<Self, OfflineError> {
        match data.checked_add(bump) {
            Some(revision) if bump >= 0 => Ok(Self {
                revision,
                is_compacted,
                is_provisional: false,
            }),
            _ => Err(OfflineError::Bump {
                revision: data,
                bump,
            }),
        }
    }

    /// Returns a revision that leads above all that clients may have seen, which is at least `seen`.
    ///
    /// The only member of a cluster reads the clock now. Several members must begin with equal
    /// states, so they do that when they run.
    pub(crate) fn raised(data: i64, seen: i64, cluster: &NewCluster) -> Self {
        let is_provisional = cluster.members.len() > 1;
        let seen = seen.max(data);
        let revision = if is_provisional {
            seen
        } else {
            revision_above(seen, unix_millis())
        };
        Self {
            revision,
            is_compacted: revision > data,
            is_provisional,
        }
    }
}
