//! The Lock service.

use quorate_proto::v3lockpb::{
    LockRequest, LockResponse, UnlockRequest, UnlockResponse, lock_server,
};
use tonic::{Request, Response, Status};

use super::{claim::Claim, local_client::LocalClient};

/// Serves `v3lockpb.Lock`.
#[derive(Clone)]
pub struct LockService {
    local: LocalClient,
}

impl LockService {
    pub fn new(local: LocalClient) -> Self {
        Self { local }
    }
}

#[tonic::async_trait]
impl lock_server::Lock for LockService {
    async fn lock(&self, request: Request<LockRequest>) -> Result<Response<LockResponse>, Status> {
        let (client, LockRequest { name, lease }) = self.local.accept_request(request)?;
        let value = None;
        let won = client.acquire(Claim { name, lease, value }).await?;
        Ok(Response::new(LockResponse {
            header: Some(won.header),
            key: won.key,
        }))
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
