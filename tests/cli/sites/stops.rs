//! Planned stops beside a witness. Without writes of clients, they make no member stale.

use futures_util::future::join_all;

use super::{keys, write};
use crate::common::{Member, sites::Sites};

/// Starts full members and a witness, of which the first leads and has confirmed one write.
async fn with_one_key(size: usize) -> Sites {
    let mut sites = Sites::start(size, "--witness").await;
    sites.cluster.move_leader(0).await;
    write(sites.at(0), "key").await;
    for member in &sites.cluster.members {
        assert_eq!(keys(member).await, ["key"]);
    }
    sites
}

async fn assert_serve_with_the_witness(sites: &mut Sites, returning: &[usize]) {
    sites.restart(returning.iter().copied()).await;
    assert_eq!(keys(sites.at(returning[0])).await, ["key"]);
}

/// Regression: the leader stopped before it had stored the first entry of its successor.
#[tokio::test]
async fn either_of_two_members_serves_after_each_order_of_stops() {
    for (order, returning) in [([0, 1], 0), ([0, 1], 1), ([1, 0], 0), ([1, 0], 1)] {
        let mut sites = with_one_key(2).await;
        assert!(sites.at(order[0]).terminate().await.success());
        // A read shows that the other member has committed in its term.
        assert_eq!(keys(sites.at(order[1])).await, ["key"]);
        assert!(sites.at(order[1]).terminate().await.success());
        assert_serve_with_the_witness(&mut sites, &[returning]).await;
    }
}

/// A transfer within the second site would add an entry that the first site lacks.
#[tokio::test]
async fn site_that_has_stopped_first_serves_again() {
    let mut sites = with_one_key(4).await;
    for follower in [2, 3] {
        assert!(sites.at(follower).terminate().await.success());
    }
    assert_eq!(keys(sites.at(1)).await, ["key"]);
    for at in [0, 1] {
        assert!(sites.at(at).terminate().await.success());
    }
    assert_serve_with_the_witness(&mut sites, &[2, 3]).await;
}

#[tokio::test]
async fn members_that_stop_at_once_are_not_stale() {
    for (size, returning) in [(2, &[0][..]), (2, &[1]), (4, &[0, 1]), (4, &[2, 3])] {
        let mut sites = with_one_key(size).await;
        let exits = join_all(sites.cluster.members.iter_mut().map(Member::terminate)).await;
        assert!(exits.iter().all(std::process::ExitStatus::success));
        assert_serve_with_the_witness(&mut sites, returning).await;
    }
}
