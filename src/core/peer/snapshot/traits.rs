//! Where a transfer reads its rows and where it stores them. `server/disk/` implements
//! both.

use std::io::Read;

use futures_util::future::BoxFuture;
use quorate_proto::peer as wire;
use quorate_raft::AppliedState;
use quorate_storage::backend::DurableRead;

use super::rows::{Block, PackedRows};

/// Opens snapshots to send.
pub trait SnapshotSource: Send + Sync + 'static {
    /// Opens the newest durable state for reading.
    ///
    /// `message` is the one that Raft asked to send. Its snapshot metadata is replaced by the
    /// metadata of the opened state, which is never older. The rows may be of a still newer state,
    /// which they describe themselves.
    ///
    /// # Errors
    /// If no state has been flushed yet, the state file cannot be read, or its metadata is damaged.
    fn open(&self, message: wire::Message) -> BoxFuture<'_, Result<OpenSnapshot, String>>;
    /// Opens the newest durable state as it is stored, to convert it for a member of etcd.
    ///
    /// # Errors
    /// If the state file cannot be read. The default implementation always fails.
    fn read(&self) -> Result<Box<dyn DurableRead>, String> {
        Err("this member has no stored state".into())
    }

    /// Returns the check for a transfer that begins now.
    fn space_check(&self) -> SpaceCheck {
        Box::new(|| Ok(()))
    }
}

/// Checks whether a snapshot may stay open, or returns the reason why it must be closed. It is called
/// about once a second, also while the receiver accepts no data.
pub type SpaceCheck = Box<dyn Fn() -> Result<(), String> + Send + Sync>;

/// A snapshot that is open for reading. A row that was read stays a part of it.
pub struct OpenSnapshot {
    pub header: wire::Message,
    pub reader: Box<dyn SnapshotReader>,
}

/// Reads an open snapshot in the order of tables and keys. Its methods may block.
pub trait SnapshotReader: Send {
    /// Fills an empty block with the next rows of one table, until the block is full or the table
    /// ends.
    ///
    /// Returns the name of the table, or `None` at the end of the snapshot.
    ///
    /// # Errors
    /// If the state file cannot be read, or a record in it is damaged.
    fn read(&mut self, block: &mut Block) -> Result<Option<String>, String>;
    /// Continues after the given row, which must have been read before. `None` continues at the
    /// start.
    ///
    /// # Errors
    /// If the position names an unknown table.
    fn continue_after(&mut self, behind: Option<&RowPosition>) -> Result<(), String>;
}

/// The position of a row: its table and key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RowPosition {
    pub table: String,
    pub key: Vec<u8>,
}

/// Stores a snapshot that is being received. Dropping it before [`Self::finish`] discards the
/// snapshot.
pub trait SnapshotSink: Send {
    /// Stores rows of one table in key order. Each table is complete before the next one begins.
    ///
    /// # Errors
    /// If the table is unknown, or the rows cannot be written.
    fn rows(&mut self, table: &str, rows: PackedRows) -> Result<(), String>;
    /// Stores etcd's database instead of rows. `applied` and `v2_store` are from its Raft message.
    ///
    /// # Errors
    /// If the database cannot be read, converted or written. The default implementation always
    /// fails.
    fn etcd_database(
        &mut self,
        _database: &mut dyn Read,
        _applied: &AppliedState,
        _v2_store: Vec<u8>,
    ) -> Result<(), String> {
        Err("this member cannot store a database of etcd".into())
    }

    /// Makes the snapshot durable, passes it and its Raft message to the node, and returns its
    /// applied index.
    ///
    /// # Errors
    /// If the snapshot cannot be written, fails its check, or is older than its Raft
    /// message. Also if the node's queue is full.
    fn finish(self: Box<Self>) -> Result<u64, String>;
}
