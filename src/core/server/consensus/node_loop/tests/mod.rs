//! Tests of the node loop, and their settings.

mod threads;
mod turns;

use std::time::Duration;

use quorate_config::limits::FORWARDED_BYTES_MAX;
use quorate_raft::NodeOptions;

use super::LoopOptions;

const TIMEOUT: Duration = Duration::from_secs(120);

fn options(id: u64) -> LoopOptions {
    LoopOptions {
        // The raft library draws the election timeouts, as in a server.
        node: NodeOptions {
            id,
            // Three seconds, so that a busy machine causes no election.
            election_ticks: 300,
            election_seed: rand::random(),
            pre_vote: true,
            start_nonce: id,
            window_bytes_max: 1 << 20,
            append_bytes_max: quorate_raft::APPEND_BYTES_MAX,
            cut_entries_min: 256,
            kept_bytes_max: u64::MAX,
        },
        tick: Duration::from_millis(10),
        request_timeout: TIMEOUT,
        catch_up_entries: 100,
        forwarded_bytes_max: FORWARDED_BYTES_MAX,
        initial_election_tick_advance: true,
    }
}
