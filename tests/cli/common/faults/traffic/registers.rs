//! Four keys that all clients read, write, compare and swap, and delete.

use bytes::Bytes;
use quorate_proto::etcdserverpb::{
    PutRequest, RangeRequest,
    compare::{CompareResult::Equal, TargetUnion},
};
use quorate_verify::history::Call;
use rand::RngExt;

use super::requests::{compare, delete, get, put, then_get, then_put, txn, unchanged};
use crate::common::faults::client::Client;

const KEYS: u32 = 4;

pub async fn run(mut client: Client) {
    while client.next_turn(3).await {
        let key = Bytes::from(format!("register/{}", client.random.random_range(0..KEYS)));
        match client.random.random_range(0..20) {
            0..5 => {
                let request = PutRequest {
                    prev_kv: client.random.random(),
                    ..put(key, client.value())
                };
                client.put(request).await;
            }
            5..11 => {
                client.range(get(key)).await;
            }
            11..13 => {
                client
                    .range(RangeRequest {
                        serializable: true,
                        ..get(key)
                    })
                    .await;
            }
            13 => {
                client.call(Call::DeleteRange(delete(key))).await;
            }
            _ => compare_and_swap(&mut client, key).await,
        }
    }
}

/// Writes if the key has not changed since it was read. Otherwise reads again in the same request.
async fn compare_and_swap(client: &mut Client, key: Bytes) {
    let Some(read) = client.range(get(key.clone())).await else {
        return;
    };
    let found = read.kvs.first();
    let guard = match (found, client.random.random_range(0..3)) {
        (Some(kv), 0) => compare(key.clone(), Equal, TargetUnion::Value(kv.value.clone())),
        (Some(kv), 1) => compare(key.clone(), Equal, TargetUnion::Version(kv.version)),
        (found, _) => unchanged(key.clone(), found.map_or(0, |kv| kv.mod_revision)),
    };
    let write = then_put(put(key.clone(), client.value()));
    client
        .call(txn(vec![guard], vec![write], vec![then_get(get(key))]))
        .await;
}
