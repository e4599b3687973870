//! Serves `wait=true`: sends the headers at once, and an event when there is one.
//!
//! A wait first searches the past revisions from `waitIndex` on. Then it checks each revision that
//! the [feed](super::feed) reports. It reads an event only when the client has taken the one
//! before. If it cannot continue without a gap, it sends an error and ends.

use std::{ops::RangeInclusive, time::Duration};

use bytes::Bytes;
use futures_util::stream::unfold;
use http::StatusCode;
use http_body::Frame;
use http_body_util::{BodyExt, StreamBody};
use quorate_listener::http::handler::Body;
use quorate_server::{SMALL_BYTES, ServerHandle, Turn, Unavailable, Work, api_error::read_fault};
use quorate_state::tree::{EventFilter, HISTORY_REVISIONS, Scope};
use tokio_util::sync::CancellationToken;
use tonic::Status;

use super::{
    error::{Answer, Error},
    feed::Subscription,
    keys_api::KeysApi,
    parameters::Parameters,
    request::Call,
    response,
};
use quorate_api::grpc::{credentials::RequestCredentials, stream_user::StreamUser};

/// How long a stream stays open after a past event. etcd sends nothing more and never closes it, so
/// its clients miss events.
const STREAM_ENDS_AFTER: Duration = Duration::from_secs(1);

/// Begins a wait.
pub(crate) async fn serve(
    api: &KeysApi,
    call: &Call,
    parameters: &Parameters,
    credentials: &RequestCredentials,
) -> Answer {
    let server = &api.server;
    let author = credentials.caller(server).await?.author;
    let (scope, user) = {
        let auth = server.state.auth.read();
        let scope = Scope::for_reading(&auth, &author, &call.path)?;
        (scope, credentials.stream_user(&auth, &author))
    };
    let wanted = i64::try_from(parameters.wait_index).unwrap_or(i64::MAX);
    let subscription = api
        .feed
        .subscribe(call.path.clone(), parameters.recursive, wanted);
    let index = subscription.began_at;
    let mut wait = Wait {
        server: server.clone(),
        credentials: credentials.clone(),
        user,
        filter: EventFilter {
            path: call.path.clone(),
            recursive: parameters.recursive,
            hidden_until: index,
            scope,
        },
        is_stream: parameters.stream,
        next: if wanted == 0 { index + 1 } else { wanted },
        subscription,
    };
    wait.check_permission()?;
    if wait.next < oldest_revision(server, index) {
        return Err(wait.history_cleared());
    }
    let stage = match wait.first_event(index).await? {
        Some(line) if !wait.is_stream => {
            return Ok(response::success(server, StatusCode::OK, index, line));
        }
        Some(line) => Stage::PastEvent(line),
        None => Stage::Waiting,
    };
    Ok(
        response::success(server, StatusCode::OK, index, Bytes::new())
            .map(|_| wait.into_body(stage, api.stop.child_token())),
    )
}

struct Wait {
    server: ServerHandle,
    credentials: RequestCredentials,
    user: StreamUser,
    filter: EventFilter,
    is_stream: bool,
    /// The first revision that is not checked yet.
    next: i64,
    subscription: Subscription,
}

/// What the body of a response does next.
enum Stage {
    PastEvent(Bytes),
    Closing,
    Waiting,
    Ended,
}

/// The result of a search in the history.
enum Search {
    Found(Bytes),
    Nothing,
    Compacted,
}

impl Wait {
    /// Returns the body. If the member stops, it ends without an event, and clients ask again.
    fn into_body(self, stage: Stage, stop: CancellationToken) -> Body {
        let lines = unfold((self, stage, stop), |(mut wait, stage, stop)| async move {
            let (line, stage) = tokio::select! {
                () = stop.cancelled() => None,
                step = wait.step(stage) => step,
            }?;
            Some((Ok(Frame::data(line)), (wait, stage, stop)))
        });
        Body::Right(StreamBody::new(lines).boxed_unsync())
    }

    /// Returns the next line of the body and the stage after it, or `None` at the end.
    async fn step(&mut self, stage: Stage) -> Option<(Bytes, Stage)> {
        match stage {
            Stage::PastEvent(line) => Some((line, Stage::Closing)),
            Stage::Closing => {
                self.server.clock.sleep(STREAM_ENDS_AFTER).await;
                None
            }
            Stage::Waiting => Some(match self.next_event().await {
                Ok(line) if self.is_stream => (line, Stage::Waiting),
                Ok(line) => (line, Stage::Ended),
                Err(error) => (error.line(), Stage::Ended),
            }),
            Stage::Ended => None,
        }
    }

    async fn next_event(&mut self) -> Result<Bytes, Error> {
        loop {
            let revision = tokio::select! {
                _ = self.user.ended(&self.server) => return Err(Error::denied()),
                revision = self.subscription.revisions.recv() => revision,
            };
            let Some(revision) = revision else {
                return Err(self.history_cleared());
            };
            self.next = revision;
            self.check_permission()?;
            if let Some(line) = self.first_event(revision).await? {
                return Ok(line);
            }
        }
    }

    /// Checks the permissions that the user has now.
    fn check_permission(&mut self) -> Result<(), Error> {
        let auth = self.server.state.auth.read();
        let author = self.user.author(&auth).ok_or_else(Error::denied)?;
        let EventFilter {
            path,
            recursive,
            scope,
            ..
        } = &mut self.filter;
        *scope = Scope::for_reading(&auth, &author, path)?;
        if *recursive && !scope.has_directory(path) {
            Err(Error::denied())
        } else {
            Ok(())
        }
    }

    /// Returns the first event in the revisions up to `last`.
    async fn first_event(&mut self, last: i64) -> Result<Option<Bytes>, Error> {
        let revisions = self.next..=last;
        if revisions.is_empty() {
            return Ok(None);
        }
        let repeats_delete = self.is_stream && last > self.subscription.began_at;
        let memory = self.credentials.memory(&self.server);
        let short = if self.next == last && memory.may_read() {
            self.search_here(last, repeats_delete)?
        } else {
            None
        };
        let (found, _turn) = match short {
            Some(found) => (found, None),
            None => {
                let (found, turn) = self.search_in_turn(revisions, repeats_delete).await?;
                (found, Some(turn))
            }
        };
        let line = match found {
            Search::Found(line) => Some(memory.counted(line)),
            Search::Nothing => None,
            Search::Compacted => return Err(self.history_cleared()),
        };
        self.next = last + 1;
        Ok(line)
    }

    /// Searches one revision on this thread, if that has written a small file. Most revisions do, and
    /// changing threads would cost each of their waits more than the event.
    fn search_here(&self, revision: i64, repeats_delete: bool) -> Result<Option<Search>, Status> {
        let server = &self.server;
        let tree = &server.state.tree;
        let write = tree.read_at(revision, Scope::ALL, |it| Ok(it.write_at(revision)));
        match write.map_err(|error| read_fault(server, error))? {
            Ok((Some(write), _)) if !write.is_directory => {
                let revisions = revision..=revision;
                search(server, &self.filter, revisions, repeats_delete, SMALL_BYTES)
            }
            _ => Ok(None),
        }
    }

    /// Searches any revisions on a blocking thread.
    async fn search_in_turn(
        &self,
        revisions: RangeInclusive<i64>,
        repeats_delete: bool,
    ) -> Result<(Search, Turn), Error> {
        let server = self.server.clone();
        let filter = self.filter.clone();
        let work = move |memory_bytes| {
            // As the only large read, it builds an event of any size.
            let is_large_read = memory_bytes > server.memory().budget.scan_bytes();
            let bytes_max = if is_large_read {
                usize::MAX
            } else {
                memory_bytes
            };
            search(
                &server,
                &filter,
                revisions.clone(),
                repeats_delete,
                bytes_max,
            )
        };
        let memory = self.credentials.memory(&self.server);
        let scanned = self.server.scan(memory, Work::Scan, work).await?;
        Ok(scanned.ok_or(Unavailable::TooManyRequests)?)
    }

    fn history_cleared(&self) -> Error {
        let index = self.server.state.store.current_revision();
        Error::history_cleared(oldest_revision(&self.server, index), self.next, index)
    }
}

/// Returns the oldest revision at which a wait may begin.
fn oldest_revision(server: &ServerHandle, current: i64) -> i64 {
    (current - HISTORY_REVISIONS + 1)
        .max(server.state.store.compact_revision())
        .max(server.state.tree.records.read().oldest())
}

/// Finds the first event. With `repeats_delete`, the deletion of the watched node is sent twice, as
/// in the streams of etcd. Returns `None` if the event has more than `bytes_max`.
fn search(
    server: &ServerHandle,
    filter: &EventFilter,
    revisions: RangeInclusive<i64>,
    repeats_delete: bool,
    bytes_max: usize,
) -> Result<Option<Search>, Status> {
    for revision in revisions {
        let read = server
            .state
            .tree
            .read_at(revision, filter.scope, |tree| filter.event(tree))
            .map_err(|error| read_fault(server, error))?;
        let Ok((event, _)) = read else {
            return Ok(Some(Search::Compacted));
        };
        if let Some(event) = event {
            if response::event_bytes(&event) > bytes_max {
                return Ok(None);
            }
            let line = response::event_line(server, &event);
            let is_repeated =
                repeats_delete && event.action.deletes() && event.node.path == filter.path;
            let line = if is_repeated {
                line.repeat(2).into()
            } else {
                line
            };
            return Ok(Some(Search::Found(line)));
        }
    }
    Ok(Some(Search::Nothing))
}
