//! The runtime's timer, with the interface of the more precise one on Linux.

use std::{io, time::Instant};

use tokio::{sync::watch, time::timeout_at};

/// A one-shot timer of millisecond accuracy, for use by one thread.
pub struct Timer(watch::Sender<Option<Instant>>);

impl Timer {
    /// Returns a timer that is not set.
    ///
    /// # Errors
    /// Never on macOS. The signature is the same as on Linux.
    pub fn new() -> io::Result<Self> {
        Ok(Self(watch::Sender::new(None)))
    }

    /// Sets the timer to fire at `at`, replacing any earlier setting. A past time fires at once.
    pub fn set(&self, at: Instant) {
        self.0.send_replace(Some(at));
    }

    /// Waits until the timer fires.
    ///
    /// # Errors
    /// Never on macOS. The signature is the same as on Linux.
    pub async fn fired(&self) -> io::Result<()> {
        let mut setting = self.0.subscribe();
        loop {
            let Some(at) = *setting.borrow_and_update() else {
                setting.changed().await.expect("the timer is the sender");
                continue;
            };
            if timeout_at(at.into(), setting.changed()).await.is_err() {
                self.0.send_replace(None);
                return Ok(());
            }
        }
    }
}
