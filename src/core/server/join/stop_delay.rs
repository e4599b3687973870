//! Delays the stop of a member while the others need it for their quorum.

use std::time::Instant;

use quorate_peer::join::{KnownMember, Report, Stopping};

use super::{
    link::{Participant, Repetition, SURVEY_PAUSE},
    rules::stopping::{StopEffect, effect_of_stop},
};

/// For this many election timeouts, a stop waits for a needed voter that may only be slow. Then the
/// quorum counts as lost.
const SLOW_VOTER_ELECTIONS: u32 = 30;

/// Waits until the other members keep their quorum without this one. The caller limits the time.
///
/// - `find_behind` returns the connected voters that are not [current](crate::members::current).
/// - `announce` sets the state that this member reports, and returns its report.
/// - `on_delay` gets a voter that stays, whenever the stop would cost the quorum.
pub(super) async fn wait_until_dispensable<F: Future<Output = Vec<u64>>>(
    participant: &Participant,
    find_behind: impl Fn() -> F,
    announce: impl Fn(Stopping) -> Report,
    on_delay: impl Fn(u64),
) {
    let clock = &participant.clock;
    let mut repetition = Repetition::default();
    let mut unknown_since: Option<Instant> = None;
    loop {
        let behind = find_behind().await;
        // This is announced before the survey. Of two members that stop together, at least one
        // therefore sees that the other is leaving.
        let own = announce(Stopping::Leaving);
        let survey = participant.survey(own, Vec::new()).await;
        match effect_of_stop(&survey, &behind) {
            StopEffect::Harmless => return,
            // A stalled voter must not end the wait. But when a whole cluster is uninstalled, the
            // addresses of its members may vanish, which looks the same.
            StopEffect::Unknown => {
                let since = *unknown_since.get_or_insert(clock.now());
                if clock.now() >= since + participant.election_timeout * SLOW_VOTER_ELECTIONS {
                    return;
                }
            }
            StopEffect::CostsQuorum { staying } => {
                unknown_since = None;
                on_delay(staying);
            }
        }
        announce(Stopping::Waiting);
        let text = "this member delays its stop, because the others would have no quorum";
        if repetition.is_due(text, clock.now()) {
            tracing::warn!("{text}");
        }
        // Different pauses keep two members from blocking each other again.
        let is_before = |member: &&KnownMember| member.id <= survey.own.id;
        let rank = survey.cluster().members.iter().filter(is_before).count();
        clock.sleep(SURVEY_PAUSE * (1 + rank as u32)).await;
    }
}
