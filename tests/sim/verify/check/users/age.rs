//! Bounds for the age of tokens, which each member measures by its own clock.
//!
//! - No member can measure a token's age from before the time at which the first member applied its
//!   last renewal. So a token that a member reports as expired is at least that old.
//! - Each member must start to measure when it has noticed the renewal. From then on, the token
//!   expires after its lifetime.
//! - A token in use is renewed. Without faults, a token that was accepted some time ago, but within
//!   its lifetime, must still be accepted.

use std::collections::BTreeMap;

use super::{
    super::super::{
        history::{Call, History, Moment, Outcome},
        users::{AuthCall, RequestContext, Token, UsersHistory},
    },
    timeline::Timeline,
};

/// Time that a renewal may take without faults. It covers the periodic check for used tokens, the
/// log entry, and the delay between members that apply it.
const RENEWAL_DELAY_MAX: Moment = 1_000_000_000;

/// Decides whether a token must or may have expired.
pub(crate) struct TokenAge<'a> {
    recorded: &'a UsersHistory,
    timeline: &'a Timeline<'a>,
    /// How long a token stays valid: by a correct clock, and by the fastest possible one.
    lifetime: Moment,
    shortest: Moment,
    /// For each token, the start and end of the operations that it authorized while there
    /// were no faults.
    used: BTreeMap<u64, Vec<(Moment, Moment)>>,
}

impl<'a> TokenAge<'a> {
    pub(crate) fn new(
        history: &History,
        recorded: &'a UsersHistory,
        timeline: &'a Timeline<'a>,
        clock_error_permille: u64,
    ) -> Self {
        let lifetime = recorded.token_ttl.saturating_add(recorded.token_ttl / 4);
        let shortest = lifetime - lifetime / 1000 * clock_error_permille.min(1000);
        let mut used = BTreeMap::<_, Vec<_>>::new();
        for (index, shown) in &recorded.contexts {
            let operation = &history.operations[*index];
            let shows = !matches!(
                operation.call,
                Call::Auth(AuthCall::Status | AuthCall::Authenticate(_))
            );
            let calm = recorded
                .fault_free_since
                .is_some_and(|since| operation.begun >= since);
            if let Some(token) = token_of(shown)
                && matches!(operation.outcome, Outcome::Answered(_))
                && (shows && calm)
            {
                used.entry(token)
                    .or_default()
                    .push((operation.begun, operation.ended));
            }
        }
        Self {
            recorded,
            timeline,
            lifetime,
            shortest,
            used,
        }
    }

    /// Whether the token must have expired at the member that received the request.
    pub(crate) fn is_expired(&self, token: &Token, shown: &RequestContext) -> bool {
        let since = self
            .recorded
            .token_clocks
            .get(shown.life)
            .and_then(|counted| counted.since(token.renewed));
        since.is_some_and(|since| shown.local >= since.saturating_add(self.lifetime))
    }

    /// Whether the token may have expired at any member at this time.
    pub(crate) fn may_be_expired(&self, renewed: u64, moment: Moment) -> bool {
        let given = self
            .timeline
            .entry(renewed)
            .map_or(0, |(entry, _)| entry.applied);
        moment >= given.saturating_add(self.shortest)
    }

    /// Whether the token was used recently before this operation, so that it must have
    /// been renewed.
    pub(crate) fn was_in_use(&self, token: u64, begun: Moment, ended: Moment) -> bool {
        let recent = self
            .recorded
            .token_ttl
            .min(self.shortest)
            .saturating_sub(RENEWAL_DELAY_MAX);
        let fits = |(from, until): &(Moment, Moment)| {
            *until + RENEWAL_DELAY_MAX <= begun && ended < from.saturating_add(recent)
        };
        self.used
            .get(&token)
            .is_some_and(|used| used.iter().any(fits))
    }
}

/// Returns the log entry that issued the token of a request.
pub(crate) fn token_of(shown: &RequestContext) -> Option<u64> {
    shown
        .token
        .as_deref()
        .and_then(|token| token.split_once('.')?.1.parse().ok())
}
