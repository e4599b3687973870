//! The steps before the data directory is opened: conversion, repair or joining, and binding.

use quorate_config::{ClusterSource, MemberKind, ServerConfig};
use quorate_offline::DataPaths;
use quorate_offline::convert::needs_conversion;
use quorate_server::Waiting;
use quorate_storage::data_dir::{is_of_witness, notes, paths::state_file};
use tokio::runtime::Handle;

use super::{
    conversion,
    error::ServeError,
    history::replaced::{ANSWER_TIME, Notice},
    joining::{self, callers::Callers},
    managed::entering::{FetchSnapshot, enter},
    new_member::NewMember,
    opening::{blame_directory, check_unused},
    ports::BoundPorts,
    recovery, repair,
    restart::Restart,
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
/// `cause` is the reason why an earlier member of this process has stopped.
/// From the first step on, `runtime` answers probes with the reasons in `waiting`.
pub(super) async fn prepare(
    config: &mut ServerConfig,
    tls: &MemberTls,
    cause: Option<Restart>,
    snapshot: Option<FetchSnapshot>,
    waiting: &Waiting,
    runtime: &Handle,
) -> Result<Prepared, ServeError> {
    let is_just_replaced = matches!(cause, Some(Restart::Replaced(_)));
    let unusable = match cause {
        Some(Restart::AsNewcomer(reason)) => Some(reason),
        _ => {
            check_kind(config)?;
            None
        }
    };
    let replaced = Notice::of_mark(config)?;
    if let Some(notice) = &replaced
        && !is_just_replaced
        && !notice.may_rejoin(config)
    {
        return Err(ServeError::Replaced(notice.reason.clone()));
    }
    let mut ports = BoundPorts::bind(config, tls, waiting.clone(), runtime)?;
    let new_member = match replaced {
        Some(notice) => follow_successor(config, tls, &mut ports, notice).await?,
        None => prepare_directory(config, tls, &mut ports, unusable, snapshot).await?,
    };
    Ok(Prepared { ports, new_member })
}

/// Tells the other members that their cluster was replaced. Then it joins the new one, or fails.
async fn follow_successor(
    config: &mut ServerConfig,
    tls: &MemberTls,
    ports: &mut BoundPorts,
    notice: Notice,
) -> Result<Option<NewMember>, ServeError> {
    ports.bind_peers(config, tls)?;
    let _reason = ports.waiting.because("its cluster was replaced");
    let reason = notice.reason.clone();
    if let Some(join) = config.join.as_ref().filter(|_| notice.may_rejoin(config)) {
        return tokio::select! {
            entered = enter(config, join, tls, ports, Some(reason), None) => entered,
            never = notice.tell(config, tls) => match never {},
        };
    }
    let exiting = async {
        tokio::time::sleep(ANSWER_TIME).await;
        Err(ServeError::Replaced(reason))
    };
    notice.spread_during(config, tls, ports, exiting).await
}

/// Does the work that the directory needs, and binds the peer ports at the right moment of it.
async fn prepare_directory(
    config: &mut ServerConfig,
    tls: &MemberTls,
    ports: &mut BoundPorts,
    unusable: Option<String>,
    snapshot: Option<FetchSnapshot>,
) -> Result<Option<NewMember>, ServeError> {
    if needs_conversion(&DataPaths::of_member(config))? {
        ports.bind_peers(config, tls)?;
        let _reason = ports.waiting.because("it converts the files of etcd");
        conversion::convert_directory(config).await?;
        return Ok(None);
    }
    if let Some(source) = recovery::unfinished(config) {
        ports.bind_peers(config, tls)?;
        let _reason = ports.waiting.because("it completes a recovery");
        let notice = Notice::of_recovery(config, &source)?;
        let own = config.clone();
        let finishing = run_blocking(move || recovery::finish(&own, &source));
        notice.spread_during(config, tls, ports, finishing).await?;
        return Ok(None);
    }
    repair::review_mark(config)?;
    if let Some(join) = config.join.clone() {
        let damage = notes::damage(&config.data_dir)?.filter(|_| !config.auto_repair);
        let unusable = unusable.or(damage);
        if unusable.is_some() || !config.has_data() {
            ports.bind_peers(config, tls)?;
            if unusable.is_none() {
                check_unused(config)?;
            }
            return enter(config, &join, tls, ports, unusable, snapshot).await;
        }
    }
    if config.has_data() {
        repair::repair_if_damaged(config, tls, &ports.waiting).await?;
        ports.bind_peers(config, tls)?;
        return Ok(None);
    }
    prepare_new_member(config, tls, ports).await.map(Some)
}

/// Refuses a directory of another kind of member.
fn check_kind(config: &ServerConfig) -> Result<(), ServeError> {
    let root = &config.data_dir;
    let path = root.display().to_string();
    let is_witness = config.kind == MemberKind::Witness;
    if !is_witness && is_of_witness(root) {
        return Err(ServeError::WitnessDirectory { path });
    }
    if is_witness && state_file(root).exists() {
        return Err(ServeError::NoWitnessDirectory { path });
    }
    Ok(())
}

async fn prepare_new_member(
    config: &mut ServerConfig,
    tls: &MemberTls,
    ports: &mut BoundPorts,
) -> Result<NewMember, ServeError> {
    let _reason = ports.waiting.because(match config.cluster_source {
        ClusterSource::Service(_) => "it waits for the other members at the discovery service",
        _ => "it has no data, and asks the other members for its cluster",
    });
    let callers = Callers::default();
    let find_cluster = async |config: &ServerConfig| {
        joining::find(config, &callers)
            .await
            .map_err(|error| blame_directory(config, error))
    };
    let member;
    let system_chooses_peer_port = config.listen_peer.iter().any(|url| !url.address.is_fixed());
    if config.join_existing && config.kind != MemberKind::Full {
        ports.bind_peers(config, tls)?;
        member = tokio::select! {
            found = find_cluster(config) => found?,
            error = callers.listen(config, ports) => return Err(error),
        };
    } else if system_chooses_peer_port {
        // The member's id is derived from its peer URLs, so the port must be known first.
        ports.bind_peers(config, tls)?;
        member = find_cluster(config).await?;
    } else {
        // Founders that start together query each other. An unbound port fails such a query at
        // once. A port that is bound but not served yet would let both members wait.
        member = find_cluster(config).await?;
        ports.bind_peers(config, tls)?;
    }

    let is_only_founder = member.members.len() == 1;
    if is_only_founder {
        joining::refuse_running_cluster(config, member.identity, ports)
            .await
            .map_err(|error| blame_directory(config, error.into()))?;
    }
    Ok(member)
}
