//! Members whose wall clock is wrong: the times of revisions, and automatic compaction.

use std::{fs, path::PathBuf};

use quorate_net::clock::unix_millis;
use quorate_proto::{
    etcdserverpb::PutRequest,
    history::{ReadOriginsRequest, history_client::HistoryClient},
};

use crate::common::{
    Clients, Cluster, Member, ServerCommand, backup::Backup, connect, shell::run, wait_for,
    wait_until,
};

const YEAR_SECS: i64 = 365 * 86_400;

/// A library that adds the number in the file `$CLOCK_SHIFT` to the seconds of the wall clock.
const LIBRARY: &str = r#"
#include <fcntl.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

int clock_gettime(clockid_t clock, struct timespec *time) {
    int result = syscall(SYS_clock_gettime, clock, time);
    if (clock == CLOCK_REALTIME) {
        char text[32] = {0};
        int file = open(getenv("CLOCK_SHIFT"), O_RDONLY);
        if (read(file, text, sizeof text - 1) > 0) time->tv_sec += atol(text);
        close(file);
    }
    return result;
}
"#;

/// The wall clock of one member.
struct WallClock(PathBuf);

impl WallClock {
    fn shift(&self, secs: i64) {
        let new = self.0.with_extension("new");
        fs::write(&new, secs.to_string()).unwrap();
        fs::rename(new, &self.0).unwrap();
    }
}

/// Starts a cluster in which each member has its own wall clock, and waits until it records times.
async fn start(size: usize) -> (Cluster, Vec<WallClock>) {
    let mut cluster = Cluster::prepare(&ServerCommand::under_test(), size, &[]);
    let dir = cluster.dir().to_owned();
    fs::write(dir.join("shift.c"), LIBRARY).unwrap();
    assert_eq!(
        run(&cluster, "cc -shared -fPIC shift.c -o shift.so").await,
        ""
    );
    let mut clocks = Vec::new();
    for (at, member) in cluster.members.iter_mut().enumerate() {
        let clock = WallClock(dir.join(format!("clock{at}")));
        clock.shift(0);
        member.wrap_command(vec![
            "env".into(),
            format!("LD_PRELOAD={}", dir.join("shift.so").display()),
            format!("CLOCK_SHIFT={}", clock.0.display()),
        ]);
        member.start();
        clocks.push(clock);
    }
    cluster.all_ready().await.unwrap();
    for member in &cluster.members {
        let has_time = async || !times(member, vec![write(member).await]).await.is_empty();
        wait_until("times are recorded", has_time).await;
    }
    (cluster, clocks)
}

/// Makes a revision, and returns it.
async fn write(member: &Member) -> i64 {
    let clients = Clients::to(&member.endpoint()).await;
    let request = PutRequest {
        key: "k".into(),
        ..PutRequest::default()
    };
    let attempt = async || clients.kv.clone().put(request.clone()).await.ok();
    let reply = wait_for("a write", attempt).await;
    reply.into_inner().header.unwrap().revision
}

/// Returns the times of those revisions that have one.
async fn times(member: &Member, revisions: Vec<i64>) -> Vec<u64> {
    let mut client = HistoryClient::new(connect(&member.endpoint()).await);
    let request = ReadOriginsRequest {
        revisions,
        ..Default::default()
    };
    let reply = client.read_origins(request).await;
    let origins = reply.unwrap().into_inner().origins;
    origins.iter().map(|origin| origin.millis).collect()
}

/// Makes a revision, and returns it with its time.
async fn timed_write(member: &Member) -> (i64, u64) {
    let revision = write(member).await;
    (revision, times(member, vec![revision]).await[0])
}

#[tokio::test]
async fn one_wrong_clock_among_three_changes_no_time() {
    let (cluster, clocks) = start(3).await;
    let began = unix_millis();
    for clock in &clocks {
        for shift in [YEAR_SECS, -YEAR_SECS] {
            clock.shift(shift);
            for member in &cluster.members {
                let (_, time) = timed_write(member).await;
                assert!((began - 60_000..unix_millis() + 1000).contains(&time));
            }
        }
        clock.shift(0);
    }
}

#[tokio::test]
async fn times_of_a_single_member_are_right_after_a_correction() {
    let (mut cluster, clocks) = start(1).await;
    let member = &mut cluster.members[0];
    let mut right = vec![timed_write(member).await];
    for shift in [YEAR_SECS, -YEAR_SECS] {
        clocks[0].shift(shift);
        write(member).await;
        member.terminate().await;
        member.restart().await;
        write(member).await;
        clocks[0].shift(0);
        let before = unix_millis();
        let (revision, time) = timed_write(member).await;
        assert!((before..=unix_millis()).contains(&time));
        right.push((revision, time));
    }
    member.kill();
    member.restart().await;
    let (revisions, expected): (Vec<_>, Vec<_>) = right.into_iter().unzip();
    let all = times(member, (revisions[0]..=revisions[2]).collect()).await;
    assert!(all.len() >= 7 && all.is_sorted(), "{all:?}");
    assert_eq!(times(member, revisions).await, expected);
}

/// The clock runs 15 minutes in small steps, which count as real time. Then it jumps by a year.
#[tokio::test]
async fn compaction_survives_a_restart_and_ignores_a_jump() {
    const RETENTION_MILLIS: u64 = 600_000;
    const STEPS_SECS: u32 = 900;
    let (mut cluster, clocks) = start(1).await;
    let member = &mut cluster.members[0];
    let mut written = Vec::new();
    for secs in (0..=STEPS_SECS).step_by(20) {
        clocks[0].shift(secs.into());
        written.push(timed_write(member).await);
    }
    member.terminate().await;
    clocks[0].shift(YEAR_SECS);
    member.add_flags(&["--auto-compaction-retention=10m"]);
    member.restart().await;
    write(member).await;
    let has_compacted = async || member.log_text().contains("completed auto compaction");
    wait_until("a compaction", has_compacted).await;

    let (revisions, _): (Vec<_>, Vec<u64>) = written.iter().copied().unzip();
    let kept = times(member, revisions).await;
    let now = unix_millis() + 1000 * u64::from(STEPS_SECS);
    assert!(kept.len() < written.len(), "nothing is compacted");
    assert!(
        kept[0] + RETENTION_MILLIS <= now,
        "young history is compacted"
    );
}

#[tokio::test]
async fn quiet_period_after_a_correction_does_not_bring_the_wrong_clock_back() {
    let (cluster, clocks) = start(1).await;
    let member = &cluster.members[0];
    clocks[0].shift(35);
    write(member).await;
    clocks[0].shift(0);
    let (revision, time) = timed_write(member).await;

    let index = async || {
        cluster
            .clients()
            .await
            .status()
            .await
            .unwrap()
            .raft_applied_index
    };
    let before = index().await;
    wait_until("the idle time is recorded", async || index().await > before).await;
    // For the state machine, this is like a long downtime.
    clocks[0].shift(3600);
    write(member).await;
    assert_eq!(times(member, vec![revision]).await, [time]);
}

/// Regression: the restore point had a later change, if the backup's clock was behind.
#[tokio::test]
async fn restore_point_has_no_change_that_the_cluster_dates_later() {
    let (cluster, clocks) = start(1).await;
    let member = &cluster.members[0];
    let backup = Backup::local();
    let process = backup.follow(&cluster.endpoints(), &[]).await;
    let write_ahead = async |secs: u64| {
        clocks[0].shift(secs.cast_signed());
        let is_ahead = |(_, time): &(i64, u64)| *time > unix_millis() + secs * 500;
        wait_for("a later time", async || {
            Some(timed_write(member).await).filter(is_ahead)
        })
        .await
    };
    let (revision, made) = write_ahead(4).await;
    wait_until("that time has come", async || unix_millis() > made).await;
    let late = backup.reaches(write_ahead(1000).await.0).await;
    process.stop(&backup).await;

    let before = jiff::Timestamp::from_millisecond(made.cast_signed() - 1).unwrap();
    let get = format!("quorate get k --source {} -o json", backup.url);
    let printed = run(&cluster, &format!("{get} --at {before} 2>notes")).await;
    let rows: Vec<serde_json::Value> = serde_json::from_str(&printed).unwrap();
    assert!(rows[0]["mod_revision"].as_i64().unwrap() < revision);
    let refusal = backup.snapshot(&["--at", &late]).await.unwrap_err();
    assert!(refusal.contains("behind the cluster's"), "{refusal}");
}
