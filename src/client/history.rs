//! When revisions were made, by whom and why, and what has happened to the cluster.
//!
//! etcd, a cluster in etcd mode and Quorate 0.1 keep no such record. The functions return `None`
//! for them.

use std::collections::{BTreeMap, BTreeSet};

use quorate_proto::history::{
    FindRevisionRequest, FindRevisionResponse, ListEventsRequest, ListEventsResponse, Origin,
    ReadOriginsRequest,
};
use tonic::Code;

use crate::{call, client::Client, error::Error};

/// The most revisions that a server accepts in one request.
const BATCH_REVISIONS_MAX: usize = 10_000;

/// Origins by their revision.
pub type Origins = BTreeMap<i64, Origin>;

/// Reads the origins of revisions, which may repeat and have any order. The result lacks those that
/// are unknown, compacted or hidden from the user.
///
/// # Errors
/// Those of [`Client::call`].
pub async fn read_origins(
    client: &Client,
    revisions: impl IntoIterator<Item = i64>,
) -> Result<Option<Origins>, Error> {
    let ascending = Vec::from_iter(BTreeSet::from_iter(revisions));
    let mut origins = Origins::new();
    for batch in ascending.chunks(BATCH_REVISIONS_MAX) {
        let request = ReadOriginsRequest {
            revisions: batch.to_vec(),
            ..ReadOriginsRequest::default()
        };
        let answer = Box::pin(call!(client, Idempotent, history.read_origins(request))).await;
        let Some(reply) = if_implemented(answer)? else {
            return Ok(None);
        };
        origins.extend(reply.origins.into_iter().map(|it| (it.revision, it)));
    }
    Ok(Some(origins))
}

/// Finds the revision that was current at a time, in milliseconds since 1970. The response also has
/// the present time of the cluster, and the limits of its history.
///
/// # Errors
/// Those of [`Client::call`].
pub async fn find_revision(
    client: &Client,
    millis: u64,
) -> Result<Option<FindRevisionResponse>, Error> {
    let request = FindRevisionRequest { millis };
    if_implemented(Box::pin(call!(client, Idempotent, history.find_revision(request))).await)
}

/// Lists the events of the cluster that have a higher number. It needs no quorum.
///
/// # Errors
/// Those of [`Client::call`]. It needs the role root, and a finished upgrade.
pub async fn list_events(
    client: &Client,
    after_number: u64,
) -> Result<Option<ListEventsResponse>, Error> {
    let request = ListEventsRequest { after_number };
    if_implemented(Box::pin(call!(client, Idempotent, history.list_events(request))).await)
}

fn if_implemented<T>(answer: Result<T, Error>) -> Result<Option<T>, Error> {
    match answer {
        Err(error) if error.code() == Code::Unimplemented => Ok(None),
        answer => answer.map(Some),
    }
}
