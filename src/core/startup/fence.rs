//! Stops a member whose cluster was replaced by a recovery at another site.
//!
//! The members of a lost site may return with a quorum. They must not serve beside the cluster that
//! was made from their standby or their stale member. That cluster has an id which they can
//! compute: [`successor_id`]. So they ask the members that they cannot connect to for the id of
//! their cluster. Only clusters with a witness or a standby do this.
//!
//! Even with `--join`, such a member stays stopped. If it became a voter of the new cluster, the
//! next failure of its site could take that down too.

use std::{sync::Arc, time::Duration};

use futures_util::future::join_all;
use quorate_config::ServerConfig;
use quorate_net::tls::ClientTls;
use quorate_peer::{Ids, Outbox, Transport, ask_cluster};
use quorate_runtime::clock::Clock;
use quorate_server::CHECK_INTERVAL;
use quorate_state::membership::{has_several_sites, successor_id};
use quorate_storage::data_dir::notes;
use tokio::sync::watch;

use super::threads::run_blocking;

/// Asks other members whether they have replaced the cluster.
pub(crate) struct Fence {
    pub config: ServerConfig,
    pub ids: Ids,
    pub outbox: Arc<Outbox>,
    pub tls: Option<Arc<ClientTls>>,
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
        let root = self.config.data_dir;
        let reason = fault.clone();
        if let Err(error) = run_blocking(move || notes::mark_replaced(&root, &reason)).await {
            tracing::error!(%error, "the data directory was not marked as replaced");
        }
        fault
    }

    async fn check(&self, peers: &[(u64, Vec<String>)]) -> Option<String> {
        let ids = || peers.iter().map(|(id, _)| *id);
        if !has_several_sites(ids().chain([self.ids.member_id])) {
            return None;
        }
        let is_unlinked = |(id, _): &&(u64, _)| self.outbox.active_since(*id).is_none();
        let urls = peers.iter().filter(is_unlinked).flat_map(|(_, urls)| urls);
        let answers = join_all(urls.map(|url| self.cluster_at(url))).await;
        let is_successor = |(cluster_id, _): &(u64, &str)| {
            ids().any(|id| successor_id(self.ids.cluster_id, id) == *cluster_id)
        };
        let (cluster_id, url) = answers.into_iter().flatten().find(is_successor)?;
        Some(format!(
            "cluster {cluster_id:x} at {url} has replaced the cluster of this member by a recovery. \
             This member must not serve again. Its data directory may have writes that the new \
             cluster lacks, so keep it. To join the new cluster, move it away. Then start with \
             that URL in --join, or use `quorate member add`"
        ))
    }

    /// Returns the id of the cluster that answers at `url`, with that URL.
    async fn cluster_at<'a>(&self, url: &'a str) -> Option<(u64, &'a str)> {
        let limit = self.config.election_timeout.max(Duration::from_secs(1));
        let source = self.config.peer_source_address;
        let asking = ask_cluster(url, 0, limit, self.tls.as_ref(), source);
        // The outer limit includes the lookup of the name.
        let answer = tokio::time::timeout(3 * limit, asking).await.ok()?.ok()?;
        Some((answer.cluster_id, url))
    }
}
