//! Errors that etcd 3.5 reports in another way than later versions.
//!
//! In etcd mode, a client gets the answers of the cluster's version, whichever member it asks.
//! `EtcdMode` lists all such differences.
//!
//! Source: etcd 3.5, `api/v3rpc/rpctypes/error.go` and
//! `server/etcdserver/api/v3rpc/maintenance.go`.

use quorate_server::{ServerHandle, api_error::ApiError};
use tonic::Status;

/// Returns a learner's refusal of a request that only voters serve.
pub(crate) fn not_for_learner(server: &ServerHandle) -> Status {
    let status = Status::from(ApiError::NotForLearner);
    if server.state.etcd_mode().has_old_errors {
        Status::unavailable(status.message())
    } else {
        status
    }
}

/// Converts the refusal of a caller of `Snapshot`, `Hash`, `HashKV` or `Defragment`. etcd 3.5 gives
/// it no code.
pub(crate) fn maintenance_refusal(server: &ServerHandle, status: Status) -> Status {
    let texts = [
        (ApiError::PermissionDenied, "auth: permission denied"),
        (ApiError::AuthUserEmpty, "auth: user name is empty"),
        (ApiError::InvalidAuthToken, "auth: invalid auth token"),
        (ApiError::UserNotFound, "auth: user not found"),
    ];
    match texts
        .into_iter()
        .find(|(error, _)| error.code_and_text().1 == status.message())
    {
        Some((_, text)) if server.state.etcd_mode().has_old_errors => Status::unknown(text),
        _ => status,
    }
}
