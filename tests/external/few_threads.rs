//! Members for which the system starts no further thread, as at a container's limit of processes.

use std::{fs, path::PathBuf};

use quorate_proto::etcdserverpb::MoveLeaderRequest;

use crate::common::{
    Clients, Cluster, Member, put_all, sites::Sites, storage::run, wait_until, wait_until_writable,
};

/// A control group of version 1 that allows no new thread. Dropping it releases the member.
struct NoNewThreads(PathBuf);

impl NoNewThreads {
    const ROOT: &str = "/sys/fs/cgroup/pids";

    fn of(member: &Member) -> Self {
        let group = Self(format!("{}/quorate-test-{}", Self::ROOT, member.pid()).into());
        fs::create_dir(&group.0).expect("run this test as root, with control groups of version 1");
        fs::write(group.0.join("pids.max"), "0").unwrap();
        fs::write(group.0.join("cgroup.procs"), member.pid().to_string()).unwrap();
        group
    }
}

impl Drop for NoNewThreads {
    fn drop(&mut self) {
        let release = || {
            for process in fs::read_to_string(self.0.join("cgroup.procs"))?.lines() {
                fs::write(format!("{}/cgroup.procs", Self::ROOT), process)?;
            }
            fs::remove_dir(&self.0)
        };
        if let Err(error) = release() {
            eprintln!("cannot remove {}: {error}", self.0.display());
        }
    }
}

/// Waits until the blocking threads of consensus have ended. They have the name of their runtime.
async fn wait_until_idle(member: &Member) {
    wait_until("no blocking thread is left", async || {
        let tasks = fs::read_dir(format!("/proc/{}/task", member.pid())).unwrap();
        let names =
            tasks.filter_map(|task| fs::read_to_string(task.ok()?.path().join("comm")).ok());
        names.filter(|name| name.trim() == "raft").count() == 1
    })
    .await;
}

/// Regression: the failed transfer counted as running, so the follower never got a snapshot.
#[tokio::test]
async fn snapshot_is_sent_when_threads_can_be_started_again() {
    let mut cluster = Cluster::stable(3, &["--snapshot-catchup-entries=5"]).await;
    cluster.move_leader(1).await;
    cluster.members[2].kill();
    let mut clients = Clients::to(&cluster.members[0].endpoint()).await;
    let pairs = (0..600).map(|number| (format!("key{number}"), "x".repeat(8192)));
    put_all(&clients, pairs).await;
    // A physical compaction waits for a flush, after which the log is cut.
    run(&cluster, "compaction --physical 2").await.unwrap();
    // A leader keeps its log for a stopped follower, so the sender leads only after its cut.
    let status = clients.status().await.unwrap();
    let target_id = status.header.unwrap().member_id;
    let mut leader = Clients::to(&cluster.members[1].endpoint()).await;
    leader
        .maintenance
        .move_leader(MoveLeaderRequest { target_id })
        .await
        .unwrap();

    let limit = NoNewThreads::of(&cluster.members[0]);
    cluster.members[2].start();
    let has_failed = async || {
        cluster.members[0]
            .log_text()
            .contains("could not send a snapshot")
    };
    wait_until("the leader cannot send a snapshot", has_failed).await;
    drop(limit);
    cluster.members[2].ready().await.unwrap();
}

/// Regression: the witness stopped at the moment at which its vote was needed.
#[tokio::test]
async fn witness_votes_without_a_further_thread() {
    let mut sites = Sites::start(2, "--witness").await;
    sites.status_with("Healthy: voters 3").await;
    let leader = sites.cluster.leader().await;
    wait_until_idle(&sites.remote).await;
    let _limit = NoNewThreads::of(&sites.remote);
    sites.at(leader).kill();
    wait_until_writable(&sites.at(1 - leader).endpoint()).await;
}
