//! Tests whether a quorum can rely on certain members, before an operation makes it need them.
//!
//! A member that is connected and serves reads may still acknowledge no write: it has just frozen,
//! its disk has stalled, or it is receiving a snapshot. Only a new entry shows that. So the leader
//! proposes one, and a member counts as *current* if it acknowledges that entry.
//!
//! Changes of the membership, repairs and `--stop-wait` all use this test.

use std::{future::pending, time::Duration};

use quorate_proto::{is_witness, peer::CurrentQuery};

use crate::handle::ServerHandle;

/// The leader's test ends after this many election timeouts.
const TEST_ELECTIONS: u32 = 2;
/// Another member waits this many election timeouts for a leader and its verdict.
pub(crate) const VERDICT_ELECTIONS: u32 = 2 * TEST_ELECTIONS;
/// The pause before the acknowledgements are checked again.
const POLL_PAUSE: Duration = Duration::from_millis(5);
/// The pause before the leader is asked again.
const CALL_PAUSE: Duration = Duration::from_millis(50);

/// Returns whether at least `needed` of the `members` are current, and can form a quorum without a
/// relay. It is `false` if no leader gives a verdict in time.
pub async fn are_current(server: &ServerHandle, members: Vec<u64>, needed: usize) -> bool {
    let query = CurrentQuery {
        members,
        needed: needed as u64,
    };
    ask_leader(server, query).await.unwrap_or(false)
}

/// Returns the leader's verdict, or `None` if there is none in time. A leader that runs etcd has no
/// such test, so the members then only need to be connected.
pub(crate) async fn ask_leader(server: &ServerHandle, query: CurrentQuery) -> Option<bool> {
    let verdict = async {
        loop {
            let leader = server.node.status().leader;
            if leader == 0 && !are_connected(server, &query) {
                return None;
            }
            if server.transport.runs_etcd(leader) {
                return Some(are_connected(server, &query));
            }
            let call = |leader| server.transport.are_current(leader, query.clone());
            let verdict = match server.call_leader(call).await {
                Some(answer) => answer,
                None => test_here(server, &query).await,
            };
            if verdict.is_some() {
                return verdict;
            }
            server.clock.sleep(CALL_PAUSE).await;
        }
    };
    let limit = server.config.election_timeout * VERDICT_ELECTIONS;
    server.clock.timeout(limit, verdict).await.ok()?
}

/// Runs the test. There is no verdict unless this member leads until its end. Neither is there one if
/// the entry is not even committed, because the cluster then has no quorum that it could lose.
pub(crate) async fn test_here(server: &ServerHandle, query: &CurrentQuery) -> Option<bool> {
    let before = server.node.status();
    if before.leader != server.identity.member_id {
        return None;
    }
    let proposal = async {
        // Any other new entry serves as well, and a refusal usually means that there are many.
        if let Err(error) = server.propose_without_effect().await {
            tracing::debug!(%error, "the entry that tests the members has no result");
        }
        pending().await
    };
    let end = server.clock.now() + server.config.election_timeout * TEST_ELECTIONS;
    let verdict = async {
        while server.clock.now() < end {
            if !are_connected(server, query) {
                return Some(false);
            }
            server.node.hasten_mark();
            let matched = server.node.followers().await?.matched;
            let mut current = query.members.clone();
            current.retain(|id| matched.get(id).is_some_and(|at| *at > before.last_index));
            if largest_direct_group(server, &current) as u64 >= query.needed {
                return Some(true);
            }
            server.clock.sleep(POLL_PAUSE).await;
        }
        (server.node.status().committed > before.last_index).then_some(false)
    };
    tokio::select! {
        biased;
        never = proposal => never,
        verdict = verdict => verdict,
    }
}

fn are_connected(server: &ServerHandle, query: &CurrentQuery) -> bool {
    let members = query.members.iter();
    members.filter(|id| server.is_connected_to(**id)).count() as u64 >= query.needed
}

/// Returns the most `members` that one of them could lead without a relay, including itself. The
/// operation may take the only relay away.
fn largest_direct_group(server: &ServerHandle, members: &[u64]) -> usize {
    let own = server.identity.member_id;
    let is_cut = |one: u64, other: u64| {
        (one == own && server.is_relayed(other))
            || (other == own && server.is_relayed(one))
            || server.transport.is_link_cut(one, other)
    };
    let group_of = |candidate: &u64| {
        let direct = members.iter().filter(|id| !is_cut(*candidate, **id));
        direct.count()
    };
    let candidates = members.iter().filter(|id| !is_witness(**id));
    candidates.map(group_of).max().unwrap_or(0)
}
