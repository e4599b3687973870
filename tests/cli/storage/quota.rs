//! The storage quota in etcd's way: a full member refuses writes until an operator has made space.

use quorate_proto::etcdserverpb::{
    AlarmRequest, AlarmType, CompactionRequest, DefragmentRequest, DeleteRangeRequest, PutRequest,
    RequestOp, TxnRequest, alarm_request::AlarmAction, request_op::Request,
};

use crate::common::{Clients, Cluster, header_revision, storage::NO_SPACE, wait_until};

const QUOTA_BYTES: i64 = 1 << 20;
const VALUE_BYTES: usize = 64 << 10;

async fn try_put(c: &mut Clients) -> Result<(), String> {
    let request = PutRequest {
        key: "k".into(),
        value: vec![b'v'; VALUE_BYTES].into(),
        ..Default::default()
    };
    c.kv.put(request)
        .await
        .map(drop)
        .map_err(|status| status.message().to_owned())
}

/// Disarms the one alarm that is raised.
async fn disarm(c: &mut Clients) {
    let raised = c
        .maintenance
        .alarm(AlarmRequest::default())
        .await
        .unwrap()
        .into_inner()
        .alarms;
    assert_eq!(
        raised.iter().map(|alarm| alarm.alarm()).collect::<Vec<_>>(),
        [AlarmType::Nospace]
    );
    let action = AlarmAction::Deactivate.into();
    c.maintenance
        .alarm(AlarmRequest {
            action,
            member_id: raised[0].member_id,
            alarm: raised[0].alarm,
        })
        .await
        .unwrap();
}

/// A compaction keeps the deletes of its revision. Regression: they filled the quota, so that no
/// put could begin a new revision, and no compaction could remove them.
#[tokio::test]
async fn member_is_writable_after_all_keys_were_deleted() {
    let cluster = Cluster::start(
        1,
        &[
            &format!("--quota-backend-bytes={QUOTA_BYTES}"),
            "--auto-disarm-nospace=false",
        ],
    )
    .await;
    let mut c = cluster.clients().await;
    let put = |batch: usize, at: usize| {
        let key = format!("some/long/path/to/a/key/{batch}-{at}").into();
        RequestOp {
            request: Some(Request::RequestPut(PutRequest {
                key,
                ..Default::default()
            })),
        }
    };
    let mut batches = 0..;
    wait_until("the quota is reached", async || {
        let batch = batches.next().unwrap();
        let txn = TxnRequest {
            success: (0..100).map(|at| put(batch, at)).collect(),
            ..Default::default()
        };
        c.kv.txn(txn)
            .await
            .is_err_and(|status| status.message() == NO_SPACE)
    })
    .await;
    let all = DeleteRangeRequest {
        key: "some/".into(),
        range_end: "some0".into(),
        ..Default::default()
    };
    let deleted = c.kv.delete_range(all).await.unwrap().into_inner();
    c.kv.compact(CompactionRequest {
        revision: header_revision(&deleted.header),
        physical: true,
    })
    .await
    .unwrap();
    disarm(&mut c).await;
    assert_eq!(try_put(&mut c).await, Ok(()));
}

#[tokio::test]
async fn full_member_accepts_writes_after_compaction() {
    let cluster = Cluster::start(
        1,
        &[
            &format!("--quota-backend-bytes={QUOTA_BYTES}"),
            "--auto-disarm-nospace=false",
        ],
    )
    .await;
    let mut c = cluster.clients().await;
    assert_eq!(try_put(&mut c).await, Ok(()));
    wait_until("the quota is reached", async || {
        match try_put(&mut c).await {
            Ok(()) => false,
            Err(text) => text == NO_SPACE,
        }
    })
    .await;
    let mut in_use = 0;
    wait_until("the values are on disk", async || {
        in_use = c.status().await.unwrap().db_size_in_use;
        in_use >= QUOTA_BYTES - 4 * VALUE_BYTES as i64
    })
    .await;
    assert!(
        in_use < QUOTA_BYTES + VALUE_BYTES as i64,
        "{in_use} bytes in use"
    );

    // Deletes and compactions are accepted.
    let delete = DeleteRangeRequest {
        key: "k".into(),
        ..Default::default()
    };
    let deleted = c.kv.delete_range(delete).await.unwrap().into_inner();
    assert_eq!(deleted.deleted, 1);
    disarm(&mut c).await;
    assert_eq!(try_put(&mut c).await, Err(NO_SPACE.to_owned()));
    c.kv.compact(CompactionRequest {
        revision: header_revision(&deleted.header),
        physical: true,
    })
    .await
    .unwrap();
    disarm(&mut c).await;
    assert_eq!(
        try_put(&mut c).await,
        Ok(()),
        "unused pages of the file do not count"
    );

    // As etcd's documentation tells operators to do.
    c.maintenance
        .defragment(DefragmentRequest {})
        .await
        .unwrap();
    assert!(c.status().await.unwrap().db_size < QUOTA_BYTES);
}
