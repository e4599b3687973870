//! The Election service.

use std::pin::Pin;

use quorate_proto::v3electionpb::{
    CampaignRequest, CampaignResponse, LeaderKey, LeaderRequest, LeaderResponse, ProclaimRequest,
    ProclaimResponse, ResignRequest, ResignResponse, election_server,
};
use tokio_stream::Stream;
use tonic::{Request, Response, Status};

use super::{
    error::CoordinationError,
    local_client::{CallerClient, LocalClient},
    observe,
    queue::{self, Joined, LeaseOwner},
    queue_entry::{Queue, QueueEntry, proclaim, resign},
    waiting_call::{Responder, spawn_call},
};

/// Serves `v3electionpb.Election`.
#[derive(Clone)]
pub(crate) struct ElectionService {
    local: LocalClient,
}

impl ElectionService {
    pub(crate) fn new(local: LocalClient) -> Self {
        Self { local }
    }
}

#[tonic::async_trait]
impl election_server::Election for ElectionService {
    async fn campaign(
        &self,
        request: Request<CampaignRequest>,
    ) -> Result<Response<CampaignResponse>, Status> {
        let (client, request) = self.local.accept_request(request)?;
        spawn_call(|responder| campaign(client, request, responder))
            .await
            .map(Response::new)
    }

    async fn proclaim(
        &self,
        request: Request<ProclaimRequest>,
    ) -> Result<Response<ProclaimResponse>, Status> {
        let (client, ProclaimRequest { leader, value }) = self.local.accept_request(request)?;
        let LeaderKey {
            key, rev, lease, ..
        } = leader.ok_or(CoordinationError::MissingLeader)?;
        let lease = client.lease_or_new(lease).await?;
        let answer = client.txn(proclaim(key, rev, value, lease)).await?;
        if !answer.succeeded {
            return Err(CoordinationError::NotLeader.into());
        }
        Ok(Response::new(ProclaimResponse {
            header: Some(answer.header),
        }))
    }

    async fn leader(
        &self,
        request: Request<LeaderRequest>,
    ) -> Result<Response<LeaderResponse>, Status> {
        let (client, request) = self.local.accept_request(request)?;
        let holder = client.first_key(Queue::new(&request.name).holder()).await?;
        let kv = holder.kv.ok_or(CoordinationError::NoLeader)?;
        Ok(Response::new(LeaderResponse {
            header: Some(holder.header),
            kv: Some(kv),
        }))
    }

    type ObserveStream = Pin<Box<dyn Stream<Item = Result<LeaderResponse, Status>> + Send>>;

    async fn observe(
        &self,
        request: Request<LeaderRequest>,
    ) -> Result<Response<Self::ObserveStream>, Status> {
        let (client, request) = self.local.accept_request(request)?;
        Ok(Response::new(Box::pin(observe::leaders(
            client,
            Queue::new(&request.name),
        ))))
    }

    async fn resign(
        &self,
        request: Request<ResignRequest>,
    ) -> Result<Response<ResignResponse>, Status> {
        let (client, ResignRequest { leader }) = self.local.accept_request(request)?;
        let LeaderKey { key, rev, .. } = leader.ok_or(CoordinationError::MissingLeader)?;
        let answer = client.txn(resign(key, rev)).await?;
        Ok(Response::new(ResignResponse {
            header: Some(answer.header),
        }))
    }
}

/// Runs a campaign until the client is the leader.
///
/// The key remains only if the client learns that it leads, or was the leader before.
async fn campaign(
    client: CallerClient,
    request: CampaignRequest,
    mut responder: Responder<CampaignResponse>,
) {
    let CampaignRequest { name, lease, value } = request;
    let (entry, joined) = match queue::join(&client, &name, lease, value.clone()).await {
        Ok(joined) => joined,
        Err(status) => {
            responder.send(Err(status));
            return;
        }
    };
    let Joined {
        header, revision, ..
    } = joined;
    let was_leader = joined.is_first && joined.found.is_some();
    let outcome = responder
        .unless_disconnected(wait_until_first(&client, &entry, &joined, value))
        .await;
    let leader = LeaderKey {
        name,
        key: entry.key.clone(),
        rev: revision,
        lease: entry.lease,
    };
    let answer = CampaignResponse {
        header: Some(header),
        leader: Some(leader),
    };
    let withdraw = async {
        if !was_leader {
            queue::leave(&client, &entry, revision, LeaseOwner::of_request(lease)).await;
        }
    };
    responder
        .finish(outcome.map(|won| won.map(|()| answer)), withdraw)
        .await;
}

/// Waits until the key is the first in the queue. If the key existed before, updates its value
/// first.
async fn wait_until_first(
    client: &CallerClient,
    entry: &QueueEntry,
    joined: &Joined,
    value: bytes::Bytes,
) -> Result<(), Status> {
    if joined.found.as_ref().is_some_and(|kv| kv.value != value) {
        let answer = client
            .txn(proclaim(
                entry.key.clone(),
                joined.revision,
                value,
                entry.lease,
            ))
            .await?;
        if !answer.succeeded {
            return Err(CoordinationError::NotLeader.into());
        }
    }
    if joined.is_first {
        return Ok(());
    }
    queue::wait_for_predecessors(client, &entry.queue, joined.revision).await?;
    match queue::still_queued(client, entry, joined.revision).await? {
        Some(_) => Ok(()),
        None => Err(CoordinationError::ElectionSessionExpired.into()),
    }
}
