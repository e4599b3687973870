//! The service for live migrations: passes each step on to all members.

use quorate_proto::migration::{State, StatusRequest, Step, migration_server, step::Action};
use tonic::{Request, Response, Status};

use super::grpc::{
    audited,
    credentials::{RequestCredentials, accept_request},
    error::{ApiError, unexpected_reply},
    space_quota::check_space,
};
use crate::{
    security::{audit::Change, users::Caller},
    server::ServerHandle,
};
use quorate_state::{
    apply::{Command, Reply},
    refusal::MigrationRefusal,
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

    async fn check_step(&self, credentials: &RequestCredentials, step: &Step) -> Result<Caller, Status> {
        let caller = credentials.require_root(&self.server).await?;
        // This is checked before the log has the command, because members of earlier builds stop at
        // commands that they do not know.
        if !self.server.state.accepts_migration() {
            return Err(ApiError::Migration(MigrationRefusal::NotEmpty).into());
        }
        match &step.action {
            Some(Action::Begin(begin)) if begin.source == self.server.identity.cluster_id => {
                return Err(ApiError::Migration(MigrationRefusal::SameCluster).into());
            }
            Some(Action::Records(added)) => {
                check_space(&self.server, added.records.iter().map(|record| record.value.len()).sum()).await?;
            }
            _ => {}
        }
        Ok(caller)
    }
}

#[tonic::async_trait]
impl migration_server::Migration for MigrationService {
    async fn status(&self, request: Request<StatusRequest>) -> Result<Response<State>, Status> {
        let (credentials, StatusRequest {}) = accept_request(&self.server, request)?;
        credentials.require_root(&self.server).await?;
        self.server.linearizable().await?;
        Ok(Response::new(self.server.state.migration_state()))
    }

    async fn apply(&self, request: Request<Step>) -> Result<Response<State>, Status> {
        let (credentials, request) = accept_request(&self.server, request)?;
        let change = || Change::of_command(&Command::Migration(request.clone()));
        let caller = audited::check(&self.server, &credentials, change, self.check_step(&credentials, &request)).await?;
        match audited::propose(&self.server, &credentials, caller, Command::Migration(request)).await? {
            Reply::Migration(state) => Ok(Response::new(*state)),
            reply => Err(unexpected_reply(&reply)),
        }
    }
}
