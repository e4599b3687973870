//! The storage quota: what a request costs, and the NOSPACE alarm.

use std::time::Duration;

use quorate_proto::etcdserverpb::{
    AlarmRequest, PutRequest, RequestOp, TxnRequest, alarm_request::AlarmAction, request_op::Request,
};
use tonic::Status;

use super::error::{ApiError, read_fault};
use crate::server::{ServerHandle, Space};
use quorate_state::{alarm::AlarmKind, apply::Command};

/// Pause before a flush that a write waits for.
const FLUSH_PAUSE: Duration = Duration::from_millis(2);
/// Cost of a lease. Source: etcd.
pub(crate) const LEASE_COST_BYTES: usize = 64;
/// Cost of a put besides its key and value. Source: etcd.
pub(crate) const PUT_COST_BYTES: usize = 256;

/// Checks that the quota has space for `cost` bytes. If not, raises the NOSPACE alarm for this
/// member.
///
/// # Errors
/// [`ApiError::NoSpace`].
pub(crate) async fn check_space(server: &ServerHandle, cost: usize) -> Result<(), Status> {
    if server.space_for(cost, 0) == Space::Enough {
        return Ok(());
    }
    // In a box, so that other requests need no space for it.
    Box::pin(check_short_space(server, cost)).await
}

async fn check_short_space(server: &ServerHandle, cost: usize) -> Result<(), Status> {
    let uncounted = server.uncounted_bytes().await.map_err(|error| read_fault(server, error))?;
    let (own, deadline) = (server.identity().member_id, server.clock().now() + server.limits().request_timeout);
    while server.clock().now() < deadline {
        match server.space_for(cost, uncounted) {
            Space::Enough => return Ok(()),
            Space::UnknownUntilFlush => {
                // The changes may belong to a batch that is still being applied.
                server.clock().sleep(FLUSH_PAUSE).await;
                server.flush_applied().await?;
            }
            Space::DiskFull => {
                // The log may hold the space. It is cut only together with a new entry.
                server.propose(Command::Alarm(AlarmRequest::default())).await?.map_err(ApiError::from)?;
                return Err(ApiError::NoSpace.into());
            }
            Space::QuotaFull => {
                if !server.state().alarms.read().has(AlarmKind::NoSpace, own) {
                    server.set_alarm(AlarmKind::NoSpace, AlarmAction::Activate, own).await;
                }
                return Err(ApiError::NoSpace.into());
            }
        }
    }
    Err(ApiError::TooManyRequests.into())
}

/// Cost of a put.
pub(crate) fn put_cost(request: &PutRequest) -> usize {
    PUT_COST_BYTES + request.key.len() + request.value.len()
}

/// Cost of a transaction: that of its larger branch. Source: etcd 3.7, including nested
/// transactions.
pub(crate) fn txn_cost(request: &TxnRequest) -> usize {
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
