//! `Put`, `DeleteRange` and `Compact`.
//!
//! Each handler validates its request, checks the limits, identifies the caller, proposes a command
//! and responds. Its callers wrap it in [`audited`](crate::api::grpc::audited::audited).

use quorate_proto::etcdserverpb::{
    CompactionRequest, CompactionResponse, DeleteRangeRequest, PutRequest,
};
use quorate_state::{
    apply::{Command, OpReply, Reply},
    key_range::KeyRange,
    mvcc::{RangeBudget, fits_in_budget},
    refusal::Refusal,
};
use tonic::Status;

use super::{
    encoding::{DeleteRangeResponse, PutResponse},
    validate,
};
use crate::{
    api::grpc::{
        audited::{propose, propose_for_verdict},
        blocking::run_blocking,
        credentials::RequestCredentials,
        error::{ApiError, unexpected_reply},
        reads::{INLINE_READ, admit_long_read, admit_long_response, admit_short_read, read_at},
        space_quota::{check_space, put_cost},
    },
    config::limits,
    server::ServerHandle,
};

/// Error text for responses above [`limits::TXN_RESPONSE_BYTES_MAX`].
pub(super) const RESPONSE_TOO_LARGE: &str = "the response would exceed 64 MiB, or the ranges \
    have too many keys; request fewer keys at a time";
const _: () = assert!(
    limits::TXN_RESPONSE_BYTES_MAX == 64 * 1024 * 1024,
    "the text says so"
);

/// Serves `Put`.
///
/// # Errors
/// Those of [`validate::put`], "no space", and [those of all writes](super#errors). When it is
/// applied: "lease not found", and "key not found" with `ignore_value` or `ignore_lease`.
pub async fn put(
    server: ServerHandle,
    credentials: RequestCredentials,
    request: PutRequest,
) -> Result<PutResponse, Status> {
    server
        .metrics
        .activity
        .write(credentials.address(), &request.key, request.value.len());
    validate::put(&request)?;
    check_space(&server, put_cost(&request)).await?;
    if request.prev_kv {
        admit_short_read(&server, &credentials).await?;
    }
    let caller = credentials.caller(&server).await?;
    match propose(&server, &credentials, caller, Command::Put(request)).await? {
        Reply::Op(OpReply::Put(reply)) => {
            Ok(PutResponse::new(server.header_at(reply.revision), reply))
        }
        reply => Err(missing_reply(&reply)),
    }
}

/// Serves `DeleteRange`.
///
/// # Errors
/// "Key is not provided", `ResourceExhausted` if the previous values exceed 64 MiB, and
/// [those of all writes](super#errors).
pub async fn delete_range(
    server: ServerHandle,
    credentials: RequestCredentials,
    request: DeleteRangeRequest,
) -> Result<DeleteRangeResponse, Status> {
    server
        .metrics
        .activity
        .write(credentials.address(), &request.key, 0);
    validate::delete_range(&request)?;
    let caller = credentials.caller(&server).await?;
    let returns_range = request.prev_kv && !request.range_end.is_empty();
    // The size of the range must not be revealed to a caller without permission.
    let is_permitted = || {
        let auth = server.state.auth.read();
        auth.check_delete(&caller.author, &request).is_ok()
    };
    if returns_range && is_permitted() {
        check_deleted_size(
            &server,
            &credentials,
            KeyRange::new(&request.key, &request.range_end),
        )
        .await?;
    }
    match propose(&server, &credentials, caller, Command::DeleteRange(request)).await? {
        Reply::Op(OpReply::Delete(reply)) => Ok(DeleteRangeResponse::new(
            server.header_at(reply.revision),
            reply,
        )),
        reply => Err(missing_reply(&reply)),
    }
}

/// Serves `Compact`.
///
/// # Errors
/// "Permission denied" unless the caller is root, "compacted", "future revision", and
/// [those of all writes](super#errors). With `physical`, `Unavailable` if the deletion stalls.
pub async fn compact(
    server: ServerHandle,
    credentials: RequestCredentials,
    request: CompactionRequest,
) -> Result<CompactionResponse, Status> {
    let caller = credentials.require_root(&server).await?;
    let outcome =
        propose_for_verdict(&server, &credentials, caller, Command::Compact(request)).await?;
    // A physical compaction waits for the deletion, even if the revision was compacted before.
    if request.physical && matches!(outcome, Ok(_) | Err(Refusal::Compacted)) {
        server
            .wait_for_sweep(request.revision.min(server.state.store.compact_revision()))
            .await?;
    }
    match outcome.map_err(ApiError::from)? {
        Reply::Compacted { revision } => Ok(CompactionResponse {
            header: server.header_at(revision),
        }),
        reply => Err(unexpected_reply(&reply)),
    }
}

/// Checks that the response can hold the keys of a range before it is deleted. Afterwards they
/// could not be returned any more.
async fn check_deleted_size(
    server: &ServerHandle,
    credentials: &RequestCredentials,
    range: KeyRange,
) -> Result<(), Status> {
    admit_long_response(server).await?;
    let on_thread = server.clone();
    let fits = move |budget: RangeBudget| -> Result<bool, Status> {
        let (fits, _revision) = read_at(&on_thread, 0, |view| {
            let mut left = budget;
            fits_in_budget(view, &range, &mut left)
        })?;
        Ok(fits)
    };
    if fits(INLINE_READ)? {
        return Ok(());
    }
    let _turn = admit_long_read(server, credentials).await?;
    let budget = RangeBudget {
        bytes_max: limits::TXN_RESPONSE_BYTES_MAX,
        ..RangeBudget::UNLIMITED
    };
    if run_blocking(move || fits(budget)).await? {
        return Ok(());
    }
    Err(Status::resource_exhausted(format!(
        "quorate: nothing is deleted: {RESPONSE_TOO_LARGE}"
    )))
}

/// The error for a write without the expected reply. If the reply was too large, the write has been
/// applied.
pub(super) fn missing_reply(reply: &Reply) -> Status {
    match reply {
        Reply::OpTooLarge(_) => Status::resource_exhausted(format!(
            "quorate: the request was carried out, but {RESPONSE_TOO_LARGE}"
        )),
        reply => unexpected_reply(reply),
    }
}
