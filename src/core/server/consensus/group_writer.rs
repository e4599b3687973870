//! [`GroupWriter`]: writes the Raft log while the node loop continues. The server uses the thread
//! "wal", and the simulator its own writer.

use std::sync::Arc;

use quorate_raft::{LogFault, LogStore, LogWrite};
use quorate_storage::wal::LogWriter;

/// Makes log writes durable in groups, in the background. Dropping it finishes the writes it has
/// accepted.
pub trait GroupWriter: Send {
    /// Queues a write. After a fault, writes are discarded.
    fn write(&mut self, write: LogWrite);
}

impl GroupWriter for LogWriter {
    fn write(&mut self, write: LogWrite) {
        LogWriter::write(self, write);
    }
}

/// Called with the number of the last durable write, or with the fault after which nothing more is
/// written.
pub type Persisted = Box<dyn Fn(Result<u64, LogFault>) + Send>;

/// Starts a group writer.
pub type StartWriter = Box<dyn Fn(Persisted) -> std::io::Result<Box<dyn GroupWriter>> + Send>;

/// A group writer with its own thread.
pub fn group_writer(log: Arc<dyn LogStore>) -> StartWriter {
    Box::new(move |persisted| Ok(Box::new(LogWriter::start(Arc::clone(&log), persisted)?)))
}
