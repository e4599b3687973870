//! What is sent. Each load has a struct of settings with a method `run`, and [`load`] lists them.

pub(crate) mod compactor;
pub(crate) mod go_client;
pub(crate) mod kubernetes;
pub(crate) mod lease;
pub(crate) mod load;
pub(crate) mod login;
pub(crate) mod mvcc;
mod occupancy;
pub(crate) mod options;
pub(crate) mod put;
pub(crate) mod range;
pub(crate) mod stm;
pub(crate) mod txn;
pub(crate) mod txn_mixed;
pub(crate) mod watch;
