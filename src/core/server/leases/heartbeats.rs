//! The renewals in progress, which the leader attaches to each of its heartbeats.
//!
//! A renewal is confirmed by a round of heartbeats that begins after its announcement. So a quorum
//! knows of each confirmed renewal, without a further message or a write.

use std::{collections::BTreeMap, time::Instant};

use quorate_proto::peer as wire;

use super::clock::LeaseClock;
use crate::peer::message_type::HEARTBEAT;

/// Lease ids in one heartbeat, which take 64 KiB. With more, it reports all leases as renewed.
pub(super) const IDS_MAX: usize = 8192;
/// After this many election timeouts without a heartbeat, clients may have been unable to renew.
/// The next leader then gives each lease its full TTL.
const OUTAGE_ELECTIONS: u32 = 5;

/// The state behind the heartbeats of one member.
#[derive(Default)]
pub(super) struct Heartbeats {
    /// The leases that are being renewed, each with the number of its calls.
    announced: BTreeMap<i64, usize>,
    /// When the last heartbeat was sent or received.
    last: Option<Instant>,
}

impl LeaseClock {
    /// Attaches `ids` to all heartbeats until the result is dropped.
    pub(super) fn announce(&self, ids: Vec<i64>) -> impl Send {
        let mut heartbeats = self.heartbeats.lock();
        for id in &ids {
            *heartbeats.announced.entry(*id).or_default() += 1;
        }
        scopeguard::guard(ids, |ids| {
            let announced = &mut self.heartbeats.lock().announced;
            for id in ids {
                let calls = announced.get_mut(&id).expect("it was counted above");
                *calls -= 1;
                if *calls == 0 {
                    announced.remove(&id);
                }
            }
        })
    }

    /// Attaches the renewals in progress to the heartbeats among outgoing `messages`.
    pub(crate) fn sending(&self, messages: &mut [wire::Message], now: impl Fn() -> Instant) {
        for message in messages.iter_mut().filter(|sent| sent.r#type == HEARTBEAT) {
            self.note_heartbeat(now());
            let heartbeats = self.heartbeats.lock();
            if heartbeats.announced.len() > IDS_MAX {
                message.renews_all_leases = true;
            } else {
                message.renewed_leases = heartbeats.announced.keys().copied().collect();
            }
        }
    }

    /// Records the renewals in incoming `messages`. This must happen before Raft answers them. In
    /// etcd mode, the leader may be one that announces nothing.
    pub(crate) fn received(
        &self,
        messages: &[wire::Message],
        is_etcd_mode: bool,
        now: impl Fn() -> Instant,
    ) {
        for message in messages.iter().filter(|sent| sent.r#type == HEARTBEAT) {
            let now = now();
            self.note_heartbeat(now);
            let mut known = self.known.lock();
            if message.renews_all_leases || is_etcd_mode {
                known.assume_all_renewed(now);
            }
            for id in &message.renewed_leases {
                known.note_renewal(*id, now);
            }
        }
    }

    fn note_heartbeat(&self, now: Instant) {
        let last = self.heartbeats.lock().last.replace(now);
        if last.is_none_or(|last| now > last + self.election_timeout * OUTAGE_ELECTIONS) {
            self.known.lock().doubt_ages(now);
        }
    }
}
