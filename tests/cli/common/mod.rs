//! Shared helpers: start server processes, connect to them, wait for a condition.
//!
//! A test starts a [`Cluster`] of one or more members and sends requests through [`Clients`]. When
//! the cluster is dropped, its processes are killed and its directory is removed.
//!
//! | file | contents |
//! |---|---|
//! | `cluster` | members in one temporary directory |
//! | `member` | one server process: start, pause, kill, restart |
//! | `connect` | gRPC clients for one member |
//! | `calls` | sends the requests of the reference models |
//! | `ports` | free loopback ports |
//! | `signals` | stops and ends processes |
//! | `wait` | polling, and the deadline of all waits |
//! | `environment` | variables, temporary directories, and the limits of open files and core dumps |
//! | `command`, `backup`, `blocking`, `shell`, `proxy`, `doctor` | commands as processes |
//! | `auth`, `tls`, `certificate_users`, `issued` | members with users and certificates |
//! | `http`, `http_1_proxy` | requests over HTTP/1.1, and a proxy that takes nothing else |
//! | `installers` | checks of log lines and of the peer port |
//! | `storage`, `migration`, `old_layouts`, `fixtures` | data for the tests of these subjects |
//! | `remedies` | follows the advice of errors |
//! | `faults` | fault injection, load and checkers |
//! | `faulty_store` | an object store with the faults of real ones |
//! | `frozen_thread` | stops one thread of a member |
//!
//! `tests/external` uses these helpers too.
//!
//! The program under test is the one that cargo built. `QUORATE_TEST_SERVER` replaces it with
//! another command line that takes etcd's flags, so that the same tests can run against a reference
//! server.

pub mod auth;
pub mod backup;
pub mod blocking;
pub mod calls;
pub mod certificate_users;
mod cluster;
pub mod command;
mod connect;
pub mod doctor;
mod environment;
pub mod faults;
pub mod faulty_store;
pub mod fixtures;
#[cfg(target_os = "linux")]
pub mod frozen_thread;
pub mod http;
pub mod http_1_proxy;
pub mod installers;
pub mod issued;
mod member;
pub mod migration;
pub mod old_layouts;
mod ports;
pub mod proxy;
pub mod remedies;
pub mod shell;
mod signals;
pub mod sites;
pub mod storage;
mod store_watch;
pub mod tls;
mod wait;

pub use cluster::{Cluster, LONG_ELECTION_TIMEOUT};
pub use connect::{
    Clients, connect, header_revision, put, put_all, range_all, use_tls, wait_until_writable,
};
pub use environment::{env_number, factor, forbid_core_dumps};
pub use member::{Member, ServerCommand};
pub use ports::free_ports;
pub use store_watch::StoreWatch;
pub use wait::{DEADLINE, SHORT_TTL_SECS, pause_load, retry, wait_for, wait_until};
