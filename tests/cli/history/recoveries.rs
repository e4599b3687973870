//! The members of a cluster return after it was recovered or restored without them.

use std::fs;

use futures_util::{StreamExt, stream};

use super::layout::{Layout, STANDBY, Site, WITNESS};
use crate::common::{
    command::{put_with_retries, quorate, stdout},
    faults::network::{From, Rule},
    http::metric,
    remedies::{attempt, fault, refused_step, step},
    sites::{CUT, Sites},
    wait_for, wait_until,
};

const HAS_REPLACED: &str = "has replaced the cluster of this member";

#[derive(Clone, Debug)]
struct Row {
    layout: Layout,
    survivor: usize,
    /// The order in which the others return.
    returning: Vec<usize>,
}

fn row(layout: Layout, survivor: usize, returning: &[usize]) -> Row {
    let returning = returning.to_vec();
    Row {
        layout,
        survivor,
        returning,
    }
}

#[tokio::test]
async fn ordinary_members_stop_beside_their_successor() {
    run(row(Layout::new(3, None, false), 2, &[0, 1])).await;
}

#[tokio::test]
async fn members_with_join_follow_their_successor() {
    run(row(Layout::new(3, None, true), 0, &[1, 2])).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "long search"]
async fn no_replaced_member_serves_in_any_order_of_return() {
    let mut rows = Vec::new();
    for layout in Layout::all() {
        for survivor in (0..layout.processes()).filter(|at| !layout.is_witness(*at)) {
            let mut others: Vec<_> = (0..layout.processes())
                .filter(|at| *at != survivor)
                .collect();
            // Each of them returns first once, and last once.
            let orders = if layout.processes() < 5 {
                others.len()
            } else {
                1
            };
            others.rotate_left(survivor % orders);
            for _ in 0..orders {
                rows.push(row(layout, survivor, &others));
                others.rotate_left(1);
            }
        }
    }
    stream::iter(rows).for_each_concurrent(3, run).await;
}

async fn run(row: Row) {
    let Row {
        layout,
        survivor,
        returning,
    } = row.clone();
    let mut site = Site::start(layout, &[]).await;
    site.write(0, "old").await;
    site.settle().await;
    site.kill(&returning);
    site.recover_one_of(&[survivor]).await;
    site.write(survivor, "new").await;

    site.launch(&returning);
    for &at in &returning {
        assert_replaced_before_serving(&site, at).await;
    }
    for &at in &returning {
        if layout.has_join && layout.other.is_none() {
            assert_eq!(site.keys(at).await, ["new", "old"], "{row:?}");
        } else {
            assert!(fault(site.at(at)).await.contains(HAS_REPLACED), "{row:?}");
        }
    }
    assert_eq!(site.keys(survivor).await, ["new", "old"], "{row:?}");
}

async fn assert_replaced_before_serving(site: &Site, at: usize) {
    site.logs(at, HAS_REPLACED).await;
    let log = site.cluster.members[at].log_of_this_run();
    let (before, _) = log.split_once(HAS_REPLACED).unwrap();
    assert!(!before.contains("ready to serve"), "{log}");
}

/// Restores a backup of the cluster as a cluster of one member, in place of the third.
async fn restore_third(site: &mut Site, backup: &str) {
    let member = site.at(2);
    fs::remove_dir_all(&member.data_dir).unwrap();
    let restore = [
        "snapshot".to_owned(),
        "restore".to_owned(),
        backup.to_owned(),
        format!("--name={}", member.name),
        format!("--data-dir={}", member.data_dir.display()),
        format!("--initial-cluster={}={}", member.name, member.peer_url()),
        format!("--initial-advertise-peer-urls={}", member.peer_url()),
    ];
    step(&site.cluster, &restore).await;
}

/// Saves a backup between two writes, and returns its path.
async fn save(site: &Site) -> String {
    site.write(0, "saved").await;
    let backup = site.cluster.dir().join("backup.db").display().to_string();
    let endpoint = format!("--endpoints={}", site.cluster.members[0].endpoint());
    let mut save = quorate(&[], &["snapshot", "save", &backup, &endpoint]);
    stdout(&mut save).await;
    site.write(0, "later").await;
    backup
}

#[tokio::test]
async fn restored_cluster_replaces_the_members_that_return() {
    let mut site = Site::start(Layout::new(3, None, false), &[]).await;
    let backup = save(&site).await;
    site.kill(&[0, 1, 2]);
    restore_third(&mut site, &backup).await;
    site.restart(&[2]).await;
    site.launch(&[0, 1]);
    for at in 0..2 {
        assert_replaced_before_serving(&site, at).await;
    }
    assert_eq!(site.keys(2).await, ["saved"]);
}

#[tokio::test]
async fn backup_that_is_restored_on_one_machine_does_not_stop_its_cluster() {
    let mut site = Site::start(Layout::new(3, None, false), &[]).await;
    let backup = save(&site).await;
    site.kill(&[2]);
    site.write(0, "later").await;
    restore_third(&mut site, &backup).await;
    site.launch(&[2]);
    assert!(fault(site.at(2)).await.contains("still served"));
    assert!(!site.at(2).log_of_this_run().contains("ready to serve"));

    // It also stays down if it is the first to start after a power cut.
    site.kill(&[0, 1]);
    site.launch(&[2]);
    assert!(fault(site.at(2)).await.contains("still served"));
    site.restart(&[0, 1]).await;
    assert_eq!(site.keys(0).await, ["later", "saved"]);
}

/// The members wait many seconds for the silent one in each round of questions.
#[tokio::test]
async fn silent_standby_does_not_hide_the_cluster_from_a_restored_member() {
    let layout = Layout::new(3, Some(STANDBY), false);
    let mut site = Site::start(layout, &["--election-timeout=5000"]).await;
    let backup = save(&site).await;
    site.at(3).kill();
    let address = format!("127.0.0.1:{}", site.at(3).peer_port);
    let _silent = std::net::TcpListener::bind(address).unwrap();
    site.terminate(&[2]).await;
    site.write(0, "later").await;
    restore_third(&mut site, &backup).await;
    site.launch(&[2]);
    assert!(fault(site.at(2)).await.contains("still served"));
    assert_eq!(site.keys(0).await, ["later", "saved"]);
}

#[tokio::test]
async fn copy_that_is_made_a_cluster_elsewhere_does_not_disturb_the_original() {
    let mut site = Site::start(Layout::new(3, None, false), &[]).await;
    site.write(0, "copied").await;
    site.terminate(&[0]).await;
    let copy = site.copy(0).await;
    site.restart(&[0]).await;
    site.write(0, "later").await;

    let forced = site.cluster.add_extra_member("copy");
    let data_dir = format!("--data-dir={}", copy.display());
    forced.add_flags(&[&data_dir, "--force-new-cluster"]);
    forced.restart().await;
    site.write(3, "elsewhere").await;
    assert_eq!(site.keys(3).await, ["copied", "elsewhere"]);
    assert_eq!(site.keys(0).await, ["copied", "later"]);
    let mut clients = site.cluster.clients().await;
    assert_eq!(clients.status().await.unwrap().errors, [""; 0]);
    let endpoint = site.at(1).endpoint();
    let is_calm = async || metric(&endpoint, "quorate_history_conflicts").await == 0.0;
    wait_until("no conflict is left", is_calm).await;
}

#[tokio::test]
async fn forced_survivor_does_not_give_way_to_the_members_that_it_has_removed() {
    let mut site = Site::start(Layout::new(3, None, false), &[]).await;
    site.terminate(&[0]).await;
    site.write(1, "lost").await;
    site.at(0).add_flags(&["--force-new-cluster"]);
    site.restart(&[0]).await;
    site.write(0, "forced").await;
    for at in 1..3 {
        wait_for("the member exits", async || site.at(at).exited()).await;
    }
    assert_eq!(site.keys(0).await, ["forced"]);
}

#[tokio::test]
async fn empty_site_founds_no_cluster_beside_its_recovered_standby() {
    let mut site = Site::start(Layout::new(2, Some(STANDBY), true), &["--marker-file=none"]).await;
    site.write(0, "old").await;
    site.settle().await;
    site.kill(&[0, 1]);
    site.recover_one_of(&[2]).await;
    let list = format!("--join={},{}", site.at(0).peer_url(), site.at(1).peer_url());
    for at in 0..2 {
        fs::remove_dir_all(&site.at(at).data_dir).unwrap();
        site.at(at).add_flags(&[&list]);
    }
    site.launch(&[0, 1]);
    site.logs(0, "a member of an earlier cluster has called")
        .await;
    assert_eq!(site.keys(2).await, ["old"]);
}

/// The first member has no link to the standby, in either direction.
#[tokio::test]
async fn member_learns_of_the_recovery_from_its_peer() {
    let mut sites = Sites::start(2, STANDBY).await;
    sites.status_with("Standby m3: at most 0.").await;
    (0..2).for_each(|at| sites.set_link(at, 2, CUT));
    let data_dir = sites.remote.data_dir.display().to_string();
    let recovery = ["recover", "in-place", &data_dir, "--without-silent"];
    wait_until("the recovery", async || {
        attempt(&sites.cluster, &recovery).await.0 == 0
    })
    .await;

    sites.network.set(From::Member(1), 2, Rule::default());
    for at in [1, 0] {
        assert!(fault(sites.at(at)).await.contains(HAS_REPLACED));
    }
}

#[tokio::test]
async fn stale_member_offers_no_recovery_while_the_witness_follows_a_leader() {
    let mut sites = Sites::start(2, WITNESS).await;
    sites.cluster.move_leader(0).await;
    sites.set_link(0, 1, CUT);
    let write = async |sites: &Sites| {
        let endpoint = sites.cluster.members[0].endpoint();
        put_with_retries(&[endpoint], "only", "copy").await;
    };
    write(&sites).await;
    sites.at(0).kill();
    let has_logged =
        |sites: &Sites, text| sites.cluster.members[1].log_of_this_run().contains(text);
    wait_until("the offer", async || has_logged(&sites, "accept the loss")).await;

    sites.restart([0]).await;
    write(&sites).await;
    wait_until("the withdrawal", async || has_logged(&sites, "follows one")).await;
    let data_dir = sites.at(1).data_dir.display().to_string();
    let recovery = ["recover", "in-place", &data_dir, "--without-silent"];
    refused_step(&sites.cluster, &recovery, "offers").await;
}
