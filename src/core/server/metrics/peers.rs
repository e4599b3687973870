//! Metrics of the links to other members, labelled with their ids as in etcd.

use quorate_peer::{Detour, LinkEvent};

use super::{known_series::Direction, table::Metrics};

impl Metrics {
    /// Counts an event on the link from this member, `own`, to `peer`.
    pub fn link_event(&self, own: u64, peer: u64, event: LinkEvent) {
        let label = || format!("{peer:x}");
        let add_bytes = |direction: Direction, bytes: usize| {
            let metric = match direction {
                Direction::Sent => &self.peer_sent_bytes,
                Direction::Received => &self.peer_received_bytes,
            };
            let find = || metric.with_label_values(&[&label()]);
            let series = &self.request_series.peer_bytes;
            series.update((direction, peer), find, |counter| {
                counter.inc_by(bytes as u64);
            });
        };
        match event {
            LinkEvent::Sent { bytes } => add_bytes(Direction::Sent, bytes),
            LinkEvent::Received { bytes } => add_bytes(Direction::Received, bytes),
            LinkEvent::SendFailed => self.peer_sent_failures.with_label_values(&[&label()]).inc(),
            LinkEvent::ReceiveFailed => self
                .peer_received_failures
                .with_label_values(&[&label()])
                .inc(),
            LinkEvent::Disconnected => self
                .disconnected_peers
                .with_label_values(&[&format!("{own:x}"), &label()])
                .inc(),
            LinkEvent::RoundTrip { last, smoothed } => {
                self.single_round_trip
                    .with_label_values(&[&label()])
                    .observe(last.as_secs_f64());
                self.peer_round_trip
                    .with_label_values(&[&label()])
                    .observe(smoothed.as_secs_f64());
            }
        }
    }

    /// Sets the cut links that are being routed around.
    pub fn set_detours(&self, detours: &[Detour]) {
        let _not_during_a_scrape = self.rendering.lock();
        self.peer_detours.reset();
        for Detour { to, via } in detours {
            let labels: [&str; 2] = [&format!("{to:x}"), &format!("{via:x}")];
            self.peer_detours.with_label_values(&labels).set(1);
        }
    }

    /// Sets the known members, each with whether it is connected.
    pub fn set_peers(&self, own: u64, members: impl Iterator<Item = (u64, bool)>) {
        let _not_during_a_scrape = self.rendering.lock();
        self.known_peers.reset();
        self.active_peers.reset();
        let local = format!("{own:x}");
        for (id, is_connected) in members {
            let remote = format!("{id:x}");
            self.known_peers
                .with_label_values(&[&local, &remote])
                .set(1);
            if id != own {
                self.active_peers
                    .with_label_values(&[&local, &remote])
                    .set(i64::from(is_connected));
                // Prometheus sees the first failure as an increase only if the series existed
                // before.
                self.peer_sent_failures.with_label_values(&[&remote]);
            }
        }
    }
}
