//! The loads on watches: `watch` ([`throughput`]), `watch-latency` ([`latency`]) and `watch-get`
//! ([`catch_up`]).

pub(crate) mod catch_up;
pub(crate) mod latency;
pub(crate) mod limits;
pub(crate) mod scan;
pub(crate) mod throughput;
