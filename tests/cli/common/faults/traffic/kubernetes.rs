//! Load as Kubernetes creates it:
//!
//! - Objects are created, updated and deleted only if they have not changed since they were read.
//! - All pages of a list are read at one revision.

use bytes::Bytes;
use quorate_proto::etcdserverpb::{RangeRequest, TxnRequest};
use rand::RngExt;

use super::requests::{delete, end_of, get, list, put, then_delete, then_get, then_put, unchanged};
use crate::common::faults::client::Client;

const REGISTRY: &str = "/registry/pods/";
const OBJECTS: u32 = 12;
const PAGE: i64 = 4;

/// A controller: reads an object, then updates or deletes it if it is unchanged.
pub async fn control(mut client: Client) {
    while client.next_turn(4).await {
        let key = Bytes::from(format!(
            "{REGISTRY}{:02}",
            client.random.random_range(0..OBJECTS)
        ));
        let Some(read) = client.range(get(key.clone())).await else {
            continue;
        };
        let seen = read.kvs.first().map_or(0, |kv| kv.mod_revision);
        let write = if seen > 0 && client.random.random_ratio(1, 4) {
            then_delete(delete(key.clone()))
        } else {
            then_put(put(key.clone(), client.value()))
        };
        let request = TxnRequest {
            compare: vec![unchanged(key.clone(), seen)],
            success: vec![write],
            failure: vec![then_get(get(key))],
        };
        client.txn(request).await;
    }
}

/// An informer's list. The revision of the first page is used for all others.
async fn list_pages(client: &mut Client) {
    let mut request = RangeRequest {
        limit: PAGE,
        ..list(REGISTRY)
    };
    for _ in 0..=OBJECTS {
        let Some(page) = client.range(request.clone()).await else {
            return;
        };
        let Some(last) = page.kvs.last().filter(|_| page.more) else {
            return;
        };
        let mut next = last.key.to_vec();
        next.push(0);
        request.key = next.into();
        request.range_end = end_of(REGISTRY);
        if request.revision == 0 {
            request.revision = page.header.as_ref().map_or(0, |header| header.revision);
        }
    }
}

pub async fn informer(mut client: Client) {
    while client.next_turn(20).await {
        list_pages(&mut client).await;
    }
}
