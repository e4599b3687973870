//! The open streams of a member of etcd, to which this member writes its messages.

use std::{
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
    time::Duration,
};

use bytes::Bytes;
use parking_lot::Mutex;
use quorate_runtime::clock::Clock;
use tokio::sync::mpsc;

use super::codec::StreamKind;

/// A stream on which nothing moves for this long is given up. etcd writes to it three times as
/// often.
pub(super) const SILENCE_MAX: Duration = Duration::from_secs(5);
/// Batches of frames that may wait for a stream's connection. Further messages wait in the queue.
const FRAMES_QUEUED_MAX: usize = 2;
/// A connection takes frames in pieces of this size, which shows that a large one is moving.
const PIECE_BYTES: usize = 64 * 1024;

/// The streams over which a member of etcd reads this member's messages.
#[derive(Default)]
pub(crate) struct Streams([Mutex<Option<FrameWriter>>; 2]);

/// The end of a stream to which this member writes.
#[derive(Clone)]
pub(super) struct FrameWriter {
    frames: mpsc::Sender<Bytes>,
    pieces_taken: Arc<AtomicU64>,
}

/// The end of a stream from which its connection reads.
pub(super) struct FrameReader {
    frames: mpsc::Receiver<Bytes>,
    rest: Bytes,
    pieces_taken: Arc<AtomicU64>,
}

impl FrameReader {
    /// Returns the next piece, or `None` at the end. It waits only between two frames.
    pub(super) async fn recv(&mut self) -> Option<Bytes> {
        if self.rest.is_empty() {
            self.rest = self.frames.recv().await?;
        }
        self.pieces_taken.fetch_add(1, Relaxed);
        Some(self.rest.split_to(self.rest.len().min(PIECE_BYTES)))
    }
}

impl Streams {
    /// Returns the frames for a new stream. An earlier one of its kind ends.
    pub(super) fn open(&self, kind: StreamKind) -> FrameReader {
        let (frames, queued) = mpsc::channel(FRAMES_QUEUED_MAX);
        let pieces_taken = Arc::default();
        *self.0[kind as usize].lock() = Some(FrameWriter {
            frames,
            pieces_taken: Arc::clone(&pieces_taken),
        });
        FrameReader {
            frames: queued,
            rest: Bytes::new(),
            pieces_taken,
        }
    }

    pub(crate) fn close(&self) {
        for stream in &self.0 {
            *stream.lock() = None;
        }
    }

    pub(super) fn get(&self, kind: StreamKind) -> Option<FrameWriter> {
        self.0[kind as usize]
            .lock()
            .clone()
            .filter(|stream| !stream.frames.is_closed())
    }

    /// Writes frames to a stream, and ends it if its connection takes nothing for too long.
    pub(super) async fn write(
        &self,
        kind: StreamKind,
        stream: &FrameWriter,
        frames: Bytes,
        clock: &Clock,
    ) -> Result<(), String> {
        let reason = loop {
            let taken = stream.pieces_taken.load(Relaxed);
            match clock.timeout(SILENCE_MAX, stream.frames.reserve()).await {
                Ok(Ok(slot)) => {
                    slot.send(frames);
                    return Ok(());
                }
                Ok(Err(_)) => break "the stream was closed",
                Err(_) if stream.pieces_taken.load(Relaxed) > taken => {}
                Err(_) => break "the stream has stalled",
            }
        };
        self.0[kind as usize]
            .lock()
            .take_if(|current| current.frames.same_channel(&stream.frames));
        Err(reason.into())
    }
}

#[cfg(test)]
mod tests {
    use std::pin::pin;

    use futures_util::FutureExt;
    use quorate_runtime::clock::now;
    use quorate_testing::SimulatedClock;

    use super::*;

    #[tokio::test]
    async fn slow_stream_stays_open_and_a_stalled_one_ends() {
        let time = Arc::new(SimulatedClock::new(now(), 0));
        let clock = Clock::Custom(time.clone());
        let kind = StreamKind::Append;
        let streams = Streams::default();
        let mut reader = streams.open(kind);
        let writer = streams.get(kind).unwrap();
        let mut writing = pin!(async {
            let frames = Bytes::from(vec![0; 10 * PIECE_BYTES]);
            while streams
                .write(kind, &writer, frames.clone(), &clock)
                .await
                .is_ok()
            {}
        });
        for _ in 0..5 {
            assert!(writing.as_mut().now_or_never().is_none());
            reader.recv().await.unwrap();
            time.set(clock.now() + SILENCE_MAX, 0);
        }
        assert!(writing.as_mut().now_or_never().is_none());
        time.set(clock.now() + SILENCE_MAX, 0);
        assert!(writing.now_or_never().is_some() && streams.get(kind).is_none());
    }
}
