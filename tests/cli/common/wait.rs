//! Waits for conditions. No test may fail because the machine is slow or busy.

use std::time::Duration;

use tokio::time::{Instant, sleep, timeout, timeout_at};

use super::factor;

/// The limit of every wait. It only ends a test that hangs.
pub const DEADLINE: Duration = Duration::from_secs(120);
/// The TTL of a lease that must outlast a few requests, and that the test then sees expire.
pub const SHORT_TTL_SECS: i64 = 5;
const POLL: Duration = Duration::from_millis(10);
const FIRST_ATTEMPT: Duration = Duration::from_millis(500);

/// Pauses between two requests of a client in the background, which leaves the processor to the
/// members. A larger [`factor`] makes the load heavier.
pub async fn pause_load() {
    sleep(Duration::from_millis(80) / factor() as u32).await;
}

/// Waits until `condition` holds. Panics with `what` after [`DEADLINE`].
pub async fn wait_until(what: &str, mut condition: impl AsyncFnMut() -> bool) {
    wait_for(what, async || condition().await.then_some(())).await;
}

/// Waits until `attempt` returns a value. Panics with `what` after [`DEADLINE`].
pub async fn wait_for<T>(what: &str, mut attempt: impl AsyncFnMut() -> Option<T>) -> T {
    let end = Instant::now() + DEADLINE;
    loop {
        if let Ok(Some(value)) = timeout_at(end, attempt()).await {
            return value;
        }
        assert!(Instant::now() < end, "not within {DEADLINE:?}: {what}");
        sleep(POLL).await;
    }
}

/// Like [`wait_for`], for requests that can get lost, such as those to a leader that has failed.
///
/// An attempt without a response is given up, and the next one gets twice as much time.
pub async fn retry<T>(what: &str, mut attempt: impl AsyncFnMut() -> Option<T>) -> T {
    let mut limit = FIRST_ATTEMPT;
    wait_for(what, async || {
        timeout(limit, attempt())
            .await
            .inspect_err(|_| limit *= 2)
            .ok()?
    })
    .await
}
