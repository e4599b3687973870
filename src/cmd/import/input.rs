//! Reads the input of an import on another thread, so that Ctrl-C works while it is silent.

use std::{io::Read, mem, path::Path, thread, vec};

use quorate_net::text;
use quorate_values::key_files::{self, Line, ReadError};
use tokio::sync::mpsc;

use crate::cmd::support::{
    error::{CliError, Kind},
    text_input::StandardInput,
};

/// A record may have this many times `--max-request-bytes`. JSON needs up to 6 bytes for one.
const RECORD_BYTES_PER_BYTE: u64 = 8;
/// The thread hands over lines of about this size at once, because each time it wakes the import.
const BATCH_BYTES: usize = 256 << 10;

type Next = Result<Option<Line>, ReadError>;

pub(super) struct Input<'p> {
    path: &'p Path,
    batch: vec::IntoIter<Next>,
    batches: mpsc::Receiver<Vec<Next>>,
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
        let (sender, batches) = mpsc::channel(1);
        thread::spawn(move || {
            let mut batch = Vec::new();
            let mut bytes = 0;
            let mut send = |line: Line| {
                bytes += size_of::<Next>() + line.put.key.len() + line.put.value.len();
                batch.push(Ok(Some(line)));
                if bytes < BATCH_BYTES {
                    return true;
                }
                bytes = 0;
                sender.blocking_send(mem::take(&mut batch)).is_ok()
            };
            let outcome = key_files::read(source, record_bytes_max, &mut send);
            batch.push(outcome.map(|()| None));
            // This fails only if the import has stopped.
            _ = sender.blocking_send(batch);
        });
        Ok(Self {
            path,
            batch: Vec::new().into_iter(),
            batches,
        })
    }

    /// Returns the next key or directory. It must not be called after `None` or an error.
    pub(super) async fn next(&mut self) -> Result<Option<Line>, CliError> {
        if self.batch.len() == 0 {
            self.batch = self.batches.recv().await.unwrap_or_default().into_iter();
        }
        self.batch
            .next()
            .expect("the thread reports the end of the input")
            .map_err(|error| match error {
                ReadError::Io(error) => CliError::of_file(self.path)(error),
                other => CliError::new(Kind::InvalidInput, other.to_string()),
            })
    }
}
