//! Runs a [`Defragmentation`] on the flush thread.

use std::{sync::Arc, time::Instant};

use super::{DefragmentReply, Flusher};
use crate::server::{DefragmentError, Defragmentation};
use quorate_storage::backend::{Durable, Result};

/// The flusher's state of defragmentations.
#[derive(Default)]
pub struct Defragmenting {
    pub(super) running: Option<(Defragmentation, Instant)>,
    /// Requests for the running defragmentation.
    waiting: Vec<DefragmentReply>,
    /// Replaced files. Closing a large one takes long, so their last reader must not do it.
    replaced: Vec<Arc<dyn Durable>>,
}

impl Defragmenting {
    fn reply(&mut self, result: std::result::Result<(), DefragmentError>) {
        let result = result.map_err(|error| format!("quorate: {error}"));
        // A client may be gone.
        self.waiting.drain(..).for_each(|reply| drop(reply.send(result.clone())));
    }
}

impl Flusher {
    /// Begins a defragmentation, unless one is running. `reply` gets its result.
    pub fn begin_defragmenting(&self, reply: DefragmentReply) {
        let mut state = self.defragmenting.lock();
        state.waiting.retain(|reply| !reply.is_closed());
        state.waiting.push(reply);
        if state.running.is_none() {
            match Defragmentation::begin(Arc::clone(&self.backend.state().durable), Arc::clone(&self.files)) {
                Ok(begun) => state.running = Some((begun, self.clock.now())),
                Err(error) => state.reply(Err(error)),
            }
        }
    }

    /// Copies about this many bytes if a defragmentation is running. Returns whether there is more to
    /// copy. No flush may be in progress.
    ///
    /// # Errors
    /// If the state is damaged, or it is unknown which file a restart uses. The member must stop.
    pub fn defragment_step(&self, bytes: usize) -> Result<bool> {
        let mut state = self.defragmenting.lock();
        state.replaced.retain(|file| Arc::strong_count(file) > 1 || file.open_readers() > 0);
        let Some((mut running, started)) = state.running.take() else { return Ok(false) };
        let stepped = if self.is_current(&running) { running.step(bytes) } else { Ok(true) };
        match stepped {
            Ok(false) => state.running = Some((running, started)),
            Ok(true) => {
                state.replaced.push(Arc::clone(running.source()));
                self.use_copy(running, started)?;
                state.reply(Ok(()));
            }
            Err(DefragmentError::Backend(error)) if error.is_damage() => return Err(error),
            Err(error) => state.reply(Err(error)),
        }
        self.metrics.defrag_inflight.set(state.running.is_some().into());
        Ok(state.running.is_some())
    }

    fn is_current(&self, running: &Defragmentation) -> bool {
        Arc::ptr_eq(&self.backend.state().durable, running.source())
    }

    fn use_copy(&self, complete: Defragmentation, started: Instant) -> Result<()> {
        // Locked so that no received snapshot replaces the state that was copied.
        let mut applier = self.applier.lock();
        if !self.is_current(&complete) {
            tracing::info!("a received snapshot replaced the state that was being defragmented");
            return Ok(());
        }
        applier.exchange_disk(complete.install()?);
        drop(applier);
        let bytes_before = self.signal.disk_sizes().allocated;
        self.measure_disk()?;
        let (took, bytes_after) = (self.clock.now() - started, self.signal.disk_sizes().allocated);
        self.metrics.backend_defrag_duration.observe(took.as_secs_f64());
        tracing::info!(?took, bytes_before, bytes_after, "finished defragmenting directory");
        Ok(())
    }
}
