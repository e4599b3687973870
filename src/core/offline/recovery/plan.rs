//! Examines the remaining data directories: which has the most data, and whether the quorum is
//! lost.

use std::{collections::BTreeSet, fs, path::PathBuf};

use quorate_proto::is_witness;
use quorate_raft::LogPoint;
use quorate_state::membership;
use quorate_storage::data_dir::{StoredIdentity, is_of_witness, notes, read_witness};

use super::{contents::Facts, rebuild::token};
use crate::{
    error::OfflineError,
    support::{data_paths::DataPaths, survivor::Survivor},
};

/// What was found in one directory.
pub struct Found {
    pub place: DataPaths,
    /// Its contents, or the problem.
    pub facts: Result<Facts, OfflineError>,
}

/// The intact directory of a witness.
pub struct FoundWitness {
    pub place: DataPaths,
    pub identity: StoredIdentity,
    /// It votes only for a member that has the log up to here.
    pub mark: LogPoint,
}

impl FoundWitness {
    /// Whether the member lacks entries that may have been acknowledged.
    pub fn is_ahead_of(&self, member: &Facts) -> bool {
        (self.mark.term, self.mark.index) > member.rank()
    }
}

/// The voters of the cluster, and those whose directories are intact.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Quorum {
    pub voters: Vec<u64>,
    pub surviving: Vec<u64>,
}

impl Quorum {
    /// Returns the number of voters that form a quorum.
    pub fn needed(&self) -> usize {
        membership::quorum(self.voters.len())
    }

    /// Returns whether the vote of the witness would complete the quorum.
    pub fn lacks_only_witness(&self) -> bool {
        let has_witness = |ids: &[u64]| ids.iter().any(|id| is_witness(*id));
        let is_missing = has_witness(&self.voters) && !has_witness(&self.surviving);
        is_missing && self.surviving.len() + 1 == self.needed()
    }

    /// Returns whether too few voters survive.
    pub fn is_lost(&self) -> bool {
        self.surviving.len() < self.needed()
    }
}

/// The result of [`plan`].
pub struct Plan {
    /// In the order of the arguments, without `witness`.
    pub found: Vec<Found>,
    pub witness: Option<FoundWitness>,
    /// Index of the directory with the most data; `None` if none is intact.
    pub best: Option<usize>,
    /// The voters that the best directory knows.
    pub quorum: Option<Quorum>,
    /// Default token of a cluster that is recovered from the best directory.
    pub token: Option<String>,
    /// Why the member of the best directory refuses to start, if a recovery has replaced its cluster.
    pub replacement: Option<String>,
}

/// Examines the directories at `places`, one after another. A damaged one is reported, and the
/// others are still examined.
///
/// # Errors
/// If they belong to different clusters, or one is listed twice.
pub fn plan(places: &[DataPaths]) -> Result<Plan, OfflineError> {
    refuse_duplicates(places)?;
    let mut found = Vec::new();
    let mut witness = None;
    for place in places.iter().cloned() {
        let facts = if is_of_witness(&place.data_dir) {
            match read_witness(&place.data_dir) {
                Ok((identity, state)) => {
                    witness = Some(FoundWitness {
                        place,
                        identity,
                        mark: state.mark,
                    });
                    continue;
                }
                Err(error) => Err(error.into()),
            }
        } else {
            Survivor::open(&place).and_then(|survivor| Facts::of(&survivor))
        };
        found.push(Found { place, facts });
    }
    let intact: Vec<(usize, &Facts)> = found
        .iter()
        .enumerate()
        .filter_map(|(at, found)| Some((at, found.facts.as_ref().ok()?)))
        .collect();
    refuse_different_clusters(&found, &intact)?;

    // `max_by_key` returns the last of equal items, so the reverse order chooses the first.
    let best = intact
        .iter()
        .rev()
        .max_by_key(|(_, facts)| facts.rank())
        .copied();
    let quorum = best.map(|(_, facts)| {
        let mut here: BTreeSet<u64> = intact
            .iter()
            .map(|(_, facts)| facts.identity.member_id)
            .collect();
        let voters = facts.configuration.voters.clone();
        // A witness counts only if it would elect one of these voters.
        let has_candidate = |witness: &&FoundWitness| {
            let mut members = intact.iter().map(|(_, it)| it);
            witness.identity.cluster_id == facts.identity.cluster_id
                && members
                    .any(|it| voters.contains(&it.identity.member_id) && !witness.is_ahead_of(it))
        };
        let voting = witness.iter().filter(has_candidate);
        here.extend(voting.map(|it| it.identity.member_id));
        let surviving = voters
            .iter()
            .copied()
            .filter(|id| here.contains(id))
            .collect();
        Quorum { voters, surviving }
    });
    let token = best.map(|(_, facts)| token(facts));
    let best = best.map(|(at, _)| at);
    let replacement = match best {
        Some(at) => notes::replacement(&found[at].place.data_dir)?,
        None => None,
    };
    Ok(Plan {
        found,
        witness,
        best,
        quorum,
        token,
        replacement,
    })
}

/// Refuses directories of several clusters. `intact` has indexes into `found`.
fn refuse_different_clusters(
    found: &[Found],
    intact: &[(usize, &Facts)],
) -> Result<(), OfflineError> {
    let Some((first, one)) = intact.first() else {
        return Ok(());
    };
    for (second, other) in intact {
        if other.identity.cluster_id != one.identity.cluster_id {
            return Err(OfflineError::DifferentClusters {
                first: found[*first].place.data_dir.display().to_string(),
                first_cluster: one.identity.cluster_id,
                second: found[*second].place.data_dir.display().to_string(),
                second_cluster: other.identity.cluster_id,
            });
        }
    }
    Ok(())
}

fn refuse_duplicates(places: &[DataPaths]) -> Result<(), OfflineError> {
    // Paths that cannot be resolved are reported when they are opened.
    let real = |path: &PathBuf| fs::canonicalize(path).unwrap_or_else(|_| path.clone());
    for (at, place) in places.iter().enumerate() {
        if let Some(before) = places[..at]
            .iter()
            .find(|before| real(&before.data_dir) == real(&place.data_dir))
        {
            let path = |place: &DataPaths| place.data_dir.display().to_string();
            return Err(OfflineError::Twice {
                first: path(before),
                second: path(place),
            });
        }
    }
    Ok(())
}
