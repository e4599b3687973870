//! Watch clients with many kinds of watches. Each stream is recorded, and resumed at the next
//! member when it ends.

use std::{sync::Arc, time::Duration};

use bytes::Bytes;
use quorate_proto::etcdserverpb::{
    WatchCreateRequest, WatchProgressRequest, WatchRequest, WatchResponse,
    watch_create_request::FilterType, watch_request::RequestUnion,
};
use quorate_verify::history::WatchStream;
use rand::RngExt;
use tokio::{
    sync::mpsc,
    task::JoinHandle,
    time::{Instant, sleep, timeout},
};
use tokio_stream::wrappers::ReceiverStream;
use tonic::Streaming;

use super::{client::Client, context::RunContext};

/// How long to wait for a response before checking whether the run is over.
const POLL: Duration = Duration::from_millis(100);
/// After this time without a response, the watcher changes to the next member. Progress is
/// requested more often than that.
const SILENCE_MAX: Duration = Duration::from_millis(1500);
const OPEN_WITHIN: Duration = Duration::from_millis(1000);
/// The watch id of a progress response for all watches of a stream.
const ALL_WATCHES: i64 = -1;

/// The request of one watch, and the revision to resume at.
#[derive(Clone)]
struct Spec {
    request: WatchCreateRequest,
    next: i64,
}

/// How fast a watcher reads.
#[derive(Clone, Copy, PartialEq)]
enum Pace {
    /// Reads without pauses.
    Fast,
    /// Pauses between reads.
    Slow,
}

pub fn start(context: &Arc<RunContext>) -> Vec<JoinHandle<()>> {
    let client = |number| Client::new(context.clone(), number);
    let of = |key: &str, end: &str| WatchCreateRequest {
        key: Bytes::from(key.to_owned()),
        range_end: Bytes::from(end.to_owned()),
        ..Default::default()
    };
    let all = WatchCreateRequest {
        fragment: true,
        prev_kv: true,
        ..of("\0", "\0")
    };
    let puts = WatchCreateRequest {
        filters: vec![FilterType::Nodelete as i32],
        ..of("range/", "range0")
    };
    let deletes = WatchCreateRequest {
        filters: vec![FilterType::Noput as i32],
        prev_kv: true,
        ..of("range/", "range0")
    };
    let pods = WatchCreateRequest {
        prev_kv: true,
        progress_notify: true,
        ..of("/registry/pods/", "/registry/pods0")
    };
    vec![
        tokio::spawn(run(client(51), vec![of("\0", "\0")], Pace::Fast)),
        tokio::spawn(run(
            client(52),
            vec![pods.clone(), of("register/1", "")],
            Pace::Fast,
        )),
        tokio::spawn(run(
            client(53),
            vec![puts, deletes, of("leased/", "leased0")],
            Pace::Fast,
        )),
        tokio::spawn(run(client(54), vec![all, pods], Pace::Slow)),
    ]
}

async fn run(mut client: Client, requests: Vec<WatchCreateRequest>, pace: Pace) {
    let mut specs: Vec<Spec> = requests
        .into_iter()
        .map(|request| Spec { request, next: 1 })
        .collect();
    loop {
        let Some((member, clients)) = client.connected().await else {
            continue;
        };
        let mut stream = WatchStream {
            client: client.number,
            member,
            begun: client.context.recorder.now(),
            ..Default::default()
        };
        let (requests, outgoing) = mpsc::channel(64);
        for spec in &specs {
            // A watch that begins above the store's revision gets no progress response, and no
            // further revision will come.
            let from = client
                .context
                .last_revision()
                .map_or(spec.next, |last| spec.next.min(last));
            let create = WatchCreateRequest {
                start_revision: from,
                ..spec.request.clone()
            };
            stream
                .creates
                .push((client.context.recorder.now(), create.clone()));
            requests
                .send(WatchRequest {
                    request_union: Some(RequestUnion::CreateRequest(create)),
                })
                .await
                .expect("the channel is open");
        }
        let is_finished = match timeout(
            client.context.patience(OPEN_WITHIN),
            clients.watch.clone().watch(ReceiverStream::new(outgoing)),
        )
        .await
        {
            Ok(Ok(opened)) => {
                follow(
                    &mut client,
                    opened.into_inner(),
                    &requests,
                    &mut stream,
                    &mut specs,
                    pace,
                )
                .await
            }
            Ok(Err(_)) | Err(_) => false,
        };
        stream.ended = (!is_finished).then(|| client.context.recorder.now());
        client.context.recorder.stream(stream);
        if is_finished {
            return;
        }
        client.next_member().await;
    }
}

/// Reads until the stream fails, is silent for too long, or the watcher changes to another member.
/// Returns true if it was read up to the last revision of the run.
async fn follow(
    client: &mut Client,
    mut responses: Streaming<WatchResponse>,
    requests: &mpsc::Sender<WatchRequest>,
    stream: &mut WatchStream,
    specs: &mut [Spec],
    pace: Pace,
) -> bool {
    // Watchers also change members without a fault, to test resuming.
    let leaves_at = Instant::now() + Duration::from_millis(client.random.random_range(300..8000));
    let mut received_at = Instant::now();
    let mut requested_at = Instant::now();
    let mut ids: Vec<i64> = Vec::new();
    loop {
        let last = client.context.last_revision();
        if last.is_none() && Instant::now() > leaves_at
            || received_at.elapsed() > client.context.patience(SILENCE_MAX)
        {
            return false;
        }
        let request_every_ms = if last.is_some() { 100 } else { 600 };
        if requested_at.elapsed() > Duration::from_millis(request_every_ms)
            && ids.len() == specs.len()
        {
            requested_at = Instant::now();
            let at = client.context.recorder.now();
            let request = WatchRequest {
                request_union: Some(RequestUnion::ProgressRequest(WatchProgressRequest {})),
            };
            // If the member accepts no more requests, there will be no progress response.
            if requests.try_send(request).is_ok() {
                stream.progress_requests.push(at);
            }
        }
        if pace == Pace::Slow && last.is_none() {
            sleep(Duration::from_millis(client.random.random_range(0..150))).await;
        }
        let response = match timeout(POLL, responses.message()).await {
            Ok(Ok(Some(response))) => response,
            Ok(Ok(None) | Err(_)) => return false,
            Err(_) => continue,
        };
        received_at = Instant::now();
        stream
            .responses
            .push((client.context.recorder.now(), response.clone()));
        let revision = response.header.as_ref().map_or(0, |header| header.revision);
        if response.created {
            ids.push(response.watch_id);
        }
        if response.canceled {
            // The revision was compacted while the watch was not connected. Resume at the oldest
            // one left.
            let at = ids.iter().position(|&id| id == response.watch_id);
            let spec = at
                .map(|at| &mut specs[at])
                .expect("only created watches are cancelled");
            spec.next = response.compact_revision.max(spec.next);
            return false;
        }
        if response.watch_id == ALL_WATCHES {
            // All events up to this revision have been sent, so watches can resume after it.
            specs
                .iter_mut()
                .for_each(|spec| spec.next = spec.next.max(revision + 1));
            if last.is_some_and(|last| revision >= last) {
                return true;
            }
        } else if let Some(at) = ids.iter().position(|&id| id == response.watch_id)
            && let Some(event) = response.events.last()
            && !response.fragment
        {
            specs[at].next = event.kv.as_ref().map_or(0, |kv| kv.mod_revision) + 1;
        } else if response.events.is_empty()
            && !response.created
            && let Some(at) = ids.iter().position(|&id| id == response.watch_id)
        {
            specs[at].next = specs[at].next.max(revision + 1);
        }
    }
}
