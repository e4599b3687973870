//! `Downgrade`: validates, enables or cancels a downgrade of the cluster version. Source: etcd 3.7,
//! `server/etcdserver/v3_server.go`.
//!
//! No build of this program has the earlier version, so a downgrade lasts until it is cancelled.

use quorate_proto::{
    etcdserverpb::{DowngradeRequest, DowngradeResponse, downgrade_request::DowngradeAction},
    membershippb::DowngradeInfoSetRequest,
};
use quorate_security::audit::Change;
use quorate_server::{ServerHandle, api_error::ApiError};
use quorate_state::apply::Command;
use tonic::Status;

use crate::grpc::{audited, credentials::RequestCredentials};

/// Serves `Downgrade`.
pub(crate) async fn downgrade(
    server: &ServerHandle,
    credentials: &RequestCredentials,
    request: DowngradeRequest,
) -> Result<DowngradeResponse, Status> {
    let caller = audited::check(
        server,
        credentials,
        || Change::plain("downgrade"),
        credentials.require_root(server),
    )
    .await?;
    let action =
        DowngradeAction::try_from(request.action).map_err(|_| ApiError::UnknownDowngradeAction)?;
    server.linearizable().await?;
    let members = server.state.members.read().clone();
    let (major, minor) = members
        .cluster_version()
        .and_then(parse_version)
        .unwrap_or_default();
    let has_old_answers = server.state.etcd_mode().has_old_downgrade_answers;
    let change = if action == DowngradeAction::Cancel {
        if has_old_answers && members.downgrade().is_none() {
            return Err(Status::failed_precondition(
                "etcdserver: no inflight downgrade job",
            ));
        }
        members
            .downgrade()
            .map(|_| DowngradeInfoSetRequest::default())
    } else {
        let (target_major, target_minor) =
            parse_version(&request.version).ok_or(ApiError::DowngradeVersionFormat)?;
        let is_previous_minor = target_major == major && Some(target_minor) == minor.checked_sub(1);
        if !is_previous_minor {
            return Err(ApiError::DowngradeTarget.into());
        }
        if members.downgrade().is_some() {
            return Err(ApiError::DowngradeInProgress.into());
        }
        (action == DowngradeAction::Enable).then(|| DowngradeInfoSetRequest {
            enabled: true,
            ver: format!("{major}.{target_minor}.0"),
        })
    };
    if let Some(change) = change {
        audited::propose(server, credentials, caller, Command::Downgrade(change)).await?;
    }
    let version = if has_old_answers {
        format!("{major}.{minor}.0")
    } else {
        format!("{major}.{minor}")
    };
    Ok(DowngradeResponse {
        header: server.header_at(0),
        version,
    })
}

/// Parses `X.Y` or `X.Y.Z`.
fn parse_version(version: &str) -> Option<(u64, u64)> {
    let numbers = version
        .split(['-', '+'])
        .next()?
        .split('.')
        .map(|part| part.parse().ok());
    match numbers.collect::<Option<Vec<u64>>>()?[..] {
        [major, minor] | [major, minor, _] => Some((major, minor)),
        _ => None,
    }
}
