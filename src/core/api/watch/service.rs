//! Opens watch streams and serves the requests on them: create, cancel and progress.

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use bytes::Bytes;
use http::{Request, Response};
use quorate_listener::body::ByteBody;
use quorate_proto::etcdserverpb::{
    WatchCreateRequest, WatchRequest, watch_create_request::FilterType, watch_request::RequestUnion,
};
use quorate_runtime::{
    background::spawn_task,
    clock::{self, Clock},
};
use quorate_server::{
    ServerHandle, Writer,
    api_error::ApiError,
    watch::{handle::WatchHandle, stream::WatchRequests},
};
use quorate_watch::{Filters, Rejection, WatchSpec};
use tonic::{Code, Status, body::Body};

use super::responses::ResponseStream;
use crate::grpc::{
    credentials::{RequestCredentials, requires_leader},
    lists::count_in_watch,
    streaming::{Requests, respond_with_stream},
    watch_permission::WatchPermission,
};

/// A new watcher that has waited this long for the rate of its user queues again.
const RATE_WAIT: Duration = Duration::from_secs(3600);
/// Progress notifications wait up to this long for those of other streams.
const PROGRESS_STEP_MAX: Duration = Duration::from_millis(250);

/// Serves `etcdserverpb.Watch`.
#[derive(Clone)]
pub struct WatchService {
    pub server: ServerHandle,
    pub hub: WatchHandle,
    /// Interval between progress notifications, for watchers that requested them. Each one is up
    /// to 10 % late.
    pub progress_interval: Duration,
}

impl WatchService {
    /// Serves one call.
    pub fn serve(&self, request: Request<impl ByteBody>) -> Response<Body> {
        respond_with_stream(self.open(request))
    }

    /// Opens a stream in the hub, and starts the task for its requests.
    fn open(&self, request: Request<impl ByteBody>) -> Result<ResponseStream, Status> {
        let (head, body) = request.into_parts();
        let incoming = Requests::new(&head.headers, body, self.server.config.message_bytes_max())?;
        if requires_leader(&head.headers) && self.server.node.status().is_cut_off {
            return Err(ApiError::NoLeader.into());
        }
        let credentials = RequestCredentials::of_stream(&head.headers, &head.extensions);
        let memory = credentials.memory(&self.server).clone();
        let (hub, responses) = self.hub.open_stream();
        responses.queue().charge_to(memory.clone());
        let client = credentials.usage().cloned();
        let permission = Arc::new(WatchPermission::default());
        let task = spawn_task(serve_requests(
            self.server.clone(),
            credentials,
            Arc::clone(&permission),
            incoming,
            hub,
            self.progress_interval,
        ));
        Ok(ResponseStream::new(
            self.server.clone(),
            responses,
            task.abort_handle(),
            memory,
            client,
            permission,
            head.extensions.get().copied(),
        ))
    }
}

/// Passes the requests of a stream to the hub in order, until the stream breaks. Progress
/// notifications continue after the client has stopped sending.
async fn serve_requests(
    server: ServerHandle,
    credentials: RequestCredentials,
    permission: Arc<WatchPermission>,
    mut incoming: Requests<impl ByteBody>,
    hub: WatchRequests,
    progress_interval: Duration,
) {
    let mut client_sends = true;
    let mut next_progress = progress_after(clock::now(), progress_interval);
    let mut wants_progress = false;
    let opened_at = server.state.store.current_revision();
    loop {
        let message = tokio::select! {
            message = incoming.next_with_lists(count_in_watch), if client_sends => message,
            status = permission.login_ended(&server) => return hub.end(status),
            status = credentials.sent_away() => {
                // A watch resumes after its last response, which may be compacted by now.
                if server.state.store.compact_revision() >= opened_at {
                    hub.progress().await;
                }
                return hub.finish(status).await;
            }
            () = Clock::System.sleep_until(next_progress) => {
                next_progress = progress_after(clock::now(), progress_interval);
                if wants_progress {
                    hub.tick().await;
                }
                continue;
            }
        };
        let request = match message {
            Ok(Some(WatchRequest { request_union })) => request_union,
            Ok(None) => {
                client_sends = false;
                continue;
            }
            Err(status) => return hub.end(status),
        };
        match request {
            Some(RequestUnion::CreateRequest(create)) => {
                // The future is boxed, because it would enlarge the task of every watch stream.
                match Box::pin(admit_watcher(&server, &credentials, &permission, &create)).await {
                    Ok(()) => {
                        wants_progress |= create.progress_notify;
                        hub.create(spec(create)).await;
                    }
                    Err(rejection) => hub.reject(rejection).await,
                }
            }
            Some(RequestUnion::CancelRequest(cancel)) => hub.cancel(cancel.watch_id).await,
            Some(RequestUnion::ProgressRequest(_)) => hub.progress().await,
            None => {}
        }
    }
}

/// Checks a new watcher, counts it as a call, and waits for the rate of its user.
///
/// As in etcd, `range_end` is checked as it is in the request, where a zero byte means all keys
/// from `key` on. A negative start revision is not checked here: the hub refuses it with its
/// own error.
async fn admit_watcher(
    server: &ServerHandle,
    credentials: &RequestCredentials,
    permission: &WatchPermission,
    create: &WatchCreateRequest,
) -> Result<(), Rejection> {
    let key = if create.key.is_empty() {
        Bytes::from_static(&[0])
    } else {
        create.key.clone()
    };
    // The connection's user does not count, because a proxy shares one connection among users.
    let count = |user: &str, error| count_watcher(server, credentials, user, &key, error);
    if create.start_revision < 0 {
        count("", Some(Code::OutOfRange));
        return Ok(());
    }
    let refuse = |user: &str, status: Status| {
        count(user, Some(status.code()));
        rejection(&status)
    };
    let caller = credentials.caller(server).await;
    let author = caller.map_err(|status| refuse("", status))?.author;
    permission
        .check_watcher(server, credentials, &author, &key, create)
        .map_err(|status| refuse(&author.user, status))?;
    count(&author.user, None);
    if !author.is_anonymous() {
        // A client takes a refusal for the end of its watch, so the wait is repeated. A stream has
        // only one such wait, which ends with it.
        let wait = || server.wait_for_rate(&author.user, Writer::default(), RATE_WAIT);
        while wait().await.is_err() {}
    }
    Ok(())
}

/// Counts a new watcher as a call. Without a `user`, it counts for the client's host.
fn count_watcher(
    server: &ServerHandle,
    credentials: &RequestCredentials,
    user: &str,
    key: &[u8],
    error: Option<Code>,
) {
    let Some(usage) = credentials.usage() else {
        return;
    };
    let activity = &server.metrics.activity;
    activity.calls(usage.client.name_as(user), "Watch", key, &|count| {
        count.calls += 1;
        if let Some(code) = error {
            count.errors += 1;
            count.last_error = format!("{code:?}");
        }
    });
}

/// Converts an error of a watcher's credentials to the reason that etcd gives.
fn rejection(status: &Status) -> Rejection {
    let (code, message) = match status.code() {
        Code::Unauthenticated => ("Unauthenticated", status.message()),
        Code::InvalidArgument => ("InvalidArgument", status.message()),
        _ => ("PermissionDenied", "etcdserver: permission denied"),
    };
    Rejection::Denied(format!("rpc error: code = {code} desc = {message}"))
}

/// Converts a request for the watch hub. Unknown filters are ignored.
pub fn spec(create: WatchCreateRequest) -> WatchSpec {
    let filters = Filters {
        no_put: create.filters.contains(&(FilterType::Noput as i32)),
        no_delete: create.filters.contains(&(FilterType::Nodelete as i32)),
    };
    WatchSpec {
        key: create.key,
        range_end: create.range_end,
        start_revision: create.start_revision,
        watch_id: create.watch_id,
        prev_kv: create.prev_kv,
        filters,
        fragment: create.fragment,
        progress_notify: create.progress_notify,
    }
}

/// Returns when the next progress notification of a stream is due.
///
/// A random delay spreads the streams that were opened together. The time is then rounded up, because
/// a wakeup costs far more than a notification. Each of the two adds at most 5 % to `interval`.
#[expect(
    clippy::disallowed_methods,
    reason = "when a stream ticks is no part of the state"
)]
fn progress_after(now: Instant, interval: Duration) -> Instant {
    let delay_max = interval / 20;
    let delay = delay_max.mul_f64(rand::random());
    let step = delay_max.clamp(Duration::from_millis(1), PROGRESS_STEP_MAX);
    clock::next_multiple(step, now + interval + delay)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    /// Regression: with the 5 s that kubeadm sets, each of 150 streams woke the member on its own.
    #[test]
    fn progress_notifications_share_wakeups_and_stay_spread() {
        let start = clock::now();
        for (seconds, wakeups) in [(5, 4..=6), (600, 60..=125)] {
            let interval = Duration::from_secs(seconds);
            let mut times = BTreeSet::new();
            for millis in 0..1000 {
                let now = start + Duration::from_millis(millis);
                let due = progress_after(now, interval);
                assert!((interval..=interval * 11 / 10).contains(&(due - now)));
                times.insert(due);
            }
            assert!(wakeups.contains(&times.len()), "{}", times.len());
        }
    }
}
