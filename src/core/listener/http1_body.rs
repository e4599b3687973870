//! The body of an HTTP/1 request. The handler reads it, and the connection finishes it.

use std::{
    mem,
    pin::Pin,
    sync::Arc,
    task::{Context, Poll},
};

use bytes::Bytes;
use futures_util::task::AtomicWaker;
use http::Response;
use http_body::{Body, Frame};
use hyper::body::Incoming;
use parking_lot::Mutex;
use quorate_net::early_response::RequestEnd;
use tokio_util::sync::CancellationToken;
use tonic::codegen::StdError;

use crate::counter::{Counted, Counter};

/// A body that a handler shares with its connection.
#[derive(Clone)]
pub struct Http1Body(Arc<Shared>);

struct Shared {
    state: Mutex<State>,
    /// Cancelled when hyper has read all of the input. It does not see that end during a call.
    input_consumed: CancellationToken,
}

enum State {
    Open {
        body: Incoming,
        _open: OpenBody,
    },
    Complete,
    /// Reading has failed, or the connection has taken the rest.
    Closed,
}

impl Http1Body {
    /// The body counts in `open_bodies` until it has been read.
    pub(crate) fn new(
        body: Incoming,
        open_bodies: &OpenBodies,
        input_consumed: CancellationToken,
    ) -> Self {
        let state = if body.is_end_stream() {
            State::Complete
        } else {
            State::Open {
                body,
                _open: open_bodies.add(),
            }
        };
        Self(Arc::new(Shared {
            state: Mutex::new(state),
            input_consumed,
        }))
    }

    /// Discards what the handler has not read, or announces in `response` that the connection closes.
    pub(crate) async fn finish<B>(self, end: RequestEnd, response: &mut Response<B>) {
        // A stream keeps the body and continues to read it, unless it has been refused.
        if Arc::strong_count(&self.0) > 1 && response.status().is_success() {
            return;
        }
        let state = mem::replace(&mut *self.0.state.lock(), State::Closed);
        match state {
            State::Open { body, .. } => end.finish(body, response).await,
            State::Complete => {}
            State::Closed => end.announce_close(response),
        }
    }

    pub(crate) fn poll_frame(
        &self,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, StdError>>> {
        let state = &mut *self.0.state.lock();
        let body = match state {
            State::Open { body, .. } => body,
            State::Complete => return Poll::Ready(None),
            State::Closed => return Poll::Ready(Some(Err("the request has ended".into()))),
        };
        let frame = match Pin::new(&mut *body).poll_frame(cx) {
            Poll::Ready(frame) => frame.map(|frame| frame.map_err(Into::into)),
            // hyper passes on all earlier data before it reads the end of the input.
            Poll::Pending if self.0.input_consumed.is_cancelled() => {
                Some(Err("unexpected EOF".into()))
            }
            Poll::Pending => return Poll::Pending,
        };
        match frame {
            Some(Ok(_)) if !body.is_end_stream() => {}
            Some(Ok(_)) | None => *state = State::Complete,
            Some(Err(_)) => *state = State::Closed,
        }
        Poll::Ready(frame)
    }

    pub(crate) fn is_end_stream(&self) -> bool {
        matches!(*self.0.state.lock(), State::Complete)
    }
}

/// Counts the bodies of a connection that their handlers have not read to the end.
#[derive(Clone, Default)]
pub(crate) struct OpenBodies {
    count: Counter,
    /// Wakes the connection, because the handler of a stream may run in another task.
    connection: Arc<AtomicWaker>,
}

/// Counts as one of [`OpenBodies`] until it is dropped.
struct OpenBody {
    counted: Option<Counted>,
    connection: Arc<AtomicWaker>,
}

impl OpenBodies {
    /// Returns `Ready` if no body is open.
    pub(crate) fn poll_none(&self, cx: &Context<'_>) -> Poll<()> {
        self.connection.register(cx.waker());
        if self.count.get() == 0 {
            Poll::Ready(())
        } else {
            Poll::Pending
        }
    }

    fn add(&self) -> OpenBody {
        OpenBody {
            counted: Some(self.count.add()),
            connection: Arc::clone(&self.connection),
        }
    }
}

impl Drop for OpenBody {
    fn drop(&mut self) {
        self.counted = None;
        self.connection.wake();
    }
}
