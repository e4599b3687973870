//! The connection to a cluster: one endpoint at a time, the next one after a failure, with
//! deadlines.
//!
//! When a request may be sent again:
//!
//! - Before a connection is open, nothing has been sent. Every request moves on to the next
//!   endpoint.
//! - After that, idempotent requests are repeated ([`Retry::Idempotent`]).
//! - Other requests are repeated only if the server certainly did not process them. A write whose
//!   response was lost may have taken effect, so the failure is reported.
//!
//! These are the rules of etcd 3.7's `client/v3/retry.go` and `retry_interceptor.go`, with the
//! exceptions in `docs/differences-from-etcd.md`.
//!
//! [`dial`] chooses the endpoint.

mod address;
mod advice;
mod dial;
mod error;
mod http_page;
mod login;

use std::{collections::BTreeMap, sync::Arc, time::Duration};

pub(crate) use address::{address, discover_endpoints};
pub(crate) use error::{RpcError, own_call_error};
use futures_util::future::BoxFuture;
pub(crate) use http_page::fetch_page;
use login::Login;
use parking_lot::Mutex;
use quorate_net::tls::{ClientTls, connect::root_cause};
use quorate_proto::{
    etcdserverpb::{
        auth_client::AuthClient, cluster_client::ClusterClient, kv_client::KvClient,
        lease_client::LeaseClient, maintenance_client::MaintenanceClient,
        watch_client::WatchClient,
    },
    storage::storage_client::StorageClient,
    v3electionpb::election_client::ElectionClient,
    v3lockpb::lock_client::LockClient,
};
use tokio::time::{Instant, sleep, timeout_at};
use tonic::{
    Code, Request, Response, Status, metadata::MetadataValue,
    service::interceptor::InterceptedService, transport::Channel,
};

use super::{
    args::global::Global,
    error::{CliError, note},
    rpc_error,
};

/// Limit of attempts for an idempotent request. Source: etcd 3.7, `client/v3/options.go`.
const ATTEMPTS_MAX: u32 = 100;
/// Limit of logins for one request.
const LOGINS_MAX: u32 = 3;
/// Pause before a request is sent again. Source: etcd 3.7, `client/v3/options.go`.
const RETRY_PAUSE: Duration = Duration::from_millis(25);
/// Longest pause between two rounds of connection attempts.
const ROUND_PAUSE_MAX: Duration = Duration::from_secs(1);
/// API version that is sent to the server, which counts clients by it.
const API_VERSION: &str = "3.7";

/// When a request may be sent again after its response was lost.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Retry {
    /// Always: a repetition does no harm. At worst, it grants a second lease that expires unused.
    Idempotent,
    /// Never, unless the server certainly did not process it.
    AtMostOnce,
}

/// A client of a cluster. It connects at the first request. Clones share the connection.
#[derive(Clone, Debug)]
pub(crate) struct Client {
    endpoints: Vec<String>,
    tls: Option<Arc<ClientTls>>,
    global: Global,
    login: Login,
    state: Arc<Mutex<State>>,
}

#[derive(Debug, Default)]
struct State {
    /// Index of the endpoint to try first.
    next: usize,
    open: Option<Connection>,
    last_error: Option<String>,
    has_response: bool,
    /// The cluster of the first usable endpoint. A command must not continue in another one.
    cluster: Option<u64>,
    /// Why endpoints could not be dialed, by their index. Timeouts are not included.
    dial_errors: BTreeMap<usize, String>,
    /// Why the server refused the login on the open connection.
    login_error: Option<Status>,
}

/// An open connection to one endpoint.
#[derive(Clone, Debug)]
pub(crate) struct Connection {
    channel: Channel,
    login: Login,
    request_bytes_max: usize,
    response_bytes_max: usize,
}

/// Calls one method of a service: `call!(client, Idempotent, kv.range(request))`.
///
/// This is short for [`Client::call`], or with `until = deadline` for [`Client::call_until`].
macro_rules! call {
    ($client:expr, $retry:ident, $service:ident.$method:ident($message:expr)) => {{
        use $crate::cmd::support::client::Retry;
        $client.call(Retry::$retry, $message, async |to, request| {
            to.$service().$method(request).await
        })
    }};
    ($client:expr, $retry:ident, $service:ident.$method:ident($message:expr), until = $deadline:expr) => {{
        use $crate::cmd::support::client::Retry;
        $client.call_until($deadline, Retry::$retry, $message, async |to, request| {
            to.$service().$method(request).await
        })
    }};
}
pub(crate) use call;

macro_rules! services {
    ($($(#[$doc:meta])* $name:ident: $client:ident),+ $(,)?) => {
        impl Connection {
            $($(#[$doc])*
            pub(crate) fn $name(self) -> $client<InterceptedService<Channel, Login>> {
                $client::with_interceptor(self.channel, self.login)
                    .max_encoding_message_size(self.request_bytes_max)
                    .max_decoding_message_size(self.response_bytes_max)
            })+
        }
    };
}

services! {
    kv: KvClient,
    watch: WatchClient,
    lease: LeaseClient,
    cluster: ClusterClient,
    /// Operations on one member.
    maintenance: MaintenanceClient,
    /// Usage, prefix quotas and repair. Only Quorate has this service.
    storage: StorageClient,
    auth: AuthClient,
    /// Locks. The server waits until a lock is free.
    lock: LockClient,
    /// Elections. The server waits until the campaign is won.
    election: ElectionClient,
}

impl Client {
    /// A client of all endpoints in the flags.
    ///
    /// # Errors
    /// A malformed endpoint: exit code 1. An unusable TLS file: exit code 128.
    pub(crate) fn new(global: &Global) -> Result<Self, CliError> {
        Self::of(global, global.endpoints.clone())
    }

    /// A client of one endpoint.
    ///
    /// # Errors
    /// As [`Client::new`].
    pub(crate) fn for_endpoint(global: &Global, endpoint: &str) -> Result<Self, CliError> {
        Self::of(global, vec![endpoint.to_owned()])
    }

    fn of(global: &Global, endpoints: Vec<String>) -> Result<Self, CliError> {
        let mut needs_tls = false;
        for endpoint in &endpoints {
            let url = address(endpoint, global.tls_by_default())?;
            needs_tls |= url.starts_with("https:") || url.starts_with("unixs:");
        }
        let tls = if needs_tls {
            Some(Arc::new(global.tls()?))
        } else {
            None
        };
        Ok(Self {
            endpoints,
            tls,
            global: global.clone(),
            login: Login::new(global)?,
            state: Arc::default(),
        })
    }

    pub(crate) fn has_other_endpoints(&self) -> bool {
        self.endpoints.len() > 1
    }

    /// The deadline of a command that starts now.
    pub(crate) fn deadline(&self) -> Instant {
        Instant::now() + self.global.command_timeout
    }

    /// Sends a request and waits for its response, at most for the command's timeout.
    pub(crate) async fn call<Q, A, F, Fut>(
        &self,
        retry: Retry,
        message: Q,
        rpc: F,
    ) -> Result<A, RpcError>
    where
        Q: Clone + Sync,
        A: Send,
        F: Fn(Connection, Request<Q>) -> Fut + Sync,
        Fut: Future<Output = Result<Response<A>, Status>> + Send,
    {
        self.call_until(Some(self.deadline()), retry, message, rpc)
            .await
    }

    /// Sends a request and waits for its response until `deadline`. Without a deadline, only
    /// connecting is limited, by the command's timeout.
    pub(crate) async fn call_until<Q, A, F, Fut>(
        &self,
        deadline: Option<Instant>,
        retry: Retry,
        message: Q,
        rpc: F,
    ) -> Result<A, RpcError>
    where
        Q: Clone + Sync,
        A: Send,
        F: Fn(Connection, Request<Q>) -> Fut + Sync,
        Fut: Future<Output = Result<Response<A>, Status>> + Send,
    {
        // This function is compiled once for each caller. So it only hides the types of the request
        // and the response, and leaves the work to a function that is not generic.
        let response = &Mutex::new(None);
        let send = |connection, request: Request<()>| {
            let sent = rpc(connection, request.map(|()| message.clone()));
            Box::pin(async move {
                sent.await
                    .map(|received| *response.lock() = Some(received.into_inner()))
            }) as BoxFuture<'_, _>
        };
        let sending: BoxFuture<'_, _> = Box::pin(self.send_with_retries(deadline, retry, &send));
        sending.await?;
        Ok(response
            .lock()
            .take()
            .expect("a successful attempt stores its response"))
    }

    /// Calls `rpc` until it succeeds or must not be repeated. `rpc` adds the message to the
    /// request.
    async fn send_with_retries<'a>(
        &self,
        deadline: Option<Instant>,
        retry: Retry,
        rpc: &(dyn Fn(Connection, Request<()>) -> BoxFuture<'a, Result<(), Status>> + Sync),
    ) -> Result<(), RpcError> {
        let mut attempt = 0;
        let mut logins = 0;
        loop {
            attempt += 1;
            let connect_by = deadline.unwrap_or_else(|| self.deadline());
            let connection = self.connection(connect_by).await?;
            if let Some(status) = self.login_error() {
                return Err(RpcError::Login(Box::new(status)));
            }
            let send = |connection| {
                let mut request = Request::new(());
                announce_version(&mut request);
                if let Some(deadline) = deadline {
                    request.set_timeout(deadline.saturating_duration_since(Instant::now()));
                }
                rpc(connection, request)
            };
            let answer = match deadline {
                Some(deadline) => {
                    let may_leave =
                        retry == Retry::Idempotent && attempt == 1 && self.has_other_endpoints();
                    // The first request continues, because its member may only be slow.
                    let elsewhere = Box::pin(async {
                        send(Box::pin(self.replace_if_unusable(&connection)).await).await
                    });
                    tokio::select! {
                        answer = timeout_at(deadline, send(connection.clone())) => answer.map_err(|_| self.deadline_error())?,
                        answer = elsewhere, if may_leave => answer,
                    }
                }
                None => send(connection).await,
            };
            let status = match answer {
                Ok(()) => {
                    self.state.lock().has_response = true;
                    return Ok(());
                }
                Err(status) => status,
            };
            if deadline.is_some_and(|deadline| Instant::now() >= deadline) && is_timeout(&status) {
                return Err(self.deadline_error());
            }
            let was_overtaken = self.login.was_overtaken(&status);
            if attempt < ATTEMPTS_MAX
                && (was_overtaken || logins < LOGINS_MAX && self.login.can_refresh_token(&status))
            {
                logins += u32::from(!was_overtaken);
                self.debug(|| format!("logging in again after: {}", rpc_error::text(&status)));
                self.reconnect(&rpc_error::text(&status));
                continue;
            }
            if attempt == ATTEMPTS_MAX || !self.may_send_again(retry, &status) {
                return Err(RpcError::Status(Box::new(status)));
            }
            self.debug(|| format!("sending again after: {}", rpc_error::text(&status)));
            self.fail_over(&failure_text(&status));
            sleep(RETRY_PAUSE).await;
        }
    }

    fn may_send_again(&self, retry: Retry, status: &Status) -> bool {
        // A timeout before our deadline is that of the server, or of a proxy in front of it.
        let lost = status.code() == Code::Unavailable
            || is_timeout(status)
            || rpc_error::is_connection_error(status);
        self.can_leave_learner(status)
            || (lost && retry == Retry::Idempotent)
            || rpc_error::was_not_processed(status)
    }

    /// Whether a learner has refused the request, and another endpoint may serve it.
    pub(crate) fn can_leave_learner(&self, status: &Status) -> bool {
        status.message() == "etcdserver: rpc not supported for learner"
            && self.has_other_endpoints()
    }

    /// Returns the open connection, or connects to the first endpoint that responds, in rounds
    /// until `deadline`.
    ///
    /// # Errors
    /// [`RpcError::Deadline`].
    pub(crate) async fn connection(&self, deadline: Instant) -> Result<Connection, RpcError> {
        let connecting = async {
            self.check_reachable().await?;
            Ok(self.connection_without_deadline().await)
        };
        timeout_at(deadline, Box::pin(connecting))
            .await
            .map_err(|_| self.deadline_error())?
    }

    /// As [`Client::connection`], without a deadline.
    pub(crate) async fn connection_without_deadline(&self) -> Connection {
        let mut pause = RETRY_PAUSE;
        loop {
            if let Some(connection) = self.state.lock().open.clone() {
                return connection;
            }
            if let Some(connection) = self.connect_once().await {
                return connection;
            }
            sleep(pause).await;
            pause = (pause * 2).min(ROUND_PAUSE_MAX);
        }
    }

    /// Why the server refused the login on the open connection.
    pub(crate) fn login_error(&self) -> Option<Status> {
        self.state.lock().login_error.clone()
    }

    /// Whether a new connection, with a new login, may help after this refusal.
    pub(crate) fn has_outdated_credentials(&self, status: &Status) -> bool {
        self.login.can_refresh_token(status) || self.login.was_overtaken(status)
    }

    /// Drops the open connection. The same endpoint is dialed again, with a new login.
    pub(crate) fn reconnect(&self, reason: &str) {
        let mut state = self.state.lock();
        if state.open.take().is_some() {
            let at = state.next % self.endpoints.len();
            state.last_error = Some(format!("{}: {reason}", self.endpoints[at]));
        }
    }

    /// Drops the open connection. The next endpoint is dialed instead.
    pub(crate) fn fail_over(&self, reason: &str) {
        let mut state = self.state.lock();
        if state.open.take().is_some() {
            let at = state.next % self.endpoints.len();
            state.last_error = Some(format!("{}: {reason}", self.endpoints[at]));
            state.next = at + 1;
        }
    }

    pub(crate) fn last_error(&self) -> Option<String> {
        self.state.lock().last_error.clone()
    }

    fn deadline_error(&self) -> RpcError {
        RpcError::Deadline {
            last: self.last_error(),
            advice: self.global.explains_timeouts.then(|| self.timeout_advice()),
        }
    }

    fn debug(&self, text: impl FnOnce() -> String) {
        if self.global.debug {
            note(format_args!("client: {}", text()));
        }
    }
}

/// Adds the API version, which every request carries.
fn announce_version<T>(request: &mut Request<T>) {
    request.metadata_mut().insert(
        "client-api-version",
        MetadataValue::from_static(API_VERSION),
    );
}

/// Makes the server refuse the stream while it has no leader. So a stream to a partitioned member
/// ends instead of going silent.
pub(crate) fn require_leader<T>(request: &mut Request<T>) {
    announce_version(request);
    request
        .metadata_mut()
        .insert("hasleader", MetadataValue::from_static("true"));
}

/// The text of a failed call. tonic's own text is vague, so the root cause is added.
fn failure_text(status: &Status) -> String {
    let text = rpc_error::text(status);
    let cause = root_cause(status).to_string();
    if rpc_error::is_connection_error(status) && !text.contains(&cause) {
        format!("{text}: {cause}")
    } else {
        text
    }
}

fn is_timeout(status: &Status) -> bool {
    matches!(status.code(), Code::DeadlineExceeded | Code::Cancelled)
}

#[cfg(test)]
mod tests;
