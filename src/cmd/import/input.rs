//! Reads the input of an import on another thread, so that Ctrl-C works while it is silent.

use std::{io::Read, path::Path, thread};

use quorate_net::text;
use quorate_tools::{
    keys::import::Line,
    values::key_files::{self, ReadError},
};
use tokio::sync::mpsc;

use crate::cmd::support::{
    error::{CliError, Kind},
    text_input::StandardInput,
};

/// A record may have this many times `--max-request-bytes`. JSON needs up to 6 bytes for one.
const RECORD_BYTES_PER_BYTE: u64 = 8;
/// The thread waits when it is this many lines ahead.
const LINES_AHEAD: usize = 32;

pub(super) struct Input<'p> {
    path: &'p Path,
    lines: mpsc::Receiver<Result<Option<Line>, ReadError>>,
}

impl<'p> Input<'p> {
    pub(super) async fn open(path: &'p Path, request_bytes_max: usize) -> Result<Self, CliError> {
        let source: Box<dyn Read + Send> = if path == Path::new("-") {
            Box::new(StandardInput)
        } else {
            let opened = tokio::fs::File::open(path).await;
            let file = opened.map_err(CliError::of_file(path))?;
            Box::new(text::reader(file.into_std().await))
        };
        let record_bytes_max = (request_bytes_max as u64).saturating_mul(RECORD_BYTES_PER_BYTE);
        let (sender, lines) = mpsc::channel(LINES_AHEAD);
        thread::spawn(move || {
            let mut send = |line| sender.blocking_send(Ok(Some(line))).is_ok();
            let outcome = key_files::read(source, record_bytes_max, &mut send);
            // This fails only if the import has stopped.
            _ = sender.blocking_send(outcome.map(|()| None));
        });
        Ok(Self { path, lines })
    }

    /// Returns the next key or directory. It must not be called after `None` or an error.
    pub(super) async fn next(&mut self) -> Result<Option<Line>, CliError> {
        let next = self.lines.recv().await;
        next.expect("the thread reports the end of the input")
            .map_err(|error| match error {
                ReadError::Io(error) => CliError::of_file(self.path)(error),
                other => CliError::new(Kind::InvalidInput, other.to_string()),
            })
    }
}
