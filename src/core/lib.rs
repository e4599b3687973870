//! The server of Quorate, and the offline work on its files.
//!
//! # Public interface
//!
//! | module | purpose |
//! |---|---|
//! | [`config`] | the settings of a server |
//! | [`startup`] | runs a server with these settings; finds a cluster by DNS or a discovery service |
//! | [`offline`] | backups, recovery and defragmentation while no server runs |
//! | [`security`] | TLS for clients and proxies, and the settings for users |
//! | [`clock`], [`limits`], [`message_json`] | the time, the limits and versions, messages as JSON |
//! | [`etcd_releases`] | the releases of etcd beside which a member can run |
//! | [`http_limits`], [`client_port`] | the settings of all HTTP connections, and what the gRPC proxy shares with a member |
//! | [`openapi_document`] | the description of the JSON gateway |
//! | [`parts`] | the inner parts of a member, only for the simulator and the disk tests |
//!
//! # Layers
//!
//! Each layer uses only the layers below it; `tests/tidy.rs` checks this.
//!
//! ```text
//! startup     from the configuration to a running member: data directory, joining, ports
//! offline     work on data directories while no server runs: recovery, restore, import, export
//! api         gRPC services, JSON gateway, checks of requests, error texts
//! listener    the client port: connections, their limits, HTTP endpoints
//! server      the running member: threads, queues, leases, snapshots, metrics
//! peer        links between members, snapshot transfer
//! security    TLS, users, tokens, audit log
//! watch       which watcher gets which revision
//! ```
//!
//! Three crates lie below these: [`quorate_state`] is the replicated state machine,
//! [`quorate_storage`] has the files, and [`quorate_raft`] is consensus. `ARCHITECTURE.md` follows
//! a request through all layers.

#![cfg_attr(
    test,
    expect(clippy::disallowed_methods, reason = "tests wait with deadlines")
)]

pub mod config;
pub mod offline;
pub mod parts;
pub mod runtime;
pub mod security;
pub mod startup;

mod api;
mod listener;
mod peer;
mod server;
mod watch;

pub use api::json_gateway::openapi::document as openapi_document;
pub use quorate_state::tree::entries::is_entry_key;

/// The parts of the client port that the gRPC proxy uses too, so that both serve the same clients.
pub mod client_port {
    pub use crate::listener::{
        connection::socket::{ClientStream, Protocol},
        grpc::gzip::{Decompressed, DecompressionBudget, take_gzip_header},
        http::{
            compression::encode_page,
            paths::{redirect_to_clean, unescaped_path},
        },
    };
}
