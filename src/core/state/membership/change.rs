//! Membership changes in the state machine: the contents of their log entries, and the rules that
//! allow or refuse them.

use std::collections::BTreeSet;

use bytes::Bytes;
use prost::Message;
use quorate_proto::{
    MemberKind, is_witness,
    membershippb::{Attributes, RaftAttributes},
};
use quorate_raft::MembershipChange;
use quorate_storage::backend::Generation;

use super::{Feature, Member, Membership};
use crate::refusal::{Refusal, SitesRefusal};

/// The kind of a membership change.
#[derive(Clone, Copy, Debug, PartialEq, Eq, prost::Enumeration)]
#[repr(i32)]
pub enum Operation {
    /// Adds an initial member of a new cluster. Its entry is written when the log is created, and
    /// is not checked.
    Bootstrap = 0,
    /// Adds a learner or a voter, depending on the member's attributes.
    Add = 1,
    /// Makes a learner a voter.
    Promote = 2,
    Remove = 3,
    /// Changes the peer URLs, in etcd mode. The configuration of Raft stays the same.
    Update = 4,
    /// Makes a standby a full voter, in a switch of sites.
    Activate = 5,
    /// Makes a full voter a standby, in a switch of sites.
    Demote = 6,
}

/// The context of a membership change's log entry. Its first fields are those of an encoded
/// [`Member`]: the first entries of a new cluster contain nothing else.
#[derive(Clone, PartialEq, prost::Message)]
pub struct MemberChange {
    #[prost(uint64, tag = "1")]
    id: u64,
    #[prost(message, optional, tag = "2")]
    raft_attributes: Option<RaftAttributes>,
    #[prost(message, optional, tag = "3")]
    member_attributes: Option<Attributes>,
    /// Identifies the waiting request on the member that proposed the change. 0 if there is none.
    #[prost(uint64, tag = "100")]
    pub proposal: u64,
    #[prost(enumeration = "Operation", tag = "101")]
    operation: i32,
    /// Limit of learners, including an added one. Set by the proposing member, so that the verdict
    /// is the same on every member.
    #[prost(uint64, tag = "102")]
    pub learners_max: u64,
    /// Whether a change that endangers the quorum is refused.
    #[prost(bool, tag = "103")]
    pub strict: bool,
    /// In etcd mode, the same change as the data of an entry of etcd. Otherwise empty.
    #[prost(bytes = "bytes", tag = "104")]
    pub etcd_data: Bytes,
    /// Whether an operator has requested this removal, so that the member must stay out.
    #[prost(bool, tag = "106")]
    pub retires: bool,
    /// See [`Member::is_switched`]. An added member has it from the one that it replaces.
    #[prost(bool, tag = "105")]
    is_switched: bool,
    /// An encoded [`Stamp`](crate::history::Stamp). Empty until the cluster has [`Feature::History`].
    #[prost(bytes = "bytes", tag = "107")]
    pub stamp: Bytes,
}

impl MemberChange {
    /// Creates a change of `member`. Except for an addition or an update, only its id matters.
    pub fn new(operation: Operation, member: Member) -> Self {
        let Member {
            id,
            name,
            peer_urls,
            client_urls,
            is_learner,
            is_switched,
        } = member;
        Self {
            id,
            raft_attributes: Some(RaftAttributes {
                peer_urls,
                is_learner,
            }),
            member_attributes: Some(Attributes { name, client_urls }),
            operation: operation.into(),
            is_switched,
            ..Self::default()
        }
    }

    /// Decodes the context of an entry. `None` if it has no member id or an unknown operation.
    pub fn from_context(bytes: &[u8]) -> Option<Self> {
        let change = Self::decode(bytes).ok()?;
        (change.id != 0 && Operation::try_from(change.operation).is_ok()).then_some(change)
    }

    /// Returns the change for consensus. That of an update is never carried out.
    pub fn step(&self) -> MembershipChange {
        match self.operation() {
            Operation::Remove => MembershipChange::Remove(self.id),
            Operation::Add | Operation::Bootstrap if self.member().is_learner => {
                MembershipChange::AddLearner(self.id)
            }
            Operation::Demote => MembershipChange::AddLearner(self.id),
            _ => MembershipChange::AddVoter(self.id),
        }
    }

    /// Returns the member that is changed.
    pub fn member(&self) -> Member {
        let raft = self.raft_attributes.clone().unwrap_or_default();
        let own = self.member_attributes.clone().unwrap_or_default();
        Member {
            id: self.id,
            name: own.name,
            peer_urls: raft.peer_urls,
            client_urls: own.client_urls,
            is_learner: raft.is_learner,
            is_switched: self.is_switched,
        }
    }
}

impl Membership {
    /// Checks a membership change and carries it out.
    ///
    /// # Errors
    /// The refusals of [`Self::check`]. A refused change has no effect.
    pub fn apply(&mut self, change: &MemberChange, out: &Generation) -> Result<(), Refusal> {
        self.check(change)?;
        let member = change.member();
        let known = self.get(change.id).cloned().unwrap_or_default();
        match change.operation() {
            Operation::Bootstrap | Operation::Add => self.set(member, out),
            Operation::Promote => self.set(
                Member {
                    is_learner: false,
                    ..known
                },
                out,
            ),
            Operation::Update => self.set(
                Member {
                    peer_urls: member.peer_urls,
                    ..known
                },
                out,
            ),
            Operation::Remove if change.retires && self.has(Feature::Retirement) => {
                self.retire(change.id, out);
            }
            Operation::Activate | Operation::Demote => self.set(
                Member {
                    is_learner: !known.is_learner,
                    is_switched: !known.is_switched,
                    ..known
                },
                out,
            ),
            Operation::Remove => self.remove(change.id, out),
        }
        Ok(())
    }

    /// Checks whether a change is allowed at its position in the log.
    ///
    /// # Errors
    /// - [`Refusal::MemberNotFound`]: the id was removed, or is unknown in a promotion or removal.
    /// - [`Refusal::MemberExists`], [`Refusal::PeerUrlExists`] or [`Refusal::TooManyLearners`]: the
    ///   member cannot be added.
    /// - [`Refusal::MemberNotLearner`]: a voter is promoted.
    /// - Those of [`Self::check_new_kind`] and [`Self::check_switch`], and
    ///   [`SitesRefusal::StandbyPromoted`].
    /// - [`Refusal::NotEnoughStarted`]: no full voter would be left, or a `strict` change is unsafe.
    ///
    /// Source: etcd 3.7, `server/etcdserver/api/membership/cluster.go`. etcd checks the quorum only
    /// before it proposes a change. Here it is checked again, since two changes may be safe
    /// separately but not together.
    pub fn check(&self, change: &MemberChange) -> Result<(), Refusal> {
        let id = change.id;
        if change.operation() == Operation::Bootstrap {
            return Ok(());
        }
        if self.is_removed(id) {
            return Err(Refusal::MemberNotFound);
        }
        let known = self.get(id);
        let safe = match change.operation() {
            Operation::Bootstrap => true,
            Operation::Add => {
                let new = change.member();
                if known.is_some() {
                    return Err(Refusal::MemberExists);
                }
                if self.uses_any(&new.peer_urls, 0) {
                    return Err(Refusal::PeerUrlExists);
                }
                self.check_new_kind(MemberKind::of(id))?;
                // The limit is for members that catch up. A standby stays a learner.
                let counts = |member: &Member| member.is_learner && !member.is_standby();
                let learners = self.iter().filter(|member| counts(member)).count() as u64;
                if counts(&new) && learners >= change.learners_max {
                    return Err(Refusal::TooManyLearners);
                }
                new.is_learner || self.may_add_voter()
            }
            Operation::Promote => match known {
                None => return Err(Refusal::MemberNotFound),
                Some(member) if !member.is_learner => return Err(Refusal::MemberNotLearner),
                Some(member) if member.is_standby() => {
                    return Err(SitesRefusal::StandbyPromoted.into());
                }
                Some(_) => self.may_promote(),
            },
            Operation::Activate => {
                self.check_switch(id, true)?;
                self.may_promote()
            }
            Operation::Demote => {
                self.check_switch(id, false)?;
                self.may_remove_voter(id)
            }
            Operation::Update if known.is_none() => return Err(Refusal::MemberNotFound),
            Operation::Update if self.uses_any(&change.member().peer_urls, id) => {
                return Err(Refusal::PeerUrlExists);
            }
            Operation::Update => true,
            Operation::Remove => match known {
                None => return Err(Refusal::MemberNotFound),
                // Without a full voter nothing could be committed any more, not even a new voter.
                Some(member)
                    if !member.is_learner && !is_witness(id) && self.full_voters().count() == 1 =>
                {
                    return Err(Refusal::NotEnoughStarted);
                }
                Some(member) => member.is_learner || self.may_remove_voter(id),
            },
        };
        if change.strict && !safe {
            Err(Refusal::NotEnoughStarted)
        } else {
            Ok(())
        }
    }

    /// Whether a member other than `except` has one of these peer URLs.
    fn uses_any(&self, peer_urls: &[String], except: u64) -> bool {
        let wanted: BTreeSet<_> = peer_urls.iter().collect();
        self.iter().any(|member| {
            member.id != except && member.peer_urls.iter().any(|url| wanted.contains(url))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn member(id: u64, is_learner: bool) -> Member {
        let peer_urls = vec![format!("http://m{id}:2380")];
        Member {
            id,
            name: format!("m{id}"),
            peer_urls,
            is_learner,
            ..Member::default()
        }
    }

    fn cluster() -> Membership {
        let mut members = Membership::default();
        for (id, is_learner) in [(1, false), (2, false), (3, false), (4, true)] {
            members.set(member(id, is_learner), &Generation::default());
        }
        members.set(member(5, false), &Generation::default());
        members.remove(5, &Generation::default());
        members
    }

    fn check(operation: Operation, member: Member) -> Result<(), Refusal> {
        let change = MemberChange {
            learners_max: 1,
            strict: true,
            ..MemberChange::new(operation, member)
        };
        let read = MemberChange::from_context(&change.encode_to_vec()).unwrap();
        assert_eq!(read, change);
        cluster().check(&read)
    }

    #[test]
    fn the_first_entries_of_a_cluster_are_bootstrap_entries() {
        let read = MemberChange::from_context(&member(7, false).encode()).unwrap();
        assert_eq!(
            (read.operation(), read.proposal, read.member()),
            (Operation::Bootstrap, 0, member(7, false))
        );
        assert_eq!(MemberChange::from_context(b""), None);
        let unknown = MemberChange {
            operation: 77,
            ..MemberChange::new(Operation::Add, member(7, false))
        };
        assert_eq!(MemberChange::from_context(&unknown.encode_to_vec()), None);
    }

    #[test]
    fn changes_are_refused_as_in_etcd() {
        use Operation::{Add, Promote, Remove};
        assert_eq!(check(Add, member(6, false)), Ok(()));
        assert_eq!(check(Add, member(6, true)), Err(Refusal::TooManyLearners));
        assert_eq!(check(Add, member(1, false)), Err(Refusal::MemberExists));
        assert_eq!(
            check(Add, member(5, false)),
            Err(Refusal::MemberNotFound),
            "an id does not come back"
        );
        assert_eq!(
            check(
                Add,
                Member {
                    id: 6,
                    ..member(2, false)
                }
            ),
            Err(Refusal::PeerUrlExists)
        );
        assert_eq!(check(Promote, member(4, false)), Ok(()));
        assert_eq!(
            check(Promote, member(1, false)),
            Err(Refusal::MemberNotLearner)
        );
        assert_eq!(
            check(Promote, member(6, false)),
            Err(Refusal::MemberNotFound)
        );
        assert_eq!(check(Remove, member(3, false)), Ok(()));
        assert_eq!(check(Remove, member(4, false)), Ok(()));
        assert_eq!(
            check(Remove, member(5, false)),
            Err(Refusal::MemberNotFound)
        );
    }

    #[test]
    fn a_second_removal_that_endangers_the_quorum_is_refused() {
        let mut members = cluster();
        let remove = |id| MemberChange {
            strict: true,
            ..MemberChange::new(Operation::Remove, member(id, false))
        };
        members.set(
            Member {
                name: String::new(),
                ..member(3, false)
            },
            &Generation::default(),
        );
        assert_eq!(
            members.check(&remove(1)),
            Err(Refusal::NotEnoughStarted),
            "2 has started and 3 has not"
        );
        members.set(member(3, false), &Generation::default());
        assert_eq!(members.check(&remove(1)), Ok(()));
        members.remove(1, &Generation::default());
        assert_eq!(members.check(&remove(2)), Ok(()));
        members.remove(2, &Generation::default());
        assert_eq!(
            members.check(&remove(3)),
            Err(Refusal::NotEnoughStarted),
            "no member would be left"
        );
        let lax = MemberChange {
            strict: false,
            ..remove(3)
        };
        assert_eq!(
            members.check(&lax),
            Err(Refusal::NotEnoughStarted),
            "the last voter stays whatever was asked for"
        );
    }

    #[test]
    fn mangled_changes_never_panic() {
        let changes = [Operation::Add, Operation::Promote, Operation::Remove]
            .map(|of| MemberChange::new(of, member(4, true)));
        let good = changes.map(|change| change.encode_to_vec());
        quorate_testing::mangle::never_panics(&good, |bytes| {
            if let Some(change) = MemberChange::from_context(bytes) {
                assert!(
                    change.id != 0
                        && MemberChange::from_context(&change.encode_to_vec())
                            == Some(change.clone())
                );
                let _ = cluster().check(&change);
            }
        });
    }
}
