//! Creates a new cluster from the data of one survivor, in a new data directory.
//!
//! 1. Mark the directory as unfinished. Servers refuse it from now on.
//! 2. Copy the state, and apply the whole log to the copy.
//! 3. Replace members, revision and applied index in the copy.
//! 4. Install the copy as the state of the new directory.
//! 5. Start an empty log after the applied index.
//! 6. Write the identity, which completes the directory.
//!
//! A crash may happen after each step. The next attempt starts again from the beginning.
//!
//! The result depends only on the survivor and the options, not on time or random numbers. So each
//! member of a new cluster can be created separately from a copy of the same survivor.

use quorate_state::mvcc::StoredRevisions;
use quorate_storage::{
    backend::{Durable, Table},
    data_dir::{
        DataDir, DataDirError, is_unfinished,
        unchanged::{ReadOnlyDir, is_vacant},
    },
};

use super::{
    contents::Facts,
    disk_space,
    error::RecoveryError,
    survivor::{DataPaths, Survivor, refuse_inside},
};
use crate::{
    config::InitialMember,
    offline::new_cluster::{NewCluster, clear, start_log},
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
    /// Added to the revision, so that clients never see it decrease. Needs `mark_compacted`.
    pub bump_revision: i64,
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
    /// Space that the directory may need, including its log.
    pub needed_bytes: u64,
    /// Whether an earlier run had already completed it.
    pub already: bool,
}

/// A step that is completed on disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Step {
    Begun,
    Copied,
    Rewritten,
    Installed,
    Logged,
    Identified,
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
pub fn rebuild(wanted: &Rebuild, dry_run: bool) -> Result<Rebuilt, RecoveryError> {
    rebuild_in_steps(wanted, dry_run, &mut |_| Ok(()))
}

pub(super) fn rebuild_in_steps(
    wanted: &Rebuild,
    dry_run: bool,
    done: &mut dyn FnMut(Step) -> Result<(), RecoveryError>,
) -> Result<Rebuilt, RecoveryError> {
    if wanted.bump_revision > 0 && !wanted.mark_compacted {
        return Err(RecoveryError::BumpAlone);
    }
    [&wanted.to.data_dir]
        .into_iter()
        .chain(&wanted.to.wal_dir)
        .try_for_each(|to| refuse_inside(&wanted.from, to))?;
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
    let state_bytes = facts.state_bytes + facts.tail_bytes * STATE_PER_LOG;
    let mut rebuilt = Rebuilt {
        cluster_id: cluster.cluster_id,
        member_id: cluster.own,
        token,
        revision: facts
            .revision
            .map(|revision| add_bump(revision, wanted.bump_revision))
            .transpose()?,
        needed_bytes: disk_space::needed(state_bytes),
        already: false,
        facts,
    };
    if is_complete(wanted, &cluster, dry_run)? {
        rebuilt.already = true;
        return Ok(rebuilt);
    }
    disk_space::check(&wanted.to, state_bytes)?;
    if dry_run {
        return Ok(rebuilt);
    }
    let dir = DataDir::begin_filling(&wanted.to.data_dir, wanted.to.wal_dir.as_deref())?;
    done(Step::Begun)?;
    rebuilt.revision = Some(fill(wanted, &survivor, &cluster, &dir, done)?);
    dir.set_identity(cluster.cluster_id, cluster.own, &wanted.name)?;
    done(Step::Identified)?;
    dir.end_filling()?;
    Ok(rebuilt)
}

/// Writes state and log of the new directory. Returns the new revision.
fn fill(
    wanted: &Rebuild,
    survivor: &Survivor,
    cluster: &NewCluster,
    dir: &DataDir,
    done: &mut dyn FnMut(Step) -> Result<(), RecoveryError>,
) -> Result<i64, RecoveryError> {
    let path = dir.new_state_path();
    let copy = survivor.copy_state(&path)?;
    let point = survivor.log_state.last;
    done(Step::Copied)?;
    let before = StoredRevisions::read(copy.read()?.as_ref())?.current;
    let revision = add_bump(before, wanted.bump_revision)?;
    cluster.take_over(copy.as_ref(), point, revision, wanted.mark_compacted)?;
    // The alarms belong to members of the old cluster.
    clear(copy.as_ref(), Table::Alarm)?;
    done(Step::Rewritten)?;
    drop(copy);
    dir.install_state(&path)?;
    done(Step::Installed)?;
    start_log(dir, point, survivor.log_state.hard_state.term)?;
    done(Step::Logged)?;
    Ok(revision)
}

fn add_bump(revision: i64, by: i64) -> Result<i64, RecoveryError> {
    let refused = RecoveryError::Bump { revision, bump: by };
    revision.checked_add(by).filter(|_| by >= 0).ok_or(refused)
}

/// Refuses a new cluster that shares an id with the old one.
fn refuse_old_ids(cluster: &NewCluster, facts: &Facts) -> Result<(), RecoveryError> {
    let is_old =
        |id| facts.members.iter().any(|old| old.id == id) || facts.identity.member_id == id;
    if cluster.cluster_id == facts.identity.cluster_id
        || cluster.members.iter().any(|member| is_old(member.id))
    {
        return Err(RecoveryError::SameIds {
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
) -> Result<bool, RecoveryError> {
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
        return Err(RecoveryError::Other {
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
