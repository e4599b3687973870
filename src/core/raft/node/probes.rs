//! Limits how often a leader repeats a probe: an append to a follower whose log position is
//! unknown.

use std::collections::BTreeMap;

/// Probes that were sent to followers, and when they may be repeated.
///
/// The `raft` crate sends one probe at a time, and repeats it with each heartbeat response. On a
/// slow connection heartbeats overtake appends, so copies of one probe would fill the connection.
/// So a probe is repeated after an election timeout, and then after twice as long each time. A
/// lost connection ends the wait. A response does not, because it may be for an earlier append.
/// The response to the probe itself changes the position, and a new position never waits.
#[derive(Default, Hash)]
pub(super) struct Probes {
    /// The current time in ticks.
    now: u64,
    sent: BTreeMap<u64, Probe>,
}

#[derive(Hash)]
struct Probe {
    /// The term of the probe, and the index before its first entry.
    position: (u64, u64),
    repeat_at: u64,
    wait: u64,
}

impl Probes {
    pub(crate) fn tick(&mut self) {
        self.now += 1;
    }

    /// Forgets the probe to this member, because the connection was lost.
    pub(crate) fn clear(&mut self, member: u64) {
        self.sent.remove(&member);
    }

    /// Whether a probe with this term and preceding index may be sent now. If so, it is recorded
    /// as sent.
    pub(super) fn may_send(
        &mut self,
        member: u64,
        position: (u64, u64),
        election_ticks: u64,
    ) -> bool {
        let wait = match self.sent.get(&member) {
            Some(probe) if probe.position == position && self.now < probe.repeat_at => {
                return false;
            }
            Some(probe) if probe.position == position => 2 * probe.wait,
            _ => election_ticks,
        };
        self.sent.insert(
            member,
            Probe {
                position,
                repeat_at: self.now + wait,
                wait,
            },
        );
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_probe_is_repeated_at_growing_intervals() {
        let mut probes = Probes::default();
        let mut sent = Vec::new();
        for now in 0..100 {
            if probes.may_send(2, (3, 7), 10) {
                sent.push(now);
            }
            probes.tick();
        }
        assert_eq!(sent, [0, 10, 30, 70]);
        assert!(probes.may_send(2, (3, 8), 10), "another one");
        assert!(probes.may_send(3, (3, 8), 10), "another member");
        assert!(!probes.may_send(2, (3, 8), 10));
        probes.clear(2);
        assert!(probes.may_send(2, (3, 8), 10));
    }
}
