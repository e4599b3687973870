//! Calls that have to clean up if the client disconnects before it has the response.

use tokio::sync::oneshot;
use tonic::Status;

use crate::runtime::background::spawn_task;

/// Sends the response of a call, and detects that the client has disconnected.
pub(crate) struct Responder<T>(oneshot::Sender<Result<T, Status>>);

impl<T> Responder<T> {
    /// Runs `work`. Returns `None` if the client disconnects first. May be called again.
    pub(crate) async fn unless_disconnected<W>(
        &mut self,
        work: impl Future<Output = W>,
    ) -> Option<W> {
        tokio::select! {
            biased;
            () = self.0.closed() => None,
            done = work => Some(done),
        }
    }

    /// Sends the response. Returns `false` if the client has disconnected.
    pub(crate) fn send(self, answer: Result<T, Status>) -> bool {
        self.0.send(answer).is_ok()
    }

    /// Sends the outcome of [`Self::unless_disconnected`]. Runs `undo` unless the client receives a
    /// success.
    ///
    /// An error is sent after `undo`, which could otherwise undo the client's next attempt.
    pub(crate) async fn finish(
        self,
        outcome: Option<Result<T, Status>>,
        undo: impl Future<Output = ()>,
    ) {
        match outcome {
            Some(Ok(answer)) => {
                if !self.send(Ok(answer)) {
                    undo.await;
                }
            }
            Some(Err(status)) => {
                undo.await;
                self.send(Err(status));
            }
            None => undo.await,
        }
    }
}

/// Runs a call on a separate task, so that it can clean up after the client has disconnected.
///
/// # Errors
/// Those of the call, and an internal error if it panics.
pub(crate) async fn spawn_call<T, Fut>(work: impl FnOnce(Responder<T>) -> Fut) -> Result<T, Status>
where
    Fut: Future<Output = ()> + Send + 'static,
{
    let (sender, answer) = oneshot::channel();
    spawn_task(work(Responder(sender)));
    answer.await.unwrap_or_else(|_| {
        Err(Status::internal(
            "quorate: the call ended without an answer",
        ))
    })
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[tokio::test]
    async fn work_notices_a_disconnected_client_and_cleans_up() {
        let (cleared, seen) = oneshot::channel();
        let call = spawn_call::<(), _>(|mut responder| async move {
            assert!(
                responder
                    .unless_disconnected(std::future::pending::<()>())
                    .await
                    .is_none()
            );
            assert!(!responder.send(Ok(())), "the client has disconnected");
            cleared.send(()).unwrap();
        });
        assert!(
            tokio::time::timeout(Duration::from_millis(1), call)
                .await
                .is_err(),
            "the call is dropped here"
        );
        seen.await.unwrap();
    }

    #[tokio::test]
    async fn failed_call_is_undone_before_the_client_gets_the_error() {
        let (sender, mut answer) = oneshot::channel::<Result<(), Status>>();
        let mut was_answered = None;
        let undo = async {
            was_answered = Some(answer.try_recv().is_ok());
        };
        Responder(sender)
            .finish(Some(Err(Status::unknown("failed"))), undo)
            .await;
        assert_eq!(was_answered, Some(false));
        assert_eq!(answer.await.unwrap().unwrap_err().message(), "failed");
    }

    #[tokio::test]
    async fn response_reaches_a_waiting_client() {
        let answer = spawn_call(|mut responder| async move {
            let done = responder.unless_disconnected(async { 7 }).await.unwrap();
            assert!(responder.send(Ok(done)));
        });
        assert_eq!(answer.await.unwrap(), 7);
    }
}
