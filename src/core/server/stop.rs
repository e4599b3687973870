//! A signal that stops all parts of a server.

use std::sync::Arc;

use tokio::sync::watch;

/// Stops a server. Any part can wait for it. All clones share one signal.
#[derive(Clone, Debug)]
pub struct Stop {
    stopped: Arc<watch::Sender<bool>>,
}

impl Stop {
    /// A signal that is not set.
    pub fn new() -> Self {
        Self { stopped: Arc::new(watch::Sender::new(false)) }
    }

    /// Sets the signal for good and wakes all waiting tasks.
    pub fn stop(&self) {
        self.stopped.send_replace(true);
    }

    /// Whether [`Stop::stop`] was called.
    pub fn is_stopped(&self) -> bool {
        *self.stopped.borrow()
    }

    /// Waits for [`Stop::stop`]. Returns at once if it was called before. Safe to cancel.
    pub async fn wait(&self) {
        let mut stopped = self.stopped.subscribe();
        let is_stopped = stopped.wait_for(|stopped| *stopped).await.is_ok();
        assert!(is_stopped, "the sender lives in self, so that the channel can't have been closed");
    }
}

impl Default for Stop {
    fn default() -> Self {
        Self::new()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn stop_ends_waits_of_all_clones_and_later_waits() {
        let stop = Stop::new();
        let waiting = tokio::spawn({
            let stop = stop.clone();
            async move { stop.wait().await }
        });
        assert!(!stop.is_stopped());
        stop.stop();
        waiting.await.unwrap();
        stop.wait().await;
        assert!(stop.is_stopped());
    }
}
