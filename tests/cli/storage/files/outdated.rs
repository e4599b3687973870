//! Files from an earlier time come back, in a cluster of three.

use std::fs;

use super::{FLAGS, LOG, first_values, outcome, put_back, save, value};
use crate::common::{
    Clients, Cluster, Member,
    migration::text,
    put, range_all,
    remedies::{advised, step},
    wait_until,
};

async fn wait_until_damaged(member: &Member) {
    let is_waiting = async || member.log_of_this_run().contains("until it is repaired");
    wait_until("the member waits for a repair", is_waiting).await;
}

/// Regression: the member exited, and voted after its next start. Confirmed writes were lost.
#[tokio::test]
async fn member_remembers_that_it_lacks_acknowledged_entries() {
    let mut cluster = Cluster::stable(3, &[]).await;
    cluster.members[2].terminate().await;
    save(&cluster.members[2], "older");
    cluster.members[2].restart().await;
    // The write then needs the acknowledgment of the last member.
    let mut clients = Clients::to(&cluster.members[1].endpoint()).await;
    cluster.members[0].terminate().await;
    put(&mut clients, "0", value("own", 0)).await;
    cluster.members[0].restart().await;

    let member = &mut cluster.members[2];
    member.kill();
    put_back(member, "older");
    for _ in 0..2 {
        member.kill();
        member.start();
        wait_until_damaged(member).await;
    }
    let repair = advised(&member.log_of_this_run(), "member repair");
    step(&cluster, &repair).await;
    let member = &mut cluster.members[2];
    member.ready().await.unwrap();
    let mut clients = Clients::to(&member.endpoint()).await;
    assert_eq!(range_all(&mut clients).await.unwrap().count, 1);
}

/// Regression: after one start with an earlier `--wal-dir`, no member accepted its intact log.
#[tokio::test]
async fn members_start_when_their_newest_logs_are_back() {
    let mut cluster = Cluster::start(3, FLAGS).await;
    for member in &cluster.members {
        save(member, &format!("older-{}", member.name));
    }
    put(&mut cluster.clients().await, "0", value("own", 0)).await;
    for member in &mut cluster.members {
        assert_eq!(outcome(member).await, Ok(first_values(1)));
    }
    for member in &mut cluster.members {
        member.terminate().await;
    }

    for member in &mut cluster.members {
        let older = member
            .data_dir
            .with_file_name(format!("older-{}", member.name));
        let newest = older.join("newest");
        fs::rename(member.data_dir.join(LOG), &newest).unwrap();
        member.add_flags(&[&format!("--wal-dir={}", text(&older.join(LOG)))]);
        member.start();
        wait_until_damaged(member).await;
        member.kill();
        member.add_flags(&[&format!("--wal-dir={}", text(&newest))]);
    }
    cluster.members.iter_mut().for_each(Member::start);
    for member in &mut cluster.members {
        assert_eq!(outcome(member).await, Ok(first_values(1)));
    }
}
