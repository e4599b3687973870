//! The kinds of members: full ones, witnesses and standbys.
//!
//! The id of a member shows its kind. So the kind can never change, and is known wherever the id
//! is: in a Raft message, in a configuration, and in etcd's member list.
//! `docs/decisions/kind-in-member-id.md` has the alternatives.

use std::fmt;

/// The low bits of an id, which tell the members of one kind apart.
const SERIAL_BITS: u32 = 24;
/// The 40 high bits of the id of a witness.
const WITNESS_PREFIX: u64 = 0x77_177e_5500;
/// The 40 high bits of the id of a standby.
const STANDBY_PREFIX: u64 = 0x57_a4db_1e00;

/// What a member stores, and whether it may lead.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum MemberKind {
    /// It has all data. It is a voter, or a learner that may become one.
    #[default]
    Full,
    /// A voter without data, which serves no client and never leads.
    Witness,
    /// A learner with all data, which is never promoted.
    Standby,
}

impl MemberKind {
    /// Returns the kind of the member with this id.
    pub const fn of(id: u64) -> Self {
        match id >> SERIAL_BITS {
            WITNESS_PREFIX => Self::Witness,
            STANDBY_PREFIX => Self::Standby,
            _ => Self::Full,
        }
    }

    /// Returns an id of this kind. That of a full member is `number` itself, unless that would
    /// name another kind. The other kinds keep its low 24 bits.
    pub const fn id_from(self, number: u64) -> u64 {
        let serial = number & ((1 << SERIAL_BITS) - 1);
        match (self, Self::of(number)) {
            (Self::Witness, _) => (WITNESS_PREFIX << SERIAL_BITS) | serial,
            (Self::Standby, _) => (STANDBY_PREFIX << SERIAL_BITS) | serial,
            (Self::Full, Self::Full) => number,
            (Self::Full, _) => !number,
        }
    }
}

impl fmt::Display for MemberKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Full => "full member",
            Self::Witness => "witness",
            Self::Standby => "standby",
        })
    }
}

/// Whether the member with this id is a witness.
pub const fn is_witness(id: u64) -> bool {
    matches!(MemberKind::of(id), MemberKind::Witness)
}

/// Whether the member with this id is a standby.
pub const fn is_standby(id: u64) -> bool {
    matches!(MemberKind::of(id), MemberKind::Standby)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ids_keep_the_kind_for_which_they_were_made() {
        let kinds = [MemberKind::Full, MemberKind::Witness, MemberKind::Standby];
        let numbers = [1, u64::MAX, 0x7717_7e55_0000_0001, 0x57a4_db1e_00ff_ffff];
        for kind in kinds {
            for number in numbers {
                assert_eq!(MemberKind::of(kind.id_from(number)), kind, "{number:x}");
            }
        }
        assert_eq!(MemberKind::Witness.id_from(0xabc), 0x7717_7e55_0000_0abc);
        assert_eq!(MemberKind::Standby.id_from(0xabc), 0x57a4_db1e_0000_0abc);
        assert_eq!(MemberKind::Full.id_from(0xabc), 0xabc);
    }
}
