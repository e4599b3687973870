//! Decides whether this member must stop because members disagree about their data directories.
//!
//! There are two causes (see `peer::Directories`):
//! - a member lost its data and started again under its old id;
//! - a cluster was created again with the same flags while a member was away.
//!
//! Either way there are two groups of members, and the smaller one must stop. Of two equal groups,
//! the one with the newer data directories stops, because the older data may be the only copy.

use std::collections::BTreeMap;

use parking_lot::Mutex;
use quorate_proto::is_standby;
use quorate_state::membership::{Membership, quorum};

/// The members that disagree with this one about a data directory.
#[derive(Default)]
pub struct DirectoryConflicts(Mutex<Conflicts>);

#[derive(Default)]
struct Conflicts {
    /// The members that disagree, and whether each knew this one with another directory.
    members: BTreeMap<u64, bool>,
    must_stop: bool,
}

impl DirectoryConflicts {
    /// Records a connection to `member` on which both sides agree.
    pub(crate) fn agrees(&self, member: u64) {
        self.0.lock().members.remove(&member);
    }

    /// Records a connection to `member` on which the sides disagree. Returns the reason if this
    /// member must now stop, once.
    pub(crate) fn disagrees(
        &self,
        member: u64,
        knew_this_member: bool,
        own: u64,
        members: &Membership,
    ) -> Option<String> {
        let Conflicts {
            members: others,
            must_stop,
        } = &mut *self.0.lock();
        others.insert(member, knew_this_member);
        let voters = members.voters().count();
        // Without a member list, every other member counts as a voter.
        let against = others
            .keys()
            .filter(|id| members.is_empty() || members.voters().any(|voter| voter.id == **id))
            .count();
        let was_replaced = others.values().any(|knew| *knew);
        let has_quorum = voters.saturating_sub(against) >= quorum(voters);
        let is_outvoted = against >= quorum(voters);
        // A standby has no vote. It stays, because it may have the only data of a lost site.
        let gives_way = is_outvoted && !is_standby(own);
        let is_on_losing_side = !has_quorum && (gives_way || was_replaced);
        if *must_stop || !is_on_losing_side {
            return None;
        }
        *must_stop = true;
        Some(if was_replaced {
            format!(
                "other members know this member, {own:x}, by another data directory. A member \
                 that lost its data must not return under its old id, because it may have lost \
                 votes or entries that it had confirmed. Put the old data directory back, or \
                 give the member a new id: quorate member replace {own:x} NAME --peer-urls=URL"
            )
        } else {
            "this data directory belongs to an earlier cluster: most members have started with \
             new ones since. To join the present cluster, move it away and start again with the \
             same flags. To keep what is in it instead, see: quorate recover --help. Never \
             delete it before you have compared: it may hold writes that the other members lack"
                .to_owned()
        })
    }
}

#[cfg(test)]
mod tests {
    use quorate_state::membership::Member;
    use quorate_storage::backend::Generation;

    use super::*;

    /// Why member 1 stops, if it does. `others` disagree with it; the flag says whether they knew
    /// it with another directory.
    fn stops(voters: u64, others: &[(u64, bool)]) -> Option<&'static str> {
        let mut members = Membership::default();
        for id in 1..=voters {
            members.set(
                Member {
                    id,
                    ..Member::default()
                },
                &Generation::default(),
            );
        }
        let disagreements = DirectoryConflicts::default();
        let mut why = None;
        for (member, knew) in others {
            why = disagreements.disagrees(*member, *knew, 1, &members);
        }
        why.map(|text| {
            if text.contains("quorate member replace 1") {
                "lost"
            } else {
                "old"
            }
        })
    }

    #[test]
    fn member_of_an_earlier_cluster_stops() {
        assert_eq!(stops(3, &[(2, false)]), None);
        assert_eq!(stops(3, &[(2, false), (3, false)]), Some("old"));
        assert_eq!(
            stops(3, &[(3, true)]),
            None,
            "one of the two that were made anew"
        );
        assert_eq!(stops(5, &[(2, false), (3, false)]), None);
    }

    #[test]
    fn member_that_lost_its_data_stops() {
        assert_eq!(stops(3, &[(2, true), (3, true)]), Some("lost"));
        assert_eq!(stops(2, &[(2, true)]), Some("lost"));
        assert_eq!(
            stops(2, &[(2, false)]),
            None,
            "what it has may be all there is"
        );
        assert_eq!(stops(4, &[(2, true), (3, true)]), Some("lost"));
        assert_eq!(
            stops(0, &[(2, true)]),
            Some("lost"),
            "it has not heard of the members yet"
        );
    }

    #[test]
    fn conflict_ends_when_the_member_agrees_again() {
        let mut members = Membership::default();
        for id in 1..=3 {
            members.set(
                Member {
                    id,
                    ..Member::default()
                },
                &Generation::default(),
            );
        }
        let disagreements = DirectoryConflicts::default();
        assert!(disagreements.disagrees(2, true, 1, &members).is_none());
        disagreements.agrees(2);
        assert!(disagreements.disagrees(3, true, 1, &members).is_none());
        assert!(disagreements.disagrees(2, true, 1, &members).is_some());
    }
}
