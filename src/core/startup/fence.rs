//! Stops a member whose cluster was replaced by a recovery at another site.
//!
//! The members of a lost site may return with a quorum. They must not serve beside the cluster that
//! was made from their standby or their stale member. That cluster has an id which they can
//! compute: [`successor_id`]. After further recoveries it still has their origin, and a raised
//! revision. So they ask the members that they cannot connect to about their cluster. Only clusters
//! with a witness or a standby do this.
//!
//! Even with `--join`, such a member stays stopped. If it became a voter of the new cluster, the
//! next failure of its site could take that down too.

use std::sync::Arc;

use futures_util::{StreamExt, stream::FuturesUnordered};
use quorate_peer::{Ids, Inbound, Outbox, Transport};
use quorate_proto::peer::ClusterAnswer;
use quorate_runtime::clock::Clock;
use quorate_server::{CHECK_INTERVAL, join::rules::lineage::Lineage};
use quorate_state::membership::{has_several_sites, successor_id};
use quorate_storage::data_dir::notes;
use tokio::sync::watch;

use super::{asker::Asker, threads::run_blocking};

/// Asks other members whether they have replaced the cluster.
pub(crate) struct Fence {
    pub asker: Asker,
    pub ids: Ids,
    pub inbound: Arc<dyn Inbound>,
    pub outbox: Arc<Outbox>,
}

impl Fence {
    /// Waits until the cluster is replaced, marks the data directory, and returns the fault.
    ///
    /// `peers` returns the ids and URLs of the other members. `is_checked` is set after the first
    /// round, for which a starting member waits before it serves clients.
    pub(crate) async fn wait_until_replaced(
        self,
        peers: impl Fn() -> Vec<(u64, Vec<String>)>,
        is_checked: watch::Sender<bool>,
    ) -> String {
        let fault = loop {
            if let Some(fault) = self.check(&peers()).await {
                break fault;
            }
            is_checked.send_if_modified(|is_checked| !std::mem::replace(is_checked, true));
            Clock::System.sleep_to_multiple(CHECK_INTERVAL).await;
        };
        let root = self.asker.config.data_dir;
        let reason = fault.clone();
        if let Err(error) = run_blocking(move || notes::mark_replaced(&root, &reason)).await {
            tracing::error!(%error, "the data directory was not marked as replaced");
        }
        fault
    }

    /// Describes the cluster of this member.
    ///
    /// After a crash, the entry with the origin may wait in the log for a quorum that never returns.
    /// The saved origin then takes its place. That does not apply to a new member or witness: it
    /// knows no revision, so even a predecessor would count as a successor.
    fn own_cluster(&self) -> ClusterAnswer {
        let mut own = self.inbound.cluster(0);
        if own.origin == 0 && !own.members.is_empty() {
            own.origin = self.outbox.directories().origin().unwrap_or_default();
        }
        own
    }

    async fn check(&self, peers: &[(u64, Vec<String>)]) -> Option<String> {
        let ids = || peers.iter().map(|(id, _)| *id);
        if !has_several_sites(ids().chain([self.ids.member_id])) {
            return None;
        }
        let mut urls = self
            .asker
            .unknown_urls(peers.iter().flat_map(|(_, urls)| urls));
        for (id, known_urls) in peers {
            if self.outbox.active_since(*id).is_none() {
                urls.extend_from_slice(known_urls);
            }
        }
        let is_successor = |other: &ClusterAnswer| {
            let own = self.own_cluster();
            let is_direct = ids().any(|id| successor_id(own.cluster_id, id) == other.cluster_id);
            is_direct || Lineage::from(other).is_recovered_from(Lineage::from(&own))
        };
        // The first successor decides. While this member waits for a silent URL, it may give a
        // quorum to one that does not know the standby.
        let mut answers = FuturesUnordered::new();
        for url in &urls {
            answers.push(async move { (url, self.asker.ask(url).await) });
        }
        let (url, cluster_id) = loop {
            let (url, answer) = answers.next().await?;
            if let Some(successor) = answer.filter(is_successor) {
                break (url, successor.cluster_id);
            }
        };
        Some(format!(
            "cluster {cluster_id:x} at {url} has replaced the cluster of this member by a recovery. \
             This member must not serve again. Its data directory may have writes that the new \
             cluster lacks, so keep it. To join the new cluster, move it away. Then start with \
             that URL in --join, or use `quorate member add`. If that recovery was a mistake, \
             stop its cluster for good, and delete member/replaced in this directory"
        ))
    }
}
