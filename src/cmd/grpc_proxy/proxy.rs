//! The state that all calls through the proxy share.

use std::sync::{
    Arc,
    atomic::{AtomicI64, AtomicU64},
};

use parking_lot::Mutex;
use quorate_core::client_port::DecompressionBudget;

use super::{cache, flags::Flags, namespace, upstream, watch};

pub(crate) struct Proxy {
    pub flags: Flags,
    pub upstream: upstream::Upstream,
    pub namespace: namespace::Namespace,
    pub cache: Mutex<cache::Cache>,
    pub feeds: Arc<watch::Feeds>,
    /// The highest revision in a response so far, if reads are ordered.
    pub revision: AtomicI64,
    /// Connections that were closed because their client violated the protocol.
    pub violations: AtomicU64,
    pub decompression: DecompressionBudget,
}
