//! Closes the connections of a proxy that was frozen.
//!
//! They may hold writes that their clients have given up since. A member cannot know their age, and
//! would apply them after newer ones. Clients connect again.

use std::{
    future::poll_fn,
    io,
    pin::pin,
    sync::Arc,
    task::Poll,
    thread,
    time::{Duration, Instant},
};

use anyhow::anyhow;
use parking_lot::Mutex;

const CHECK_INTERVAL: Duration = Duration::from_millis(100);
/// A longer time between two readings of the clock is a freeze.
const GAP_MAX: Duration = Duration::from_millis(400);
/// Connections that are accepted this soon after a thaw may have waited for it.
const BACKLOG_TIME: Duration = Duration::from_millis(100);

/// The freezes of this process.
pub(crate) struct Freezes(Mutex<Times>);

struct Times {
    observed: Instant,
    thawed: Option<Instant>,
}

impl Freezes {
    /// Starts the thread that reads the clock. A task would be late in a proxy that is only busy.
    pub(crate) fn watch() -> io::Result<Arc<Self>> {
        let freezes = Arc::new(Self(Mutex::new(Times {
            observed: Instant::now(),
            thawed: None,
        })));
        let watched = Arc::downgrade(&freezes);
        thread::Builder::new()
            .name("freezes".into())
            .spawn(move || {
                while let Some(freezes) = watched.upgrade() {
                    freezes.last_thaw();
                    thread::sleep(CHECK_INTERVAL);
                }
            })?;
        Ok(freezes)
    }

    /// Serves a new connection, but does no further step of it after a freeze.
    pub(crate) async fn serve_until_frozen(
        &self,
        serving: impl Future<Output = anyhow::Result<()>>,
    ) -> anyhow::Result<()> {
        let accepted = Instant::now();
        let mut serving = pin!(serving);
        poll_fn(|cx| match self.last_thaw() {
            Some(thawed) if accepted < thawed + BACKLOG_TIME => {
                Poll::Ready(Err(anyhow!("the proxy was frozen")))
            }
            _ => serving.as_mut().poll(cx),
        })
        .await
    }

    /// Returns the end of the last freeze, which may be now.
    fn last_thaw(&self) -> Option<Instant> {
        let mut times = self.0.lock();
        let now = Instant::now();
        let gap = now - std::mem::replace(&mut times.observed, now);
        if gap > GAP_MAX {
            tracing::warn!(?gap, "the proxy was frozen; closing its connections");
            times.thawed = Some(now);
        }
        times.thawed
    }
}
