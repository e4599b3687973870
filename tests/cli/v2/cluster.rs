//! The tree, its events and its TTLs on several members, after elections, and in backups.

use futures_util::future::join_all;
use quorate_proto::etcdserverpb::MemberAddRequest;

use super::{Client, FORM, children, event, summary};
use crate::{
    common::{Cluster, blocking::quorate, http::read, wait_until},
    snapshots::restored,
};

#[tokio::test]
async fn members_agree_and_a_new_leader_expires_nodes() {
    let mut cluster = Cluster::start(3, &[]).await;
    let clients: Vec<Client> = cluster.members.iter().map(Client::of).collect();
    let attempts = join_all(
        clients
            .iter()
            .map(|client| client.ask("PUT", "/lock", "prevExist=false")),
    )
    .await;
    assert_eq!(
        attempts.iter().filter(|(status, _)| *status == 201).count(),
        1,
        "{attempts:?}"
    );

    let writes = join_all((0..30).map(|at| clients[at % 3].ask("POST", "/queue", "value=x")));
    let follow = async {
        let mut keys = Vec::new();
        for (client, index) in clients.iter().cycle().zip(3..33) {
            keys.push(
                client.event_from("/queue", index).await["node"]["key"]
                    .as_str()
                    .unwrap()
                    .to_owned(),
            );
        }
        keys
    };
    let (_, seen) = tokio::join!(writes, follow);
    assert_eq!(seen, children(&clients[0].get("/queue?quorum=true").await));

    let leader = cluster.leader().await;
    let survivor = &clients[(leader + 1) % 3];
    let index = survivor
        .put("/queue", "dir=true&prevExist=true&ttl=1")
        .await;
    cluster.members[leader].kill();
    let expired = survivor.event_from("/queue", index + 1).await;
    assert_eq!(summary(&expired), "expire /queue");
    cluster.members[leader].restart().await;
    assert_eq!(
        clients[leader].event_from("/queue", index + 1).await,
        expired
    );
    assert_eq!(children(&clients[leader].get("/").await), ["/lock"]);
}

#[tokio::test]
async fn backup_has_directories_events_and_times() {
    let cluster = Cluster::single().await;
    let client = Client::of(&cluster.members[0]);
    let created = client
        .put("/empty", "dir=true&ttl=1000&prevExist=false")
        .await;
    let last = client.put("/short", "ttl=1").await;
    let file = cluster.dir().join("backup.db");
    quorate(&[
        "snapshot",
        "save",
        file.to_str().unwrap(),
        "--endpoints",
        &client.endpoint,
    ]);

    let mut copy = restored(&file, 1).await;
    let restored = Client::of(&copy.members[0]);
    assert_eq!(
        restored.get("/empty").await["node"]["expiration"],
        client.get("/empty").await["node"]["expiration"]
    );
    assert_eq!(
        summary(&restored.event_from("/", created).await),
        "create /empty"
    );
    assert_eq!(
        summary(&restored.event_from("/", last + 1).await),
        "expire /short"
    );

    let wait = restored.wait("/never", "").await;
    let (status, body) = tokio::join!(copy.members[0].terminate(), event(wait));
    assert_eq!(body, "", "a wait ends when its member stops: {status}");
}

#[tokio::test]
async fn learner_serves_only_local_reads() {
    let cluster = Cluster::single().await;
    let voter = &cluster.members[0];
    Client::of(voter).put("/empty", "dir=true").await;
    let mut learner = cluster.extra_member("learner");
    let add = MemberAddRequest {
        peer_ur_ls: vec![learner.peer_url()],
        is_learner: true,
    };
    cluster
        .clients()
        .await
        .cluster
        .member_add(add)
        .await
        .unwrap();
    learner.set_initial_cluster(
        &format!(
            "{}={},learner={}",
            voter.name,
            voter.peer_url(),
            learner.peer_url()
        ),
        "existing",
    );
    learner.restart().await;

    let client = Client::of(&learner);
    wait_until("the learner has the data", async || {
        client.get("/empty").await["node"]["dir"] == true
    })
    .await;
    for (method, key) in [("PUT", "/a"), ("GET", "/empty?quorum=true")] {
        assert_eq!(
            client.ask(method, key, "").await.1["cause"],
            "etcdserver: rpc not supported for learner"
        );
    }
    assert_eq!(
        read(client.send("GET", "/v2/machines", FORM, "").await)
            .await
            .1,
        format!("http://{}", voter.endpoint())
    );
}
