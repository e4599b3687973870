//! Reads the origins of the revisions that the watch delivers: their time, author and cause.
//!
//! A revision is recorded without its origin if the cluster has none. That is so before the upgrade,
//! and after a compaction between the event and the request.

use futures_util::future::BoxFuture;
use quorate_client::{
    Client, Error as RpcError,
    history::{Origins, read_origins},
};
use quorate_proto::history::Origin;

/// The most revisions in one request.
const BATCH_REVISIONS: i64 = 10_000;

/// The origins of the next revisions.
pub(super) struct OriginReader {
    client: Client,
    ready: Origins,
    /// The cluster has been asked for the revisions up to this one.
    read_to: i64,
    /// The request in flight, which returns its last revision too. It is kept here, so that
    /// [`Self::read`] can be cancelled.
    pending: Option<BoxFuture<'static, Result<(i64, Origins), RpcError>>>,
}

impl OriginReader {
    pub(super) fn new(client: &Client) -> Self {
        Self {
            client: client.clone(),
            ready: Origins::new(),
            read_to: 0,
            pending: None,
        }
    }

    /// Asks for the origin of `revision`, unless that is done. The request also covers the later
    /// revisions up to `newest`, which the cluster must have. Cancel-safe.
    pub(super) async fn read(&mut self, revision: i64, newest: i64) -> Result<(), RpcError> {
        while self.read_to < revision {
            let pending = self.pending.get_or_insert_with(|| {
                let client = self.client.clone();
                let last = newest.clamp(revision, revision.saturating_add(BATCH_REVISIONS - 1));
                Box::pin(async move {
                    let origins = read_origins(&client, revision..=last).await?;
                    Ok((last, origins.unwrap_or_default()))
                })
            });
            let answer = pending.await;
            self.pending = None;
            (self.read_to, self.ready) = answer?;
        }
        Ok(())
    }

    /// Returns the origin of a revision, at most once.
    pub(super) fn take(&mut self, revision: i64) -> Option<Origin> {
        self.ready.remove(&revision)
    }
}
