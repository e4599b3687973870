//! The server: everything behind the command line.
//!
//! Each layer uses only the layers below it; `src/tidy.rs` checks this. From top to bottom:
//!
//! ```text
//! sim         cluster simulator: many members in one thread, with faults, by seed
//! startup     from the configuration to a running member: data directory, joining, ports
//! offline     work on data directories while no server runs: recovery, restore, import, export
//! api         gRPC services, JSON gateway, checks of requests, error texts
//! transport   client port: connections, their limits, HTTP endpoints
//! server      the running member: threads, queues, leases, snapshots, metrics
//! peer        connections between members, snapshot transfer
//! security    TLS, users, tokens, audit log
//! watch       delivery of events to watchers
//! state       the replicated state machine: keys, leases, users, members, alarms
//! storage     data directory: state (LMDB) and Raft log; etcd's file formats
//! raft        consensus
//! ```
//!
//! Small modules that every layer may use: [`clock`], [`host_names`], [`key_range`], [`limits`],
//! [`message_json`], [`revision`] and [`background`]. [`config`] lies between `peer` and
//! `security`. `ARCHITECTURE.md` follows a request through the layers.

pub mod background;
pub mod listener;
pub mod offline;
pub mod security;
pub mod state;
pub mod storage;

pub mod api;
pub mod clock;
pub mod config;
pub mod host_names;
pub mod key_range;
pub mod limits;
pub mod message_json;
pub mod peer;
pub mod raft;
pub mod revision;
pub mod server;
pub mod sim;
pub mod startup;
pub mod watch;
