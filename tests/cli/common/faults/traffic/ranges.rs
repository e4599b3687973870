//! Range requests: lists with all options, also at old revisions, range deletes and transactions.

use quorate_proto::etcdserverpb::{
    DeleteRangeRequest, PutRequest, RangeRequest, RequestOp, TxnRequest,
    compare::{
        CompareResult::{Equal, Greater},
        TargetUnion,
    },
    range_request::{SortOrder, SortTarget},
};
use quorate_verify::history::Call;
use rand::RngExt;

use super::requests::{
    compare, delete, get, list, put, then_delete, then_get, then_put, then_txn, txn,
};
use crate::common::faults::client::Client;

const DIRECTORY: &str = "range/";
const KEYS: u32 = 20;

pub async fn run(mut client: Client) {
    while client.next_turn(4).await {
        match client.random.random_range(0..20) {
            0..7 => {
                let request = put(key(&mut client), client.value());
                client.put(request).await;
            }
            7..12 => {
                let request = random_list(&mut client);
                client.range(request).await;
            }
            12 => {
                let request = DeleteRangeRequest {
                    prev_kv: client.random.random(),
                    ..delete(key(&mut client))
                };
                client.call(Call::DeleteRange(request)).await;
            }
            13 => {
                let request = random_range_delete(&mut client);
                client.call(Call::DeleteRange(request)).await;
            }
            14 => {
                // Keeps the value. Refused if the key does not exist.
                let request = PutRequest {
                    key: key(&mut client).into(),
                    ignore_value: true,
                    ..Default::default()
                };
                client.put(request).await;
            }
            15..19 => multi_key_txn(&mut client).await,
            _ => nested_txn(&mut client).await,
        }
    }
}

fn key(client: &mut Client) -> String {
    format!("{DIRECTORY}{:02}", client.random.random_range(0..KEYS))
}

/// Deletes up to three adjacent keys.
fn random_range_delete(client: &mut Client) -> DeleteRangeRequest {
    let first = client.random.random_range(0..KEYS);
    DeleteRangeRequest {
        range_end: format!("{DIRECTORY}{:02}", first + 3).into(),
        prev_kv: client.random.random(),
        ..delete(format!("{DIRECTORY}{first:02}"))
    }
}

/// Lists the directory with a random option.
fn random_list(client: &mut Client) -> RangeRequest {
    let random = &mut client.random;
    let mut request = list(DIRECTORY);
    match random.random_range(0..6) {
        0 => request.limit = random.random_range(1..8),
        1 => request.count_only = true,
        2 => request.keys_only = true,
        3 => {
            request.sort_order = SortOrder::Descend as i32;
            // In real etcd the order of keys with the same revision is not defined.
            request.sort_target = if client.context.has_etcd {
                SortTarget::Key
            } else {
                SortTarget::Mod
            } as i32;
        }
        4 => {
            request.min_mod_revision =
                (client.context.newest() - random.random_range(0..50)).max(1);
        }
        _ => {}
    }
    request.serializable = random.random_ratio(1, 4);
    if random.random_ratio(1, 3) {
        // Some of these revisions are compacted, and some members have not reached them.
        request.revision = (client.context.newest() - random.random_range(0..200)).max(1);
    }
    request
}

/// Changes one or two keys and reads in the same transaction.
async fn multi_key_txn(client: &mut Client) {
    let one = key(client);
    let other = key(client);
    let old = client.random.random_range(0..5);
    let guard = compare(one.clone(), Greater, TargetUnion::Version(old));
    let mut success: Vec<RequestOp> = vec![
        then_get(list(DIRECTORY)),
        then_put(put(one.clone(), client.value())),
    ];
    if one != other {
        success.push(if client.random.random() {
            then_put(put(other.clone(), client.value()))
        } else {
            then_delete(delete(other.clone()))
        });
    }
    success.push(then_get(get(other.clone())));
    let failure = vec![then_put(put(one, client.value())), then_get(get(other))];
    client.call(txn(vec![guard], success, failure)).await;
}

async fn nested_txn(client: &mut Client) {
    let outer = key(client);
    let inner = key(client);
    let absent = compare(inner.clone(), Equal, TargetUnion::CreateRevision(0));
    let within = TxnRequest {
        compare: vec![absent],
        success: vec![then_put(put(inner.clone(), client.value()))],
        failure: vec![then_delete(delete(inner.clone()))],
    };
    let mut success = vec![then_txn(within)];
    if outer != inner {
        success.push(then_put(put(outer.clone(), client.value())));
    }
    let guard = compare(outer, Greater, TargetUnion::CreateRevision(-1));
    client.call(txn(vec![guard], success, vec![])).await;
}
