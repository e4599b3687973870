//! What the node loop does as time passes: Raft's ticks, timeouts, retries and early elections.

use std::time::{Duration, Instant};

use quorate_peer::message_type::{HEARTBEAT, HEARTBEAT_RESPONSE};
use quorate_proto::peer::Message;
use quorate_raft::Role;

use super::NodeLoop;
use crate::unavailable::Unavailable;

/// Missed ticks that are made up for after a pause. More would only cause needless elections.
const MISSED_TICKS_MAX: u32 = 2;

/// A follower waits this part (1/8) of a tick for a heartbeat that is late.
const HEARTBEAT_DELAY_PART: u32 = 8;

/// The heartbeats among the messages of one turn.
pub(super) struct Heartbeats {
    /// The members that have sent a heartbeat, or the response to one.
    senders: Vec<u64>,
    /// Whether there is one that the leader has sent at its tick, and not for a read.
    has_periodic: bool,
}

impl Heartbeats {
    pub(super) fn among(messages: &[Message]) -> Self {
        let of_heartbeats = messages
            .iter()
            .filter(|message| matches!(message.r#type, HEARTBEAT | HEARTBEAT_RESPONSE));
        let is_periodic =
            |message: &Message| message.r#type == HEARTBEAT && message.context.is_empty();
        Self {
            senders: of_heartbeats.map(|message| message.from).collect(),
            has_periodic: messages.iter().any(is_periodic),
        }
    }
}

impl NodeLoop {
    /// Ticks if that is due, and reports the heartbeats to the transport.
    ///
    /// A follower ticks when its leader's heartbeat arrives, if half a tick has passed. So its own
    /// timer wakes it only when a heartbeat is late.
    pub(super) fn tick_if_due(&mut self, now: Instant, heartbeats: &Heartbeats) {
        let tick = self.options.tick;
        if heartbeats.has_periodic {
            if now >= self.last_tick + tick / 2 {
                self.tick(now, now);
            }
            self.next_tick = now + tick + tick / HEARTBEAT_DELAY_PART;
        } else if now >= self.next_tick {
            self.next_tick = self.tick(now, self.next_tick);
        }
        for sender in &heartbeats.senders {
            self.wiring.transport.on_heartbeat(*sender);
        }
    }

    /// Whether time changes nothing: this member leads alone, and no request waits in the loop.
    pub(super) fn needs_no_ticks(&self) -> bool {
        self.is_alone
            && self.node.status().decides_alone
            && self.writing == 0
            && self.reads.is_idle()
            && !self.reads.has_round()
            && self.queued_proposals.is_empty()
            && self.queued_changes.is_empty()
            && self.stop_deadline.is_none()
            && !self.wiring.freezes.needs_ticks(self.last_tick)
    }

    /// Ticks once for each interval that has passed, up to a limit. Returns when the next tick is
    /// due.
    fn tick(&mut self, now: Instant, due: Instant) -> Instant {
        let (ticks, next) = ticks_due(now, due, self.options.tick);
        self.last_tick = now;
        for _ in 0..ticks {
            self.node.tick();
        }
        self.wiring.transport.tick();
        let sends_heartbeats = !self.is_alone && self.node.status().role == Role::Leader;
        if ticks > 1 && sends_heartbeats {
            self.wiring.metrics.heartbeat_send_failures.inc();
        }
        if let Some(request) = self.reads.retry(now) {
            self.wiring.metrics.slow_read_indexes.inc();
            self.node.read_index(request);
        }
        let expired_proposals = self.queued_proposals.expire(now);
        let expired_changes = self.queued_changes.expire(now);
        for id in expired_proposals.into_iter().chain(expired_changes) {
            (self.wiring.dropped)(id, Unavailable::NotProposed);
        }
        self.tick_proposals(now);
        next
    }

    /// Starts elections early. A sole voter needs no election timeout. Members of a larger cluster
    /// skip most of the first one.
    pub(super) fn campaign_early(&mut self) {
        if self.is_sole_voter {
            if self.node.status().role != Role::Leader {
                self.node.campaign();
            }
        } else if !self.first_wait_skipped && self.node.configuration().voters.len() > 1 {
            self.first_wait_skipped = true;
            if self.node.status().leader == 0 {
                self.node.skip_first_wait();
            }
        }
    }
}

/// Returns how many ticks to make up for at `now` when one was due at `due`, and when the next one
/// is due.
fn ticks_due(now: Instant, due: Instant, tick: Duration) -> (u32, Instant) {
    let missed = now.saturating_duration_since(due).as_nanos() / tick.as_nanos().max(1) + 1;
    if missed > u128::from(MISSED_TICKS_MAX) {
        return (MISSED_TICKS_MAX, now + tick);
    }
    (missed as u32, due + tick * missed as u32)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn missed_ticks_are_limited_after_a_pause() {
        let due = Instant::now();
        let tick = Duration::from_millis(100);
        assert_eq!(ticks_due(due, due, tick), (1, due + tick));
        assert_eq!(
            ticks_due(due + tick / 2, due, tick),
            (1, due + tick),
            "being late once doesn't shift the later ones"
        );
        assert_eq!(ticks_due(due + tick, due, tick), (2, due + tick * 2));
        let late = due + tick * 1000;
        assert_eq!(ticks_due(late, due, tick), (MISSED_TICKS_MAX, late + tick));
    }
}
