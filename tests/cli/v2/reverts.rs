//! Directories and TTLs in `revert`.

use super::{Client, SAMPLE};
use crate::common::{
    Cluster,
    storage::{run, txn},
};

async fn revision(cluster: &Cluster) -> i64 {
    txn(&mut cluster.clients().await, []).await.unwrap()
}

#[tokio::test]
async fn deleted_directory_returns_with_its_ttls() {
    let cluster = Cluster::single().await;
    let client = Client::of(&cluster.members[0]);
    client.put_all(&SAMPLE).await;
    client.put("/gone", "dir=true").await;
    let before = client.nodes("/app").await;

    for is_by_prefix in [false, true] {
        client.ask("DELETE", "/app?recursive=true", "").await;
        let deleted = revision(&cluster).await;
        client.ask("DELETE", "/gone?dir=true", "").await;
        client.put("/new", "dir=true").await;
        let line = if is_by_prefix {
            format!("revert --prefix=/app/ --to={} --yes", deleted - 1)
        } else {
            format!("revert {deleted} --yes")
        };
        run(&cluster, &line).await.unwrap();

        assert_eq!(client.nodes("/app").await, before, "{line}");
        assert!(client.nodes("/gone").await.is_empty());
        assert_eq!(client.nodes("/new").await.len(), 1);
        client.ask("DELETE", "/new?dir=true", "").await;
    }
}

#[tokio::test]
async fn directory_keeps_its_ttl_for_later_keys() {
    let cluster = Cluster::single().await;
    let client = Client::of(&cluster.members[0]);
    let empty = client.put("/empty", "dir=true&ttl=1000").await;
    let used = client.put("/used", "dir=true&ttl=1000").await;
    client.put("/used/key", "value=1").await;
    let before = client.nodes("/used").await;

    run(&cluster, &format!("revert {empty} --yes"))
        .await
        .unwrap();
    assert!(client.nodes("/empty").await.is_empty());

    let refusal = run(&cluster, &format!("revert {used} --yes")).await;
    assert!(refusal.unwrap_err().contains("changed since: \"/used/\""));
    assert_eq!(client.nodes("/used").await, before);
}
