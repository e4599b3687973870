//! The steps before the data directory is opened: conversion, repair or joining, and binding.

use super::{
    conversion, error::ServeError, joining, new_member::NewMember, opening::blame_directory,
    ports::BoundPorts, repair, tls_files::MemberTls,
};
use crate::{config::ServerConfig, offline::convert::needs_conversion};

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
pub(super) async fn prepare(
    config: &mut ServerConfig,
    tls: &MemberTls,
) -> Result<Prepared, ServeError> {
    if needs_conversion(&conversion::paths_of(config))? {
        // The ports answer probes during the conversion.
        let ports = bind(config, tls)?;
        conversion::convert_directory(config, &ports).await?;
        return Ok(Prepared {
            ports,
            new_member: None,
        });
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
