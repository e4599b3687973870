//! Text from standard input or a file, decoded by [`text`]: passwords, scripts and transactions.

use std::{
    io::{self, IsTerminal, Read},
    sync::LazyLock,
    thread,
};

use bytes::Bytes;
use parking_lot::Mutex;
use quorate_net::text;
use tokio::{io::AsyncBufRead, sync::mpsc};
use tokio_stream::wrappers::ReceiverStream;
use tokio_util::io::StreamReader;

const CHUNK_BYTES: usize = 8 * 1024;

/// A process has one decoder, because a password and a script may follow the same byte order mark.
static DECODED: LazyLock<Mutex<Box<dyn Read + Send>>> = LazyLock::new(|| {
    // A terminal sends no byte order mark, and the search for one would hold back a short line.
    Mutex::new(if io::stdin().is_terminal() {
        Box::new(io::stdin())
    } else {
        Box::new(text::reader(io::stdin()))
    })
});

/// Standard input as text.
pub(crate) struct StandardInput;

impl Read for StandardInput {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        DECODED.lock().read(buffer)
    }
}

/// Reads on another thread, so that signals and events are handled while the input is silent. The
/// thread is at most two chunks ahead. It ends with the input or with the process.
pub(crate) fn in_background(mut source: impl Read + Send + 'static) -> impl AsyncBufRead + Unpin {
    let (sender, receiver) = mpsc::channel(1);
    thread::spawn(move || {
        let mut buffer = [0; CHUNK_BYTES];
        loop {
            let chunk = match source.read(&mut buffer) {
                Ok(0) => return,
                Err(error) if error.kind() == io::ErrorKind::Interrupted => continue,
                read => read.map(|length| Bytes::copy_from_slice(&buffer[..length])),
            };
            if sender.blocking_send(chunk).is_err() {
                return;
            }
        }
    });
    StreamReader::new(ReceiverStream::new(receiver))
}
