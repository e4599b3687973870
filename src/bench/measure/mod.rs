//! What is counted during a run: latencies and errors ([`tally`]), and processor time and memory
//! ([`usage`]).

pub(crate) mod distribution;
pub(crate) mod event_delays;
pub(crate) mod figures;
pub(crate) mod hash_check;
pub(crate) mod metrics;
pub(crate) mod tally;
pub(crate) mod timeline;
pub(crate) mod usage;
