//! Routes around a cut link, through a third member: the *relay*.
//!
//! ```text
//!  member A ─ ─ ─ ─ ─ cut ─ ─ ─ ─ ─ member B
//!      └───────────► relay ───────────►┘
//! ```
//!
//! 1. Each member pings each other one over a direct connection: [`probes`]. It does so seldom
//!    while Raft's heartbeats arrive, and at each heartbeat interval when any member misses one. A
//!    response needs both directions, so both ends notice a cut in one direction equally fast.
//! 2. Each response lists the members that its sender hears. From these lists, [`routes`] chooses
//!    a relay for a silent member, and decides when to return. It is pure.
//! 3. [`router`] passes that choice to the links. They connect over the new route before they
//!    leave the old one, so a false alarm causes no pause.
//! 4. The relay passes on whole gRPC calls without decoding them: [`relay`]. So messages, snapshots
//!    and calls to the leader all work. The two ends still compare their data directories, and
//!    HTTP/2 still limits the bytes in flight.
//! 5. Without a relay, a link may still work in one direction. The links then give up their own
//!    connections, and use those of the peer.
//!
//! A witness is never a relay, because it must not see data.
//! Members of etcd are not pinged. So they are neither relays nor reached through one.

pub(super) mod probes;
pub(super) mod relay;
pub(super) mod router;
pub(super) mod routes;
