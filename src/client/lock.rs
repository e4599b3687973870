//! Acquiring a lock or an election under a lease.
//!
//! 1. A lease is granted and renewed for as long as the lock is awaited or held.
//! 2. One call waits on the server until the lock is acquired or the election won. The server
//!    removes the client's entry from the queue when the call ends.
//! 3. When the connection is lost, the server may remove the entry at any later moment. So the old
//!    entry is not used again: its lease is revoked, and a new lease gets a new entry at the end of
//!    the queue. The same happens if the member is frozen or cut off, and would never answer.

use std::future::pending;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use quorate_proto::{
    etcdserverpb::{
        Compare, ResponseHeader,
        compare::{CompareTarget, TargetUnion},
    },
    v3electionpb::CampaignRequest,
    v3lockpb::LockRequest,
};
use tonic::{Code, Status};

use crate::{call, client::Client, error::Error, lease::Lease, rpc_error};

/// A lock that is held, or the leadership of an election. If this value is dropped, the lock is
/// released when its lease expires.
#[derive(Debug)]
pub struct Lock {
    /// The key that exists while the lock is held.
    pub key: Bytes,
    /// The revision of the store when the lock was acquired.
    pub revision: i64,
    /// The lease of the key. The lock is lost with it.
    pub lease: Lease,
}

impl Lock {
    /// Returns a compare that holds while the lock is held. A paused holder may not know that it
    /// has lost the lock, so only writes that are guarded by this compare are safe.
    pub fn guard(&self) -> Compare {
        Compare {
            key: self.key.clone(),
            target: CompareTarget::Lease.into(),
            target_union: Some(TargetUnion::Lease(self.lease.id())),
            ..Compare::default()
        }
    }

    /// Releases the lock, or resigns the leadership.
    ///
    /// # Errors
    /// Those of [`Lease::revoke`]. The lock is then released when its lease expires.
    pub async fn release(self) -> Result<(), Error> {
        self.lease.revoke().await
    }
}

impl Client {
    /// Waits for a lock, without a time limit. If this client fails, the lock is released after
    /// `ttl_secs` seconds.
    ///
    /// # Errors
    /// A refusal by the server, or [`Error::LeaseLost`].
    pub async fn lock(&self, name: impl Into<Bytes>, ttl_secs: i64) -> Result<Lock, Error> {
        self.lock_or_cancel(name, ttl_secs, pending()).await
    }

    /// Like [`Client::lock`], but leaves the queue when `cancel` completes.
    ///
    /// # Errors
    /// [`Error::Canceled`] when `cancel` completes, and those of [`Client::lock`].
    pub async fn lock_or_cancel(
        &self,
        name: impl Into<Bytes>,
        ttl_secs: i64,
        cancel: impl Future<Output = ()> + Send,
    ) -> Result<Lock, Error> {
        let claim = Claim::Lock { name: name.into() };
        acquire(self, claim, ttl_secs, Box::pin(cancel)).await
    }

    /// Waits until this client leads an election, and publishes `value` to its observers. The rest
    /// is as in [`Client::lock_or_cancel`].
    ///
    /// # Errors
    /// [`Error::Canceled`] when `cancel` completes, [`Error::LeaseLost`] if the lease expires
    /// during the wait, or the error of a failed request.
    pub async fn campaign(
        &self,
        name: impl Into<Bytes>,
        value: impl Into<Bytes>,
        ttl_secs: i64,
        cancel: impl Future<Output = ()> + Send,
    ) -> Result<Lock, Error> {
        let claim = Claim::Leadership {
            name: name.into(),
            value: value.into(),
        };
        acquire(self, claim, ttl_secs, Box::pin(cancel)).await
    }
}

/// What a client waits for.
#[derive(Clone)]
enum Claim {
    Lock { name: Bytes },
    Leadership { name: Bytes, value: Bytes },
}

/// The common part of the responses to both kinds of claims.
struct Granted {
    key: Bytes,
    header: Option<ResponseHeader>,
}

/// Queues under one lease after another, until the claim is granted or fails permanently.
async fn acquire(
    client: &Client,
    claim: Claim,
    ttl_secs: i64,
    mut cancel: BoxFuture<'_, ()>,
) -> Result<Lock, Error> {
    loop {
        let mut lease = tokio::select! {
            lease = client.lease(ttl_secs) => lease?,
            // If the lease is granted all the same, it expires.
            () = &mut cancel => return Err(Error::Canceled),
        };
        let answer = tokio::select! {
            answer = wait_in_queue(client, claim.clone(), lease.id()) => answer,
            () = lease.until_lost() => Err(Error::LeaseLost),
            () = &mut cancel => Err(Error::Canceled),
        };
        match answer {
            Ok(Granted { key, header }) => {
                return Ok(Lock {
                    key,
                    revision: header.unwrap_or_default().revision,
                    lease,
                });
            }
            Err(Error::Status(status))
                if rpc_error::is_unavailable(&status) || rpc_error::is_timeout(&status) =>
            {
                client.fail_over(&rpc_error::text(&status));
            }
            Err(error) => {
                // If the revocation fails, the queue entry is removed when the lease expires.
                let _ = lease.revoke().await;
                return Err(without_unknown_code(error));
            }
        }
        // The old entry must not stay in the queue ahead of the new one.
        tokio::select! {
            revoked = lease.revoke_with_retries() => revoked?,
            () = &mut cancel => return Err(Error::Canceled),
        }
    }
}

/// Waits until the server grants the claim. Fails with `Unavailable` if the cluster continues without
/// that member: the entry would become the first unnoticed, and block all others.
async fn wait_in_queue(client: &Client, claim: Claim, lease: i64) -> Result<Granted, Error> {
    let connection = client.connection(client.deadline()).await?;
    tokio::select! {
        answer = request(client, claim, lease) => answer,
        () = Box::pin(client.until_left_behind(&connection)) => {
            let status = Status::unavailable("the member has lost its cluster");
            Err(Error::Status(Box::new(status)))
        }
    }
}

/// Sends the claim. The request has no deadline.
/// It may have queued before the leader was lost, so the caller repeats it under another lease.
async fn request(client: &Client, claim: Claim, lease: i64) -> Result<Granted, Error> {
    match claim {
        Claim::Lock { name } => {
            let request = LockRequest { name, lease };
            let reply = call!(client, UnlessLeaderless, lock.lock(request), until = None).await?;
            Ok(Granted {
                key: reply.key,
                header: reply.header,
            })
        }
        Claim::Leadership { name, value } => {
            let request = CampaignRequest { name, lease, value };
            let reply = call!(
                client,
                UnlessLeaderless,
                election.campaign(request),
                until = None
            )
            .await?;
            Ok(Granted {
                key: reply.leader.unwrap_or_default().key,
                header: reply.header,
            })
        }
    }
}

/// The lock and election services report their own errors with the code Unknown. This keeps only
/// the message.
fn without_unknown_code(error: Error) -> Error {
    match error {
        Error::Status(status) if rpc_error::code(&status) == Code::Unknown => {
            Error::Other(status.message().to_owned())
        }
        error => error,
    }
}
