//! Finds the keys of entries without applying them. So the disk can read the index for many entries
//! at a time.

use bytes::Bytes;
use quorate_proto::etcdserverpb::request_op::Request;
use quorate_raft::{Committed, EntryKind};
use quorate_storage::backend::{DurableRead, Result, index};

use super::{command::Command, proposal::Proposal};

/// Starts to read the leaves of the index that have the keys which this entry may write, and returns
/// the number of these keys. It changes nothing, and leaves out an entry that it cannot decode.
///
/// # Errors
/// If the state file cannot be read, or its index is damaged.
pub fn request_written_keys(disk: &dyn DurableRead, entry: &Committed) -> Result<usize> {
    let Some(proposal) = proposal_of(entry) else {
        return Ok(0);
    };
    let keys = written_keys(&proposal.command);
    for key in &keys {
        index::request_leaf(disk, key)?;
    }
    Ok(keys.len())
}

/// Returns the first key that an entry writes if its comparisons hold, for reports. It decodes the
/// entry again.
pub fn first_written_key(entry: &Committed) -> Option<Bytes> {
    written_keys(&proposal_of(entry)?.command)
        .first()
        .copied()
        .cloned()
}

fn proposal_of(entry: &Committed) -> Option<Proposal> {
    if entry.kind != EntryKind::Proposal {
        return None;
    }
    Proposal::decode(entry.data.clone()).ok()
}

/// Returns the keys that a command writes if its comparisons hold. Of a range it returns the start.
fn written_keys(command: &Command) -> Vec<&Bytes> {
    match command {
        Command::Put(put) => vec![&put.key],
        Command::DeleteRange(delete) => vec![&delete.key],
        Command::Txn(txn) => {
            let requests = txn.success.iter().filter_map(|op| op.request.as_ref());
            let keys = requests.filter_map(|request| match request {
                Request::RequestPut(put) => Some(&put.key),
                Request::RequestDeleteRange(delete) => Some(&delete.key),
                Request::RequestRange(_) | Request::RequestTxn(_) => None,
            });
            keys.collect()
        }
        _ => Vec::new(),
    }
}
