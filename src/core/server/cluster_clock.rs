//! [`ClusterClock`]: the time with which proposals are stamped, whatever one member's clock says.
//!
//! 1. Each voter, also a witness, reports its wall clock when it responds to a heartbeat or votes.
//! 2. The leader takes the median of these clocks and its own, and announces it in its messages.
//! 3. A member whose clock agrees with that time uses its clock. Any other uses the announced time.
//!
//! A received time advances with the monotonic clock, so a jump of the receiver's wall clock does
//! not change it. If most clocks are wrong, [`quorate_state::history::time`] limits the harm.

use std::{collections::BTreeMap, time::Instant};

use parking_lot::Mutex;
use quorate_peer::message_type::{APPEND, HEARTBEAT, HEARTBEAT_RESPONSE, REQUEST_VOTE_RESPONSE};
use quorate_proto::peer as wire;
use quorate_raft::Effects;
use quorate_runtime::clock::Clock;
use quorate_state::{apply::SharedState, history::time::STEP_MILLIS_MAX};

/// A clock agrees with the announced time if it differs by no more. That covers the delay of a
/// message.
const AGREEMENT_MILLIS: u64 = 1000;

/// What this member knows about the clocks of the others.
pub(crate) struct ClusterClock {
    clock: Clock,
    state: SharedState,
    /// The last report of each other voter. It stays valid while that voter is away.
    reports: Mutex<BTreeMap<u64, Reading>>,
    /// The time that the leader has announced last.
    announced: Mutex<Option<Reading>>,
}

/// A time in milliseconds since 1970, and when it was current.
#[derive(Clone, Copy)]
struct Reading {
    millis: u64,
    at: Instant,
}

impl Reading {
    fn millis_at(self, now: Instant) -> u64 {
        let elapsed = now.saturating_duration_since(self.at).as_millis();
        self.millis.saturating_add(elapsed as u64)
    }
}

impl ClusterClock {
    pub(crate) fn new(clock: Clock, state: SharedState) -> Self {
        Self {
            clock,
            state,
            reports: Mutex::default(),
            announced: Mutex::default(),
        }
    }

    /// Returns the time of the cluster, or `None` before the first message of a leader.
    pub(crate) fn millis(&self) -> Option<u64> {
        let announced = (*self.announced.lock())?.millis_at(self.clock.now());
        let own = self.clock.unix_millis();
        let agrees = own.abs_diff(announced) <= AGREEMENT_MILLIS;
        Some(if agrees { own } else { announced })
    }

    /// Notes the times in incoming `messages`.
    pub(crate) fn receive(&self, messages: &[wire::Message]) {
        for message in messages.iter().filter(|sent| sent.clock_millis != 0) {
            let reading = || Reading {
                millis: message.clock_millis,
                at: self.clock.now(),
            };
            match message.r#type {
                HEARTBEAT => *self.announced.lock() = Some(reading()),
                // An append may have waited behind others. It serves until the first heartbeat.
                APPEND => _ = self.announced.lock().get_or_insert_with(reading),
                _ if self.state.members.read().get(message.from).is_some() => {
                    self.reports.lock().insert(message.from, reading());
                }
                _ => {}
            }
        }
    }

    /// Attaches times to the outgoing messages. A leader first decides the time again, at its
    /// election and at each heartbeat.
    pub(crate) fn send(&self, effects: &mut Effects) {
        let is_elected = effects.leadership.is_some_and(|it| it.is_self);
        if is_elected || effects.send.iter().any(|sent| sent.r#type == HEARTBEAT) {
            let decided = self.median_of_voters();
            *self.announced.lock() = Some(decided);
        }
        for message in &mut effects.send {
            message.clock_millis = match message.r#type {
                HEARTBEAT | APPEND => self.millis().unwrap_or(0),
                HEARTBEAT_RESPONSE | REQUEST_VOTE_RESPONSE => self.clock.unix_millis(),
                _ => 0,
            };
        }
    }

    fn median_of_voters(&self) -> Reading {
        let at = self.clock.now();
        let own = self.clock.unix_millis();
        let known = self
            .millis()
            .unwrap_or_else(|| self.state.origins.last_millis());
        let members = self.state.members.read();
        let mut reports = self.reports.lock();
        reports.retain(|id, _| members.get(*id).is_some());
        let others = members.voters().filter_map(|voter| reports.get(&voter.id));
        let clocks = others.map(|report| report.millis_at(at)).chain([own]);
        let millis = median(clocks.collect(), known);
        Reading { millis, at }
    }
}

/// Returns the median of `clocks`, which is not empty. Of two in the middle it takes the earlier
/// one, unless that is well before the time `known` so far, and so is probably behind.
fn median(mut clocks: Vec<u64>, known: u64) -> u64 {
    clocks.sort_unstable();
    let earlier = clocks[(clocks.len() - 1) / 2];
    let later = clocks[clocks.len() / 2];
    let is_behind = earlier < known.saturating_sub(STEP_MILLIS_MAX);
    if is_behind { later } else { earlier }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_wrong_clock_does_not_decide_the_time() {
        const NOW: u64 = 1_800_000_000_000;
        for wrong in [1, NOW - 3_600_000, NOW + 3_600_000, u64::MAX] {
            for right in 1..=4 {
                let mut clocks = vec![NOW; right];
                clocks.push(wrong);
                assert_eq!(median(clocks, NOW - 60_000), NOW, "{wrong} among {right}");
            }
        }
    }
}
