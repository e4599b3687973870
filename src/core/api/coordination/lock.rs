//! The Lock service.

use quorate_proto::{
    etcdserverpb::ResponseHeader,
    v3lockpb::{LockRequest, LockResponse, UnlockRequest, UnlockResponse, lock_server},
};
use tonic::{Request, Response, Status};

use super::{
    error::CoordinationError,
    local_client::{CallerClient, LocalClient},
    queue::{self, Joined, LeaseOwner},
    queue_entry::QueueEntry,
    waiting_call::{Responder, spawn_call},
};

/// Serves `v3lockpb.Lock`.
#[derive(Clone)]
pub(crate) struct LockService {
    local: LocalClient,
}

impl LockService {
    pub(crate) fn new(local: LocalClient) -> Self {
        Self { local }
    }
}

#[tonic::async_trait]
impl lock_server::Lock for LockService {
    async fn lock(&self, request: Request<LockRequest>) -> Result<Response<LockResponse>, Status> {
        let (client, request) = self.local.accept_request(request)?;
        spawn_call(|responder| lock(client, request, responder))
            .await
            .map(Response::new)
    }

    async fn unlock(
        &self,
        request: Request<UnlockRequest>,
    ) -> Result<Response<UnlockResponse>, Status> {
        let (client, request) = self.local.accept_request(request)?;
        let header = client.delete(request.key).await?;
        Ok(Response::new(UnlockResponse {
            header: Some(header),
        }))
    }
}

/// Acquires the lock.
///
/// The key remains only if the client receives the response, or held the lock before.
async fn lock(client: CallerClient, request: LockRequest, mut responder: Responder<LockResponse>) {
    let (entry, joined) =
        match queue::join(&client, &request.name, request.lease, bytes::Bytes::new()).await {
            Ok(joined) => joined,
            Err(status) => {
                responder.send(Err(status));
                return;
            }
        };
    let revision = joined.revision;
    let was_holder = joined.is_first && joined.found.is_some();
    let outcome = responder
        .unless_disconnected(wait_until_first(&client, &entry, joined))
        .await;
    let answer = |header| LockResponse {
        header: Some(header),
        key: entry.key.clone(),
    };
    let outcome = outcome.map(|acquired| acquired.map(answer));
    let withdraw = async {
        if !was_holder {
            queue::leave(
                &client,
                &entry,
                revision,
                LeaseOwner::of_request(request.lease),
            )
            .await;
        }
    };
    responder.finish(outcome, withdraw).await;
}

/// Waits until the key is the first in the queue.
async fn wait_until_first(
    client: &CallerClient,
    entry: &QueueEntry,
    joined: Joined,
) -> Result<ResponseHeader, Status> {
    if joined.is_first {
        return Ok(joined.header);
    }
    queue::wait_for_predecessors(client, &entry.queue, joined.revision).await?;
    queue::still_queued(client, entry, joined.revision)
        .await?
        .ok_or_else(|| CoordinationError::LockSessionExpired.into())
}
