//! `lease keep-alive`: renews a lease once, or repeatedly until it has expired.
//!
//! A renewal is sent after a third of the time to live. A lost or silent connection is replaced,
//! through any endpoint, for as long as the lease can still be alive.

use super::lease_id;
use crate::cmd::{
    client::{Client, Connection, Retry, require_leader},
    context::Context,
    error::{CliError, Kind},
    gotext::Hex16,
    output::{self, Format, Reply},
    rpc_error::{self, LEASE_NOT_FOUND},
};
use quorate_proto::etcdserverpb::{LeaseKeepAliveRequest, LeaseKeepAliveResponse};
use std::{ffi::OsString, time::Duration};
use tokio::{
    sync::mpsc,
    time::{Instant, sleep, timeout_at},
};
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Code, Request, Response, Status, Streaming};

/// Pause after a broken stream. Source: etcd's client.
const RETRY_PAUSE: Duration = Duration::from_millis(500);

/// Keep a lease alive
#[derive(Clone, Debug, clap::Args)]
#[command(override_usage = "quorate lease keep-alive [options] <leaseID>")]
pub struct Args {
    /// Lease, in hexadecimal
    #[arg(value_name = "ID", num_args = 0..)]
    args: Vec<OsString>,

    /// Renew once and exit
    #[arg(long)]
    once: bool,
}

impl Args {
    pub async fn run(self, context: &Context) -> Result<(), CliError> {
        let [id] = &self.args[..] else {
            return Err(CliError::bad_args("lease keep-alive command needs lease ID as argument"));
        };
        let id = lease_id(id)?;
        let session = context.session()?;
        if self.once {
            let reply = session.client.call(Retry::Idempotent, LeaseKeepAliveRequest { id }, renew_once).await;
            let reply = reply.map_err(|error| CliError::from(error).with_kind(Kind::Connection))?;
            return session.output.print(Reply::LeaseKeepAlive(&reply));
        }
        session.client.check_reachable().await?;
        let print = |reply: &LeaseKeepAliveResponse| session.output.print(Reply::LeaseKeepAlive(reply));
        renew_until_expired(&session.client, id, context.global.dial_timeout, print).await?;
        if session.output.format() == Format::Simple {
            output::line(&format!("lease {} expired or revoked.", Hex16(id)))?;
        }
        Ok(())
    }
}

/// Renews the lease once, on a separate stream.
async fn renew_once(
    connection: Connection,
    request: Request<LeaseKeepAliveRequest>,
) -> Result<Response<LeaseKeepAliveResponse>, Status> {
    let (metadata, extensions, message) = request.into_parts();
    let request = Request::from_parts(metadata, extensions, tokio_stream::once(message));
    let mut replies = connection.lease().lease_keep_alive(request).await?.into_inner();
    match replies.message().await? {
        Some(reply) if reply.ttl > 0 => Ok(Response::new(reply)),
        Some(_) => Err(Status::not_found(LEASE_NOT_FOUND)),
        None => Err(Status::unavailable("the keep-alive stream ended without an answer")),
    }
}

/// Renews the lease until it has expired or may have expired. `on_renewal` is called after each
/// renewal.
///
/// # Errors
/// A refusal by the server (exit code 2), and errors of `on_renewal`.
pub async fn renew_until_expired(
    client: &Client,
    id: i64,
    dial_timeout: Duration,
    mut on_renewal: impl FnMut(&LeaseKeepAliveResponse) -> Result<(), CliError>,
) -> Result<(), CliError> {
    // The time to live is unknown before the first response. Until then, the limit is the dial
    // timeout and one second.
    let mut alive_until = Instant::now() + dial_timeout + Duration::from_secs(1);
    loop {
        let Ok(connection) = timeout_at(alive_until, client.connection_without_deadline()).await else { return Ok(()) };
        let opened = timeout_at(client.attempt_deadline(alive_until), open(client, connection, id))
            .await
            .unwrap_or_else(|_| Err(silence()));
        let status = match opened {
            Ok((requests, replies)) => match renew(client, id, requests, replies, &mut alive_until, &mut on_renewal).await? {
                None => return Ok(()),
                Some(status) => status,
            },
            Err(status) => status,
        };
        if client.can_refresh_token(&status) && client.login_error().is_none() && Instant::now() < alive_until {
            client.reconnect(&rpc_error::text(&status));
            sleep(RETRY_PAUSE).await;
            continue;
        }
        let lost = rpc_error::is_transport(&status) || matches!(status.code(), Code::Unavailable | Code::Internal);
        if !lost {
            return Err(CliError::new(Kind::Connection, rpc_error::text(&status)));
        }
        if Instant::now() >= alive_until {
            return Ok(());
        }
        client.fail_over(&rpc_error::text(&status));
        sleep(RETRY_PAUSE.min((alive_until - Instant::now()) / 4)).await;
    }
}

fn silence() -> Status {
    Status::unavailable("no answer in time")
}

type Requests = mpsc::Sender<LeaseKeepAliveRequest>;

/// Opens a stream and sends the first renewal with it, because the server does not respond before.
async fn open(client: &Client, connection: Connection, id: i64) -> Result<(Requests, Streaming<LeaseKeepAliveResponse>), Status> {
    if let Some(status) = client.login_error() {
        return Err(status);
    }
    // Only one renewal is in progress at a time.
    let (requests, receiver) = mpsc::channel(1);
    requests.try_send(LeaseKeepAliveRequest { id }).expect("a new channel has room for one");
    let mut request = Request::new(ReceiverStream::new(receiver));
    require_leader(&mut request);
    let replies = connection.lease().lease_keep_alive(request).await?.into_inner();
    Ok((requests, replies))
}

/// Renews the lease on one stream. Returns `None` when the lease has expired, or the status that
/// ended the stream.
async fn renew(
    client: &Client,
    id: i64,
    requests: Requests,
    mut replies: Streaming<LeaseKeepAliveResponse>,
    alive_until: &mut Instant,
    on_renewal: &mut impl FnMut(&LeaseKeepAliveResponse) -> Result<(), CliError>,
) -> Result<Option<Status>, CliError> {
    let ended = || Some(Status::unavailable("the keep-alive stream ended"));
    loop {
        let reply = match timeout_at(client.attempt_deadline(*alive_until), replies.message()).await {
            Err(_) => return Ok(Some(silence())),
            Ok(Err(status)) => return Ok(Some(status)),
            Ok(Ok(None)) => return Ok(ended()),
            Ok(Ok(Some(reply))) => reply,
        };
        let Some(ttl) = u64::try_from(reply.ttl).ok().filter(|ttl| *ttl > 0) else { return Ok(None) };
        let ttl = Duration::from_secs(ttl);
        *alive_until = Instant::now() + ttl;
        on_renewal(&reply)?;
        sleep(ttl / 3).await;
        if requests.send(LeaseKeepAliveRequest { id }).await.is_err() {
            return Ok(ended());
        }
    }
}
