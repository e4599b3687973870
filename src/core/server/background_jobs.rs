//! Background jobs of a running member.
//!
//! On every member, every 250 ms:
//! - end requests that have waited too long;
//! - renew the auth tokens that are in use.
//!
//! On every member, four times per lifetime of a token:
//! - note which log index is applied, to measure the age of tokens.
//!
//! On the leader:
//! - expire leases ([`leases::expiry`](super::leases::expiry)), every 250 ms;
//! - replicate the remaining time of long leases, every 5 minutes;
//! - decide the cluster version, and raise the format.

use std::time::Duration;

use bytes::Bytes;
use quorate_proto::membershippb::ClusterVersionSetRequest;
use quorate_state::{
    apply::Command,
    auth::{AuthCommand, TokenRenewal},
    membership::{compare_versions, next_cluster_version},
};

use super::{
    handle::ServerHandle,
    leases::{
        checkpoints::{clear_outdated_checkpoints, run_lease_checkpoints},
        expiry::run_lease_expiry,
    },
    members::format::raise_format,
    unavailable::Unavailable,
};
use crate::config::limits;

/// How often requests and tokens are checked.
const CHECK_INTERVAL: Duration = Duration::from_millis(250);
/// Runs all background jobs. It never returns.
pub async fn run_background_jobs(server: ServerHandle) {
    // Separate tasks, so that a job that waits for its own proposal does not block the others.
    tokio::join!(
        run_request_timeouts(&server),
        run_cluster_version(&server),
        run_lease_expiry(&server),
        run_lease_checkpoints(&server),
        run_renewals(&server),
        run_token_expiry(&server)
    );
}

async fn run_request_timeouts(server: &ServerHandle) {
    let mut ticks = server.clock.ticker(CHECK_INTERVAL);
    loop {
        ticks.tick().await;
        expire_requests(server);
    }
}

async fn run_cluster_version(server: &ServerHandle) {
    let mut ticks = server.clock.ticker(CHECK_INTERVAL);
    loop {
        ticks.tick().await;
        decide_cluster_version(server).await;
        if server.is_leader() {
            raise_format(server).await;
        }
    }
}

async fn run_renewals(server: &ServerHandle) {
    let mut ticks = server.clock.ticker(CHECK_INTERVAL);
    loop {
        ticks.tick().await;
        clear_outdated_checkpoints(server).await;
        renew_tokens(server).await;
    }
}

async fn run_token_expiry(server: &ServerHandle) {
    let expiry = &server.auth.token_expiry;
    let mut ticks = server.clock.ticker(expiry.interval());
    loop {
        ticks.tick().await;
        expiry.mark_applied(server.progress.index(), server.clock.now());
    }
}

fn expire_requests(server: &ServerHandle) {
    let status = server.node.status();
    let error = if status.leader == 0 {
        Unavailable::TimeoutLeaderFail
    } else {
        Unavailable::Timeout
    };
    server.pending_requests.expire(server.clock.now(), || error);
}

/// Sets the cluster version to the lowest version of all members. Only a leader that has applied an
/// entry of its own term does this.
async fn decide_cluster_version(server: &ServerHandle) {
    let status = server.node.status();
    if !server.is_leader() || server.progress.term() != status.term {
        return;
    }
    if let Some(command) = next_step_of_downgrade(server)
        && let Err(error) = server.propose(command).await
    {
        tracing::warn!(%error, "the downgrade has not advanced yet");
    }
    let next = {
        let members = server.state.members.read();
        if members.downgrade().is_some() {
            return;
        }
        let version_of = |id| {
            if id == server.identity.member_id {
                Some(limits::SERVER_VERSION.to_owned())
            } else {
                server.transport.version_of(id)
            }
        };
        let versions: Vec<_> = members.iter().map(|member| version_of(member.id)).collect();
        if members.is_etcd_mode() {
            // The cluster keeps its version. Without one, it gets a version at which every etcd can
            // take over.
            members
                .is_before("3.1")
                .then(|| limits::OLDEST_ETCD_VERSION.to_owned())
        } else {
            next_cluster_version(
                members.cluster_version(),
                versions.iter().map(Option::as_deref),
            )
        }
    };
    if let Some(ver) = next {
        let command = Command::ClusterVersion(ClusterVersionSetRequest { ver });
        if let Err(error) = server.propose(command).await {
            tracing::warn!(%error, "cluster version not set yet");
        }
    }
}

/// Members of etcd wait until the leader sets the version of a downgrade, and ends it when all have
/// that version. Source: etcd 3.7, `server/etcdserver/version/monitor.go`.
fn next_step_of_downgrade(server: &ServerHandle) -> Option<Command> {
    let ver = server.state.members.read().downgrade()?.to_owned();
    let is_target =
        |version: &str| compare_versions(version, &ver).is_some_and(std::cmp::Ordering::is_eq);
    let others = server.possible_etcd_members();
    others
        .iter()
        .find(|member| server.transport.runs_etcd(member.id))?;
    if !server
        .state
        .members
        .read()
        .decided_version()
        .is_some_and(is_target)
    {
        return Some(Command::ClusterVersion(ClusterVersionSetRequest { ver }));
    }
    let is_done = others.iter().all(|member| {
        server
            .transport
            .version_of(member.id)
            .is_some_and(|version| is_target(&version))
    });
    is_done.then(|| Command::Downgrade(Default::default()))
}

/// Renews the tokens that were used at this member. They are valid on all members then.
async fn renew_tokens(server: &ServerHandle) {
    let due = server.auth.token_expiry.take_due();
    if due.is_empty() {
        return;
    }
    if server.state.is_etcd_mode() {
        return server.auth.token_expiry.renew_here(due, server.clock.now());
    }
    let renewal = TokenRenewal {
        digests: due
            .iter()
            .map(|digest| Bytes::copy_from_slice(digest))
            .collect(),
    };
    if let Err(error) = server
        .propose(Command::Auth(AuthCommand::TokenRenew(renewal)))
        .await
    {
        // Their next use tries again.
        tracing::warn!(%error, "tokens in use not renewed yet");
    }
}

#[cfg(test)]
mod tests {
    use quorate_state::apply::LeaseExpiry;

    use super::*;
    use crate::server::testing::isolated_server;

    /// Regression: one loop ran all jobs and waited for its own lost proposal. Only that loop could
    /// have ended the wait, so no request timed out any more and no lease expired.
    #[tokio::test]
    async fn lost_background_proposal_does_not_block_request_timeouts() {
        let server = isolated_server();
        let jobs = tokio::spawn(run_background_jobs(server.clone()));
        // The first check proposes the cluster version.
        while server.pending_requests.is_empty() {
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
