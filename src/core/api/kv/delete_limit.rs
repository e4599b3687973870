//! Refuses writes that lead to a delete for which this member has too little memory.
//!
//! A committed delete cannot be refused or divided any more. It would end each member that applies
//! it, and again after each start. The end of a lease is such a delete too, so the keys of a lease
//! have the same limit. The keys of all leases are limited as well, because they stay in memory.
//!
//! A caller without permission is not checked, because the result would tell it about the keys. The
//! state machine refuses it.

use quorate_proto::etcdserverpb::{
    DeleteRangeRequest, PutRequest, TxnRequest, request_op::Request as OpRequest,
};
use quorate_server::{ServerHandle, Work, leases::renewals::read_lessor};
use quorate_state::{key_range::KeyRange, lease::Lessor};
use tonic::Status;

use super::trial::for_each_operation;
use crate::grpc::{
    credentials::RequestCredentials,
    reads::{read_at, run_in_turn, short_read_budget},
};

/// Checks a put.
///
/// # Errors
/// `ResourceExhausted` if it would attach a further key to a lease, and there are too many.
pub(super) async fn check_put(
    server: &ServerHandle,
    credentials: &RequestCredentials,
    put: &PutRequest,
) -> Result<(), Status> {
    if !may_exceed_limit(server, credentials, put) {
        return Ok(());
    }
    let check = async {
        let permitted = credentials.authorize(server, |auth, author| {
            auth.check_put(author, put, &Lessor::default())
        });
        if permitted.await.is_ok() {
            check_lease(server, credentials, put).await?;
        }
        Ok(())
    };
    // The future is boxed, so that it does not enlarge the future of every write.
    Box::pin(check).await
}

/// Checks a delete.
///
/// # Errors
/// Those of [`check_ranges`].
pub(super) async fn check_delete(
    server: &ServerHandle,
    credentials: &RequestCredentials,
    delete: &DeleteRangeRequest,
) -> Result<(), Status> {
    if delete.range_end.is_empty() {
        return Ok(());
    }
    let check = async {
        let permitted =
            credentials.authorize(server, |auth, author| auth.check_delete(author, delete));
        if permitted.await.is_ok() {
            let range = KeyRange::new(&delete.key, &delete.range_end);
            check_ranges(server, credentials, vec![range]).await?;
        }
        Ok(())
    };
    Box::pin(check).await
}

/// Checks the puts and deletes of all branches of a transaction together.
///
/// # Errors
/// Those of [`check_put`] and [`check_ranges`].
pub(super) async fn check_txn(
    server: &ServerHandle,
    credentials: &RequestCredentials,
    txn: &TxnRequest,
) -> Result<(), Status> {
    let mut puts = Vec::new();
    let mut ranges = Vec::new();
    for_each_operation(txn, &mut |op| match op {
        OpRequest::RequestPut(put) if may_exceed_limit(server, credentials, put) => puts.push(put),
        OpRequest::RequestDeleteRange(delete) if !delete.range_end.is_empty() => {
            ranges.push(KeyRange::new(&delete.key, &delete.range_end));
        }
        _ => {}
    });
    if puts.is_empty() && ranges.is_empty() {
        return Ok(());
    }
    let check = async {
        let permitted = credentials.authorize(server, |auth, author| {
            auth.check_txn(author, txn, &Lessor::default())
        });
        if permitted.await.is_ok() {
            for put in puts {
                check_lease(server, credentials, put).await?;
            }
            check_ranges(server, credentials, ranges).await?;
        }
        Ok(())
    };
    Box::pin(check).await
}

/// Whether a put needs [`check_lease`]. It does not if one lease could have the keys of all.
fn may_exceed_limit(
    server: &ServerHandle,
    credentials: &RequestCredentials,
    put: &PutRequest,
) -> bool {
    put.lease != 0
        && server.leases.key_totals().delete_bytes()
            > credentials.memory(server).budget.shares.deleted_keys
}

async fn check_lease(
    server: &ServerHandle,
    credentials: &RequestCredentials,
    put: &PutRequest,
) -> Result<(), Status> {
    let shares = credentials.memory(server).budget.shares;
    let (id, key) = (put.lease, put.key.clone());
    let has_too_many = move |lessor: &Lessor| {
        // The state machine refuses an unknown lease.
        let lease = lessor.get(id)?;
        if lease.attached().contains(&key) {
            None
        } else if lease.totals().delete_bytes() > shares.deleted_keys {
            Some("this lease; use several leases")
        } else if lessor.totals().attached_bytes() > shares.leased_keys {
            Some("leases; delete some of them")
        } else {
            None
        }
    };
    match read_lessor(server, None, has_too_many).await? {
        Some(which) => Err(Status::resource_exhausted(format!(
            "quorate: this member has too little memory for more keys with {which}, or give the \
             member more memory"
        ))),
        None => Ok(()),
    }
}

/// Checks the delete of all `ranges` at once, by a caller who may do that.
///
/// # Errors
/// `ResourceExhausted` if they have too many keys, and `DataLoss` if the store cannot be read.
pub async fn check_ranges(
    server: &ServerHandle,
    credentials: &RequestCredentials,
    ranges: Vec<KeyRange>,
) -> Result<(), Status> {
    let memory = credentials.memory(server);
    let bytes_max = memory.budget.shares.deleted_keys;
    let check = move |server: &ServerHandle, steps_max| {
        let read = read_at(server, 0, |view| {
            view.fits_delete(&ranges, bytes_max, steps_max)
        });
        read.map(|(fits, _)| fits)
    };
    let mut fits = check(server, short_read_budget(memory).keys_max)?;
    if fits.is_none() {
        let on_thread = server.clone();
        let long = run_in_turn(server, memory, Work::Scan, move || {
            check(&on_thread, usize::MAX)
        });
        fits = credentials.unless_gone(long).await??;
    }
    if fits == Some(false) {
        return Err(Status::resource_exhausted(
            "quorate: this member has too little memory to delete so many keys at once; nothing \
             was changed. Delete the range in parts, or give the member more memory",
        ));
    }
    Ok(())
}
