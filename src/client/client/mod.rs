//! The connection to a cluster: one endpoint at a time, the next one after a failure, with
//! deadlines.
//!
//! When a request may be sent again:
//!
//! - Before the server has begun HTTP/2, nothing has been sent. Every request moves on to the next
//!   endpoint.
//! - After that, idempotent requests are repeated ([`Retry::Idempotent`]).
//! - Other requests are repeated only if the server certainly did not process them. A write whose
//!   response was lost may have taken effect, so the failure is reported.
//! - With several endpoints, the first attempt of such a request requires a leader. A member that is
//!   cut off then refuses it unprocessed, and it goes to another one.
//!
//! These are the rules of etcd 3.7's `client/v3/retry.go` and `retry_interceptor.go`, with the
//! exceptions in `docs/differences-from-etcd.md`.
//!
//! [`dial`] chooses the endpoint.

mod diagnosis;
mod dial;

use std::{collections::BTreeMap, future::pending, sync::Arc, time::Duration};

use backon::{ExponentialBuilder, Retryable};
use futures_util::future::{BoxFuture, select};
use parking_lot::Mutex;
use quorate_net::tls::{ClientTls, connect::root_cause};
use quorate_proto::etcdserverpb::MemberListResponse;
use tokio::time::{Instant, sleep, timeout_at};
use tonic::{Code, Request, Response, Status};

use crate::{
    address::without_user,
    connection::{Connection, announce_version, mark_as_undo, require_leader},
    error::Error,
    login::Login,
    options::Options,
    rpc_error::{self, NO_LEADER, is_timeout},
};

/// The default client port, on whichever machine the URL is used.
const LOCAL_ADDRESSES: [&str; 4] = [
    "//localhost:2379",
    "//127.0.0.1:2379",
    "//[::1]:2379",
    "//0.0.0.0:2379",
];
/// Attempts of a request in quick succession. Further ones follow until its time has passed.
/// Source: etcd 3.7, `client/v3/options.go`.
const QUICK_ATTEMPTS: u32 = 100;
/// Limit of logins for one request.
pub(crate) const LOGINS_MAX: u32 = 3;
/// Pause before a request is sent again. Source: etcd 3.7, `client/v3/options.go`.
const RETRY_PAUSE: Duration = Duration::from_millis(25);
/// That pause after [`QUICK_ATTEMPTS`].
const LATE_RETRY_PAUSE: Duration = Duration::from_millis(250);
/// Longest pause between two rounds of connection attempts.
const ROUND_PAUSE_MAX: Duration = Duration::from_secs(1);
/// A longer request timeout counts as this one, so that `Duration::MAX` gives a valid deadline.
const REQUEST_TIMEOUT_MAX: Duration = Duration::from_secs(365 * 24 * 3600);

/// Adds the message to a request, sends it on a connection, and stores the response.
type Rpc<'r, 'f> =
    &'r (dyn Fn(Connection, Request<()>) -> BoxFuture<'f, Result<(), Status>> + Sync);

/// When a request may be sent again after its response was lost.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Retry {
    /// Always: a repetition does no harm. At worst, it grants a second lease that expires unused.
    Idempotent,
    /// Never, unless the server certainly did not process it. It waits for a leader.
    AtMostOnce,
    /// As [`Retry::AtMostOnce`], but it fails if the member refuses it for lack of a leader.
    UnlessLeaderless,
}

impl Retry {
    /// Whether a request may be sent again after it has failed without a verdict of the server.
    pub(crate) fn allows_after(self, failure: &Status) -> bool {
        self == Self::Idempotent || rpc_error::was_not_processed(failure)
    }
}

/// A client of a cluster. It connects at the first request. Clones share the connection.
#[derive(Clone, Debug)]
pub struct Client {
    options: Arc<Options>,
    tls: Option<Arc<ClientTls>>,
    login: Login,
    state: Arc<Mutex<State>>,
    /// Whether its writes take back earlier changes.
    is_undo: bool,
}

#[derive(Debug, Default)]
struct State {
    /// Index of the endpoint to try first.
    next: usize,
    open: Option<Connection>,
    last_error: Option<String>,
    /// Whether a connection was made or a response has arrived, since the command began.
    was_reached: bool,
    /// When the member of the open connection has last answered.
    answered_at: Option<Instant>,
    /// The cluster of the first usable endpoint. The client must not continue in another one.
    cluster: Option<u64>,
    /// Whether an endpoint has belonged to another cluster.
    has_met_other_cluster: bool,
    /// Why endpoints could not be dialed, by their index. Timeouts are not included.
    dial_errors: BTreeMap<usize, String>,
    /// Why the members at endpoints serve no clients yet, by their index.
    waiting: BTreeMap<usize, String>,
    /// Why the server refused the login on the open connection.
    login_error: Option<Status>,
}

/// Calls one method of a service: `call!(client, Idempotent, kv.range(request))`.
///
/// This is short for [`Client::call`], or with `until = deadline` for [`Client::call_until`].
#[macro_export]
macro_rules! call {
    ($client:expr, $retry:ident, $service:ident.$method:ident($message:expr)) => {
        $client.call($crate::Retry::$retry, $message, async |to, request| {
            to.$service().$method(request).await
        })
    };
    ($client:expr, $retry:ident, $service:ident.$method:ident($message:expr), until = $at:expr) => {
        $client.call_until($at, $crate::Retry::$retry, $message, async |to, request| {
            to.$service().$method(request).await
        })
    };
}

impl Client {
    /// Creates a client. It does not connect yet.
    ///
    /// # Errors
    /// [`Error::BadEndpoint`], [`Error::Tls`] or [`Error::BadToken`].
    pub fn new(mut options: Options) -> Result<Self, Error> {
        if options.endpoints.is_empty() {
            return Err(Error::BadEndpoint(String::new()));
        }
        for endpoint in &mut options.endpoints {
            *endpoint = without_user(endpoint);
        }
        Ok(Self {
            tls: options.load_tls()?,
            login: Login::new(options.credentials.clone())?,
            options: Arc::new(options),
            state: Arc::default(),
            is_undo: false,
        })
    }

    /// Returns a clone whose writes the cluster records with the cause "undo". etcd ignores that.
    pub fn for_undo(&self) -> Self {
        Self {
            is_undo: true,
            ..self.clone()
        }
    }

    /// Creates a separate client with the same settings and other endpoints.
    ///
    /// # Errors
    /// Those of [`Self::new`], for example [`Error::BadEndpoint`] if the list is empty.
    pub fn with_endpoints(&self, endpoints: Vec<String>) -> Result<Self, Error> {
        Self::new(Options {
            endpoints,
            ..self.options().clone()
        })
    }

    /// Creates a separate client with the same settings, for the member at one endpoint.
    ///
    /// # Errors
    /// Those of [`Self::new`], for example [`Error::BadEndpoint`] if the endpoint is malformed.
    pub fn for_endpoint(&self, endpoint: &str) -> Result<Self, Error> {
        self.with_endpoints(vec![endpoint.to_owned()])
    }

    /// Creates a separate client with the same settings, for URLs from a member list. The user has
    /// not chosen those: `localhost` may lead to another cluster, which the client then refuses.
    ///
    /// # Errors
    /// [`Error::AdvertisedUrl`] if a URL would expose the credentials, and those of [`Self::new`].
    pub fn for_advertised(
        &self,
        urls: Vec<String>,
        list: &MemberListResponse,
    ) -> Result<Self, Error> {
        // All single members with default settings have the same ids, so those prove nothing.
        let is_local = |url: &String| LOCAL_ADDRESSES.iter().any(|it| url.ends_with(it));
        let is_default = list.members.len() == 1 && urls.iter().any(is_local);
        let urls = if is_default {
            self.options.endpoints.clone()
        } else {
            urls
        };
        let is_exposing = |url: &&String| self.options.would_expose_credentials(url);
        if let Some(url) = urls.iter().find(is_exposing) {
            return Err(Error::AdvertisedUrl(format!(
                "{url} has no TLS, which the password needs"
            )));
        }
        // A proxy that lists itself as the member names no cluster.
        let cluster = list.header.map(|header| header.cluster_id);
        Self::new(Options {
            endpoints: urls,
            cluster: cluster.filter(|id| *id != 0),
            // The first login was that for the list.
            limits_first_login: false,
            ..self.options().clone()
        })
    }

    /// Returns the settings that the client was created with.
    pub fn options(&self) -> &Options {
        &self.options
    }

    /// Whether there is an endpoint to fail over to.
    pub fn has_other_endpoints(&self) -> bool {
        self.options.endpoints.len() > 1
    }

    /// The deadline of a request that starts now.
    pub fn deadline(&self) -> Instant {
        Instant::now() + self.options.request_timeout.min(REQUEST_TIMEOUT_MAX)
    }

    /// Sends a request and waits for its response, at most for the request timeout.
    ///
    /// # Errors
    /// [`Error::Deadline`] without a response in time, [`Error::Status`] if the server refuses the
    /// request or the connection is lost, and [`Error::Login`] if it refuses the credentials.
    pub async fn call<Q, A, F, Fut>(&self, retry: Retry, message: Q, rpc: F) -> Result<A, Error>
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
    /// connecting is limited, by the request timeout.
    ///
    /// # Errors
    /// Those of [`Self::call`].
    pub async fn call_until<Q, A, F, Fut>(
        &self,
        deadline: Option<Instant>,
        retry: Retry,
        message: Q,
        rpc: F,
    ) -> Result<A, Error>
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
                let received = sent.await?;
                *response.lock() = Some(received.into_inner());
                Ok(())
            }) as BoxFuture<'_, _>
        };
        let sending: BoxFuture<'_, _> = Box::pin(self.send_with_retries(deadline, retry, &send));
        sending.await?;
        Ok(response
            .lock()
            .take()
            .expect("a successful attempt stores its response"))
    }

    /// Calls `rpc` until it succeeds or must not be repeated.
    async fn send_with_retries(
        &self,
        deadline: Option<Instant>,
        retry: Retry,
        rpc: Rpc<'_, '_>,
    ) -> Result<(), Error> {
        let mut attempt = 0;
        let mut logins = 0;
        let retry_until = deadline.unwrap_or_else(|| self.deadline());
        if retry != Retry::Idempotent {
            Box::pin(self.test_idle_connection(retry_until)).await;
        }
        loop {
            attempt += 1;
            let connect_by = deadline.unwrap_or_else(|| self.deadline());
            let connection = self.connection(connect_by).await?;
            if let Some(status) = self.login_error() {
                // The next request logs in again, because the user may exist by then.
                self.reconnect(&rpc_error::text(&status));
                return Err(Error::Login(Box::new(status)));
            }

            let may_move = attempt == 1 && self.has_other_endpoints();
            let mut request = request_until(deadline);
            if self.is_undo {
                mark_as_undo(&mut request);
            }
            if may_move && retry == Retry::AtMostOnce {
                require_leader(&mut request);
            }
            let sent = rpc(connection.clone(), request);
            let answer = match deadline {
                Some(deadline) if may_move => {
                    let elsewhere = self.move_if_unusable(retry, rpc, &connection, deadline);
                    timeout_at(deadline, select(sent, Box::pin(elsewhere)))
                        .await
                        .map(|first| first.factor_first().0)
                }
                Some(deadline) => timeout_at(deadline, sent).await,
                None => Ok(sent.await),
            };
            let Err(status) = answer.map_err(|_| self.deadline_error())? else {
                let mut state = self.state.lock();
                state.was_reached = true;
                state.answered_at = Some(Instant::now());
                return Ok(());
            };

            let is_late = deadline.is_some_and(|deadline| Instant::now() >= deadline);
            if is_late && is_timeout(&status) {
                return Err(self.deadline_error());
            }
            let is_quick = attempt < QUICK_ATTEMPTS;
            if !is_quick && Instant::now() >= retry_until {
                return Err(Error::Status(Box::new(status)));
            }

            if self.login.was_overtaken(&status) {
                self.log_in_again(&status);
            } else if logins < LOGINS_MAX && self.login.can_refresh_token(&status) {
                logins += 1;
                self.log_in_again(&status);
            } else if self.may_send_again(retry, &status) {
                self.debug(|| format!("sending again after: {}", rpc_error::text(&status)));
                self.fail_over(&failure_text(&status));
                let pause = if is_quick {
                    RETRY_PAUSE
                } else {
                    LATE_RETRY_PAUSE
                };
                sleep(pause).await;
            } else {
                return Err(Error::Status(Box::new(status)));
            }
        }
    }

    /// Moves to another member if that of a slow request becomes unusable, so that later requests
    /// succeed. An idempotent request is sent there too. The first attempt continues, because its
    /// member may only be slow.
    async fn move_if_unusable(
        &self,
        retry: Retry,
        rpc: Rpc<'_, '_>,
        connection: &Connection,
        deadline: Instant,
    ) -> Result<(), Status> {
        let other = Box::pin(self.replace_if_unusable(connection)).await;
        match retry {
            Retry::Idempotent => rpc(other, request_until(Some(deadline))).await,
            Retry::AtMostOnce | Retry::UnlessLeaderless => pending().await,
        }
    }

    fn log_in_again(&self, refusal: &Status) {
        let reason = rpc_error::text(refusal);
        self.debug(|| format!("logging in again after: {reason}"));
        self.reconnect(&reason);
    }

    fn may_send_again(&self, retry: Retry, status: &Status) -> bool {
        // A timeout before our deadline is that of the server, or of a proxy in front of it.
        let lost = status.code() == Code::Unavailable
            || is_timeout(status)
            || rpc_error::is_connection_error(status);
        // A member refuses a write with this text only if it has not proposed it.
        let awaits_leader = retry == Retry::AtMostOnce && status.message() == NO_LEADER;
        self.can_leave_learner(status)
            || awaits_leader
            || (retry == Retry::AtMostOnce && self.was_not_proposed(status))
            || (lost && retry.allows_after(status))
    }

    /// Whether a member has given up a write that no leader has taken. A proxy reports the end of
    /// the client's deadline alike, so this is known only without a request timeout.
    fn was_not_proposed(&self, status: &Status) -> bool {
        self.options.request_timeout == Duration::MAX
            && status.code() == Code::DeadlineExceeded
            && status.message() == "context deadline exceeded"
    }

    /// Whether a learner has refused the request, and another endpoint may serve it.
    pub fn can_leave_learner(&self, status: &Status) -> bool {
        rpc_error::is_from_learner(status) && self.has_other_endpoints()
    }

    /// Returns the open connection, or connects to the first endpoint that responds, in rounds
    /// until `deadline`.
    ///
    /// # Errors
    /// [`Error::Deadline`], or [`Error::AdvertisedUrl`] if the only endpoint leads to another cluster
    /// than that of the options.
    pub async fn connection(&self, deadline: Instant) -> Result<Connection, Error> {
        let connecting = async {
            let is_misled =
                || !self.has_other_endpoints() && self.state.lock().has_met_other_cluster;
            self.check_reachable().await?;
            let connection = self.connect_in_rounds(|| !is_misled()).await;
            connection.ok_or_else(|| Error::AdvertisedUrl(self.last_error().unwrap_or_default()))
        };
        timeout_at(deadline, Box::pin(connecting))
            .await
            .map_err(|_| self.deadline_error())?
    }

    /// As [`Client::connection`], without a deadline.
    pub async fn connection_without_deadline(&self) -> Connection {
        let connection = self.connect_in_rounds(|| true).await;
        connection.expect("the rounds have no limit")
    }

    /// Returns the open connection, or tries all endpoints for as long as `continues` holds.
    async fn connect_in_rounds(&self, continues: impl Fn() -> bool + Sync) -> Option<Connection> {
        let pauses = ExponentialBuilder::new()
            .with_min_delay(RETRY_PAUSE)
            .with_max_delay(ROUND_PAUSE_MAX)
            .without_max_times();
        let round = || async {
            if let Some(connection) = self.open_connection() {
                return Ok(connection);
            }
            self.connect_once().await.ok_or(())
        };
        let rounds: BoxFuture<'_, _> = Box::pin(round.retry(pauses).when(|()| continues()));
        rounds.await.ok()
    }

    /// Why the server refused the login on the open connection.
    pub fn login_error(&self) -> Option<Status> {
        self.state.lock().login_error.clone()
    }

    /// Whether a new connection, with a new login, may help after this refusal.
    pub fn has_outdated_credentials(&self, status: &Status) -> bool {
        self.login.can_refresh_token(status) || self.login.was_overtaken(status)
    }

    /// Returns why the last connection has failed, with its endpoint.
    pub fn last_error(&self) -> Option<String> {
        self.state.lock().last_error.clone()
    }

    fn deadline_error(&self) -> Error {
        Error::Deadline {
            last: self.last_error(),
            diagnosis: self
                .options
                .explains_timeouts
                .then(|| self.diagnose_timeout()),
        }
    }

    fn debug(&self, text: impl FnOnce() -> String) {
        if let Some(on_debug) = self.options.on_debug {
            on_debug(&text());
        }
    }

    /// Passes a message for the user to [`Options::on_warning`].
    pub fn warn(&self, text: &str) {
        if let Some(on_warning) = self.options.on_warning {
            on_warning(text);
        }
    }
}

/// Returns a request without a message, which announces its deadline to the server.
fn request_until(deadline: Option<Instant>) -> Request<()> {
    let mut request = Request::new(());
    announce_version(&mut request);
    if let Some(deadline) = deadline {
        request.set_timeout(deadline.saturating_duration_since(Instant::now()));
    }
    request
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

#[cfg(test)]
mod tests;
