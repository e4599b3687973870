//! Administrators: create users and roles, enable authentication, and keep changing permissions.

use std::{
    cell::RefCell,
    collections::{BTreeSet, VecDeque},
    rc::Rc,
};

use bytes::Bytes;
use quorate_proto::{
    authpb::{Permission, permission::Type},
    etcdserverpb::{
        AuthRoleAddRequest, AuthRoleDeleteRequest, AuthRoleGetRequest,
        AuthRoleGrantPermissionRequest, AuthRoleRevokePermissionRequest, AuthUserAddRequest,
        AuthUserChangePasswordRequest, AuthUserDeleteRequest, AuthUserGetRequest,
        AuthUserGrantRoleRequest, AuthUserRevokeRoleRequest,
    },
};
use quorate_verify::{history::Outcome, model::users::refusal, users::AuthCall};

use super::{
    random::Random,
    session::{KnownCredentials, ROOT, role, user},
};

/// Limit of remembered permissions, for revoking them later.
const GRANTED_MAX: usize = 16;

/// An administrator of users and roles.
pub(crate) struct Administrator {
    random: Random,
    credentials: Rc<RefCell<KnownCredentials>>,
    /// Number of user names, and of role names.
    name_count: usize,
    keys: usize,
    /// Requests to send first, in this order.
    jobs: VecDeque<AuthCall>,
    granted: Vec<(String, Bytes, Bytes)>,
    /// Passwords from requests with unknown outcome: they may be in effect.
    uncertain: BTreeSet<String>,
    /// Distinguishes its passwords from those of other administrators.
    number: usize,
    sequence: u64,
}

impl Administrator {
    /// Creates an administrator. Number 0 also creates the users and enables authentication.
    pub(crate) fn new(
        random: Random,
        credentials: Rc<RefCell<KnownCredentials>>,
        name_count: usize,
        keys: usize,
        number: usize,
    ) -> Self {
        let jobs = VecDeque::new();
        let granted = Vec::new();
        let uncertain = BTreeSet::new();
        let mut administrator = Self {
            random,
            credentials,
            name_count,
            keys,
            jobs,
            granted,
            uncertain,
            number,
            sequence: 0,
        };
        if number == 0 {
            administrator.set_up();
        }
        administrator
    }

    /// Returns whether requests for the setup are left.
    pub(crate) fn is_busy(&self) -> bool {
        !self.jobs.is_empty()
    }

    fn set_up(&mut self) {
        self.make_root();
        for number in 0..self.name_count {
            self.jobs
                .push_back(AuthCall::RoleAdd(AuthRoleAddRequest { name: role(number) }));
            let add = self.user_add(user(number));
            self.jobs.push_back(add);
            let user = user(number);
            let role = role(number);
            self.jobs
                .push_back(AuthCall::UserGrantRole(AuthUserGrantRoleRequest {
                    user,
                    role,
                }));
        }
        // Role 0 has all permissions, the others have random ones.
        let everything = self.grant_of(role(0), Type::Readwrite, "k/".into(), "k0".into());
        self.jobs.push_back(everything);
        for number in 1..self.name_count {
            let grant = self.grant(role(number));
            self.jobs.push_back(grant);
        }
        self.jobs.push_back(AuthCall::Enable);
    }

    fn make_root(&mut self) {
        let add = self.user_add(ROOT.into());
        self.jobs.push_back(add);
        let grant = AuthUserGrantRoleRequest {
            user: ROOT.into(),
            role: ROOT.into(),
        };
        self.jobs.push_back(AuthCall::UserGrantRole(grant));
    }

    /// Returns the next request.
    pub(crate) fn next(&mut self) -> AuthCall {
        let call = match self.jobs.front() {
            Some(job) => job.clone(),
            None => self.change(),
        };
        match &call {
            AuthCall::UserAdd(AuthUserAddRequest { name, password, .. })
            | AuthCall::UserChangePassword(AuthUserChangePasswordRequest {
                name, password, ..
            }) => {
                self.credentials.borrow_mut().add_candidate(name, password);
            }
            _ => {}
        }
        call
    }

    /// Updates what the administrator knows, from the outcome of a request.
    pub(crate) fn observe(&mut self, call: &AuthCall, outcome: &Outcome) {
        let decided = matches!(outcome, Outcome::Answered(_) | Outcome::Refused(_));
        let unauthorized = matches!(outcome, Outcome::Refused(text)
            if [refusal::INVALID_TOKEN, refusal::USER_EMPTY].contains(&text.as_str()));
        if decided && !unauthorized && self.jobs.front() == Some(call) {
            self.jobs.pop_front();
        }
        match call {
            AuthCall::UserAdd(AuthUserAddRequest { name, password, .. })
            | AuthCall::UserChangePassword(AuthUserChangePasswordRequest {
                name, password, ..
            }) => match outcome {
                Outcome::Answered(_) => self
                    .credentials
                    .borrow_mut()
                    .resolve_candidate(name, password, true),
                Outcome::Refused(_) if !self.uncertain.contains(password) => {
                    self.credentials
                        .borrow_mut()
                        .resolve_candidate(name, password, false);
                }
                Outcome::Unknown(_) => _ = self.uncertain.insert(password.clone()),
                Outcome::Refused(_) | Outcome::Failed(_) => {}
            },
            AuthCall::Enable => {
                let no_root = matches!(outcome, Outcome::Refused(text)
                    if [refusal::NO_ROOT_USER, refusal::NO_ROOT_ROLE].contains(&text.as_str()));
                if no_root {
                    self.make_root();
                    self.jobs.push_back(AuthCall::Enable);
                }
            }
            // While authentication is off, change a few things without permission checks, then
            // enable it again.
            AuthCall::Disable if !matches!(outcome, Outcome::Refused(_)) && !self.is_busy() => {
                for _ in 0..self.random.below(3) {
                    let job = self.change();
                    // Exclude changes to root: without root, authentication could not be enabled
                    // again.
                    if !matches!(job, AuthCall::Disable) && !format!("{job:?}").contains(ROOT) {
                        self.jobs.push_back(job);
                    }
                }
                self.jobs.push_back(AuthCall::Enable);
            }
            _ => {}
        }
    }

    fn change(&mut self) -> AuthCall {
        let some_user = user(self.random.below(self.name_count));
        let some_role = role(self.random.below(self.name_count));
        let weights = [
            (26, 0),
            (14, 1),
            (16, 2),
            (8, 3),
            (5, 4),
            (8, 5),
            (4, 6),
            (6, 7),
            (3, 8),
            (2, 9),
            (2, 10),
            (3, 11),
            (3, 12),
            (3, 13),
            (2, 14),
            (2, 15),
            (2, 16),
        ];
        match self.random.weighted(&weights) {
            0 => self.grant(some_role),
            1 => self.revoke(),
            2 => AuthCall::UserGrantRole(AuthUserGrantRoleRequest {
                user: some_user,
                role: some_role,
            }),
            3 => AuthCall::UserRevokeRole(AuthUserRevokeRoleRequest {
                name: some_user,
                role: some_role,
            }),
            4 => {
                let name = if self.random.percent(20) {
                    ROOT.into()
                } else {
                    some_user
                };
                let password = self.password();
                let change = AuthUserChangePasswordRequest {
                    name,
                    password,
                    ..AuthUserChangePasswordRequest::default()
                };
                AuthCall::UserChangePassword(change)
            }
            5 => self.user_add(some_user),
            6 => AuthCall::UserDelete(AuthUserDeleteRequest { name: some_user }),
            7 => AuthCall::RoleAdd(AuthRoleAddRequest { name: some_role }),
            8 => AuthCall::RoleDelete(AuthRoleDeleteRequest { role: some_role }),
            9 => AuthCall::Disable,
            10 => AuthCall::Enable,
            11 => AuthCall::Status,
            12 => AuthCall::UserGet(AuthUserGetRequest { name: some_user }),
            13 => AuthCall::RoleGet(AuthRoleGetRequest { role: some_role }),
            14 => AuthCall::UserList,
            15 => AuthCall::RoleList,
            // Refused while authentication is on.
            _ => match self.random.below(2) {
                0 => AuthCall::UserDelete(AuthUserDeleteRequest { name: ROOT.into() }),
                _ => AuthCall::UserRevokeRole(AuthUserRevokeRoleRequest {
                    name: ROOT.into(),
                    role: ROOT.into(),
                }),
            },
        }
    }

    fn password(&mut self) -> String {
        self.sequence += 1;
        format!("password {}.{}", self.number, self.sequence)
    }

    fn user_add(&mut self, name: String) -> AuthCall {
        let password = self.password();
        AuthCall::UserAdd(AuthUserAddRequest {
            name,
            password,
            ..AuthUserAddRequest::default()
        })
    }

    fn key(&mut self) -> Bytes {
        format!("k/{:02}", self.random.below(self.keys)).into()
    }

    /// Grants a permission on a single key, a range (perhaps an empty one), all keys of clients,
    /// all keys from one on, or all keys.
    fn grant(&mut self, role: String) -> AuthCall {
        let kind = self
            .random
            .pick(&[Type::Read, Type::Write, Type::Readwrite, Type::Readwrite]);
        let (key, range_end) = match self.random.below(10) {
            0..=2 => (self.key(), Bytes::new()),
            3..=5 => (self.key(), self.key()),
            6..=7 => ("k/".into(), "k0".into()),
            8 => (self.key(), Bytes::from_static(b"\0")),
            _ => (Bytes::from_static(b"\0"), Bytes::from_static(b"\0")),
        };
        self.grant_of(role, kind, key, range_end)
    }

    fn grant_of(&mut self, role: String, kind: Type, key: Bytes, range_end: Bytes) -> AuthCall {
        if self.granted.len() >= GRANTED_MAX {
            self.granted.remove(0);
        }
        self.granted
            .push((role.clone(), key.clone(), range_end.clone()));
        let perm = Some(Permission {
            perm_type: kind.into(),
            key,
            range_end,
        });
        AuthCall::RoleGrantPermission(AuthRoleGrantPermissionRequest { name: role, perm })
    }

    fn revoke(&mut self) -> AuthCall {
        let (role, key, range_end) = match self.granted.len() {
            0 => (role(0), self.key(), Bytes::new()),
            count => self.granted.remove(self.random.below(count)),
        };
        AuthCall::RoleRevokePermission(AuthRoleRevokePermissionRequest {
            role,
            key,
            range_end,
        })
    }
}
