//! Members and commands of Quorate do not disturb the members that still run etcd.

use quorate_proto::etcdserverpb::{
    AlarmRequest, AlarmType, CompactionRequest, MemberAddRequest, alarm_request::AlarmAction,
};

use super::mixed::{etcd, one_beside_two};
use crate::{
    common::{Clients, Cluster, Member, ServerCommand, command, http, put, wait_until},
    programs::ETCD_RELEASES,
};

/// Returns how often each of these members has hashed all its data on request.
async fn hash_counts(members: &[Member]) -> Vec<u32> {
    let mut counts = Vec::new();
    for member in members {
        let (_, page) = http::get(&member.endpoint(), "/metrics").await;
        let count = page
            .as_str()
            .unwrap()
            .lines()
            .find_map(|line| line.strip_prefix("etcd_mvcc_hash_rev_duration_seconds_count "));
        counts.push(count.unwrap().parse().unwrap());
    }
    counts
}

/// Regression: etcd applies no write while it hashes, and was asked at each start, periodically,
/// after each compaction, and by each of these commands.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn large_database_of_etcd_is_hashed_only_on_request() {
    for release in ETCD_RELEASES {
        let mut cluster = Cluster::start_with(&etcd(release).await, 3, &[]).await;
        let mut clients = Clients::to(&cluster.members[1].endpoint()).await;
        for i in 0..18 {
            put(&mut clients, format!("k{i}"), vec![b'v'; 1 << 20]).await;
        }
        cluster.members[0].terminate().await;
        cluster.members[0]
            .set_command(ServerCommand::under_test().and(&["--compact-hash-check-time=1s"]));
        cluster.members[0].restart().await;

        // The hashes that etcd keeps from its compactions are still compared.
        let mut compactions = 0;
        wait_until("the hashes of a compaction agree", async || {
            let revision = put(&mut clients, "k", "v").await;
            clients
                .kv
                .compact(CompactionRequest {
                    revision,
                    physical: true,
                })
                .await
                .unwrap();
            compactions += 1;
            let is_done = |member: &Member| {
                member
                    .log_text()
                    .matches("finished scheduled compaction")
                    .count()
                    >= compactions
            };
            wait_until("etcd has compacted", async || {
                cluster.members[1..].iter().all(is_done)
            })
            .await;
            cluster.members[0]
                .log_text()
                .contains("successfully checked hash on whole cluster")
        })
        .await;
        put(&mut clients, "k", "v").await;

        let report = async |args: &[&str]| {
            let output = command::output(&mut command::quorate(&cluster.endpoints(), args)).await;
            String::from_utf8(output.stdout).unwrap()
        };
        for args in [
            &["migrate", "check"][..],
            &["migrate", "status"],
            &["doctor"],
        ] {
            let report = report(args).await;
            assert!(
                report.contains("not checked: m2, m3 (needs --hash-etcd")
                    && !report.contains("voters agree"),
                "{report}"
            );
        }
        assert_eq!(hash_counts(&cluster.members[1..]).await, [0, 0]);
        let report = report(&["migrate", "status", "--hash-etcd"]).await;
        assert!(report.contains("3 voters agree"), "{report}");
        assert_eq!(hash_counts(&cluster.members[1..]).await, [1, 1]);
    }
}

/// Regression: the leader disarmed the alarm of an etcd that was stopped for its defragmentation.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn space_alarm_of_an_absent_etcd_stays() {
    let mut cluster = one_beside_two(ETCD_RELEASES[2]).await;
    cluster.move_leader(0).await;
    let mut clients = cluster.clients().await;
    let own = clients.status().await.unwrap().header.unwrap().member_id;
    let absent = Clients::to(&cluster.members[2].endpoint())
        .await
        .status()
        .await
        .unwrap()
        .header
        .unwrap()
        .member_id;
    cluster.members[2].kill();
    let raise = |member_id| AlarmRequest {
        action: AlarmAction::Activate.into(),
        alarm: AlarmType::Nospace.into(),
        member_id,
    };
    for id in [absent, own] {
        clients.maintenance.alarm(raise(id)).await.unwrap();
    }
    let mut raised = async || -> Vec<u64> {
        let alarms = clients
            .maintenance
            .alarm(AlarmRequest::default())
            .await
            .unwrap()
            .into_inner()
            .alarms;
        alarms.iter().map(|alarm| alarm.member_id).collect()
    };
    wait_until("the leader disarms its own alarm", async || {
        !raised().await.contains(&own)
    })
    .await;
    assert_eq!(raised().await, [absent]);
}

/// Regression: the member judged the size of the data by its empty directory.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn member_that_joins_a_large_database_asks_for_no_hash() {
    let flags = ["--snapshot-count=10", "--snapshot-catchup-entries=5"];
    let mut cluster = Cluster::start_with(&etcd(ETCD_RELEASES[2]).await, 1, &flags).await;
    let mut clients = cluster.clients().await;
    for i in 0..50 {
        put(
            &mut clients,
            format!("k{i}"),
            vec![b'v'; if i < 18 { 1 << 20 } else { 1 }],
        )
        .await;
    }
    let add = MemberAddRequest {
        peer_ur_ls: vec![cluster.add_extra_member("m2").peer_url()],
        is_learner: true,
    };
    clients.cluster.member_add(add).await.unwrap();
    let all: Vec<_> = cluster
        .members
        .iter()
        .map(|member| format!("{}={}", member.name, member.peer_url()))
        .collect();
    let new = &mut cluster.members[1];
    new.set_command(ServerCommand::under_test());
    new.set_initial_cluster(&all.join(","), "existing");
    new.restart().await;
    wait_until("the first check has ended", async || {
        new.log_text().contains("initial corruption check")
    })
    .await;
    assert_eq!(hash_counts(&cluster.members[..1]).await, [0]);
}
