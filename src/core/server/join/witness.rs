//! What a witness with `--join` does for its cluster. It never leads, so that is little.

use parking_lot::Mutex;
use quorate_peer::{
    Transport,
    join::{MemberReport, Report, Standing, Stopping},
};

use super::{
    link::{PATIENCE_ELECTIONS, Participant},
    rules::leaderless::{Diagnosis, diagnose},
    stop_delay,
};
use crate::members::current::VERDICT_ELECTIONS;

/// Answers queries for a witness, and decides when it must join again or may stop.
pub struct WitnessManager {
    participant: Participant,
    id: u64,
    describe: Box<dyn Fn() -> MemberReport + Send + Sync>,
    stopping: Mutex<Stopping>,
}

impl WitnessManager {
    /// `describe` returns what the witness `id` knows about its cluster.
    pub fn new(
        participant: Participant,
        id: u64,
        describe: impl Fn() -> MemberReport + Send + Sync + 'static,
    ) -> Self {
        Self {
            participant,
            id,
            describe: Box::new(describe),
            stopping: Mutex::default(),
        }
    }

    /// Returns the answer to a query.
    pub fn report(&self) -> Report {
        let report = MemberReport {
            stopping: *self.stopping.lock(),
            ..(self.describe)()
        };
        self.participant.report(self.id, Standing::Member(report))
    }

    /// Waits until this witness has had no leader for some time, and returns the cause.
    pub async fn next_diagnosis(&self) -> Diagnosis {
        let Participant {
            clock,
            election_timeout,
            ..
        } = &self.participant;
        let mut leaderless_elections = 0;
        loop {
            clock.sleep(*election_timeout).await;
            leaderless_elections = match (self.describe)().leader {
                0 => leaderless_elections + 1,
                _ => 0,
            };
            if leaderless_elections >= PATIENCE_ELECTIONS
                && let survey = self.participant.survey_listed(self.report()).await
                && let Some(diagnosis) = diagnose(&survey)
            {
                return diagnosis;
            }
        }
    }

    /// Waits until the other members keep their quorum without this one. The caller limits the
    /// time.
    pub async fn wait_until_dispensable(&self, transport: &dyn Transport) {
        let announce = |stopping| {
            *self.stopping.lock() = stopping;
            self.report()
        };
        let test = |query| async {
            let verdict = transport.are_current((self.describe)().leader, query);
            let limit = self.participant.election_timeout * VERDICT_ELECTIONS;
            self.participant
                .clock
                .timeout(limit, verdict)
                .await
                .ok()?
                .ok()
        };
        stop_delay::wait_until_dispensable(&self.participant, test, announce, |_| {}).await;
    }
}
