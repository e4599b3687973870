//! Tests of the comparison of flags and cluster.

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
