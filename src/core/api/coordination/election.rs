//! The Election service.

use std::pin::Pin;

use quorate_proto::v3electionpb::{
    CampaignRequest, CampaignResponse, LeaderKey, LeaderRequest, LeaderResponse, ProclaimRequest,
    ProclaimResponse, ResignRequest, ResignResponse, election_server,
};
use tokio_stream::Stream;
use tonic::{Request, Response, Status};

use super::{
    claim::Claim,
    error::CoordinationError,
    local_client::LocalClient,
    observe,
    queue_entry::{Queue, proclaim, resign},
};

/// Serves `v3electionpb.Election`.
#[derive(Clone)]
pub struct ElectionService {
    local: LocalClient,
}

impl ElectionService {
    pub fn new(local: LocalClient) -> Self {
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
        let claim = Claim {
            name: request.name.clone(),
            lease: request.lease,
            value: Some(request.value),
        };
        let won = client.acquire(claim).await?;
        Ok(Response::new(CampaignResponse {
            header: Some(won.joined),
            leader: Some(LeaderKey {
                name: request.name,
                key: won.key,
                rev: won.revision,
                lease: won.lease,
            }),
        }))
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
