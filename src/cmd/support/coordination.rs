//! Acquiring a lock or an election under a lease: what `lock` and `elect` share.
//!
//! 1. A lease is granted and renewed for as long as the command runs.
//! 2. One call waits on the server until the lock is acquired or the election won. The server
//!    removes the client's entry from the queue when the call ends.
//! 3. When the connection is lost, the server may remove the entry at any later moment. So the old
//!    entry is not used again: its lease is revoked, and a new lease gets a new entry at the end of
//!    the queue.

use std::{pin::Pin, time::Duration};

use quorate_proto::etcdserverpb::{
    LeaseGrantRequest, LeaseRevokeRequest, RangeRequest, RangeResponse,
};
use tokio::time::{Instant, sleep};
use tonic::{Code, Request, Response, Status};

use super::{
    client::{Client, Connection, Retry, RpcError, call},
    context::{Context, Session},
    error::{CliError, Kind},
    rpc_error::{
        LEASE_NOT_FOUND, {self},
    },
    signals::Signals,
};
use crate::cmd::lease;

/// Default time to live of a lease: how long an unreachable leader blocks the next one.
/// Source: etcd 3.7, `client/v3/concurrency/session.go`.
pub(crate) const DEFAULT_TTL_SECS: i64 = 60;
/// Pause between attempts to revoke the old lease.
const RETRY_PAUSE: Duration = Duration::from_millis(500);

/// A lease that is renewed while [`Lease::until_lost`] is polled.
pub(crate) struct Lease<'c> {
    client: &'c Client,
    id: i64,
    renewals: Pin<Box<dyn Future<Output = Result<(), CliError>> + 'c>>,
    is_lost: bool,
}

impl<'c> Lease<'c> {
    /// Grants a lease. Fails if the server refuses, or does not respond in time.
    async fn grant(client: &'c Client, ttl: i64, dial_timeout: Duration) -> Result<Self, CliError> {
        let request = LeaseGrantRequest { ttl, id: 0 };
        let id = call!(client, Idempotent, lease.lease_grant(request))
            .await?
            .id;
        // The first renewal may take as long as the lease lives. The renewal adds one second to
        // this limit, so one is subtracted here.
        let patience = dial_timeout.max(Duration::from_secs(ttl.unsigned_abs().saturating_sub(1)));
        Ok(Self {
            client,
            id,
            renewals: Box::pin(lease::renew_until_expired(client, id, patience, |_| Ok(()))),
            is_lost: false,
        })
    }

    pub(crate) fn is_lost(&self) -> bool {
        self.is_lost
    }

    /// Renews the lease until it is lost.
    pub(crate) async fn until_lost(&mut self) {
        if !self.is_lost {
            // Whatever the result, the lease is no longer renewed.
            let _ = self.renewals.as_mut().await;
            self.is_lost = true;
        }
    }

    /// Revokes the lease, which deletes the keys attached to it.
    ///
    /// # Errors
    /// Refusals by the server, except that the lease no longer exists.
    pub(crate) async fn revoke(self) -> Result<(), CliError> {
        // Another client may hold the lock by now, so the loss must be reported without a wait.
        if self.is_lost {
            Ok(())
        } else {
            self.try_revoke().await
        }
    }

    /// Revokes the lease, with retries for as long as it may live. Otherwise the old entry would
    /// stay in the queue ahead of the new one.
    async fn revoke_with_retries(self, ttl: i64) -> Result<(), CliError> {
        let until = Instant::now() + Duration::from_secs(ttl.unsigned_abs());
        loop {
            // A server also needs a moment to notice that the old call has ended.
            sleep(RETRY_PAUSE).await;
            match self.try_revoke().await {
                Err(_) if Instant::now() < until => {}
                revoked => return revoked,
            }
        }
    }

    async fn try_revoke(&self) -> Result<(), CliError> {
        // Idempotent: a second revocation finds no such lease.
        match call!(
            self.client,
            Idempotent,
            lease.lease_revoke(LeaseRevokeRequest { id: self.id })
        )
        .await
        {
            Err(error) if error.to_string() != LEASE_NOT_FOUND => Err(error.into()),
            _ => Ok(()),
        }
    }
}

/// Why the wait ended without a response.
enum Ended {
    BySignal,
    LeaseLost,
    Refused(RpcError),
}

/// Sends the request that `request` makes for a lease, and waits for the response without a time
/// limit.
///
/// # Errors
/// A refusal by the server, a signal, or the loss of the lease, which is reported as
/// `expired_text`: exit code 1.
pub(crate) async fn acquire<'c, Q, A, F, Fut>(
    session: &'c Session,
    context: &Context,
    ttl: i64,
    expired_text: &'static str,
    signals: &mut Signals,
    request: impl Fn(i64) -> Q,
    rpc: F,
) -> Result<(A, Lease<'c>), CliError>
where
    Q: Clone + Sync,
    A: Send,
    F: Fn(Connection, Request<Q>) -> Fut + Sync,
    Fut: Future<Output = Result<Response<A>, Status>> + Send,
{
    let client = &session.client;
    loop {
        let mut lease = tokio::select! {
            granted = Lease::grant(client, ttl, context.global.dial_timeout) => granted?,
            // If the lease is granted all the same, it expires.
            () = signals.wait() => return Err(CliError::new(Kind::General, "context canceled")),
        };
        let ended = tokio::select! {
            answer = client.call_until(None, Retry::AtMostOnce, request(lease.id), &rpc) => match answer {
                Ok(answer) => return Ok((answer, lease)),
                Err(error) => Ended::Refused(error),
            },
            () = lease.until_lost() => Ended::LeaseLost,
            () = signals.wait() => Ended::BySignal,
        };
        let error = match ended {
            Ended::Refused(RpcError::Status(status)) if is_unavailable(&status) => {
                client.fail_over(&rpc_error::text(&status));
                None
            }
            Ended::Refused(RpcError::Status(status)) => Some(refusal(&status)),
            Ended::Refused(error) => Some(error.into()),
            Ended::LeaseLost => Some(CliError::new(Kind::General, expired_text)),
            Ended::BySignal => Some(CliError::new(Kind::General, "context canceled")),
        };
        if let Some(error) = error {
            // If the revocation fails, the queue entry is removed when the lease expires.
            drop(lease.revoke().await);
            return Err(error);
        }
        tokio::select! {
            revoked = lease.revoke_with_retries(ttl) => revoked?,
            () = signals.wait() => return Err(CliError::new(Kind::General, "context canceled")),
        }
    }
}

/// Whether a status means that the member is unavailable.
pub(crate) fn is_unavailable(status: &Status) -> bool {
    rpc_error::is_connection_error(status) || status.code() == Code::Unavailable
}

/// The lock and election services report their own errors with the code Unknown. Only the message
/// is printed.
fn refusal(status: &Status) -> CliError {
    let text = if rpc_error::code(status) == Code::Unknown {
        status.message().to_owned()
    } else {
        rpc_error::text(status)
    };
    CliError::new(Kind::General, text)
}

/// Reads one key.
pub(crate) async fn get_key(client: &Client, key: bytes::Bytes) -> Result<RangeResponse, CliError> {
    let request = RangeRequest {
        key,
        ..RangeRequest::default()
    };
    Ok(call!(client, Idempotent, kv.range(request)).await?)
}
