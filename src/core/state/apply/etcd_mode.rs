//! Etcd mode: from the conversion of etcd's directory until `quorate migrate finish`.
//!
//! Any member may become an etcd again meanwhile, and etcd then applies the rest of its log. So the
//! log has only entries that etcd knows, and each must have the effect that it has in etcd.
//!
//! | entry | in etcd mode |
//! |---|---|
//! | change of membership | only etcd's checks, with this member's limit of learners |
//! | grant of a lease | its TTL is checked and raised when it is applied |
//! | revoke of a lease without keys | needs no user |
//! | transaction, below cluster version 3.7 | a refused range does not stop the writes, unless it is nested |
//! | transaction with a reversed range | its permission is searched as in etcd (`auth/reversed.rs`) |
//! | alarm of a kind that etcd lacks | has no effect |
//! | password in plain text, from etcd 3.4 | is hashed when it is applied |
//!
//! Source: etcd 3.5 to 3.7, `applyEntryNormal` and `applyConfChange` in
//! `server/etcdserver/server.go`.

use base64::{Engine, prelude::BASE64_STANDARD};
use quorate_proto::etcdserverpb::{
    AlarmType, LeaseRevokeRequest, RequestOp, TxnRequest, request_op::Request,
};

use super::{Command, OpReply, Reply, SharedState};
use crate::{
    auth::{AuthCommand, Author, ROOT},
    refusal::Refusal,
};

/// The cost of the hash of a password in an entry of etcd 3.4: etcd's default.
const BCRYPT_COST: u32 = 10;

/// The settings of a member that decide what an entry does in etcd mode. The defaults are etcd's.
#[derive(Clone, Copy, Debug)]
pub struct EtcdSettings {
    pub lease_ttl_secs_min: i64,
    pub learners_max: u64,
}

impl Default for EtcdSettings {
    fn default() -> Self {
        Self {
            lease_ttl_secs_min: 2,
            learners_max: 1,
        }
    }
}

impl SharedState {
    /// Gives a command the form in which etcd proposes it, or refuses it with
    /// [`Refusal::EtcdMode`]. Every proposal in etcd mode passes here.
    pub fn adapt_to_etcd(
        &self,
        author: &mut Author,
        command: &mut Command,
    ) -> Result<Option<NestedRanges>, Refusal> {
        match command {
            Command::Txn(txn) if self.members.read().is_before("3.7") => {
                return Ok(Some(NestedRanges::nest(txn, self.auth.is_enabled())));
            }
            Command::LeaseExpire(expiry) => {
                *author = Author {
                    user: ROOT.to_owned(),
                    revision: self.auth.revision(),
                };
                *command = Command::LeaseRevoke(LeaseRevokeRequest { id: expiry.id });
            }
            _ => {}
        }
        if command.is_known_to_etcd() || *command == Command::EndEtcdMode {
            Ok(None)
        } else {
            Err(Refusal::EtcdMode)
        }
    }
}

impl Command {
    /// Whether etcd itself proposes such a command. This is the allow-list of etcd mode.
    pub fn is_known_to_etcd(&self) -> bool {
        match self {
            Self::Alarm(request) => AlarmType::try_from(request.alarm).is_ok(),
            Self::Auth(change) => !matches!(
                change,
                AuthCommand::TokenIssue(_) | AuthCommand::TokenRenew(_)
            ),
            _ => matches!(self.tag(), 4..=11 | 1013 | 1300..=1302),
        }
    }

    /// Returns a transaction without its outer ranges, if it has any.
    pub(super) fn without_ranges(&self) -> Option<Self> {
        let Self::Txn(txn) = self else { return None };
        let others = |ops: &[RequestOp]| ops.iter().filter(|op| !is_range(op)).cloned().collect();
        let has_ranges = txn.success.iter().chain(&txn.failure).any(is_range);
        has_ranges.then(|| {
            Self::Txn(TxnRequest {
                compare: txn.compare.clone(),
                success: others(&txn.success),
                failure: others(&txn.failure),
            })
        })
    }

    /// Replaces a password in plain text by its hash. The salt comes from the ids of the request
    /// and the entry, so all members arrive at the same hash.
    pub(super) fn hash_password(&mut self, request: u64, index: u64) {
        let (password, hash) = match self {
            Self::Auth(AuthCommand::UserAdd(user)) => (&user.password, &mut user.hashed_password),
            Self::Auth(AuthCommand::UserChangePassword(user)) => {
                (&user.password, &mut user.hashed_password)
            }
            _ => return,
        };
        if !password.is_empty() && hash.is_empty() {
            let salt = (u128::from(request) << 64 | u128::from(index)).to_le_bytes();
            let hashed =
                bcrypt::hash_with_salt(password, BCRYPT_COST, salt).expect("the cost is valid");
            *hash = BASE64_STANDARD.encode(hashed.format_for_version(bcrypt::Version::TwoA));
        }
    }
}

fn is_range(op: &RequestOp) -> bool {
    matches!(op.request, Some(Request::RequestRange(_)))
}

/// The positions of the ranges that were put into nested transactions, in each branch.
///
/// If an outer range is refused, etcd 3.5 and 3.6 report that to the client, but all other members
/// apply the writes (etcd's issue 18667). If a nested range is refused, all members refuse the
/// whole transaction. So a member in etcd mode nests the ranges before it proposes them.
pub struct NestedRanges([Vec<usize>; 2]);

impl NestedRanges {
    /// Nests the ranges that may be refused: those at a revision, and all if permissions are
    /// checked.
    fn nest(txn: &mut TxnRequest, checks_permissions: bool) -> Self {
        Self([&mut txn.failure, &mut txn.success].map(|ops| {
            let may_be_refused =
                |op: &RequestOp| matches!(&op.request, Some(Request::RequestRange(range)) if checks_permissions || range.revision != 0);
            let nested: Vec<_> = (0..ops.len()).filter(|at| may_be_refused(&ops[*at])).collect();
            for at in &nested {
                let inner = TxnRequest { success: vec![std::mem::take(&mut ops[*at])], ..TxnRequest::default() };
                ops[*at].request = Some(Request::RequestTxn(inner));
            }
            nested
        }))
    }

    /// Turns the reply into that of the original transaction.
    pub fn unnest(&self, reply: &mut Reply) {
        let Reply::Op(OpReply::Txn(txn)) = reply else {
            return;
        };
        for at in &self.0[usize::from(txn.succeeded)] {
            if let Some(OpReply::Txn(inner)) = txn.replies.get_mut(*at)
                && let Some(range) = inner.replies.pop()
            {
                txn.replies[*at] = range;
            }
        }
    }
}
