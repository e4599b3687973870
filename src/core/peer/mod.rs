//! Links between members: Raft messages, snapshots and calls to the leader, over gRPC.
//!
//! This folder transports messages. It does not interpret Raft, store data or serve clients.
//!
//! ```text
//!  node thread ── Outbox::send ──► queue ──► link ═══ replicate stream ═══► listener ──► Inbound
//!                             └──► queue ──► link ═══ control stream ═════► listener ──► Inbound
//!                             └──► snapshot thread ══ snapshot stream ════► receive slot ──► SnapshotSink
//! ```
//!
//! | stream    | carries                                             |
//! |-----------|-----------------------------------------------------|
//! | replicate | entries, their responses, forwarded proposals       |
//! | control   | heartbeats, votes, read-index requests              |
//! | snapshot  | one snapshot; the stream exists only while it lasts |
//!
//! Each stream has its own TCP connection, so that a large message never delays a heartbeat.
//!
//! - [`Outbox`] sends. Every queue is limited. A full queue drops the message and reports the peer
//!   as unreachable; Raft sends it again.
//! - [`serve`] receives. It checks that a call is for this member of this cluster, then passes the
//!   messages to [`Inbound`].
//! - Each member connects to every other member. If only one of two members can connect, messages
//!   flow in both directions over its connections.
//! - Before the first message, both sides compare the ids of their data directories:
//!   [`Directories`].
//! - [`ask_cluster`] asks a peer URL about its cluster. A new member needs this before it has ids.
//! - Peer URLs with `https` or `unixs` use TLS. `security/tls` decides which certificates are
//!   accepted.

pub(crate) mod snapshot;

mod accept;
mod connectivity;
mod dial;
mod directories;
mod forward;
mod information;
mod introduction;
mod keep_alive;
mod limits;
mod link;
mod listener;
pub mod message_type;
mod moved_members;
mod outbox;
mod queue;
mod repair;
mod repeated_warnings;
#[cfg(test)]
mod tests;

pub use self::snapshot::receiver::SnapshotReceiver;
pub(crate) use self::snapshot::rows::Block;
pub(crate) use self::snapshot::rows::PackedRows;
pub use self::snapshot::sender::SnapshotSender;
pub(crate) use accept::PeerListener;
pub(crate) use directories::{Directories, DirectoryIds, DirectoryMismatch};
pub(crate) use information::{AskError, ask_cluster};
pub(crate) use introduction::Ids;
pub(crate) use limits::AcceptLimits;
pub(crate) use listener::serve;
pub(crate) use outbox::Outbox;
pub(crate) use repair::{RepairClient, RepairStep};

use std::{
    future::Future,
    pin::Pin,
    sync::Arc,
    time::{Duration, Instant},
};

use quorate_proto::peer as wire;

/// Receives messages from other members and events of the links. Implemented by `server`.
///
/// A method may block only if its documentation allows it.
pub trait Inbound: Send + Sync + 'static {
    /// Delivers Raft messages. They are dropped when the mailbox is full, because Raft sends them
    /// again. Messages from removed members are dropped too.
    fn deliver(&self, messages: Vec<wire::Message>);
    /// Returns whether this member knows that `member` was permanently removed from the cluster.
    fn is_removed(&self, member: u64) -> bool;
    /// Returns whether this member is a voter, as far as it knows.
    fn votes(&self) -> bool;
    /// Called when another member reports that this member was removed. `by_voter` is whether the
    /// reporting member is a voter.
    fn removal_reported(&self, by: u64, by_voter: bool);
    /// Called when a connection to `member` was made and the data directory ids were compared.
    /// After a disagreement, no messages are exchanged.
    fn directories_compared(&self, member: u64, verdict: Result<(), &DirectoryMismatch>);
    /// Called when a message to this member could not be delivered.
    fn unreachable(&self, member: u64);
    /// Called when sending a snapshot to this member has ended.
    fn snapshot_sent(&self, member: u64, ok: bool);
    /// Called when a snapshot transfer to or from this member begins or ends.
    fn snapshot_transfer(&self, member: u64, event: SnapshotTransferEvent);
    /// Called for each event on the links to this member.
    fn link_event(&self, member: u64, event: LinkEvent);
    /// Creates a file for a snapshot that is about to be received. May block.
    ///
    /// Returns `None` while another snapshot is being received, or while the member is stopping.
    fn begin_snapshot(&self, header: &wire::Message) -> Option<Box<dyn SnapshotSink>>;
    /// Renews leases if this member is the leader. Returns the TTL of each lease in seconds, or 0
    /// if the lease does not exist.
    fn lease_keep_alive(&self, ids: Vec<i64>) -> LeaderFuture<Vec<i64>>;
    /// Returns what is described at [`wire::LeaseTimeToLiveReply`].
    fn lease_time_to_live(&self, id: i64, keys: bool) -> LeaderFuture<wire::LeaseTimeToLiveReply>;
    /// Promotes a learner to a voter, if this member is the leader.
    fn promote_member(&self, id: u64) -> LeaderFuture<wire::PromoteVerdict>;
    /// Returns a hash, after everything that was acknowledged has been applied.
    fn hash(&self, scope: HashScope) -> LeaderFuture<wire::HashReply>;
    /// Takes a step for a damaged member. Returns whether an operator has requested its repair.
    fn repair_step(&self, member: u64, step: RepairStep) -> LeaderFuture<bool>;
    /// Returns the cluster as this member knows it, and whether `member` was removed from it.
    fn cluster(&self, member: u64) -> wire::ClusterAnswer;
}

/// What a hash covers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HashScope {
    /// All history up to a revision.
    History(i64),
    /// The same, as it was computed for the compaction at this revision.
    Compaction(i64),
    /// The changes of the main revisions `(after, to]`.
    Changes { after: i64, to: i64 },
}

/// Asks other members for the hash of their data. Implemented by [`Outbox`].
pub trait HashLink: Send + Sync {
    fn hash(&self, member: u64, scope: HashScope) -> LeaderFuture<wire::HashReply>;
}

/// Calls that only the leader can answer. Implemented by [`Outbox`].
pub trait LeaderLink: Send + Sync + 'static {
    /// Renews leases at the leader and returns their TTLs in seconds, or 0 for a lease that does
    /// not exist.
    ///
    /// The result may cover only the first lease, because older leaders renew one at a time. Fails
    /// with `Unavailable` while the leader cannot be reached. Renewing twice does no harm, so the
    /// caller may try again, also with another leader.
    fn lease_keep_alive(&self, leader: u64, ids: Vec<i64>) -> LeaderFuture<Vec<i64>>;
    /// Asks the leader for the remaining time of a lease, and with `keys` for its keys.
    fn lease_time_to_live(&self, leader: u64, id: i64, keys: bool) -> LeaderFuture<wire::LeaseTimeToLiveReply>;
    /// Asks the leader to promote a learner to a voter. If the call fails, the learner may have
    /// been promoted nevertheless.
    fn promote_member(&self, leader: u64, id: u64) -> LeaderFuture<wire::PromoteVerdict>;
}

/// The leader's response, or a tonic status that is returned to the client unchanged.
pub type LeaderFuture<T> = Pin<Box<dyn Future<Output = Result<T, tonic::Status>> + Send>>;

/// An event on the links to a member, for metrics.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LinkEvent {
    Sent { bytes: usize },
    Received { bytes: usize },
    SendFailed,
    ReceiveFailed,
    Disconnected,
    RoundTrip(Duration),
}

/// An event of a snapshot transfer, for metrics.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SnapshotTransferEvent {
    SendBegan,
    SendEnded { ok: bool, took: Duration },
    ReceiveBegan,
    ReceiveEnded { ok: bool, took: Duration },
}

/// Stores a snapshot that is being received. Dropping it before [`Self::finish`] discards the
/// snapshot.
pub trait SnapshotSink: Send {
    /// Stores rows of one table in key order. Each table is complete before the next one begins.
    fn rows(&mut self, table: &str, rows: PackedRows) -> Result<(), String>;
    /// Makes the snapshot durable, passes it and its Raft message to the node, and returns its
    /// applied index.
    fn finish(self: Box<Self>) -> Result<u64, String>;
}

/// Opens snapshots to send.
pub trait SnapshotSource: Send + Sync + 'static {
    /// Opens the newest durable state for reading.
    ///
    /// `message` is the one that Raft asked to send. Its snapshot metadata is replaced by the
    /// metadata of the opened state, which is never older.
    fn open(&self, message: wire::Message) -> Result<OpenSnapshot, String>;
    /// Checks whether the snapshot may stay open. Called about once a second, also while the
    /// receiver accepts no data.
    ///
    /// # Errors
    /// The reason why it must be closed.
    fn may_stay_open(&self) -> Result<(), String> {
        Ok(())
    }
}

/// A snapshot that is open for reading. Its content does not change while it is open.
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
    fn read(&mut self, block: &mut Block) -> Result<Option<String>, String>;
    /// Continues after the given row, which must have been read before. `None` continues at the
    /// start.
    fn continue_after(&mut self, behind: Option<&RowPosition>) -> Result<(), String>;
}

/// The position of a row: its table and key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RowPosition {
    pub table: String,
    pub key: Vec<u8>,
}

/// Sends messages to other members. Implemented by [`Outbox`]. No method blocks.
pub trait Transport: Send + Sync + 'static {
    /// Sends each message to the member in its `to` field. If a queue is full, the message is
    /// dropped and the member is reported as unreachable.
    fn send(&self, messages: Vec<wire::Message>);
    /// Sets the members to connect to: id and peer URLs. Links to all others are closed.
    fn set_peers(&self, peers: Vec<(u64, Vec<String>)>);
    /// Returns since when a member has been connected without interruption. `None` if it is not
    /// connected.
    fn active_since(&self, member: u64) -> Option<Instant>;
    /// Returns the server version that a member last reported. `None` if it has not been asked yet.
    fn version_of(&self, member: u64) -> Option<String>;
}

/// A transport without peers, for tests.
#[cfg(test)]
pub(crate) struct NoPeers;

#[cfg(test)]
impl Transport for NoPeers {
    fn send(&self, _: Vec<wire::Message>) {}
    fn set_peers(&self, _: Vec<(u64, Vec<String>)>) {}

    fn active_since(&self, _: u64) -> Option<Instant> {
        None
    }

    fn version_of(&self, _: u64) -> Option<String> {
        None
    }
}

/// A shared handle of a transport.
pub(crate) type SharedTransport = Arc<dyn Transport>;
