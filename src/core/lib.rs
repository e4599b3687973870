//! The server of Quorate, and the offline work on its files.
//!
//! A program or a test can run a member inside its own process:
//!
//! ```
//! use quorate_core::embed::Member;
//!
//! #[tokio::main]
//! async fn main() -> Result<(), Box<dyn std::error::Error>> {
//!     let member = Member::start().await?;
//!     let client = member.client()?;
//!     client.put("greeting", "hello").await?;
//!     assert_eq!(client.get("greeting").await?.unwrap().value, "hello");
//!     Ok(member.stop().await?)
//! }
//! ```
//!
//! # Public interface
//!
//! | module | purpose |
//! |---|---|
//! | [`embed`] | runs a member inside another program |
//! | [`config`] | the settings of a member, their defaults, and the supported releases of etcd |
//! | [`startup`] | runs a member until it stops; finds a cluster by DNS or a discovery service |
//! | [`offline`] | restore, conversion, recovery and defragmentation while no member runs |
//! | [`security`] | the settings for users and tokens |
//! | [`runtime`] | the clock, and the return of free memory |
//! | [`client_port`] | what the gRPC proxy shares with a member |
//! | [`openapi_document`] | the description of the JSON gateway |
//! | [`parts`] | the inner parts of a member, for the simulator, tests and benchmarks |
//!
//! The feature `traces` adds the export of traces to an OpenTelemetry collector.
//!
//! # Layers
//!
//! Each layer uses only the layers below it; `tests/tidy.rs` checks this.
//!
//! ```text
//! embed       a member inside another program
//! startup     from the configuration to a running member: data directory, joining, ports
//! offline     work on data directories while no server runs: recovery, restore, import, export
//! api         gRPC services, JSON gateway, checks of requests, error texts
//! listener    the client port: connections, their limits, HTTP endpoints
//! server      the running member: threads, queues, leases, snapshots, metrics
//! peer        links between members, snapshot transfer
//! config      settings and limits
//! security    users, tokens, audit log
//! watch       which watcher gets which revision
//! runtime     clock, tasks, threads
//! ```
//!
//! Other crates lie below these: [`quorate_net`] has TLS and the accept loop, [`quorate_state`] is
//! the replicated state machine, [`quorate_storage`] has the files, and [`quorate_raft`] is
//! consensus. `ARCHITECTURE.md` follows a request through all layers.

#![cfg_attr(
    test,
    expect(clippy::disallowed_methods, reason = "tests wait with deadlines")
)]

pub mod config;
pub mod embed;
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
