//! One watch of a client. It delivers each revision once, even when it changes to another feed.

use std::sync::Arc;

use futures_util::{StreamExt, stream};
use prost::Message;
use quorate_client::{relay::RETRY_PAUSE, watcher::last_revision};
use quorate_proto::{
    etcdserverpb::{
        ResponseHeader, WatchCreateRequest, WatchRequest, WatchResponse,
        watch_request::RequestUnion,
    },
    mvccpb::Event,
};
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Code, Status};

use super::client_stream::{ClientStream, NO_WATCH};
use crate::grpc::{
    feeds::{Position, Subscription, Topic},
    upstream::for_client,
    wire::{decode, encode},
};

/// Size of a fragment, if the client asks for fragments. A larger event is sent alone.
const FRAGMENT_BYTES: usize = 1024 * 1024;

pub(crate) struct ProxyWatcher {
    client: Arc<ClientStream>,
    /// The client's request. Its start revision is updated to the next revision to deliver.
    request: WatchCreateRequest,
    /// The last header from the member.
    header: Option<ResponseHeader>,
    awaits_progress: bool,
}

impl ProxyWatcher {
    pub(crate) fn new(client: Arc<ClientStream>, mut request: WatchCreateRequest) -> Self {
        client
            .proxy
            .namespace
            .add_to_range(&mut request.key, &mut request.range_end);
        Self {
            client,
            request,
            header: None,
            awaits_progress: false,
        }
    }

    /// Creates the watch at the member. Returns its response, and a subscription unless it refuses.
    pub(crate) async fn subscribe(
        &mut self,
    ) -> Result<(WatchResponse, Option<Subscription>), Status> {
        let ClientStream { proxy, call, .. } = &*self.client;
        let create = WatchCreateRequest {
            watch_id: 0,
            fragment: false,
            ..self.request.clone()
        };
        let first = encode(&WatchRequest {
            request_union: Some(RequestUnion::CreateRequest(create.clone())),
        });

        // Each attempt needs a new stream of requests. The sender of the last one is kept.
        let mut requests = None;
        let mut new_stream = || {
            let (sender, receiver) = mpsc::channel(1);
            requests = Some(sender);
            stream::iter([first.clone()])
                .chain(ReceiverStream::new(receiver))
                .boxed()
        };
        let (member, mut responses) = proxy.upstream.open(call, &mut new_stream).await?;
        let created = responses.message().await.map_err(for_client)?;
        let created: WatchResponse =
            decode(&created.ok_or_else(|| Status::unavailable("the member has ended the watch"))?)?;
        if created.canceled {
            return Ok((created, None));
        }

        self.header = created.header;
        if self.request.start_revision == 0 {
            self.request.start_revision = last_revision(&created) + 1;
        }
        let request = encode(&WatchCreateRequest {
            start_revision: 0,
            ..create
        });
        let topic = Topic {
            member: member.url.clone(),
            caller: call.caller(),
            request,
        };
        let position = Position::new(self.request.start_revision, &created);
        let requests = requests.expect("an open call has requests");
        let subscription = proxy.feeds.add(topic, position, requests, responses);
        Ok((created, Some(subscription)))
    }

    /// Delivers responses until the watch is cancelled. Returns the response that reports this.
    pub(crate) async fn run(
        mut self,
        mut subscription: Subscription,
        mut control: mpsc::Receiver<()>,
    ) -> Result<WatchResponse, Status> {
        let watch_id = self.request.watch_id;
        loop {
            let received = tokio::select! {
                received = subscription.next() => received,
                asked = control.recv() => {
                    if asked.is_none() {
                        return Ok(WatchResponse {
                            header: self.header,
                            watch_id,
                            canceled: true,
                            ..WatchResponse::default()
                        });
                    }
                    self.awaits_progress = true;
                    subscription.ask_progress();
                    continue;
                }
            };
            match received {
                Ok(response) if !response.canceled => self.deliver(&response).await?,
                // The feed was behind this watcher, which needs none of the compacted revisions.
                Ok(response)
                    if (1..=self.request.start_revision).contains(&response.compact_revision) =>
                {
                    subscription = self.resume().await?;
                }
                Ok(response) => {
                    return Ok(WatchResponse {
                        watch_id,
                        ..(*response).clone()
                    });
                }
                Err(status) if status.code() == Code::Unavailable => {
                    subscription = self.resume().await?;
                }
                Err(status) => return Err(status),
            }
        }
    }

    /// Opens a new feed at the next revision, after the loss of the old one.
    async fn resume(&mut self) -> Result<Subscription, Status> {
        tokio::time::sleep(RETRY_PAUSE).await;
        let (created, subscription) = self.subscribe().await?;
        // The token may have expired. With this code, the client opens a new stream.
        subscription.ok_or_else(|| {
            Status::unavailable(format!(
                "the proxy cannot resume a watch: {}",
                created.cancel_reason
            ))
        })
    }

    /// Sends the client those parts of a feed's response that it has not seen yet.
    async fn deliver(&mut self, from: &WatchResponse) -> Result<(), Status> {
        let next = self.request.start_revision;
        let last = last_revision(from);
        let is_old = if from.events.is_empty() {
            last + 1 < next
        } else {
            last < next
        };
        if is_old {
            return Ok(());
        }
        if from.watch_id == NO_WATCH {
            // Another watcher of the feed may have asked for this progress notification.
            if !self.awaits_progress {
                return Ok(());
            }
            self.awaits_progress = false;
        }

        self.header = from.header;
        self.request.start_revision = last + 1;
        let mut response = WatchResponse {
            header: from.header,
            watch_id: self.request.watch_id,
            ..WatchResponse::default()
        };
        let mut bytes = 0;
        let is_new = |event: &&Event| event.kv.as_ref().is_some_and(|kv| kv.mod_revision >= next);
        for mut event in from.events.iter().filter(is_new).cloned() {
            self.client
                .proxy
                .namespace
                .remove_from(event.kv.iter_mut().chain(&mut event.prev_kv));
            let event_bytes = event.encoded_len();
            let is_full = bytes > 0 && bytes + event_bytes > FRAGMENT_BYTES;
            if self.request.fragment && is_full {
                let events = std::mem::take(&mut response.events);
                self.client
                    .send(&WatchResponse {
                        fragment: true,
                        events,
                        ..response.clone()
                    })
                    .await?;
                bytes = 0;
            }
            bytes += event_bytes;
            response.events.push(event);
        }
        self.client.send(&response).await
    }
}
