//! Background jobs of a running member.
//!
//! On every member, at each [check](super::checks):
//! - end requests that have waited too long;
//! - renew the auth tokens that are in use.
//!
//! On every member, four times per lifetime of a token:
//! - note which log index is applied, to measure the age of tokens.
//!
//! On every member, once per election timeout:
//! - check that the cluster [commits](super::commit_check).
//!
//! On the leader:
//! - delete expired tokens;
//! - expire leases ([`leases::expiry`](super::leases::expiry));
//! - replicate the remaining time of long leases, every 5 minutes if that is turned on;
//! - decide the cluster version, and raise the format;
//! - return leadership to a preferred member.
//!
//! On a standby:
//! - measure its lag.

use bytes::Bytes;
use quorate_state::{
    apply::Command,
    auth::{AuthCommand, ExpiredToken, TokenRenewal},
    membership::FORMAT_OF_TOKEN_DELETES,
};

use super::{
    checks::CHECK_INTERVAL,
    commit_check::run_commit_check,
    handle::ServerHandle,
    leases::{
        checkpoints::{clear_outdated_checkpoints, run_lease_checkpoints},
        expiry::run_lease_expiry,
    },
    members::{
        cluster_version::decide_cluster_version, format::raise_format,
        preference::run_leader_preference, standby::run_lag_measurement,
    },
    unavailable::Unavailable,
};

/// Runs all background jobs. It never returns.
pub async fn run_background_jobs(server: ServerHandle) {
    // The jobs run concurrently, so one that waits for its proposal does not block the others.
    tokio::join!(
        run_request_timeouts(&server),
        run_commit_check(&server),
        run_cluster_version(&server),
        run_lease_expiry(&server),
        run_lease_checkpoints(&server),
        run_renewals(&server),
        run_token_expiry(&server),
        run_leader_preference(&server),
        run_lag_measurement(&server)
    );
}

/// Periodically expires requests. Never returns.
async fn run_request_timeouts(server: &ServerHandle) {
    loop {
        expire_requests(server);
        // A request that begins after this check may wait for several seconds.
        let is_waiting = !server.admission.pending_requests.is_empty();
        server.next_check(is_waiting).await;
    }
}

/// Periodically decides the cluster version and, on the leader, the format. Never returns.
async fn run_cluster_version(server: &ServerHandle) {
    loop {
        decide_cluster_version(server).await;
        if server.is_leader() {
            raise_format(server).await;
        }
        let is_undecided = server.state.members.read().decided_version().is_none();
        server.next_check(is_undecided).await;
    }
}

/// Periodically clears outdated lease checkpoints and renews tokens. Never returns.
async fn run_renewals(server: &ServerHandle) {
    // A token that is in use must be renewed within this interval.
    let has_short_tokens = server.auth.token_expiry.interval() < 2 * CHECK_INTERVAL;
    loop {
        let may_have_more = clear_outdated_checkpoints(server).await;
        renew_tokens(server).await;
        server.next_check(may_have_more || has_short_tokens).await;
    }
}

/// Periodically records the applied index and the time, for token expiry. Never returns.
async fn run_token_expiry(server: &ServerHandle) {
    let expiry = &server.auth.token_expiry;
    let mut ticks = server.clock.ticker(expiry.interval());
    loop {
        ticks.tick().await;
        expiry.mark_applied(server.progress.index(), server.clock.now());
    }
}

/// Ends the requests whose deadline has passed. The error shows whether there is a leader.
fn expire_requests(server: &ServerHandle) {
    let status = server.node.status();
    let error = if status.leader == 0 {
        Unavailable::TimeoutLeaderFail
    } else {
        Unavailable::Timeout
    };
    server
        .admission
        .pending_requests
        .expire(server.clock.now(), || error);
}

/// Renews the tokens that were used at this member. They are valid on all members then. The leader
/// also deletes expired ones, which a member would accept again after its start.
async fn renew_tokens(server: &ServerHandle) {
    let due = server.auth.token_expiry.take_due();
    if server.state.etcd_mode().issues_tokens_as_etcd {
        return;
    }
    let expired = tokens_to_delete(server);
    if due.is_empty() && expired.is_empty() {
        return;
    }
    let renewal = TokenRenewal {
        digests: due
            .iter()
            .map(|digest| Bytes::copy_from_slice(digest))
            .collect(),
        expired,
    };
    let command = Command::Auth(AuthCommand::TokenRenew(renewal));
    if let Err(error) = server.propose(command).await {
        // Their next use tries again, or the next check.
        tracing::warn!(%error, "tokens not renewed or deleted yet");
    }
}

/// Returns the oldest expired tokens if this member leads, and the cluster can delete them.
fn tokens_to_delete(server: &ServerHandle) -> Vec<ExpiredToken> {
    if !server.is_leader() || server.state.members.read().format() < FORMAT_OF_TOKEN_DELETES {
        return Vec::new();
    }
    let index = server.auth.token_expiry.expired_index(server.clock.now());
    server.state.auth.read().tokens().renewed_until(index)
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use quorate_state::apply::LeaseExpiry;

    use super::*;
    use crate::testing::isolated_server;

    /// Regression: one loop ran all jobs and waited for its own lost proposal. Only that loop could
    /// have ended the wait, so no request timed out any more and no lease expired.
    #[tokio::test]
    async fn lost_background_proposal_does_not_block_request_timeouts() {
        let server = isolated_server();
        let jobs = tokio::spawn(run_background_jobs(server.clone()));
        // The first check proposes the cluster version.
        while server.admission.pending_requests.is_empty() {
            tokio::task::yield_now().await;
        }
        for _ in 0..2 {
            let request = server.propose(Command::LeaseExpire(LeaseExpiry { id: 1, term: 1 }));
            let outcome = tokio::time::timeout(Duration::from_secs(120), request)
                .await
                .expect("it times out");
            assert_eq!(outcome, Err(Unavailable::TimeoutLeaderFail));
        }
        jobs.abort();
    }
}
