//! Two faults at once, after which a connected quorum remains. The simulator tries all such pairs.

use super::{keys, write};
use crate::common::{
    frozen_thread::FrozenThread,
    sites::{CUT, Sites},
};

/// Regression: the leader's heartbeats kept the witness from voting for the follower.
#[tokio::test]
async fn follower_replaces_a_leader_without_disk_and_link() {
    let mut sites = Sites::start(2, "--witness").await;
    sites.cluster.move_leader(0).await;
    write(sites.at(0), "before").await;
    assert_eq!(keys(sites.at(1)).await, ["before"]);

    let disk = FrozenThread::named(sites.at(0), "wal").await;
    write(sites.at(1), "stalled").await;
    sites.set_link(0, 1, CUT);
    write(sites.at(1), "cut").await;

    drop(disk);
    sites.network.heal();
    assert_eq!(keys(sites.at(0)).await, ["before", "cut", "stalled"]);
}
