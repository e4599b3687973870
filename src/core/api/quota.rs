//! The storage quota: what a request costs, and the NOSPACE alarm.

use quorate_proto::etcdserverpb::{
    AlarmRequest, AlarmType, PutRequest, RequestOp, TxnRequest, alarm_request::AlarmAction, request_op::Request,
};
use tonic::Status;

use super::{
    blocking::run_blocking,
    error::{ApiError, read_fault},
};
use crate::core::{
    server::ServerHandle,
    state::{alarm::AlarmKind, apply::Command},
};

/// Cost of a lease. Source: etcd.
pub const LEASE_COST_BYTES: usize = 64;
/// Cost of a put besides its key and value. Source: etcd.
pub const PUT_COST_BYTES: usize = 256;

/// Checks that the quota has space for `cost` bytes. If not, raises the NOSPACE alarm for this
/// member.
///
/// # Errors
/// [`ApiError::NoSpace`].
pub async fn check_space(server: &ServerHandle, cost: usize) -> Result<(), Status> {
    if server.has_space_for(cost, 0) {
        return Ok(());
    }
    // A compaction keeps the deletes of its revision until the next one, which needs a new revision. If
    // they counted, a store in which everything was deleted could stay full for ever.
    let on_thread = server.clone();
    let read = move || on_thread.store().bytes_of_kept_deletes().map_err(|error| read_fault(&on_thread, error));
    if server.has_space_for(cost, run_blocking(read).await?) {
        return Ok(());
    }
    let member_id = server.identity().member_id;
    if server.state().alarms.read().iter().any(|alarm| alarm == (AlarmKind::NoSpace, member_id)) {
        return Err(ApiError::NoSpace.into());
    }
    let mut alarm = AlarmRequest { member_id, ..AlarmRequest::default() };
    alarm.set_action(AlarmAction::Activate);
    alarm.set_alarm(AlarmType::Nospace);
    if let Err(error) = server.propose(Command::Alarm(alarm)).await {
        tracing::warn!(%error, "the NOSPACE alarm is not raised yet");
    }
    Err(ApiError::NoSpace.into())
}

/// Cost of a put.
pub fn put_cost(request: &PutRequest) -> usize {
    PUT_COST_BYTES + request.key.len() + request.value.len()
}

/// Cost of a transaction: that of its larger branch. Source: etcd 3.7, including nested
/// transactions.
pub fn txn_cost(request: &TxnRequest) -> usize {
    let cost = |ops: &[RequestOp]| {
        ops.iter()
            .map(|op| match &op.request {
                Some(Request::RequestPut(put)) => put_cost(put),
                Some(Request::RequestTxn(nested)) => txn_cost(nested),
                _ => 0,
            })
            .sum::<usize>()
    };
    cost(&request.success).max(cost(&request.failure))
}
