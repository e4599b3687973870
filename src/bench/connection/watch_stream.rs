//! A watch stream that decodes its responses and counts their events.

use std::time::Duration;

use bytes::Bytes;
use prost::Message;
use quorate_proto::etcdserverpb::{
    WatchCreateRequest, WatchRequest, WatchResponse, watch_request::RequestUnion,
};
use tokio::time::timeout;

use crate::connection::{
    failure::Failure,
    framing::frame,
    method,
    pool::Pool,
    streams::{Incoming, Outgoing},
};

/// One stream with any number of watchers.
pub(crate) struct WatchStream {
    outgoing: Outgoing,
    incoming: Incoming,
    time_limit: Duration,
    /// Numbers of confirmed watchers and of received events.
    watchers: u64,
    events: u64,
}

impl WatchStream {
    /// Opens stream number `n`.
    pub(crate) async fn open(pool: &Pool, n: usize) -> Result<Self, Failure> {
        let (outgoing, incoming) = pool.method_client(n, method::WATCH).open().await?;
        Ok(Self {
            outgoing,
            incoming,
            time_limit: pool.timeout,
            watchers: 0,
            events: 0,
        })
    }

    /// Creates a watcher and waits for the confirmation.
    pub(crate) async fn create(&mut self, request: WatchCreateRequest) -> Result<(), Failure> {
        self.outgoing.send(frame(&WatchRequest {
            request_union: Some(RequestUnion::CreateRequest(request)),
        }))?;
        let before = self.watchers;
        while self.watchers == before {
            self.receive_in_time().await?;
        }
        Ok(())
    }

    /// Waits until the stream has received `total` events since it was opened.
    pub(crate) async fn receive_events(&mut self, total: u64) -> Result<(), Failure> {
        while self.events < total {
            self.receive_in_time().await?;
        }
        Ok(())
    }

    async fn receive_in_time(&mut self) -> Result<(), Failure> {
        let limit = self.time_limit;
        timeout(limit, self.receive(&|_| ()))
            .await
            .map_err(|_| Failure::Timeout(limit))?
    }

    /// Waits for the next chunk of the stream, and passes the revision of each event to `each`.
    pub(crate) async fn receive(&mut self, each: &dyn Fn(i64)) -> Result<(), Failure> {
        let mut messages = Vec::new();
        self.incoming
            .receive(&mut |message| messages.push(Bytes::copy_from_slice(message)))
            .await?;
        for message in messages {
            let response = WatchResponse::decode(message)
                .map_err(|error| Failure::Protocol(error.to_string()))?;
            if response.canceled {
                let reason = if response.compact_revision > 0 {
                    "its revision is compacted"
                } else {
                    &response.cancel_reason
                };
                return Err(Failure::Other(format!(
                    "the server cancelled a watcher: {reason}"
                )));
            }
            if response.created {
                self.watchers += 1;
            }
            self.events += response.events.len() as u64;
            response
                .events
                .iter()
                .filter_map(|event| event.kv.as_ref())
                .for_each(|kv| each(kv.mod_revision));
        }
        Ok(())
    }
}
