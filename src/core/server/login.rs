//! Authentication: checks tokens and passwords against the replicated users.

use std::time::Duration;

use bytes::Bytes;
use quorate_proto::etcdserverpb::InternalAuthenticateRequest;
use quorate_security::users::{
    Authenticator, ClientRefusals, Provider,
    failed_logins::LoginKey,
    jwt::{LoginStamp, SignError},
    passwords::{LoginPassword, PasswordError, StoredUser},
    source::Source,
};
use quorate_state::{
    apply::{Command, Reply},
    auth::{AuthCommand, Author, TokenIssue, token_digest},
    refusal::{AuthRefusal, Refusal},
};

use super::{handle::ServerHandle, unavailable::Unavailable};

/// Letters in a simple token. Source: etcd 3.7, `server/auth/simple_token.go`.
const TOKEN_LETTERS: usize = 16;
const LETTERS: &[u8; 52] = b"abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ";
/// How long a login waits for the threads that hash passwords. etcd has no limit.
const HASH_TIMEOUT: Duration = Duration::from_secs(60);
/// Largest number of attempts when users change during a login.
const ATTEMPTS_MAX: usize = 16;

/// The credentials of a request.
#[derive(Clone, Copy, Debug, Default)]
pub struct Credentials<'a> {
    /// Without the prefix `Bearer `.
    pub token: Option<&'a str>,
    /// The common name of the client certificate, which the listener has verified.
    pub certificate_name: Option<&'a str>,
}

/// A login attempt: name, password and where it comes from.
pub struct Login {
    pub name: String,
    pub password: String,
    pub source: Source,
    pub refusals: ClientRefusals,
}

/// The token that a login returns.
pub struct IssuedToken {
    pub token: String,
    /// The store's revision at which the token was issued.
    pub revision: i64,
}

/// Why authentication failed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum LoginError {
    #[error(transparent)]
    Refused(#[from] AuthRefusal),
    #[error(transparent)]
    Unavailable(#[from] Unavailable),
    /// The token was never issued, or has expired.
    #[error("invalid auth token")]
    InvalidToken,
    /// This member can verify signed tokens but has no key to sign them.
    #[error("token signing attempted with verify-only key")]
    VerifyOnly,
    /// bcrypt takes at most 72 bytes.
    #[error("bcrypt: password length exceeds 72 bytes")]
    PasswordTooLong,
    /// An internal error of this member.
    #[error("{0}")]
    Internal(String),
}

impl From<PasswordError> for LoginError {
    fn from(error: PasswordError) -> Self {
        match error {
            PasswordError::TooLong => Self::PasswordTooLong,
            PasswordError::Busy => Self::Unavailable(Unavailable::TooManyRequests),
            PasswordError::Failed(text) => Self::Internal(text),
        }
    }
}

impl From<SignError> for LoginError {
    fn from(error: SignError) -> Self {
        match error {
            SignError::VerifyOnly => Self::VerifyOnly,
            SignError::Internal(text) => Self::Internal(text),
        }
    }
}

/// Returns the user who makes a request. The author is empty without credentials. It is called
/// only while authentication is enabled.
///
/// # Errors
/// [`LoginError::InvalidToken`] for an invalid token.
pub async fn identify(
    server: &ServerHandle,
    credentials: Credentials<'_>,
) -> Result<Author, LoginError> {
    let auth = &server.auth;
    let Some(token) = credentials.token else {
        // An empty common name still gives an author, but it matches no user, so access to keys is
        // refused. Source: etcd 3.7, `server/auth/store.go`.
        return Ok(match credentials.certificate_name {
            Some(name) if auth.certificates_name_users => Author {
                user: name.to_owned(),
                revision: server.state.auth.revision(),
            },
            _ => Author::default(),
        });
    };
    match &auth.tokens {
        Provider::None => Err(LoginError::InvalidToken),
        Provider::Simple => author_of(server, token).await,
        Provider::Jwt(keys) => keys
            .verify(token, server.clock.now())
            .filter(|(author, stamp)| stamp.is_none_or(|it| has_same_password(server, author, it)))
            .map(|(author, _)| author)
            .ok_or(LoginError::InvalidToken),
    }
}

/// Whether the user of a signed token still has the password of its login. A token that is newer than
/// this member's users cannot be outdated by them.
fn has_same_password(server: &ServerHandle, author: &Author, stamp: LoginStamp) -> bool {
    author.revision >= server.state.auth.revision()
        || login_stamp(server, &author.user) == Some(stamp)
}

fn login_stamp(server: &ServerHandle, name: &str) -> Option<LoginStamp> {
    let auth = server.state.auth.read();
    auth.user(name).map(|it| LoginStamp::of(it.password_hash()))
}

/// Returns the user of a simple token, and records the use, which extends its lifetime.
async fn author_of(server: &ServerHandle, token: &str) -> Result<Author, LoginError> {
    let (letters, index) = parse_simple_token(token).ok_or(LoginError::InvalidToken)?;
    // A token of etcd mode names the entry before its own. Older tokens need not take the lock of
    // the mode.
    let issued =
        if server.progress.index() <= index && server.state.etcd_mode().issues_tokens_as_etcd {
            index.saturating_add(1)
        } else {
            index
        };
    if server.progress.index() < issued {
        // Another member may have issued the token. Only an up-to-date member may call it invalid.
        Box::pin(server.linearizable()).await?;
    }
    let key = token_digest(letters);
    let auth = &server.auth;
    let store = server.state.auth.read();
    // Authentication may have been disabled during the wait, which removes all tokens.
    if !store.is_enabled() {
        return Ok(Author::default());
    }
    let found = store
        .tokens()
        .get(&key)
        .filter(|found| found.index == index)
        .ok_or(LoginError::InvalidToken)?;
    let is_valid = auth
        .token_expiry
        .use_token(key, found.renewed, server.clock.now());
    if !is_valid {
        return Err(LoginError::InvalidToken);
    }
    Ok(Author {
        user: found.user.clone(),
        revision: store.revision(),
    })
}

/// Issues a token for a correct password.
///
/// # Errors
/// See [`LoginError`]. An unknown user takes as long as a wrong password and gets the same
/// error.
pub async fn authenticate(server: &ServerHandle, login: Login) -> Result<IssuedToken, LoginError> {
    server.linearizable().await?;
    let (attempt, name) = Attempt::of(login);
    let (mut claimed, mut revision) = attempt.stored_password(server, &name)?;
    // The name is freed early, because clients may send long names and this call can wait long.
    drop(name);
    for _ in 0..ATTEMPTS_MAX {
        let name = attempt.check(server, claimed).await?;
        match token_for(server, &name, revision).await {
            // The users have changed since the password was read, so it is checked again.
            Err(LoginError::Refused(AuthRefusal::OldRevision)) => {
                (claimed, revision) = attempt.stored_password(server, &name)?;
            }
            token => return token,
        }
    }
    Err(AuthRefusal::OldRevision.into())
}

/// Checks a password for a single request, against the users that this member has applied. Issues
/// no token.
///
/// # Errors
/// Those of [`authenticate`].
pub async fn verify_password(server: &ServerHandle, login: Login) -> Result<Author, LoginError> {
    let (attempt, name) = Attempt::of(login);
    let (claimed, revision) = attempt.stored_password(server, &name)?;
    let user = attempt.check(server, claimed).await?;
    Ok(Author { user, revision })
}

/// A login whose password is being checked. It counts each refusal.
struct Attempt {
    key: LoginKey,
    password: LoginPassword,
    refusals: ClientRefusals,
}

impl Attempt {
    /// Returns the attempt and the name that it claims.
    fn of(login: Login) -> (Self, String) {
        let attempt = Self {
            key: LoginKey::new(&login.name, login.source),
            password: LoginPassword::new(login.password),
            refusals: login.refusals,
        };
        (attempt, login.name)
    }

    /// Returns the user's password hash, `None` for an unknown user, and the auth revision at which
    /// it was read.
    fn stored_password(
        &self,
        server: &ServerHandle,
        name: &str,
    ) -> Result<(Option<StoredUser>, u64), AuthRefusal> {
        let store = server.state.auth.read();
        if !store.is_enabled() {
            return Err(AuthRefusal::NotEnabled);
        }
        match store.user(name) {
            Some(user) if user.has_no_password() => {
                self.refusals.count(name, "the user has no password");
                Err(AuthRefusal::NoPasswordUser)
            }
            user => {
                let claimed = user.map(|user| StoredUser {
                    name: name.to_owned(),
                    hash: user.password_hash().to_vec(),
                });
                Ok((claimed, store.revision()))
            }
        }
    }

    /// Returns the name of the user if the password is right.
    async fn check(
        &self,
        server: &ServerHandle,
        claimed: Option<StoredUser>,
    ) -> Result<String, LoginError> {
        let name = claimed.as_ref().map(|user| user.name.clone());
        let passwords = &server.auth.passwords;
        let checking = passwords.is_right(&server.clock, &self.key, &self.password, claimed);
        let failed = LoginError::from(AuthRefusal::AuthFailed);
        let (reason, error) = match (with_hash_timeout(server, checking).await, &name) {
            (Ok(true), Some(name)) => return Ok(name.clone()),
            (Ok(_), Some(_)) => ("wrong password", failed),
            (Ok(_), None) => ("unknown user", failed),
            (Err(busy @ LoginError::Unavailable(_)), _) => ("too many logins", busy),
            (Err(error), _) => return Err(error),
        };
        self.refusals.count(&name.unwrap_or_default(), reason);
        Err(error)
    }
}

/// Issues a token for a user whose password was checked at the auth revision `revision`. Refused
/// with [`AuthRefusal::OldRevision`] if the users have changed since.
async fn token_for(
    server: &ServerHandle,
    name: &str,
    revision: u64,
) -> Result<IssuedToken, LoginError> {
    match &server.auth.tokens {
        Provider::None => Err(AuthRefusal::AuthFailed.into()),
        Provider::Jwt(keys) => {
            let stamp = login_stamp(server, name);
            if server.state.auth.revision() != revision {
                return Err(AuthRefusal::OldRevision.into());
            }
            let token = keys.issue(
                name,
                revision,
                stamp,
                server.clock.unix_millis(),
                server.clock.now(),
            )?;
            Ok(IssuedToken {
                token,
                revision: server.state.store.current_revision(),
            })
        }
        Provider::Simple => issue_simple_token(server, name, revision).await,
    }
}

/// Replicates a new random token. In etcd mode the entry has the token itself, otherwise only its
/// digest.
async fn issue_simple_token(
    server: &ServerHandle,
    name: &str,
    revision: u64,
) -> Result<IssuedToken, LoginError> {
    let letters = random_letters(&server.auth);
    let login = if server.state.etcd_mode().issues_tokens_as_etcd {
        AuthCommand::Login(InternalAuthenticateRequest {
            name: name.to_owned(),
            simple_token: letters.clone(),
            ..Default::default()
        })
    } else {
        let digest = Bytes::copy_from_slice(&token_digest(&letters));
        let expired_index = server.auth.token_expiry.expired_index(server.clock.now());
        let expired = server
            .state
            .auth
            .read()
            .tokens()
            .renewed_until(expired_index);
        AuthCommand::TokenIssue(TokenIssue {
            user: name.to_owned(),
            digest,
            revision,
            expired,
        })
    };
    let checks_revision = matches!(login, AuthCommand::TokenIssue(_));
    match server.propose(Command::Auth(login)).await? {
        // The password may have changed since it was checked. The client never learns this
        // token.
        Ok(_) if !checks_revision && server.state.auth.revision() != revision => {
            Err(AuthRefusal::OldRevision.into())
        }
        Ok(Reply::TokenIssued { revision, index }) => Ok(IssuedToken {
            token: format!("{letters}.{index}"),
            revision,
        }),
        Ok(reply) => Err(LoginError::Internal(format!("unexpected reply {reply:?}"))),
        Err(Refusal::Auth(refusal)) => Err(refusal.into()),
        Err(refusal) => Err(LoginError::Internal(refusal.to_string())),
    }
}

/// Returns the bcrypt hash of a new password. A separate thread computes it.
///
/// # Errors
/// When the password is too long, or too many passwords are being hashed.
pub async fn hash_password(server: &ServerHandle, password: &str) -> Result<Vec<u8>, LoginError> {
    with_hash_timeout(server, server.auth.passwords.hash(password)).await
}

/// Limits the wait for the password threads. Many users may log in at once.
async fn with_hash_timeout<T>(
    server: &ServerHandle,
    work: impl Future<Output = Result<T, PasswordError>>,
) -> Result<T, LoginError> {
    let done = server.clock.timeout(HASH_TIMEOUT, work).await;
    Ok(done.unwrap_or(Err(PasswordError::Busy))?)
}

/// Splits a simple token into its letters and index. Only the canonical form is accepted.
fn parse_simple_token(token: &str) -> Option<(&str, u64)> {
    let (letters, text) = token.split_once('.')?;
    let index: u64 = text.parse().ok()?;
    (index.to_string() == text).then_some((letters, index))
}

/// Draws the letters of a new token before the login is proposed.
fn random_letters(auth: &Authenticator) -> String {
    (0..TOKEN_LETTERS)
        .map(|_| char::from(LETTERS[(auth.random)() as usize % LETTERS.len()]))
        .collect()
}

#[cfg(test)]
mod tests {
    use std::{future::poll_fn, pin::pin, task::Poll};

    use quorate_proto::etcdserverpb::{
        AuthDisableRequest, AuthEnableRequest, AuthUserAddRequest, AuthUserGrantRoleRequest,
    };
    use quorate_storage::backend::Generation;

    use super::{
        super::{consensus::mailbox::Inbox, testing::isolated_server},
        *,
    };

    /// Regression: a member that was behind rejected the token, although authentication had been
    /// disabled meanwhile.
    #[tokio::test]
    async fn token_is_ignored_when_authentication_is_disabled_during_the_wait() {
        let server = isolated_server();
        let out = Generation::default();
        let state = server.state.clone();
        let change = |command: AuthCommand, user: &str| {
            let author = Author {
                user: user.into(),
                revision: state.auth.revision(),
            };
            state
                .auth
                .apply(
                    &command,
                    &author,
                    1,
                    quorate_state::membership::EtcdMode::default(),
                    &out,
                )
                .unwrap();
        };
        let name = "root".to_owned();
        let options = None;
        change(
            AuthCommand::UserAdd(AuthUserAddRequest {
                name,
                options,
                ..AuthUserAddRequest::default()
            }),
            "",
        );
        change(
            AuthCommand::UserGrantRole(AuthUserGrantRoleRequest {
                user: "root".into(),
                role: "root".into(),
            }),
            "",
        );
        change(AuthCommand::Enable(AuthEnableRequest {}), "");
        let mut identified = pin!(identify(
            &server,
            Credentials {
                token: Some("letters.5"),
                certificate_name: None
            }
        ));
        assert!(
            poll_fn(|cx| Poll::Ready(identified.as_mut().poll(cx).is_pending())).await,
            "its entry is not here yet"
        );
        change(AuthCommand::Disable(AuthDisableRequest {}), "root");
        let mut inbox = Inbox::default();
        server.node.mailbox.take(&mut inbox);
        inbox.reads.remove(0).reply.send(Ok(5)).unwrap();
        server.progress.advance(5, 1);
        assert_eq!(identified.await, Ok(Author::default()));
    }

    #[test]
    fn token_has_letters_and_an_index() {
        assert_eq!(parse_simple_token("abc.17"), Some(("abc", 17)));
        assert_eq!(parse_simple_token("abc.0"), Some(("abc", 0)));
        for wrong in [
            "", "abc", "no.such", "abc.", "abc.1.2", "abc.-1", "abc.+17", "abc.017", "abc.00",
        ] {
            assert_eq!(parse_simple_token(wrong), None, "{wrong}");
        }
        let auth = Authenticator::default();
        let letters = random_letters(&auth);
        assert!(
            letters.len() == TOKEN_LETTERS
                && letters.bytes().all(|letter| letter.is_ascii_alphabetic())
        );
        assert_ne!(letters, random_letters(&auth));
    }
}
