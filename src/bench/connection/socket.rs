//! The socket below a connection of the load generator.

use std::{
    io,
    io::IoSlice,
    pin::Pin,
    task::{Context, Poll, ready},
};

use quorate_net::joined_writes::JoinedWrites;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

/// Reads in a row before the clients have their turn. The HTTP/2 library would read all available
/// data first, and that time would count as latency.
const READS_PER_TURN: usize = 2;

/// Sends all requests of one turn of the runtime with one system call.
pub(crate) struct JoiningSocket<IO> {
    io: IO,
    output: JoinedWrites,
    reads_in_a_row: usize,
}

impl<IO> JoiningSocket<IO> {
    pub(crate) fn new(io: IO) -> Self {
        Self {
            io,
            output: JoinedWrites::default(),
            reads_in_a_row: 0,
        }
    }
}

impl<IO: AsyncRead + AsyncWrite + Unpin> AsyncRead for JoiningSocket<IO> {
    fn poll_read(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let this = self.get_mut();
        // If the server does not take all, the connection is woken when it takes more.
        if let Poll::Ready(written) = this.output.poll_write(&mut this.io, cx) {
            written?;
        }
        if this.reads_in_a_row == READS_PER_TURN {
            this.reads_in_a_row = 0;
            cx.waker().wake_by_ref();
            return Poll::Pending;
        }
        let read = Pin::new(&mut this.io).poll_read(cx, buffer);
        if read.is_ready() {
            this.reads_in_a_row += 1;
        } else {
            this.reads_in_a_row = 0;
        }
        read
    }
}

impl<IO: AsyncWrite + Unpin> AsyncWrite for JoiningSocket<IO> {
    fn poll_write(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        data: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.poll_write_vectored(cx, &[IoSlice::new(data)])
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        data: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let this = self.get_mut();
        this.output.poll_add(&mut this.io, cx, data)
    }

    fn is_write_vectored(&self) -> bool {
        true
    }

    fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.get_mut().output.schedule_write(cx);
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let this = self.get_mut();
        ready!(this.output.poll_write(&mut this.io, cx))?;
        Pin::new(&mut this.io).poll_shutdown(cx)
    }
}
