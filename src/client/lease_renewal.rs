//! Renews a lease until it has expired.
//!
//! A renewal is sent after a third of the time to live. A lost or silent connection is replaced,
//! through any endpoint, for as long as the lease can still be alive.

use std::time::Duration;

use quorate_proto::etcdserverpb::{LeaseKeepAliveRequest, LeaseKeepAliveResponse};
use tokio::{
    sync::mpsc,
    time::{Instant, sleep},
};
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Request, Response, Status};

use crate::{
    client::{Client, Retry},
    connection::{Connection, require_leader},
    error::Error,
    rpc_error::{self, LEASE_NOT_FOUND},
};

/// Pause after a broken stream. Source: etcd 3.7, `client/v3/lease.go`.
const RETRY_PAUSE: Duration = Duration::from_millis(500);

/// Renews the lease once, on a separate stream.
///
/// # Errors
/// `NotFound` if the lease does not exist or has expired, `Unavailable` if the stream ends without
/// a response, or the status with which the call fails.
pub async fn renew_once(
    connection: Connection,
    request: Request<LeaseKeepAliveRequest>,
) -> Result<Response<LeaseKeepAliveResponse>, Status> {
    let (metadata, extensions, message) = request.into_parts();
    let request = Request::from_parts(metadata, extensions, tokio_stream::once(message));
    let mut replies = connection
        .lease()
        .lease_keep_alive(request)
        .await?
        .into_inner();
    match replies.message().await? {
        Some(reply) if reply.ttl > 0 => Ok(Response::new(reply)),
        Some(_) => Err(Status::not_found(LEASE_NOT_FOUND)),
        None => Err(Status::unavailable(
            "the keep-alive stream ended without an answer",
        )),
    }
}

/// Renews the lease until it has expired or may have expired. `on_renewal` is called after each
/// renewal.
///
/// # Errors
/// [`Error::Renewal`], and errors of `on_renewal`.
pub async fn renew_until_expired<E: From<Error>>(
    client: &Client,
    id: i64,
    dial_timeout: Duration,
    mut on_renewal: impl FnMut(&LeaseKeepAliveResponse) -> Result<(), E>,
) -> Result<(), E> {
    // The time to live is unknown before the first response. Until then, the limit is the dial
    // timeout and one second.
    let mut ttl = dial_timeout + Duration::from_secs(1);
    let (renewals, mut renewed) = mpsc::channel(1);
    let mut streams = Box::pin(renew_on_streams(client, id, &renewals));
    loop {
        let reply = tokio::select! {
            biased;
            Some(reply) = renewed.recv() => reply,
            refusal = &mut streams => return Err(refusal.into()),
            Some(reply) = Box::pin(renew_elsewhere(client, id, ttl / 2)) => reply,
            () = sleep(ttl) => return Ok(()),
        };
        if reply.ttl <= 0 {
            return Ok(());
        }
        ttl = Duration::from_secs(reply.ttl.unsigned_abs());
        on_renewal(&reply)?;
    }
}

/// Renews through another endpoint after a delay. The stream stays open, because it may only be
/// slow.
async fn renew_elsewhere(
    client: &Client,
    id: i64,
    delay: Duration,
) -> Option<LeaseKeepAliveResponse> {
    if !client.has_other_endpoints() {
        return None;
    }
    sleep(delay).await;
    client.fail_over("a renewal is overdue");
    // Errors are ignored here, because the stream gets the same refusal and reports it.
    client
        .call_until(
            Some(Instant::now() + delay),
            Retry::Idempotent,
            LeaseKeepAliveRequest { id },
            renew_once,
        )
        .await
        .ok()
}

/// Renews on one stream after another, until the server refuses.
async fn renew_on_streams(
    client: &Client,
    id: i64,
    renewals: &mpsc::Sender<LeaseKeepAliveResponse>,
) -> Error {
    loop {
        let Err(status) = renew_on_stream(client, id, renewals).await;
        if client.has_outdated_credentials(&status) && client.login_error().is_none() {
            client.reconnect(&rpc_error::text(&status));
        } else if rpc_error::is_permanent(&status) && !client.can_leave_learner(&status) {
            if client.login_error().is_some() {
                // The next renewal logs in again.
                client.reconnect(&rpc_error::text(&status));
            }
            return Error::Renewal(Box::new(status));
        } else {
            client.fail_over(&rpc_error::text(&status));
        }
        sleep(RETRY_PAUSE).await;
    }
}

/// Renews on one stream until it fails.
async fn renew_on_stream(
    client: &Client,
    id: i64,
    renewals: &mpsc::Sender<LeaseKeepAliveResponse>,
) -> Result<!, Status> {
    let connection = client.connection_without_deadline().await;
    if let Some(status) = client.login_error() {
        return Err(status);
    }
    // The first renewal opens the stream, because the server does not respond before.
    let (requests, receiver) = mpsc::channel(1);
    requests
        .try_send(LeaseKeepAliveRequest { id })
        .expect("a new channel has room for one");
    let mut request = Request::new(ReceiverStream::new(receiver));
    require_leader(&mut request);
    let mut replies = connection
        .lease()
        .lease_keep_alive(request)
        .await?
        .into_inner();
    let ended = || Status::unavailable("the keep-alive stream ended");
    loop {
        let reply = replies.message().await?.ok_or_else(ended)?;
        renewals.send(reply).await.map_err(|_| ended())?;
        sleep(Duration::from_secs(reply.ttl.unsigned_abs()) / 3).await;
        requests
            .send(LeaseKeepAliveRequest { id })
            .await
            .map_err(|_| ended())?;
    }
}
