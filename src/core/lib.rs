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
//! | [`openapi_document`] | the description of the JSON gateway |
//! | [`internals`] | the inner parts of a member, for the simulator, tests and benchmarks |
//!
//! The feature `traces` adds the export of traces to an OpenTelemetry collector.
//!
//! # Layers
//!
//! Each folder in `src/core` is a crate, and uses only crates that stand below it here.
//!
//! ```text
//! startup     from the configuration to a running member: data directory, joining, ports
//! offline     work on data directories while no server runs: recovery, restore, import, export
//! http        JSON gateway, HTTP keys API, pages for metrics and health
//! api         gRPC services, checks of requests
//! listener    the client port: connections and their limits
//! server      the running member: threads, queues, leases, snapshots, metrics
//! peer        links between members, snapshot transfer
//! logging     the server's log: formats, outputs, rotation
//! config      settings and limits
//! security    users, tokens, audit log
//! watch       which watcher gets which revision
//! planner     the next safe change of the members
//! runtime     clock, tasks, threads
//! state       the replicated state machine
//! storage     the state file and the Raft log
//! raft        consensus
//! net         TLS, host names, the accept loop
//! platform    what differs between operating systems
//! ```
//!
//! `ARCHITECTURE.md` follows a request through all layers.

pub mod embed;
pub mod internals;

pub use quorate_config as config;
pub use quorate_http::json_gateway::openapi::document as openapi_document;
pub use quorate_offline as offline;
pub use quorate_runtime as runtime;
pub use quorate_security as security;
pub use quorate_startup as startup;
pub use quorate_state::tree::entries::is_entry_key;
