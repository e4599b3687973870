//! Refuses writes that lead to a delete for which this member has too little memory.
//!
//! A committed delete cannot be refused or divided any more. It would end each member that applies
//! it, and again after each start. The end of a lease is such a delete too, so the keys with leases
//! have the same limit.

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
/// `ResourceExhausted` if it would give a lease to a further key, and there are too many of those.
pub(super) async fn check_put(
    server: &ServerHandle,
    credentials: &RequestCredentials,
    put: &PutRequest,
) -> Result<(), Status> {
    if put.lease == 0 || server.leases.attached_bytes() <= bytes_max(server, credentials) {
        return Ok(());
    }
    let (id, key) = (put.lease, put.key.clone());
    // The state machine refuses an unknown lease.
    let adds_key = move |lessor: &Lessor| {
        let lease = lessor.get(id);
        lease.is_some_and(|lease| !lease.attached().contains(&key))
    };
    if Box::pin(read_lessor(server, None, adds_key)).await? {
        return Err(Status::resource_exhausted(
            "quorate: this member has too little memory for more keys with leases; delete some of \
             them, or give it more memory",
        ));
    }
    Ok(())
}

/// Checks a delete.
///
/// # Errors
/// `ResourceExhausted` if it has too many keys, and `DataLoss` if the store cannot be read.
pub(super) async fn check_delete(
    server: &ServerHandle,
    credentials: &RequestCredentials,
    delete: &DeleteRangeRequest,
) -> Result<(), Status> {
    if delete.range_end.is_empty() {
        return Ok(());
    }
    // The state machine refuses such a caller. A check would show it how many keys there are.
    let permitted = credentials.authorize(server, |auth, author| auth.check_delete(author, delete));
    if permitted.await.is_err() {
        return Ok(());
    }
    let range = KeyRange::new(&delete.key, &delete.range_end);
    Box::pin(check_ranges(server, credentials, vec![range])).await
}

/// Checks the puts and deletes of all branches of a transaction together.
///
/// # Errors
/// Those of [`check_put`] and [`check_delete`].
pub(super) async fn check_txn(
    server: &ServerHandle,
    credentials: &RequestCredentials,
    txn: &TxnRequest,
) -> Result<(), Status> {
    let mut leased = Vec::new();
    let mut ranges = Vec::new();
    for_each_operation(txn, &mut |op| match op {
        OpRequest::RequestPut(put) if put.lease != 0 => leased.push(put),
        OpRequest::RequestDeleteRange(delete) if !delete.range_end.is_empty() => {
            ranges.push(KeyRange::new(&delete.key, &delete.range_end));
        }
        _ => {}
    });
    for put in leased {
        check_put(server, credentials, put).await?;
    }
    if ranges.is_empty() {
        return Ok(());
    }
    let permitted = credentials.authorize(server, |auth, author| {
        auth.check_txn(author, txn, &Lessor::default())
    });
    if permitted.await.is_err() {
        return Ok(());
    }
    Box::pin(check_ranges(server, credentials, ranges)).await
}

async fn check_ranges(
    server: &ServerHandle,
    credentials: &RequestCredentials,
    ranges: Vec<KeyRange>,
) -> Result<(), Status> {
    let bytes_max = bytes_max(server, credentials);
    let check = move |server: &ServerHandle, steps_max| {
        let read = read_at(server, 0, |view| {
            view.fits_delete(&ranges, bytes_max, steps_max)
        });
        read.map(|(fits, _)| fits)
    };
    let memory = credentials.memory(server);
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

fn bytes_max(server: &ServerHandle, credentials: &RequestCredentials) -> usize {
    credentials.memory(server).budget.shares.deleted_keys
}
