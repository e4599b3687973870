//! Records the time of an idle cluster with empty entries.
//!
//! The state machine cannot tell a quiet period from a jump of the clock. That matters only to
//! periodic compaction, which counts no jump, and [after a jump back](quorate_state::history::time).

use quorate_config::AutoCompaction;
use quorate_state::{history::time::STEP_MILLIS_MAX, membership::Feature};

use super::{handle::ServerHandle, notices::entry_would_need_witness, rounds::Rounds};

/// After this time without an entry, the next round records the time.
const IDLE_MILLIS_MAX: u64 = STEP_MILLIS_MAX / 3;

/// Proposes an empty entry before a quiet period would count as a jump.
pub async fn record_idle_time(server: &ServerHandle, rounds: Rounds) {
    loop {
        let last_millis = server.state.origins.last_millis();
        let is_idle = server.cluster_millis().abs_diff(last_millis) >= IDLE_MILLIS_MAX;
        if is_idle
            && needs_time(server)
            && !entry_would_need_witness(server)
            && let Err(error) = server.propose_without_effect().await
        {
            tracing::debug!(%error, "cannot record the time");
        }
        rounds.wait().await;
    }
}

fn needs_time(server: &ServerHandle) -> bool {
    let state = &server.state;
    let awaits_compaction = matches!(
        server.config.auto_compaction,
        Some(AutoCompaction::Periodic(_))
    ) && state.store.compact_revision() < state.store.current_revision();
    let records_times = state.members.read().has(Feature::History);
    server.is_leader() && records_times && (awaits_compaction || state.origins.is_time_undecided())
}
