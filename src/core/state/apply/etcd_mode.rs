//! The entries of etcd mode: which commands etcd knows, and in which form it proposes them.
//!
//! Any member may become an etcd again, and etcd then applies the rest of its log. So the log has
//! only entries that etcd knows. [`EtcdMode`](crate::membership::EtcdMode) lists how their effects
//! differ. Two more rules follow from the entries themselves:
//!
//! - A change of membership with etcd's bytes gets only etcd's checks, with this member's limit of
//!   learners.
//! - A password in plain text, from etcd 3.4, is hashed when it is applied.
//!
//! Source: etcd 3.5 to 3.7, `applyEntryNormal` and `applyConfChange` in
//! `server/etcdserver/server.go`.

use base64::{Engine, prelude::BASE64_STANDARD};
use quorate_proto::etcdserverpb::{
    AlarmType, LeaseRevokeRequest, RequestOp, TxnRequest, request_op::Request,
};

use super::{Command, OpReply, Reply, SharedState, txn::keeps_deleted_key};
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
    /// Returns the part of a refused command that must be tried again, if there is one.
    ///
    /// In etcd 3.5 and 3.6, only the member whose client waits runs the outer ranges of a
    /// transaction. All others remove them first, so a refused range does not stop their writes.
    pub(super) fn writes_despite_refusal(&self, refused: &Command) -> Option<Command> {
        if !self.etcd_mode().txn_writes_despite_refusal {
            return None;
        }
        refused.without_ranges()
    }

    /// Gives a command the form in which etcd proposes it. Every proposal in etcd mode passes here.
    ///
    /// # Errors
    /// [`Refusal::EtcdMode`] if etcd does not know the command. [`Refusal::KeyNotFound`] if a
    /// transaction may delete a key and then put it with `ignore_value` or `ignore_lease`.
    pub fn adapt_to_etcd(
        &self,
        author: &mut Author,
        command: &mut Command,
    ) -> Result<Option<NestedRanges>, Refusal> {
        match command {
            // The branches are not chosen yet, so this refuses more than apply would.
            Command::Txn(txn) if keeps_deleted_key(txn, &mut [].iter(), &mut None) => {
                return Err(Refusal::KeyNotFound);
            }
            Command::Txn(txn) if self.etcd_mode().txn_writes_despite_refusal => {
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
            Self::Put(_)
            | Self::DeleteRange(_)
            | Self::Txn(_)
            | Self::Compact(_)
            | Self::LeaseGrant(_)
            | Self::LeaseRevoke(_)
            | Self::LeaseCheckpoint(_)
            | Self::ClusterVersion(_)
            | Self::MemberAttributes(_)
            | Self::Downgrade(_)
            | Self::Nothing => true,
            _ => false,
        }
    }

    /// Returns a transaction without its outer ranges, if it has any.
    fn without_ranges(&self) -> Option<Self> {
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
pub struct NestedRanges {
    success: Vec<usize>,
    failure: Vec<usize>,
}

impl NestedRanges {
    /// Nests the ranges that may be refused: those at a revision, and all if permissions are
    /// checked.
    fn nest(txn: &mut TxnRequest, checks_permissions: bool) -> Self {
        Self {
            success: Self::nest_branch(&mut txn.success, checks_permissions),
            failure: Self::nest_branch(&mut txn.failure, checks_permissions),
        }
    }

    /// Nests the ranges of one branch, and returns their positions.
    fn nest_branch(ops: &mut [RequestOp], checks_permissions: bool) -> Vec<usize> {
        let mut nested = Vec::new();
        for (at, op) in ops.iter_mut().enumerate() {
            let Some(Request::RequestRange(range)) = &op.request else {
                continue;
            };
            if checks_permissions || range.revision != 0 {
                let inner = TxnRequest {
                    success: vec![std::mem::take(op)],
                    ..TxnRequest::default()
                };
                op.request = Some(Request::RequestTxn(inner));
                nested.push(at);
            }
        }
        nested
    }

    /// Turns the reply into that of the original transaction.
    pub fn unnest(&self, reply: &mut Reply) {
        let Reply::Op(OpReply::Txn(txn)) = reply else {
            return;
        };
        let nested = if txn.succeeded {
            &self.success
        } else {
            &self.failure
        };
        for at in nested {
            if let Some(OpReply::Txn(inner)) = txn.replies.get_mut(*at)
                && let Some(range) = inner.replies.pop()
            {
                txn.replies[*at] = range;
            }
        }
    }
}
