//! The same keys through both APIs.

use quorate_proto::etcdserverpb::{CompactionRequest, DeleteRangeRequest};
use serde_json::json;

use super::{Client, children, event, summary};
use crate::common::{Cluster, http::call, put, range_all};

#[tokio::test]
async fn v3_keys_form_a_tree() {
    let cluster = Cluster::single().await;
    let (client, mut v3) = (Client::of(&cluster.members[0]), cluster.clients().await);
    let keys = ["/a/b", "/a/b.c", "/a/b/c", "/a/d/e", "/a//x", "/a/", "/a/..", "plain"];
    for key in keys {
        put(&mut v3, key, "v3").await;
    }
    assert_eq!(children(&client.get("/").await), ["/a"]);
    assert_eq!(children(&client.get("/a").await), ["/a/b", "/a/b", "/a/b.c", "/a/d"]);
    assert_eq!(client.get("/a/b/c").await["node"]["value"], "v3");
    assert_eq!(range_all(&mut v3).await.unwrap().kvs.len(), keys.len(), "reads add no keys");

    let index = client.put("/a/d/new", "value=%FF&ttl=100").await;
    let stored = range_all(&mut v3).await.unwrap().kvs.into_iter().find(|kv| kv.key == "/a/d/new").unwrap();
    assert_eq!((&stored.value[..], stored.mod_revision), (&[0xff][..], index));
    client.ask("DELETE", "/a?recursive=true", "").await;
    let left: Vec<_> = range_all(&mut v3).await.unwrap().kvs.into_iter().map(|kv| kv.key).collect();
    assert_eq!(left, ["!v2/write", "plain"]);
}

#[tokio::test]
async fn waits_report_all_v3_changes_or_an_error() {
    let cluster = Cluster::single().await;
    let (client, mut v3) = (Client::of(&cluster.members[0]), cluster.clients().await);
    let wait = client.wait("/a/1", "").await;
    let first = put(&mut v3, "/a/1", "x").await;
    assert_eq!(summary(&event(wait).await), "set /a/1");

    let second = put(&mut v3, "/a/2", "x").await;
    let (all, one) = (client.wait("/a", "recursive=true").await, client.wait("/a/2", "").await);
    v3.kv.delete_range(DeleteRangeRequest { key: "/a/".into(), range_end: "/a0".into(), prev_kv: false }).await.unwrap();
    assert_eq!(children(&event(all).await), ["/a/1", "/a/2"]);
    assert_eq!(summary(&event(one).await), "delete /a/2");

    v3.kv.compact(CompactionRequest { revision: second + 1, physical: true }).await.unwrap();
    assert_eq!(client.event_from("/a", first).await["errorCode"], 401);
    assert_eq!(children(&client.event_from("/a", second + 1).await), ["/a/1", "/a/2"]);
    assert_eq!(summary(&event(client.wait("/a/2", &format!("waitIndex={}", second + 1)).await).await), "delete /a/2");
}

#[tokio::test]
async fn later_write_replaces_the_ttl() {
    let cluster = Cluster::single().await;
    let (client, mut v3) = (Client::of(&cluster.members[0]), cluster.clients().await);
    for key in ["/longer", "/permanent", "/v3"] {
        client.put(key, "ttl=1").await;
    }
    client.put("/longer", "ttl=1000").await;
    client.put("/permanent", "").await;
    put(&mut v3, "/v3", "x").await;
    let revision = client.put("/witness", "ttl=1").await;
    v3.kv.compact(CompactionRequest { revision, physical: false }).await.unwrap();
    assert_eq!(summary(&client.event_from("/", revision + 1).await), "expire /witness");
    assert_eq!(children(&client.get("/").await), ["/longer", "/permanent", "/v3"]);
}

#[tokio::test]
async fn quota_and_alarms_apply() {
    let cluster = Cluster::start(1, &["--quota-backend-bytes=1000000"]).await;
    let client = Client::of(&cluster.members[0]);
    client.put("/a/b", "").await;
    for form in [format!("value={}", "x".repeat(1_000_000)), String::new()] {
        assert_eq!(client.ask("PUT", "/c", &form).await.1["cause"], "etcdserver: mvcc: database space exceeded");
    }
    assert_eq!(client.ask("DELETE", "/a/b", "").await.0, 200);
    call(&client.endpoint, "/v3/maintenance/alarm", &[], &json!({"action": "ACTIVATE", "alarm": "CORRUPT", "memberID": 1})).await;
    assert_eq!(client.ask("DELETE", "/a?dir=true", "").await.1["cause"], "etcdserver: corrupt cluster");
}
