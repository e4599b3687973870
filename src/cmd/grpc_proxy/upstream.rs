//! The proxy's connection to the cluster.
//!
//! All calls go to one member, so that a client reads its own writes. That member is checked every
//! second and after each lost call. If it fails the check, new calls go to another member.

use std::{
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};

use anyhow::anyhow;
use bytes::Bytes;
use futures_util::{
    StreamExt,
    stream::{
        BoxStream, FuturesUnordered, {self},
    },
};
use parking_lot::Mutex;
use quorate_net::{
    http_limits::{
        Windows, {self},
    },
    tls::connect::Connector,
};
use quorate_proto::{
    Encoded,
    etcdserverpb::{MemberListResponse, StatusResponse},
};
use rand::seq::SliceRandom;
use tokio::{
    sync::{Notify, watch},
    time::{Instant, sleep, timeout},
};
use tonic::{
    Code, Extensions, Request, Status, Streaming, client::Grpc, metadata::MetadataValue,
    transport::Channel,
};

use super::{
    flags::Flags,
    wire::{Call, MEMBER_LIST, REQUIRE_LEADER, decode},
};
use crate::cmd::support::{client::address, proxy::endpoints::DIAL_TIMEOUT, rpc_error};

const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// If the member in use does not answer a check within this time, the proxy tries another one.
const CHECK_TIMEOUT: Duration = Duration::from_secs(2);
/// Pause before a call or a check is repeated.
pub(crate) const RETRY_PAUSE: Duration = Duration::from_millis(50);
/// Least time between keep-alive pings. etcd's servers close connections that ping more often.
const PING_INTERVAL_MIN: Duration = Duration::from_secs(10);
/// Connections for watches to one member. Several are needed, because each has a limit of streams.
const WATCH_CONNECTIONS: usize = 16;

/// The members, with the one in use first.
pub(crate) struct Upstream {
    links: Mutex<Vec<Arc<MemberConnections>>>,
    check_now: Notify,
    switches: watch::Sender<()>,
}

/// The connections to one member. They are opened when they are needed.
pub(crate) struct MemberConnections {
    pub url: String,
    pub connector: Connector,
    client: Grpc<Channel>,
    /// Separate connections, so that watches cannot use up the streams for other calls.
    watch_clients: Vec<Grpc<Channel>>,
    watches_opened: AtomicUsize,
}

impl Upstream {
    /// Begins with a random member, so that several proxies spread their load.
    pub(crate) fn new(flags: &Flags, mut endpoints: Vec<String>) -> anyhow::Result<Self> {
        endpoints.shuffle(&mut rand::rng());
        let links = endpoints
            .iter()
            .map(|endpoint| MemberConnections::new(flags, endpoint))
            .collect::<Result<_, _>>()?;
        Ok(Self {
            links: Mutex::new(links),
            check_now: Notify::new(),
            switches: watch::Sender::new(()),
        })
    }

    pub(crate) fn current(&self) -> Arc<MemberConnections> {
        Arc::clone(&self.links.lock()[0])
    }

    /// Returns a receiver that is notified when another member becomes the current one.
    pub(crate) fn switches(&self) -> watch::Receiver<()> {
        self.switches.subscribe()
    }

    /// Sends one request and returns its one response.
    pub(crate) async fn unary(&self, call: &Call, request: Bytes) -> Result<Bytes, Status> {
        only_message(self.send(call, request).await?)
            .await
            .map_err(for_client)
    }

    /// Sends one request and returns its responses.
    pub(crate) async fn send(
        &self,
        call: &Call,
        request: Bytes,
    ) -> Result<Streaming<Bytes>, Status> {
        let (_, responses) = self
            .open(call, &mut || stream::iter([request.clone()]).boxed())
            .await?;
        Ok(responses)
    }

    /// Starts a call. It is repeated for up to [`DIAL_TIMEOUT`], unless that could write twice.
    pub(crate) async fn open(
        &self,
        call: &Call,
        requests: &mut (dyn FnMut() -> BoxStream<'static, Bytes> + Send),
    ) -> Result<(Arc<MemberConnections>, Streaming<Bytes>), Status> {
        let deadline = Instant::now() + DIAL_TIMEOUT;
        let is_read = matches!(call.method(), "Range" | "RangeStream" | "Watch");
        loop {
            let link = self.current();
            let status = match link.open(call, requests()).await {
                Ok(responses) => return Ok((link, responses)),
                Err(status) if rpc_error::is_connection_error(&status) => status,
                Err(status) => return Err(status),
            };
            self.check_now.notify_one();
            if Instant::now() >= deadline || !(is_read || rpc_error::was_not_processed(&status)) {
                return Err(for_client(status));
            }
            sleep(RETRY_PAUSE).await;
        }
    }

    /// Keeps a usable member first in the list. Calls `on_usable` with its URL after each good
    /// check.
    pub(crate) async fn supervise(&self, on_usable: impl Fn(&str)) {
        let mut was_usable = true;
        loop {
            let current = self.current();
            let checked = current.check().await;
            if let Err(error) = &checked {
                if was_usable {
                    tracing::warn!(endpoint = current.url, error, "the member is not usable");
                }
                self.switch().await;
            } else {
                on_usable(&current.url);
            }
            was_usable = checked.is_ok();
            sleep(RETRY_PAUSE).await;
            tokio::select! {
                () = sleep(CHECK_INTERVAL) => {}
                () = self.check_now.notified() => {}
            }
        }
    }

    async fn switch(&self) {
        let others = self.links.lock()[1..].to_vec();
        let mut checks: FuturesUnordered<_> = others
            .iter()
            .map(async |link| link.check().await.map(|()| &link.url))
            .collect();
        while let Some(checked) = checks.next().await {
            if let Ok(url) = checked {
                tracing::info!(endpoint = url, "switching to another member");
                self.links.lock().sort_by_key(|link| link.url != *url);
                return self.switches.send_replace(());
            }
        }
    }

    /// Replaces the endpoints by the cluster's voting members at intervals, if the flags ask for
    /// it.
    pub(crate) async fn follow_members(&self, flags: &Flags) {
        while !flags.endpoints_auto_sync_interval.is_zero() {
            sleep(flags.endpoints_auto_sync_interval).await;
            if let Err(error) = self.update_members(flags).await {
                tracing::warn!(%error, "cannot update the endpoints");
            }
        }
    }

    async fn update_members(&self, flags: &Flags) -> anyhow::Result<()> {
        let list: MemberListResponse = decode(
            &timeout(
                DIAL_TIMEOUT,
                self.unary(&Call::new(MEMBER_LIST), Bytes::new()),
            )
            .await??,
        )?;
        let urls: Vec<_> = list
            .members
            .into_iter()
            .filter(|member| !member.is_learner)
            .flat_map(|member| member.client_ur_ls)
            .collect();
        anyhow::ensure!(!urls.is_empty(), "no member has a client URL");
        let mut links = self.links.lock();
        for url in &urls {
            if links.iter().all(|link| link.url != *url) {
                links.push(MemberConnections::new(flags, url)?);
                tracing::info!(endpoint = url, "added an endpoint");
            }
        }
        // The member in use stays until it fails.
        let current = links[0].url.clone();
        links.retain(|link| link.url == current || urls.contains(&link.url));
        Ok(())
    }
}

impl MemberConnections {
    fn new(flags: &Flags, endpoint: &str) -> anyhow::Result<Arc<Self>> {
        let url = address(endpoint, flags.dials_with_tls()).map_err(|error| anyhow!("{error}"))?;
        let tls = (url.starts_with("https:") || url.starts_with("unixs:"))
            .then(|| flags.client_tls())
            .transpose()?;
        let connector = Connector::new(&url, tls.as_ref())?;
        let mut settings = http_limits::endpoint(connector.uri(), Windows::PROXY)
            .connect_timeout(DIAL_TIMEOUT)
            .http2_keep_alive_interval(flags.dial_keepalive_time.max(PING_INTERVAL_MIN))
            .keep_alive_while_idle(flags.permit_without_stream);
        if !flags.dial_keepalive_timeout.is_zero() {
            settings = settings.keep_alive_timeout(flags.dial_keepalive_timeout);
        }
        let (_, response_bytes_max) = flags.message_limits();
        let connect = || {
            Grpc::new(settings.connect_with_connector_lazy(connector.clone()))
                .max_decoding_message_size(response_bytes_max)
        };
        let client = connect();
        let watch_clients = (0..WATCH_CONNECTIONS).map(|_| connect()).collect();
        Ok(Arc::new(Self {
            url,
            connector,
            client,
            watch_clients,
            watches_opened: AtomicUsize::new(0),
        }))
    }

    /// Starts a call, with one attempt.
    pub(crate) async fn open(
        &self,
        call: &Call,
        requests: BoxStream<'static, Bytes>,
    ) -> Result<Streaming<Bytes>, Status> {
        let path = call
            .path
            .parse()
            .map_err(|_| Status::unimplemented("malformed method name"))?;
        let mut client = if call.method() == "Watch" {
            self.watch_clients
                [self.watches_opened.fetch_add(1, Ordering::Relaxed) % WATCH_CONNECTIONS]
                .clone()
        } else {
            self.client.clone()
        };
        client
            .ready()
            .await
            .map_err(|error| Status::from_error(error.into()))?;
        let request =
            Request::from_parts(call.metadata.clone(), Extensions::new(), Requests(requests));
        Ok(client.streaming(request, path, Encoded).await?.into_inner())
    }

    /// Checks that the member answers, votes and has a leader.
    async fn check(&self) -> Result<(), String> {
        let mut call = Call::new("/etcdserverpb.Maintenance/Status");
        call.metadata
            .insert(REQUIRE_LEADER, MetadataValue::from_static("true"));
        let asking = async {
            decode(
                &only_message(
                    self.open(&call, stream::iter([Bytes::new()]).boxed())
                        .await?,
                )
                .await?,
            )
        };
        match timeout(CHECK_TIMEOUT, asking)
            .await
            .map_err(|_| "no answer in time")?
            .map_err(for_client)
        {
            Ok(StatusResponse {
                is_learner: true, ..
            }) => Err("it is a learner".to_owned()),
            Err(status) if status.code() == Code::Unavailable => Err(status.message().to_owned()),
            // Servers check the leader first. So a refusal for a missing login also proves a
            // leader.
            _ => Ok(()),
        }
    }
}

/// Wraps a stream to hide its lifetime. Otherwise the compiler cannot prove that a call is `Send`.
struct Requests(BoxStream<'static, Bytes>);

impl stream::Stream for Requests {
    type Item = Bytes;

    fn poll_next(
        mut self: std::pin::Pin<&mut Self>,
        context: &mut std::task::Context<'_>,
    ) -> std::task::Poll<Option<Bytes>> {
        self.0.poll_next_unpin(context)
    }
}

/// Converts the error of a lost connection to the gRPC code that clients expect for it.
pub(crate) fn for_client(status: Status) -> Status {
    if status.message() == tonic::TimeoutExpired(()).to_string() {
        Status::deadline_exceeded("context deadline exceeded")
    } else if rpc_error::is_connection_error(&status) {
        Status::unavailable(format!(
            "the proxy has no connection to the cluster: {}",
            status.message()
        ))
    } else {
        status
    }
}

/// Reads a stream that must consist of one message.
pub(crate) async fn only_message(mut messages: Streaming<Bytes>) -> Result<Bytes, Status> {
    match (messages.message().await?, messages.message().await?) {
        (Some(message), None) => Ok(message),
        _ => Err(Status::internal("expected exactly one message")),
    }
}
