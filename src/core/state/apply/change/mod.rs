//! Describes a change for the audit log and for the events of the cluster: the requested operation
//! before it is applied, and its effect afterwards.

use quorate_proto::{
    etcdserverpb::{
        AlarmRequest, CompactionRequest, DeleteRangeRequest, PutRequest, RequestOp, TxnRequest,
        alarm_request::AlarmAction, request_op::Request,
    },
    storage::{TreeEntry, WriteTreeRequest, tree_entry::Action},
};
use serde::Serialize;

use super::{
    command::Command,
    reply::{OpReply, Reply, TxnReply},
};
use crate::{
    alarm::AlarmKind,
    auth::AuthCommand,
    membership::{Member, Membership, Operation},
    prefix_quota::PrefixQuotaChange,
    tree::{TreeReply, TreeWrite, entries::directory_path, path},
};

/// Characters of a login name that are logged; clients may send names of any length.
const LOGIN_NAME_CHARS_MAX: usize = 256;
/// Key ranges listed for one request; further ranges are only counted.
const RANGES_MAX: usize = 256;
/// Bytes of the subject in a summary, so that a long name does not displace the rest.
const SUMMARY_SUBJECT_BYTES_MAX: usize = 128;

/// A change, with the fields of a line of the audit log. It never contains values or passwords.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Change {
    pub operation: &'static str,
    /// Keys and ranges; bytes that are not printable ASCII are escaped.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    ranges: Vec<Range>,
    #[serde(skip_serializing_if = "is_zero")]
    more_ranges: usize,
    /// The user, role, lease or member that the change is about.
    #[serde(skip_serializing_if = "Option::is_none")]
    subject: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    detail: Option<String>,
    /// Revision of the store after the change; absent if it was refused.
    #[serde(skip_serializing_if = "Option::is_none")]
    revision: Option<i64>,
    /// Revision of users and roles after the change, which has its own counter.
    #[serde(skip_serializing_if = "Option::is_none")]
    auth_revision: Option<u64>,
    /// The subject, if it is a member.
    #[serde(skip)]
    member: Option<u64>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
struct Range {
    operation: &'static str,
    key: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    range_end: String,
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde passes it so")]
fn is_zero(number: &usize) -> bool {
    *number == 0
}

impl Change {
    /// Creates a change that is fully described by its operation.
    pub fn plain(operation: &'static str) -> Self {
        Self {
            operation,
            ..Self::default()
        }
    }

    /// Creates a change with a subject.
    pub fn of(operation: &'static str, subject: impl Into<String>) -> Self {
        Self {
            operation,
            subject: Some(subject.into()),
            ..Self::default()
        }
    }

    /// Creates a change whose subject is a member.
    pub fn of_member(operation: &'static str, id: u64) -> Self {
        Self {
            member: Some(id),
            ..Self::of(operation, format!("{id:x}"))
        }
    }

    /// Describes a login attempt. The user may not exist.
    pub fn login(name: &str) -> Self {
        match name.char_indices().nth(LOGIN_NAME_CHARS_MAX) {
            Some((at, _)) => Self::of("login", &name[..at])
                .detail(format!("shortened; the name has {} bytes", name.len())),
            None => Self::of("login", name),
        }
    }

    /// Describes the creation of a user.
    pub fn user_add(name: &str) -> Self {
        Self::of("user add", name)
    }

    /// Describes the change of a password.
    pub fn user_change_password(name: &str) -> Self {
        Self::of("user change password", name)
    }

    /// Describes a requested put.
    pub fn put(put: &PutRequest) -> Self {
        Self::of_keys("put", &put.key, &[])
    }

    /// Describes a requested delete.
    pub fn delete(delete: &DeleteRangeRequest) -> Self {
        Self::of_keys("delete", &delete.key, &delete.range_end)
    }

    /// Describes a requested compaction.
    pub fn compact(compact: &CompactionRequest) -> Self {
        Self::of("compact", compact.revision.to_string())
    }

    /// Describes a requested transaction.
    pub fn txn(txn: &TxnRequest) -> Self {
        let mut change = Self::plain("txn");
        change.add_txn(txn);
        change
    }

    /// Describes a requested transaction with directories and TTLs.
    pub fn tree_txn(write: &WriteTreeRequest) -> Self {
        let mut change = Self::plain("txn");
        if let Some(txn) = &write.txn {
            change.add_txn(txn);
        }
        change.add_directories(&write.entries);
        change
    }

    /// Describes a command that is requested. Returns `None` for reads and for commands that
    /// members create themselves.
    pub fn of_command(command: &Command) -> Option<Self> {
        Some(match command {
            Command::Put(put) => Self::put(put),
            Command::DeleteRange(delete) => Self::delete(delete),
            Command::Txn(txn) => Self::txn(txn),
            Command::TreeTxn(write) => Self::tree_txn(write),
            Command::Tree(write) => Self::of_tree(write, &write.path, write.recursive),
            Command::Compact(compact) => Self::compact(compact),
            Command::LeaseGrant(grant) => Self::of("lease grant", lease(grant.id)),
            Command::LeaseRevoke(revoke) => Self::of("lease revoke", lease(revoke.id)),
            Command::Alarm(alarm) if alarm.action() == AlarmAction::Get => return None,
            Command::Alarm(alarm) => Self::alarm(alarm),
            Command::MemberUpdate(update) => {
                Self::of_member("member update", update.id).detail(update.peer_ur_ls.join(","))
            }
            Command::Quota(PrefixQuotaChange { quota, .. }) if !quota.user.is_empty() => {
                Self::of("quota", format!("user {}", quota.user))
                    .detail(format!("rate {}", quota.rate_max))
            }
            Command::Quota(PrefixQuotaChange { quota, .. }) => {
                Self::of("quota", quota.prefix.escape_ascii().to_string()).detail(format!(
                    "keys {}, bytes {}",
                    quota.keys_max, quota.bytes_max
                ))
            }
            Command::Downgrade(request) if request.enabled => {
                Self::of("downgrade enable", request.ver.clone())
            }
            Command::Downgrade(_) => Self::plain("downgrade cancel"),
            Command::Auth(change) => Self::of_auth(change)?,
            Command::PreferLeaders(wanted) => Self::of("member prefer", wanted.names.join(",")),
            Command::EndEtcdMode => Self::plain("migrate finish"),
            Command::Format(change) => Self::of("upgrade finish", change.format.to_string()),
            Command::LeaseCheckpoint(_)
            | Command::Nothing
            | Command::LeaseExpire(_)
            | Command::ClusterVersion(_)
            | Command::ClusterOrigin(_)
            | Command::RaiseRevision(_)
            | Command::Notice(_)
            | Command::MemberAttributes(_) => {
                return None;
            }
        })
    }

    /// Describes a command that was applied, with its revision. A transaction lists only the
    /// branches that were taken; a revoked lease lists the keys that were deleted with it.
    pub fn done(command: &Command, reply: &Reply) -> Option<Self> {
        let mut change = match (command, reply) {
            (
                Command::Txn(txn),
                Reply::Op(OpReply::Txn(reply)) | Reply::OpTooLarge(OpReply::Txn(reply)),
            ) => {
                let mut change = Self::plain("txn");
                change.add_applied_txn(txn, reply);
                change
            }
            (Command::TreeTxn(write), Reply::Op(OpReply::Txn(reply))) => {
                let mut change = Self::plain("txn");
                if let Some(txn) = &write.txn {
                    change.add_applied_txn(txn, reply);
                }
                if reply.succeeded {
                    change.add_directories(&write.entries);
                }
                change
            }
            (Command::Tree(write), Reply::Tree(reply)) => {
                return Some(Self::of_applied_tree(write, reply));
            }
            _ => Self::of_command(command)?,
        };

        change.revision = match reply {
            Reply::Op(reply) | Reply::OpTooLarge(reply) => match reply {
                OpReply::Put(put) => Some(put.revision),
                OpReply::Delete(delete) => Some(delete.revision),
                OpReply::Txn(txn) => Some(txn.revision),
                OpReply::Range(_) => None,
            },
            Reply::Compacted { revision } | Reply::LeaseRevoked { revision, .. } => Some(*revision),
            _ => None,
        };
        match reply {
            Reply::LeaseRevoked { keys, .. } => {
                for key in keys.iter() {
                    change.add("delete", &key, &[]);
                }
            }
            Reply::UsersChanged { auth_revision, .. } => {
                change.auth_revision = Some(*auth_revision);
            }
            _ => {}
        }
        Some(change)
    }

    /// Describes a change of members. Returns `None` for the initial members of a cluster.
    pub(super) fn of_members(operation: Operation, member: &Member) -> Option<Self> {
        let name = match operation {
            Operation::Bootstrap => return None,
            Operation::Add => "member add",
            Operation::Promote => "member promote",
            Operation::Remove => "member remove",
            Operation::Update => "member update",
            Operation::Activate => "member switch to voter",
            Operation::Demote => "member switch to standby",
        };
        let has_urls = matches!(operation, Operation::Add | Operation::Update);
        Some(Self {
            detail: has_urls.then(|| member.peer_urls.join(",")),
            ..Self::of_member(name, member.id)
        })
    }

    /// Returns one line for people, such as `role grant permission app: READ [a/, a0)`. A member is
    /// named as in `members`.
    pub fn summary(&self, members: &Membership) -> String {
        let subject = self.subject.as_deref().unwrap_or_default();
        let subject = &subject[..subject.floor_char_boundary(SUMMARY_SUBJECT_BYTES_MAX)];
        let head = match self.member.and_then(|id| members.name_of(id)) {
            Some(name) => format!("{} {name} ({subject})", self.operation),
            None if subject.is_empty() => self.operation.to_owned(),
            None => format!("{} {subject}", self.operation),
        };
        let ranges = self.ranges.iter().map(|range| match &range.range_end[..] {
            "" => range.key.clone(),
            end => format!("[{}, {end})", range.key),
        });
        let details: Vec<_> = self.detail.iter().cloned().chain(ranges).collect();
        if details.is_empty() {
            head
        } else {
            format!("{head}: {}", details.join(" "))
        }
    }

    fn alarm(request: &AlarmRequest) -> Self {
        let kind = AlarmKind::from_number(request.alarm.cast_unsigned());
        if kind == Some(AlarmKind::RepairRequested) {
            return Self::of_member("member repair", request.member_id);
        }
        let action = request.action().as_str_name();
        let name = kind.and_then(AlarmKind::public_type).unwrap_or_default();
        Self::of_member("alarm", request.member_id)
            .detail(format!("{action} {}", name.as_str_name()))
    }

    /// Describes a write of the HTTP keys API. Deleting a directory also deletes the keys below it.
    fn of_tree(write: &TreeWrite, path: &[u8], is_directory: bool) -> Self {
        let action = write.action();
        let mut change = Self::of_keys(if action.deletes() { "delete" } else { "put" }, path, &[]);
        if action.deletes() && is_directory {
            let (key, range_end) = path::range_below(path);
            change.add("delete", &key, &range_end);
        }
        change.detail(format!("v2 {}", action.name()))
    }

    fn of_applied_tree(write: &TreeWrite, reply: &TreeReply) -> Self {
        match &reply.result {
            Ok(event) => Self {
                revision: Some(reply.revision),
                ..Self::of_tree(write, &event.node.path, event.node.is_directory)
            },
            Err(_) => Self::of_tree(write, &write.path, write.recursive),
        }
    }

    /// Describes an auth command for the audit log. Returns `None` for logins and token commands.
    fn of_auth(command: &AuthCommand) -> Option<Self> {
        Some(match command {
            AuthCommand::Enable(_) => Self::plain("auth enable"),
            AuthCommand::Disable(_) => Self::plain("auth disable"),
            AuthCommand::UserAdd(request) => Self::user_add(&request.name),
            AuthCommand::UserDelete(request) => Self::of("user delete", &request.name),
            AuthCommand::UserChangePassword(request) => Self::user_change_password(&request.name),
            AuthCommand::UserGrantRole(request) => {
                Self::of("user grant role", &request.user).detail(&request.role)
            }
            AuthCommand::UserRevokeRole(request) => {
                Self::of("user revoke role", &request.name).detail(&request.role)
            }
            AuthCommand::RoleAdd(request) => Self::of("role add", &request.name),
            AuthCommand::RoleDelete(request) => Self::of("role delete", &request.role),
            AuthCommand::RoleGrantPermission(request) => {
                let mut change = Self::of("role grant permission", &request.name);
                if let Some(granted) = &request.perm {
                    change = change.detail(granted.perm_type().as_str_name());
                    change.add("grant", &granted.key, &granted.range_end);
                }
                change
            }
            AuthCommand::RoleRevokePermission(request) => {
                let mut change = Self::of("role revoke permission", &request.role);
                change.add("revoke", &request.key, &request.range_end);
                change
            }
            // Logins are logged by the login itself, which also sees failed attempts.
            AuthCommand::TokenIssue(_) | AuthCommand::TokenRenew(_) | AuthCommand::Login(_) => {
                return None;
            }
        })
    }

    /// Adds a free text, such as the name of a granted role.
    #[must_use]
    pub fn detail(self, detail: impl Into<String>) -> Self {
        Self {
            detail: Some(detail.into()),
            ..self
        }
    }

    fn of_keys(operation: &'static str, key: &[u8], range_end: &[u8]) -> Self {
        let mut change = Self::plain(operation);
        change.add(operation, key, range_end);
        change
    }

    /// Lists a key or range, or only counts it if [`RANGES_MAX`] are listed.
    fn add(&mut self, operation: &'static str, key: &[u8], range_end: &[u8]) {
        if self.ranges.len() == RANGES_MAX {
            self.more_ranges += 1;
            return;
        }
        let key = key.escape_ascii().to_string();
        let range_end = range_end.escape_ascii().to_string();
        self.ranges.push(Range {
            operation,
            key,
            range_end,
        });
    }

    /// Adds both branches, because the transaction was not applied.
    fn add_txn(&mut self, txn: &TxnRequest) {
        for RequestOp { request } in txn.success.iter().chain(&txn.failure) {
            match request {
                Some(Request::RequestTxn(nested)) => self.add_txn(nested),
                other => self.add_op(other.as_ref()),
            }
        }
    }

    /// Adds the branches that were taken.
    fn add_applied_txn(&mut self, txn: &TxnRequest, reply: &TxnReply) {
        let taken = if reply.succeeded {
            &txn.success
        } else {
            &txn.failure
        };
        for (RequestOp { request }, reply) in taken.iter().zip(&reply.replies) {
            match (request, reply) {
                (Some(Request::RequestTxn(nested)), OpReply::Txn(reply)) => {
                    self.add_applied_txn(nested, reply);
                }
                (other, _) => self.add_op(other.as_ref()),
            }
        }
    }

    fn add_directories(&mut self, entries: &[TreeEntry]) {
        for entry in entries {
            if directory_path(&entry.key).is_none() {
                continue;
            }
            let operation = match entry.action() {
                Action::Remove => "delete directory",
                _ => "put directory",
            };
            self.add(operation, &entry.key, &[]);
        }
    }

    fn add_op(&mut self, request: Option<&Request>) {
        match request {
            Some(Request::RequestPut(put)) => self.add("put", &put.key, &[]),
            Some(Request::RequestDeleteRange(delete)) => {
                self.add("delete", &delete.key, &delete.range_end);
            }
            Some(Request::RequestTxn(_) | Request::RequestRange(_)) | None => {}
        }
    }
}

fn lease(id: i64) -> String {
    format!("{id:016x}")
}

#[cfg(test)]
mod tests;
