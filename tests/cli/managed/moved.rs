//! Members whose addresses have all changed, and copies that only look like them.

use std::{ops::Range, process::Command};

use super::group::Group;
use crate::common::{
    Cluster, Member, ServerCommand,
    command::put_with_retries,
    free_ports,
    remedies::{attempt, step},
    wait_until,
};

/// Stops all members, and gives them new peer URLs.
fn move_all(members: &mut [Member]) {
    let ports = free_ports(members.len());
    move_to(members, ports);
}

fn move_to(members: &mut [Member], ports: impl IntoIterator<Item = u16>) {
    for (member, port) in members.iter_mut().zip(ports) {
        member.kill();
        member.peer_port = port;
        let url = member.peer_url();
        member.add_flags(&[
            &format!("--listen-peer-urls={url}"),
            &format!("--initial-advertise-peer-urls={url}"),
        ]);
    }
}

async fn wait_until_listed(group: &Group, at: usize) {
    let url = group.cluster.members[at].peer_url();
    let list = async || attempt(&group.cluster, &["member", "list"]).await.1;
    wait_until("the new URL is listed", async || {
        list().await.contains(&url)
    })
    .await;
}

#[tokio::test]
async fn moved_members_meet_through_their_list_and_await_the_last_one() {
    let mut group =
        Group::running(3, 3, &["--heartbeat-interval=50", "--election-timeout=500"]).await;
    let ids = group.check(3).await;
    move_all(&mut group.cluster.members);
    group.list(3);
    group.start(0..2);
    for at in 0..2 {
        wait_until_listed(&group, at).await;
    }
    // The third one is down and unlisted for longer than the leader waits before a removal.
    let granted = step(&group.cluster, &["lease", "grant", "4"]).await;
    let ask = ["lease", "timetolive", granted.split(' ').nth(1).unwrap()];
    let has_expired = async || attempt(&group.cluster, &ask).await.1.contains("expired");
    wait_until("the lease has expired", has_expired).await;

    group.start(2..3);
    wait_until_listed(&group, 2).await;
    assert_eq!(group.check(3).await, ids);
}

/// Regression: the member list kept the old URLs, so a member without its disk could not return.
#[tokio::test]
async fn members_take_over_the_urls_of_each_other() {
    let mut group = Group::running(3, 3, &[]).await;
    let members = &mut group.cluster.members;
    let ports = [members[1].peer_port, members[2].peer_port, free_ports(1)[0]];
    move_to(members, ports);
    group.list(3);
    group.start(0..3);
    let first = group.at(0);
    let row = format!("{}, {},", first.name, first.peer_url());
    let list = async || attempt(&group.cluster, &["member", "list"]).await.1;
    wait_until(&row, async || list().await.contains(&row)).await;

    group.wipe(0);
    group.start(0..1);
    group.check(3).await;
}

/// Regression: each update waited for the URL of another member, so none was made.
#[tokio::test]
async fn members_only_exchange_their_urls() {
    let mut group = Group::running(5, 5, &[]).await;
    let ids = group.check(5).await;
    // The leader stays where it is, and all links to it are made anew.
    group.cluster.move_leader(0).await;
    exchange_urls(&mut group, 1..3).await;
    exchange_urls(&mut group, 0..5).await;
    assert_eq!(group.check(5).await, ids);
}

/// Gives each of these members the URL of the next one, and waits until the member list is right.
async fn exchange_urls(group: &mut Group, range: Range<usize>) {
    let members = &mut group.cluster.members[range.clone()];
    let mut ports: Vec<_> = members.iter().map(|it| it.peer_port).collect();
    ports.rotate_left(1);
    move_to(members, ports);
    group.start(range);
    for member in &group.cluster.members {
        let row = format!("{}, {},", member.name, member.peer_url());
        let list = async || attempt(&group.cluster, &["member", "list"]).await.1;
        wait_until(&row, async || list().await.contains(&row)).await;
    }
}

#[tokio::test]
async fn moved_members_meet_through_initial_cluster() {
    let mut cluster = Cluster::start(3, &[]).await;
    put_with_retries(&cluster.endpoints(), "k", "old value").await;
    move_all(&mut cluster.members);
    let members = cluster.members.iter();
    let named: Vec<_> = members
        .map(|it| format!("{}={}", it.name, it.peer_url()))
        .collect();
    for member in &mut cluster.members {
        member.set_initial_cluster(&named.join(","), "new");
        member.start();
    }
    cluster.all_ready().await.unwrap();
    assert!(step(&cluster, &["get", "k"]).await.contains("old value"));
}

#[tokio::test]
async fn list_is_not_used_while_a_member_runs_twice() {
    let mut group = Group::running(3, 3, &[]).await;
    (0..3).for_each(|at| group.at(at).kill());
    let mut original = Cluster::unjoined(&ServerCommand::under_test(), 1, &[]);
    let original = &mut original.members[0];
    let mut copy = Command::new("cp");
    copy.arg("-R")
        .arg(&group.at(2).data_dir)
        .arg(&original.data_dir);
    assert!(copy.status().unwrap().success());
    let old_url = group.at(2).peer_url();
    original.add_flags(&[
        &format!("--listen-peer-urls={old_url}"),
        &format!("--initial-advertise-peer-urls={old_url}"),
    ]);
    original.start();
    let is_up = async || original.log_text().contains("peer");
    wait_until("the original listens", is_up).await;

    move_all(&mut group.cluster.members);
    group.list(3);
    group.start(2..3);
    group.logs(2, "so one is a copy").await;
    group.start(0..1);
    group.logs(0, "so one is a copy").await;
    // The first member has a quorum with the original, at the address that the cluster knows.
    group.at(0).ready().await.unwrap();
    let endpoint = format!("--endpoints={}", group.at(0).endpoint());
    let list = step(&group.cluster, &["member", "list", &endpoint]).await;
    assert!(list.contains(&old_url), "{list}");

    original.kill();
    group.start(1..2);
    wait_until_listed(&group, 2).await;
}
