//! The origins of revisions: when they were made, by whom and why.

use bytes::Bytes;
use quorate_proto::history::{
    FindRevisionRequest, FindRevisionResponse, Origin, ReadOriginsRequest, ReadOriginsResponse,
};
use quorate_server::{Cost, ResponseSize, ServerHandle, api_error::read_fault};
use quorate_state::{
    auth::Author,
    history::NAME_BYTES_MAX,
    mvcc::{View, key_in},
};
use quorate_storage::{backend::BackendError, revision::Revision};
use tonic::Status;

use crate::grpc::{
    credentials::{RequestCredentials, check_auth_unchanged},
    response_body::InTurn,
};

/// A request for more revisions is refused.
const REVISIONS_MAX: usize = 10_000;
/// The most memory of an origin in a response: its three names are there decoded and encoded.
const ORIGIN_BYTES_MAX: usize = size_of::<Origin>() + 6 * NAME_BYTES_MAX;

/// Serves `ReadOrigins`.
pub(crate) async fn read(
    server: &ServerHandle,
    credentials: &RequestCredentials,
    ReadOriginsRequest { revisions }: ReadOriginsRequest,
) -> Result<InTurn<ReadOriginsResponse>, Status> {
    refuse_in_etcd_mode(server)?;
    if revisions.len() > REVISIONS_MAX || !revisions.is_sorted() {
        return Err(Status::invalid_argument(format!(
            "quorate: ask for at most {REVISIONS_MAX} revisions, in ascending order"
        )));
    }
    let is_root = |author: &Author| server.state.auth.read().check_root(author).is_ok();
    let response = if is_root(&credentials.require_user(server).await?.author) {
        ResponseSize::Bytes(revisions.len() * ORIGIN_BYTES_MAX)
    } else {
        // A single revision may have changed millions of keys.
        ResponseSize::Scan
    };
    if revisions.last().copied() > Some(server.state.store.current_revision()) {
        server.linearizable().await?;
    }
    let mut permit = credentials
        .admit(server, Cost::of_response(response))
        .await?;

    // The permissions may have changed during the waits.
    let caller = credentials.require_user(server).await?;
    let is_root = is_root(&caller.author);
    let on_thread = server.clone();
    let author = caller.author.clone();
    let read = move || {
        let origins = on_thread.state.origins.read(&revisions);
        let visible = if is_root {
            origins
        } else {
            origins.and_then(|origins| visible_part(&on_thread, &author, origins))
        };
        visible.map_err(|error| read_fault(&on_thread, error))
    };
    let origins = permit.run(read).await?;
    check_auth_unchanged(server, &caller)?;
    Ok(InTurn::new(ReadOriginsResponse { origins }, permit))
}

/// Serves `FindRevision`.
pub(crate) async fn find(
    server: &ServerHandle,
    credentials: &RequestCredentials,
    FindRevisionRequest { millis }: FindRevisionRequest,
) -> Result<FindRevisionResponse, Status> {
    refuse_in_etcd_mode(server)?;
    credentials.require_user(server).await?;
    server.linearizable().await?;
    let cost = Cost::of_response(ResponseSize::Small);
    let mut permit = credentials.admit(server, cost).await?;
    let on_thread = server.clone();
    let find = move || {
        let found = on_thread.state.origins.find(millis);
        found.map_err(|error| read_fault(&on_thread, error))
    };
    let revision = permit.run(find).await?.unwrap_or(0);
    let (oldest_revision, oldest_millis) = server.state.origins.oldest().unwrap_or_default();
    Ok(FindRevisionResponse {
        revision,
        oldest_revision,
        oldest_millis,
        now_millis: server.cluster_millis(),
        compact_revision: server.state.store.compact_revision().max(0),
        current_revision: server.state.store.current_revision(),
    })
}

/// Answers like the members that may still run etcd.
///
/// # Errors
/// `Unimplemented` in etcd mode.
pub(super) fn refuse_in_etcd_mode(server: &ServerHandle) -> Result<(), Status> {
    if server.state.etcd_mode().allows_only_etcd_entries {
        return Err(Status::unimplemented(
            "unknown service quorate.history.History",
        ));
    }
    Ok(())
}

/// Keeps the origins of the revisions that have changed a key that `author` may read, without their
/// requesters.
fn visible_part(
    server: &ServerHandle,
    author: &Author,
    origins: Vec<Origin>,
) -> Result<Vec<Origin>, BackendError> {
    let mut visible = Vec::new();
    for origin in origins {
        if has_readable_change(server, author, origin.revision)? {
            visible.push(Origin {
                requester: None,
                ..origin
            });
        }
    }
    Ok(visible)
}

fn has_readable_change(
    server: &ServerHandle,
    author: &Author,
    revision: i64,
) -> Result<bool, BackendError> {
    let has_change = |view: &View| {
        let mut is_found = false;
        view.records(Revision::new(revision, 0), |_, _, record| {
            // A revision that has changed nothing has a record without a key.
            if let Some(key) = key_in(record).filter(|key| !key.is_empty()) {
                let key = Bytes::copy_from_slice(key);
                let auth = server.state.auth.read();
                is_found = auth.check_range(author, &key, &Bytes::new()).is_ok();
            }
            Ok(!is_found)
        })?;
        Ok(is_found)
    };
    // It is refused if a compaction has just passed the revision.
    let found = server.state.store.read_at(revision, has_change)?;
    Ok(found.is_ok_and(|(is_found, _)| is_found))
}
