//! Compares the members in the flags with those that the cluster reports.

use std::cmp::Ordering;

use quorate_state::membership::{UNDECIDED_CLUSTER_VERSION, compare_versions, member_id};

use super::{
    super::{
        discovery::url_target::{UrlTarget, same_targets},
        error::JoinError,
    },
    asking::{Answer, KnownMember},
};
use crate::{
    config::{InitialMember, ServerConfig, limits::CLUSTER_VERSION},
    server::Identity,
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
            if let Some(own) = answer.members.iter().find(is_own)
                && (cluster_id == identity.cluster_id || answer.members.iter().any(has_token))
            {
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
mod tests {
    use super::*;

    const CLUSTER: u64 = 0xc1;

    /// Members listen on these ports of 127.0.0.1; this member is the first.
    fn config(ports: &[&[u16]]) -> ServerConfig {
        let member = |(at, ports): (usize, &&[u16])| InitialMember {
            name: format!("m{}", at + 1),
            peer_urls: urls(ports),
        };
        ServerConfig {
            name: "m1".into(),
            initial_cluster: ports.iter().enumerate().map(member).collect(),
            initial_advertise_peer_urls: urls(ports[0]),
            ..ServerConfig::default()
        }
    }

    fn urls(ports: &[u16]) -> Vec<String> {
        ports
            .iter()
            .map(|port| format!("http://127.0.0.1:{port}"))
            .collect()
    }

    fn known(id: u64, name: &str, ports: &[u16]) -> KnownMember {
        KnownMember {
            id,
            name: name.into(),
            peer_urls: urls(ports),
            client_urls: urls(if name.is_empty() { &[] } else { &[9] }),
        }
    }

    fn answer(members: Vec<KnownMember>) -> Answer {
        Answer {
            url: "http://asked:1".into(),
            cluster_id: CLUSTER,
            members,
            cluster_version: "3.7.0".into(),
            ..Answer::default()
        }
    }

    async fn verdict(ports: &[&[u16]], answers: &[Answer]) -> Option<Result<Found, JoinError>> {
        choose(&config(ports), answers).await
    }

    #[tokio::test]
    async fn the_cluster_assigns_the_member_id() {
        let answer = answer(vec![known(7, "b", &[3, 2]), known(9, "", &[1])]);
        let found = verdict(&[&[1], &[2, 3]], std::slice::from_ref(&answer))
            .await
            .unwrap()
            .unwrap();
        assert_eq!(
            found.identity,
            Identity {
                cluster_id: CLUSTER,
                member_id: 9
            }
        );
        assert_eq!(found.members, answer.members);
        assert!(verdict(&[&[1], &[2]], &[]).await.is_none());
    }

    #[tokio::test]
    async fn host_names_match_their_addresses() {
        let mut config = config(&[&[1], &[2]]);
        config.initial_cluster[0].peer_urls = vec!["http://localhost:1".into()];
        let answer = answer(vec![known(9, "", &[1]), known(7, "b", &[2])]);
        assert_eq!(
            choose(&config, &[answer])
                .await
                .unwrap()
                .unwrap()
                .identity
                .member_id,
            9
        );
    }

    #[tokio::test]
    async fn unknown_members_get_the_command_to_add_them() {
        let error = verdict(&[&[1], &[2]], &[answer(vec![known(7, "b", &[2])])])
            .await
            .unwrap()
            .unwrap_err();
        let text = error.to_string();
        assert!(
            text.ends_with("add it first: quorate member add m1 --peer-urls=http://127.0.0.1:1"),
            "{text}"
        );
        assert!(
            text.contains("cluster c1, whose members are b=http://127.0.0.1:2;"),
            "{text}"
        );
    }

    #[tokio::test]
    async fn errors_show_both_lists() {
        let cluster = answer(vec![
            known(7, "b", &[2]),
            known(8, "c", &[3]),
            known(9, "", &[1]),
        ]);
        let error = verdict(&[&[1], &[2]], &[cluster])
            .await
            .unwrap()
            .unwrap_err()
            .to_string();
        assert_eq!(
            error,
            "--initial-cluster lists 2 members, m1=http://127.0.0.1:1, m2=http://127.0.0.1:2, \
             but the cluster has 3, b=http://127.0.0.1:2, c=http://127.0.0.1:3, (not \
             started)=http://127.0.0.1:1; list just these"
        );
        let other = answer(vec![known(7, "b", &[2]), known(9, "", &[1])]);
        let error = verdict(&[&[1], &[4]], &[other]).await.unwrap().unwrap_err();
        assert!(
            matches!(&error, JoinError::NoSuchMember { listed, .. } if listed == "m2=http://127.0.0.1:4"),
            "{error}"
        );
    }

    #[tokio::test]
    async fn outdated_answers_are_ignored() {
        let old = answer(vec![known(7, "b", &[2])]);
        let new = answer(vec![known(7, "b", &[2]), known(9, "", &[1])]);
        assert!(
            verdict(&[&[1], &[2]], &[old.clone(), new.clone()])
                .await
                .unwrap()
                .is_ok()
        );
        assert!(verdict(&[&[1], &[2]], &[new, old]).await.unwrap().is_ok());
    }

    #[tokio::test]
    async fn members_that_started_before_are_refused() {
        let fresh = vec![known(7, "b", &[2]), known(9, "", &[1])];
        let started = vec![known(7, "b", &[2]), known(9, "m1", &[1])];
        let error = verdict(&[&[1], &[2]], &[answer(fresh), answer(started)])
            .await
            .unwrap()
            .unwrap_err();
        assert!(
            matches!(error, JoinError::AlreadyStarted { id: 9, .. }),
            "{error}"
        );
        assert!(
            error
                .to_string()
                .ends_with(": quorate member replace 9 m1 --peer-urls=http://127.0.0.1:1"),
            "{error}"
        );
    }

    #[tokio::test]
    async fn answers_of_two_clusters_are_refused() {
        let members = vec![known(7, "b", &[2]), known(9, "", &[1])];
        let other = Answer {
            cluster_id: 0xc2,
            ..answer(members.clone())
        };
        let error = verdict(&[&[1], &[2]], &[answer(members), other])
            .await
            .unwrap()
            .unwrap_err();
        assert_eq!(
            error,
            JoinError::TwoClusters {
                first: 0xc1,
                second: 0xc2
            }
        );
    }

    #[test]
    fn unsupported_cluster_versions_are_refused() {
        for version in ["", "3.0.0", "3.6.0", "3.7.0"] {
            assert_eq!(check_version(version), Ok(()), "{version}");
        }
        for version in ["3.8.0", "4.0.0", "2.3.0", "new"] {
            assert!(check_version(version).is_err(), "{version}");
        }
    }

    #[test]
    fn new_cluster_is_refused_if_a_running_one_knows_the_id() {
        let config = config(&[&[1], &[2]]);
        let identity = Identity {
            cluster_id: 0xaa,
            member_id: 9,
        };
        let check = |answer: &Answer| refuse_used_id(&config, identity, answer);
        // Other members of the same new cluster, which started a moment earlier.
        let beginning = Answer {
            cluster_id: 0xaa,
            ..answer(vec![known(7, "m2", &[2]), known(9, "", &[1])])
        };
        assert_eq!(check(&beginning), Ok(()));
        let started = answer(vec![known(7, "m2", &[2]), known(9, "m1", &[1])]);
        assert!(matches!(
            check(&started),
            Err(JoinError::AlreadyStarted { id: 9, .. })
        ));
        let added = answer(vec![known(7, "m2", &[2]), known(9, "", &[1])]);
        assert!(matches!(
            check(&added),
            Err(JoinError::AddedToExisting { .. })
        ));
        let removed = Answer {
            was_removed: true,
            ..answer(vec![known(7, "m2", &[2])])
        };
        assert!(matches!(
            check(&removed),
            Err(JoinError::Removed { id: 9, .. })
        ));
        assert_eq!(check(&answer(vec![known(7, "m2", &[2])])), Ok(()));
    }

    #[test]
    fn member_that_was_added_later_does_not_found_a_second_cluster() {
        let config = config(&[&[1], &[2]]);
        let founder = known(
            member_id(&urls(&[2]), &config.initial_cluster_token),
            "m2",
            &[2],
        );
        let running = answer(vec![founder, known(5, "m1", &[1])]);
        let refused = refuse_used_id(
            &config,
            Identity {
                cluster_id: 0xaa,
                member_id: 9,
            },
            &running,
        );
        assert!(
            matches!(refused, Err(JoinError::AlreadyStarted { id: 5, .. })),
            "{refused:?}"
        );
    }

    /// Regression: such members were refused as long as a member of the old cluster ran at the same
    /// URLs.
    #[test]
    fn another_token_permits_the_urls_of_an_old_cluster() {
        let identity = Identity {
            cluster_id: 0xaa,
            member_id: 9,
        };
        for name in ["m1", ""] {
            let old = answer(vec![known(7, "m2", &[2]), known(5, name, &[1])]);
            assert_eq!(
                refuse_used_id(&config(&[&[1], &[2]]), identity, &old),
                Ok(())
            );
        }
    }
}
