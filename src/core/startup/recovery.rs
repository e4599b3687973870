//! Makes a new cluster of one member from a survivor's data, in the same data directory.
//!
//! The request moves aside together with the data, and is removed last. So each start can tell
//! whether a recovery is unfinished.

use std::path::{Path, PathBuf};

use quorate_config::{InitialMember, ServerConfig};
use quorate_offline::{
    DataPaths,
    recovery::{Rebuild, check_rebuild_in_place, rebuild},
};
use quorate_storage::data_dir::{is_used, recovery_offer, set_aside};

use crate::error::ServeError;

/// Sets the data of the stopped member aside, as the source of a recovery. If the recovery would
/// fail, the request is dropped instead, and the member can start as before.
pub(crate) fn begin(config: &ServerConfig) -> Result<(), ServeError> {
    let survivor = DataPaths {
        data_dir: config.data_dir.clone(),
        wal_dir: config.wal_dir.clone(),
    };
    if let Err(error) = check_rebuild_in_place(&survivor) {
        tracing::error!(%error, "the recovery cannot begin; the data stays in place");
        return Ok(recovery_offer::withdraw(&config.data_dir)?);
    }
    recovery_offer::accept(&config.data_dir)?;
    Ok(set_aside::set_aside(
        &config.data_dir,
        config.wal_dir.as_deref(),
    )?)
}

/// Returns the source of a recovery that has begun.
pub(crate) fn unfinished(config: &ServerConfig) -> Option<PathBuf> {
    let mut earlier = set_aside::directories(&config.data_dir).into_iter();
    earlier.find(|dir| recovery_offer::is_requested(dir))
}

/// Writes the new member's files, unless an earlier attempt has done that.
pub(crate) fn finish(config: &ServerConfig, source: &Path) -> Result<(), ServeError> {
    let paths = |dir: &Path| DataPaths {
        data_dir: dir.to_owned(),
        wal_dir: None,
    };
    let fill = |staging: &Path| {
        let wanted = Rebuild {
            from: paths(source),
            to: paths(staging),
            name: config.name.clone(),
            advertise_peer_urls: config.initial_advertise_peer_urls.clone(),
            initial_cluster: vec![InitialMember {
                name: config.name.clone(),
                peer_urls: config.initial_advertise_peer_urls.clone(),
            }],
            token: None,
            bump_revision: None,
            mark_compacted: true,
        };
        rebuild(&wanted, false).map(drop)
    };
    if !is_used(&config.data_dir) {
        set_aside::fill_atomically(&config.data_dir, fill)?;
    }
    recovery_offer::withdraw(source)?;
    let others = match config.join {
        Some(_) => "the others join it",
        None => "add others with `quorate member add`",
    };
    tracing::warn!("recovered a new cluster from this member's data; {others}");
    Ok(())
}
