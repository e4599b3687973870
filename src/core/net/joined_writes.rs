//! Joins the small writes of an HTTP/2 connection, which saves system calls.

use std::{
    cell::Cell,
    io::{self, IoSlice},
    pin::Pin,
    task::{Context, Poll, ready},
};

use bytes::{Buf, BytesMut};
use quorate_proto::put_payload;
use tokio::io::AsyncWrite;

/// Bytes of HTTP/2 frames that are joined into one write. Frames of half this size are not copied.
const JOINED_BYTES_MAX: usize = 64 * 1024;

/// Most writes fit into a buffer of this size.
const FIRST_BUFFER_BYTES: usize = 4 * 1024;

thread_local! {
    /// The last large buffer that this thread has written. Unlike a new one, it is still in the
    /// processor's cache.
    static SPARE: Cell<BytesMut> = Cell::default();
}

/// Frames that are not written yet.
///
/// The HTTP/2 library writes and flushes each frame of more than 256 bytes separately. So a flush
/// only makes the connection run again, and the frames are written before its next read.
#[derive(Default)]
pub struct JoinedWrites {
    bytes: BytesMut,
    /// Whether bytes were added since the last flush.
    is_new: bool,
}

impl JoinedWrites {
    /// Adds `data` to the buffer. Large data is written directly, after the buffer.
    pub fn poll_add(
        &mut self,
        io: &mut (impl AsyncWrite + Unpin),
        cx: &mut Context<'_>,
        data: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let length: usize = data.iter().map(|part| part.len()).sum();
        let is_large = length >= JOINED_BYTES_MAX / 2;
        if is_large || self.bytes.len() + length > JOINED_BYTES_MAX {
            ready!(self.poll_write(io, cx))?;
        }
        self.is_new = true;
        if is_large {
            return Pin::new(io).poll_write_vectored(cx, data);
        }
        if self.bytes.capacity() == 0 {
            self.bytes = SPARE.take();
        }
        let capacity = if self.bytes.len() + length <= FIRST_BUFFER_BYTES {
            FIRST_BUFFER_BYTES
        } else {
            JOINED_BYTES_MAX
        };
        self.bytes.reserve(capacity - self.bytes.len());
        for part in data {
            put_payload(&mut self.bytes, part);
        }
        Poll::Ready(Ok(length))
    }

    /// Takes the place of a flush: makes the connection run again if bytes were added.
    pub fn schedule_write(&mut self, cx: &Context<'_>) {
        if self.is_new {
            self.is_new = false;
            cx.waker().wake_by_ref();
        }
    }

    /// Writes and flushes the buffer. The connection must call this before each read.
    pub fn poll_write(
        &mut self,
        io: &mut (impl AsyncWrite + Unpin),
        cx: &mut Context<'_>,
    ) -> Poll<io::Result<()>> {
        while !self.bytes.is_empty() {
            match ready!(Pin::new(&mut *io).poll_write(cx, &self.bytes))? {
                0 => return Poll::Ready(Err(io::ErrorKind::WriteZero.into())),
                written => self.bytes.advance(written),
            }
        }
        // An idle connection keeps no buffer.
        let mut written = std::mem::take(&mut self.bytes);
        if written.try_reclaim(JOINED_BYTES_MAX) {
            SPARE.set(written);
        }
        Pin::new(io).poll_flush(cx)
    }
}
