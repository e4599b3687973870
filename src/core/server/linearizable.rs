//! Makes reads linearizable: they wait for a read index, and until it is applied.

use std::{
    sync::{Arc, atomic::AtomicBool},
    time::{Duration, Instant},
};

use futures_util::FutureExt;
use quorate_runtime::clock;

use super::{
    consensus::shared_reads::Confirmation, handle::ServerHandle, metrics::stages::Stage,
    unavailable::Unavailable,
};

impl ServerHandle {
    /// Waits until the store contains every write that was acknowledged before this call.
    ///
    /// The only member of a cluster needs no round and no wait once it has applied an entry of its
    /// own term: everything acknowledged is applied here. This does not hold with a learner, or
    /// with a member that is being removed. Either may already serve entries that the sole voter
    /// has committed but not applied.
    ///
    /// # Errors
    /// [`Unavailable`] when leadership cannot be confirmed within the request timeout.
    pub async fn linearizable(&self) -> Result<(), Unavailable> {
        self.linearizable_or_refused(None).await
    }

    /// Like [`Self::linearizable`], but a member that is cut off waits at most `refuse_after`.
    ///
    /// # Errors
    /// [`Unavailable::NoLeader`] if this member is cut off when `refuse_after` has passed, or
    /// [`Unavailable::Timeout`] after the request timeout. [`Unavailable::TooManyRequests`] if too
    /// many reads are queued, or [`Unavailable::Stopped`] if the node has stopped.
    pub async fn linearizable_or_refused(
        &self,
        refuse_after: Option<Duration>,
    ) -> Result<(), Unavailable> {
        if self.decides_alone() {
            return Ok(());
        }
        Stage::ReadIndex.begin();
        let began = self.clock.now();
        let mut confirmed = self.join_reads(began).await;
        if confirmed == Err(Unavailable::NoLeader) {
            // The future is boxed, so that it does not enlarge the future of every read.
            confirmed = Box::pin(self.read_after_cut(began, refuse_after)).await;
        }
        if confirmed.is_ok() {
            Stage::Check.begin();
        } else {
            self.metrics.read_indexes_failed.inc();
        }
        confirmed
    }

    /// Waits until this member is no longer cut off, and then confirms a read that has `began`.
    async fn read_after_cut(
        &self,
        began: Instant,
        refuse_after: Option<Duration>,
    ) -> Result<(), Unavailable> {
        let (limit, error) = match refuse_after {
            Some(limit) if limit < self.config.request_timeout() => (limit, Unavailable::NoLeader),
            _ => (self.config.request_timeout(), Unavailable::Timeout),
        };
        let mut cut_off = self.node.cut_off();
        loop {
            let left = (began + limit).saturating_duration_since(self.clock.now());
            let connected = cut_off.wait_for(|is_cut_off| !is_cut_off).map(drop);
            if left.is_zero() || self.clock.timeout(left, connected).await.is_err() {
                return Err(error);
            }
            match self.join_reads(self.clock.now()).await {
                Err(Unavailable::NoLeader) => {}
                confirmed => return confirmed,
            }
        }
    }

    /// Waits for the read index of this thread's group of reads, and until it is applied.
    async fn join_reads(&self, now: Instant) -> Result<(), Unavailable> {
        let confirm = |is_closed| self.clone().confirm_reads(is_closed);
        let (index_known, confirmed) = self.quorum.shared_reads.join(now, confirm).await;
        if let Some(time) = index_known {
            Stage::ApplyQueue.began_at(time);
        }
        confirmed
    }

    /// Gets a read index for a group of reads, and waits until it is applied.
    async fn confirm_reads(self, is_closed: Arc<AtomicBool>) -> Confirmation {
        let mut index_known = None;
        let confirmed = async {
            let index = self.node.read_index(is_closed).await?;
            index_known = Some(clock::now());
            self.progress.reached(index).await;
            Ok(())
        };
        let confirmed = self
            .clock
            .timeout(self.config.request_timeout(), confirmed)
            .await;
        (index_known, confirmed.unwrap_or(Err(Unavailable::Timeout)))
    }

    /// Returns an index that covers every write that was acknowledged before this call. Unlike
    /// [`Self::linearizable`], it does not wait until that index is applied.
    pub(super) async fn confirmed_commit_index(&self) -> Result<u64, Unavailable> {
        let confirm = |is_closed| {
            let server = self.clone();
            async move {
                let round = server.node.read_index(is_closed);
                let index = server.clock.timeout(server.config.request_timeout(), round);
                index.await.unwrap_or(Err(Unavailable::Timeout))
            }
        };
        self.quorum
            .shared_renewals
            .join(self.clock.now(), confirm)
            .await
    }

    /// Whether this is the only member, leads, and has applied an entry of its term.
    pub(super) fn decides_alone(&self) -> bool {
        let status = self.node.status();
        status.is_alone
            && status.leader == self.identity.member_id
            && status.term == self.progress.term()
    }
}
