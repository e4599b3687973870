//! The steps before the data directory is opened: conversion, repair or joining, and binding.

use quorate_config::{MemberKind, ServerConfig};
use quorate_offline::DataPaths;
use quorate_offline::convert::needs_conversion;
use quorate_storage::data_dir::{is_of_witness, notes, paths::state_file};

use super::{
    conversion,
    error::ServeError,
    joining,
    managed::entering::{FetchSnapshot, enter},
    new_member::NewMember,
    opening::{blame_directory, check_unused},
    ports::BoundPorts,
    recovery, repair,
    threads::run_blocking,
    tls_files::MemberTls,
};

/// A member that can open its data directory.
pub(super) struct Prepared {
    /// They are bound before the directory is opened, so a second start with the same ports
    /// changes nothing.
    pub ports: BoundPorts,
    /// `None` if the directory has data.
    pub new_member: Option<NewMember>,
}

/// Converts or repairs the data directory if that is needed, or finds the cluster if the directory
/// is new. In `config`, advertised URLs with port 0 get the port that the system has chosen.
///
/// With `--join`, `unusable` is the reason why an earlier start could not use the data.
pub(super) async fn prepare(
    config: &mut ServerConfig,
    tls: &MemberTls,
    unusable: Option<String>,
    snapshot: Option<FetchSnapshot>,
) -> Result<Prepared, ServeError> {
    if unusable.is_none() {
        check_directory(config)?;
    }
    if needs_conversion(&DataPaths::of_member(config))? {
        // The ports answer probes during the conversion.
        let ports = bind(config, tls)?;
        conversion::convert_directory(config, &ports).await?;
        return Ok(Prepared {
            ports,
            new_member: None,
        });
    }
    if let Some(source) = recovery::unfinished(config) {
        let ports = bind(config, tls)?;
        let config = config.clone();
        tokio::select! {
            finished = run_blocking(move || recovery::finish(&config, &source)) => finished?,
            never = ports.answer_probes() => match never {},
        }
        return Ok(Prepared {
            ports,
            new_member: None,
        });
    }
    repair::review_mark(config)?;
    if let Some(join) = config.join.clone() {
        let damage = notes::damage(&config.data_dir)?.filter(|_| !config.auto_repair);
        let unusable = unusable.or(damage);
        if unusable.is_some() || !config.has_data() {
            let ports = bind(config, tls)?;
            if unusable.is_none() {
                check_unused(config)?;
            }
            let new_member = enter(config, &join, tls, &ports, unusable, snapshot).await?;
            return Ok(Prepared { ports, new_member });
        }
    }
    if config.has_data() {
        repair::repair_if_damaged(config, tls).await?;
        return Ok(Prepared {
            ports: bind(config, tls)?,
            new_member: None,
        });
    }
    prepare_new_member(config, tls).await
}

/// Refuses a directory of another kind of member, or of a cluster that was replaced.
fn check_directory(config: &ServerConfig) -> Result<(), ServeError> {
    let root = &config.data_dir;
    let path = root.display().to_string();
    let is_witness = config.kind == MemberKind::Witness;
    if !is_witness && is_of_witness(root) {
        return Err(ServeError::WitnessDirectory { path });
    }
    if is_witness && state_file(root).exists() {
        return Err(ServeError::NoWitnessDirectory { path });
    }
    match notes::replacement(root)? {
        Some(reason) => Err(ServeError::Replaced(reason)),
        None => Ok(()),
    }
}

async fn prepare_new_member(
    config: &mut ServerConfig,
    tls: &MemberTls,
) -> Result<Prepared, ServeError> {
    let find_cluster = async |config: &ServerConfig| {
        joining::find(config)
            .await
            .map_err(|error| blame_directory(config, error))
    };
    let ports;
    let member;
    let system_chooses_peer_port = config.listen_peer.iter().any(|url| !url.address.is_fixed());
    if system_chooses_peer_port {
        // The member's id is derived from its peer URLs, so the port must be known first.
        ports = bind(config, tls)?;
        member = find_cluster(config).await?;
    } else {
        // Founders that start together query each other. An unbound port fails such a query at
        // once. A port that is bound but not served yet would let both members wait.
        member = find_cluster(config).await?;
        ports = bind(config, tls)?;
    }

    let is_only_founder = member.members.len() == 1;
    if is_only_founder {
        joining::refuse_running_cluster(config, member.identity, &ports)
            .await
            .map_err(|error| blame_directory(config, error.into()))?;
    }
    Ok(Prepared {
        ports,
        new_member: Some(member),
    })
}

fn bind(config: &mut ServerConfig, tls: &MemberTls) -> Result<BoundPorts, ServeError> {
    let ports = BoundPorts::bind(config, tls)?;
    ports.advertise_chosen_ports(config);
    Ok(ports)
}
