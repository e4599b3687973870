//! A process without usable data asks the others, until it founds a cluster or is added to one.

use parking_lot::Mutex;
use quorate_peer::join::{NewcomerReport, Report, Standing};

use super::{
    link::{Participant, Repetition, SURVEY_PAUSE},
    rules::entering::{Decision, Entry, decide},
};
use crate::waiting::Waiting;

/// For how many election timeouts the reports of all founders must stay the same. So they were all
/// empty at one moment, and members that are not listed have had time to call one of them.
const QUIET_ELECTIONS: u32 = 2;

/// A process that is not a member yet.
pub struct Newcomer {
    participant: Participant,
    id: u64,
    state: Mutex<NewcomerReport>,
}

impl Newcomer {
    /// `id` must be a new random number other than 0.
    pub fn new(participant: Participant, id: u64, has_old_data: bool) -> Self {
        let state = NewcomerReport {
            has_old_data,
            ..NewcomerReport::default()
        };
        Self {
            participant,
            id,
            state: Mutex::new(state),
        }
    }

    /// Records that a cluster which this process founds begins with a backup, and is not empty.
    pub fn record_restore(&self) {
        self.state.lock().restores = true;
    }

    /// Returns the answer to a query.
    pub fn report(&self) -> Report {
        let standing = Standing::Newcomer(NewcomerReport {
            marker: self.participant.link.marker(),
            ..self.state.lock().clone()
        });
        self.participant.report(self.id, standing)
    }

    /// Records that a member has tried to connect.
    pub fn record_call(&self) {
        self.state.lock().was_called = true;
    }

    /// Waits until this process may become a member, and reports what it waits for.
    ///
    /// Only a stop ends the wait. Other founders need the answers of this process, whenever they
    /// start.
    pub async fn enter(&self, waiting: &Waiting) -> Entry {
        let clock = &self.participant.clock;
        let quiet_time = self.participant.election_timeout * QUIET_ELECTIONS;
        let mut repetition = Repetition::default();
        let mut previous = None;
        let mut unchanged_since = clock.now();
        let mut shown = None;
        loop {
            let began = clock.now();
            let own = self.report();
            let listed = own.listed.clone();
            let survey = self.participant.survey(own, listed).await;
            let mut decision = decide(&survey);
            if decision == Decision::Enter(Entry::Found)
                && let Some(ban) = self.participant.link.founding_ban(&survey.own.listed)
            {
                decision = Decision::Wait(ban);
            }
            if previous.as_ref() != Some(&survey) {
                previous = Some(survey);
                unchanged_since = clock.now();
            }
            let (applies_to, reason) = match decision {
                Decision::Enter(Entry::Found) if began < unchanged_since + quiet_time => {
                    let reason = "all founders are empty; checking that no earlier cluster calls";
                    (None, reason.to_owned())
                }
                Decision::Enter(entry) => return entry,
                Decision::Apply { cluster_id, reason } => (Some(cluster_id), reason),
                Decision::Wait(reason) => (None, reason),
            };
            self.state.lock().applies_to = applies_to;
            if repetition.is_due(&reason, clock.now()) {
                tracing::warn!(reason, "this member is not in a cluster yet");
            }
            shown.replace(waiting.because(format!("it is not in a cluster yet: {reason}")));
            clock.sleep(SURVEY_PAUSE).await;
        }
    }
}
