//! Acquiring a lock or an election under a lease, and observing an election.
//!
//! A lock or election `NAME` is a queue of keys `NAME/LEASE`. The key that was created first is the
//! holder. Source: etcd 3.7, `client/v3/concurrency`.
//!
//! 1. A lease is granted and renewed for as long as the lock is awaited or held.
//! 2. The client creates its key under that lease.
//! 3. It waits until the key before its own is deleted, and reads the queue again.
//!
//! Each step may be repeated at any member, so a waiter keeps its place when a member fails. The
//! servers' Lock service cannot offer that, because it removes the key of a call that has ended.

use std::{future::pending, ops::ControlFlow, time::Duration};

use bytes::Bytes;
use futures_util::{StreamExt, future::BoxFuture, stream};
use quorate_proto::{
    etcdserverpb::{
        Compare, PutRequest, RangeRequest, RangeResponse, ResponseHeader,
        compare::{CompareTarget, TargetUnion},
        range_request::{SortOrder, SortTarget},
        request_op::Request,
        response_op::Response,
    },
    lease_in_lock_key,
    mvccpb::{Event, KeyValue, event::EventType},
};
use tokio::{sync::oneshot, time::sleep};
use tonic::Status;

use crate::{
    call,
    client::Client,
    connection::require_leader,
    error::Error,
    keys::requests,
    lease::Lease,
    rpc_error::{self, LEASE_NOT_FOUND},
    watcher::{self, Watch},
};

/// Pause before a step is repeated that the cluster has not answered.
const RETRY_PAUSE: Duration = Duration::from_millis(500);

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

    /// Waits until the lock is lost, also by a deletion of its key. It returns `margin` before the
    /// lease may expire, so that the holder can stop before the next one begins. Cancel-safe.
    pub async fn until_lost(&self, margin: Duration) {
        tokio::select! {
            () = self.lease.until_at_risk(margin) => {}
            () = Box::pin(self.until_key_is_gone()) => {}
        }
    }

    /// Waits until the key does not exist. While it cannot be read, only the lease can show a loss.
    async fn until_key_is_gone(&self) {
        let client = &self.lease.client;
        loop {
            match requests::get(client, &self.key, 0).await {
                Ok((None, _)) => return,
                Ok((Some(_), revision)) => {
                    let watch = Watch::key(self.key.clone());
                    watch_until(client, watch, revision, is_deletion).await;
                }
                Err(_) => sleep(RETRY_PAUSE).await,
            }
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
        self.campaign(name, Bytes::new(), ttl_secs, cancel).await
    }

    /// Like [`Client::lock_or_cancel`], but does not wait for another holder.
    ///
    /// # Errors
    /// [`Error::Conflict`] if the lock is held, and those of [`Client::lock_or_cancel`].
    pub async fn try_lock(
        &self,
        name: impl Into<Bytes>,
        ttl_secs: i64,
        cancel: impl Future<Output = ()> + Send,
    ) -> Result<Lock, Error> {
        let cancel = Box::pin(cancel);
        acquire(
            self,
            name.into(),
            Bytes::new(),
            ttl_secs,
            IfHeld::Fail,
            cancel,
        )
        .await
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
        let cancel = Box::pin(cancel);
        acquire(
            self,
            name.into(),
            value.into(),
            ttl_secs,
            IfHeld::Wait,
            cancel,
        )
        .await
    }

    /// Calls `report` with the leader of an election, and again for each new leader or value,
    /// until `report` breaks. It outlasts any outage, and does not repeat its last report afterwards.
    ///
    /// It reads the keys itself, because etcd's gRPC proxy does not add its namespace to `Observe`.
    ///
    /// # Errors
    /// A refusal by the server.
    pub async fn observe<T>(
        &self,
        name: impl Into<Bytes>,
        mut report: impl FnMut(Option<ResponseHeader>, &KeyValue) -> ControlFlow<T>,
    ) -> Result<T, Error> {
        let prefix = Bytes::from([&name.into()[..], b"/"].concat());
        let first = RangeRequest {
            sort_target: SortTarget::Create.into(),
            sort_order: SortOrder::Ascend.into(),
            limit: 1,
            ..requests::with_prefix(&prefix, 0)
        };
        let mut last = None;
        let mut report_if_new = |header, leader: KeyValue| {
            if last.as_ref() == Some(&leader) {
                return ControlFlow::Continue(());
            }
            report(header, last.insert(leader))
        };
        loop {
            let mut queue = until_answered(|| requests::range(self, first.clone())).await?;
            let mut leader_key = None;
            if let Some(leader) = queue.kvs.pop() {
                leader_key = Some(leader.key.clone());
                if let ControlFlow::Break(end) = report_if_new(queue.header, leader) {
                    return Ok(end);
                }
            }
            let watch = match &leader_key {
                Some(key) => Watch::key(key.clone()),
                None => Watch::prefix(prefix.clone()),
            };
            let mut end = None;
            let is_last = |header, event: Event| {
                let is_deletion = event.r#type() == EventType::Delete;
                let kv = event.kv.unwrap_or_default();
                // The first key in an empty queue becomes the leader.
                if *leader_key.get_or_insert_with(|| kv.key.clone()) != kv.key {
                    return false;
                }
                if !is_deletion {
                    end = report_if_new(header, kv).break_value();
                }
                is_deletion || end.is_some()
            };
            let revision = queue.header.unwrap_or_default().revision;
            watch_until(self, watch, revision, is_last).await;
            if let Some(end) = end {
                return Ok(end);
            }
        }
    }
}

/// What a client does if another key is before its own.
#[derive(Clone, Copy, PartialEq, Eq)]
enum IfHeld {
    Wait,
    Fail,
}

/// Waits in the queue `name` under a new lease. After a failure, it revokes the lease.
async fn acquire(
    client: &Client,
    name: Bytes,
    value: Bytes,
    ttl_secs: i64,
    if_held: IfHeld,
    mut cancel: BoxFuture<'_, ()>,
) -> Result<Lock, Error> {
    let mut lease = tokio::select! {
        lease = client.lease(ttl_secs) => lease?,
        // If the lease is granted all the same, it expires.
        () = &mut cancel => return Err(Error::Canceled),
    };
    let waiter = Waiter::new(client, &name, lease.id());
    let first_at = tokio::select! {
        first_at = waiter.join_and_wait(value, if_held) => first_at,
        () = lease.until_lost() => Err(Error::LeaseLost),
        () = &mut cancel => Err(Error::Canceled),
    };
    match first_at {
        Ok(revision) => Ok(Lock {
            key: waiter.key,
            revision,
            lease,
        }),
        Err(error) => {
            // If the revocation fails, the key is deleted when the lease expires.
            let _ = lease.revoke().await;
            Err(error)
        }
    }
}

/// One client's entry in a queue.
struct Waiter<'a> {
    client: &'a Client,
    /// The beginning of all keys of the queue.
    prefix: Bytes,
    key: Bytes,
    lease: i64,
}

impl<'a> Waiter<'a> {
    fn new(client: &'a Client, name: &[u8], lease: i64) -> Self {
        let prefix = [name, b"/"].concat();
        let key = [&prefix, lease_in_lock_key(lease).as_bytes()].concat();
        Self {
            client,
            prefix: prefix.into(),
            key: key.into(),
            lease,
        }
    }

    /// Returns a revision at which the key is the first of its queue. It outlasts any outage, so
    /// the caller must end it when the lease is lost.
    async fn join_and_wait(&self, value: Bytes, if_held: IfHeld) -> Result<i64, Error> {
        let mut queue = until_answered(|| self.join(value.clone())).await?;
        let created = queue.kvs.first().ok_or(Error::LeaseLost)?.create_revision;
        loop {
            let revision = queue.header.unwrap_or_default().revision;
            match &queue.kvs[..] {
                [own] if own.key == self.key => return Ok(revision),
                [own, _] if own.key == self.key && if_held == IfHeld::Fail => {
                    return Err(Error::Conflict("the lock is held".to_owned()));
                }
                [own, previous] if own.key == self.key => {
                    let watch = Watch::key(previous.key.clone());
                    watch_until(self.client, watch, revision, is_deletion).await;
                }
                _ => return Err(Error::LeaseLost),
            }
            queue = until_answered(|| requests::range(self.client, self.last_two(created))).await?;
        }
    }

    /// Creates the key unless an earlier attempt has. Returns it, and the key before it.
    ///
    /// Both happen at one revision. Scripts rely on that: a free lock is acquired at the create
    /// revision of its key.
    async fn join(&self, value: Bytes) -> Result<RangeResponse, Error> {
        let put = Request::RequestPut(PutRequest {
            key: self.key.clone(),
            value,
            lease: self.lease,
            ..PutRequest::default()
        });
        let operations = vec![put, Request::RequestRange(self.last_two(0))];
        let request = requests::conditional(vec![requests::modified_at(&self.key, 0)], operations);
        let mut reply = match call!(self.client, Idempotent, kv.txn(request)).await {
            Err(error) if error.to_string() == LEASE_NOT_FOUND => return Err(Error::LeaseLost),
            reply => reply?,
        };
        if let Some(Response::ResponseRange(queue)) =
            reply.responses.pop().and_then(|it| it.response)
        {
            let header = reply.header;
            return Ok(RangeResponse { header, ..queue });
        }
        let (own, _) = requests::get(self.client, &self.key, 0).await?;
        let created = own.ok_or(Error::LeaseLost)?.create_revision;
        requests::range(self.client, self.last_two(created)).await
    }

    /// Reads the two newest keys that were created up to a revision, the newer one first. The
    /// revision 0 is no limit.
    fn last_two(&self, created_up_to: i64) -> RangeRequest {
        RangeRequest {
            max_create_revision: created_up_to,
            sort_target: SortTarget::Create.into(),
            sort_order: SortOrder::Descend.into(),
            limit: 2,
            keys_only: true,
            ..requests::with_prefix(&self.prefix, 0)
        }
    }
}

fn is_deletion(_: Option<ResponseHeader>, event: Event) -> bool {
    event.r#type() == EventType::Delete
}

/// Passes each event after `revision` to `is_last`, until that returns true or the watch fails.
///
/// The caller must read the queue again in any case. That reports a lasting refusal, and notices a
/// store that was restored meanwhile.
async fn watch_until(
    client: &Client,
    watch: Watch,
    revision: i64,
    mut is_last: impl FnMut(Option<ResponseHeader>, Event) -> bool,
) {
    let connection = client.connection_without_deadline().await;
    let create = watcher::create_request(&Watch {
        start_revision: revision + 1,
        ..watch
    });
    let mut watches = connection.clone().watch();
    let watching = async {
        // The stream stays open on the server until its requests end, which dropping this does.
        let (_open, closed) = oneshot::channel::<()>();
        let requests = stream::iter([create]).chain(stream::pending());
        let mut request = tonic::Request::new(requests.take_until(closed));
        require_leader(&mut request);
        let mut replies = watches.watch(request).await?.into_inner();
        while let Some(reply) = replies.message().await? {
            if reply.canceled || reply.compact_revision != 0 {
                return Err(Status::aborted(watcher::reason(&reply)));
            }
            if reply
                .events
                .into_iter()
                .any(|event| is_last(reply.header, event))
            {
                return Ok(());
            }
        }
        Err(Status::unavailable("the watch has ended"))
    };
    let watched = tokio::select! {
        watched = watching => watched,
        // Without this check, a frozen member would be noticed only by missing pings.
        status = connection.until_unusable(), if client.has_other_endpoints() => Err(status),
    };
    if let Err(status) = watched {
        client.fail_over(&rpc_error::text(&status));
        sleep(RETRY_PAUSE).await;
    }
}

/// Repeats a step for as long as the cluster is unavailable.
async fn until_answered<T, F>(step: impl Fn() -> F) -> Result<T, Error>
where
    F: Future<Output = Result<T, Error>>,
{
    loop {
        match step().await {
            Err(Error::Deadline { .. }) => {}
            Err(Error::Status(status))
                if rpc_error::is_unavailable(&status) || rpc_error::is_timeout(&status) => {}
            answered => return answered,
        }
        sleep(RETRY_PAUSE).await;
    }
}
