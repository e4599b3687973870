//! Warns when a command loses a TTL of the HTTP keys API. etcd's protocol cannot read or set one.

use super::requests;
use crate::cmd::support::{
    client::{Client, Retry},
    error::{CliError, Kind, note},
    gotext::quote,
};
use bytes::Bytes;
use quorate_proto::{
    etcdserverpb::RangeRequest,
    storage::{ExpiringRequest, ExpiringResponse},
};
use tonic::Code;

/// Warns if a key in a range has a TTL, which its copy does not get. Returns whether there is no
/// need to ask again: it has warned, or the server has no such TTLs.
pub(crate) async fn warn_of_copies(client: &Client, key: &Bytes, range_end: &Bytes) -> Result<bool, CliError> {
    let Some(ExpiringResponse { key, directory, .. }) = expiring(client, key, range_end).await? else { return Ok(true) };
    if key || directory {
        let owner = if key { "a key" } else { "a directory" };
        note(format_args!(
            "Warning: {owner} of the source has a TTL of the HTTP keys API. TTLs are not copied, so the copies do not expire"
        ));
    }
    Ok(key || directory)
}

/// Fails if a cluster has used the HTTP keys API. A watch shows neither its directories and TTLs, nor
/// the revisions that change only those.
pub(crate) async fn refuse_live_copy(client: &Client) -> Result<(), CliError> {
    let reply = expiring(client, &"\0".into(), &"\0".into()).await?;
    // Earlier builds have these TTLs as keys.
    let as_keys = RangeRequest { count_only: true, ..requests::with_prefix(&"!v2/ttl/".into(), 0) };
    if reply.is_some_and(|reply| reply.uses_v2) || requests::range(client, as_keys).await?.count > 0 {
        let text = "the source uses the HTTP keys API, whose directories and TTLs a live migration cannot copy";
        return Err(
            CliError::new(Kind::General, text).hint("Use `quorate snapshot save` and `snapshot restore`, which keep them")
        );
    }
    Ok(())
}

/// Runs `write`, which changes the value of a key. Warns if that has removed its TTL.
pub(crate) async fn warn_of_write<T>(
    client: &Client,
    key: &Bytes,
    write: impl Future<Output = Result<T, CliError>>,
) -> Result<T, CliError> {
    let had_ttl = key.starts_with(b"/") && expiring(client, key, &Bytes::new()).await?.is_some_and(|expiring| expiring.key);
    let written = write.await?;
    if had_ttl {
        note(format_args!("Warning: {} had a TTL of the HTTP keys API, and does not expire any more", quote(key)));
    }
    Ok(written)
}

async fn expiring(client: &Client, key: &Bytes, range_end: &Bytes) -> Result<Option<ExpiringResponse>, CliError> {
    let request = ExpiringRequest { key: key.clone(), range_end: range_end.clone() };
    match Box::pin(client.call(Retry::Idempotent, request, async |to, request| to.storage().expiring(request).await)).await {
        // etcd has no such TTLs.
        Err(error) if error.code() == Code::Unimplemented => Ok(None),
        reply => Ok(Some(reply?)),
    }
}
