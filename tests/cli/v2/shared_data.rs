//! The same keys through both APIs.

use quorate_proto::etcdserverpb::{CompactionRequest, DeleteRangeRequest};
use serde_json::json;

use super::{Client, children, event, summary};
use crate::common::{
    Cluster, ServerCommand,
    command::{output, quorate, stdout},
    http::call,
    put, range_all,
    storage::run,
    wait_until,
};

#[tokio::test]
async fn v3_keys_form_a_tree() {
    let cluster = Cluster::single().await;
    let client = Client::of(&cluster.members[0]);
    let mut v3 = cluster.clients().await;
    let keys = [
        "/a/b", "/a/b.c", "/a/b/c", "/a/d/e", "/a//x", "/a/", "/a/..", "plain",
    ];
    for key in keys {
        put(&mut v3, key, "v3").await;
    }
    assert_eq!(children(&client.get("/").await), ["/a"]);
    assert_eq!(
        children(&client.get("/a").await),
        ["/a/b", "/a/b", "/a/b.c", "/a/d"]
    );
    assert_eq!(client.get("/a/b/c").await["node"]["value"], "v3");
    assert_eq!(
        range_all(&mut v3).await.unwrap().kvs.len(),
        keys.len(),
        "reads add no keys"
    );

    let index = client.put("/a/d/new", "value=%FF&ttl=100").await;
    let stored = range_all(&mut v3)
        .await
        .unwrap()
        .kvs
        .into_iter()
        .find(|kv| kv.key == "/a/d/new")
        .unwrap();
    assert_eq!(
        (&stored.value[..], stored.mod_revision),
        (&[0xff][..], index)
    );
    client.ask("DELETE", "/a?recursive=true", "").await;
    let left: Vec<_> = range_all(&mut v3)
        .await
        .unwrap()
        .kvs
        .into_iter()
        .map(|kv| kv.key)
        .collect();
    assert_eq!(left, ["plain"]);
}

#[tokio::test]
async fn waits_report_all_v3_changes_or_an_error() {
    let cluster = Cluster::single().await;
    let client = Client::of(&cluster.members[0]);
    let mut v3 = cluster.clients().await;
    let wait = client.wait("/a/1", "").await;
    let first = put(&mut v3, "/a/1", "x").await;
    assert_eq!(summary(&event(wait).await), "set /a/1");

    let second = put(&mut v3, "/a/2", "x").await;
    let all = client.wait("/a", "recursive=true").await;
    let one = client.wait("/a/2", "").await;
    v3.kv
        .delete_range(DeleteRangeRequest {
            key: "/a/".into(),
            range_end: "/a0".into(),
            prev_kv: false,
        })
        .await
        .unwrap();
    assert_eq!(children(&event(all).await), ["/a/1", "/a/2"]);
    assert_eq!(summary(&event(one).await), "delete /a/2");

    v3.kv
        .compact(CompactionRequest {
            revision: second + 1,
            physical: true,
        })
        .await
        .unwrap();
    assert_eq!(client.event_from("/a", first).await["errorCode"], 401);
    assert_eq!(
        children(&client.event_from("/a", second + 1).await),
        ["/a/1", "/a/2"]
    );
    assert_eq!(
        summary(
            &event(
                client
                    .wait("/a/2", &format!("waitIndex={}", second + 1))
                    .await
            )
            .await
        ),
        "delete /a/2"
    );
}

#[tokio::test]
async fn later_write_replaces_the_ttl() {
    let cluster = Cluster::single().await;
    let client = Client::of(&cluster.members[0]);
    let mut v3 = cluster.clients().await;
    for key in ["/longer", "/permanent", "/v3"] {
        client.put(key, "ttl=1").await;
    }
    client.put("/longer", "ttl=1000").await;
    client.put("/permanent", "").await;
    put(&mut v3, "/v3", "x").await;
    let revision = client.put("/witness", "ttl=1").await;
    v3.kv
        .compact(CompactionRequest {
            revision,
            physical: false,
        })
        .await
        .unwrap();
    assert_eq!(
        summary(&client.event_from("/", revision + 1).await),
        "expire /witness"
    );
    assert_eq!(
        children(&client.get("/").await),
        ["/longer", "/permanent", "/v3"]
    );
}

#[tokio::test]
async fn quota_and_alarms_apply() {
    let cluster = Cluster::start(1, &["--quota-backend-bytes=1000000"]).await;
    let client = Client::of(&cluster.members[0]);
    client.put("/a/b", "").await;
    for form in [format!("value={}", "x".repeat(1_000_000)), String::new()] {
        assert_eq!(
            client.ask("PUT", "/c", &form).await.1["cause"],
            "etcdserver: mvcc: database space exceeded"
        );
    }
    assert_eq!(client.ask("DELETE", "/a/b", "").await.0, 200);
    call(
        &client.endpoint,
        "/v3/maintenance/alarm",
        &[],
        &json!({"action": "ACTIVATE", "alarm": "CORRUPT", "memberID": 1}),
    )
    .await;
    assert_eq!(
        client.ask("DELETE", "/a?dir=true", "").await.1["cause"],
        "etcdserver: corrupt cluster"
    );
}

#[tokio::test]
async fn export_for_etcd_warns_of_ttls() {
    let cluster = Cluster::single().await;
    Client::of(&cluster.members[0])
        .put("/lock", "ttl=1000")
        .await;
    let [backup, for_etcd] =
        ["backup.db", "etcd"].map(|name| cluster.dir().join(name).display().to_string());
    run(&cluster, &format!("snapshot save {backup}"))
        .await
        .unwrap();
    let output = output(&mut quorate(
        &[],
        &["migrate", "export", &backup, "--data-dir", &for_etcd],
    ))
    .await;
    assert!(
        output.status.success()
            && String::from_utf8_lossy(&output.stderr).contains("TTL of the HTTP keys API"),
        "{output:?}"
    );
}

/// Regression test: a user who could write below `!v2/` made the server delete any key.
#[tokio::test]
async fn keys_with_the_names_of_records_delete_nothing_also_after_a_restore() {
    let mut cluster = Cluster::single().await;
    let mut v3 = cluster.clients().await;
    assert_eq!(put(&mut v3, "/secret", "kept").await, 2);
    // This was the record for "revision 2 of this key has expired".
    put(&mut v3, "!v2/ttl/secret", "\x08\x01\x10\x02").await;
    let backup = cluster.dir().join("backup.db");
    run(&cluster, &format!("snapshot save {}", backup.display()))
        .await
        .unwrap();
    let restored = crate::snapshots::restored(&backup, 1).await;
    cluster.members[0].kill();
    cluster.members[0].restart().await;
    for cluster in [cluster, restored] {
        let client = Client::of(&cluster.members[0]);
        let witness = client.put("/witness", "ttl=1").await;
        assert_eq!(
            summary(&client.event_from("/", witness + 1).await),
            "expire /witness"
        );
        let keys: Vec<_> = range_all(&mut cluster.clients().await)
            .await
            .unwrap()
            .kvs
            .into_iter()
            .map(|kv| kv.key)
            .collect();
        assert_eq!(keys, ["!v2/ttl/secret", "/secret"]);
    }
}

#[tokio::test]
async fn records_are_no_keys_even_before_every_member_has_reported() {
    let mut cluster = Cluster::prepare(&ServerCommand::under_test(), 3, &[]);
    cluster.members[0].start();
    cluster.members[1].restart().await;
    cluster.members[0].ready().await.unwrap();
    let client = Client::of(&cluster.members[0]);
    client.put("/empty", "dir=true&ttl=1000").await;
    let endpoint = [cluster.members[0].endpoint()];
    let keys = async || {
        stdout(&mut quorate(
            &endpoint,
            &["get", "", "--prefix", "--keys-only"],
        ))
        .await
    };
    assert_eq!(keys().await, "");

    cluster.members[2].restart().await;
    wait_until("the format is raised", async || {
        cluster.members[0].log_text().contains("raised the format")
    })
    .await;
    for member in &cluster.members {
        assert!(
            Client::of(member).get("/empty?quorum=true").await["node"]["expiration"].is_string()
        );
    }
}
