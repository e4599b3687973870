//! Bugs in the requests and responses of watches.

use quorate_core::internals::ServerHandle;
use quorate_proto::{
    etcdserverpb::{WatchCreateRequest, WatchResponse},
    mvccpb::Event,
};

use super::Bug;

/// Changes the request for a watch before a member at revision `current` gets it.
pub(crate) fn watch_request(
    bug: Option<Bug>,
    current: i64,
    mut request: WatchCreateRequest,
) -> WatchCreateRequest {
    match bug {
        Some(Bug::WatchTwice) if request.start_revision > 1 => request.start_revision -= 1,
        Some(Bug::FutureWatchEarly) if request.start_revision > current => {
            request.start_revision = current + 1;
        }
        _ => {}
    }
    request
}

/// Returns an immediate response to a progress request, whatever the watchers have received.
pub(crate) fn watch_progress(bug: Option<Bug>, server: &ServerHandle) -> Option<WatchResponse> {
    let response = || WatchResponse {
        header: server.header_at(0),
        watch_id: -1,
        ..WatchResponse::default()
    };
    (bug == Some(Bug::ProgressAhead)).then(response)
}

/// Returns what a client receives instead of a response. `is_blocked`: a watcher of the member
/// waits for a slow client.
pub(crate) fn watch_responses(
    bug: Option<Bug>,
    is_blocked: bool,
    mut response: WatchResponse,
) -> Vec<WatchResponse> {
    let revision = |event: &Event| event.kv.as_ref().map(|kv| kv.mod_revision);
    match bug {
        Some(Bug::WatchGap) if is_blocked && !response.events.is_empty() => Vec::new(),
        Some(Bug::WatchSplit) => {
            let within_revision = response
                .events
                .windows(2)
                .position(|pair| revision(&pair[0]) == revision(&pair[1]));
            let Some(at) = within_revision else {
                return vec![response];
            };
            let rest = response.events.split_off(at + 1);
            vec![
                response.clone(),
                WatchResponse {
                    events: rest,
                    ..response
                },
            ]
        }
        _ => vec![response],
    }
}
