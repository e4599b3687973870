//! Maintenance: compacts up to the observer's revision, and compares the members' hashes.

use std::time::Duration;

use quorate_proto::etcdserverpb::CompactionRequest;
use quorate_verify::history::{Answer, Call, ObservedHash};
use rand::RngExt;
use tokio::time::timeout;

use crate::common::{Clients, faults::client::Client};

const HASH_WITHIN: Duration = Duration::from_secs(1);

pub async fn compact(mut client: Client) {
    while client.next_turn(400).await {
        let observed = client.context.observed() - client.random.random_range(0..150);
        if observed <= client.context.compacted() + 1 {
            continue;
        }
        let request = CompactionRequest {
            revision: observed,
            physical: client.random.random(),
        };
        if let Some(Answer::Compact(_)) = client.call(Call::Compact(request)).await {
            client.context.compact(observed);
        }
    }
}

/// Requests the hash from each member. Members that are behind or have compacted more refuse the
/// request; this is ignored.
pub async fn hash(mut client: Client) {
    while client.next_turn(500).await {
        let revision = client.context.observed();
        if revision <= client.context.compacted() {
            continue;
        }
        for (endpoint, &member) in client.context.direct.iter().zip(&client.context.ids) {
            let asked = async {
                Clients::try_to(endpoint)
                    .await?
                    .hash_kv(revision)
                    .await
                    .ok()
            };
            if let Ok(Some(answer)) = timeout(HASH_WITHIN, asked).await {
                let seen = ObservedHash {
                    member,
                    revision,
                    compact_revision: answer.compact_revision,
                    hash: answer.hash,
                };
                client.context.recorder.hash(seen);
            }
        }
    }
}
