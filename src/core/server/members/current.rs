//! Finds out on which members a quorum can rely, before an operation takes one away.
//!
//! A member that is connected and serves reads may still acknowledge no write: it has just frozen,
//! its disk has stalled, or it is receiving a snapshot. Only a new entry shows that. So a member
//! counts as *current* if it syncs an entry that was proposed for this test.
//!
//! Changes of the membership, repairs and `--stop-wait` all use this test.

use std::{collections::BTreeSet, time::Duration};

use futures_util::{StreamExt, stream::FuturesUnordered};
use quorate_peer::Detour;

use crate::handle::ServerHandle;

/// The test ends after this many election timeouts. A witness may get its next mark only after one.
const TEST_ELECTIONS: u32 = 2;
/// The pause before a member is asked again.
const POLL_PAUSE: Duration = Duration::from_millis(20);

/// Returns whether at least `needed` of the `members` are current.
pub async fn are_current(server: &ServerHandle, members: &[u64], needed: usize) -> bool {
    let connected = members.iter().filter(|id| server.is_connected_to(**id));
    connected.count() >= needed && find_current(server, members, needed).await.len() >= needed
}

/// Returns those of the `members` that are current, but stops when it has found `enough`.
pub(crate) async fn find_current(
    server: &ServerHandle,
    members: &[u64],
    enough: usize,
) -> BTreeSet<u64> {
    let election_timeout = server.config.election_timeout;
    let mut current = BTreeSet::new();
    if members.is_empty() {
        return current;
    }
    let test = async {
        // If this fails, the last committed entry is the best evidence that there is.
        let proposal = server.propose_without_effect();
        let _ = server.clock.timeout(election_timeout, proposal).await;
        let index = server.node.status().committed;

        let waits = members.iter().map(|&id| until_synced(server, id, index));
        let mut waits: FuturesUnordered<_> = waits.collect();
        while current.len() < enough
            && let Some(synced_by) = waits.next().await
        {
            current.extend(synced_by);
        }
    };
    // The members that have not synced the entry by then are not current.
    let limit = election_timeout * TEST_ELECTIONS;
    let _ = server.clock.timeout(limit, test).await;
    current
}

/// Returns `member` when it has synced the log up to `index`, or `None` when it is not connected.
async fn until_synced(server: &ServerHandle, member: u64, index: u64) -> Option<u64> {
    while server.is_connected_to(member) {
        if has_synced(server, member, index).await {
            return Some(member);
        }
        server.clock.sleep(POLL_PAUSE).await;
    }
    None
}

/// Returns whether a member has synced the log up to `index`. That is assumed if it cannot be asked,
/// because it runs etcd or its link is one-way.
async fn has_synced(server: &ServerHandle, member: u64, index: u64) -> bool {
    if member == server.identity.member_id {
        return server.node.status().synced >= index;
    }
    let transport = &server.transport;
    let is_one_way = |detour: &Detour| detour.to == member && !detour.has_relay();
    transport.runs_etcd(member)
        || transport.detours().iter().any(is_one_way)
        || transport.has_synced(member, index).await
}
