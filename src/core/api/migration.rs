//! The service for live migrations: passes each step on to all members.

use quorate_proto::migration::{State, StatusRequest, Step, migration_server, step::Action};
use tonic::{Request, Response, Status};

use super::grpc::{audited, error::unexpected_reply, metadata::accept_request, space_quota};
use crate::api::grpc::error::ApiError;
use crate::server::ServerHandle;
use quorate_state::{
    apply::{Command, Reply},
    refusal::{MigrationRefusal, Refusal},
};

/// Serves `quorate.migration.Migration`.
#[derive(Clone)]
pub(crate) struct MigrationService {
    server: ServerHandle,
}

impl MigrationService {
    pub(crate) fn new(server: ServerHandle) -> Self {
        Self { server }
    }
}

#[tonic::async_trait]
impl migration_server::Migration for MigrationService {
    async fn status(&self, request: Request<StatusRequest>) -> Result<Response<State>, Status> {
        let (credentials, StatusRequest {}) = accept_request(&self.server, request)?;
        credentials.require_root(&self.server).await?;
        self.server.linearizable().await?;
        Ok(Response::new(self.server.state().migration_state()))
    }

    async fn apply(&self, request: Request<Step>) -> Result<Response<State>, Status> {
        let (credentials, request) = accept_request(&self.server, request)?;
        let check = async |step: &Step| {
            let caller = credentials.require_root(&self.server).await?;
            // Checked before the log has the command: older members stop at commands that they do not know.
            if !self.server.state().accepts_migration() {
                return Err(ApiError::from(Refusal::from(MigrationRefusal::NotEmpty)).into());
            }
            match &step.action {
                Some(Action::Begin(begin)) if begin.source == self.server.identity().cluster_id => {
                    return Err(ApiError::from(Refusal::from(MigrationRefusal::SameCluster)).into());
                }
                Some(Action::Records(added)) => {
                    let cost = added.records.iter().map(|record| record.value.len()).sum();
                    space_quota::check_space(&self.server, cost).await?;
                }
                _ => {}
            }
            Ok(caller)
        };
        match audited::propose(&self.server, &credentials, request, check, Command::Migration).await?.map_err(ApiError::from)? {
            Reply::Migration(state) => Ok(Response::new(*state)),
            reply => Err(unexpected_reply(&reply)),
        }
    }
}
