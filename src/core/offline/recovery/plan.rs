//! Examines the remaining data directories: which has the most data, and whether the quorum is
//! lost.

use std::{collections::BTreeSet, fs, path::PathBuf};

use quorate_state::membership;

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

    /// Returns whether too few voters survive.
    pub fn is_lost(&self) -> bool {
        self.surviving.len() < self.needed()
    }
}

/// The result of [`plan`].
pub struct Plan {
    /// In the order of the arguments.
    pub found: Vec<Found>,
    /// Index of the directory with the most data; `None` if none is intact.
    pub best: Option<usize>,
    /// The voters that the best directory knows.
    pub quorum: Option<Quorum>,
    /// Default token of a cluster that is recovered from the best directory.
    pub token: Option<String>,
}

/// Examines the directories at `places`, one after another. A damaged one is reported, and the
/// others are still examined.
///
/// # Errors
/// If they belong to different clusters, or one is listed twice.
pub fn plan(places: &[DataPaths]) -> Result<Plan, OfflineError> {
    refuse_duplicates(places)?;
    let examine =
        |place: &DataPaths| Survivor::open(place).and_then(|survivor| Facts::of(&survivor));
    let found: Vec<Found> = places
        .iter()
        .map(|place| Found {
            place: place.clone(),
            facts: examine(place),
        })
        .collect();
    let intact: Vec<(usize, &Facts)> = found
        .iter()
        .enumerate()
        .filter_map(|(at, found)| Some((at, found.facts.as_ref().ok()?)))
        .collect();
    refuse_different_clusters(places, &intact)?;

    // `max_by_key` returns the last of equal items, so the reverse order chooses the first.
    let best = intact
        .iter()
        .rev()
        .max_by_key(|(_, facts)| facts.rank())
        .copied();
    let quorum = best.map(|(_, facts)| {
        let here: BTreeSet<u64> = intact
            .iter()
            .map(|(_, facts)| facts.identity.member_id)
            .collect();
        let voters = facts.configuration.voters.clone();
        let surviving = voters
            .iter()
            .copied()
            .filter(|id| here.contains(id))
            .collect();
        Quorum { voters, surviving }
    });
    let token = best.map(|(_, facts)| token(facts));
    let best = best.map(|(at, _)| at);
    Ok(Plan {
        found,
        best,
        quorum,
        token,
    })
}

/// Refuses directories of several clusters. `intact` has indexes into `places`.
fn refuse_different_clusters(
    places: &[DataPaths],
    intact: &[(usize, &Facts)],
) -> Result<(), OfflineError> {
    let Some((first, one)) = intact.first() else {
        return Ok(());
    };
    for (second, other) in intact {
        if other.identity.cluster_id != one.identity.cluster_id {
            return Err(OfflineError::DifferentClusters {
                first: places[*first].data_dir.display().to_string(),
                first_cluster: one.identity.cluster_id,
                second: places[*second].data_dir.display().to_string(),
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
