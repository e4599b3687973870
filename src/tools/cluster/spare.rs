//! Tests whether the other voters can commit without a member.
//!
//! A voter that is connected and serves reads may still acknowledge no write: its disk has stalled,
//! or it is receiving a snapshot. Only a new entry shows that.

use std::time::Duration;

use quorate_client::{Client, Error, call};
use quorate_planner::view::{MemberView, View};
use quorate_proto::{etcdserverpb::AlarmRequest, is_witness};
use tokio::time::{Instant, sleep};

use super::{
    connections::Connections,
    probe::{Role, probe_endpoint},
};

/// How long the voters may take to sync the entry after it is committed.
const SYNC_TIMEOUT: Duration = Duration::from_secs(3);
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Returns whether a quorum of the voters works without the member `id`. It writes an entry that
/// changes nothing. If the leader cannot be asked, only the voters that have answered are judged.
///
/// # Errors
/// If that entry is not committed, or the leader stops answering.
pub async fn can_spare(client: &Client, view: &View, id: u64) -> Result<bool, Error> {
    let is_quorum = |works: &dyn Fn(&MemberView) -> bool| {
        let others = view.voters().filter(|voter| voter.id != id);
        others.filter(|voter| works(voter)).count() >= view.tally().quorum()
    };
    let leader = view.leader().and_then(|id| view.get(id)?.status());
    let Some(leader) = leader.filter(|leader| !leader.synced.is_empty()) else {
        return Ok(is_quorum(&|voter| {
            voter.status().is_none() || view.is_reliable(voter)
        }));
    };

    // The list of alarms passes through the log, and no alarm refuses it.
    call!(
        client,
        Idempotent,
        maintenance.alarm(AlarmRequest::default())
    )
    .await?;
    let mut connections = Connections::new(client.clone());
    connections.keep();
    let end = Instant::now() + SYNC_TIMEOUT;
    let mut required = None;
    while Instant::now() < end {
        // With this role, the probe makes no read.
        let probing = probe_endpoint(
            &connections,
            &leader.endpoint,
            Role::Learner,
            client.deadline(),
        );
        let status = probing.await.map_err(Error::Other)?.status;
        let required = *required.get_or_insert(status.committed);
        let has_synced = |voter: &MemberView| {
            let synced = status.synced.get(&voter.id);
            // A witness stores no entries.
            synced.is_some_and(|index| *index >= required || is_witness(voter.id))
        };
        if is_quorum(&has_synced) {
            return Ok(true);
        }
        sleep(POLL_INTERVAL).await;
    }
    Ok(false)
}
