//! Default node options for tests.

use super::{APPEND_BYTES_MAX, NodeOptions};

impl NodeOptions {
    /// Options with `id` as the seed of the election timeouts, so that every run is the same.
    pub(crate) fn for_tests(id: u64) -> Self {
        Self {
            id,
            election_ticks: 10,
            election_seed: id,
            pre_vote: false,
            start_nonce: id,
            window_bytes_max: 300,
            append_bytes_max: APPEND_BYTES_MAX,
            cut_entries_min: 256,
            kept_bytes_max: u64::MAX,
        }
    }
}
