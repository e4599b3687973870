//! Passes lines to the thread that writes them, so that a blocked output cannot stop the server.
//!
//! Normally the caller waits until its line is written, so a crash loses none. If that takes too
//! long, the output is *stalled*: no thread waits until the queue is empty again. Lines that do not
//! fit into the queue are counted as lost.

use std::{
    io,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64, Ordering::Relaxed},
    },
    thread,
    time::Duration,
};

use crossbeam_channel::{Sender, bounded};

const LINES_MAX: usize = 4096;
const STALLED_AFTER: Duration = Duration::from_millis(250);
/// How long the process waits for the line that says why it ends.
const LAST_LINE_WITHIN: Duration = Duration::from_secs(5);

/// Lines that wait for the output.
pub(crate) struct Queue {
    lines: Sender<(Vec<u8>, Sender<()>)>,
    state: Arc<State>,
}

#[derive(Default)]
struct State {
    is_stalled: AtomicBool,
    lines_lost: AtomicU64,
}

impl Queue {
    /// Starts the thread. It calls `write` with each line, and with the number of lines that were
    /// lost since the last call.
    pub(crate) fn start(mut write: impl FnMut(&[u8], u64) + Send + 'static) -> io::Result<Self> {
        let (lines, queued) = bounded(LINES_MAX);
        let queue = Self {
            lines,
            state: Arc::default(),
        };
        let state = Arc::clone(&queue.state);
        thread::Builder::new()
            .name("log".to_owned())
            .spawn(move || {
                for (line, written) in &queued {
                    write(&line, state.lines_lost.swap(0, Relaxed));
                    if queued.is_empty() {
                        state.is_stalled.store(false, Relaxed);
                    }
                    // The caller may have stopped waiting.
                    let _ = written.send(());
                }
            })?;
        Ok(queue)
    }

    /// Writes a line. With `is_last`, also waits for a stalled output.
    pub(crate) fn write(&self, line: &[u8], is_last: bool) {
        let (written, done) = bounded(1);
        if self.lines.try_send((line.to_vec(), written)).is_err() {
            self.state.lines_lost.fetch_add(1, Relaxed);
            return;
        }
        if !is_last && self.state.is_stalled.load(Relaxed) {
            return;
        }
        let limit = if is_last {
            LAST_LINE_WITHIN
        } else {
            STALLED_AFTER
        };
        if done.recv_timeout(limit).is_err() {
            self.state.is_stalled.store(true, Relaxed);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn blocked_output_loses_lines_and_does_not_block_the_caller() {
        let (output, reader) = bounded(0);
        let queue = Queue::start(move |_, lost| output.send(lost).unwrap()).unwrap();
        for _ in 0..2 * LINES_MAX {
            queue.write(b"line\n", false);
        }
        drop(queue);
        let (written, lost) = reader.iter().fold((0, 0), |(written, all), lost| {
            (written + 1, all + lost as usize)
        });
        assert!(written <= LINES_MAX + 1, "{written}");
        assert_eq!(written + lost, 2 * LINES_MAX);
    }
}
