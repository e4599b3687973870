//! Describes a change for the audit log: the requested operation before it is applied, and its
//! effect afterwards.

use quorate_proto::{
    etcdserverpb::{
        CompactionRequest, DeleteRangeRequest, PutRequest, RequestOp, TxnRequest,
        alarm_request::AlarmAction, request_op::Request,
    },
    storage::{TreeEntry, WriteTreeRequest, tree_entry::Action},
};
use quorate_state::{
    alarm::AlarmKind,
    apply::{Command, OpReply, Reply, TxnReply},
    auth::AuthCommand,
    prefix_quota::PrefixQuotaChange,
    tree::{TreeReply, TreeWrite, entries::directory_path, path},
};
use serde::Serialize;

/// Characters of a login name that are logged; clients may send names of any length.
const LOGIN_NAME_CHARS_MAX: usize = 256;
/// Key ranges listed for one request; further ranges are only counted.
const RANGES_MAX: usize = 256;

/// A change as the audit log describes it. It never contains values or passwords.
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

    /// Describes a login attempt. The user may not exist.
    pub fn login(name: &str) -> Self {
        match name.char_indices().nth(LOGIN_NAME_CHARS_MAX) {
            Some((at, _)) => Self::of("login", &name[..at])
                .detail(format!("shortened; the name has {} bytes", name.len())),
            None => Self::of("login", name),
        }
    }

    pub fn user_add(name: &str) -> Self {
        Self::of("user add", name)
    }

    pub fn user_change_password(name: &str) -> Self {
        Self::of("user change password", name)
    }

    /// Describes a requested put.
    pub(crate) fn put(put: &PutRequest) -> Self {
        Self::of_keys("put", &put.key, &[])
    }

    /// Describes a requested delete.
    pub(crate) fn delete(delete: &DeleteRangeRequest) -> Self {
        Self::of_keys("delete", &delete.key, &delete.range_end)
    }

    /// Describes a requested compaction.
    pub(crate) fn compact(compact: &CompactionRequest) -> Self {
        Self::of("compact", compact.revision.to_string())
    }

    /// Describes a requested transaction.
    pub(crate) fn txn(txn: &TxnRequest) -> Self {
        let mut change = Self::plain("txn");
        change.add_txn(txn);
        change
    }

    /// Describes a requested transaction with directories and TTLs.
    pub(crate) fn tree_txn(write: &WriteTreeRequest) -> Self {
        let mut change = Self::plain("txn");
        write.txn.iter().for_each(|txn| change.add_txn(txn));
        change.add_directories(&write.entries);
        change
    }

    /// Describes a command that is requested. Returns `None` for reads and for commands that
    /// members create themselves.
    pub(crate) fn of_command(command: &Command) -> Option<Self> {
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
            Command::Alarm(alarm) if alarm.alarm == AlarmKind::RepairRequested as i32 => {
                Self::of("member repair", format!("{:x}", alarm.member_id))
            }
            Command::Alarm(alarm) => {
                Self::of("alarm", format!("{:x}", alarm.member_id)).detail(format!(
                    "{} {}",
                    alarm.action().as_str_name(),
                    alarm.alarm().as_str_name()
                ))
            }
            Command::MemberUpdate(update) => Self::of("member update", format!("{:x}", update.id))
                .detail(update.peer_ur_ls.join(",")),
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
            Command::EndEtcdMode => Self::plain("migrate finish"),
            Command::LeaseCheckpoint(_)
            | Command::Nothing
            | Command::LeaseExpire(_)
            | Command::ClusterVersion(_)
            | Command::ClusterOrigin(_)
            | Command::Format(_)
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
                write
                    .txn
                    .iter()
                    .for_each(|txn| change.add_applied_txn(txn, reply));
                change.add_directories(if reply.succeeded { &write.entries } else { &[] });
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
                keys.iter().for_each(|key| change.add("delete", key, &[]))
            }
            Reply::UsersChanged { auth_revision, .. } => {
                change.auth_revision = Some(*auth_revision)
            }
            _ => {}
        }
        Some(change)
    }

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

    fn of_auth(command: &AuthCommand) -> Option<Self> {
        Some(match command {
            AuthCommand::Enable(_) => Self::plain("auth enable"),
            AuthCommand::Disable(_) => Self::plain("auth disable"),
            AuthCommand::UserAdd(m) => Self::user_add(&m.name),
            AuthCommand::UserDelete(m) => Self::of("user delete", &m.name),
            AuthCommand::UserChangePassword(m) => Self::user_change_password(&m.name),
            AuthCommand::UserGrantRole(m) => Self::of("user grant role", &m.user).detail(&m.role),
            AuthCommand::UserRevokeRole(m) => Self::of("user revoke role", &m.name).detail(&m.role),
            AuthCommand::RoleAdd(m) => Self::of("role add", &m.name),
            AuthCommand::RoleDelete(m) => Self::of("role delete", &m.role),
            AuthCommand::RoleGrantPermission(m) => {
                let mut change = Self::of("role grant permission", &m.name);
                if let Some(granted) = &m.perm {
                    change = change.detail(granted.perm_type().as_str_name());
                    change.add("grant", &granted.key, &granted.range_end);
                }
                change
            }
            AuthCommand::RoleRevokePermission(m) => {
                let mut change = Self::of("role revoke permission", &m.role);
                change.add("revoke", &m.key, &m.range_end);
                change
            }
            // Logins are logged by the login itself, which also sees failed attempts.
            AuthCommand::TokenIssue(_) | AuthCommand::TokenRenew(_) | AuthCommand::Login(_) => {
                return None;
            }
        })
    }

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

    fn add_applied_txn(&mut self, txn: &TxnRequest, reply: &TxnReply) {
        let taken = if reply.succeeded {
            &txn.success
        } else {
            &txn.failure
        };
        for (RequestOp { request }, reply) in taken.iter().zip(&reply.replies) {
            match (request, reply) {
                (Some(Request::RequestTxn(nested)), OpReply::Txn(reply)) => {
                    self.add_applied_txn(nested, reply)
                }
                (other, _) => self.add_op(other.as_ref()),
            }
        }
    }

    fn add_directories(&mut self, entries: &[TreeEntry]) {
        for entry in entries
            .iter()
            .filter(|entry| directory_path(&entry.key).is_some())
        {
            self.add(
                if entry.action() == Action::Remove {
                    "delete directory"
                } else {
                    "put directory"
                },
                &entry.key,
                &[],
            );
        }
    }

    fn add_op(&mut self, request: Option<&Request>) {
        match request {
            Some(Request::RequestPut(put)) => self.add("put", &put.key, &[]),
            Some(Request::RequestDeleteRange(delete)) => {
                self.add("delete", &delete.key, &delete.range_end)
            }
            Some(Request::RequestTxn(_) | Request::RequestRange(_)) | None => {}
        }
    }
}

fn lease(id: i64) -> String {
    format!("{id:016x}")
}

#[cfg(test)]
mod tests {
    use quorate_proto::etcdserverpb::{
        AuthRoleAddRequest, AuthUserAddRequest, DeleteRangeRequest, LeaseRevokeRequest, PutRequest,
        RangeRequest,
    };
    use quorate_state::apply::{DeleteReply, PutReply, RangeReply};

    use super::*;

    fn op(request: Request) -> RequestOp {
        RequestOp {
            request: Some(request),
        }
    }

    fn put(key: &'static str) -> RequestOp {
        op(Request::RequestPut(PutRequest {
            key: key.into(),
            ..Default::default()
        }))
    }

    fn delete(key: &'static str) -> RequestOp {
        op(Request::RequestDeleteRange(DeleteRangeRequest {
            key: key.into(),
            ..Default::default()
        }))
    }

    fn json(change: Option<Change>) -> String {
        serde_json::to_string(&change.unwrap()).unwrap()
    }

    /// Regression: the log reported both branches as applied.
    #[test]
    fn applied_transaction_lists_only_the_taken_branches() {
        let nested = TxnRequest {
            success: vec![put("not")],
            failure: vec![put("yes")],
            ..Default::default()
        };
        let read = op(Request::RequestRange(RangeRequest {
            key: "r".into(),
            ..Default::default()
        }));
        let txn = TxnRequest {
            success: vec![read, op(Request::RequestTxn(nested)), delete("d")],
            failure: vec![delete("not")],
            ..Default::default()
        };
        let put_reply = OpReply::Put(PutReply {
            revision: 9,
            previous: None,
        });
        let nested = OpReply::Txn(TxnReply {
            revision: 0,
            succeeded: false,
            replies: vec![put_reply],
        });
        let deleted = OpReply::Delete(DeleteReply {
            revision: 9,
            deleted: 1,
            previous: Vec::new(),
        });
        let replies = vec![OpReply::Range(RangeReply::default()), nested, deleted];
        let reply = Reply::Op(OpReply::Txn(TxnReply {
            revision: 9,
            succeeded: true,
            replies,
        }));
        let command = Command::Txn(txn.clone());
        assert_eq!(
            json(Change::done(&command, &reply)),
            r#"{"operation":"txn","ranges":[{"operation":"put","key":"yes"},{"operation":"delete","key":"d"}],"revision":9}"#
        );
        let reply = Reply::Op(OpReply::Txn(TxnReply {
            revision: 8,
            succeeded: false,
            replies: Vec::new(),
        }));
        let failed = Command::Txn(TxnRequest {
            failure: Vec::new(),
            ..txn
        });
        assert_eq!(
            json(Change::done(&failed, &reply)),
            r#"{"operation":"txn","revision":8}"#
        );
        let asked = json(Change::of_command(&command));
        assert_eq!(
            asked.matches("not").count(),
            2,
            "what is refused is told whole: {asked}"
        );
    }

    #[test]
    fn revoked_lease_lists_deleted_keys_and_role_changes_have_an_auth_revision() {
        let revoke = Command::LeaseRevoke(LeaseRevokeRequest { id: 7 });
        let reply = Reply::LeaseRevoked {
            revision: 7,
            keys: vec!["a".into(), "b".into()],
        };
        assert_eq!(
            json(Change::done(&revoke, &reply)),
            concat!(
                r#"{"operation":"lease revoke","ranges":[{"operation":"delete","key":"a"},{"operation":"delete","key":"b"}],"#,
                r#""subject":"0000000000000007","revision":7}"#
            )
        );
        let add = Command::Auth(AuthCommand::RoleAdd(AuthRoleAddRequest {
            name: "r".into(),
        }));
        let reply = Reply::UsersChanged {
            revision: 9,
            auth_revision: 5,
        };
        assert_eq!(
            json(Change::done(&add, &reply)),
            r#"{"operation":"role add","subject":"r","auth_revision":5}"#
        );
    }

    #[test]
    fn values_and_passwords_are_not_logged() {
        let put = PutRequest {
            key: "a\0\"".into(),
            value: "secret".into(),
            ..PutRequest::default()
        };
        assert_eq!(
            json(Change::of_command(&Command::Put(put))),
            r#"{"operation":"put","ranges":[{"operation":"put","key":"a\\x00\\\""}]}"#
        );
        let add = AuthUserAddRequest {
            name: "bob".into(),
            hashed_password: "secret".into(),
            ..Default::default()
        };
        let add = Change::of_command(&Command::Auth(AuthCommand::UserAdd(add)));
        assert_eq!(json(add), r#"{"operation":"user add","subject":"bob"}"#);
    }

    #[test]
    fn long_login_names_are_truncated() {
        assert_eq!(Change::login("alice"), Change::of("login", "alice"));
        let long = Change::login(&"ä".repeat(100_000));
        assert_eq!(
            long.subject.as_ref().map(String::len),
            Some(2 * LOGIN_NAME_CHARS_MAX)
        );
        assert_eq!(
            long.detail.as_deref(),
            Some("shortened; the name has 200000 bytes")
        );
    }
}
