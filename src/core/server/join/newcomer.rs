//! A process without usable data asks the others, until it founds a cluster or is added to one.

use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

use parking_lot::Mutex;
use quorate_peer::join::{NewcomerReport, Query, Report, Standing};

use super::{
    link::{Participant, Repetition, SURVEY_PAUSE},
    rules::{
        entering::{Decision, Entry, decide, switched_in},
        survey::Survey,
    },
};
use crate::waiting::Waiting;

/// For how many election timeouts the reports of all founders must stay the same. So they were all
/// empty at one moment, and members that are not listed have had time to call one of them.
const QUIET_ELECTIONS: u32 = 2;
/// A leader repeats its invitation well within this time, even if other URLs are silent.
const INVITATION_LIFE: Duration = Duration::from_secs(10);

/// A process that is not a member yet.
pub struct Newcomer {
    participant: Participant,
    id: u64,
    state: Mutex<NewcomerReport>,
    /// The last report that each leader has sent, by its id, and when it arrived.
    invitations: Mutex<BTreeMap<u64, (Report, Instant)>>,
}

impl Newcomer {
    /// `id` must be a new random number other than 0.
    pub fn new(participant: Participant, id: u64, has_old_data: bool) -> Self {
        let state = NewcomerReport {
            has_old_data,
            takes_added_id: true,
            ..NewcomerReport::default()
        };
        Self {
            participant,
            id,
            state: Mutex::new(state),
            invitations: Mutex::default(),
        }
    }

    /// Records that a cluster which this process founds begins with a backup, and is not empty.
    pub fn record_restore(&self) {
        self.state.lock().restores = true;
    }

    /// Records the member id in the data directory that this process gives up.
    pub fn record_former_id(&self, id: u64) {
        self.state.lock().former_id = Some(id);
    }

    /// Answers a query, and keeps its invitation.
    pub fn answer(&self, query: &Query) -> Report {
        if let Some(invitation) = query.invitation.as_ref().filter(|it| it.to == self.id) {
            let leader = &invitation.leader;
            let received = (leader.clone(), self.participant.clock.now());
            self.invitations.lock().insert(leader.id, received);
        }
        self.report()
    }

    /// Describes this process.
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
            let mut survey = self.participant.survey(own, listed).await;
            self.add_invitations(&mut survey);
            let decision = self.with_founding_ban(decide(&survey), &survey.own.listed);
            // This is kept, because the leader removes the old member before it adds this one. After
            // a restart in between, the flags decide the role. That is an ordinary addition with
            // all its checks, and `member switch` corrects the role.
            if let Some(cluster_id) = switched_in(&survey) {
                self.state.lock().switched_in = Some(cluster_id);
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

    /// Turns a founding into a wait while it is banned. The ban also comes before the advice for a
    /// marker, because it may say where the data is.
    fn with_founding_ban(&self, decision: Decision, listed: &[String]) -> Decision {
        let link = &self.participant.link;
        match decision {
            Decision::Enter(Entry::Found) if let Some(ban) = link.founding_ban(listed) => {
                Decision::Wait(ban)
            }
            Decision::Wait(reason)
                if link.marker().is_some()
                    && let Some(ban) = link.founding_ban(listed) =>
            {
                Decision::Wait(format!("{ban}; besides, {reason}"))
            }
            other => other,
        }
    }

    /// Counts each recent invitation as the answer of its leader, unless the survey has one.
    fn add_invitations(&self, survey: &mut Survey) {
        let now = self.participant.clock.now();
        let mut invitations = self.invitations.lock();
        invitations.retain(|_, (_, received)| now < *received + INVITATION_LIFE);
        for (leader, _) in invitations.values() {
            for url in &leader.peer_urls {
                if !survey.answers.get(url).is_some_and(Result::is_ok) {
                    survey.answers.insert(url.clone(), Ok(leader.clone()));
                }
            }
        }
    }
}
