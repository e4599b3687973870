//! Calls that continue after their client has gone, in order to clean up.

use tokio::sync::oneshot;
use tonic::Status;

/// Sends the response of a call, and detects that the client has gone.
pub(crate) struct Responder<T>(oneshot::Sender<(Result<T, Status>, Receipt)>);

/// Confirms that the call has taken its response.
type Receipt = oneshot::Sender<()>;

impl<T> Responder<T> {
    /// Returns a responder, and the future of its response. The client has gone when that future is
    /// dropped. It fails with an internal error if the responder is dropped, as after a panic.
    pub(crate) fn new() -> (Self, impl Future<Output = Result<T, Status>>) {
        let (sender, response) = oneshot::channel();
        (Self(sender), async move {
            let Ok((answer, receipt)) = response.await else {
                return Err(Status::internal(
                    "quorate: the call ended without an answer",
                ));
            };
            // The work no longer waits if the member stops.
            let _ = receipt.send(());
            answer
        })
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

    /// Sends the response. Returns `false` if the client goes before the call has taken it.
    pub(crate) async fn send(self, answer: Result<T, Status>) -> bool {
        let (receipt, taken) = oneshot::channel();
        self.0.send((answer, receipt)).is_ok() && taken.await.is_ok()
    }
}

#[cfg(test)]
mod tests {
    use std::pin::pin;

    use futures_util::FutureExt;

    use super::*;

    /// Regression: a call that was cancelled at this moment kept its key as the holder.
    #[tokio::test]
    async fn response_counts_only_if_the_call_takes_it() {
        for is_taken in [true, false] {
            let (responder, response) = Responder::new();
            let mut sent = pin!(responder.send(Ok(())));
            assert_eq!(sent.as_mut().now_or_never(), None);
            if is_taken {
                response.await.unwrap();
            } else {
                drop(response);
            }
            assert_eq!(sent.await, is_taken);
        }
    }
}
