//! One member of three is damaged: it gets the alarm, the others continue, and a repair heals it.

use std::{fs, os::unix::fs::FileExt, path::Path};

use quorate_proto::etcdserverpb::{AlarmType, MemberListRequest, RangeRequest};
use quorate_storage::data_dir::notes::mark_damaged;

use crate::{
    common::{
        Clients, Cluster, Member,
        command::{output, quorate},
        frozen_thread::FrozenThread,
        put, range_all,
        storage::{alarms, compact_all, put_op, raise_corrupt, run, txn},
        wait_for, wait_until,
    },
    lifecycle::corruption::corrupt_value,
};

const VALUE: &str = "a value that is easy to find";
const OFTEN: &str = "--compact-hash-check-time=400ms";
const NO_CHECKS: &str = "--feature-gates=CompactHashCheck=false";

/// Changes one bit wherever the files in `dir` have these bytes. Returns whether any has them.
fn flip_bit(dir: &Path, bytes: &[u8]) -> bool {
    let mut is_found = false;
    for path in fs::read_dir(dir)
        .unwrap()
        .map(|entry| entry.unwrap().path())
    {
        for (at, _) in fs::read(&path)
            .unwrap()
            .windows(bytes.len())
            .enumerate()
            .filter(|(_, window)| *window == bytes)
        {
            fs::File::options()
                .write(true)
                .open(&path)
                .unwrap()
                .write_all_at(&[bytes[0] ^ 1], at as u64)
                .unwrap();
            is_found = true;
        }
    }
    is_found
}

async fn member_id(cluster: &Cluster, at: usize) -> u64 {
    Clients::to(&cluster.members[at].endpoint())
        .await
        .status()
        .await
        .unwrap()
        .header
        .unwrap()
        .member_id
}

/// Waits until a member serves again. Its first answer must be right.
async fn assert_healed(cluster: &Cluster, at: usize) {
    let read = async || {
        range_all(&mut Clients::try_to(&cluster.members[at].endpoint()).await?)
            .await
            .ok()
    };
    assert_eq!(
        wait_for("the member serves again", read).await.kvs[0].value,
        VALUE
    );
}

async fn repair_after_alarm(cluster: &Cluster, at: usize, id: u64) {
    let mut other = Clients::to(&cluster.members[(at + 1) % 3].endpoint()).await;
    let raised = wait_for("an alarm", async || {
        alarms(&mut other).await.filter(|raised| !raised.is_empty())
    })
    .await;
    assert_eq!(raised, [(AlarmType::Corrupt, id)]);
    wait_until("the member is excluded", async || {
        cluster.members[at]
            .log_text()
            .contains("serves nothing until it is repaired")
    })
    .await;
    wait_until("the others have a leader", async || {
        txn(&mut other, [put_op("later", "")]).await.is_ok()
    })
    .await;
    let second = format!("member repair {}", cluster.members[(at + 1) % 3].name);
    assert!(
        run(cluster, &second)
            .await
            .unwrap_err()
            .contains("needs a quorum")
    );
    assert_eq!(
        run(cluster, &format!("member repair {id:x}")).await,
        Ok(format!("Member {id:x} is repaired\n"))
    );
    assert_healed(cluster, at).await;
}

#[tokio::test]
async fn flipped_bit_in_the_leaders_state_is_found_without_a_read() {
    let cluster = Cluster::start(3, &[OFTEN]).await;
    let at = cluster.leader().await;
    let id = member_id(&cluster, at).await;
    let mut clients = Clients::to(&cluster.members[at].endpoint()).await;
    put(&mut clients, "key", VALUE).await;
    compact_all(&mut clients).await;
    assert!(flip_bit(
        &cluster.members[at].data_dir.join("member/snap"),
        VALUE.as_bytes()
    ));
    repair_after_alarm(&cluster, at, id).await;
}

#[tokio::test]
async fn flipped_bit_in_the_log_is_repaired_automatically() {
    let mut cluster = Cluster::start(3, &[OFTEN, "--auto-repair"]).await;
    put(&mut cluster.clients().await, "key", VALUE).await;
    wait_until("the log has the value", async || {
        flip_bit(
            &cluster.members[1].data_dir.join("member/wal"),
            VALUE.as_bytes(),
        )
    })
    .await;
    wait_until("a repair", async || {
        cluster.members[1]
            .log_text()
            .contains("this member is repaired")
    })
    .await;
    assert_healed(&cluster, 1).await;
    // It counts for the quorum again.
    cluster.members[0].kill();
    assert_healed(&cluster, 2).await;
}

#[tokio::test]
async fn different_data_with_valid_checksums_is_found_after_a_compaction() {
    let mut cluster = Cluster::start(3, &[OFTEN]).await;
    let id = member_id(&cluster, 0).await;
    let mut clients = cluster.clients().await;
    put(&mut clients, "key", VALUE).await;
    compact_all(&mut clients).await;
    cluster.members[0].terminate().await;
    corrupt_value(&cluster.members[0].data_dir, VALUE.as_bytes());
    cluster.members[0].restart().await;
    let mut clients = Clients::to(&cluster.members[1].endpoint()).await;
    put(&mut clients, "next", "").await;
    compact_all(&mut clients).await;
    repair_after_alarm(&cluster, 0, id).await;
}

/// Regression: the search passed the damaged row of the index, and the key seemed not to exist.
#[tokio::test]
async fn damaged_key_in_the_index_is_an_error() {
    let mut cluster = Cluster::start(1, &[NO_CHECKS]).await;
    let mut clients = cluster.clients().await;
    put(&mut clients, "key", VALUE).await;
    compact_all(&mut clients).await;
    // In a leaf, three lengths come before the key.
    assert!(flip_bit(
        &cluster.members[0].data_dir.join("member/snap"),
        b"\0\x03\x03key"
    ));
    // The read that finds the damage also stops the member, which may close the connection first.
    // So only the log is sure to have the reason.
    clients
        .kv
        .range(RangeRequest {
            key: "key".into(),
            ..Default::default()
        })
        .await
        .unwrap_err();
    let member = &mut cluster.members[0];
    assert!(
        !wait_for("the member stops", async || member.exited())
            .await
            .success()
    );
    let is_report =
        |line: &str| line.contains("read failed") && line.contains("damaged row in table node");
    assert!(member.log_text().lines().any(is_report));
}

/// Regression: the repair copied wrong data, which then outvoted the last right copy.
#[tokio::test]
async fn repair_is_not_served_while_the_other_members_differ() {
    let mut cluster = Cluster::start(3, &[NO_CHECKS]).await;
    change_value_at_first_member(&mut cluster).await;
    cluster.members[2].terminate().await;
    fs::write(cluster.members[2].data_dir.join("member/damaged"), "a test").unwrap();
    cluster.members[2].add_flags(&["--auto-repair"]);
    cluster.members[2].start();
    assert!(
        cluster.members[2]
            .ready()
            .await
            .unwrap_err()
            .contains("no quorum has the same data")
    );
}

/// Regression: the request stopped one of the two members that could outvote the wrong one.
#[tokio::test]
async fn repair_of_the_wrong_member_excludes_the_one_that_differs() {
    let mut cluster = Cluster::stable(3, &[NO_CHECKS]).await;
    let id = change_value_at_first_member(&mut cluster).await;
    let mut leader = Clients::to(&cluster.members[1].endpoint()).await;
    let repair = ["member", "repair", "m3", "--command-timeout=2m"];
    let refused = output(&mut quorate(&[cluster.members[1].endpoint()], &repair)).await;
    let text = String::from_utf8(refused.stderr).unwrap();
    assert!(text.contains("needs a quorum"), "{text}");
    assert_eq!(
        alarms(&mut leader).await.unwrap(),
        [(AlarmType::Corrupt, id)]
    );

    // Regression: a second alarm for that member was listed as a repetition.
    raise_corrupt(&mut leader, id).await;
    assert_eq!(alarms(&mut leader).await.unwrap().len(), 1);
}

/// Regression: the repair compared all members, but the one that differed went on serving.
#[tokio::test]
async fn repair_excludes_a_further_member_that_differs() {
    let mut cluster = Cluster::stable(5, &[NO_CHECKS]).await;
    let id = change_value_at_first_member(&mut cluster).await;
    let damaged = &mut cluster.members[4];
    damaged.terminate().await;
    mark_damaged(&damaged.data_dir, "a test").unwrap();
    damaged.add_flags(&["--auto-repair"]);
    damaged.restart().await;
    let mut leader = Clients::to(&cluster.members[1].endpoint()).await;
    assert_eq!(
        alarms(&mut leader).await.unwrap(),
        [(AlarmType::Corrupt, id)]
    );
}

/// Gives the first member a wrong value with a valid checksum, and returns its id.
async fn change_value_at_first_member(cluster: &mut Cluster) -> u64 {
    put(&mut cluster.clients().await, "key", VALUE).await;
    cluster.members[0].terminate().await;
    corrupt_value(&cluster.members[0].data_dir, VALUE.as_bytes());
    cluster.members[0].restart().await;
    member_id(cluster, 0).await
}

/// Regression: the repaired member removed all others.
#[tokio::test]
async fn repair_ignores_force_new_cluster() {
    let mut cluster = Cluster::start(3, &[]).await;
    cluster.members[2].terminate().await;
    fs::write(cluster.members[2].data_dir.join("member/damaged"), "a test").unwrap();
    cluster.members[2].add_flags(&["--auto-repair", "--force-new-cluster"]);
    cluster.members[2].restart().await;
    let list = Clients::to(&cluster.members[2].endpoint())
        .await
        .cluster
        .member_list(MemberListRequest::default())
        .await;
    assert_eq!(list.unwrap().into_inner().members.len(), 3);
}

/// Regression: the member stopped, and the cluster lost its quorum although all states were intact.
#[tokio::test]
async fn damaged_applied_entry_does_not_end_the_quorum() {
    let cluster = Cluster::start(2, &[OFTEN]).await;
    let mut clients = cluster.clients().await;
    put(&mut clients, "key", VALUE).await;
    put(&mut clients, "next", "").await;
    damage_the_log_of_a_needed_member(&cluster.members[0]).await;
    put(&mut clients, "last", "").await;
}

/// Damages the entry with [`VALUE`], and waits until the member reports that it continues.
async fn damage_the_log_of_a_needed_member(member: &Member) {
    let log = member.data_dir.join("member/wal");
    assert!(flip_bit(&log, VALUE.as_bytes()));
    wait_until("an error", async || {
        member.log_text().contains("the quorum needs it")
    })
    .await;
}

/// Regression: the member stopped, because the one with the stalled disk was still connected.
#[tokio::test]
async fn damaged_applied_entry_does_not_leave_the_quorum_to_a_stalled_disk() {
    let cluster = Cluster::start(3, &[OFTEN]).await;
    let mut clients = cluster.clients().await;
    put(&mut clients, "key", VALUE).await;
    put(&mut clients, "next", "").await;
    let _disk = FrozenThread::named(&cluster.members[2], "wal").await;
    damage_the_log_of_a_needed_member(&cluster.members[0]).await;
    put(&mut clients, "last", "").await;
}

/// Regression: the silent member still counted as connected, so the repair ended the quorum.
#[tokio::test]
async fn repair_is_refused_just_after_another_member_has_frozen() {
    let mut cluster = Cluster::stable(3, &[]).await;
    let leader = cluster.members[1].endpoint();
    let repair = ["member", "repair", "m1", "--command-timeout=2m"];
    cluster.members[2].pause();
    let refused = output(&mut quorate(&[leader], &repair)).await;
    let text = String::from_utf8(refused.stderr).unwrap();
    assert!(text.contains("needs a quorum"), "{text}");
}

/// Regression: the alarm refused the entry with which the command tests the other members.
#[tokio::test]
async fn repair_is_requested_while_an_alarm_refuses_writes() {
    let cluster = Cluster::start(3, &[]).await;
    raise_corrupt(&mut cluster.clients().await, 0).await;
    run(&cluster, "member repair m3 --no-wait").await.unwrap();
}

/// Regression: the alarm remained, so writes were still refused, and the command did not return.
#[tokio::test]
async fn repair_disarms_an_alarm_that_a_client_raised_for_the_member() {
    let cluster = Cluster::start(3, &[]).await;
    let mut clients = cluster.clients().await;
    raise_corrupt(&mut clients, member_id(&cluster, 2).await).await;
    run(&cluster, "member repair m3").await.unwrap();
    put(&mut clients, "key", "value").await;
}

/// Regression: after `alarm disarm`, the member waited for a second request.
#[tokio::test]
async fn requested_repair_goes_on_without_its_alarm() {
    let mut cluster = Cluster::start(3, &[]).await;
    let member = &mut cluster.members[0];
    member.terminate().await;
    mark_damaged(&member.data_dir, "an operator has requested a repair").unwrap();
    member.restart().await;
    assert!(member.log_text().contains("this member is repaired"));
}
