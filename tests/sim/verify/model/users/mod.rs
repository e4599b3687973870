//! The reference model of users, roles, permissions and tokens.
//!
//! It is written from etcd's rules, independently of the server's data structures. Each access to a
//! key is checked separately, so a request without any access needs no permission. A range is
//! covered if adjacent or overlapping grants lead from its start to its end.
//!
//! Source: etcd 3.7, `server/auth/store.go` and `server/auth/range_perm_cache.go`.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use quorate_proto::{
    authpb::{Permission, permission::Type},
    etcdserverpb::{DeleteRangeRequest, PutRequest, TxnRequest, request_op::Request},
};

use super::super::{
    history::Call,
    users::{AuthCall, AuthResult, EntryAuthor, Token},
};

/// The error texts of refusals that concern users. They are the same as in etcd.
pub mod refusal {
    pub const USER_EMPTY: &str = "etcdserver: user name is empty";
    pub(crate) const USER_EXISTS: &str = "etcdserver: user name already exists";
    pub(crate) const USER_NOT_FOUND: &str = "etcdserver: user name not found";
    pub const ROLE_EXISTS: &str = "etcdserver: role name already exists";
    pub(crate) const ROLE_NOT_FOUND: &str = "etcdserver: role name not found";
    pub(crate) const ROLE_NOT_GRANTED: &str = "etcdserver: role is not granted to the user";
    pub(crate) const PERMISSION_NOT_GRANTED: &str =
        "etcdserver: permission is not granted to the role";
    pub const PERMISSION_DENIED: &str = "etcdserver: permission denied";
    pub const OLD_REVISION: &str = "etcdserver: revision of auth store is old";
    pub(crate) const INVALID_MANAGEMENT: &str = "etcdserver: invalid auth management";
    pub const INVALID_TOKEN: &str = "etcdserver: invalid auth token";
    pub const NO_ROOT_USER: &str = "etcdserver: root user does not exist";
    pub const NO_ROOT_ROLE: &str = "etcdserver: root user does not have root role";
    pub(crate) const NOT_ENABLED: &str = "etcdserver: authentication is not enabled";
    pub const LOGIN_FAILED: &str = "etcdserver: authentication failed, invalid user ID or password";
}
use refusal::{
    INVALID_MANAGEMENT, LOGIN_FAILED, NO_ROOT_ROLE, NO_ROOT_USER, NOT_ENABLED, OLD_REVISION,
    PERMISSION_DENIED, PERMISSION_NOT_GRANTED, ROLE_EXISTS, ROLE_NOT_FOUND, ROLE_NOT_GRANTED,
    USER_EMPTY, USER_EXISTS, USER_NOT_FOUND,
};

const ROOT: &str = "root";

type Verdict = Result<(), &'static str>;

/// The start and end of a range, and the type of the permission for it.
pub type Grant = ((Bytes, Bytes), i32);

/// All users, roles and tokens.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Users {
    pub enabled: bool,
    pub revision: u64,
    pub users: BTreeMap<String, User>,
    /// The permissions of each role, the oldest first.
    pub roles: BTreeMap<String, Vec<Grant>>,
    /// Valid tokens, by the log entries that issued them.
    pub tokens: BTreeMap<u64, Token>,
}

/// A user.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct User {
    pub password: String,
    pub roles: BTreeSet<String>,
}

impl Default for Users {
    fn default() -> Self {
        let users = BTreeMap::new();
        let roles = BTreeMap::new();
        let tokens = BTreeMap::new();
        Self {
            enabled: false,
            revision: 1,
            users,
            roles,
            tokens,
        }
    }
}

/// Returns the keys attached to a lease.
pub type Attached<'a> = &'a dyn Fn(i64) -> Vec<Bytes>;

impl Users {
    /// Returns the user with the current auth revision, as a member adds it to a proposal.
    pub fn by(&self, user: Option<&str>) -> EntryAuthor {
        user.map_or_else(EntryAuthor::default, |user| EntryAuthor {
            user: user.to_owned(),
            revision: self.revision,
        })
    }

    /// Executes a change of users.
    ///
    /// # Errors
    ///
    /// The text of the refusal. Then nothing has changed.
    pub fn change(&mut self, by: &EntryAuthor, call: &AuthCall) -> Verdict {
        self.require_root(by)?;
        let mut changed = self.clone();
        if changed.apply_change(call)? {
            changed.revision += 1;
        }
        *self = changed;
        Ok(())
    }

    /// Applies a change. Returns whether it raises the auth revision.
    fn apply_change(&mut self, call: &AuthCall) -> Result<bool, &'static str> {
        match call {
            AuthCall::Enable => {
                self.enable()?;
                return Ok(false);
            }
            AuthCall::Disable => {
                if !self.enabled {
                    return Ok(false);
                }
                self.enabled = false;
                self.tokens.clear();
            }
            AuthCall::UserAdd(request) => {
                if self.users.contains_key(&request.name) {
                    return Err(USER_EXISTS);
                }
                let user = User {
                    password: request.password.clone(),
                    roles: BTreeSet::new(),
                };
                self.users.insert(request.name.clone(), user);
            }
            AuthCall::UserDelete(request) => {
                if self.enabled && request.name == ROOT {
                    return Err(INVALID_MANAGEMENT);
                }
                self.users.remove(&request.name).ok_or(USER_NOT_FOUND)?;
                self.tokens.retain(|_, token| token.user != request.name);
            }
            AuthCall::UserChangePassword(request) => {
                self.user(&request.name)?
                    .password
                    .clone_from(&request.password);
                self.tokens.retain(|_, token| token.user != request.name);
            }
            AuthCall::UserGrantRole(request) => {
                return self.grant_role(&request.user, &request.role);
            }
            AuthCall::UserRevokeRole(request) => {
                if self.enabled && request.name == ROOT && request.role == ROOT {
                    return Err(INVALID_MANAGEMENT);
                }
                if !self.user(&request.name)?.roles.remove(&request.role) {
                    return Err(ROLE_NOT_GRANTED);
                }
            }
            AuthCall::RoleAdd(request) => {
                if self.roles.contains_key(&request.name) {
                    return Err(ROLE_EXISTS);
                }
                self.roles.insert(request.name.clone(), Vec::new());
            }
            AuthCall::RoleDelete(request) => {
                if self.enabled && request.role == ROOT {
                    return Err(INVALID_MANAGEMENT);
                }
                self.roles.remove(&request.role).ok_or(ROLE_NOT_FOUND)?;
                self.users
                    .values_mut()
                    .for_each(|user| _ = user.roles.remove(&request.role));
            }
            AuthCall::RoleGrantPermission(request) => {
                self.grant_permission(&request.name, request.perm.clone().unwrap_or_default())?;
            }
            AuthCall::RoleRevokePermission(request) => {
                let role = self.roles.get_mut(&request.role).ok_or(ROLE_NOT_FOUND)?;
                let range = (request.key.clone(), request.range_end.clone());
                role.extract_if(.., |(held, _)| *held == range)
                    .last()
                    .ok_or(PERMISSION_NOT_GRANTED)?;
            }
            AuthCall::Status
            | AuthCall::Authenticate(_)
            | AuthCall::UserGet(_)
            | AuthCall::UserList
            | AuthCall::RoleGet(_)
            | AuthCall::RoleList => return Ok(false),
        }
        Ok(true)
    }

    fn enable(&mut self) -> Verdict {
        if !self.enabled
            && !self
                .users
                .get(ROOT)
                .ok_or(NO_ROOT_USER)?
                .roles
                .contains(ROOT)
        {
            return Err(NO_ROOT_ROLE);
        }
        self.enabled = true;
        Ok(())
    }

    /// Returns whether the user did not have the role before.
    fn grant_role(&mut self, user: &str, role: &str) -> Result<bool, &'static str> {
        let exists = role == ROOT || self.roles.contains_key(role);
        let user = self.user(user)?;
        if !exists {
            return Err(ROLE_NOT_FOUND);
        }
        Ok(user.roles.insert(role.to_owned()))
    }

    fn grant_permission(&mut self, role: &str, permission: Permission) -> Verdict {
        let Permission {
            perm_type,
            key,
            range_end,
        } = permission;
        let is_range = range_end.is_empty() || range_end == b"\0"[..] || key < range_end;
        if key.is_empty() || !is_range {
            return Err(INVALID_MANAGEMENT);
        }
        let role = self.roles.get_mut(role).ok_or(ROLE_NOT_FOUND)?;
        // A role has one permission for each range: the one that was granted last.
        let range = (key, range_end);
        role.retain(|(held, _)| *held != range);
        role.push((range, perm_type));
        Ok(())
    }

    fn user(&mut self, name: &str) -> Result<&mut User, &'static str> {
        self.users.get_mut(name).ok_or(USER_NOT_FOUND)
    }

    /// Issues a token, if the auth revision is still that of the password check. Removes the tokens
    /// in `over`, except those renewed in the meantime, and returns the removed ones.
    ///
    /// # Errors
    ///
    /// The text of the refusal.
    pub fn login(
        &mut self,
        index: u64,
        user: &str,
        revision: u64,
        over: &[(u64, u64)],
    ) -> Result<BTreeMap<u64, Token>, &'static str> {
        if !self.enabled {
            return Err(NOT_ENABLED);
        }
        if revision != self.revision {
            return Err(OLD_REVISION);
        }
        let forgotten = self.forget(over);
        self.tokens.insert(
            index,
            Token {
                user: user.to_owned(),
                renewed: index,
            },
        );
        Ok(forgotten)
    }

    /// Removes the tokens in `over`, except those renewed in the meantime, and returns them.
    pub fn forget(&mut self, over: &[(u64, u64)]) -> BTreeMap<u64, Token> {
        self.tokens
            .extract_if(.., |index, token| over.contains(&(*index, token.renewed)))
            .collect()
    }

    /// Renews the tokens that still exist.
    pub fn renew(&mut self, index: u64, tokens: &[u64]) {
        for token in tokens {
            if let Some(token) = self.tokens.get_mut(token) {
                token.renewed = index;
            }
        }
    }

    /// Checks a password.
    ///
    /// # Errors
    ///
    /// The text of the refusal.
    pub fn password(&self, name: &str, password: &str) -> Verdict {
        if !self.enabled {
            return Err(NOT_ENABLED);
        }
        if self
            .users
            .get(name)
            .is_some_and(|user| user.password == password)
        {
            Ok(())
        } else {
            Err(LOGIN_FAILED)
        }
    }

    /// Checks whether a user has permission for a request.
    ///
    /// # Errors
    ///
    /// The text of the refusal.
    pub fn may(&self, by: &EntryAuthor, call: &Call, attached: Attached<'_>) -> Verdict {
        match call {
            Call::Range(request) => {
                self.check_access(by, Type::Read, &request.key, &request.range_end)
            }
            Call::Put(request) => self.put(by, request, attached),
            Call::DeleteRange(request) => self.delete(by, request),
            Call::Txn(request) => self.txn(by, request, attached),
            Call::Compact(_) => self.require_root(by),
            Call::LeaseGrant(_) => self.require_user(by),
            Call::LeaseRevoke(request) => self.lease(by, Type::Write, request.id, attached),
            Call::LeaseKeepAlive(request) => self.lease(by, Type::Write, request.id, attached),
            Call::LeaseTimeToLive(request) if request.keys => {
                self.lease(by, Type::Read, request.id, attached)
            }
            Call::LeaseTimeToLive(_) => self.require_user(by),
            Call::Auth(AuthCall::Status | AuthCall::Authenticate(_)) => Ok(()),
            Call::Auth(AuthCall::UserGet(request))
                if !by.user.is_empty() && by.user == request.name =>
            {
                Ok(())
            }
            Call::Auth(AuthCall::RoleGet(request)) if self.has_role(by, &request.role) => Ok(()),
            Call::Auth(_) => self.require_root(by),
        }
    }

    /// Executes a read of users or roles.
    ///
    /// # Errors
    ///
    /// The text of the refusal.
    pub fn read(&self, by: &EntryAuthor, call: &AuthCall) -> Result<AuthResult, &'static str> {
        self.may(by, &Call::Auth(call.clone()), &|_| Vec::new())?;
        Ok(match call {
            AuthCall::Status => AuthResult::Status {
                enabled: self.enabled,
                revision: self.revision,
            },
            AuthCall::UserList => AuthResult::Names(self.users.keys().cloned().collect()),
            AuthCall::RoleList => AuthResult::Names(self.roles.keys().cloned().collect()),
            AuthCall::UserGet(request) => AuthResult::Names(
                self.users
                    .get(&request.name)
                    .ok_or(USER_NOT_FOUND)?
                    .roles
                    .iter()
                    .cloned()
                    .collect(),
            ),
            AuthCall::RoleGet(request) => {
                let role = self.roles.get(&request.role).ok_or(ROLE_NOT_FOUND)?;
                let permission = |((key, range_end), kind): &Grant| Permission {
                    perm_type: *kind,
                    key: key.clone(),
                    range_end: range_end.clone(),
                };
                AuthResult::Permissions(role.iter().map(permission).collect())
            }
            _ => AuthResult::Done,
        })
    }

    fn has_role(&self, by: &EntryAuthor, role: &str) -> bool {
        self.users
            .get(&by.user)
            .is_some_and(|user| user.roles.contains(role))
    }

    fn require_user(&self, by: &EntryAuthor) -> Verdict {
        if self.enabled && by.user.is_empty() {
            Err(USER_EMPTY)
        } else {
            Ok(())
        }
    }

    fn require_root(&self, by: &EntryAuthor) -> Verdict {
        self.require_user(by)?;
        if !self.enabled || self.has_role(by, ROOT) {
            return Ok(());
        }
        Err(if self.users.contains_key(&by.user) {
            PERMISSION_DENIED
        } else {
            USER_NOT_FOUND
        })
    }

    fn check_access(
        &self,
        by: &EntryAuthor,
        kind: Type,
        key: &Bytes,
        range_end: &Bytes,
    ) -> Verdict {
        if !self.enabled {
            return Ok(());
        }
        self.require_user(by)?;
        if by.revision < self.revision {
            return Err(OLD_REVISION);
        }
        let user = self.users.get(&by.user).ok_or(PERMISSION_DENIED)?;
        if user.roles.contains(ROOT) || self.covers(user, kind, key, range_end) {
            Ok(())
        } else {
            Err(PERMISSION_DENIED)
        }
    }

    /// Whether the user's grants cover the whole range.
    fn covers(&self, user: &User, kind: Type, key: &Bytes, range_end: &Bytes) -> bool {
        let end = Self::end(key, range_end);
        let mut at = key.clone();
        loop {
            let held = user
                .roles
                .iter()
                .filter_map(|role| self.roles.get(role))
                .flatten();
            let fits =
                held.filter(|(_, granted)| [kind as i32, Type::Readwrite as i32].contains(granted));
            let here = fits.filter(|((from, to), _)| {
                *from <= at && Self::end(from, to).is_none_or(|to| at < to)
            });
            let ends: Vec<Option<Bytes>> =
                here.map(|((from, to), _)| Self::end(from, to)).collect();
            // A grant without an end covers the rest of the range.
            if ends.iter().any(Option::is_none) {
                return true;
            }
            let Some(furthest) = ends.into_iter().flatten().max() else {
                return false;
            };
            at = furthest;
            if end.as_ref().is_some_and(|end| *end <= at) {
                return true;
            }
        }
    }

    /// Returns the first key after a range. `None` if the range has no end.
    fn end(key: &Bytes, range_end: &Bytes) -> Option<Bytes> {
        match range_end.as_ref() {
            [] => Some([key, &b"\0"[..]].concat().into()),
            [0] => None,
            _ => Some(range_end.clone()),
        }
    }

    fn put(&self, by: &EntryAuthor, request: &PutRequest, attached: Attached<'_>) -> Verdict {
        self.check_access(by, Type::Write, &request.key, &Bytes::new())?;
        attached(request.lease)
            .iter()
            .try_for_each(|key| self.check_access(by, Type::Write, key, &Bytes::new()))?;
        if request.prev_kv {
            self.check_access(by, Type::Read, &request.key, &Bytes::new())
        } else {
            Ok(())
        }
    }

    fn delete(&self, by: &EntryAuthor, request: &DeleteRangeRequest) -> Verdict {
        self.check_access(by, Type::Write, &request.key, &request.range_end)?;
        if request.prev_kv {
            self.check_access(by, Type::Read, &request.key, &request.range_end)
        } else {
            Ok(())
        }
    }

    fn txn(&self, by: &EntryAuthor, request: &TxnRequest, attached: Attached<'_>) -> Verdict {
        for compare in &request.compare {
            self.check_access(by, Type::Read, &compare.key, &compare.range_end)?;
        }
        for op in request
            .success
            .iter()
            .chain(&request.failure)
            .filter_map(|op| op.request.as_ref())
        {
            match op {
                Request::RequestRange(range) => {
                    self.check_access(by, Type::Read, &range.key, &range.range_end)?;
                }
                Request::RequestPut(put) => self.put(by, put, attached)?,
                Request::RequestDeleteRange(delete) => self.delete(by, delete)?,
                Request::RequestTxn(nested) => self.txn(by, nested, attached)?,
            }
        }
        Ok(())
    }

    /// Root is allowed even with an old auth revision.
    fn lease(&self, by: &EntryAuthor, kind: Type, lease: i64, attached: Attached<'_>) -> Verdict {
        self.require_user(by)?;
        if self.require_root(by).is_ok() {
            return Ok(());
        }
        attached(lease)
            .iter()
            .try_for_each(|key| self.check_access(by, kind, key, &Bytes::new()))
    }
}

#[cfg(test)]
mod tests;
