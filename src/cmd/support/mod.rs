//! What the commands share. Nothing here uses a command.
//!
//! | purpose | modules |
//! |---|---|
//! | reading the command line | [`args`], [`personality`], [`key`], [`urls`], [`gotext`], [`terminal`] |
//! | running a command | [`context`], [`runtime`], [`signals`], [`error`] |
//! | talking to a cluster | [`client`], [`rpc_error`], [`name_server`], [`cluster`] |
//! | keys, watches, leases and locks | [`keys`], [`watcher`], [`lease_renewal`], [`coordination`] |
//! | backup files | [`backup`] |
//! | printing results | [`output`] |
//! | servers and proxies | [`logging`], [`notify`], [`proxy`] |

pub mod args;
pub mod backup;
pub mod client;
pub mod cluster;
pub mod context;
pub mod coordination;
pub mod error;
pub mod gotext;
pub mod key;
pub mod keys;
pub mod lease_renewal;
pub mod logging;
pub mod name_server;
pub mod notify;
pub mod output;
pub mod personality;
pub mod proxy;
pub mod rpc_error;
pub mod runtime;
pub mod signals;
pub mod terminal;
pub mod urls;
pub mod watcher;
