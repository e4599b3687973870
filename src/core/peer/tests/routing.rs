//! Tests of relays, and of the report that a peer has stopped.

use tokio::{net::TcpStream, sync::watch, task::JoinSet};

use super::{links::freezing_proxy, snapshots, *};
use crate::{
    Detour, LeaderLink as _,
    keep_alive::KeepAlive,
    link_limits::QUICK_RETRY_AFTER,
    links::dial::{dial, dial_via},
};

/// Gives a member one URL for each peer.
fn set_peers(member: &Member, peers: &[(u64, SocketAddr)]) {
    let with_url = |&(id, address)| (id, vec![format!("http://{address}")]);
    member
        .outbox
        .set_peers(peers.iter().map(with_url).collect());
}

/// Connects the members 1, 2 and 3. The result cuts the link between the first two.
async fn triangle([one, two, three]: [&Member; 3], is_cut: bool) -> watch::Sender<bool> {
    let (cut, is_cut) = watch::channel(is_cut);
    for (from, to) in [(one, two), (two, one)] {
        let proxy = freezing_proxy(to.address, is_cut.clone()).await;
        set_peers(from, &[(to.id(), proxy), (3, three.address)]);
    }
    set_peers(three, &[(1, one.address), (2, two.address)]);
    cut
}

/// Sends messages on both streams until they arrive. Like Raft, it expects losses.
async fn exchange(from: &Member, to: &Member, index: u64) {
    for kind in [kind::APPEND, kind::HEARTBEAT] {
        until("a message arrives", || {
            from.outbox
                .send(vec![message(kind, from.id(), to.id(), index)]);
            to.recorded.indexes(kind).contains(&index)
        })
        .await;
    }
}

#[tokio::test]
async fn messages_calls_and_snapshots_take_a_detour_and_return() {
    let one = Member::start_hidden(1).await;
    let two = Member::start_hidden(2).await;
    let three = Member::start(3).await;
    let cut = triangle([&one, &two, &three], false).await;
    one.connected_to(2).await;
    two.connected_to(1).await;

    cut.send_replace(true);
    let interrupted = one
        .outbox
        .lease_keep_alive(2, vec![5], Default::default())
        .await
        .unwrap_err();
    assert_eq!(interrupted.code(), tonic::Code::Unavailable);
    exchange(&one, &two, 1).await;
    exchange(&two, &one, 1).await;
    until("both streams of both sides are reported", || {
        // Only one of them carries the entries of this member.
        let recorded = one.recorded.0.lock();
        !recorded.unreachable.is_empty() && recorded.route_changes.len() >= 3
    })
    .await;
    assert_eq!(
        one.outbox
            .lease_keep_alive(2, vec![5], Default::default())
            .await
            .unwrap(),
        [50]
    );
    one.outbox.send(vec![snapshots::request(1, 2)]);
    until("the snapshot arrives", || {
        two.recorded.0.lock().installed == 1
    })
    .await;
    until("the detour is shown", || {
        one.outbox.detours() == [Detour { to: 2, via: 3 }]
    })
    .await;
    until("the relay knows of it", || three.outbox.is_link_cut(1, 2)).await;
    assert_eq!(three.recorded.0.lock().messages, []);

    cut.send_replace(false);
    until("the detour ends", || one.outbox.detours().is_empty()).await;
    three.stop().await;
    exchange(&one, &two, 2).await;
    assert!(!one.recorded.0.lock().stopped.contains(&2));
}

/// The relay has never met the old directory of member 2, so it accepts the new one.
#[tokio::test]
async fn relay_does_not_hide_a_lost_data_directory() {
    let one = Member::start_with_directories(1, &[(1, 11), (2, 21)]).await;
    let two = Member::start_with_directories(2, &[(2, 22)]).await;
    let three = Member::start_with_directories(3, &[(3, 31)]).await;
    let _cut = triangle([&one, &two, &three], true).await;
    until("both notice the mismatch", || {
        one.outbox.send(vec![append(1, 2, 1, 10)]);
        one.has_met_foreign(2) && two.has_met_foreign(1)
    })
    .await;
    assert_eq!(two.recorded.0.lock().messages, []);
}

#[tokio::test]
async fn only_calls_between_members_are_relayed() {
    let one = Member::start(1).await;
    let two = Member::start(2).await;
    let three = Member::start(3).await;
    introduce(&[&one, &two, &three]);
    let receiver = three.outbox.peer(2).unwrap();
    until("the relay has a link", || {
        receiver.direct_channel.load().is_some()
    })
    .await;
    let refusal = async |cluster_id, member_id, to| {
        let dialer = caller(Ids {
            cluster_id,
            member_id,
        });
        let dialled = dial_via(&[three.url()], &dialer, to, Some(3), KeepAlive::CONTROL).await;
        dialled.err().map(|error| error.to_string())
    };
    assert_eq!(refusal(CLUSTER, 1, 2).await, None);
    for (cluster, from, to, reason) in [
        (CLUSTER, 9, 2, "9 is not a member"),
        (CLUSTER, 1, 9, "no direct link to member 9"),
        (CLUSTER + 1, 1, 2, "cluster id mismatch"),
    ] {
        let text = refusal(cluster, from, to).await.unwrap();
        assert!(text.contains(reason), "{text}");
    }
}

/// Regression: the relay refused calls after a proxy had reset the connection of its pings.
#[tokio::test]
async fn relay_connects_if_it_has_no_shared_connection() {
    let one = Member::start(1).await;
    let two = Member::start(2).await;
    let three = Member::start(3).await;
    introduce(&[&one, &two, &three]);
    let receiver = three.outbox.peer(2).unwrap();
    until("the shared connection is taken away", || {
        receiver.direct_channel.swap(None).is_some()
    })
    .await;
    let dialer = caller(one.ids);
    dial_via(&[three.url()], &dialer, 2, Some(3), KeepAlive::CONTROL)
        .await
        .unwrap();
}

#[tokio::test]
async fn closed_port_is_reported_as_a_stop_but_closed_connections_are_not() {
    let one = Member::start_hidden(1).await;
    let two = Member::start(2).await;
    let proxy = TcpListener::bind("127.0.0.1:0").await.unwrap();
    set_peers(&one, &[(2, proxy.local_addr().unwrap())]);
    let mut carried = JoinSet::new();
    for _ in 0..2 {
        let (mut near, _) = proxy.accept().await.unwrap();
        let mut far = TcpStream::connect(two.address).await.unwrap();
        carried.spawn(async move { tokio::io::copy_bidirectional(&mut near, &mut far).await });
    }
    until("the link is old enough for quick attempts", || {
        let since = one.outbox.active_since(2);
        since.is_some_and(|since| since.elapsed() > QUICK_RETRY_AFTER)
    })
    .await;

    drop(carried);
    for _ in 0..6 {
        drop(proxy.accept().await.unwrap());
    }
    assert!(one.recorded.0.lock().stopped.is_empty());
    drop(proxy);
    until("the stop is reported", || {
        one.recorded.0.lock().stopped == [2]
    })
    .await;
}

#[tokio::test]
async fn closed_port_is_no_stop_while_the_peer_is_connected() {
    let one = Member::start_hidden(1).await;
    let two = Member::start_hidden(2).await;
    let proxy = TcpListener::bind("127.0.0.1:0").await.unwrap();
    set_peers(&one, &[(2, proxy.local_addr().unwrap())]);
    set_peers(&two, &[(1, one.address)]);
    let mut carried = JoinSet::new();
    for _ in 0..2 {
        let (mut near, _) = proxy.accept().await.unwrap();
        let mut far = TcpStream::connect(two.address).await.unwrap();
        carried.spawn(async move { tokio::io::copy_bidirectional(&mut near, &mut far).await });
    }
    let peer = one.outbox.peer(2).unwrap();
    until("both sides have connected", || {
        peer.client().is_some() && peer.connectivity.has_inbound_control()
    })
    .await;

    drop(proxy);
    drop(carried);
    until("the link is lost", || peer.client().is_none()).await;
    until("several attempts to connect are refused", || {
        peer.connectivity.failures() >= 6
    })
    .await;
    exchange(&one, &two, 1).await;
    assert!(one.recorded.0.lock().stopped.is_empty());

    set_peers(&two, &[]);
    until("the stop is reported", || {
        one.recorded.0.lock().stopped == [2]
    })
    .await;
}

#[tokio::test]
async fn one_closed_port_of_several_is_no_stop() {
    let open = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let silent = format!("http://{}", open.local_addr().unwrap());
    let dialer = Dialer {
        attempt_timeout: Duration::from_millis(200),
        ..caller(Ids {
            cluster_id: CLUSTER,
            member_id: 1,
        })
    };
    let urls = [silent, "http://127.0.0.1:1".to_owned()];
    let error = dial(&urls, &dialer, 2, KeepAlive::CONTROL)
        .await
        .unwrap_err();
    assert!(!error.is_port_closed(), "{error}");
}
