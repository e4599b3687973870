//! Compares the members in the flags with those that the cluster reports.

use std::cmp::Ordering;

use quorate_config::{InitialMember, ServerConfig, limits::CLUSTER_VERSION};
use quorate_server::Identity;
use quorate_state::membership::{UNDECIDED_CLUSTER_VERSION, compare_versions, member_id};

use super::{
    super::{
        discovery::url_target::{UrlTarget, same_targets},
        error::JoinError,
    },
    asking::{Answer, KnownMember},
};

/// Identity of this member in its cluster, and all members.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Found {
    pub identity: Identity,
    pub members: Vec<KnownMember>,
    pub term: u64,
}

/// Chooses a result from the answers of a round; `None` if there are none.
///
/// Any permanent error is returned. Otherwise the result is the first answer that matches the
/// flags, or else the first temporary error.
pub(crate) async fn choose(
    config: &ServerConfig,
    answers: &[Answer],
) -> Option<Result<Found, JoinError>> {
    let first = answers.first()?;
    if let Some(other) = answers
        .iter()
        .find(|answer| answer.cluster_id != first.cluster_id)
    {
        return Some(Err(JoinError::TwoClusters {
            first: first.cluster_id,
            second: other.cluster_id,
        }));
    }
    let mut listed = Vec::with_capacity(config.initial_cluster.len());
    for member in &config.initial_cluster {
        listed.push((member, UrlTarget::resolve_all(&member.peer_urls).await));
    }
    let mut chosen = None;
    for answer in answers {
        let mut known = Vec::with_capacity(answer.members.len());
        for member in &answer.members {
            known.push((member, UrlTarget::resolve_all(&member.peer_urls).await));
        }
        let verdict = check_version(&answer.cluster_version)
            .and_then(|()| match_members(config, answer, &listed, &known));
        match verdict {
            Err(error) if !error.is_temporary() => return Some(Err(error)),
            Ok(found) if !matches!(chosen, Some(Ok(_))) => chosen = Some(Ok(found)),
            Err(error) if chosen.is_none() => chosen = Some(Err(error)),
            _ => {}
        }
    }
    chosen
}

/// Refuses a cluster version that this program does not support. An undecided version is accepted.
fn check_version(cluster: &str) -> Result<(), JoinError> {
    let min = UNDECIDED_CLUSTER_VERSION;
    let is_known = compare_versions(min, cluster).is_some_and(Ordering::is_le)
        && compare_versions(cluster, CLUSTER_VERSION).is_some_and(Ordering::is_le);
    if cluster.is_empty() || is_known {
        return Ok(());
    }
    Err(JoinError::OtherVersion {
        cluster: cluster.to_owned(),
        min,
        max: CLUSTER_VERSION,
    })
}

/// Checks that the flags and the cluster list the same members. Source: etcd 3.7,
/// `ValidateClusterAndAssignIDs` in `server/etcdserver/api/membership/cluster.go`.
fn match_members(
    config: &ServerConfig,
    answer: &Answer,
    listed: &[(&InitialMember, Vec<UrlTarget>)],
    known: &[(&KnownMember, Vec<UrlTarget>)],
) -> Result<Found, JoinError> {
    let cluster = || {
        answer
            .members
            .iter()
            .map(|member| describe(&member.name, &member.peer_urls))
            .collect::<Vec<_>>()
    };
    let find = |targets: &[UrlTarget]| {
        known
            .iter()
            .find(|(_, theirs)| same_targets(targets, theirs))
            .map(|(member, _)| *member)
    };
    let own = listed.iter().find(|(member, _)| member.name == config.name);
    let Some(own_known) = own.and_then(|(_, targets)| find(targets)) else {
        let peer_urls = own
            .map_or(&config.initial_advertise_peer_urls, |(member, _)| {
                &member.peer_urls
            })
            .clone();
        let name = config.name.clone();
        let cluster_id = answer.cluster_id;
        return Err(JoinError::NotInCluster {
            kind: config.kind,
            name,
            peer_urls,
            cluster_id,
            cluster: cluster(),
        });
    };
    if own_known.has_started() {
        return Err(already_started(config, own_known, answer));
    }
    if listed.len() != known.len() {
        let listed = listed
            .iter()
            .map(|(member, _)| describe(&member.name, &member.peer_urls))
            .collect();
        return Err(JoinError::OtherCount {
            listed,
            cluster: cluster(),
        });
    }
    // The numbers are equal and no two members in the flags share a URL. So if each is found, the
    // lists are the same.
    if let Some((member, _)) = listed.iter().find(|(_, targets)| find(targets).is_none()) {
        return Err(JoinError::NoSuchMember {
            listed: describe(&member.name, &member.peer_urls),
            cluster: cluster(),
        });
    }
    let identity = Identity {
        cluster_id: answer.cluster_id,
        member_id: own_known.id,
    };
    Ok(Found {
        identity,
        members: answer.members.clone(),
        term: answer.term,
    })
}

/// Refuses to start a new cluster under an id that a running cluster knows. Another cluster may use
/// the same URLs, because its token gives its members other ids.
pub(crate) fn refuse_used_id(
    config: &ServerConfig,
    identity: Identity,
    answer: &Answer,
) -> Result<(), JoinError> {
    let name = config.name.clone();
    let asked = answer.url.clone();
    let cluster_id = answer.cluster_id;
    let peer_urls = &config.initial_advertise_peer_urls;
    match answer
        .members
        .iter()
        .find(|member| member.id == identity.member_id)
    {
        Some(member) if member.has_started() => Err(already_started(config, member, answer)),
        Some(_) if cluster_id != identity.cluster_id => Err(JoinError::AddedToExisting {
            name,
            asked,
            cluster_id,
        }),
        Some(_) => Ok(()),
        None if answer.was_removed => Err(JoinError::Removed {
            id: identity.member_id,
            name,
            asked,
            cluster_id,
            peer_urls: peer_urls.clone(),
        }),
        None => {
            // The member may have been added later, with another id.
            let has_token = |member: &KnownMember| {
                member.id == member_id(&member.peer_urls, &config.initial_cluster_token)
            };
            let is_own = |member: &&KnownMember| {
                member.has_started() && member.peer_urls.iter().any(|url| peer_urls.contains(url))
            };
            let is_same_cluster =
                cluster_id == identity.cluster_id || answer.members.iter().any(has_token);
            if is_same_cluster && let Some(own) = answer.members.iter().find(is_own) {
                return Err(already_started(config, own, answer));
            }
            let waits =
                |member: &KnownMember| !member.has_started() && member.peer_urls == *peer_urls;
            if answer.members.iter().any(waits) {
                let cluster_id = format!("{cluster_id:x}");
                tracing::warn!(
                    cluster_id,
                    asked,
                    "another cluster waits for a member at this one's peer URLs; to join it, \
                     start with --initial-cluster-state=existing"
                );
            }
            Ok(())
        }
    }
}

fn already_started(config: &ServerConfig, member: &KnownMember, answer: &Answer) -> JoinError {
    JoinError::AlreadyStarted {
        id: member.id,
        name: if member.name.is_empty() {
            config.name.clone()
        } else {
            member.name.clone()
        },
        asked: answer.url.clone(),
        cluster_id: answer.cluster_id,
        data_dir: config.data_dir.display().to_string(),
        peer_urls: config.initial_advertise_peer_urls.clone(),
    }
}

fn describe(name: &str, peer_urls: &[String]) -> String {
    let name = if name.is_empty() {
        "(not started)"
    } else {
        name
    };
    format!("{name}={}", peer_urls.join("+"))
}

#[cfg(test)]
mod tests;
