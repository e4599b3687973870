//! The commands of Quorate, a replicated key-value store with the etcd v3 API.
//!
//! The public interface is one function: [`run`] runs a command line. The server is in the crate
//! [`quorate_core`].

mod cmd;

pub use cmd::run;
