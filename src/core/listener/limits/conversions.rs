//! Limits how many large messages a member decodes or converts at a time.
//!
//! That work runs on blocking threads, and needs much more memory than the messages themselves.

use std::sync::Arc;

use tokio::sync::{OwnedSemaphorePermit, Semaphore, SemaphorePermit};

/// Large requests that are decoded at a time.
const REQUESTS_AT_A_TIME: usize = 1;
/// Large requests that may wait to be decoded. Further ones are refused.
const REQUESTS_QUEUED_MAX: usize = 256;
/// Large responses of streams that are converted to JSON at a time. Further ones wait.
const RESPONSES_AT_A_TIME: usize = 2;

/// The slots that all connections of a member share.
pub(crate) struct ConversionSlots {
    queued_requests: Semaphore,
    requests: Arc<Semaphore>,
    responses: Arc<Semaphore>,
}

impl Default for ConversionSlots {
    fn default() -> Self {
        Self {
            queued_requests: Semaphore::new(REQUESTS_QUEUED_MAX),
            requests: Arc::new(Semaphore::new(REQUESTS_AT_A_TIME)),
            responses: Arc::new(Semaphore::new(RESPONSES_AT_A_TIME)),
        }
    }
}

impl ConversionSlots {
    /// Counts a large request until it is decoded. Returns `None` if too many wait.
    pub(crate) fn queue_request(&self) -> Option<SemaphorePermit<'_>> {
        self.queued_requests.try_acquire().ok()
    }

    /// Waits until a large request may be decoded.
    pub(crate) async fn request_turn(&self) -> OwnedSemaphorePermit {
        let turn = Arc::clone(&self.requests).acquire_owned().await;
        turn.expect("the semaphore is never closed")
    }

    /// Waits until a large response may be converted.
    pub(crate) async fn response_turn(&self) -> OwnedSemaphorePermit {
        let turn = Arc::clone(&self.responses).acquire_owned().await;
        turn.expect("the semaphore is never closed")
    }
}
