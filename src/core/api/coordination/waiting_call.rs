//! Calls that continue after their client has gone, in order to clean up.

use tokio::sync::oneshot;
use tonic::Status;

/// Sends the response of a call, and detects that the client has gone.
pub(crate) struct Responder<T>(oneshot::Sender<Result<T, Status>>);

impl<T> Responder<T> {
    /// Returns a responder, and the future of its response. The client has gone when that future is
    /// dropped. It fails with an internal error if the responder is dropped, as after a panic.
    pub(crate) fn new() -> (Self, impl Future<Output = Result<T, Status>>) {
        let (sender, response) = oneshot::channel();
        let lost = |_| {
            Err(Status::internal(
                "quorate: the call ended without an answer",
            ))
        };
        (
            Self(sender),
            async move { response.await.unwrap_or_else(lost) },
        )
    }

    pub(crate) fn has_client(&self) -> bool {
        !self.0.is_closed()
    }

    /// Runs `work`. Returns `None` if the client goes first. May be called again.
    pub(crate) async fn unless_gone<W>(&mut self, work: impl Future<Output = W>) -> Option<W> {
        tokio::select! {
            biased;
            () = self.0.closed() => None,
            done = work => Some(done),
        }
    }

    /// Sends the response. Returns `false` if the client has gone.
    pub(crate) fn send(self, answer: Result<T, Status>) -> bool {
        self.0.send(answer).is_ok()
    }
}
