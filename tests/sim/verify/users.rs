//! The part of a history that concerns users: requests to the Auth service, tokens and the log.
//!
//! Permissions are checked when a log entry is applied. A response about keys does not show where
//! in the log that was. So the recorder also writes down the log, with the time at which the first
//! member applied each entry.

use std::collections::{BTreeMap, BTreeSet};

use quorate_proto::{authpb::Permission, etcdserverpb as wire};

use super::history::{Call, Moment};

/// A request to the Auth service.
#[derive(Clone, Debug, PartialEq)]
pub enum AuthCall {
    Enable,
    Disable,
    Status,
    Authenticate(wire::AuthenticateRequest),
    UserAdd(wire::AuthUserAddRequest),
    UserGet(wire::AuthUserGetRequest),
    UserList,
    UserDelete(wire::AuthUserDeleteRequest),
    UserChangePassword(wire::AuthUserChangePasswordRequest),
    UserGrantRole(wire::AuthUserGrantRoleRequest),
    UserRevokeRole(wire::AuthUserRevokeRoleRequest),
    RoleAdd(wire::AuthRoleAddRequest),
    RoleGet(wire::AuthRoleGetRequest),
    RoleList,
    RoleDelete(wire::AuthRoleDeleteRequest),
    RoleGrantPermission(wire::AuthRoleGrantPermissionRequest),
    RoleRevokePermission(wire::AuthRoleRevokePermissionRequest),
}

/// A response of the Auth service.
#[derive(Clone, Debug, PartialEq)]
pub struct AuthAnswer {
    pub header: Option<wire::ResponseHeader>,
    pub result: AuthResult,
}

/// The content of an [`AuthAnswer`].
#[derive(Clone, Debug, PartialEq)]
pub enum AuthResult {
    Done,
    Token(String),
    Status {
        enabled: bool,
        revision: u64,
    },
    /// Names of users or roles, in the order of the response.
    Names(Vec<String>),
    Permissions(Vec<Permission>),
}

/// Everything that was recorded about users in a run.
#[derive(Clone, Debug, Default)]
pub struct UsersHistory {
    /// All log entries from the first one, in order.
    pub log: Vec<AppliedEntry>,
    /// From this time on, log entries are missing because they could not be recorded.
    pub log_incomplete_since: Option<Moment>,
    /// The circumstances of each operation, by its index in the history. Operations that reached no
    /// member are missing.
    pub contexts: BTreeMap<usize, RequestContext>,
    /// Users as members knew them, at any time.
    pub seen: Vec<ObservedUsers>,
    /// How long a token stays valid without use.
    pub token_ttl: Moment,
    /// How each process of a member measured the age of tokens, in the order of their starts.
    pub token_clocks: Vec<TokenClock>,
    /// From this time on there were no faults, if the run got that far.
    pub fault_free_since: Option<Moment>,
}

/// How one process of a member measures the age of tokens, by its own clock.
///
/// Each pair `(index, time)` says: at `time` at the latest, the process began to measure the age of
/// all tokens that were issued or renewed by entries up to `index`. The pairs are in order.
#[derive(Clone, Debug, Default)]
pub struct TokenClock(pub Vec<(u64, Moment)>);

impl TokenClock {
    /// Returns the latest time at which the process began to measure the age of a token renewed by
    /// this entry. `None` if that is not known.
    pub fn since(&self, renewed: u64) -> Option<Moment> {
        self.0
            .get(self.0.partition_point(|(index, _)| *index < renewed))
            .map(|(_, moment)| *moment)
    }
}

/// The circumstances in which a request reached its member.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RequestContext {
    pub token: Option<String>,
    /// The last log entry that the member had applied at that time.
    pub applied: u64,
    /// The time by the member's own clock.
    pub local: Moment,
    /// The index of the member's process in [`UsersHistory`].
    pub life: usize,
}

/// A log entry that was applied.
#[derive(Clone, Debug)]
pub struct AppliedEntry {
    pub index: u64,
    /// When the first member applied it.
    pub applied: Moment,
    pub by: EntryAuthor,
    pub decision: LoggedCommand,
}

/// A token that was issued at login.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Token {
    pub user: String,
    /// The log entry that issued or last renewed it.
    pub renewed: u64,
}

/// The user for whom an entry was proposed.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct EntryAuthor {
    /// Empty if the request had no user.
    pub user: String,
    /// The auth revision at the member that received the request. 0 if the request had no user.
    pub revision: u64,
}

/// The command of a log entry.
#[derive(Clone, Debug, PartialEq)]
pub enum LoggedCommand {
    /// A request of a client. Passwords are recorded in plain text.
    Call(Call),
    /// The cluster ends an expired lease.
    LeaseEnds(i64),
    /// Issues a token, if the auth revision is still this one.
    Login {
        user: String,
        revision: u64,
        /// Tokens that had expired at the proposing member. Each is the pair of the entry that
        /// issued it and the entry that last renewed it.
        over: Vec<(u64, u64)>,
    },
    /// Renews tokens, named by the entries that issued them.
    Renewal {
        tokens: Vec<u64>,
        /// As in a login.
        over: Vec<(u64, u64)>,
    },
    /// A command that does not concern the checkers.
    Nothing,
}

/// The key, range end and type of each permission of a role.
pub type Granted = BTreeSet<(Vec<u8>, Vec<u8>, i32)>;

/// Users as a member knew them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ObservedUsers {
    pub member: u64,
    /// The last log entry that the member had applied.
    pub applied: u64,
    pub enabled: bool,
    pub revision: u64,
    /// The password and the roles of each user.
    pub users: BTreeMap<String, (String, BTreeSet<String>)>,
    pub roles: BTreeMap<String, Granted>,
    /// Tokens that the member stores, by the entries that issued them.
    pub tokens: BTreeMap<u64, Token>,
}
