//! Sends the requests of one step.

use bytes::Bytes;
use futures_util::{StreamExt, TryStreamExt, future::try_join_all, stream};
use quorate_proto::{
    etcdserverpb::{
        Compare, DeleteRangeRequest, PutRequest, RangeRequest, RequestOp, TxnRequest,
        WatchCreateRequest, WatchRequest, WatchResponse,
        compare::{CompareResult, TargetUnion},
        range_request::{SortOrder, SortTarget},
        request_op::Request,
        response_op::Response,
        watch_request::RequestUnion,
    },
    mvccpb::KeyValue,
};
use rand::{Rng, SeedableRng, rngs::StdRng};
use tonic::{Status, Streaming};

use super::plan::{Step, Write};
use crate::common::Clients;

/// The number of keys and the bytes of their values: in the events, each list, and the delete.
pub type Returned = Vec<(usize, usize)>;

/// Runs the step with this number. Fails with the first error of any request.
pub async fn run(step: &Step, number: usize, connections: &[Clients]) -> Result<Returned, Status> {
    let clients = |call: usize| connections[call % connections.len()].clone();
    let all = RangeRequest {
        key: format!("{number}/").into(),
        range_end: format!("{number}0").into(),
        ..Default::default()
    };
    let value = random_value(step.value_bytes);
    let events = watch(clients(1), &all).await?;
    let writes = stream::iter(0..step.requests)
        .map(Ok)
        .try_for_each_concurrent(step.at_a_time, |call| {
            let puts = (0..step.keys_per_request).map(|at| PutRequest {
                key: format!("{number}/{call}/{at}").into(),
                value: value.clone(),
                ..Default::default()
            });
            write(clients(call), step.write, puts.collect(), &all)
        });
    let ((), watched) = tokio::try_join!(
        writes,
        receive(events, step.requests * step.keys_per_request)
    )?;

    let lists = (0..step.lists).map(|call| list(clients(call), all.clone(), call % 2 == 1));
    let listed = try_join_all(lists).await?;
    let delete = DeleteRangeRequest {
        key: all.key,
        range_end: all.range_end,
        prev_kv: true,
    };
    let deleted = clients(0).kv.delete_range(delete).await?.into_inner();
    Ok([vec![watched], listed, vec![size(&deleted.prev_kvs)]].concat())
}

/// Repeats a random megabyte, because a debug build draws slowly.
fn random_value(bytes: usize) -> Bytes {
    let mut block = vec![0; bytes.clamp(1, 1 << 20)];
    StdRng::seed_from_u64(0).fill_bytes(&mut block);
    Bytes::from(block.repeat(bytes.div_ceil(block.len()))).slice(..bytes)
}

async fn write(
    mut clients: Clients,
    form: Write,
    puts: Vec<PutRequest>,
    all: &RangeRequest,
) -> Result<(), Status> {
    let mut txn = txn_of(puts.iter().cloned().map(Request::RequestPut));
    match form {
        Write::Put => return clients.kv.put(puts[0].clone()).await.map(drop),
        Write::Txn => {}
        Write::TxnWithRange => txn.success.push(RequestOp {
            request: Some(Request::RequestRange(RangeRequest {
                limit: 1,
                sort_order: SortOrder::Ascend.into(),
                sort_target: SortTarget::Create.into(),
                ..all.clone()
            })),
        }),
        Write::TxnWithCompare => txn.compare.push(Compare {
            key: all.key.clone(),
            range_end: all.range_end.clone(),
            result: CompareResult::Less.into(),
            target_union: Some(TargetUnion::Version(2)),
            ..Default::default()
        }),
    }
    assert!(clients.kv.txn(txn).await?.into_inner().succeeded);
    Ok(())
}

async fn watch(
    mut clients: Clients,
    all: &RangeRequest,
) -> Result<Streaming<WatchResponse>, Status> {
    let create = WatchCreateRequest {
        key: all.key.clone(),
        range_end: all.range_end.clone(),
        ..Default::default()
    };
    let request = WatchRequest {
        request_union: Some(RequestUnion::CreateRequest(create)),
    };
    let mut events = clients
        .watch
        .watch(stream::iter([request]))
        .await?
        .into_inner();
    assert!(events.message().await?.unwrap().created);
    Ok(events)
}

async fn receive(
    mut events: Streaming<WatchResponse>,
    count: usize,
) -> Result<(usize, usize), Status> {
    let mut pairs = Vec::new();
    while pairs.len() < count {
        let response = events
            .message()
            .await?
            .filter(|response| !response.canceled);
        let response = response.ok_or_else(|| Status::aborted("the watch has ended"))?;
        pairs.extend(response.events.into_iter().filter_map(|event| event.kv));
    }
    Ok(size(&pairs))
}

async fn list(
    mut clients: Clients,
    all: RangeRequest,
    in_txn: bool,
) -> Result<(usize, usize), Status> {
    if !in_txn {
        return Ok(size(&clients.kv.range(all).await?.into_inner().kvs));
    }
    let txn = clients.kv.txn(txn_of([Request::RequestRange(all)])).await?;
    let Some(Response::ResponseRange(range)) = &txn.get_ref().responses[0].response else {
        panic!("the response is not that of a range")
    };
    Ok(size(&range.kvs))
}

fn txn_of(requests: impl IntoIterator<Item = Request>) -> TxnRequest {
    let op = |request| RequestOp {
        request: Some(request),
    };
    TxnRequest {
        success: requests.into_iter().map(op).collect(),
        ..Default::default()
    }
}

fn size(pairs: &[KeyValue]) -> (usize, usize) {
    (pairs.len(), pairs.iter().map(|pair| pair.value.len()).sum())
}
