//! A snapshot that is being received, independent of the network.
//!
//! Every chunk is checked before it is stored. The snapshot is valid only after its trailer was
//! checked.

use quorate_proto::peer as wire;
use tonic::Status;

use super::{
    rows::{ChunkError, PackedRows, Tally},
    traits::SnapshotSink,
};

/// A snapshot that is being received. Dropping it discards the stored rows.
pub struct SnapshotReceiver {
    /// The member that sends it.
    from: u64,
    nonce: u64,
    sink: Box<dyn SnapshotSink>,
    tally: Tally,
    bytes: u64,
}

impl SnapshotReceiver {
    /// Begins a new snapshot.
    pub fn new(from: u64, nonce: u64, sink: Box<dyn SnapshotSink>) -> Self {
        Self {
            from,
            nonce,
            sink,
            tally: Tally::default(),
            bytes: 0,
        }
    }

    /// Returns whether this header continues the same transfer.
    pub fn is_of(&self, from: u64, header: &wire::SnapshotHeader) -> bool {
        self.from == from && self.nonce == header.nonce
    }

    /// The totals of the chunks that were stored.
    pub fn tally(&self) -> Tally {
        self.tally
    }

    /// Size in bytes of the rows that were stored.
    pub fn bytes(&self) -> u64 {
        self.bytes
    }

    /// Checks and stores the next chunk.
    ///
    /// # Errors
    /// `DataLoss` for a damaged chunk, `InvalidArgument` for a malformed one, `Internal` when it
    /// cannot be stored. After an error the snapshot can no longer be used.
    pub fn take(&mut self, chunk: &wire::Rows) -> Result<(), Status> {
        let rows = PackedRows::check(chunk).map_err(|error| {
            let text = format!("a chunk of the snapshot is corrupt: {error}");
            if matches!(error, ChunkError::Damaged { .. }) {
                Status::data_loss(text)
            } else {
                Status::invalid_argument(text)
            }
        })?;
        self.tally.add(rows.count(), chunk.crc32c);
        self.bytes += rows.bytes() as u64;
        self.sink.rows(&chunk.table, rows).map_err(Status::internal)
    }

    /// Checks the trailer and installs the snapshot. Returns its applied index after it was made
    /// durable.
    ///
    /// # Errors
    /// `DataLoss` when chunks are missing or in the wrong order, `Internal` when the snapshot
    /// cannot be installed.
    pub fn finish(self, trailer: wire::SnapshotTally) -> Result<u64, Status> {
        if self.tally != Tally::from(trailer) {
            let text = format!(
                "the snapshot is incomplete: {} rows, expected {}",
                self.tally.rows(),
                trailer.rows
            );
            return Err(Status::data_loss(text));
        }
        self.sink.finish().map_err(Status::internal)
    }
}
