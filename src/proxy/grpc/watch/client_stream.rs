//! The sending side of a client's watch stream.

use std::sync::Arc;

use bytes::Bytes;
use quorate_proto::etcdserverpb::WatchResponse;
use tokio::sync::mpsc;
use tonic::Status;

use crate::grpc::{
    proxy::Proxy,
    wire::{Call, encode},
};

/// The watch id of refusals, and of progress notifications on request.
pub(crate) const NO_WATCH: i64 = -1;

/// What the watchers of one stream share.
pub(crate) struct ClientStream {
    pub proxy: Arc<Proxy>,
    pub call: Call,
    pub responses: mpsc::Sender<Result<Bytes, Status>>,
}

impl ClientStream {
    pub(crate) async fn send(&self, response: &WatchResponse) -> Result<(), Status> {
        self.responses
            .send(Ok(encode(response)))
            .await
            .map_err(|_| Status::cancelled("the client is gone"))
    }
}
