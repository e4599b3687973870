//! The replies to commands, for a waiting client.

use quorate_storage::backend::KeyList;

use crate::{alarm::AlarmKind, mvcc::KvList, tree::TreeReply};

/// The reply to a command.
///
/// Each `revision` is that of the store right after the command. A revision that was read later
/// could include writes that were applied after it.
#[derive(Debug, PartialEq, Eq)]
pub enum Reply {
    Op(OpReply),
    /// The operation was applied, but its reply exceeds the size limit and lacks some of the data.
    OpTooLarge(OpReply),
    Compacted {
        revision: i64,
    },
    LeaseGranted {
        revision: i64,
        id: i64,
        ttl_secs: i64,
    },
    /// `keys` were deleted with the lease.
    LeaseRevoked {
        revision: i64,
        keys: KeyList,
    },
    /// `auth_revision` is the revision of users and roles after the change.
    UsersChanged {
        revision: i64,
        auth_revision: u64,
    },
    Alarms {
        revision: i64,
        raised: Vec<(AlarmKind, u64)>,
    },
    /// A token was issued. Its text ends with `index`.
    TokenIssued {
        revision: i64,
        index: u64,
    },
    Tree(Box<TreeReply>),
    Done,
}

/// The reply to a key-value operation, alone or as part of a transaction.
#[derive(Debug, PartialEq, Eq)]
pub enum OpReply {
    Range(RangeReply),
    Put(PutReply),
    Delete(DeleteReply),
    Txn(TxnReply),
}

impl OpReply {
    /// The revision for the header of the response.
    pub fn revision(&self) -> i64 {
        match self {
            Self::Range(reply) => reply.revision,
            Self::Put(reply) => reply.revision,
            Self::Delete(reply) => reply.revision,
            Self::Txn(reply) => reply.revision,
        }
    }
}

/// The result of a range.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct RangeReply {
    pub revision: i64,
    pub kvs: KvList,
    pub more: bool,
    pub count: i64,
}

/// The result of a put.
#[derive(Debug, PartialEq, Eq)]
pub struct PutReply {
    pub revision: i64,
    /// At most one record.
    pub previous: KvList,
}

/// The result of a delete.
#[derive(Debug, PartialEq, Eq)]
pub struct DeleteReply {
    pub revision: i64,
    pub deleted: i64,
    pub previous: KvList,
}

/// The result of a transaction.
#[derive(Debug, PartialEq, Eq)]
pub struct TxnReply {
    /// 0 for a nested transaction, whose header is empty.
    pub revision: i64,
    pub succeeded: bool,
    pub replies: Vec<OpReply>,
}
