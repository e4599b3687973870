//! Watch streams of a run. They are opened between other requests and read at the end, up to a
//! marker event.
//!
//! Servers may batch events differently. So the test compares what each watch received: its events
//! in order, and the responses that created or cancelled it.

use std::{collections::BTreeMap, time::Duration};

use quorate_proto::etcdserverpb::{
    WatchCreateRequest, WatchRequest, WatchResponse, watch_request::RequestUnion,
};
use serde_json::{Value, json};
use tokio::{sync::mpsc, task::JoinHandle, time::timeout};
use tokio_stream::wrappers::ReceiverStream;

use super::{driver::watchers_json, normal};
use crate::common::{Clients, DEADLINE};

/// The watch for the marker. Its event comes after all others.
pub const MARKER_WATCH_ID: i64 = 77;
/// More requests than any stream sends.
const REQUESTS_MAX: usize = 16;
/// More responses than any stream buffers.
const ANSWERS_MAX: usize = 100_000;
/// After the marker, a stream is complete when it is silent for this time.
const IDLE_TIME: Duration = Duration::from_millis(500);

/// A stream with its watches.
pub struct WatchStream {
    requests: mpsc::Sender<WatchRequest>,
    answers: mpsc::Receiver<WatchResponse>,
    reader: JoinHandle<()>,
    creates: Vec<WatchCreateRequest>,
    received_by_watch: BTreeMap<i64, Received>,
}

/// What one watch received.
#[derive(Default)]
struct Received {
    control: Vec<String>,
    events: Vec<String>,
}

impl WatchStream {
    /// Opens a stream and waits until each watch was created or refused. So a watch without a start
    /// revision begins now.
    pub async fn open(clients: &Clients, creates: Vec<WatchCreateRequest>) -> Self {
        let (requests, outgoing) = mpsc::channel(REQUESTS_MAX);
        let (incoming, answers) = mpsc::channel(ANSWERS_MAX);
        let mut client = clients.watch.clone();
        let reader = tokio::spawn(async move {
            let Ok(stream) = client.watch(ReceiverStream::new(outgoing)).await else {
                return;
            };
            let mut stream = stream.into_inner();
            while let Ok(Some(answer)) = stream.message().await {
                if incoming.send(answer).await.is_err() {
                    return;
                }
            }
        });
        let mut stream = Self {
            requests,
            answers,
            reader,
            creates: Vec::new(),
            received_by_watch: BTreeMap::new(),
        };
        for request in &creates {
            stream.create(request.clone()).await;
        }
        let mut open = creates.len();
        while open > 0 {
            // A missing response is reported as a difference later.
            let Ok(Some(answer)) = timeout(DEADLINE, stream.answers.recv()).await else {
                break;
            };
            open -= usize::from(answer.created);
            stream.add_response(&answer);
        }
        stream.creates = creates;
        stream
    }

    async fn create(&self, request: WatchCreateRequest) {
        let request = WatchRequest {
            request_union: Some(RequestUnion::CreateRequest(request)),
        };
        // If the stream has ended, the missing response is reported as a difference later.
        _ = self.requests.send(request).await;
    }

    fn add_response(&mut self, answer: &WatchResponse) {
        let received = self.received_by_watch.entry(answer.watch_id).or_default();
        if answer.created || answer.canceled || answer.compact_revision != 0 {
            let reason = normal::quote(answer.cancel_reason.as_bytes(), usize::MAX);
            let created = answer.created;
            let canceled = answer.canceled;
            let compact = answer.compact_revision;
            received.control.push(format!(
                "created={created} canceled={canceled} compact={compact} reason={reason}"
            ));
        }
        let header = answer.header.as_ref().map_or(0, |header| header.revision);
        let mut last = 0;
        for event in &answer.events {
            let revision = event.kv.as_ref().map_or(0, |kv| kv.mod_revision);
            if revision < last {
                received.events.push("DISORDER".into());
            }
            last = revision;
            if header < last {
                received.events.push("HEADER BEHIND EVENT".into());
            }
            received.events.push(normal::event(event));
        }
    }

    /// Reads until the marker event was received and the stream is idle. Waits longer if recorded
    /// responses are missing. Returns the request and the response of the step.
    pub async fn collect(mut self, revision: i64, expected: Option<&Value>) -> (Value, Value) {
        let key = "marker".into();
        let marker = WatchCreateRequest {
            key,
            start_revision: revision,
            watch_id: MARKER_WATCH_ID,
            ..Default::default()
        };
        self.create(marker).await;
        loop {
            let seen_marker = self
                .received_by_watch
                .get(&MARKER_WATCH_ID)
                .is_some_and(|received| !received.events.is_empty());
            let complete =
                seen_marker && expected.is_none_or(|expected| *expected == self.answer());
            match timeout(
                if complete { IDLE_TIME } else { DEADLINE },
                self.answers.recv(),
            )
            .await
            {
                Ok(Some(answer)) => self.add_response(&answer),
                Ok(None) | Err(_) => break,
            }
        }
        self.reader.abort();
        (watchers_json(&self.creates), self.answer())
    }

    fn answer(&self) -> Value {
        let one = |(id, received): (&i64, &Received)| {
            let mut fields = serde_json::Map::new();
            for (name, lines) in [("control", &received.control), ("events", &received.events)] {
                if !lines.is_empty() {
                    fields.insert(name.into(), json!(lines));
                }
            }
            (id.to_string(), Value::Object(fields))
        };
        Value::Object(self.received_by_watch.iter().map(one).collect())
    }
}
