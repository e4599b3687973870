//! A client's connection as HTTP sees it: it returns the bytes that protocol detection has
//! consumed, and reads no faster than calls start.

use std::{
    io::{self, IoSlice},
    pin::Pin,
    sync::Arc,
    task::{Context, Poll, ready},
};

use bytes::{Buf, Bytes};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

/// Reads in a row before other tasks have their turn. One read may contain more than 100 calls, and
/// the HTTP/2 library reads all available data before it hands out the first call.
const READS_PER_TURN: usize = 2;

/// Reads `first`, then from the connection.
///
/// Each call is a task. If one client opened thousands of calls at once, the tasks of all other
/// clients would have to wait behind them. So after [`READS_PER_TURN`], the connection is not read
/// until its calls have started.
pub(crate) struct ClientStream<IO> {
    first: Bytes,
    io: IO,
    new_calls: NewCalls,
    reads: usize,
}

/// Counts the calls of a connection that have not started: each holds a clone.
#[derive(Clone, Default)]
pub(crate) struct NewCalls(Arc<()>);

impl NewCalls {
    /// The connection and the service that creates the calls hold one clone each.
    fn have_started(&self) -> bool {
        Arc::strong_count(&self.0) <= 2
    }
}

impl<IO> ClientStream<IO> {
    pub(crate) fn new(first: Bytes, io: IO, new_calls: NewCalls) -> Self {
        Self { first, io, new_calls, reads: 0 }
    }

    /// Returns `Ready` if the connection may read.
    fn poll_turn(&mut self, cx: &Context<'_>) -> Poll<()> {
        if self.reads > READS_PER_TURN && self.new_calls.have_started() {
            self.reads = 0;
        }
        if self.reads < READS_PER_TURN {
            return Poll::Ready(());
        }
        self.reads = READS_PER_TURN + 1;
        cx.waker().wake_by_ref();
        Poll::Pending
    }
}

impl<IO: AsyncRead + Unpin> AsyncRead for ClientStream<IO> {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        if self.first.is_empty() {
            ready!(self.poll_turn(cx));
            let read = Pin::new(&mut self.io).poll_read(cx, buffer);
            if read.is_ready() {
                self.reads += 1;
            } else if self.new_calls.have_started() {
                self.reads = 0;
            }
            return read;
        }
        let len = self.first.len().min(buffer.remaining());
        buffer.put_slice(&self.first[..len]);
        self.first.advance(len);
        Poll::Ready(Ok(()))
    }
}

impl<IO: AsyncWrite + Unpin> AsyncWrite for ClientStream<IO> {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, data: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.io).poll_write(cx, data)
    }

    fn poll_write_vectored(mut self: Pin<&mut Self>, cx: &mut Context<'_>, data: &[IoSlice<'_>]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.io).poll_write_vectored(cx, data)
    }

    fn is_write_vectored(&self) -> bool {
        self.io.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.io).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.io).poll_shutdown(cx)
    }
}

#[cfg(test)]
mod tests {
    use std::task::Waker;

    use tokio::io::{AsyncReadExt, repeat};

    use super::*;

    #[tokio::test]
    async fn bytes_read_ahead_are_read_first() {
        for buffer_len in 1..8 {
            let mut stream = ClientStream::new(Bytes::from_static(b"abc"), &b"defg"[..], NewCalls::default());
            let mut read = Vec::new();
            loop {
                let mut buffer = vec![0; buffer_len];
                match stream.read(&mut buffer).await.unwrap() {
                    0 => break,
                    len => read.extend_from_slice(&buffer[..len]),
                }
            }
            assert_eq!(read, b"abcdefg");
        }
    }

    /// Regression: a client that opened 240,000 watches at once delayed all other clients by
    /// seconds.
    #[test]
    fn connection_reads_no_faster_than_its_calls_start() {
        let new_calls = NewCalls::default();
        let mut stream = ClientStream::new(Bytes::new(), repeat(7), new_calls.clone());
        let mut reads = || {
            let mut read = || {
                let mut cx = Context::from_waker(Waker::noop());
                Pin::new(&mut stream).poll_read(&mut cx, &mut ReadBuf::new(&mut [0]))
            };
            (0..1000).take_while(|_| read().is_ready()).count()
        };
        assert_eq!((reads(), reads()), (READS_PER_TURN, READS_PER_TURN), "other tasks run in between");
        let call = new_calls.clone();
        assert_eq!((reads(), reads()), (0, 0), "one call has not started");
        drop(call);
        assert_eq!(reads(), READS_PER_TURN);
    }
}
