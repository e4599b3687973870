//! Decides from the hashes of the members which of them have the right data.

use std::collections::BTreeMap;

use quorate_proto::peer::HashReply;
use quorate_state::membership::quorum;

/// The result of a comparison.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Verdict {
    /// A quorum has the same hash.
    Decided {
        agreeing: Vec<u64>,
        differing: Vec<u64>,
    },
    /// No hash can have a quorum.
    NoMajority,
    /// Too few members have answered.
    Unknown,
}

/// The hash of one member.
#[derive(Clone, Copy)]
pub(super) struct Answer {
    pub member: u64,
    /// Whether the member is a voter. Learners do not count for the quorum.
    pub votes: bool,
    pub hash: HashReply,
}

/// Finds the hash that a quorum has. `voters` also counts the voters that have not answered.
pub(super) fn judge(answers: &[Answer], voters: usize) -> Verdict {
    let mut votes = BTreeMap::<_, usize>::new();
    for Answer { hash, .. } in answers.iter().filter(|answer| answer.votes) {
        *votes.entry((hash.compact_revision, hash.hash)).or_default() += 1;
    }
    let Some(((compact, hash), most)) = votes.into_iter().max_by_key(|(_, count)| *count) else {
        return Verdict::Unknown;
    };

    let mut agreeing = Vec::new();
    let mut differing = Vec::new();
    let mut differing_voters = 0;
    for answer in answers {
        // Hashes with different compact revisions cannot be compared.
        if answer.hash.compact_revision != compact {
            continue;
        }
        if answer.hash.hash == hash {
            agreeing.push(answer.member);
        } else {
            differing.push(answer.member);
            if answer.votes {
                differing_voters += 1;
            }
        }
    }

    if most >= quorum(voters) {
        Verdict::Decided {
            agreeing,
            differing,
        }
    } else if voters - differing_voters < quorum(voters) {
        Verdict::NoMajority
    } else {
        Verdict::Unknown
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_quorum_of_voters_decides() {
        // Members 1 to 3 vote.
        let verdict = |hashes: &[(u32, i64)]| {
            let answer = |(member, &(hash, compact_revision))| Answer {
                member,
                votes: member <= 3,
                hash: HashReply {
                    hash,
                    compact_revision,
                },
            };
            judge(&(1..).zip(hashes).map(answer).collect::<Vec<_>>(), 3)
        };
        assert_eq!(
            verdict(&[(9, 0), (7, 0), (7, 0), (9, 0)]),
            Verdict::Decided {
                agreeing: vec![2, 3],
                differing: vec![1, 4]
            }
        );
        assert_eq!(
            verdict(&[(9, 5), (7, 0), (7, 0)]),
            Verdict::Decided {
                agreeing: vec![2, 3],
                differing: vec![]
            }
        );
        assert_eq!(verdict(&[(9, 0), (7, 0)]), Verdict::Unknown);
        assert_eq!(
            verdict(&[(9, 0), (8, 0), (7, 0), (7, 0)]),
            Verdict::NoMajority
        );
    }
}
