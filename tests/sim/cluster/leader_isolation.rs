//! Isolates each new leader soon after its election, as in figure 8 of the Raft paper.
//!
//! The leader is cut off alone or with one follower, and the previous partition is repaired.
//! Entries then stay on a minority, leaders of several terms disagree about an index, and a later
//! leader replicates an entry of an older term. Random faults rarely produce this sequence.

use super::{Cluster, Event, Phase};
use crate::{cluster::nemesis::FaultEvent, faults::Kind, network::Nanos, plan::MILLIS};

/// Interval between checks for a new leader.
const CHECK_INTERVAL: Nanos = 5 * MILLIS;

impl Cluster {
    /// Checks who leads, and repeats while faults happen. A new leader is isolated after a random
    /// delay.
    pub(super) fn check_leader(&mut self, isolated: Option<(u64, usize)>) {
        if self.phase != Phase::Faults {
            return;
        }
        let leading = self.leading().filter(|leading| isolated != Some(*leading));
        if leading.is_some() {
            // From before its first message can arrive until about when all followers have
            // responded.
            let delay = self.fault_random.within(0..3 * self.plan.network_delay.end);
            self.schedule_after(delay, Event::Fault(FaultEvent::IsolateLeader));
        }
        self.schedule_after(
            CHECK_INTERVAL,
            Event::Fault(FaultEvent::CheckLeader {
                isolated: leading.or(isolated),
            }),
        );
    }

    /// Cuts off the current leader and repairs the previous partition.
    pub(super) fn isolate_leader(&mut self) {
        let Some((_, leader)) = self.leading().filter(|_| self.phase == Phase::Faults) else {
            return;
        };
        self.fault_happens(Kind::Partition, |cluster| {
            cluster
                .trace
                .record(cluster.now, "new leader isolated", &[leader as u64]);
            cluster.network.repair();
            let mut others = cluster.in_use();
            others.retain(|&other| other != leader);
            let mut side = vec![leader];
            if cluster.fault_random.percent(50) {
                let follows = cluster.fault_random.below(others.len());
                side.push(others.swap_remove(follows));
            }
            cluster.network.separate(&side, &others);
            cluster.refresh_links();
            format!("a new leader is cut off: {side:?} from {others:?}")
        });
    }
}
