//! `--join` and the flags around it.

use std::{fmt, path::Path};

use quorate_core::config::{InitialMember, JoinConfig, JoinList, MemberKind, Secret, ServerConfig};
use quorate_net::text;

use crate::{
    error::ConfigError,
    flags::{self, Flag},
    settings::Settings,
};

/// A shorter secret could be guessed from one recorded query.
const SECRET_BYTES_MIN: usize = 16;
/// The default of `--max-learners` with `--join`: all other members of a large cluster.
const LEARNERS_MAX: usize = 8;

/// Adds the settings of `--join` to a configuration that has its TLS settings.
pub(super) fn add_join(settings: &Settings, server: &mut ServerConfig) -> Result<(), ConfigError> {
    if settings.get(flags::INITIAL_RESTORE).is_empty() {
        let details: [&Flag; 3] = [
            flags::INITIAL_RESTORE_AFTER_LOSS,
            flags::INITIAL_RESTORE_IDENTITY,
            flags::INITIAL_RESTORE_TIMELINE,
        ];
        settings.refuse_any(&details, "it needs --initial-restore")?;
    }
    let urls = settings.get(flags::JOIN);
    let list = match settings.get(flags::JOIN_FILE) {
        Some(path) => {
            settings.refuse_any(&[flags::JOIN], "--join-file lists the members")?;
            JoinList::File(path)
        }
        None if urls.is_empty() => {
            let details: [&Flag; 4] = [
                flags::JOIN_SECRET_FILE,
                flags::NO_FOUNDING_FILE,
                flags::STOP_WAIT,
                flags::INITIAL_RESTORE,
            ];
            return settings.refuse_any(&details, "it needs --join or --join-file");
        }
        None => JoinList::Fixed(urls),
    };
    let why = "with --join, the members form their cluster themselves";
    if server.join_existing {
        follow_printed_settings(settings, server);
    } else {
        settings.refuse_any(&[flags::INITIAL_CLUSTER], why)?;
    }
    let manual: [&Flag; 4] = [
        flags::INITIAL_CLUSTER_TOKEN,
        flags::DISCOVERY_SRV,
        flags::DISCOVERY_ENDPOINTS,
        flags::FORCE_NEW_CLUSTER,
    ];
    settings.refuse_any(&manual, why)?;
    if settings.source(flags::MAX_LEARNERS).is_none() {
        server.max_learners = LEARNERS_MAX;
    }
    server.join = Some(JoinConfig {
        list,
        secret: secret(settings, server)?,
        no_founding_file: settings.get(flags::NO_FOUNDING_FILE),
        stop_wait: settings.get(flags::STOP_WAIT),
    });
    Ok(())
}

/// Accepts the settings that `member add` prints. The list leads to the cluster, so they only keep
/// this member from founding an empty one.
fn follow_printed_settings(settings: &Settings, server: &mut ServerConfig) {
    server.initial_cluster = vec![InitialMember {
        name: server.name.clone(),
        peer_urls: server.initial_advertise_peer_urls.clone(),
    }];
    // The settings may stay for years, and must not block a restore then.
    server.join_existing = settings.get(flags::INITIAL_RESTORE).is_empty();
}

/// Reads `--witness` and `--standby`.
pub(super) fn kind(settings: &Settings) -> Result<MemberKind, ConfigError> {
    if settings.get(flags::WITNESS) {
        let for_data: [&Flag; 2] = [flags::STANDBY, flags::FORCE_NEW_CLUSTER];
        settings.refuse_any(&for_data, "a witness has no data")?;
        return Ok(MemberKind::Witness);
    }
    if settings.get(flags::STANDBY) {
        return Ok(MemberKind::Standby);
    }
    Ok(MemberKind::Full)
}

fn secret(settings: &Settings, server: &ServerConfig) -> Result<Secret, ConfigError> {
    let Some(path) = settings.get(flags::JOIN_SECRET_FILE) else {
        let has_only_tls = server.listen_peer.iter().all(|url| url.tls);
        if has_only_tls && server.peer_tls.ca.is_some() {
            return Ok(Secret::default());
        }
        return Err(ConfigError::Refused {
            flag: flags::JOIN.name,
            why: "any process could join; give --join-secret-file, or use TLS between the members \
                  with --peer-trusted-ca-file",
        });
    };
    let unusable = |why: &dyn fmt::Display| unusable(flags::JOIN_SECRET_FILE, &path, why);
    let text = text::read(&path).map_err(|error| unusable(&error))?;
    if text.trim().len() < SECRET_BYTES_MIN {
        return Err(unusable(&format!(
            "it must have at least {SECRET_BYTES_MIN} characters"
        )));
    }
    Ok(Secret(text.trim().to_owned()))
}

pub(super) fn unusable(flag: &Flag, path: &Path, why: &dyn fmt::Display) -> ConfigError {
    ConfigError::FlagFile {
        flag: flag.name,
        path: path.to_owned(),
        why: why.to_string(),
    }
}
