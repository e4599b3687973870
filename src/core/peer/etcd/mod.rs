//! etcd's peer protocol, for a cluster in etcd mode in which some members run etcd.
//!
//! The protocol is chosen for each peer. Before a link connects, it asks the peer for `/version`.
//! Two members of Quorate always use their own protocol, so the end of etcd mode changes no link.
//!
//! ```text
//!               ┌─► body of the peer's GET /raft/stream/…, also if it cannot be dialled
//! queue ─► link ┤
//!               └─► POST /raft, while the peer has no such stream
//!
//! GET /raft/stream/… at the peer ─► link ─► Inbound
//! POST /raft from the peer ───────► serve ─► Inbound
//! ```
//!
//! | module | content |
//! |---|---|
//! | [`codec`] | etcd's messages, and the frames of its streams |
//! | [`client`] | requests to a member of etcd, over HTTP/1.1 |
//! | [`link`] | sends the queued messages, and reads the peer's streams |
//! | [`streams`] | the streams that a member of etcd has opened |
//! | [`calls`] | renewals, promotions and hashes, asked of etcd |
//! | [`serve`] | answers the requests of etcd |
//! | [`snapshot`] | snapshots in both directions, as etcd's database file |
//!
//! Source: etcd 3.5 to 3.7, `server/etcdserver/api/rafthttp` and `etcdhttp/peer.go`.

pub(super) mod calls;
pub(super) mod client;
pub(crate) mod codec;
pub(super) mod link;
mod refusal;
pub(crate) mod serve;
pub(super) mod snapshot;
pub(super) mod streams;
