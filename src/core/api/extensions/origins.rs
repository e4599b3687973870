//! The origins of revisions: when they were made, by whom and why.

use bytes::Bytes;
use quorate_proto::history::{
    FindRevisionRequest, FindRevisionResponse, Origin, ReadOriginsRequest, ReadOriginsResponse,
};
use quorate_server::{Cost, ResponseSize, ServerHandle, api_error::read_fault};
use quorate_state::{
    auth::Author,
    history::NAME_BYTES_MAX,
    mvcc::{MvccStore, key_in},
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
    server: ServerHandle,
    credentials: RequestCredentials,
    request: ReadOriginsRequest,
) -> Result<InTurn<ReadOriginsResponse>, Status> {
    refuse_in_etcd_mode(&server)?;
    let revisions = &request.revisions;
    if revisions.len() > REVISIONS_MAX || !revisions.is_sorted() {
        return Err(Status::invalid_argument(format!(
            "quorate: ask for at most {REVISIONS_MAX} revisions, in ascending order"
        )));
    }
    let author = credentials.require_user(&server).await?.author;
    if revisions.last().copied() > Some(server.state.store.current_revision()) {
        server.linearizable().await?;
    }
    let response = if is_root(&server, &author) && request.prefix.is_empty() {
        ResponseSize::Bytes(revisions.len() * ORIGIN_BYTES_MAX)
    } else {
        // The keys of the revisions are read, and one revision may have millions.
        ResponseSize::Scan
    };
    let cost = Cost::of_response(response);
    let mut permit = credentials.admit(&server, cost).await?;

    // The permissions may have changed during the waits.
    let caller = credentials.require_user(&server).await?;
    let on_thread = server.clone();
    let author = caller.author.clone();
    let read = move || {
        let origins = visible_origins(&on_thread, &author, &request);
        origins.map_err(|error| read_fault(&on_thread, error))
    };
    let origins = permit.run(read).await?;
    check_auth_unchanged(&server, &caller)?;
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

fn is_root(server: &ServerHandle, author: &Author) -> bool {
    server.state.auth.read().check_root(author).is_ok()
}

/// Returns the origins of the revisions that have changed a key with the prefix, which `author` may
/// read. Only root gets their requesters.
fn visible_origins(
    server: &ServerHandle,
    author: &Author,
    ReadOriginsRequest { revisions, prefix }: &ReadOriginsRequest,
) -> Result<Vec<Origin>, BackendError> {
    let origins = server.state.origins.read(revisions)?;
    let is_root = is_root(server, author);
    if is_root && prefix.is_empty() {
        return Ok(origins);
    }
    let may_read = |key: &[u8]| {
        let key = Bytes::copy_from_slice(key);
        let auth = server.state.auth.read();
        auth.check_range(author, &key, &Bytes::new()).is_ok()
    };
    // A revision that has changed nothing has a record without a key.
    let is_visible = |key: &[u8]| !key.is_empty() && key.starts_with(prefix) && may_read(key);
    let mut visible = Vec::new();
    for origin in origins {
        if has_changed(&server.state.store, origin.revision, is_visible)? {
            let requester = origin.requester.filter(|_| is_root);
            visible.push(Origin {
                requester,
                ..origin
            });
        }
    }
    Ok(visible)
}

/// Whether a revision has changed a wanted key. A revision that has just been compacted has not.
fn has_changed(
    store: &MvccStore,
    revision: i64,
    is_wanted: impl Fn(&[u8]) -> bool,
) -> Result<bool, BackendError> {
    let found = store.read_at(revision, |view| {
        let mut is_found = false;
        view.records(Revision::new(revision, 0), |_, _, record| {
            is_found = key_in(record).is_some_and(&is_wanted);
            Ok(!is_found)
        })?;
        Ok(is_found)
    })?;
    Ok(found.is_ok_and(|(is_found, _)| is_found))
}
