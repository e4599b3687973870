//! Metrics of snapshot transfers between members, labelled with the other member's id as in etcd.

use quorate_peer::SnapshotTransferEvent;

use super::table::Metrics;

impl Metrics {
    /// Counts the start or the end of a transfer with `member`. As in etcd, only successful
    /// transfers are timed.
    pub(crate) fn snapshot_transfer(&self, member: u64, event: SnapshotTransferEvent) {
        let member = format!("{member:x}");
        let label = &[member.as_str()];
        match event {
            SnapshotTransferEvent::SendBegan => {
                self.snapshot_send_inflights.with_label_values(label).inc();
            }
            SnapshotTransferEvent::SendEnded { ok, took } => {
                self.snapshot_send_inflights.with_label_values(label).dec();
                if ok {
                    self.snapshot_send_success.with_label_values(label).inc();
                    self.snapshot_send_duration
                        .with_label_values(label)
                        .observe(took.as_secs_f64());
                } else {
                    self.snapshot_send_failures.with_label_values(label).inc();
                }
            }
            SnapshotTransferEvent::ReceiveBegan => self
                .snapshot_receive_inflights
                .with_label_values(label)
                .inc(),
            SnapshotTransferEvent::ReceiveEnded { ok, took } => {
                self.snapshot_receive_inflights
                    .with_label_values(label)
                    .dec();
                if ok {
                    self.snapshot_receive_success.with_label_values(label).inc();
                    self.snapshot_receive_duration
                        .with_label_values(label)
                        .observe(took.as_secs_f64());
                    self.snap_db_save_duration.observe(took.as_secs_f64());
                } else {
                    self.snapshot_receive_failures
                        .with_label_values(label)
                        .inc();
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn snapshot_transfers_are_counted_by_result() {
        let metrics = Metrics::new(&[], false);
        let sent = |ok| SnapshotTransferEvent::SendEnded {
            ok,
            took: Duration::from_millis(150),
        };
        metrics.snapshot_transfer(0xab, SnapshotTransferEvent::SendBegan);
        metrics.snapshot_transfer(0xab, SnapshotTransferEvent::SendBegan);
        metrics.snapshot_transfer(0xab, sent(true));
        metrics.snapshot_transfer(0xcd, SnapshotTransferEvent::SendBegan);
        metrics.snapshot_transfer(0xcd, sent(false));
        metrics.snapshot_transfer(0xef, SnapshotTransferEvent::ReceiveBegan);
        metrics.snapshot_transfer(
            0xef,
            SnapshotTransferEvent::ReceiveEnded {
                ok: true,
                took: Duration::from_secs(3),
            },
        );
        let text = metrics.render();
        for line in [
            "etcd_network_snapshot_send_inflights_total{To=\"ab\"} 1",
            "etcd_network_snapshot_send_success{To=\"ab\"} 1",
            "etcd_network_snapshot_send_total_duration_seconds_bucket{To=\"ab\",le=\"0.2\"} 1",
            "etcd_network_snapshot_send_inflights_total{To=\"cd\"} 0",
            "etcd_network_snapshot_send_failures{To=\"cd\"} 1",
            "etcd_network_snapshot_receive_inflights_total{From=\"ef\"} 0",
            "etcd_network_snapshot_receive_success{From=\"ef\"} 1",
            "etcd_network_snapshot_receive_total_duration_seconds_sum{From=\"ef\"} 3",
            "etcd_snap_db_save_total_duration_seconds_count 1",
        ] {
            assert!(
                text.lines().any(|found| found == line),
                "{line} is missing in\n{text}"
            );
        }
        assert!(!text.contains("etcd_network_snapshot_send_failures{To=\"ab\"}"));
    }
}
