//! The errors with which the peer port answers members of etcd.

use http::StatusCode;
use tonic::Status;

/// The status and the text of a refused request.
pub(super) type Refusal = (StatusCode, String);

pub(super) fn bad_request(reason: impl ToString) -> Refusal {
    (StatusCode::BAD_REQUEST, reason.to_string())
}

pub(super) fn unknown_lease() -> Refusal {
    (StatusCode::NOT_FOUND, "lease not found".into())
}

/// etcd tries again after this status, also with another leader.
pub(super) fn failure(status: Status) -> Refusal {
    (
        StatusCode::INTERNAL_SERVER_ERROR,
        status.message().to_owned(),
    )
}
