//! The result of applying an entry: the reply for a waiting client, changes for watchers, and
//! effects for the server.

use quorate_raft::Configuration;

use super::{
    super::{alarm::AlarmKind, auth::Author, mvcc::RevisionChanges, refusal::Refusal},
    change::Change,
    reads::Reads,
    reply::{OpReply, Reply},
};

/// The result of one entry.
#[derive(Debug)]
pub struct Applied {
    /// The proposal's id. 0 for an entry without a proposal.
    pub id: u64,
    /// The name of its command, if it has one.
    pub operation: Option<&'static str>,
    pub outcome: Result<Reply, Refusal>,
    /// Bytes that were read for the reply.
    pub read_bytes: usize,
    pub changes: Option<RevisionChanges>,
    pub effects: Vec<Effect>,
    /// A change of users or members with its author, for the audit log.
    pub audited: Option<Box<(Author, Change)>>,
}

/// An event that the server must handle after an entry was applied.
#[derive(Debug, PartialEq, Eq)]
pub enum Effect {
    LeaseGranted {
        id: i64,
        ttl_secs: i64,
    },
    LeaseRevoked {
        id: i64,
    },
    /// The remaining time was recorded. 0 means that the lease was renewed.
    LeaseCheckpointed {
        id: i64,
        remaining_secs: i64,
    },
    /// History below `revision` is compacted and can be deleted. `previous` is the compact revision
    /// before.
    Compacted {
        revision: i64,
        previous: i64,
    },
    /// The revision has jumped to `revision`, without events for watchers.
    RevisionRaised {
        revision: i64,
    },
    /// A member was added, promoted, or has changed its attributes.
    MembersChanged,
    /// A member was removed from the cluster.
    MemberRemoved {
        member: u64,
    },
    /// A membership change was applied, or refused if `accepted` is false. `configuration` is the
    /// one after it.
    ConfChange {
        index: u64,
        accepted: bool,
        configuration: Configuration,
    },
    FormatRaised {
        format: u32,
    },
    ClusterVersion {
        version: String,
    },
    AlarmRaised {
        kind: AlarmKind,
        member: u64,
    },
}

impl Effect {
    /// Whether this concerns the members, an alarm or a version, rather than keys and leases.
    pub fn changes_cluster(&self) -> bool {
        !matches!(
            self,
            Self::LeaseGranted { .. }
                | Self::LeaseRevoked { .. }
                | Self::LeaseCheckpointed { .. }
                | Self::Compacted { .. }
        )
    }
}

impl Applied {
    /// The result of an entry that has no effect outside the state.
    pub(super) fn nothing() -> Self {
        Self::done(Reply::Done, Vec::new())
    }

    pub(super) fn refused(refusal: Refusal) -> Self {
        Self {
            id: 0,
            operation: None,
            outcome: Err(refusal),
            read_bytes: 0,
            changes: None,
            effects: Vec::new(),
            audited: None,
        }
    }

    /// The result of a put, a delete or a transaction.
    pub(super) fn op(reply: OpReply, reads: &Reads, changes: Option<RevisionChanges>) -> Self {
        let reply = if reads.is_incomplete() {
            Reply::OpTooLarge(reply)
        } else {
            Reply::Op(reply)
        };
        Self {
            id: 0,
            operation: None,
            outcome: Ok(reply),
            read_bytes: reads.bytes(),
            changes,
            effects: Vec::new(),
            audited: None,
        }
    }

    pub(super) fn done(reply: Reply, effects: Vec<Effect>) -> Self {
        Self {
            id: 0,
            operation: None,
            outcome: Ok(reply),
            read_bytes: 0,
            changes: None,
            effects,
            audited: None,
        }
    }
}
