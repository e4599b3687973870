//! Commands that change users, roles and tokens, and their effects.
//!
//! Source of the rules and of their order: etcd 3.7, `server/auth/store.go`.

use base64::{Engine, prelude::BASE64_STANDARD};
use quorate_proto::{
    authpb::{Permission, Role, UserAddOptions},
    etcdserverpb::{
        AuthDisableRequest, AuthEnableRequest, AuthRoleAddRequest, AuthRoleDeleteRequest,
        AuthRoleGrantPermissionRequest, AuthRoleRevokePermissionRequest, AuthUserAddRequest,
        AuthUserChangePasswordRequest, AuthUserDeleteRequest, AuthUserGrantRoleRequest,
        AuthUserRevokeRoleRequest, InternalAuthenticateRequest,
    },
};
use quorate_storage::backend::Generation;

use super::{
    super::refusal::AuthRefusal, AuthStore, Author, GUEST, ROOT, Token, TokenDigest, TokenIssue,
    TokenRenewal, User, go_sort, token_digest,
};
use crate::{key_range::KeyRange, membership::EtcdMode};

/// A change of users, roles or tokens. It contains password hashes, never passwords.
#[derive(Clone, Debug, PartialEq)]
pub enum AuthCommand {
    Enable(AuthEnableRequest),
    Disable(AuthDisableRequest),
    UserAdd(AuthUserAddRequest),
    UserDelete(AuthUserDeleteRequest),
    UserChangePassword(AuthUserChangePasswordRequest),
    UserGrantRole(AuthUserGrantRoleRequest),
    UserRevokeRole(AuthUserRevokeRoleRequest),
    RoleAdd(AuthRoleAddRequest),
    RoleDelete(AuthRoleDeleteRequest),
    RoleGrantPermission(AuthRoleGrantPermissionRequest),
    RoleRevokePermission(AuthRoleRevokePermissionRequest),
    TokenIssue(TokenIssue),
    TokenRenew(TokenRenewal),
    /// A login in etcd mode. It has the letters of the token, or none for a signed token.
    Login(InternalAuthenticateRequest),
}

impl AuthCommand {
    /// Whether it changes no user and no role.
    pub fn is_about_tokens(&self) -> bool {
        matches!(
            self,
            Self::TokenIssue(_) | Self::TokenRenew(_) | Self::Login(_)
        )
    }
}

type Verdict = Result<(), AuthRefusal>;

impl AuthStore {
    /// Applies a change, whose log entry has this index. Only root may change users and roles
    /// ([`Self::check_root`]).
    ///
    /// # Errors
    /// The refusals of [`Self::check_root`], except for logins and tokens. Otherwise the
    /// [`AuthRefusal`] for the rule that the command breaks, such as [`AuthRefusal::UserExists`] or
    /// [`AuthRefusal::RoleNotFound`]. A refused command changes nothing.
    pub fn apply(
        &mut self,
        command: &AuthCommand,
        author: &Author,
        index: u64,
        etcd_mode: EtcdMode,
        out: &Generation,
    ) -> Verdict {
        match command {
            // Every user may log in, and members renew tokens themselves.
            AuthCommand::TokenIssue(issue) => return self.issue_token(issue, index, out),
            AuthCommand::Login(login) => return self.login(login, index, out),
            AuthCommand::TokenRenew(renewal) => {
                self.tokens.renew(renewal, index, out);
                return Ok(());
            }
            _ => self.check_root(author)?,
        }
        match command {
            AuthCommand::Enable(_) => self.enable(out),
            AuthCommand::Disable(_) => {
                self.disable(out);
                Ok(())
            }
            AuthCommand::UserAdd(request) => self.user_add(request, out),
            AuthCommand::UserDelete(request) => self.user_delete(&request.name, out),
            AuthCommand::UserChangePassword(request) => self.user_change_password(request, out),
            AuthCommand::UserGrantRole(request) => {
                self.user_grant_role(&request.user, &request.role, out)
            }
            AuthCommand::UserRevokeRole(request) => {
                self.user_revoke_role(&request.name, &request.role, out)
            }
            AuthCommand::RoleAdd(request) => self.role_add(&request.name, out),
            AuthCommand::RoleDelete(request) => self.role_delete(&request.role, out),
            AuthCommand::RoleGrantPermission(request) => self.role_grant(request, etcd_mode, out),
            AuthCommand::RoleRevokePermission(request) => self.role_revoke(request, out),
            AuthCommand::TokenIssue(_) | AuthCommand::TokenRenew(_) | AuthCommand::Login(_) => {
                unreachable!("answered above")
            }
        }
    }

    fn issue_token(&mut self, issue: &TokenIssue, index: u64, out: &Generation) -> Verdict {
        if !self.is_enabled() {
            return Err(AuthRefusal::NotEnabled);
        }
        // The password may have changed, or the user may have been deleted, since the password was
        // checked.
        if issue.revision != self.revision() {
            return Err(AuthRefusal::OldRevision);
        }
        let Ok(digest) = TokenDigest::try_from(issue.digest.as_ref()) else {
            return Err(AuthRefusal::AuthFailed);
        };
        self.tokens.issue(
            digest,
            Token {
                user: issue.user.clone(),
                index,
                renewed: index,
            },
            &issue.expired,
            out,
        );
        Ok(())
    }

    /// Issues a token as etcd does: its text ends with the index before that of the entry.
    fn login(
        &mut self,
        login: &InternalAuthenticateRequest,
        index: u64,
        out: &Generation,
    ) -> Verdict {
        if !self.is_enabled() {
            return Err(AuthRefusal::NotEnabled);
        }
        self.user(&login.name)
            .filter(|user| !user.has_no_password())
            .ok_or(AuthRefusal::AuthFailed)?;
        if !login.simple_token.is_empty() {
            let token = Token {
                user: login.name.clone(),
                index: index - 1,
                renewed: index,
            };
            self.tokens
                .issue(token_digest(&login.simple_token), token, &[], out);
        }
        Ok(())
    }

    fn enable(&mut self, out: &Generation) -> Verdict {
        if self.is_enabled() {
            return Ok(());
        }
        let root = self.user(ROOT).ok_or(AuthRefusal::RootUserNotExist)?;
        if !root.has_role(ROOT) {
            return Err(AuthRefusal::RootRoleNotExist);
        }
        self.set_enabled(true, out);
        Ok(())
    }

    fn disable(&mut self, out: &Generation) {
        if self.is_enabled() {
            self.set_enabled(false, out);
            self.tokens.delete_all(out);
            self.increment_revision(out);
        }
    }

    /// Removes the user of guests. Otherwise they would have access again when the v3 API turns
    /// authentication on.
    pub(super) fn remove_guest(&mut self, out: &Generation) {
        if self.user(GUEST).is_some() {
            self.remove_user(GUEST, out);
        }
    }

    fn user_add(&mut self, request: &AuthUserAddRequest, out: &Generation) -> Verdict {
        if request.name.is_empty() {
            return Err(AuthRefusal::UserEmpty);
        }
        if self.user(&request.name).is_some() {
            return Err(AuthRefusal::UserExists);
        }
        let options = request
            .options
            .unwrap_or(UserAddOptions { no_password: false });
        let password = if options.no_password {
            Vec::new()
        } else {
            hash_of(&request.hashed_password)?
        };
        self.set_user(
            User::new(&request.name, password, Vec::new(), Some(options)),
            out,
        );
        self.increment_revision(out);
        Ok(())
    }

    fn user_delete(&mut self, name: &str, out: &Generation) -> Verdict {
        if self.is_enabled() && name == ROOT {
            return Err(AuthRefusal::InvalidManagement);
        }
        if self.user(name).is_none() {
            return Err(AuthRefusal::UserNotFound);
        }
        self.remove_user(name, out);
        self.tokens.delete_of_user(name, out);
        self.increment_revision(out);
        Ok(())
    }

    /// Sets the password and deletes the user's tokens. A user with `no_password` gets no password.
    fn user_change_password(
        &mut self,
        request: &AuthUserChangePasswordRequest,
        out: &Generation,
    ) -> Verdict {
        let user = self.user(&request.name).ok_or(AuthRefusal::UserNotFound)?;
        let password = if user.has_no_password() {
            Vec::new()
        } else {
            hash_of(&request.hashed_password)?
        };
        let changed = User::new(
            &request.name,
            password,
            user.roles().to_vec(),
            user.options(),
        );
        self.set_user(changed, out);
        self.tokens.delete_of_user(&request.name, out);
        self.increment_revision(out);
        Ok(())
    }

    /// If the user already has the role, nothing changes, not even the revision.
    fn user_grant_role(&mut self, name: &str, role: &str, out: &Generation) -> Verdict {
        let user = self.user(name).ok_or(AuthRefusal::UserNotFound)?;
        if role != ROOT && self.role(role).is_none() {
            return Err(AuthRefusal::RoleNotFound);
        }
        if user.has_role(role) {
            return Ok(());
        }
        let mut roles = user.roles().to_vec();
        roles.push(role.to_owned());
        let changed = user.with_roles(roles);
        self.set_user(changed, out);
        self.increment_revision(out);
        Ok(())
    }

    fn user_revoke_role(&mut self, name: &str, role: &str, out: &Generation) -> Verdict {
        if self.is_enabled() && name == ROOT && role == ROOT {
            return Err(AuthRefusal::InvalidManagement);
        }
        let user = self.user(name).ok_or(AuthRefusal::UserNotFound)?;
        if !user.has_role(role) {
            return Err(AuthRefusal::RoleNotGranted);
        }
        let changed = user.without_role(role);
        self.set_user(changed, out);
        self.increment_revision(out);
        Ok(())
    }

    fn role_add(&mut self, name: &str, out: &Generation) -> Verdict {
        if name.is_empty() {
            return Err(AuthRefusal::RoleEmpty);
        }
        if self.role(name).is_some() {
            return Err(AuthRefusal::RoleExists);
        }
        self.set_role(
            Role {
                name: name.to_owned().into(),
                key_permission: Vec::new(),
            },
            out,
        );
        self.increment_revision(out);
        Ok(())
    }

    /// Deletes a role and revokes it from all users. Refuses `root` while authentication is on.
    fn role_delete(&mut self, name: &str, out: &Generation) -> Verdict {
        if self.is_enabled() && name == ROOT {
            return Err(AuthRefusal::InvalidManagement);
        }
        if self.role(name).is_none() {
            return Err(AuthRefusal::RoleNotFound);
        }
        self.remove_role(name, out);
        let holders: Vec<User> = self
            .users()
            .filter(|user| user.has_role(name))
            .map(|user| user.without_role(name))
            .collect();
        for user in holders {
            self.set_user(user, out);
        }
        self.increment_revision(out);
        Ok(())
    }

    fn role_grant(
        &mut self,
        request: &AuthRoleGrantPermissionRequest,
        etcd_mode: EtcdMode,
        out: &Generation,
    ) -> Verdict {
        let granted = request
            .perm
            .as_ref()
            .ok_or(AuthRefusal::PermissionNotGiven)?;
        if granted.key.is_empty() || KeyRange::new(&granted.key, &granted.range_end).is_empty() {
            return Err(AuthRefusal::InvalidManagement);
        }
        let mut role = self
            .role(&request.name)
            .cloned()
            .ok_or(AuthRefusal::RoleNotFound)?;
        if etcd_mode.grants_in_go_order {
            grant_as_etcd(&mut role.key_permission, granted);
        } else {
            grant(&mut role.key_permission, granted);
        }
        self.set_role(role, out);
        self.increment_revision(out);
        Ok(())
    }

    /// Removes the role's grants with exactly this key and range end. Overlapping grants remain.
    fn role_revoke(
        &mut self,
        request: &AuthRoleRevokePermissionRequest,
        out: &Generation,
    ) -> Verdict {
        let mut role = self
            .role(&request.role)
            .cloned()
            .ok_or(AuthRefusal::RoleNotFound)?;
        let before = role.key_permission.len();
        role.key_permission
            .retain(|held| held.key != request.key || held.range_end != request.range_end);
        if role.key_permission.len() == before {
            return Err(AuthRefusal::PermissionNotGranted);
        }
        self.set_role(role, out);
        self.increment_revision(out);
        Ok(())
    }
}

/// Adds a grant to a list that is sorted by start key. It replaces all grants of the same range, and
/// takes the place of the first one.
fn grant(grants: &mut Vec<Permission>, granted: &Permission) {
    let replaced = grants.iter().position(|held| is_same_range(held, granted));
    let at = replaced.unwrap_or_else(|| grants.partition_point(|held| held.key <= granted.key));
    grants.retain(|held| !is_same_range(held, granted));
    grants.insert(at, granted.clone());
}

/// Like [`grant`], but only the first grant with this start key can be replaced. Another one with
/// the same range stays in force until the range is revoked.
fn grant_as_etcd(grants: &mut Vec<Permission>, granted: &Permission) {
    let first = grants.partition_point(|held| held.key < granted.key);
    match grants.get_mut(first) {
        Some(held) if is_same_range(held, granted) => held.perm_type = granted.perm_type,
        _ => go_sort::push_and_sort(grants, granted.clone(), |a, b| a.key < b.key),
    }
}

/// Decodes a password hash of a request.
fn hash_of(text: &str) -> Result<Vec<u8>, AuthRefusal> {
    BASE64_STANDARD
        .decode(text)
        .map_err(|_| AuthRefusal::NoPasswordUser)
}

fn is_same_range(a: &Permission, b: &Permission) -> bool {
    a.key == b.key && a.range_end == b.range_end
}
