//! Checks the metadata of calls, identifies their users and checks permissions, for all services.
//!
//! A call keeps its credentials ([`RequestCredentials`]) until the point where etcd checks them, so
//! that errors come in the same order as in etcd. While authentication is off, nothing is checked
//! or copied.
//!
//! What the listener knows about the client is [`ConnectionInfo`] and the verified certificate. Most
//! calls get them from their body. Watches and the v2 API use the extensions of the request.

use std::{sync::Arc, time::Duration};

use futures_util::FutureExt;
use http::{Extensions, HeaderMap, HeaderValue};
use quorate_listener::{
    body::header, connection::info::ConnectionInfo, grpc::request_body::RequestBody,
    limits::connections::ConnectionUsage,
};
use quorate_net::tls::PeerCertificate;
use quorate_proto::metadata::{CAUSE, UNDO};
use quorate_runtime::background::spawn_task;
use quorate_security::users::Caller;
use quorate_server::{
    Account, Charge, Cost, Permit, ServerHandle, Subject, Unavailable, Writer,
    api_error::ApiError,
    login::{Credentials, Login, identify},
};
use quorate_state::{
    auth::{AuthStore, Author},
    refusal::AuthRefusal,
};
use tokio_util::sync::{CancellationToken, DropGuard};
use tonic::{Status, metadata::MetadataMap};

use super::stream_user::StreamUser;

/// Metadata that marks calls of the JSON gateway. Their certificate is the JSON gateway's, not the
/// user's. Source: etcd 3.7, `server/auth/store.go`.
const GATEWAY_METADATA: &str = "grpcgateway-accept";

/// Metadata that etcd's Go client and ours send with each call. Source: etcd 3.7,
/// `client/v3/ctx.go`.
const VERSION_METADATA: &str = "client-api-version";
/// A member that is cut off refuses a request after this fraction of the time that its client has
/// left. Go's client makes 100 attempts, which then last until its deadline.
const REFUSAL_DIVISOR: u32 = 20;

/// The credentials of a call, and the connection that it came over.
#[derive(Clone, Debug, Default)]
pub struct RequestCredentials {
    token: Option<String>,
    connection: Option<Arc<ConnectionInfo>>,
    /// Common name of the client's certificate, if one was required and verified. May be empty.
    certificate_name: Option<Arc<str>>,
    from_gateway: bool,
    timeout: Option<Duration>,
    /// See [`Self::moves_on`].
    moves_on: bool,
    /// See [`Writer::is_undo`].
    is_undo: bool,
    /// See [`Writer::client_gone`].
    client_gone: Option<CancellationToken>,
    /// See [`Self::without_client`].
    outlives_client: bool,
    /// See [`Self::metadata`].
    metadata: Option<Arc<MetadataMap>>,
    /// The charge for a large message. An audited write keeps it after its client has disconnected.
    message: Option<Arc<Charge>>,
    verified: Option<Arc<Verified>>,
}

/// A user that has been identified already.
#[derive(Debug)]
enum Verified {
    /// Its password was checked at this revision of the auth store, by the HTTP keys API.
    At(Author),
    /// Each check uses the permissions that it has at that time.
    User(StreamUser),
}

impl RequestCredentials {
    /// Takes the credentials of a unary call. While authentication and the audit log are off, it
    /// keeps only the connection.
    pub fn of(server: &ServerHandle, headers: &HeaderMap, extensions: &Extensions) -> Self {
        Self::of_connection(server, headers, extensions.get().cloned(), extensions.get())
    }

    /// Like [`Self::of`], for a [brief call](super::unary::Call::Brief).
    pub(super) fn of_brief_call(
        server: &ServerHandle,
        headers: &HeaderMap,
        body: &RequestBody,
    ) -> Self {
        let connection = Some(Arc::clone(&body.connection));
        Self {
            timeout: body.timeout,
            ..Self::of_connection(server, headers, connection, body.certificate())
        }
    }

    /// Like [`Self::of_stream`], for a [lasting call](super::unary::Call::Lasting).
    pub(super) fn of_lasting_call(headers: &HeaderMap, body: &RequestBody) -> Self {
        let ours: HeaderMap = headers
            .iter()
            .filter(|(name, _)| name.as_str().starts_with("quorate-"))
            .map(|(name, value)| (name.clone(), value.clone()))
            .collect();
        Self {
            connection: Some(Arc::clone(&body.connection)),
            client_gone: body.connection.input_ended.clone(),
            is_undo: is_undo(headers),
            metadata: (!ours.is_empty()).then(|| Arc::new(MetadataMap::from_headers(ours))),
            ..Self::read(headers, body.certificate())
        }
    }

    fn of_connection(
        server: &ServerHandle,
        headers: &HeaderMap,
        connection: Option<Arc<ConnectionInfo>>,
        certificate: Option<&PeerCertificate>,
    ) -> Self {
        let are_needed = server.state.auth.is_enabled() || server.auth.audit().is_some();
        let credentials = if are_needed {
            Self::read(headers, certificate)
        } else {
            Self::default()
        };
        Self {
            moves_on: moves_on(headers),
            is_undo: is_undo(headers),
            client_gone: connection.as_ref().and_then(|it| it.input_ended.clone()),
            connection,
            ..credentials
        }
    }

    /// The credentials of a stream. They are always kept, since authentication may be turned on
    /// before the stream ends.
    pub fn of_stream(headers: &HeaderMap, extensions: &Extensions) -> Self {
        let connection: Option<Arc<ConnectionInfo>> = extensions.get().cloned();
        Self {
            client_gone: connection.as_ref().and_then(|it| it.input_ended.clone()),
            connection,
            ..Self::read(headers, extensions.get())
        }
    }

    /// Like [`Self::of_stream`], for a request without extensions.
    pub(crate) fn of_stream_body(headers: &HeaderMap, body: &RequestBody) -> Self {
        Self {
            connection: Some(Arc::clone(&body.connection)),
            moves_on: moves_on(headers),
            ..Self::read(headers, body.certificate())
        }
    }

    /// Takes the token from the metadata, and the name from the certificate.
    fn read(headers: &HeaderMap, certificate: Option<&PeerCertificate>) -> Self {
        let token = header(headers, "token")
            .or_else(|| header(headers, "authorization"))
            .map(HeaderValue::as_bytes);
        Self {
            token: token.map(|token| {
                String::from_utf8_lossy(token.strip_prefix(b"Bearer ").unwrap_or(token))
                    .into_owned()
            }),
            certificate_name: certificate.map(|certificate| Arc::clone(&certificate.common_name)),
            from_gateway: header(headers, GATEWAY_METADATA).is_some(),
            ..Self::default()
        }
    }

    /// Returns credentials that identify `author` without a further check.
    pub fn verified_as(self, author: Author) -> Self {
        Self {
            verified: Some(Arc::new(Verified::At(author))),
            ..self
        }
    }

    /// Remembers `author` for a call that may outlive its token. `auth` must be the users against
    /// which the call was checked.
    pub fn stream_user(&self, auth: &AuthStore, author: &Author) -> StreamUser {
        StreamUser::new(auth, &author.user, self.token.is_some())
    }

    /// Returns credentials of `user` that stay valid when roles change, until its login ends.
    pub(crate) fn acting_as(self, user: StreamUser) -> Self {
        Self {
            verified: Some(Arc::new(Verified::User(user))),
            ..self
        }
    }

    /// Returns credentials for work on another task, and a guard for the call to hold. Dropping the
    /// guard reports to that work's writes that the client has gone.
    pub(crate) fn detach(&self) -> (Self, DropGuard) {
        let parent = self.client_gone.as_ref();
        let token = parent.map_or_else(CancellationToken::new, CancellationToken::child_token);
        let detached = Self {
            client_gone: Some(token.clone()),
            ..self.clone()
        };
        (detached, token.drop_guard())
    }

    /// Returns credentials whose writes continue although the client has gone.
    pub(crate) fn without_client(self) -> Self {
        Self {
            client_gone: None,
            outlives_client: true,
            ..self
        }
    }

    /// Runs work that precedes a write. A long wait there must not let the write arrive after later
    /// ones of its client.
    ///
    /// # Errors
    /// `Cancelled` if the work still waits when the client has gone.
    pub async fn unless_gone<T>(&self, work: impl Future<Output = T>) -> Result<T, Status> {
        let done = self.writer().unless_gone(work).await;
        done.ok_or_else(|| ApiError::ClientGone.into())
    }

    /// Whether the client repeats a refused request at another member.
    ///
    /// Only such a client gains from an early error. Others pass it on to their program, or move
    /// only after a timeout, as Patroni does.
    pub(crate) fn moves_on(&self) -> bool {
        self.moves_on
    }

    /// Returns the time after which a member that is cut off refuses a `Range` or a write, if it does.
    pub fn refuse_after(&self) -> Option<Duration> {
        let timeout = self.timeout.filter(|_| self.moves_on)?;
        Some(timeout / REFUSAL_DIVISOR)
    }

    /// Identifies the user. The caller has no name if there are no credentials.
    ///
    /// # Errors
    /// "Invalid auth token" if the token is unknown or has expired.
    pub async fn caller(&self, server: &ServerHandle) -> Result<Caller, Status> {
        let credentials = Credentials {
            token: self.token.as_deref(),
            certificate_name: if self.from_gateway {
                None
            } else {
                self.certificate_name.as_deref()
            },
        };
        let author = match self.verified.as_deref() {
            Some(Verified::At(author)) => author.clone(),
            Some(Verified::User(user)) => user
                .author(&server.state.auth.read())
                .ok_or(ApiError::from(AuthRefusal::PermissionDenied))?,
            None if !server.state.auth.is_enabled() => Author::default(),
            None => self.unless_gone(identify(server, credentials)).await??,
        };
        self.record_user(server, &author);
        Ok(Caller {
            author,
            ..self.anonymous_caller(server)
        })
    }

    /// Makes `author` the user of the call and of its connection.
    fn record_user(&self, server: &ServerHandle, author: &Author) {
        let connection = self.usage().map(|usage| &usage.memory);
        if !author.is_anonymous() {
            Subject::set_user(&author.user);
            if let Some(connection) = connection {
                server.set_user_of(connection, &author.user);
            }
        } else if let Some(connection) = connection
            && !server.state.auth.is_enabled()
        {
            connection.set_user(None);
        }
    }

    /// Waits until the request may spend `cost`, and the rate of its user permits it. That comes
    /// before the checks of the user, so that a change of users during the wait does not fail it.
    ///
    /// # Errors
    /// Those of [`ServerHandle::admit`].
    pub fn admit<'a>(
        &'a self,
        server: &'a ServerHandle,
        cost: Cost,
    ) -> impl Future<Output = Result<Permit<'a>, Status>> {
        let has_rates = !server.state.rates.read().is_empty();
        let rate = has_rates.then(|| self.wait_for_rate(server).boxed());
        let message_bytes = self.message.as_deref().map_or(0, Charge::bytes);
        server.admit(self.memory(server), message_bytes, rate, cost)
    }

    async fn wait_for_rate(&self, server: &ServerHandle) -> Result<(), Unavailable> {
        // Invalid credentials are reported later, in etcd's order of errors.
        let Ok(Caller { author, .. }) = self.caller(server).await else {
            return Ok(());
        };
        let client = self.writer();
        let wait_max = client.wait_max(server.config.request_timeout());
        server.wait_for_rate(&author.user, client, wait_max).await
    }

    /// Returns the metadata whose names begin with `quorate-`. Only a lasting call has it.
    pub(crate) fn metadata(&self) -> MetadataMap {
        self.metadata.as_deref().cloned().unwrap_or_default()
    }

    /// Returns the name of the client in reports: its user, its certificate or its host.
    pub fn client_name<'a>(&'a self, caller: &'a Caller) -> &'a str {
        let user = &caller.author.user;
        self.usage()
            .map_or("local", |usage| usage.client.name_as(user))
    }

    /// A caller without a user name. Has the client's address if there is an audit log.
    pub(crate) fn anonymous_caller(&self, server: &ServerHandle) -> Caller {
        let address = match &self.connection {
            Some(connection) if server.auth.audit().is_some() => {
                Some(Arc::clone(&connection.address))
            }
            _ => None,
        };
        Caller {
            author: Author::default(),
            address,
        }
    }

    /// What the client uses over its connection. `None` for calls inside this process.
    pub fn usage(&self) -> Option<&Arc<ConnectionUsage>> {
        self.connection.as_ref().map(|connection| &connection.usage)
    }

    /// The connection of the call. `None` for calls inside this process.
    pub(crate) fn connection(&self) -> Option<&ConnectionInfo> {
        self.connection.as_deref()
    }

    /// Waits until a drain sends this client away. Returns the error for a call that would not end
    /// otherwise, and has had no effect.
    ///
    /// With this text, Go's client repeats any call at another member. Source: etcd 3.7,
    /// `client/v3/retry.go`.
    pub(crate) async fn sent_away(&self) -> Status {
        match &self.connection {
            Some(connection) => connection.usage.sent_away.cancelled().await,
            None => std::future::pending().await,
        }
        Status::unavailable("there is no connection available")
    }

    /// Runs work for a stream of this client. In HTTP/2 it runs in the task of the connection, and
    /// ends with it.
    pub fn spawn(&self, work: impl Future<Output = ()> + Send + 'static) {
        match self
            .connection
            .as_ref()
            .and_then(|connection| connection.calls.as_ref())
        {
            Some(calls) => calls.add(work),
            None => drop(spawn_task(work)),
        }
    }

    pub fn token(&self) -> Option<&str> {
        self.token.as_deref()
    }

    /// The client's address.
    pub fn address(&self) -> &str {
        self.connection
            .as_ref()
            .map_or("local", |connection| &connection.address)
    }

    /// Returns the account to which the memory of this call is charged.
    pub fn memory<'a>(&'a self, server: &'a ServerHandle) -> &'a Arc<Account> {
        self.usage().map_or(server.memory(), |usage| &usage.memory)
    }

    /// Adds the charge for the message of the call. It must be one of [`Self::memory`].
    pub(super) fn with_message(self, message: Option<Arc<Charge>>) -> Self {
        Self { message, ..self }
    }

    /// Returns the client as the queue of writes sees it.
    pub fn writer(&self) -> Writer<'_> {
        let awaited_by = self.usage().filter(|_| !self.outlives_client);
        Writer {
            confirmation: awaited_by.map(|usage| &usage.confirmation),
            account: self.usage().map(|usage| usage.writes()),
            memory: self.usage().map(|usage| &usage.memory),
            is_charged: self.message.is_some(),
            timeout: self.timeout,
            refuse_after: self.refuse_after(),
            client_gone: self.client_gone.as_ref(),
            client: self.usage().map(|usage| &usage.client.identity),
            is_undo: self.is_undo,
        }
    }

    /// Describes a login of this client.
    pub fn login(&self, name: String, password: String) -> Login {
        let connection = self.connection();
        Login {
            name,
            password,
            source: connection.map_or_default(|it| it.source),
            refusals: connection.map_or_default(ConnectionInfo::refusals),
        }
    }

    /// Identifies the user and checks permissions with `check`.
    ///
    /// # Errors
    /// "Invalid auth token", or the refusal of `check`.
    pub async fn authorize(
        &self,
        server: &ServerHandle,
        check: impl FnOnce(&AuthStore, &Author) -> Result<(), AuthRefusal>,
    ) -> Result<Caller, Status> {
        if !server.state.auth.is_enabled() {
            return self.caller(server).await;
        }
        let caller = self.caller(server).await?;
        check(&server.state.auth.read(), &caller.author).map_err(ApiError::from)?;
        Ok(caller)
    }

    /// Identifies the user. Refuses calls without one while authentication is on.
    ///
    /// # Errors
    /// "Invalid auth token", or "user name is empty".
    pub async fn require_user(&self, server: &ServerHandle) -> Result<Caller, Status> {
        self.authorize(server, AuthStore::check_authenticated).await
    }

    /// Identifies the user, who must have the role root.
    ///
    /// # Errors
    /// Those of [`Self::require_user`], and "permission denied".
    pub async fn require_root(&self, server: &ServerHandle) -> Result<Caller, Status> {
        self.authorize(server, AuthStore::check_root).await
    }

    /// Like [`Self::require_root`], for a change of members. Its entry names no user, so the role is
    /// checked again after this member has applied all confirmed changes.
    ///
    /// # Errors
    /// Those of [`Self::require_root`], and "unhealthy cluster" if this member is cut off.
    pub(crate) async fn require_current_root(
        &self,
        server: &ServerHandle,
    ) -> Result<Caller, Status> {
        let caller = self.require_root(server).await?;
        if !server.state.auth.is_enabled() {
            return Ok(caller);
        }
        match server.linearizable_or_refused(Some(Duration::ZERO)).await {
            Ok(()) => self.require_root(server).await,
            Err(Unavailable::NoLeader) => Err(ApiError::Unhealthy.into()),
            Err(error) => Err(error.into()),
        }
    }
}

/// Checks the metadata of a call: the required leader and the client's version.
///
/// # Errors
/// [`ApiError::NoLeader`], [`ApiError::InvalidClientApiVersion`].
pub(crate) fn check_metadata(server: &ServerHandle, headers: &HeaderMap) -> Result<(), ApiError> {
    check_version(headers)?;
    if requires_leader(headers) && server.node.status().is_cut_off {
        return Err(ApiError::NoLeader);
    }
    Ok(())
}

/// Checks that the client's version is text.
///
/// # Errors
/// [`ApiError::InvalidClientApiVersion`].
pub(crate) fn check_version(headers: &HeaderMap) -> Result<(), ApiError> {
    match header(headers, VERSION_METADATA) {
        Some(version) if std::str::from_utf8(version.as_bytes()).is_err() => {
            Err(ApiError::InvalidClientApiVersion)
        }
        _ => Ok(()),
    }
}

/// Whether the client repeats a refused request at another member, as Go's and ours do.
pub(super) fn moves_on(headers: &HeaderMap) -> bool {
    header(headers, VERSION_METADATA).is_some()
}

/// Whether the client says that its write takes back an earlier change.
fn is_undo(headers: &HeaderMap) -> bool {
    header(headers, CAUSE).is_some_and(|value| value == UNDO)
}

/// Whether the client requires the member to have a leader.
pub(crate) fn requires_leader(headers: &HeaderMap) -> bool {
    header(headers, "hasleader").is_some_and(|value| value == "true")
}

/// Checks that users and roles have not changed since the caller's permissions were checked.
///
/// # Errors
/// [`ApiError::AuthOldRevision`].
pub(crate) fn check_auth_unchanged(server: &ServerHandle, caller: &Caller) -> Result<(), Status> {
    let author = &caller.author;
    if author.revision != 0 && author.revision != server.state.auth.revision() {
        return Err(ApiError::AuthOldRevision.into());
    }
    Ok(())
}
