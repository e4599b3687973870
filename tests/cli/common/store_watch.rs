//! A watch of all keys.

use quorate_proto::etcdserverpb::{
    WatchCreateRequest, WatchRequest, WatchResponse, watch_request::RequestUnion,
};
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Status, Streaming};

use super::Clients;

pub struct StoreWatch {
    stream: Streaming<WatchResponse>,
    /// Dropping it would end the stream.
    _requests: mpsc::Sender<WatchRequest>,
}

impl StoreWatch {
    /// Watches from `revision` on.
    pub async fn from(clients: &Clients, revision: i64) -> Result<Self, Status> {
        let zero = bytes::Bytes::from_static(&[0]);
        let create = WatchCreateRequest {
            key: zero.clone(),
            range_end: zero,
            start_revision: revision,
            ..Default::default()
        };
        let (requests, outgoing) = mpsc::channel(1);
        requests
            .send(WatchRequest {
                request_union: Some(RequestUnion::CreateRequest(create)),
            })
            .await
            .expect("the channel is open");
        let stream = clients
            .watch
            .clone()
            .watch(ReceiverStream::new(outgoing))
            .await?
            .into_inner();
        Ok(Self {
            stream,
            _requests: requests,
        })
    }

    /// Returns the next response, or an error if the stream has ended.
    pub async fn next(&mut self) -> Result<WatchResponse, Status> {
        self.stream
            .message()
            .await?
            .ok_or_else(|| Status::unavailable("the stream ended"))
    }
}
