//! Creates a new cluster from the data of one survivor, in a new data directory.
//!
//! The state is copied, and the whole log is applied to the copy. `support/new_directory.rs` builds
//! the directory around that file.
//!
//! For a cluster of several members, the result depends only on the survivor and the options. So
//! each member can be created separately from a copy of the same survivor.

use std::path::Path;

use quorate_config::InitialMember;
use quorate_state::mvcc::REVISION_MARGIN;
use quorate_storage::data_dir::{
    DataDir, DataDirError, is_unfinished,
    unchanged::{ReadOnlyDir, is_vacant},
};

use super::contents::Facts;
use crate::{
    error::OfflineError,
    new_cluster::NewCluster,
    support::{
        ancestors::descend_by_recovery,
        data_paths::DataPaths,
        disk_space,
        first_revision::FirstRevision,
        new_directory::{FirstState, NewDirectory, NewState, Step},
        survivor::{Survivor, refuse_inside},
    },
};

/// Estimated growth of the state, in bytes for each byte of log that is applied.
const STATE_PER_LOG: u64 = 3;

/// Options for the new directory.
#[derive(Clone, Debug)]
pub struct Rebuild {
    pub from: DataPaths,
    /// Absent, empty, or left by an interrupted attempt.
    pub to: DataPaths,
    /// Name of the member that gets the directory.
    pub name: String,
    pub advertise_peer_urls: Vec<String>,
    pub initial_cluster: Vec<InitialMember>,
    /// By default derived from the survivor; see [`token`].
    pub token: Option<String>,
    /// Added to the revision. By default that is raised above all that clients may have seen. Unless
    /// it is 0, it needs `mark_compacted`.
    pub bump_revision: Option<i64>,
    /// Whether all history is compacted.
    pub mark_compacted: bool,
}

/// The result, or with `dry_run` the expected result.
#[derive(Clone, Debug)]
pub struct Rebuilt {
    pub facts: Facts,
    pub cluster_id: u64,
    pub member_id: u64,
    pub token: String,
    /// Revision of the new state; `None` in a dry run whose log is too long to apply.
    pub revision: Option<i64>,
    /// Whether the members raise that revision together, before they serve clients.
    pub is_provisional: bool,
    /// Space that the directory may need, including its log.
    pub needed_bytes: u64,
    /// Whether an earlier run had already completed it.
    pub already: bool,
}

/// Returns the default token of a cluster that is recovered from this survivor. It differs from the
/// old cluster's token, and from that of a recovery from a survivor with more or fewer entries.
pub fn token(facts: &Facts) -> String {
    format!(
        "recovered-{:x}-{}-{}",
        facts.identity.cluster_id, facts.last.term, facts.last.index
    )
}

/// Creates the new data directory, or with `dry_run` returns what it would contain.
///
/// # Errors
/// If the survivor is damaged, the options contradict each other or repeat old ids, or the target
/// is not empty or lacks space. Another run completes an interrupted one.
pub fn rebuild(wanted: &Rebuild, dry_run: bool) -> Result<Rebuilt, OfflineError> {
    rebuild_in_steps(wanted, dry_run, &mut |_| Ok(()))
}

/// Checks that a survivor can be read, and that its own disk has space for the new directory.
///
/// # Errors
/// [`OfflineError::NoSpace`] if the disk lacks space, and those of [`Survivor::open`] and
/// [`Facts::of`].
pub fn check_rebuild_in_place(from: &DataPaths) -> Result<(), OfflineError> {
    let survivor = Survivor::open(from)?;
    let facts = Facts::of(&survivor)?;
    disk_space::check(&DataPaths::of(&from.data_dir), new_state_bytes(&facts))
}

/// Like [`rebuild`], and calls `done` after each step. Tests interrupt the work there.
pub(super) fn rebuild_in_steps(
    wanted: &Rebuild,
    dry_run: bool,
    done: &mut dyn FnMut(Step) -> Result<(), OfflineError>,
) -> Result<Rebuilt, OfflineError> {
    if wanted.bump_revision != Some(0) && !wanted.mark_compacted {
        return Err(OfflineError::BumpAlone);
    }
    refuse_inside(&wanted.from, &wanted.to.data_dir)?;
    if let Some(wal_dir) = &wanted.to.wal_dir {
        refuse_inside(&wanted.from, wal_dir)?;
    }

    let survivor = Survivor::open(&wanted.from)?;
    // Applies the log in memory first, so that errors appear before anything is written.
    let facts = Facts::of(&survivor)?;
    let token = wanted.token.clone().unwrap_or_else(|| token(&facts));
    let cluster = NewCluster::of(
        &wanted.name,
        &wanted.advertise_peer_urls,
        &wanted.initial_cluster,
        &token,
    )?;
    refuse_old_ids(&cluster, &facts)?;
    let state_bytes = new_state_bytes(&facts);
    let lacks_revision_raise = facts.lacks_revision_raise;
    let first_revision = |data| wanted.first_revision(data, &cluster, lacks_revision_raise);
    let expected = first_revision(facts.revision.unwrap_or(facts.revision_on_disk))?;
    let mut rebuilt = Rebuilt {
        cluster_id: cluster.cluster_id,
        member_id: cluster.own,
        token,
        revision: facts.revision.map(|_| expected.revision),
        is_provisional: expected.is_provisional,
        needed_bytes: disk_space::needed(state_bytes),
        already: false,
        facts,
    };
    if is_complete(wanted, &cluster, dry_run)? {
        rebuilt.already = true;
        rebuilt.revision = Facts::of(&Survivor::open(&wanted.to)?)?.revision;
        return Ok(rebuilt);
    }
    disk_space::check(&wanted.to, state_bytes)?;
    if dry_run {
        return Ok(rebuilt);
    }

    let write_data = |path: &Path| {
        let data = NewState::of(survivor.copy_state(path)?, path)?;
        descend_by_recovery(data.state.as_ref(), rebuilt.facts.identity.cluster_id)?;
        let revision = first_revision(data.revision()?)?;
        Ok((FirstState { data, revision }, revision.revision))
    };
    let event = format!(
        "recover from cluster {:x}",
        rebuilt.facts.identity.cluster_id
    );
    let directory = NewDirectory {
        paths: &wanted.to,
        cluster: &cluster,
        log_start: survivor.log_state.last,
        term: survivor.log_state.hard_state.term,
        keeps_retired: true,
        // The history came with the same format as the raise.
        event: (!lacks_revision_raise).then_some(event.as_str()),
    };
    rebuilt.revision = Some(directory.build(write_data, done)?);
    Ok(rebuilt)
}

impl Rebuild {
    /// Returns the revision at which the new cluster begins.
    fn first_revision(
        &self,
        data: i64,
        cluster: &NewCluster,
        lacks_revision_raise: bool,
    ) -> Result<FirstRevision, OfflineError> {
        if let Some(bump) = self.bump_revision {
            return FirstRevision::bumped(data, bump, self.mark_compacted);
        }
        let raised = FirstRevision::raised(data, data, cluster);
        if raised.is_provisional && lacks_revision_raise {
            // The entry with which the members would raise it would close the way back.
            return FirstRevision::bumped(data, REVISION_MARGIN, true);
        }
        Ok(raised)
    }
}

/// Estimates the size of the state after the whole log is applied.
fn new_state_bytes(facts: &Facts) -> u64 {
    facts.state_bytes + facts.tail_bytes * STATE_PER_LOG
}

/// Refuses a new cluster that shares an id with the old one.
fn refuse_old_ids(cluster: &NewCluster, facts: &Facts) -> Result<(), OfflineError> {
    let is_old =
        |id| facts.members.iter().any(|old| old.id == id) || facts.identity.member_id == id;
    if cluster.cluster_id == facts.identity.cluster_id
        || cluster.members.iter().any(|member| is_old(member.id))
    {
        return Err(OfflineError::SameIds {
            cluster: cluster.cluster_id,
        });
    }
    Ok(())
}

/// Returns whether an earlier run has completed the directory.
fn is_complete(
    wanted: &Rebuild,
    cluster: &NewCluster,
    dry_run: bool,
) -> Result<bool, OfflineError> {
    let root = &wanted.to.data_dir;
    let path = || root.display().to_string();
    if is_unfinished(root) || is_vacant(root)? {
        return Ok(false);
    }
    if !quorate_storage::data_dir::is_used(root) {
        return Err(DataDirError::NotEmpty { path: path() }.into());
    }
    let found = ReadOnlyDir::open(root)?.identity().clone();
    if (found.cluster_id, found.member_id) != (cluster.cluster_id, cluster.own) {
        return Err(OfflineError::Other {
            path: path(),
            cluster: found.cluster_id,
            member: found.member_id,
        });
    }
    if !dry_run {
        DataDir::open(root, wanted.to.wal_dir.as_deref())?.end_filling()?;
    }
    Ok(true)
}
