//! Opens the data directory of a member, or creates a new one.
//!
//! Opening takes the lock and reads identity, log and state. The log is changed only when all three
//! fit together. Creating writes state, first log entries and identity, in this order. So a
//! directory with an identity but without state or log has lost them. One without an identity has
//! lost it, unless it has only those first entries. A member that joins a running cluster starts
//! with an empty log.

use std::{io, path::Path, sync::Arc, time::Duration};

use quorate_config::ServerConfig;
use quorate_offline::DataPaths;
use quorate_offline::{
    OfflineError, check_origin, commit_for_repair, log_lost,
    recovery::{force_new_cluster, raise_forced_revision},
    scan_log,
};
use quorate_raft::{HardState, LogFault, LogState, LogStore, LogWrite, bootstrap, recovered_state};
use quorate_runtime::{background::return_free_memory_now, blocking::spawn_blocking};
use quorate_server::{Identity, Waiting};
use quorate_state::{
    apply::{Applier, EtcdSettings, SharedState, read_applied},
    membership::{Feature, Member, Membership},
};
use quorate_storage::{
    backend::{Backend, BackendError, Durable, Lmdb, index::check_last_record},
    data_dir::{
        DataDir, DataDirError, LogOwner, StoredIdentity, notes,
        paths::{log_dir, log_files, state_file},
    },
    disk_space::DiskSpace,
    wal::{LogScan, LogSettings, SegmentLog},
};
use tokio_util::sync::CancellationToken;

use super::{error::ServeError, joining::new_member::NewMember};

/// Term of the first log entries.
const FIRST_TERM: u64 = 1;
/// How long a stop waits for the data directory to open. A slow disk can take minutes for that.
const OPENING_GRACE: Duration = Duration::from_secs(1);

/// Member ids and their peer URLs.
type Seeds = Vec<(u64, Vec<String>)>;

/// An open and complete data directory.
pub struct OpenedMember {
    pub dir: Arc<DataDir>,
    pub state: SharedState,
    pub applier: Applier,
    pub log: Arc<SegmentLog>,
    pub identity: Identity,
    /// The other members' ids and peer URLs, known from joining.
    pub seeds: Seeds,
}

/// Opens the data directory of `config`. Creates a new one from `initial_cluster`, without asking
/// other members.
///
/// # Errors
/// If the directory is unusable, damaged, or belongs to another member.
pub fn open_member(
    config: &ServerConfig,
    settings: LogSettings,
) -> Result<OpenedMember, ServeError> {
    open_or_create(config, settings, || Ok(NewMember::from_flags(config)?))
}

/// Opens the data directory of `config`, or creates it for `new_member`. Returns `None` if that
/// takes longer than [`OPENING_GRACE`] after `stop`.
///
/// The work then continues on its thread. The end of the process may interrupt it, as a crash would.
///
/// # Errors
/// If the directory is unusable, damaged, or belongs to another member.
pub(super) async fn open_unless_stopped(
    config: &ServerConfig,
    new_member: Option<NewMember>,
    waiting: &Waiting,
    stop: &CancellationToken,
) -> Result<Option<OpenedMember>, ServeError> {
    let _reason = waiting.because(if notes::has_crashed(&config.data_dir) {
        "its last run has crashed, so it checks all pages of its state file"
    } else {
        "it opens its data directory"
    });
    let config = config.clone();
    let opening = spawn_blocking(move || {
        // Without `new_member`, the directory had data a moment ago. If it must be created now, it
        // was emptied since.
        let data_dir = config.data_dir.display().to_string();
        let new_member = || new_member.ok_or(ServeError::IdentityGone { data_dir });
        let opened = open_or_create(&config, log_settings(&config), new_member);
        return_free_memory_now();
        opened
    });
    let give_up = async {
        stop.cancelled().await;
        tokio::time::sleep(OPENING_GRACE).await;
    };
    tokio::select! {
        opened = opening => {
            opened.map_err(|error| ServeError::Runtime(io::Error::other(error)))?.map(Some)
        }
        () = give_up => {
            tracing::warn!("stopping before the data directory is open");
            Ok(None)
        }
    }
}

/// Chooses the size of the log's segments by the size of their disk.
pub(super) fn log_settings(config: &ServerConfig) -> LogSettings {
    // The directory may not exist yet.
    let path = Path::new(".").join(config.wal_dir.as_ref().unwrap_or(&config.data_dir));
    path.ancestors()
        .find_map(DiskSpace::of)
        .map_or_else(LogSettings::default, LogSettings::for_disk)
}

/// Opens the data directory of `config`, or creates a new one for the member that `new_member`
/// returns.
fn open_or_create(
    config: &ServerConfig,
    settings: LogSettings,
    new_member: impl FnOnce() -> Result<NewMember, ServeError>,
) -> Result<OpenedMember, ServeError> {
    let dir = Arc::new(DataDir::open(&config.data_dir, config.wal_dir.as_deref())?);
    let mut member = match dir.identity()? {
        Some(stored) => open_used(config, settings, dir, &stored)?,
        None => create(config, settings, dir, new_member)?,
    };
    notes::forget_crash(&config.data_dir)?;
    let Identity {
        cluster_id,
        member_id,
    } = member.identity;
    // A member that joins has an empty log, so there are no members to remove.
    let last = member.log.state()?.last;
    if config.force_new_cluster && last.index > 0 {
        let last_run = notes::LastRun::read(&config.data_dir);
        // After a stop the state is the newer of the two, and after a crash the note may be.
        let members = member.state.members.read().iter().count();
        let has_others = members > 1 || !last_run.peers.is_empty();
        if last_run.was_forced && has_others && !config.keeps_forced_revision {
            return Err(ServeError::StillForced);
        }
        let durable = Arc::clone(&member.state.store.backend().state().durable);
        let removed = force_new_cluster(Arc::clone(&durable), member.log.as_ref(), member_id)?;
        if !config.keeps_forced_revision {
            raise_forced_revision(Arc::clone(&durable), member.log.as_ref(), last)?;
            (member.state, member.applier) = load(config, durable)?;
        }
        if !removed.is_empty() || !config.keeps_forced_revision {
            note_forced_cluster(&member.state, &removed);
        }
    }
    tracing::info!(
        cluster_id = %format!("{cluster_id:x}"),
        member_id = %format!("{member_id:x}"),
        applied_index = member.applier.applied().index,
        revision = member.state.store.current_revision(),
        "opened data directory"
    );
    Ok(member)
}

/// Leaves the text for the event of `--force-new-cluster`. Its removals have no time, and so no events.
fn note_forced_cluster(state: &SharedState, removed: &[u64]) {
    if !state.members.read().has(Feature::History) {
        return;
    }
    let ids: Vec<_> = removed.iter().map(|id| format!("{id:x}")).collect();
    let text = if ids.is_empty() {
        "force new cluster".to_owned()
    } else {
        format!("force new cluster: without {}", ids.join(", "))
    };
    state.events.write().note_recovery(text);
}

/// Opens a directory that has an identity.
fn open_used(
    config: &ServerConfig,
    settings: LogSettings,
    dir: Arc<DataDir>,
    stored: &StoredIdentity,
) -> Result<OpenedMember, ServeError> {
    let paths = DataPaths::of_member(config);
    let scan = match scan_log(&paths, Some(stored)) {
        Ok(scan) => scan,
        Err(OfflineError::Log(foreign @ LogFault::Foreign { .. })) => {
            adopt_restored_log(config, &dir, stored)?.ok_or(foreign)?
        }
        Err(OfflineError::Log(fault)) => return Err(fault.into()),
        Err(OfflineError::DataDir(error)) => return Err(error.into()),
        Err(other) => return Err(other.into()),
    };
    let (state, applier) = load_or_repair(config, &dir, &scan)?;
    check_origin(&paths, &*state.store.backend().state().durable.read()?)?;
    check_same_member(config, stored, &state.members.read())?;

    let applied = applier.applied();
    let log = scan.open(applied.point())?;
    if log.state()?.is_empty() && applied.index > 0 {
        return Err(log_lost(&paths).into());
    }
    recovered_state(&log, applied)?;
    Ok(OpenedMember {
        dir,
        state,
        applier,
        log: Arc::new(log.writable(settings)?),
        identity: Identity {
            cluster_id: stored.cluster_id,
            member_id: stored.member_id,
        },
        seeds: Vec::new(),
    })
}

/// Accepts a log with another id than the identity has, if it and the state are both fresh from a
/// restore of the same member. Runbooks for etcd replace only `snap` and `wal`.
fn adopt_restored_log(
    config: &ServerConfig,
    dir: &DataDir,
    stored: &StoredIdentity,
) -> Result<Option<LogScan>, ServeError> {
    let Ok(scan) = LogScan::read(&dir.log(), None) else {
        return Ok(None);
    };
    let LogState { start, last, .. } = scan.state();
    if start != last || last.term != FIRST_TERM {
        return Ok(None);
    }
    if read_applied(&*dir.open_state()?.read()?)?.point() != start {
        return Ok(None);
    }
    let owner = scan.owner();
    if (owner.cluster_id, owner.member_id) != (stored.cluster_id, stored.member_id) {
        let path = config.data_dir.display().to_string();
        return Err(DataDirError::OtherState { path }.into());
    }
    // The restored cluster gets a new origin, and the other members may have new directories.
    dir.forget_directories()?;
    dir.set_identity(owner, &stored.name)?;
    Ok(Some(scan))
}

/// Loads the state. A damaged file returns to an intact commit, if the log has all entries since.
fn load_or_repair(
    config: &ServerConfig,
    dir: &DataDir,
    log: &LogScan,
) -> Result<LoadedState, ServeError> {
    let opened = check_after_crash(config).and_then(|()| dir.open_state());
    let (damage, has_opened) = match opened {
        Err(DataDirError::Backend(error)) if error.is_damage() => (error, false),
        opened => match load(config, opened?) {
            Err(error) if error.is_damage() => (error, true),
            loaded => return Ok(loaded?),
        },
    };
    let Some(commit) = commit_for_repair(&DataPaths::of_member(config), log, has_opened) else {
        return Err(damage.into());
    };
    commit.restore()?;
    let loaded = load(config, dir.open_state()?)?;
    tracing::warn!(
        detail = damage.to_string().split("; ").next(),
        "the state file was damaged, and is repaired from an intact commit and the raft log; \
         nothing is lost, but check the disk"
    );
    Ok(loaded)
}

/// Checks all pages of the state file if the last run has crashed. A damaged one would otherwise
/// crash each run, and would never lead to a repair.
fn check_after_crash(config: &ServerConfig) -> Result<(), DataDirError> {
    if notes::has_crashed(&config.data_dir) {
        tracing::warn!("the last run has crashed; checking all pages of the state file first");
        Lmdb::check_all_pages(&state_file(&config.data_dir))?;
    }
    Ok(())
}

type LoadedState = (SharedState, Applier);

fn load(config: &ServerConfig, file: Arc<dyn Durable>) -> Result<LoadedState, BackendError> {
    check_last_record(&*file.read()?)?;
    let backend = Arc::new(Backend::open(file)?);
    let state = SharedState::load(backend)?;
    let mut applier = Applier::open(state.clone())?;
    applier.etcd_settings = EtcdSettings {
        lease_ttl_secs_min: config.lease_ttl_secs_min(),
        learners_max: config.max_learners as u64,
    };
    Ok((state, applier))
}

/// Returns why a member without an identity cannot join. If it has data, or its files cannot be
/// read, that is the reason: `error` would call it empty, and scripts would delete it.
pub(super) fn blame_directory(config: &ServerConfig, error: ServeError) -> ServeError {
    check_unused(config).err().unwrap_or(error)
}

/// Checks that a directory without an identity has at most the files of an interrupted first start.
pub(super) fn check_unused(config: &ServerConfig) -> Result<(), ServeError> {
    let log = log_dir(&config.data_dir, config.wal_dir.as_deref());
    let has_no_state = matches!(state_file(&config.data_dir).try_exists(), Ok(false));
    let has_no_log = log_files(&log).is_ok_and(|files| files.is_empty());
    if has_no_state && has_no_log {
        return Ok(());
    }
    // Opening asks for the new member only if the files are not at fault.
    let data_dir = config.data_dir.display().to_string();
    let no_member = || Err(ServeError::IdentityGone { data_dir });
    match open_or_create(config, LogSettings::default(), no_member) {
        Ok(_) | Err(ServeError::IdentityGone { .. }) => Ok(()),
        Err(error) => Err(error),
    }
}

/// Fills a directory without an identity: the first log entries if there are any, then the identity.
/// It replaces the log of an interrupted first start, which may have had other flags.
fn create(
    config: &ServerConfig,
    settings: LogSettings,
    dir: Arc<DataDir>,
    new_member: impl FnOnce() -> Result<NewMember, ServeError>,
) -> Result<OpenedMember, ServeError> {
    // A first start creates the state before the log. So this log is that of another directory.
    if dir.has_log()? && !state_file(&config.data_dir).exists() {
        return Err(dir.identity_lost().into());
    }
    let (state, applier) = load(config, dir.open_state()?)?;
    let has_applied = applier.applied().index > 0;
    if dir.has_log()? {
        let scan = LogScan::read(&dir.log(), None)?;
        let found = scan.state();
        let last_term = found.last.term.max(found.hard_state.term);
        if has_applied || found.start.index > 0 || last_term > FIRST_TERM {
            return Err(dir.identity_lost().into());
        }
        scan.check(found.start)?;
    } else if has_applied {
        return Err(log_lost(&DataPaths::of_member(config)).into());
    }

    let NewMember {
        identity,
        members,
        peers,
        term,
    } = new_member()?;
    let owner = LogOwner::new(identity.cluster_id, identity.member_id);
    let log = SegmentLog::create(&dir.log(), owner, settings)?;
    if !members.is_empty() {
        let first_entries = members
            .iter()
            .map(|member| (member.id, member.encode().into()));
        bootstrap(&log, first_entries.collect())?;
    }
    dir.set_identity(owner, &config.name)?;
    if members.is_empty() && term > 0 {
        // A term near its own is always plausible to a member, even if its clock is set back. See
        // `raft/message_checks/`.
        log.write(&[LogWrite {
            hard_state: Some(HardState {
                term,
                ..HardState::default()
            }),
            ..LogWrite::default()
        }])?;
    }
    Ok(OpenedMember {
        dir,
        state,
        applier,
        log: Arc::new(log),
        identity,
        seeds: peers,
    })
}

/// Refuses the data directory of another member of the same cluster.
///
/// Otherwise the flags that describe the initial cluster have no effect on a used directory, as in
/// etcd. The members may have moved to new addresses since.
fn check_same_member(
    config: &ServerConfig,
    stored: &StoredIdentity,
    members: &Membership,
) -> Result<(), DataDirError> {
    // A replacement that is still catching up may know only its predecessor, which had its flags.
    if config.join.is_some() && stored.name == config.name {
        return Ok(());
    }
    let is_given = |member: &&Member| {
        member.name == config.name
            && member
                .peer_urls
                .iter()
                .any(|url| config.initial_advertise_peer_urls.contains(url))
    };
    match members
        .iter()
        .find(is_given)
        .filter(|given| given.id != stored.member_id)
    {
        Some(given) => Err(DataDirError::OtherMember {
            path: config.data_dir.display().to_string(),
            stored: stored.member_id,
            stored_name: stored.name.clone(),
            given: given.id,
        }),
        None => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use quorate_config::{JoinConfig, JoinList, Secret};
    use quorate_storage::backend::Generation;

    use super::*;

    /// Checks the directory of member 7, "a", in a cluster with "b" at `http://b:1`.
    fn check(name: &str, url: &str) -> Result<(), String> {
        check_as(7, None, name, url)
    }

    /// Like [`check`], for a directory of "a" that has this id.
    fn check_as(
        member_id: u64,
        join: Option<JoinConfig>,
        name: &str,
        url: &str,
    ) -> Result<(), String> {
        let config = ServerConfig {
            join,
            name: name.into(),
            initial_advertise_peer_urls: vec![url.into()],
            ..ServerConfig::default()
        };
        let mut members = Membership::default();
        for (id, name) in [(7, "a"), (8, "b")] {
            let member = Member {
                id,
                name: name.into(),
                peer_urls: vec![format!("http://{name}:1")],
                ..Member::default()
            };
            members.set(member, &Generation::default());
        }
        let stored = StoredIdentity {
            layout: 1,
            cluster_id: 5,
            member_id,
            name: "a".into(),
            log_id: 1,
        };
        check_same_member(&config, &stored, &members).map_err(|error| error.to_string())
    }

    /// Regression: a joining member had no term, so it stored any term that a forged message had.
    /// The cluster then refused the member's messages.
    #[test]
    fn joining_member_stores_the_term_of_its_cluster() {
        let dir = tempfile::tempdir().unwrap();
        let config = ServerConfig {
            name: "a".into(),
            data_dir: dir.path().join("a"),
            ..ServerConfig::default()
        };
        let identity = Identity {
            cluster_id: 5,
            member_id: 7,
        };
        let joins = || {
            Ok(NewMember {
                identity,
                members: Vec::new(),
                peers: Vec::new(),
                term: 9,
            })
        };
        for _ in 0..2 {
            let opened = open_or_create(&config, LogSettings::default(), joins).unwrap();
            let stored = opened.log.state().unwrap();
            assert_eq!((stored.hard_state.term, stored.last.index), (9, 0));
        }
    }

    /// Regression: a cluster whose flags named other addresses than before did not start.
    #[test]
    fn member_starts_with_any_flags_of_its_own() {
        assert_eq!(check("a", "http://a:1"), Ok(()));
        assert_eq!(check("a", "http://moved:1"), Ok(()));
        assert_eq!(
            check("a", "http://b:1"),
            Ok(()),
            "the two have exchanged their addresses"
        );
        assert_eq!(check("renamed", "http://a:1"), Ok(()));
    }

    #[test]
    fn replacement_restarts_while_its_state_lists_its_predecessor() {
        let join = Some(JoinConfig {
            list: JoinList::Fixed(Vec::new()),
            secret: Secret::default(),
            no_founding_file: None,
            stop_wait: Duration::ZERO,
        });
        assert_eq!(check_as(9, join.clone(), "a", "http://a:1"), Ok(()));
        assert!(check_as(9, join, "b", "http://b:1").is_err());
    }

    #[test]
    fn directory_of_another_member_is_refused() {
        let error = check("b", "http://b:1").unwrap_err();
        assert!(
            error.contains("belongs to member 7 (a), not to 8"),
            "{error}"
        );
    }
}
