//! The client that sends expensive requests, and the parts from which they are built.

use bytes::Bytes;
use quorate_proto::etcdserverpb::{
    PutRequest, RangeRequest, RequestOp, TxnRequest, TxnResponse, request_op::Request,
};
use tonic::Status;

use crate::common::{Clients, auth::with_token};

pub(super) const LARGE: &str = "large";
pub(super) const LARGE_BYTES: usize = 1 << 20;
/// Operations in each list of a transaction with three levels. The total number of operations is
/// limited.
pub(super) const LIST: usize = 42;

/// Sends expensive requests. Its user may read and write all keys.
pub struct LoadClient {
    pub clients: Clients,
    pub token: String,
    /// The token of a user with many permissions; see `give_permissions`.
    pub bob: String,
    pub permissions: usize,
    pub endpoint: String,
    /// Number of keys in a case.
    pub keys: usize,
    /// Number of operations in one request.
    pub ops: usize,
    /// Number of watches on one stream.
    pub watches: usize,
}

impl LoadClient {
    pub(super) async fn txn(&mut self, request: TxnRequest) -> Result<TxnResponse, Status> {
        Ok(self
            .clients
            .kv
            .txn(with_token(&self.token, request))
            .await?
            .into_inner())
    }

    /// Puts the keys of a case, attached to `lease`, or to no lease for 0.
    pub async fn fill(&mut self, prefix: &str, lease: i64) {
        let keys: Vec<usize> = (0..self.keys).collect();
        for chunk in keys.chunks(LIST * LIST) {
            let one = |at: &usize| PutRequest {
                lease,
                ..put(format!("{prefix}{at:06}"), "v")
            };
            self.txn(nested(chunk.iter().map(one).map(Request::RequestPut)))
                .await
                .unwrap();
        }
    }

    pub(super) async fn put_large(&mut self) {
        self.clients
            .kv
            .put(with_token(&self.token, put(LARGE, vec![b'x'; LARGE_BYTES])))
            .await
            .unwrap();
    }
}

pub(super) fn put(key: impl Into<Bytes>, value: impl Into<Bytes>) -> PutRequest {
    PutRequest {
        key: key.into(),
        value: value.into(),
        ..Default::default()
    }
}

pub(super) fn get(key: &'static str, range_end: &'static str) -> RangeRequest {
    RangeRequest {
        key: key.into(),
        range_end: range_end.into(),
        ..Default::default()
    }
}

pub(super) fn list(ops: impl IntoIterator<Item = Request>) -> Vec<RequestOp> {
    ops.into_iter()
        .map(|request| RequestOp {
            request: Some(request),
        })
        .collect()
}

/// Nests transactions until one is left.
pub(super) fn pack(mut txns: Vec<TxnRequest>) -> TxnRequest {
    while txns.len() > 1 {
        let outer = |chunk: &[TxnRequest]| TxnRequest {
            success: list(chunk.iter().cloned().map(Request::RequestTxn)),
            ..Default::default()
        };
        txns = txns.chunks(LIST).map(outer).collect();
    }
    txns.pop().unwrap_or_default()
}

/// Creates a transaction with all of these operations, nested as needed.
pub(super) fn nested(ops: impl IntoIterator<Item = Request>) -> TxnRequest {
    let ops = list(ops);
    pack(
        ops.chunks(LIST)
            .map(|chunk| TxnRequest {
                success: chunk.to_vec(),
                ..Default::default()
            })
            .collect(),
    )
}
