//! Surprising responses of etcd 3.7.5, found by conformance runs with other seeds than the recorded
//! ones.

use quorate_proto::etcdserverpb::{
    CompactionRequest, DowngradeRequest, RangeRequest,
    downgrade_request::DowngradeAction,
    range_request::{SortOrder, SortTarget},
};
use tonic::Code;

use crate::common::{Clients, Cluster, put, wait_until};

fn sorted(target: SortTarget, order: SortOrder, limit: i64) -> RangeRequest {
    RangeRequest {
        key: "a".into(),
        range_end: "z".into(),
        sort_target: target.into(),
        sort_order: order.into(),
        limit,
        ..RangeRequest::default()
    }
}

async fn ranged(c: &mut Clients, request: RangeRequest) -> String {
    let answer = c.kv.range(request).await.unwrap().into_inner();
    answer
        .kvs
        .iter()
        .map(|kv| String::from_utf8_lossy(&kv.key).into_owned())
        .collect()
}

#[tokio::test]
async fn limit_applies_before_sorting_without_an_order() {
    let cluster = Cluster::single().await;
    let mut c = cluster.clients().await;
    for key in ["d", "b", "c", "a"] {
        put(&mut c, key, key).await;
    }
    for target in [SortTarget::Create, SortTarget::Mod] {
        assert_eq!(
            ranged(&mut c, sorted(target, SortOrder::None, 0)).await,
            "dbca"
        );
        assert_eq!(
            ranged(&mut c, sorted(target, SortOrder::None, 2)).await,
            "bc",
            "one key more than the limit is read, and then sorted"
        );
        assert_eq!(
            ranged(&mut c, sorted(target, SortOrder::Ascend, 2)).await,
            "db"
        );
    }
    let filtered = RangeRequest {
        min_mod_revision: 1,
        ..sorted(SortTarget::Mod, SortOrder::None, 2)
    };
    assert_eq!(ranged(&mut c, filtered).await, "db");
}

/// etcd 3.7.5 accepts a sort target without an order, and then skips and repeats keys.
#[tokio::test]
async fn sorted_range_stream_is_refused() {
    let cluster = Cluster::single().await;
    let c = cluster.clients().await;
    let refused = async |order, target, min_mod_revision| {
        let request = RangeRequest {
            min_mod_revision,
            ..sorted(target, order, 0)
        };
        match c.kv.clone().range_stream(request).await {
            Ok(answer) => answer.into_inner().message().await.unwrap_err(),
            Err(status) => status,
        }
    };
    for (order, target, min, text) in [
        (
            SortOrder::Descend,
            SortTarget::Key,
            1,
            "RangeStream does not support custom sort orders",
        ),
        (
            SortOrder::Ascend,
            SortTarget::Mod,
            0,
            "RangeStream does not support custom sort orders",
        ),
        (
            SortOrder::None,
            SortTarget::Version,
            0,
            "RangeStream does not support custom sort orders",
        ),
        (
            SortOrder::None,
            SortTarget::Create,
            0,
            "RangeStream does not support custom sort orders",
        ),
        (
            SortOrder::None,
            SortTarget::Mod,
            0,
            "RangeStream does not support custom sort orders",
        ),
        (
            SortOrder::None,
            SortTarget::Value,
            0,
            "RangeStream does not support custom sort orders",
        ),
        (
            SortOrder::None,
            SortTarget::Mod,
            1,
            "RangeStream does not support revision filters",
        ),
    ] {
        let status = refused(order, target, min).await;
        assert_eq!(
            (status.code(), status.message()),
            (Code::Unimplemented, text)
        );
    }
}

#[tokio::test]
async fn hash_at_negative_revision_covers_no_keys() {
    let cluster = Cluster::single().await;
    let mut c = cluster.clients().await;
    for _ in 0..20 {
        put(&mut c, "k", "v").await;
    }
    for (compacted, compact_revision) in [(false, -1), (true, 8)] {
        if compacted {
            c.kv.compact(CompactionRequest {
                revision: 8,
                physical: true,
            })
            .await
            .unwrap();
        }
        for revision in [-100, -1] {
            let found = c.hash_kv(revision).await.unwrap();
            assert_eq!(
                (
                    found.hash,
                    found.compact_revision,
                    found.hash_revision,
                    found.header.unwrap().revision
                ),
                (1_084_519_789, compact_revision, revision, 21)
            );
        }
    }
}

#[tokio::test]
async fn cancel_without_a_downgrade_succeeds() {
    let cluster = Cluster::single().await;
    let mut c = cluster.clients().await;
    let request = |action: i32, version: &str| DowngradeRequest {
        action,
        version: version.into(),
    };
    wait_until("the cluster has a version", async || {
        let done = c
            .maintenance
            .downgrade(request(DowngradeAction::Cancel.into(), "x"))
            .await
            .unwrap()
            .into_inner();
        done.version == "3.7"
    })
    .await;
    for (action, version, code, text) in [
        (
            DowngradeAction::Validate.into(),
            "x",
            Code::InvalidArgument,
            "etcdserver: wrong downgrade target version format",
        ),
        (
            DowngradeAction::Enable.into(),
            "3.7.0",
            Code::InvalidArgument,
            "etcdserver: invalid downgrade target version",
        ),
        (3, "3.6.0", Code::Unknown, "etcdserver: unknown method"),
    ] {
        let status = c
            .maintenance
            .downgrade(request(action, version))
            .await
            .unwrap_err();
        assert_eq!((status.code(), status.message()), (code, text));
    }
}
