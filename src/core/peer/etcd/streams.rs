//! The open streams of a member of etcd, to which this member writes its messages.

use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;
use tokio::sync::mpsc;

use super::codec::StreamKind;

/// A stream on which nothing moves for this long is given up. etcd writes to it three times as
/// often.
pub(super) const SILENCE_MAX: Duration = Duration::from_secs(5);
/// Batches of frames that may wait for a stream's connection. Further messages wait in the queue.
const FRAMES_QUEUED_MAX: usize = 2;

/// The streams over which a member of etcd reads this member's messages.
#[derive(Default)]
pub(in crate::peer) struct Streams([Mutex<Option<mpsc::Sender<Bytes>>>; 2]);

impl Streams {
    /// Returns the frames for a new stream. An earlier one of its kind ends.
    pub(super) fn open(&self, kind: StreamKind) -> mpsc::Receiver<Bytes> {
        let (frames, queued) = mpsc::channel(FRAMES_QUEUED_MAX);
        *self.0[kind as usize].lock() = Some(frames);
        queued
    }

    pub(in crate::peer) fn close(&self) {
        for stream in &self.0 {
            *stream.lock() = None;
        }
    }

    pub(super) fn get(&self, kind: StreamKind) -> Option<mpsc::Sender<Bytes>> {
        self.0[kind as usize]
            .lock()
            .clone()
            .filter(|frames| !frames.is_closed())
    }

    /// Writes frames to a stream, and ends it if it takes none.
    pub(super) async fn write(
        &self,
        kind: StreamKind,
        stream: &mpsc::Sender<Bytes>,
        frames: Bytes,
    ) -> Result<(), String> {
        stream
            .send_timeout(frames, SILENCE_MAX)
            .await
            .map_err(|error| {
                self.0[kind as usize]
                    .lock()
                    .take_if(|current| current.same_channel(stream));
                error.to_string()
            })
    }
}
