//! Refuses membership changes that could cost the cluster its quorum.
//!
//! A member counts as started once it has published its name. The verdict depends only on the list
//! of members, so it is the same on every member. Whether members are currently connected is
//! checked before, by the member that gets the request.
//!
//! Source: etcd 3.7, `server/etcdserver/api/membership/cluster.go` (`--strict-reconfig-check`).

use super::{Member, Membership};

/// Returns how many of `voters` must agree.
pub const fn quorum(voters: usize) -> usize {
    voters / 2 + 1
}

impl Member {
    /// Whether the member has ever started and published its name.
    pub fn is_started(&self) -> bool {
        !self.name.is_empty()
    }
}

impl Membership {
    /// Returns the voters, ordered by id.
    pub fn voters(&self) -> impl Iterator<Item = &Member> {
        self.iter().filter(|member| !member.is_learner)
    }

    /// Whether enough voters have started to add one that has not. A single started voter may
    /// always get a second one, so that a cluster of one can be moved.
    pub fn may_add_voter(&self) -> bool {
        let (voters, started) = self.count(|_| true);
        (started == 1 && voters == 1) || started >= quorum(voters + 1)
    }

    /// Whether enough voters have started if this one is removed.
    pub fn may_remove_voter(&self, id: u64) -> bool {
        let (rest, started) = self.count(|member| member.id != id);
        rest > 0 && started >= quorum(rest)
    }

    /// Whether enough voters have started to promote a learner. The learner counts as started,
    /// since only an up-to-date one is promoted.
    pub fn may_promote(&self) -> bool {
        let (voters, started) = self.count(|_| true);
        started + 1 >= quorum(voters + 1)
    }

    /// Returns the number of the voters that `which` selects, and how many of them have started.
    fn count(&self, which: impl Fn(&Member) -> bool) -> (usize, usize) {
        let mut voters = 0;
        let mut started = 0;
        for member in self.voters().filter(|member| which(member)) {
            voters += 1;
            if member.is_started() {
                started += 1;
            }
        }
        (voters, started)
    }
}

#[cfg(test)]
mod tests {
    use quorate_storage::backend::Generation;

    use super::*;

    /// Voters of which the first `started` have started.
    fn members(voters: u64, started: u64) -> Membership {
        let mut members = Membership::default();
        for id in 1..=voters {
            let name = if id <= started {
                format!("m{id}")
            } else {
                String::new()
            };
            members.set(
                Member {
                    id,
                    name,
                    ..Member::default()
                },
                &Generation::default(),
            );
        }
        members
    }

    #[test]
    fn a_voter_is_added_only_if_started_voters_remain_a_quorum() {
        assert!(
            members(1, 1).may_add_voter(),
            "a single member may get a second one"
        );
        assert!(
            !members(2, 1).may_add_voter(),
            "three need two, and one has started"
        );
        assert!(members(2, 2).may_add_voter());
        assert!(!members(3, 2).may_add_voter(), "four need three");
        assert!(members(5, 4).may_add_voter());
    }

    #[test]
    fn a_voter_is_removed_only_if_started_voters_remain_a_quorum() {
        assert!(!members(1, 1).may_remove_voter(1), "the last one stays");
        assert!(members(2, 1).may_remove_voter(2));
        assert!(!members(2, 1).may_remove_voter(1));
        assert!(members(3, 2).may_remove_voter(3));
        assert!(
            !members(3, 2).may_remove_voter(1),
            "of the two others one has not started"
        );
        assert!(
            members(3, 2).may_remove_voter(99),
            "whether there is such a member is asked later"
        );
    }

    #[test]
    fn a_learner_counts_as_started_only_when_promoted() {
        assert!(members(1, 1).may_promote());
        assert!(members(2, 1).may_promote());
        assert!(!members(3, 1).may_promote());
        let mut members = members(3, 2);
        members.set(
            Member {
                id: 9,
                name: "l".into(),
                is_learner: true,
                ..Member::default()
            },
            &Generation::default(),
        );
        assert!(!members.may_add_voter());
        assert!(members.may_promote());
    }
}
