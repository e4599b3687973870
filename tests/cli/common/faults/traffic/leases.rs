//! Leases with a few keys: renewed, revoked, or left to expire.

use quorate_proto::etcdserverpb::{
    LeaseGrantRequest, LeaseKeepAliveRequest, LeaseRevokeRequest, LeaseTimeToLiveRequest,
    PutRequest,
};
use quorate_verify::history::{Answer, Call};
use rand::RngExt;

use super::requests::{get, put};
use crate::common::faults::client::Client;

/// Maximum number of leases that one client holds.
const HELD_MAX: usize = 6;

pub async fn run(mut client: Client) {
    let mut held: Vec<i64> = Vec::new();
    while client.next_turn(8).await {
        let which = client.random.random_range(0..HELD_MAX);
        match (held.get(which).copied(), client.random.random_range(0..12)) {
            (None, _) => held.extend(grant(&mut client).await),
            (Some(id), 0..5) => {
                let kept = client
                    .call(Call::LeaseKeepAlive(LeaseKeepAliveRequest { id }))
                    .await;
                if matches!(kept, Some(Answer::LeaseKeepAlive(answer)) if answer.ttl <= 0) {
                    held.swap_remove(which);
                }
            }
            (Some(id), 5..8) => {
                let key = format!(
                    "leased/{}/{}",
                    client.number,
                    client.random.random_range(0..4)
                );
                let request = PutRequest {
                    lease: id,
                    ..put(key, client.value())
                };
                client.put(request).await;
            }
            (Some(id), 8) => {
                let request = LeaseTimeToLiveRequest {
                    id,
                    keys: client.random.random(),
                };
                client.call(Call::LeaseTimeToLive(request)).await;
            }
            (Some(id), 9) => {
                held.swap_remove(which);
                client
                    .call(Call::LeaseRevoke(LeaseRevokeRequest { id }))
                    .await;
            }
            // Left to expire.
            (Some(_), 10) => drop(held.swap_remove(which)),
            (Some(_), _) => {
                client
                    .range(get(format!("leased/{}/{which}", client.number)))
                    .await;
            }
        }
    }
}

/// Grants a lease and attaches a key. Returns the id if the grant was acknowledged.
async fn grant(client: &mut Client) -> Option<i64> {
    let id = client.lease_id();
    let ttl = client.random.random_range(1..=3);
    client
        .call(Call::LeaseGrant(LeaseGrantRequest { ttl, id }))
        .await?;
    let key = format!(
        "leased/{}/{}",
        client.number,
        client.random.random_range(0..4)
    );
    let request = PutRequest {
        lease: id,
        ..put(key, client.value())
    };
    client.put(request).await;
    Some(id)
}
