//! A client's identity: logs in on any member, uses its token on all members, and sometimes uses
//! another or an expired token.

use std::{
    cell::RefCell,
    collections::{BTreeMap, VecDeque},
    rc::Rc,
};

use quorate_proto::etcdserverpb::{
    AuthRoleGetRequest, AuthUserAddRequest, AuthUserGetRequest, AuthenticateRequest,
};
use quorate_verify::{
    history::{Answer, Call, Outcome},
    model::users::refusal,
    users::{AuthAnswer, AuthCall, AuthResult},
};

use super::random::Random;

/// The user with all permissions.
pub(crate) const ROOT: &str = "root";
/// Limit of tokens that clients share.
const TOKENS_MAX: usize = 12;
/// Limit of remembered passwords for a user, one of which may be valid.
const PASSWORDS_MAX: usize = 3;
/// Requests between a failed login and the next one. Logins are rate-limited by user name.
const LOGIN_PAUSE: u32 = 6;

/// Passwords and tokens that all clients share.
#[derive(Default)]
pub(crate) struct KnownCredentials {
    /// Newest last.
    passwords: BTreeMap<String, Vec<String>>,
    tokens: VecDeque<String>,
}

impl KnownCredentials {
    /// Adds a password that a request is about to set.
    pub(crate) fn add_candidate(&mut self, user: &str, password: &str) {
        let own = self.passwords.entry(user.to_owned()).or_default();
        own.push(password.to_owned());
        if own.len() > PASSWORDS_MAX {
            own.remove(0);
        }
    }

    /// Records whether the password was set. If so, the user's other passwords are forgotten.
    pub(crate) fn resolve_candidate(&mut self, user: &str, password: &str, accepted: bool) {
        let own = self.passwords.entry(user.to_owned()).or_default();
        own.retain(|known| (known == password) == accepted);
    }

    fn add_token(&mut self, token: &str) {
        self.tokens.push_back(token.to_owned());
        if self.tokens.len() > TOKENS_MAX {
            self.tokens.pop_front();
        }
    }
}

/// The user that a client acts as, and its token.
pub(crate) struct Session {
    random: Random,
    credentials: Rc<RefCell<KnownCredentials>>,
    /// Number of user names.
    user_count: usize,
    user: String,
    /// Always acts as root.
    is_root: bool,
    token: Option<String>,
    login_pause: u32,
}

impl Session {
    /// A session that changes its user from time to time.
    pub(crate) fn changing_user(
        random: Random,
        credentials: Rc<RefCell<KnownCredentials>>,
        user_count: usize,
    ) -> Self {
        let mut session = Self {
            random,
            credentials,
            user_count,
            user: String::new(),
            is_root: false,
            token: None,
            login_pause: 0,
        };
        session.choose_user();
        session
    }

    /// A session of an administrator.
    pub(crate) fn root_user(
        random: Random,
        credentials: Rc<RefCell<KnownCredentials>>,
        user_count: usize,
    ) -> Self {
        Self {
            random,
            credentials,
            user_count,
            user: ROOT.into(),
            is_root: true,
            token: None,
            login_pause: 0,
        }
    }

    fn choose_user(&mut self) {
        if !self.is_root {
            self.user = if self.random.percent(20) {
                ROOT.into()
            } else {
                user(self.random.below(self.user_count))
            };
            self.token = None;
        }
    }

    /// Returns the next request to the Auth service, if one is due.
    pub(crate) fn next(&mut self) -> Option<Call> {
        self.login_pause = self.login_pause.saturating_sub(1);
        if self.token.is_none() && self.login_pause == 0 {
            let known = self
                .credentials
                .borrow()
                .passwords
                .get(&self.user)
                .cloned()
                .unwrap_or_default();
            // Use a wrong password, or one that may be outdated.
            let guessed = known.is_empty() || self.random.percent(2);
            let password = if guessed {
                "guess".to_owned()
            } else {
                known[self.random.below(known.len())].clone()
            };
            // A user without known passwords probably does not exist yet.
            if known.is_empty() && self.random.percent(70) {
                self.login_pause = LOGIN_PAUSE;
                self.choose_user();
                return None;
            }
            return Some(Call::Auth(AuthCall::Authenticate(AuthenticateRequest {
                name: self.user.clone(),
                password,
            })));
        }
        if self.is_root || !self.random.percent(3) {
            return None;
        }
        Some(Call::Auth(match self.random.below(4) {
            0 => AuthCall::UserGet(AuthUserGetRequest {
                name: self.user.clone(),
            }),
            1 => AuthCall::UserGet(AuthUserGetRequest {
                name: user(self.random.below(self.user_count)),
            }),
            2 => AuthCall::RoleGet(AuthRoleGetRequest {
                role: role(self.random.below(self.user_count)),
            }),
            // Only administrators may do this.
            _ => {
                let name = user(self.random.below(self.user_count));
                let password = format!("own.{}", self.random.number());
                AuthCall::UserAdd(AuthUserAddRequest {
                    name,
                    password,
                    ..AuthUserAddRequest::default()
                })
            }
        }))
    }

    /// Returns the token for the next request: mostly its own, sometimes that of another client, or
    /// none.
    pub(crate) fn next_token(&mut self) -> Option<String> {
        let credentials = self.credentials.borrow();
        match self.random.below(100) {
            0..=3 if !self.is_root && !credentials.tokens.is_empty() => {
                Some(credentials.tokens[self.random.below(credentials.tokens.len())].clone())
            }
            4..=5 if !self.is_root => None,
            _ => self.token.clone(),
        }
    }

    /// Updates the session from the outcome of a request that was sent with `used_token`.
    pub(crate) fn observe(&mut self, call: &Call, used_token: Option<&String>, outcome: &Outcome) {
        match (call, outcome) {
            (Call::Auth(AuthCall::UserAdd(request)), Outcome::Answered(_)) => {
                self.credentials.borrow_mut().resolve_candidate(
                    &request.name,
                    &request.password,
                    true,
                );
            }
            (
                _,
                Outcome::Answered(Answer::Auth(AuthAnswer {
                    result: AuthResult::Token(token),
                    ..
                })),
            ) => {
                self.credentials.borrow_mut().add_token(token);
                self.token = Some(token.clone());
            }
            (Call::Auth(AuthCall::Authenticate(_)), Outcome::Refused(text)) => {
                self.login_pause = LOGIN_PAUSE;
                if text == refusal::LOGIN_FAILED {
                    self.choose_user();
                }
            }
            (Call::Auth(AuthCall::Authenticate(_)), Outcome::Failed(_) | Outcome::Unknown(_)) => {
                self.login_pause = 2;
            }
            (_, Outcome::Refused(text))
                if text == refusal::INVALID_TOKEN && used_token == self.token.as_ref() =>
            {
                self.token = None;
            }
            (_, Outcome::Refused(text))
                if text == refusal::PERMISSION_DENIED && self.random.percent(10) =>
            {
                self.choose_user();
            }
            _ => {}
        }
    }
}

/// Returns the name of a user.
pub(crate) fn user(number: usize) -> String {
    format!("u{number}")
}

/// Returns the name of a role.
pub(crate) fn role(number: usize) -> String {
    format!("r{number}")
}
