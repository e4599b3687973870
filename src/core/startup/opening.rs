//! Opens the data directory of a member, or creates a new one.
//!
//! Opening takes the lock and reads identity, state and log, in this order: the log can be checked
//! only with the state's applied index. Creating writes state, first log entries and identity, in
//! this order. So a directory with an identity but without state or log has lost them. One without
//! an identity has lost it, unless it has only those first entries. A member that joins a running
//! cluster starts with an empty log.

use std::sync::Arc;

use quorate_raft::{HardState, LogStore, LogWrite, bootstrap};
use quorate_state::{
    apply::{Applier, EtcdSettings, SharedState},
    membership::{Member, Membership},
};
use quorate_storage::{
    backend::Backend,
    data_dir::{
        DataDir, DataDirError, StoredIdentity,
        paths::{log_dir, log_files, state_file},
    },
    wal::{EngineLog, FileSizes},
};

use super::{error::ServeError, new_member::NewMember};
use crate::{config::ServerConfig, offline::recovery::force_new_cluster, server::Identity};

/// Term of the first log entries.
const FIRST_TERM: u64 = 1;

/// Member ids and their peer URLs.
type Seeds = Vec<(u64, Vec<String>)>;

/// An open and complete data directory.
pub struct OpenedMember {
    pub dir: Arc<DataDir>,
    pub backend: Arc<Backend>,
    pub state: SharedState,
    pub applier: Applier,
    pub log: Arc<EngineLog>,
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
    log_files: FileSizes,
) -> Result<OpenedMember, ServeError> {
    open_or_create(config, log_files, || Ok(NewMember::from_flags(config)?))
}

/// Opens the data directory of `config`, or creates a new one for the member that `new_member`
/// returns.
pub(crate) fn open_or_create(
    config: &ServerConfig,
    log_files: FileSizes,
    new_member: impl FnOnce() -> Result<NewMember, ServeError>,
) -> Result<OpenedMember, ServeError> {
    let dir = Arc::new(DataDir::open(&config.data_dir, config.wal_dir.as_deref())?);
    let stored = dir.identity()?;
    let backend = Arc::new(Backend::open(dir.open_state()?)?);
    let state = SharedState::load(Arc::clone(&backend))?;
    let mut applier = Applier::open(state.clone())?;
    applier.etcd_settings = EtcdSettings {
        lease_ttl_secs_min: config.lease_ttl_secs_min(),
        learners_max: config.max_learners as u64,
    };

    let log_lost = || DataDirError::LogLost {
        log: dir.log().display().to_string(),
        data_dir: config.data_dir.display().to_string(),
    };
    // An empty log must not be created beside the real one, in case `--wal-dir` is wrong.
    if stored.is_some() && !dir.has_log()? {
        return Err(log_lost().into());
    }
    let mut log = Arc::new(EngineLog::open_sized(dir.log(), log_files)?);
    let found = log.state()?;
    if found.is_empty() && applier.applied().index > 0 {
        return Err(log_lost().into());
    }
    if stored.is_none() && !found.is_empty() {
        let last_term = found.last.term.max(found.hard_state.term);
        let has_run =
            applier.applied().index > 0 || found.start.index > 0 || last_term > FIRST_TERM;
        if has_run {
            return Err(dir.identity_lost().into());
        }
        // The first start was interrupted, and may have had other flags.
        drop(log);
        drop(EngineLog::recreate(dir.log())?);
        log = Arc::new(EngineLog::open_sized(dir.log(), log_files)?);
    }

    let (identity, seeds) = match stored {
        Some(stored) => {
            check_same_member(config, &stored, &state.members.read())?;
            // Only `snap` and `wal` were replaced, by those of a restore with other ids.
            let is_just_restored = found.start == found.last && found.last.term == FIRST_TERM;
            let is_listed = state.members.read().get(stored.member_id).is_some();
            if is_just_restored && !is_listed {
                return Err(DataDirError::OtherState {
                    path: config.data_dir.display().to_string(),
                }
                .into());
            }
            (
                Identity {
                    cluster_id: stored.cluster_id,
                    member_id: stored.member_id,
                },
                Vec::new(),
            )
        }
        None => create(config, &dir, log.as_ref(), new_member()?)?,
    };
    // A member that joins has an empty log, so there are no members to remove.
    if config.force_new_cluster && log.state()?.last.index > 0 {
        force_new_cluster(
            Arc::clone(&backend.state().durable),
            log.as_ref(),
            identity.member_id,
        )?;
    }
    tracing::info!(
        cluster_id = %format!("{:x}", identity.cluster_id),
        member_id = %format!("{:x}", identity.member_id),
        applied_index = applier.applied().index,
        revision = state.store.current_revision(),
        "opened data directory"
    );
    Ok(OpenedMember {
        dir,
        backend,
        state,
        applier,
        log,
        identity,
        seeds,
    })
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
    match open_or_create(config, FileSizes::default(), no_member) {
        Ok(_) | Err(ServeError::IdentityGone { .. }) => Ok(()),
        Err(error) => Err(error),
    }
}

/// Fills a new data directory: the first log entries if there are any, then the identity.
fn create(
    config: &ServerConfig,
    dir: &DataDir,
    log: &dyn LogStore,
    member: NewMember,
) -> Result<(Identity, Seeds), ServeError> {
    let NewMember {
        identity,
        members,
        peers,
        term,
    } = member;
    if !members.is_empty() {
        bootstrap(
            log,
            members
                .iter()
                .map(|member| (member.id, member.encode().into()))
                .collect(),
        )?;
    }
    dir.set_identity(identity.cluster_id, identity.member_id, &config.name)?;
    if members.is_empty() && term > 0 {
        // A term near its own is always plausible to a member, even if its clock is set back. See
        // `raft/message_checks.rs`.
        log.write(&[LogWrite {
            hard_state: Some(HardState {
                term,
                ..HardState::default()
            }),
            ..LogWrite::default()
        }])?;
    }
    Ok((identity, peers))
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

    use quorate_storage::backend::Generation;

    use super::*;
    use crate::config::{JoinConfig, JoinList, Secret};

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
            let opened = open_or_create(&config, FileSizes::default(), joins).unwrap();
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
