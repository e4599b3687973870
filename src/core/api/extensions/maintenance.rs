//! What `quorate member drain` and `quorate member may-stop` ask of a member.

use quorate_proto::{
    peer::CurrentQuery,
    storage::{AreCurrentRequest, AreCurrentResponse, DrainRequest, DrainResponse},
};
use quorate_security::audit::Change;
use quorate_server::{
    ServerHandle, api_error::ApiError, members::current::ask_leader, notices::announce_maintenance,
};
use tonic::Status;

use super::clients::connection_of;
use crate::grpc::{audited, credentials::RequestCredentials};

/// Serves `Drain`. The caller repeats it until the clients have left.
pub(crate) async fn drain(
    server: &ServerHandle,
    credentials: &RequestCredentials,
    DrainRequest { is_drained }: DrainRequest,
) -> Result<DrainResponse, Status> {
    let is_root = credentials.require_root(server);
    if server.node.drain().borrow().is_on() == is_drained {
        is_root.await?;
    } else {
        let operation = if is_drained { "drain" } else { "undrain" };
        let own = server.identity.member_id;
        let change = move || Change::of_member(operation, own);
        let drained = server.clone();
        let setting = move |requester| async move {
            set_drained(&drained, is_drained).await?;
            announce_maintenance(&drained, &change(), requester);
            Ok(())
        };
        audited::run(server, credentials, change, is_root, setting).await?;
    }
    let connections = &connection_of(credentials)?.limits.connections;
    let is_out_of_service = connections.is_out_of_service();
    let mut leaving = connections.list();
    leaving.retain(|usage| usage.sent_away.is_cancelled());
    Ok(DrainResponse {
        is_out_of_service,
        leaving_connections: leaving.len() as u64,
    })
}

/// Serves `AreCurrent`.
pub(crate) async fn are_current(
    server: &ServerHandle,
    credentials: &RequestCredentials,
    request: AreCurrentRequest,
) -> Result<AreCurrentResponse, Status> {
    credentials.require_root(server).await?;
    let mut members = server.voter_ids();
    members.retain(|voter| request.members.contains(voter));
    let needed = request.needed;
    let verdict = ask_leader(server, CurrentQuery { members, needed }).await;
    Ok(AreCurrentResponse {
        are_current: verdict == Some(true),
    })
}

/// Begins or ends the drain, and waits until consensus has noticed.
async fn set_drained(server: &ServerHandle, is_on: bool) -> Result<(), Status> {
    let mut drain = server.node.drain();
    server.node.set_drained(is_on);
    let noticed = async { drain.wait_for(|it| it.is_on() == is_on).await.is_ok() };
    let limit = server.config.request_timeout();
    match server.clock.timeout(limit, noticed).await {
        Ok(true) => Ok(()),
        Ok(false) => Err(ApiError::Stopped.into()),
        Err(_) => Err(ApiError::Timeout.into()),
    }
}
