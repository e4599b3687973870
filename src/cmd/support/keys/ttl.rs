//! Warns when a command loses a TTL of the HTTP keys API. etcd's protocol cannot read or set one.

use crate::cmd::support::{
    client::{Client, RpcError, call},
    error::{CliError, note},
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
pub(crate) async fn warn_of_copies(client: &Client, range: &RangeRequest) -> Result<bool, CliError> {
    let Some(ExpiringResponse { key, directory, .. }) = expiring(client, range).await? else { return Ok(true) };
    if key || directory {
        let owner = if key { "a key" } else { "a directory" };
        note(format_args!(
            "Warning: {owner} of the source has a TTL of the HTTP keys API. TTLs are not copied, so the copies do not expire"
        ));
    }
    Ok(key || directory)
}

/// Warns of the first key with a TTL that a command is going to overwrite.
#[derive(Default)]
pub(crate) struct Overwrites {
    is_done: bool,
}

impl Overwrites {
    pub(crate) async fn check(&mut self, client: &Client, key: &Bytes) -> Result<(), CliError> {
        if self.is_done || !key.starts_with(b"/") {
            return Ok(());
        }
        let reply = match expiring(client, &RangeRequest { key: key.clone(), ..RangeRequest::default() }).await {
            // A user who may only write a key learns nothing about it.
            Err(error) if error.code() == Code::PermissionDenied => None,
            reply => reply?,
        };
        let ExpiringResponse { key: has_ttl, uses_v2, .. } = reply.unwrap_or_default();
        if has_ttl {
            note(format_args!("Warning: {} has a TTL of the HTTP keys API, which a new value removes", quote(key)));
        }
        self.is_done = has_ttl || !uses_v2;
        Ok(())
    }
}

/// Returns `None` if the server is etcd or an earlier build.
async fn expiring(client: &Client, range: &RangeRequest) -> Result<Option<ExpiringResponse>, RpcError> {
    let request = ExpiringRequest { key: range.key.clone(), range_end: range.range_end.clone(), revision: range.revision };
    if_implemented(Box::pin(call!(client, Idempotent, storage.expiring(request))).await)
}

fn if_implemented<T>(reply: Result<T, RpcError>) -> Result<Option<T>, RpcError> {
    match reply {
        Err(error) if error.code() == Code::Unimplemented => Ok(None),
        reply => reply.map(Some),
    }
}
