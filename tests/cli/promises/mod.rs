//! What the API promises, also where etcd does not keep it. So these tests run only against Quorate.
//!
//! | file | contents |
//! |---|---|
//! | `model` | random requests of several users, compared with the reference models |
//! | `copies` | a mirror and a backup of random and of large revisions |
//! | `withdrawn` | streams that outlive the permissions of their users |

mod copies;
mod model;
mod withdrawn;

use std::time::Duration;

use quorate_proto::etcdserverpb::{CompactionRequest, Compare, TxnRequest};
use tokio::time::timeout;

use crate::common::{Clients, Cluster, put};

#[tokio::test]
async fn compares_alone_need_a_quorum() {
    let mut cluster = Cluster::start(3, &[]).await;
    let mut clients = Clients::to(&cluster.members[0].endpoint()).await;
    let is_absent = TxnRequest {
        compare: vec![Compare {
            key: "owner".into(),
            ..Compare::default()
        }],
        ..TxnRequest::default()
    };
    assert!(
        clients
            .kv
            .txn(is_absent.clone())
            .await
            .unwrap()
            .get_ref()
            .succeeded
    );
    cluster.members[1].kill();
    cluster.members[2].kill();
    let answer = timeout(Duration::from_secs(1), clients.kv.txn(is_absent)).await;
    assert!(!matches!(answer, Ok(Ok(_))), "{answer:?}");
}

#[tokio::test]
async fn hash_follows_the_writes_after_a_compaction_at_0() {
    let cluster = Cluster::single().await;
    let mut clients = cluster.clients().await;
    clients
        .kv
        .compact(CompactionRequest::default())
        .await
        .unwrap();
    let revision = put(&mut clients, "k", "v").await;
    assert_eq!(
        clients.hash_kv(0).await.unwrap(),
        clients.hash_kv(revision).await.unwrap()
    );
}
