//! [`KeysApi`]: what the requests of the HTTP keys API share, and its background jobs.

use std::sync::Arc;

use quorate_listener::limits::unfinished_requests::UnfinishedRequests;
use quorate_server::ServerHandle;
use tokio_util::sync::CancellationToken;

use super::{expiry, feed::Feed, stats::Stats};

/// Serves the paths below `/v2/`.
pub struct KeysApi {
    pub(super) server: ServerHandle,
    pub(super) unfinished: Arc<UnfinishedRequests>,
    pub(super) stop: CancellationToken,
    pub(super) feed: Arc<Feed>,
    pub(super) stats: Stats,
}

impl KeysApi {
    pub fn new(
        server: ServerHandle,
        unfinished: Arc<UnfinishedRequests>,
        stop: CancellationToken,
    ) -> Arc<Self> {
        let feed = Feed::new(server.clone());
        let stats = Stats::new(server.clock.unix_millis());
        Arc::new(Self {
            server,
            unfinished,
            stop,
            feed,
            stats,
        })
    }

    /// Runs the background jobs until the member stops. They are needed even if this member does
    /// not serve the API: as the leader it expires the nodes that were written through other
    /// members.
    pub async fn run(self: Arc<Self>) {
        tokio::select! {
            () = self.stop.cancelled() => {}
            never = expiry::run(&self.server, &self.stats) => match never {},
            () = self.stats.follow_leaders(&self.server) => {}
        }
    }
}
