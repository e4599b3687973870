//! A witness and a standby that join by themselves.

use std::{
    fs,
    time::{Duration, Instant},
};

use quorate_client::{Client, Options, call};
use quorate_proto::{etcdserverpb::MemberListRequest, storage::SwitchMemberRequest};
use quorate_storage::{
    backend::{Durable, Table, table::meta},
    data_dir::{DataDir, notes::LastRun},
};

use super::group::Group;
use crate::common::{
    Clients, DEADLINE, Member,
    remedies::{advised, attempt, fault, refused_step, step},
    storage::raise_corrupt,
    wait_until,
};

async fn wait_for_status(group: &Group, text: &str) {
    let shows = async || attempt(&group.cluster, &["status"]).await.1.contains(text);
    wait_until(text, shows).await;
}

/// The witness or the standby has the first URL, with which a full member would found the cluster.
async fn two_members_and(kind: &str) -> Group {
    let mut group = Group::new(3, 3, &[]);
    group.at(0).add_flags(&[kind]);
    group.start(0..3);
    group.cluster.all_ready().await.unwrap();
    group
}

#[tokio::test]
async fn witness_and_members_return_after_the_loss_of_their_disks() {
    let mut group = two_members_and("--witness").await;
    for (lost, writer) in [(0, 1), (1, 2), (2, 1)] {
        wait_for_status(&group, "Healthy: voters 3, quorum 2, healthy 3").await;
        group.wipe(lost);
        group.write(writer).await;
        group.at(lost).restart().await;
    }
    wait_for_status(&group, "Healthy: voters 3, quorum 2, healthy 3").await;
    let count = ["get", "", "--prefix", "--count-only", "-w=fields"];
    assert!(step(&group.cluster, &count).await.contains("\"Count\" : 3"));
}

#[cfg(target_os = "linux")]
#[tokio::test]
async fn stop_of_a_witness_waits_for_a_stalled_disk() {
    use crate::common::frozen_thread::FrozenThread;

    let mut group = Group::new(3, 3, &["--stop-wait=10m"]);
    group.at(0).add_flags(&["--witness"]);
    group.start(0..3);
    wait_for_status(&group, "Healthy: voters 3, quorum 2, healthy 3").await;
    let disk = FrozenThread::named(group.at(2), "wal").await;
    group.at(0).signal(rustix::process::Signal::TERM);
    group.logs(0, "delays its stop").await;
    group.write(1).await;
    drop(disk);
    wait_until("the exit", async || group.at(0).exited().is_some()).await;
}

/// The member may replace itself under a new id, for which the command must not wait in vain.
/// Neither may a client's alarm for the former id remain.
#[tokio::test]
async fn repair_of_one_of_two_members_ends() {
    let mut group = two_members_and("--witness").await;
    wait_for_status(&group, "Healthy: voters 3, quorum 2, healthy 3").await;
    group.write(1).await;
    let mut clients = Clients::to(&group.at(2).endpoint()).await;
    let status = clients.status().await.unwrap();
    raise_corrupt(&mut clients, status.header.unwrap().member_id).await;
    let name = group.at(2).name.clone();
    step(&group.cluster, &["member", "repair", &name]).await;
    wait_for_status(&group, "Healthy: voters 3, quorum 2, healthy 3").await;
}

#[tokio::test]
async fn standby_joins_and_stays_a_learner() {
    let mut group = two_members_and("--standby").await;
    wait_for_status(&group, "s behind").await;
    group.wipe(0);
    group.at(0).restart().await;
    wait_for_status(&group, "s behind").await;
    wait_for_status(&group, "Healthy: voters 2, quorum 2, healthy 2").await;
}

#[tokio::test]
async fn members_without_their_disks_return_in_their_switched_roles() {
    let mut group = two_members_and("--standby").await;
    let names: Vec<_> = (0..3).map(|at| group.at(at).name.clone()).collect();
    let switch = ["member", "switch", &names[0], &names[1], &names[2]];
    step(&group.cluster, &switch).await;
    group.wipe(0);
    group.at(0).restart().await;
    group.check(3).await;

    step(&group.cluster, &switch[..3]).await;
    group.wipe(1);
    group.at(1).restart().await;
    wait_for_status(&group, &format!("Standby {}: at most", names[1])).await;
    wait_for_status(&group, "Healthy: voters 1, quorum 1, healthy 1").await;

    // The second site is lost, so the first one must be recovered.
    group.at(0).kill();
    group.at(2).kill();
    recover(&mut group, 1, "accept the loss").await;
    group.write(1).await;
}

/// Regression: the first site was reinstalled, and its empty cluster displaced the real one.
#[tokio::test]
async fn switch_to_an_unlisted_standby_is_refused() {
    let mut group = Group::running(3, 2, &[]).await;
    group.at(2).add_flags(&["--standby"]);
    group.start(2..3);
    wait_for_status(&group, "s behind").await;
    let far = group.at(2).name.clone();
    let switch = ["member", "switch", &far];
    refused_step(&group.cluster, &switch, "would list too few of the voters").await;

    // Regression: only the command checked the lists.
    let mut clients = Clients::to(&group.at(0).endpoint()).await;
    let listed = clients.cluster.member_list(MemberListRequest::default());
    let members = listed.await.unwrap().into_inner().members;
    let names = [2, 0, 1].map(|at| group.at(at).name.clone());
    let take_step = async |name: &str, votes| {
        let member = members.iter().find(|it| it.name == name).unwrap().id;
        let leader = group.cluster.members[group.cluster.leader().await].endpoint();
        let options = Options {
            request_timeout: DEADLINE,
            ..Options::new(&[leader])
        };
        let client = Client::new(options).unwrap();
        let request = SwitchMemberRequest { member, votes };
        call!(client, AtMostOnce, storage.switch_member(request)).await
    };
    for (name, votes) in [(&names[0], true), (&names[1], false)] {
        wait_until("the step", async || take_step(name, votes).await.is_ok()).await;
    }
    wait_until("the refusal", async || {
        let refusal = take_step(&names[2], false).await.unwrap_err();
        refusal.to_string().contains("would list too few")
    })
    .await;

    group.list(3);
    let succeeds = async || attempt(&group.cluster, &switch).await.0 == 0;
    wait_until("the switch", succeeds).await;
}

#[tokio::test]
async fn witness_elects_a_former_standby() {
    let mut group = Group::new(4, 4, &[]);
    group.at(2).add_flags(&["--witness"]);
    group.at(3).add_flags(&["--standby"]);
    group.start(0..4);
    group.cluster.all_ready().await.unwrap();
    let [kept, far] = [1, 3].map(|at| group.at(at).name.clone());
    step(&group.cluster, &["member", "switch", &kept, &far]).await;
    // A member that has fallen behind would be stale.
    step(&group.cluster, &["member", "may-stop", &kept, "--wait=1m"]).await;
    group.at(0).kill();
    group.at(1).terminate().await;
    group.write(3).await;
}

/// As voters, they could take the new cluster down when their site fails again.
#[tokio::test]
async fn old_members_stay_out_of_a_recovered_cluster_until_their_data_is_moved() {
    let mut group = two_members_and("--standby").await;
    wait_for_status(&group, "s behind").await;
    (1..3).for_each(|at| group.at(at).kill());
    recover(&mut group, 0, "accept the loss").await;
    group.write(0).await;

    group.start(1..3);
    for at in 1..3 {
        assert!(fault(group.at(at)).await.contains("has replaced"));
        fs::remove_dir_all(&group.at(at).data_dir).unwrap();
    }
    group.start(1..3);
    group.check(3).await;
}

/// Regression: it first waited for the frozen member, and took part in Raft meanwhile. That wait
/// lasted for one election timeout.
#[tokio::test]
async fn old_member_stops_without_waiting_for_a_frozen_one() {
    let mut group = two_members_and("--standby").await;
    wait_for_status(&group, "s behind").await;
    group.at(1).kill();
    group.at(2).pause();
    recover(&mut group, 0, "accept the loss").await;
    group.write(0).await;

    group.at(1).add_flags(&["--election-timeout=50000"]);
    let started = Instant::now();
    group.start(1..2);
    assert!(fault(group.at(1)).await.contains("has replaced"));
    assert!(started.elapsed() < Duration::from_secs(50));
}

/// Regression: it became a voter, which the recovered cluster then needed for its quorum.
#[tokio::test]
async fn removed_member_stays_out_of_a_recovered_cluster() {
    let mut group = Group::running(3, 3, &[]).await;
    let name = group.at(2).name.clone();
    group.at(2).kill();
    let remove = ["member", "remove", &name];
    let succeeds = async || attempt(&group.cluster, &remove).await.0 == 0;
    wait_until("the removal", succeeds).await;
    group.write(0).await;
    group.at(1).kill();
    recover(&mut group, 0, "the cluster has no quorum").await;
    group.write(0).await;

    group.start(2..3);
    group.logs(2, "it was removed from the cluster").await;
}

async fn recover(group: &mut Group, at: usize, offer: &str) {
    group.logs(at, offer).await;
    let log = group.at(at).log_of_this_run();
    let newest = &log[log.rfind(offer).unwrap()..];
    step(&group.cluster, &advised(newest, "recover in-place")).await;
}

/// Gives a stopped member the state that it has if it was killed just after its first start. It has
/// then served clients, but does not know that the entry with the origin is committed.
fn remove_origin_from_state(member: &Member) {
    let directory = DataDir::open(&member.data_dir, None).unwrap();
    let state = directory.open_state().unwrap();
    let removed = state.commit(&mut |batch| batch.delete(Table::Meta, meta::CLUSTER_ORIGIN));
    removed.unwrap();
}

#[tokio::test]
async fn old_members_stop_also_after_a_second_recovery() {
    let mut group = Group::new(4, 3, &[]);
    group.at(0).add_flags(&["--standby"]);
    (0..4).for_each(|at| group.join(at, 0..3));
    group.start(0..3);
    for at in 0..3 {
        group.at(at).ready().await.unwrap();
    }
    wait_for_status(&group, "s behind").await;
    group.at(1).kill();
    group.at(2).terminate().await;
    remove_origin_from_state(group.at(2));
    recover(&mut group, 0, "accept the loss").await;

    group.at(3).restart().await;
    group.at(3).kill();
    recover(&mut group, 0, "the cluster has no quorum").await;
    group.write(0).await;
    group.start(1..3);
    for at in 1..3 {
        assert!(fault(group.at(at)).await.contains("has replaced"));
    }
    group.write(0).await;
}

/// Regression: a witness knew neither the origin nor the revision of its cluster.
#[tokio::test]
async fn witnesses_know_their_cluster_after_a_second_recovery() {
    let [new_witness, old_witness, standby] = [0, 3, 4];
    let mut group = Group::new(7, 7, &[]);
    group.at(new_witness).add_flags(&["--witness"]);
    group.at(old_witness).add_flags(&["--witness"]);
    group.at(standby).add_flags(&["--standby"]);
    (1..5).for_each(|at| group.join(at, 1..5));
    group.start(1..5);
    for at in [1, 2, standby] {
        group.at(at).ready().await.unwrap();
    }
    wait_for_origin(group.at(old_witness)).await;
    (1..4).for_each(|at| group.at(at).kill());
    recover(&mut group, standby, "accept the loss").await;
    for at in [5, 6, new_witness] {
        group.join(at, standby..standby + 1);
    }
    group.at(5).restart().await;
    group.at(5).kill();
    recover(&mut group, standby, "the cluster has no quorum").await;
    group.write(standby).await;

    group.start(old_witness..old_witness + 1);
    assert!(fault(group.at(old_witness)).await.contains("has replaced"));

    group.at(6).restart().await;
    group.start(new_witness..new_witness + 1);
    wait_for_origin(group.at(new_witness)).await;
    group.at(standby).kill();
    group.join(1, 0..3);
    group.start(1..2);
    assert!(fault(group.at(1)).await.contains("has replaced"));
}

async fn wait_for_origin(witness: &Member) {
    let is_saved = async || LastRun::read(&witness.data_dir).origin != 0;
    wait_until("the witness saves the origin", is_saved).await;
}

#[tokio::test]
async fn stale_member_finds_a_standby_whose_addition_it_has_missed() {
    let mut group = Group::new(4, 3, &[]);
    group.at(2).add_flags(&["--witness"]);
    group.at(3).add_flags(&["--standby"]);
    (0..4).for_each(|at| group.join(at, 0..3));
    group.start(0..3);
    wait_for_status(&group, "Healthy: voters 3").await;
    group.write(1).await;
    group.at(1).terminate().await;
    group.at(3).restart().await;
    group.at(0).kill();

    group.join(1, 0..4);
    group.start(1..2);
    let standby = group.at(3).name.clone();
    group.logs(1, &format!("recover from {standby}")).await;
    recover(&mut group, 3, "accept the loss").await;
    assert!(fault(group.at(1)).await.contains("has replaced"));
}
