//! Runs long work of requests on blocking threads, when its [turn](super::turns) has come.

use std::{sync::Arc, time::Duration};

use quorate_runtime::{
    background::return_free_memory_now,
    blocking::{BlockingError, spawn_blocking},
};
use tonic::Status;

use super::{
    memory::Account,
    turns::{Turn, Work},
};
use crate::{handle::ServerHandle, metrics::stages::Stage, unavailable::Unavailable};

/// The longest wait for memory or a turn, if the client has set no earlier deadline.
const WAIT_MAX: Duration = Duration::from_secs(600);

impl ServerHandle {
    /// Waits for memory or a turn, in the stage `Admission`. Then the stage `next` begins.
    ///
    /// # Errors
    /// [`Unavailable::Timeout`] after 10 minutes.
    pub async fn wait_for<T>(
        &self,
        waiting: impl Future<Output = T>,
        next: Stage,
    ) -> Result<T, Unavailable> {
        Stage::Admission.begin();
        let admitted = self.clock.timeout(WAIT_MAX, waiting).await;
        next.begin();
        admitted.map_err(|_| Unavailable::Timeout)
    }

    /// Runs `work` on a blocking thread, which holds the turn even if the client disconnects.
    /// The caller keeps the turn until it has charged the result, because the next work begins then.
    ///
    /// # Errors
    /// Those of [`Self::wait_for`] and [`run_blocking`].
    pub async fn run_in_turn<T: Send + 'static>(
        &self,
        memory: &Account,
        kind: Work,
        work: impl FnOnce() -> Result<T, Status> + Send + 'static,
    ) -> Result<(T, Turn), Status> {
        let stage = match kind {
            Work::Decode => Stage::Check,
            _ => Stage::Read,
        };
        let turn = self.wait_for(memory.turn(kind), stage).await?;
        run_blocking(move || Ok((work()?, turn))).await
    }

    /// Runs a scan whose memory is not known before. It gets the bytes that it may take, and returns
    /// `None` if they are too few. It then begins again as the only [large](Work::Large) read.
    ///
    /// # Errors
    /// Those of [`Self::run_in_turn`].
    pub async fn scan<T: Send + 'static>(
        &self,
        memory: &Account,
        kind: Work,
        scan: impl Fn(usize) -> Result<Option<T>, Status> + Send + Sync + 'static,
    ) -> Result<Option<(T, Turn)>, Status> {
        let scan = Arc::new(scan);
        for kind in [kind, Work::Large] {
            let scan = Arc::clone(&scan);
            let budget = Arc::clone(&memory.budget);
            let attempt = move || {
                if kind != Work::Large {
                    return scan(budget.scan_bytes());
                }
                let found = scan(budget.large_scan_bytes());
                // The next large read must not meet what the allocator has kept of this one.
                return_free_memory_now();
                found
            };
            if let (Some(found), turn) = self.run_in_turn(memory, kind, attempt).await? {
                return Ok(Some((found, turn)));
            }
        }
        Ok(None)
    }
}

/// Runs `work` on one of tokio's blocking threads. The simulator has no tokio runtime, so there it
/// runs on the current thread.
///
/// # Errors
/// Those of `work`, `Unavailable` if no thread can be started, and an internal error if it panics.
pub async fn run_blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, Status> + Send + 'static,
) -> Result<T, Status> {
    if tokio::runtime::Handle::try_current().is_err() {
        return work();
    }
    spawn_blocking(work).await.map_err(|error| match error {
        BlockingError::NoThread => Status::unavailable(format!("quorate: {error}")),
        BlockingError::Aborted => Status::internal(format!("quorate: {error}")),
    })?
}
