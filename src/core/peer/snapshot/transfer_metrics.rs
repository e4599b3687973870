//! Reports the beginning and the end of each snapshot transfer, for metrics.

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use quorate_runtime::clock;

use crate::inbound::{Inbound, SnapshotTransferEvent};

/// Metrics of one snapshot transfer. Dropping it before [`Self::end`] counts as a failure.
pub(crate) struct TransferMetrics {
    inbound: Arc<dyn Inbound>,
    member: u64,
    is_sent: bool,
    began: Instant,
    ok: bool,
}

impl TransferMetrics {
    /// Begins a transfer to `member`.
    pub(crate) fn sending(inbound: Arc<dyn Inbound>, member: u64) -> Self {
        inbound.snapshot_transfer(member, SnapshotTransferEvent::SendBegan);
        Self {
            inbound,
            member,
            is_sent: true,
            began: clock::now(),
            ok: false,
        }
    }

    /// Begins a transfer from `member`.
    pub(crate) fn receiving(inbound: Arc<dyn Inbound>, member: u64) -> Self {
        inbound.snapshot_transfer(member, SnapshotTransferEvent::ReceiveBegan);
        Self {
            inbound,
            member,
            is_sent: false,
            began: clock::now(),
            ok: false,
        }
    }

    /// Ends the transfer. Returns how long it took.
    pub(crate) fn end(mut self, ok: bool) -> Duration {
        self.ok = ok;
        self.began.elapsed()
    }
}

impl Drop for TransferMetrics {
    fn drop(&mut self) {
        let ok = self.ok;
        let took = self.began.elapsed();
        let event = if self.is_sent {
            SnapshotTransferEvent::SendEnded { ok, took }
        } else {
            SnapshotTransferEvent::ReceiveEnded { ok, took }
        };
        self.inbound.snapshot_transfer(self.member, event);
    }
}
