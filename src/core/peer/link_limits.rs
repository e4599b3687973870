//! Limits and timeouts of the links between members.
//!
//! The HTTP/2 window limits how much data is in flight on a stream, because a receiver opens the
//! window only for data that it has processed. On a slow line this can still be seconds of data,
//! and HTTP/2 pings wait behind it. So a connection counts as lost only when no data arrives on it
//! at all: see [`super::keep_alive`].

use std::time::Duration;

use quorate_config::limits::REQUEST_BYTES_CAP;
use quorate_net::tls::accept::HANDSHAKE_TIMEOUT;

/// Limits of the connections that the peer port accepts. There are few members, and only members
/// connect to this port.
#[derive(Clone, Copy, Debug)]
pub struct AcceptLimits {
    /// Connections that have not completed TLS handshake and HTTP/2 preface yet.
    pub half_open_max: usize,
    /// Timeout of each step of a half-open connection: the TLS handshake, the check of the names in
    /// the certificate, and the HTTP/2 preface.
    pub half_open_timeout: Duration,
    /// Established connections from members. Each peer needs three, one for a snapshot, and two for
    /// each of its cut links. Further connections are closed.
    pub connections_max: usize,
}

impl AcceptLimits {
    pub const DEFAULT: Self = Self {
        half_open_max: 128,
        half_open_timeout: HANDSHAKE_TIMEOUT,
        connections_max: 256,
    };
}

/// Messages that may wait for one peer on its replicate stream. This is well above what Raft keeps
/// in flight and what a follower forwards to its leader.
pub(crate) const REPLICATE_QUEUE_MESSAGES_MAX: usize = 16 * 1024;
/// Bytes that may wait for one peer on its replicate stream. A large message counts only as
/// [`COUNTED_BYTES_MAX`](quorate_config::limits::COUNTED_BYTES_MAX).
pub(crate) const REPLICATE_QUEUE_BYTES_MAX: usize = 32 * 1024 * 1024;
/// Messages that may wait for one peer on its control stream: several seconds of heartbeats and
/// read-index requests.
pub(crate) const CONTROL_QUEUE_MESSAGES_MAX: usize = 4096;
/// Bytes that may wait for one peer on its control stream.
pub(crate) const CONTROL_QUEUE_BYTES_MAX: usize = 4 * 1024 * 1024;
/// Largest backlog that is sent over a peer's new connection at once. A larger one waits for the
/// next attempt to connect to that peer: see [`super::links::queue`].
pub(crate) const RETURN_BACKLOG_BYTES_MAX: usize = 64 * 1024;
/// Maximum number of messages in one batch.
pub(crate) const BATCH_MESSAGES_MAX: usize = 1024;
/// Size at which a batch takes no further message.
pub(crate) const BATCH_BYTES_MAX: usize = 1024 * 1024;
/// Largest message with entries or rows that a member accepts. It does not depend on this member's
/// flags, because those of the sender may differ, or may have been higher earlier.
pub(crate) const RECEIVE_BYTES_MAX: usize = REQUEST_BYTES_CAP + 2 * REPLICATE_QUEUE_BYTES_MAX;
/// Largest Raft message that is sent. The rest of [`RECEIVE_BYTES_MAX`] is left for other messages
/// of the batch and for framing.
pub(crate) const MESSAGE_BYTES_MAX: usize = RECEIVE_BYTES_MAX - 2 * BATCH_BYTES_MAX;

/// Size at which a snapshot chunk takes no further row.
pub(crate) const CHUNK_BYTES: usize = 1024 * 1024;
/// Chunks that may wait between disk and network, on either side: about what arrives during one
/// disk sync.
pub(crate) const CHUNKS_QUEUED_MAX: usize = 8;
/// Progress reports of a snapshot that may wait for the sender. Further reports are dropped,
/// because each later report replaces the earlier ones.
pub(crate) const SNAPSHOT_REPORTS_QUEUED_MAX: usize = 16;
/// How long a snapshot may make no progress before either side gives it up.
pub(crate) const SNAPSHOT_STALL_TIMEOUT: Duration =
    Duration::from_secs(if cfg!(test) { 11 } else { 30 });
/// How long the receiver may take to make a complete snapshot durable and install it.
pub(crate) const SNAPSHOT_FINISH_TIMEOUT: Duration = Duration::from_secs(120);
/// How much longer it may take for each chunk, because it checks the whole index.
pub(crate) const SNAPSHOT_FINISH_TIME_PER_CHUNK: Duration = Duration::from_millis(50);
/// How long an interrupted snapshot can be resumed. Until then the sender keeps its source open,
/// which delays its sweep, and the receiver keeps the rows that have arrived.
pub(crate) const SNAPSHOT_RESUME_TIMEOUT: Duration = if cfg!(test) {
    Duration::from_secs(4)
} else {
    SNAPSHOT_STALL_TIMEOUT
};
/// How long a cancelled attempt may take to release what it has stored.
pub(crate) const SNAPSHOT_CANCEL_TIMEOUT: Duration = Duration::from_secs(10);

/// Shortest timeout of one URL; see [`attempt_timeout`].
pub(crate) const ATTEMPT_TIMEOUT_MIN: Duration = Duration::from_secs(6);
/// After this time without an answer, the next URL of the peer is tried too.
pub(crate) const NEXT_URL_AFTER: Duration = Duration::from_secs(1);
/// After this time without an answer, a further connection to the same URL begins. An outage may
/// have hit the handshakes of the earlier one, which then continue late or never.
pub(crate) const NEXT_CONNECTION_AFTER: Duration = Duration::from_secs(2);
/// Pause after the first failed attempt. It doubles up to [`RETRY_PAUSE_MAX`]. Only the attempts
/// of [`QUICK_RETRY_PAUSES_MS`] are closer together.
pub(crate) const RETRY_PAUSE_MIN: Duration = Duration::from_millis(50);
/// Pauses before the first attempts after a link was lost, in milliseconds. They find out quickly
/// whether the peer has stopped. A process that is ending may still accept a connection.
pub(crate) const QUICK_RETRY_PAUSES_MS: [u64; 5] = [0, 2, 5, 10, 20];
/// A link that was up for less than this gets no quick attempts, so that they cannot form a loop.
pub(crate) const QUICK_RETRY_AFTER: Duration = Duration::from_millis(200);
/// Longest pause between two attempts.
pub(crate) const RETRY_PAUSE_MAX: Duration = Duration::from_secs(1);
/// Longest pause while the peer cannot be reached, as in etcd. A member that starts without its
/// data waits for such a call before it begins a new cluster.
pub const RETRY_PAUSE_UNREACHABLE: Duration = Duration::from_millis(100);
/// Interval at which the caller of a connection gets a sign of life. With [`KEEP_ALIVE_TIMEOUT`] it
/// allows 5 s of silence. Source: etcd 3.7, `ConnReadTimeout` in
/// `server/etcdserver/api/rafthttp/peer.go`.
pub(crate) const KEEP_ALIVE_INTERVAL: Duration = Duration::from_secs(2);
/// The same for the stream of entries. It also ends when the stream of control messages does.
pub(crate) const KEEP_ALIVE_INTERVAL_REPLICATE: Duration = Duration::from_secs(4);
/// Idle time after which the called side sends a ping. This side only has to remove dead
/// connections, because those of a silent peer do not count anyway. One that measures round trips
/// is never idle for so long.
pub(crate) const KEEP_ALIVE_INTERVAL_SERVER: Duration = Duration::from_secs(6);
/// How late a sign of life may be.
pub(crate) const KEEP_ALIVE_TIMEOUT: Duration = Duration::from_secs(3);
/// How late it may be if it is the response to a ping, which may wait behind appends or a snapshot.
pub(crate) const KEEP_ALIVE_TIMEOUT_BULK: Duration = Duration::from_secs(6);
/// Timeout of a call to the leader. It equals the default request timeout. Source: etcd 3.7,
/// `server/config/config.go`.
pub(crate) const FORWARD_TIMEOUT: Duration = Duration::from_secs(7);
/// How long another member may take to hash its data, for which it reads all of it.
pub(crate) const HASH_TIMEOUT: Duration = Duration::from_secs(300);
/// How long open calls may take to end when the member stops.
pub(crate) const STOP_TIMEOUT: Duration = Duration::from_millis(500);
/// Number of callers that get links although they are not in the member list yet. Further ones get
/// none.
pub(crate) const UNKNOWN_CALLERS_MAX: usize = 16;
/// Number of moved members that are kept from one member's report. The rest is ignored.
pub(crate) const MOVED_MEMBERS_MAX: usize = 64;
/// Number of URLs of a member that are tried only because other members report them.
pub(crate) const REPORTED_URLS_MAX: usize = 4;

/// Returns the timeout of one URL, from name lookup to the first response. That takes three round
/// trips with TLS. Each may take a second more than the election timeout.
///
/// Source: etcd 3.7, `PeerDialTimeout` in `server/config/config.go`.
pub fn attempt_timeout(election_timeout: Duration) -> Duration {
    ATTEMPT_TIMEOUT_MIN.max((Duration::from_secs(1) + election_timeout) * 3)
}

const _: () = assert!(REPLICATE_QUEUE_BYTES_MAX < MESSAGE_BYTES_MAX);
const _: () = assert!(BATCH_BYTES_MAX + MESSAGE_BYTES_MAX < RECEIVE_BYTES_MAX);
const _: () = assert!(SNAPSHOT_CANCEL_TIMEOUT.as_millis() < SNAPSHOT_STALL_TIMEOUT.as_millis());
const _: () = assert!(RETRY_PAUSE_MIN.as_millis() < RETRY_PAUSE_MAX.as_millis());
