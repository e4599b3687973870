//! Tests of message streams.

use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::{TcpStream, UnixListener},
    sync::watch,
};
use tonic::Code;

use super::*;
use crate::{
    LeaderLink as _,
    keep_alive::KeepAlive,
    link_limits::REPLICATE_QUEUE_MESSAGES_MAX,
    links::dial::{DialError, Dialled, dial},
};

#[tokio::test]
async fn three_members_exchange_messages_in_order_each_way() {
    let members = [
        Member::start(1).await,
        Member::start(2).await,
        Member::start(3).await,
    ];
    introduce(&members.each_ref());
    for member in &members {
        for peer in members.iter().filter(|peer| peer.id() != member.id()) {
            member.connected_to(peer.id()).await;
        }
    }
    for round in 0..200 {
        for member in &members {
            let peers = members.iter().filter(|peer| peer.id() != member.id());
            // As Raft does: appends and heartbeats for several peers in one call.
            let messages = peers.flat_map(|peer| {
                let from = member.id();
                let to = peer.id();
                [
                    append(from, to, 2 * round, 10),
                    append(from, to, 2 * round + 1, 10),
                    message(kind::HEARTBEAT, from, to, round),
                ]
            });
            member.outbox.send(messages.collect());
        }
        tokio::task::yield_now().await;
    }
    for member in &members {
        until("all arrived", || {
            member.recorded.count(kind::APPEND) == 800
                && member.recorded.count(kind::HEARTBEAT) == 400
        })
        .await;
        for peer in members.iter().filter(|peer| peer.id() != member.id()) {
            let recorded = member.recorded.0.lock();
            let from_peer = |kind| {
                let messages = recorded
                    .messages
                    .iter()
                    .filter(move |message| message.r#type == kind && message.from == peer.id());
                messages.map(|message| message.index).collect::<Vec<_>>()
            };
            assert_eq!(from_peer(kind::APPEND), (0..400).collect::<Vec<_>>());
            assert_eq!(from_peer(kind::HEARTBEAT), (0..200).collect::<Vec<_>>());
            assert!(recorded.unreachable.is_empty());
        }
    }
}

#[tokio::test]
async fn burst_of_messages_spawns_no_task_per_message() {
    let one = Member::start(1).await;
    let two = Member::start(2).await;
    introduce(&[&one, &two]);
    one.connected_to(2).await;
    let runtime = Handle::current();
    let mut sent = 0;
    let mut tasks_max = 0;
    while sent < 50_000 {
        one.outbox.send(
            (sent..sent + 50)
                .map(|index| append(1, 2, index, 100))
                .collect(),
        );
        sent += 50;
        until("the peer keeps up", || {
            two.recorded.0.lock().messages.len() + 2000 > sent as usize
        })
        .await;
        tasks_max = tasks_max.max(runtime.metrics().num_alive_tasks());
    }
    until("all arrived", || {
        two.recorded.0.lock().messages.len() == 50_000
    })
    .await;
    assert_eq!(
        two.recorded.indexes(kind::APPEND),
        (0..50_000).collect::<Vec<_>>()
    );
    assert!(tasks_max < 50, "{tasks_max} tasks");
}

#[tokio::test]
async fn append_of_70_mib_arrives_complete() {
    let one = Member::start(1).await;
    let two = Member::start(2).await;
    introduce(&[&one, &two]);
    one.connected_to(2).await;
    let large = append(1, 2, 7, 70 << 20);
    one.outbox.send(vec![large.clone()]);
    until("it arrived", || two.recorded.count(kind::APPEND) == 1).await;
    assert!(two.recorded.0.lock().messages[0] == large);
    assert!(one.recorded.0.lock().unreachable.is_empty());
}

#[tokio::test]
async fn heartbeats_pass_a_full_append_queue() {
    let one = Member::start(1).await;
    let (url, recorded) = unresponsive_peer::start(2).await;
    one.outbox.set_peers(vec![(2, vec![url])]);
    one.connected_to(2).await;

    let mut sent: usize = 0;
    while one.recorded.0.lock().unreachable.is_empty() {
        one.outbox.send(vec![append(1, 2, sent as u64, 128 << 10)]);
        sent += 1;
        assert!(
            sent < 2 * REPLICATE_QUEUE_MESSAGES_MAX,
            "the queue takes any number"
        );
        tokio::task::yield_now().await;
    }
    // 32 MiB in the queue, and what fits in the HTTP/2 windows. Such entries are not compressed.
    assert!((250..437).contains(&sent), "full after {sent}");
    assert_eq!(one.recorded.0.lock().unreachable, [2]);
    for index in 0..10 {
        one.outbox.send(vec![
            append(1, 2, 0, 128 << 10),
            message(kind::HEARTBEAT, 1, 2, index),
        ]);
        until("the heartbeat arrived", || {
            recorded.count(kind::HEARTBEAT) as u64 == index + 1
        })
        .await;
    }
    assert_eq!(recorded.count(kind::APPEND), 0);
    assert_eq!(
        one.recorded.0.lock().unreachable.len(),
        11,
        "each drop is reported"
    );
}

#[tokio::test]
async fn restarted_peer_is_reconnected() {
    let one = Member::start(1).await;
    let two = Member::start(2).await;
    introduce(&[&one, &two]);
    one.connected_to(2).await;
    two.connected_to(1).await;
    let since = one.outbox.active_since(2).unwrap();
    let ids = two.ids;
    let address = two.address;

    two.stop().await;
    until("the loss is noticed", || {
        one.outbox.active_since(2).is_none()
    })
    .await;
    one.outbox.send(vec![append(1, 2, 1, 10)]);
    until("what could not be sent is reported", || {
        one.recorded.0.lock().unreachable.contains(&2)
    })
    .await;

    let two = Member::start_with(ids, address, Source::default()).await;
    one.connected_to(2).await;
    assert!(one.outbox.active_since(2).unwrap() > since);
    one.outbox.send(vec![append(1, 2, 2, 10)]);
    until("a new message arrived", || {
        two.recorded.indexes(kind::APPEND).contains(&2)
    })
    .await;
    assert_eq!(
        two.recorded.indexes(kind::APPEND),
        [2],
        "what was reported lost does not turn up late"
    );
}

#[tokio::test]
async fn messages_sent_during_the_first_connection_attempt_are_kept() {
    let one = Member::start(1).await;
    let two = Member::start(2).await;
    introduce(&[&one, &two]);
    one.outbox
        .send(vec![message(kind::REQUEST_PRE_VOTE, 1, 2, 5)]);
    until("the vote arrived", || {
        two.recorded.indexes(kind::REQUEST_PRE_VOTE) == [5]
    })
    .await;
}

#[tokio::test]
async fn incoming_call_ends_the_retry_pause() {
    let one = Member::start(1).await;
    // There is no listener yet, so the attempts of member 1 fail.
    let reserved = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = reserved.local_addr().unwrap();
    drop(reserved);
    one.outbox
        .set_peers(vec![(2, vec![format!("http://{address}")])]);
    let peer = one.outbox.peer(2).unwrap();
    let mut pause = std::pin::pin!(crate::links::remote::wait(&peer, Duration::from_secs(3600)));
    assert!(futures_util::FutureExt::now_or_never(&mut pause).is_none());
    let two = Member::start_with(
        Ids {
            cluster_id: CLUSTER,
            member_id: 2,
        },
        address,
        Source::default(),
    )
    .await;
    two.outbox
        .set_peers(vec![(1, vec![format!("http://{}", one.address)])]);
    tokio::time::timeout(DEADLINE, pause)
        .await
        .expect("the call ends the pause");
    one.connected_to(2).await;
}

#[tokio::test]
async fn wrong_cluster_id_and_wrong_member_id_are_refused() {
    let one = Member::start(1).await;
    let strange = Ids {
        cluster_id: 0xbad,
        member_id: 2,
    };
    let stranger =
        Member::start_with(strange, "127.0.0.1:0".parse().unwrap(), Source::default()).await;
    introduce(&[&one, &stranger]);
    let error = dial(&[one.url()], &caller(strange), 1, KeepAlive::CONTROL)
        .await
        .unwrap_err();
    let DialError::Refused { reason, .. } = &error else {
        panic!("{error:?}")
    };
    assert_eq!(
        reason,
        "cluster id mismatch: the call is for bad, this is c1"
    );

    let error = dial(
        &[one.url()],
        &caller(Ids {
            cluster_id: CLUSTER,
            member_id: 2,
        }),
        3,
        KeepAlive::CONTROL,
    )
    .await
    .unwrap_err();
    assert!(
        error
            .to_string()
            .ends_with("member id mismatch: the call is for 3, this is 1"),
        "{error}"
    );

    stranger.outbox.send(vec![
        append(2, 1, 1, 1),
        message(kind::REQUEST_VOTE, 2, 1, 1),
    ]);
    until("the drop is reported", || {
        stranger.recorded.0.lock().unreachable.contains(&1)
    })
    .await;
    assert!(one.recorded.0.lock().messages.is_empty());
    assert!(one.outbox.active_since(2).is_none() && stranger.outbox.active_since(1).is_none());
}

#[tokio::test]
async fn removed_member_is_notified_and_its_messages_are_dropped() {
    let one = Member::start(1).await;
    let two = Member::start(2).await;
    introduce(&[&one, &two]);
    two.connected_to(1).await;
    two.outbox.send(vec![append(2, 1, 1, 1)]);
    until("the first message arrives", || {
        one.recorded.count(kind::APPEND) == 1
    })
    .await;
    one.recorded.0.lock().removed.push(2);
    // An open stream ends with the next message. New ones are refused.
    two.outbox.send(vec![append(2, 1, 2, 1)]);
    until("it is told", || {
        two.recorded.0.lock().removal_reported.contains(&(1, true))
    })
    .await;
    let error = dial(
        &[one.url()],
        &caller(Ids {
            cluster_id: CLUSTER,
            member_id: 2,
        }),
        1,
        KeepAlive::CONTROL,
    )
    .await
    .unwrap_err();
    assert!(matches!(error, DialError::Removed { .. }), "{error}");
    assert_eq!(one.recorded.indexes(kind::APPEND), [1]);
    assert!(one.recorded.0.lock().removal_reported.is_empty());
}

/// Regression test: a learner that was removed while it was disconnected sends no messages. It was
/// never notified and continued to serve old data.
#[tokio::test]
async fn removed_member_that_sends_nothing_is_notified() {
    let one = Member::start(1).await;
    let two = Member::start(2).await;
    introduce(&[&one, &two]);
    two.connected_to(1).await;
    one.recorded.0.lock().is_learner = true;
    one.recorded.0.lock().removed.push(2);
    until("it is told", || {
        two.recorded.0.lock().removal_reported.contains(&(1, false))
    })
    .await;
}

/// Regression test: a leader called a member that did not know it yet, and got no response. This
/// happened when the leader had joined while the member was away, and when the member was new.
#[tokio::test]
async fn unknown_caller_is_reached_at_its_advertised_url() {
    let one = Member::start(1).await;
    let two = Member::start(2).await;
    two.outbox
        .set_peers(vec![(1, vec![one.url()]), (2, vec![two.url()])]);
    one.connected_to(2).await;
    one.outbox.send(vec![append(1, 2, 1, 1)]);
    until("it is answered", || two.recorded.count(kind::APPEND) == 1).await;
    // Since then, member 1 has learned that member 2 was removed.
    one.recorded.0.lock().removed.push(2);
    one.outbox.set_peers(vec![(1, vec![one.url()])]);
    assert!(one.outbox.active_since(2).is_none());
}

#[tokio::test]
async fn misdirected_message_ends_the_stream() {
    let one = Member::start(1).await;
    let ids = Ids {
        cluster_id: CLUSTER,
        member_id: 2,
    };
    let Dialled { client, .. } = dial(&[one.url()], &caller(ids), 1, KeepAlive::CONTROL)
        .await
        .unwrap();
    for wrong in [
        message(kind::HUP, 2, 1, 0),
        message(kind::SNAPSHOT, 2, 1, 0),
        append(2, 1, 0, 1),
        message(kind::HEARTBEAT, 2, 3, 0),
    ] {
        let batch = wire::Batch {
            messages: vec![message(kind::HEARTBEAT, 2, 1, 0), wrong],
            ..Default::default()
        };
        let answers = client
            .clone()
            .control(tokio_stream::once(batch))
            .await
            .unwrap();
        let status = answers.into_inner().message().await.unwrap_err();
        assert_eq!(status.code(), Code::InvalidArgument);
    }
    assert!(one.recorded.0.lock().messages.is_empty());
}

#[tokio::test]
async fn all_urls_of_a_peer_are_tried() {
    let one = Member::start(1).await;
    let two = Member::start(2).await;
    let closed = "http://127.0.0.1:1".to_owned();
    // The first URL is closed, the second cannot be used, and the third belongs to another member.
    one.outbox.set_peers(vec![(
        2,
        vec![closed, "https://127.0.0.1:2".into(), one.url(), two.url()],
    )]);
    one.connected_to(2).await;
}

/// With a long election timeout, each silent URL would otherwise cost many seconds.
#[tokio::test]
async fn next_url_is_tried_beside_a_silent_one() {
    let two = Member::start(2).await;
    let silent = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let urls = [
        format!("http://{}", silent.local_addr().unwrap()),
        two.url(),
    ];
    assert_eq!(dial_patiently(&urls).await, two.url());
}

/// Regression: a handshake that an outage had hit delayed the link until the attempt timed out.
#[tokio::test]
async fn further_connection_begins_beside_a_silent_one() {
    let silent = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let urls = [format!("http://{}", silent.local_addr().unwrap())];
    let two_connections = async {
        (
            silent.accept().await.unwrap(),
            silent.accept().await.unwrap(),
        )
    };
    tokio::select! {
        _both = two_connections => {}
        dialled = dial_patiently(&urls) => panic!("{dialled}"),
    }
}

/// Returns the URL at which member 2 answers. No attempt times out before the test does.
async fn dial_patiently(urls: &[String]) -> String {
    let hour = Duration::from_hours(1);
    let dialer = Dialer {
        attempt_timeout: hour,
        ..caller(Ids {
            cluster_id: CLUSTER,
            member_id: 1,
        })
    };
    let patient = KeepAlive {
        timeout: hour,
        ..KeepAlive::CONTROL
    };
    let dialling = dial(urls, &dialer, 2, patient);
    let dialled = tokio::time::timeout(Duration::from_mins(2), dialling).await;
    dialled.unwrap().unwrap().url
}

#[tokio::test]
async fn members_reach_each_other_through_a_unix_socket() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("peer");
    let ids = Ids {
        cluster_id: CLUSTER,
        member_id: 2,
    };
    let recorded = Recorder::default();
    let listener = UnixListener::bind(&path).unwrap();
    let serving = serve(
        vec![listener.into()],
        Handle::current(),
        Arc::new(recorded.clone()),
        ids,
        None,
        LIMITS,
        Box::pin(std::future::pending()),
    );
    tokio::spawn(serving);
    let one = Member::start(1).await;
    one.outbox
        .set_peers(vec![(2, vec![format!("unix://{}", path.display())])]);
    one.connected_to(2).await;
    one.outbox.send(vec![append(1, 2, 4, 1)]);
    until("it arrived", || recorded.indexes(kind::APPEND) == [4]).await;
}

#[tokio::test]
async fn removed_peer_is_disconnected_and_gets_no_messages() {
    let one = Member::start(1).await;
    let two = Member::start(2).await;
    introduce(&[&one, &two]);
    two.connected_to(1).await;
    one.connected_to(2).await;
    one.outbox.set_peers(vec![(1, vec![one.url()])]);
    assert!(one.outbox.active_since(2).is_none());
    one.outbox.send(vec![append(1, 2, 1, 1)]);
    two.outbox.send(vec![append(2, 1, 2, 1)]);
    until("the other way still stands", || {
        one.recorded.indexes(kind::APPEND) == [2]
    })
    .await;
    assert!(two.recorded.0.lock().messages.is_empty());
}

#[tokio::test]
async fn dropped_links_close_their_connections() {
    let one = Member::start(1).await;
    let two = Member::start(2).await;
    let runtime = Handle::current();
    // Each member has one task that listens, and one that ticks.
    until("both are listening", || {
        runtime.metrics().num_alive_tasks() == 4
    })
    .await;
    introduce(&[&one, &two]);
    one.connected_to(2).await;
    two.connected_to(1).await;
    assert!(runtime.metrics().num_alive_tasks() > 4);
    one.outbox.set_peers(Vec::new());
    two.outbox.set_peers(Vec::new());
    until("only the listeners are left", || {
        runtime.metrics().num_alive_tasks() == 4
    })
    .await;
}

/// Forwards bytes in both directions until it is frozen. Then connections stay open, but no data
/// arrives.
pub(super) async fn freezing_proxy(
    target: SocketAddr,
    is_frozen: watch::Receiver<bool>,
) -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    tokio::spawn(async move {
        while let Ok((near, _)) = listener.accept().await {
            let far = TcpStream::connect(target).await.unwrap();
            let (near_in, near_out) = near.into_split();
            let (far_in, far_out) = far.into_split();
            for (mut input, mut output) in [(near_in, far_out), (far_in, near_out)] {
                let mut is_frozen = is_frozen.clone();
                tokio::spawn(async move {
                    let mut buffer = vec![0; 64 << 10];
                    while let Ok(read @ 1..) = input.read(&mut buffer).await {
                        is_frozen.wait_for(|frozen| !frozen).await.unwrap();
                        if output.write_all(&buffer[..read]).await.is_err() {
                            break;
                        }
                    }
                });
            }
        }
    });
    address
}

#[tokio::test]
async fn frozen_connection_is_detected_and_replaced() {
    let one = Member::start(1).await;
    let two = Member::start(2).await;
    let (freeze, is_frozen) = watch::channel(false);
    let proxy = freezing_proxy(two.address, is_frozen).await;
    one.outbox
        .set_peers(vec![(2, vec![format!("http://{proxy}")])]);
    one.outbox.send(vec![message(kind::HEARTBEAT, 1, 2, 1)]);
    until("the heartbeat arrives", || {
        two.recorded.count(kind::HEARTBEAT) == 1
    })
    .await;

    freeze.send_replace(true);
    one.outbox.send(vec![message(kind::HEARTBEAT, 1, 2, 2)]);
    until("the loss is noticed", || {
        one.recorded.0.lock().unreachable.contains(&2)
    })
    .await;
    freeze.send_replace(false);
    until("a heartbeat arrives again", || {
        one.outbox.send(vec![message(kind::HEARTBEAT, 1, 2, 3)]);
        two.recorded.indexes(kind::HEARTBEAT).contains(&3)
    })
    .await;
}

/// Regression test: the cluster lost its quorum although two members could reach the third one. The
/// third could not connect to them, because their addresses had changed or a firewall was in the
/// way.
#[tokio::test]
async fn member_that_cannot_connect_sends_over_the_connections_of_its_peer() {
    let one = Member::start(1).await;
    let closed = "http://127.0.0.1:1".to_owned();
    // The URL that it advertises does not work either.
    let ids = Ids {
        cluster_id: CLUSTER,
        member_id: 3,
    };
    let recorded = Recorder::default();
    let hidden = Outbox::new(
        ids,
        Arc::new(recorded.clone()),
        Arc::new(Source::default()),
        Handle::current(),
        vec![closed.clone()],
    );
    one.outbox
        .set_peers(vec![(1, vec![one.url()]), (3, vec![closed])]);
    hidden.set_peers(vec![(1, vec![one.url()])]);
    until("the other one has connected", || {
        one.outbox.active_since(3).is_some()
    })
    .await;
    for index in 0..50 {
        one.outbox.send(vec![
            append(1, 3, index, 1000),
            message(kind::HEARTBEAT, 1, 3, index),
        ]);
    }
    until("all arrive", || {
        recorded.count(kind::APPEND) == 50 && recorded.count(kind::HEARTBEAT) == 50
    })
    .await;
    assert_eq!(recorded.indexes(kind::APPEND), (0..50).collect::<Vec<_>>());
    drop(hidden);
    until("the loss is noticed", || {
        one.outbox.active_since(3).is_none()
    })
    .await;
}

#[tokio::test]
async fn moved_member_is_reached_at_its_advertised_url() {
    let one = Member::start(1).await;
    let two = Member::start(2).await;
    one.outbox.set_peers(vec![
        (1, vec![one.url()]),
        (2, vec!["http://127.0.0.1:1".into()]),
    ]);
    two.outbox
        .set_peers(vec![(1, vec![one.url()]), (2, vec![two.url()])]);
    // Calls to the leader need a connection that member 1 has made itself.
    let answer = async || {
        one.outbox
            .lease_keep_alive(2, vec![7], Default::default())
            .await
            .ok()
    };
    let started = Instant::now();
    while answer().await != Some(vec![70]) {
        assert!(started.elapsed() < DEADLINE, "the new URL is not used");
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
}

/// Regression: both only knew the other's old URL, until an operator updated the cluster.
#[tokio::test]
async fn two_moved_members_find_each_other_through_a_third() {
    let one = Member::start(1).await;
    let two = Member::start(2).await;
    let three = Member::start(3).await;
    let nowhere = || vec!["http://127.0.0.1:1".to_owned()];
    for member in [&one, &two, &three] {
        member
            .outbox
            .set_peers(vec![(1, vec![one.url()]), (2, nowhere()), (3, nowhere())]);
    }
    two.connected_to(3).await;
    three.connected_to(2).await;
}

/// Regression test: members 1 and 2 were created again with the same flags while member 3 was away.
/// Raft took their logs for the same. Member 3 lacked writes and served old data.
#[tokio::test]
async fn members_with_mismatched_data_directories_exchange_no_messages() {
    let one = Member::start_with_directories(1, &[(1, 13)]).await;
    let two = Member::start_with_directories(2, &[(2, 21)]).await;
    let old = Member::start_with_directories(3, &[(1, 11), (2, 23), (3, 31)]).await;
    introduce(&[&one, &two]);
    one.connected_to(2).await;
    two.connected_to(1).await;
    introduce(&[&one, &two, &old]);
    until("all have noticed", || {
        old.has_met_foreign(1)
            && old.has_met_foreign(2)
            && one.has_met_foreign(3)
            && two.has_met_foreign(3)
    })
    .await;
    for (from, to) in [(&one, 3), (&two, 3), (&old, 1), (&old, 2)] {
        from.outbox.send(vec![
            append(from.id(), to, 1, 1),
            message(kind::REQUEST_VOTE, from.id(), to, 1),
        ]);
        until("the drop is reported", || {
            from.recorded.0.lock().unreachable.contains(&to)
        })
        .await;
    }
    assert!(
        [&one, &two, &old]
            .iter()
            .all(|member| member.recorded.0.lock().messages.is_empty())
    );
}
