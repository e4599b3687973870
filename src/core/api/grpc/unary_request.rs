//! The keys that each kind of request names, for reports on slow requests.

use prost::Message;
use quorate_proto::{
    etcdserverpb::{
        CompactionRequest, DeleteRangeRequest, LeaseGrantRequest, LeaseLeasesRequest,
        LeaseRevokeRequest, LeaseTimeToLiveRequest, PutRequest, RangeRequest, TxnRequest,
        request_op::Request,
    },
    v3electionpb::{CampaignRequest, LeaderRequest, ProclaimRequest, ResignRequest},
    v3lockpb::{LockRequest, UnlockRequest},
};
use quorate_server::Subject;

/// The message of a unary call.
pub(crate) trait UnaryRequest: Message {
    /// Returns its key and the end of its range, which is empty for a single key.
    fn keys(&self) -> Option<(&[u8], &[u8])> {
        None
    }

    /// Makes these keys the subject of the current request.
    fn record_keys(&self) {
        if let Some((key, range_end)) = self.keys() {
            Subject::set_keys(key, range_end);
        }
    }
}

impl UnaryRequest for RangeRequest {
    fn keys(&self) -> Option<(&[u8], &[u8])> {
        Some((&self.key, &self.range_end))
    }
}

impl UnaryRequest for PutRequest {
    fn keys(&self) -> Option<(&[u8], &[u8])> {
        Some((&self.key, &[]))
    }
}

impl UnaryRequest for DeleteRangeRequest {
    fn keys(&self) -> Option<(&[u8], &[u8])> {
        Some((&self.key, &self.range_end))
    }
}

impl UnaryRequest for TxnRequest {
    /// Returns those of its first operation, or else of its first compare.
    fn keys(&self) -> Option<(&[u8], &[u8])> {
        let first = self.success.first().or(self.failure.first());
        let of_operation = first.and_then(|operation| match operation.request.as_ref()? {
            Request::RequestRange(range) => range.keys(),
            Request::RequestPut(put) => put.keys(),
            Request::RequestDeleteRange(delete) => delete.keys(),
            Request::RequestTxn(nested) => nested.keys(),
        });
        let compare = self.compare.first();
        of_operation.or(compare.map(|compare| (&compare.key[..], &compare.range_end[..])))
    }
}

impl UnaryRequest for LockRequest {
    fn keys(&self) -> Option<(&[u8], &[u8])> {
        Some((&self.name, &[]))
    }
}

impl UnaryRequest for UnlockRequest {
    fn keys(&self) -> Option<(&[u8], &[u8])> {
        Some((&self.key, &[]))
    }
}

impl UnaryRequest for CampaignRequest {
    fn keys(&self) -> Option<(&[u8], &[u8])> {
        Some((&self.name, &[]))
    }
}

impl UnaryRequest for LeaderRequest {
    fn keys(&self) -> Option<(&[u8], &[u8])> {
        Some((&self.name, &[]))
    }
}

impl UnaryRequest for ProclaimRequest {
    fn keys(&self) -> Option<(&[u8], &[u8])> {
        Some((&self.leader.as_ref()?.key, &[]))
    }
}

impl UnaryRequest for ResignRequest {
    fn keys(&self) -> Option<(&[u8], &[u8])> {
        Some((&self.leader.as_ref()?.key, &[]))
    }
}

impl UnaryRequest for CompactionRequest {}
impl UnaryRequest for LeaseGrantRequest {}
impl UnaryRequest for LeaseLeasesRequest {}
impl UnaryRequest for LeaseRevokeRequest {}
impl UnaryRequest for LeaseTimeToLiveRequest {}
