//! The lock of `stm`. Each waiting client has a key with its lease; the oldest key holds the lock.

use std::time::Duration;

use bytes::Bytes;
use futures_util::{StreamExt, TryStreamExt, stream};
use quorate_proto::{
    etcdserverpb::{
        LeaseGrantRequest, LeaseGrantResponse, LeaseKeepAliveRequest, LeaseRevokeRequest,
        RangeRequest, RangeResponse, TxnRequest, TxnResponse, WatchCreateRequest,
        range_request::{SortOrder, SortTarget},
    },
    v3lockpb::{LockRequest, UnlockRequest},
};

use crate::connection::{
    failure::Failure, method, pool::Pool, requests, watch_stream::WatchStream,
};

const NAME: &str = "stmlock";
const TTL_SECONDS: i64 = 60;
const RENEWAL_INTERVAL: Duration = Duration::from_secs(20);
/// Limit of concurrent grants and revocations.
const LEASES_AT_ONCE: usize = 100;

pub(crate) struct Lock<'a> {
    pool: &'a Pool,
    name: String,
    /// The lease id of each client.
    leases: Vec<i64>,
    uses_service: bool,
}

impl<'a> Lock<'a> {
    /// Grants the leases. With `uses_service`, the server waits for the lock instead of the client.
    pub(crate) async fn new(
        pool: &'a Pool,
        prefix: &str,
        clients: usize,
        uses_service: bool,
    ) -> Result<Self, Failure> {
        let request = LeaseGrantRequest {
            ttl: TTL_SECONDS,
            id: 0,
        };
        let grants = stream::iter(0..clients)
            .map(|client| pool.call::<LeaseGrantResponse>(client, method::GRANT, &request));
        let leases = grants
            .buffered(LEASES_AT_ONCE)
            .map_ok(|lease| lease.id)
            .try_collect()
            .await?;
        Ok(Lock {
            pool,
            name: format!("{prefix}{NAME}"),
            leases,
            uses_service,
        })
    }

    /// Renews the leases until that fails.
    pub(crate) async fn keep_alive(&self) -> Failure {
        loop {
            tokio::time::sleep(RENEWAL_INTERVAL).await;
            for &id in &self.leases {
                if let Err(failure) = self
                    .pool
                    .send(0, method::KEEP_ALIVE, &LeaseKeepAliveRequest { id })
                    .await
                {
                    return failure;
                }
            }
        }
    }

    /// Revokes the leases.
    pub(crate) async fn close(&self) -> Result<(), Failure> {
        let revoke = |id| async move {
            self.pool
                .send(0, method::REVOKE, &LeaseRevokeRequest { id })
                .await
        };
        stream::iter(self.leases.iter().copied())
            .map(revoke)
            .buffered(LEASES_AT_ONCE)
            .try_collect()
            .await
    }

    /// Runs `work` while `client` holds the lock.
    pub(crate) async fn around(
        &self,
        client: usize,
        work: impl Future<Output = Result<(), Failure>>,
    ) -> Result<(), Failure> {
        let key = Bytes::from(format!("{}/{:x}", self.name, self.leases[client]));
        let outcome =
            match tokio::time::timeout(self.pool.timeout, self.lock(client, key.clone())).await {
                Ok(Ok(())) => work.await,
                Ok(failed) => failed,
                Err(_) => Err(Failure::Timeout(self.pool.timeout)),
            };
        // The key is removed after a failure too, or it would block all other clients.
        let unlocked = if self.uses_service {
            self.pool
                .send(client, method::UNLOCK, &UnlockRequest { key })
                .await
        } else {
            self.pool
                .send(
                    client,
                    method::DELETE,
                    &requests::deletion(requests::one_key(key)),
                )
                .await
        };
        outcome.and(unlocked)
    }

    async fn lock(&self, client: usize, key: Bytes) -> Result<(), Failure> {
        let pool = self.pool;
        let lease = self.leases[client];
        if self.uses_service {
            return pool
                .send(
                    client,
                    method::LOCK,
                    &LockRequest {
                        name: self.name.clone().into(),
                        lease,
                    },
                )
                .await;
        }
        // A put moves a key to the end of the queue, even if it is left from a failed unlock.
        let newest = |max_mod_revision| RangeRequest {
            limit: 1,
            max_mod_revision,
            sort_target: SortTarget::Mod.into(),
            sort_order: SortOrder::Descend.into(),
            ..requests::with_prefix(&format!("{}/", self.name))
        };
        let success = vec![
            requests::get(newest(0)),
            requests::put(key, Bytes::new(), lease),
        ];
        let queued: TxnResponse = pool
            .call(
                client,
                method::TXN,
                &TxnRequest {
                    success,
                    ..TxnRequest::default()
                },
            )
            .await?;
        if requests::ranges(&queued).all(|others| others.kvs.is_empty()) {
            return Ok(());
        }
        loop {
            let ahead: RangeResponse = pool
                .call(
                    client,
                    method::RANGE,
                    &newest(requests::revision(&queued.header) - 1),
                )
                .await?;
            let Some(previous) = ahead.kvs.first() else {
                return Ok(());
            };
            let start_revision = requests::revision(&ahead.header) + 1;
            let mut stream = WatchStream::open(pool, client).await?;
            stream
                .create(WatchCreateRequest {
                    key: previous.key.clone(),
                    start_revision,
                    ..Default::default()
                })
                .await?;
            stream.receive_events(1).await?;
        }
    }
}
