//! What installers expect of a server. The second suite runs the same checks against etcd.

use serde_json::json;

use super::{
    Cluster, Member, ServerCommand,
    command::{etcdctl, output},
    http::{call, get},
    wait_for, wait_until,
};

/// The line that ends a trial start of Bitnami's container with success.
const CONNECTED: &str = "established TCP streaming connection with remote peer";
const REMOVED: &str = "the member has been permanently removed from the cluster";
const OTHER_MEMBER: &str = "ignored streaming request; ID mismatch";
const OTHER_CLUSTER: &str = r#""error":"cluster ID mismatch""#;
const FATAL: &str = r#""level":"fatal""#;

pub async fn wait_for_log(member: &Member, text: &str) {
    wait_until(&format!("{} logs {text}", member.name), async || {
        member.log_text().contains(text)
    })
    .await;
}

/// Checks that the log has none of the lines after which Bitnami's container deletes the data.
pub fn assert_data_is_kept(member: &Member) {
    for line in [REMOVED, OTHER_MEMBER, OTHER_CLUSTER, FATAL] {
        assert!(
            !member.log_text().contains(line),
            "{} has logged {line}",
            member.name
        );
    }
}

/// Brings about each situation that has a log line for scripts.
pub async fn check_log_lines(server: &ServerCommand) {
    let mut cluster = Cluster::start_with(server, 3, &["--strict-reconfig-check=false"]).await;
    for member in &cluster.members {
        wait_for_log(member, CONNECTED).await;
        assert_data_is_kept(member);
    }
    let first = cluster.members[0].endpoint();
    let dir = cluster.dir().to_owned();
    let (_, status) = call(
        &cluster.members[2].endpoint(),
        "/v3/maintenance/status",
        &[],
        &json!({}),
    )
    .await;
    let id: u64 = status["header"]["member_id"]
        .as_str()
        .unwrap()
        .parse()
        .unwrap();
    cluster.move_leader(0).await;

    // A member has lost its data.
    let third = &mut cluster.members[2];
    third.kill();
    let own_dir = format!("--data-dir={}", third.data_dir.display());
    third.add_flags(&[&format!("--data-dir={}", dir.join("empty").display())]);
    third.start();
    wait_for("the member exits", async || third.exited()).await;
    assert!(third.log_text().contains(FATAL));

    // It was removed while it was down.
    change_members(&first, &["member", "remove", &format!("{id:x}")]).await;
    third.add_flags(&[&own_dir]);
    third.start();
    wait_for("the member exits", async || third.exited()).await;
    assert!(third.log_text().contains(REMOVED));

    // It belongs to another cluster.
    assert!(!third.log_text().contains(OTHER_CLUSTER));
    third.add_flags(&[
        &format!("--data-dir={}", dir.join("stranger").display()),
        "--initial-cluster-token=other",
    ]);
    third.start();
    wait_for_log(third, OTHER_CLUSTER).await;
    third.kill();
    cluster.members[..2].iter().for_each(assert_data_is_kept);

    // The cluster expects a new member where the second one listens.
    let url = format!(
        "--peer-urls=http://localhost:{}",
        cluster.members[1].peer_port
    );
    change_members(&first, &["member", "add", "m4", "--learner", &url]).await;
    wait_for_log(&cluster.members[1], OTHER_MEMBER).await;
    assert_data_is_kept(&cluster.members[0]);
}

/// Lets a learner join without `--initial-advertise-peer-urls`, as RKE2 does, and reads the pages
/// of the peer port before and after.
pub async fn check_learner_and_peer_pages(server: &ServerCommand) {
    let cluster = Cluster::start_with(server, 1, &[]).await;
    let mut joining = Cluster::unjoined(server, 1, &[]);
    let first = &cluster.members[0];
    let learner = &mut joining.members[0];
    let add = json!({"peerURLs": [learner.peer_url()], "isLearner": true});
    let added = wait_for("the learner is added", async || {
        let (status, added) = call(&first.endpoint(), "/v3/cluster/member/add", &[], &add).await;
        (status == 200).then_some(added)
    })
    .await;
    let id = |id: &serde_json::Value| id.as_str().unwrap().parse::<u64>().unwrap();
    let mut members = [
        json!({"id": id(&added["header"]["member_id"]), "peerURLs": [first.peer_url()], "name": "m1",
            "clientURLs": [format!("http://{}", first.endpoint())]}),
        json!({"id": id(&added["member"]["ID"]), "peerURLs": [learner.peer_url()], "isLearner": true}),
    ];
    members.sort_by_key(|member| member["id"].as_u64());
    let peer_port = format!("127.0.0.1:{}", first.peer_port);
    assert_eq!(get(&peer_port, "/members").await, (200, json!(members)));
    assert_eq!(get(&peer_port, "/nothing").await.0, 404);
    assert_eq!(call(&peer_port, "/members", &[], &json!({})).await.0, 405);

    learner.set_initial_cluster(
        &format!("m1={},m2={}", first.peer_url(), learner.peer_url()),
        "existing",
    );
    // An empty list of URLs means the default.
    learner.add_flags(&["--name=m2", "--initial-advertise-peer-urls="]);
    learner.restart().await;
    wait_until("both ports report the same versions", async || {
        get(&peer_port, "/version").await == get(&first.endpoint(), "/version").await
    })
    .await;
    assert_data_is_kept(first);
    assert_data_is_kept(learner);
}

async fn change_members(endpoint: &str, args: &[&str]) {
    // A change is refused while a leader is new, or members have not been connected long enough.
    wait_until("the members change", async || {
        output(&mut etcdctl(&[endpoint.to_owned()], args))
            .await
            .status
            .success()
    })
    .await;
}
