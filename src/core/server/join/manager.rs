//! What a running member with `--join` does for its cluster.
//!
//! A complete and healthy cluster sends no queries.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Instant,
};

use parking_lot::Mutex;
use quorate_peer::join::{KnownMember, MemberReport, Query, Report, Standing, Stopping};
use quorate_proto::is_standby;
use quorate_raft::LogStore;
use quorate_security::audit;
use quorate_state::membership::{Member, MemberChange, Operation};

use super::{
    link::{PATIENCE_ELECTIONS, Participant, Repetition, SURVEY_PAUSE},
    rules::{
        leaderless::{Diagnosis, diagnose},
        leading::{Change, Leader},
        rivals::{Rival, find_rival, followed_leaders},
        survey::{Survey, overlap},
    },
    stop_delay,
};
use crate::{
    handle::ServerHandle,
    members::{
        changes::{ChangeError, change_members, check_remaining_voters, promote_member_here},
        current::ask_leader,
    },
    waiting::Waiting,
};

/// Newcomers that the leader considers in one round. Further ones are ignored, and ask again.
const APPLICANTS_MAX: usize = 16;
/// Callers from other clusters that are called back in one round. Further ones call again.
const STRANGERS_MAX: usize = 16;

/// Why a member must stop serving.
pub enum Displacement {
    /// The cluster at these URLs has precedence.
    ByRival(Vec<String>),
    /// Its data is from before the present leader was added, and it has continued without that one.
    OldCopy,
}

/// Manages the membership on one member.
pub struct Manager {
    participant: Participant,
    server: ServerHandle,
    log: Arc<dyn LogStore>,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    has_caught_up: bool,
    stopping: Stopping,
    /// The URLs of the newcomers that want to be added.
    applicants: BTreeSet<String>,
    /// Why newcomers were not added in the last round, by their ids.
    obstacles: BTreeMap<u64, String>,
    /// Since when members have been silent in each survey of this leader.
    silent_since: BTreeMap<u64, Instant>,
    /// Since when this member has had no leader.
    leaderless_since: Option<Instant>,
    /// Whether this member has been allowed to serve clients.
    is_established: bool,
    /// The URLs of callers that are members, but not of this cluster as this member knows it.
    strangers: BTreeSet<String>,
    has_searched_for_rivals: bool,
    /// The result of the last search.
    rival: Option<Rival>,
}

impl Manager {
    pub fn new(participant: Participant, server: ServerHandle, log: Arc<dyn LogStore>) -> Self {
        Self {
            participant,
            server,
            log,
            state: Mutex::default(),
        }
    }

    /// Answers a query, and notes a caller that wants to be added or is in another cluster.
    pub fn answer(&self, query: &Query) -> Report {
        if self.server.is_leader() {
            let applicants = &mut self.state.lock().applicants;
            if applicants.len() < APPLICANTS_MAX {
                applicants.extend(query.applicant_url.clone());
            }
        }
        let report = self.report_for(query.from);
        if let Some((cluster_id, url)) = &query.member
            && !report.has_member(*cluster_id, query.from)
        {
            let strangers = &mut self.state.lock().strangers;
            if strangers.len() < STRANGERS_MAX {
                strangers.insert(url.clone());
            }
        }
        report
    }

    /// Waits until this member, which has caught up, may serve clients.
    ///
    /// It must vote or be a standby. A cluster that has never served must have all listed members.
    /// Otherwise its first writes would be on the founder's disk alone. And no other cluster behind
    /// its list may have precedence.
    pub async fn wait_until_established(&self, waiting: &Waiting) {
        self.state.lock().has_caught_up = true;
        let mut repetition = Repetition::default();
        let caught_up_at = self.server.clock.now();
        while let Some(reason) = self.reason_not_to_serve(caught_up_at) {
            if repetition.is_due(&reason, self.server.clock.now()) {
                tracing::info!(reason, "this member does not serve clients yet");
            }
            let _reason = waiting.because(reason);
            self.server.clock.sleep(SURVEY_PAUSE / 5).await;
        }
        self.state.lock().is_established = true;
    }

    /// Makes the next search ask these URLs, which this member's own list may not name.
    pub fn suspect_rivals_at(&self, urls: Vec<String>) {
        self.state.lock().strangers.extend(urls);
    }

    /// Searches for other clusters behind the list, and logs them. Returns when this member serves
    /// clients but must give way, or when its data is an old copy.
    pub async fn wait_until_displaced(&self) -> Displacement {
        let mut repetition = Repetition::default();
        loop {
            let earlier = self.state.lock().rival.clone();
            let survey = self.search_for_strangers(earlier.as_ref()).await;
            if self.is_old_copy(survey.as_ref()).await {
                return Displacement::OldCopy;
            }
            let rival = survey.and_then(|survey| find_rival(&survey, earlier));
            let stronger = rival.clone().filter(|it| it.precedence.is_some());
            if let Some(text) = rival.as_ref().map(explain_rival)
                && repetition.is_due(&text, self.server.clock.now())
            {
                tracing::error!("{text}");
            }
            let is_established = {
                let mut state = self.state.lock();
                state.has_searched_for_rivals = true;
                state.rival = rival;
                state.is_established
            };
            // Without a leader it is not ready anyway, and may be about to join the other cluster.
            if let Some(stronger) = stronger
                && is_established
                && self.leader() != 0
            {
                return Displacement::ByRival(stronger.urls);
            }
            self.pause().await;
        }
    }

    /// Pauses, and then does one round of work: the leader takes the next step, and a member that
    /// has long been without a leader returns the cause.
    pub async fn next_round(&self) -> Option<Diagnosis> {
        let clock = &self.server.clock;
        self.pause().await;
        if self.server.is_leader() && self.has_work() {
            self.lead().await;
        } else {
            let mut state = self.state.lock();
            state.silent_since.clear();
            state.obstacles.clear();
        }

        if self.leader() != 0 {
            self.state.lock().leaderless_since = None;
            return None;
        }
        let since = *self
            .state
            .lock()
            .leaderless_since
            .get_or_insert(clock.now());
        if !self.is_long_ago(since) {
            return None;
        }
        let own = self.report_for(self.server.identity.member_id);
        diagnose(&self.participant.survey_with_lookups(own).await)
    }

    /// Waits until the other members keep their quorum without this one. The caller limits the
    /// time.
    pub async fn wait_until_dispensable(&self) {
        let announce = |stopping| {
            self.state.lock().stopping = stopping;
            self.report_for(self.server.identity.member_id)
        };
        // The leader needs the newest list, which a stopping pod no longer gets.
        let hand_over = |staying| {
            if self.server.is_leader() {
                self.server.node.transfer_leader(staying);
            }
        };
        let test = |query| ask_leader(&self.server, query);
        stop_delay::wait_until_dispensable(&self.participant, test, announce, hand_over).await;
    }

    /// Waits for up to [`SURVEY_PAUSE`]. All periodic work of the member then shares its wakeups.
    async fn pause(&self) {
        self.server.clock.sleep_to_multiple(SURVEY_PAUSE).await;
    }

    /// Asks only the URLs at which another cluster can be: those without a link, and callers.
    /// Returns a whole survey if there is one, or was one `earlier`.
    async fn search_for_strangers(&self, earlier: Option<&Rival>) -> Option<Survey> {
        let own = self.report_for(self.server.identity.member_id);
        let members = self.server.members();
        let is_linked = |url: &String| {
            let mut at_url = members.iter().filter(|it| it.peer_urls.contains(url));
            at_url.any(|member| self.server.is_connected_to(member.id))
        };
        let mut urls = own.listed.clone();
        urls.retain(|url| !is_linked(url) && !own.peer_urls.contains(url));
        urls.extend(std::mem::take(&mut self.state.lock().strangers));

        if let Some(rival) = earlier {
            urls.extend(rival.urls.iter().cloned());
        } else if !self.participant.finds_stranger(&own, &urls).await {
            return None;
        }
        urls.extend(own.listed);
        Some(self.survey(urls).await)
    }

    /// Whether this member runs on an old copy of its data, which has become a separate cluster.
    ///
    /// Every leader was added by a committed entry. So after a linearizable read, this member must
    /// know its own leader and the [leaders of its peers](followed_leaders).
    async fn is_old_copy(&self, survey: Option<&Survey>) -> bool {
        let mut leaders = survey.map_or_default(followed_leaders);
        leaders.extend(Some(self.server.node.status().leader).filter(|id| *id != 0));
        let lacks_one = || {
            let members = self.server.state.members.read();
            let is_known = |id| members.iter().any(|it| it.id == id) || members.is_removed(id);
            !leaders.iter().copied().all(is_known)
        };
        lacks_one() && self.server.linearizable().await.is_ok() && lacks_one()
    }

    fn reason_not_to_serve(&self, caught_up_at: Instant) -> Option<String> {
        {
            let state = self.state.lock();
            if state
                .rival
                .as_ref()
                .is_some_and(|it| it.precedence.is_some())
            {
                return Some("another cluster is behind its list".into());
            }
            // The members of another cluster get this time to give way.
            let waits_until = caught_up_at + self.participant.election_timeout;
            let may_have_rival = state.rival.is_some() || !state.has_searched_for_rivals;
            if may_have_rival && self.server.clock.now() < waits_until {
                return Some("it checks that no other cluster serves behind its list".into());
            }
        }
        if self.server.is_learner() && !is_standby(self.server.identity.member_id) {
            return Some("it waits for its promotion".into());
        }
        let listed = self.participant.link.listed().len();
        let members = self.server.state.members.read();
        let standbys = members.iter().filter(|it| is_standby(it.id)).count();
        let listed = listed.saturating_sub(standbys);
        let voters = members.voters().count();
        let is_incomplete = members.origin().is_none() && voters < listed;
        is_incomplete.then(|| {
            format!(
                "the new cluster has {voters} of {listed} voters; start the others with empty \
                 data directories, or take them off the list"
            )
        })
    }

    fn has_work(&self) -> bool {
        let listed = self.participant.link.listed();
        let needs_step = |member: &Member| {
            let is_listed = overlap(&member.peer_urls, &listed);
            let awaits_promotion = member.is_learner && !is_standby(member.id);
            awaits_promotion || (self.participant.is_list_complete && !is_listed)
        };
        self.server.members().iter().any(needs_step) || !self.state.lock().applicants.is_empty()
    }

    /// Makes at most one change. The next one needs a new survey.
    async fn lead(&self) {
        let applicants = std::mem::take(&mut self.state.lock().applicants);
        let survey = self.survey(applicants.into_iter().collect()).await;
        let down = self.update_silent(&survey);
        let leader = Leader::new(&survey, &down);
        let (changes, mut obstacles) = leader.next_changes(self.participant.is_list_complete);
        for change in changes {
            match self.execute(&change).await {
                Ok(()) => {
                    tracing::info!(%change, "changed the membership");
                    break;
                }
                Err(ChangeError::Unavailable(error)) => {
                    tracing::warn!(%change, %error, "a change of the membership has no result");
                    break;
                }
                Err(error) => {
                    tracing::debug!(%change, %error, "a change of the membership was refused");
                    if let Change::Add(member) = change {
                        obstacles.insert(member.id, error.to_string());
                    }
                }
            }
        }
        let mut state = self.state.lock();
        state.obstacles = obstacles;
        let remaining = survey.applicants().map(|(url, _)| url.clone());
        let free = APPLICANTS_MAX - state.applicants.len();
        state.applicants.extend(remaining.take(free));
    }

    /// The survey replaces the check of connections that requests of clients get.
    async fn execute(&self, change: &Change) -> Result<(), ChangeError> {
        let with_id = |id| Member {
            id,
            ..Member::default()
        };
        let (operation, member) = match *change {
            Change::Add(ref member) => (Operation::Add, member.clone()),
            Change::Remove(id) => (Operation::Remove, with_id(id)),
            Change::Promote(id) => (Operation::Promote, with_id(id)),
        };
        let audited = audit::Change::of_members(operation, &member);
        if operation == Operation::Remove {
            check_remaining_voters(&self.server, member.id).await?;
        }
        if operation == Operation::Promote {
            promote_member_here(&self.server, member.id).await?;
        } else {
            change_members(&self.server, MemberChange::new(operation, member)).await?;
        }
        self.server.audit_own_change(audited).await;
        Ok(())
    }

    /// Records which members are silent, and returns those that count as down.
    fn update_silent(&self, survey: &Survey) -> BTreeSet<u64> {
        let now = self.server.clock.now();
        let mut state = self.state.lock();
        let since = |id| (id, state.silent_since.get(&id).copied().unwrap_or(now));
        let ids = survey.cluster().members.iter().map(|member| member.id);
        state.silent_since = ids.filter(|id| !survey.is_alive(*id)).map(since).collect();
        let silent = state.silent_since.iter();
        let down = silent.filter(|(_, since)| self.is_long_ago(**since));
        down.map(|(id, _)| *id).collect()
    }

    fn is_long_ago(&self, since: Instant) -> bool {
        self.server.clock.now() >= since + self.participant.election_timeout * PATIENCE_ELECTIONS
    }

    async fn survey(&self, urls: Vec<String>) -> Survey {
        let own = self.report_for(self.server.identity.member_id);
        self.participant.survey(own, urls).await
    }

    /// Returns the leader, or 0 without a link to it. A learner never forgets a lost leader.
    fn leader(&self) -> u64 {
        let leader = self.server.node.status().leader;
        if self.server.is_connected_to(leader) {
            leader
        } else {
            0
        }
    }

    fn report_for(&self, caller: u64) -> Report {
        let server = &self.server;
        let status = server.node.status();
        let membership = server.state.members.read().clone();
        let known = |member: &Member| KnownMember {
            id: member.id,
            name: member.name.clone(),
            peer_urls: member.peer_urls.clone(),
            is_learner: member.is_learner,
            is_connected: self.server.is_connected_to(member.id),
        };
        // A member whose log has failed is about to stop. It must not rank as a survivor.
        let last = self.log.state().map_or_default(|log| log.last);
        let state = self.state.lock();
        let report = MemberReport {
            cluster_id: server.identity.cluster_id,
            origin: membership.origin(),
            revision: server.state.store.current_revision(),
            leader: self.leader(),
            term: status.term,
            committed: status.committed,
            applied: server.progress.index(),
            log_end: (last.term, last.index),
            members: membership.iter().map(known).collect(),
            has_caught_up: state.has_caught_up,
            has_single_copy: status.has_single_copy,
            stopping: state.stopping,
            is_caller_removed: membership.is_removed(caller),
            obstacle: state.obstacles.get(&caller).cloned(),
        };
        let standing = Standing::Member(report);
        self.participant.report(server.identity.member_id, standing)
    }
}

fn explain_rival(rival: &Rival) -> String {
    let found = format!(
        "two clusters are behind one list: {} belongs to cluster {:x}",
        rival.urls.join(","),
        rival.cluster_id
    );
    let effect = match rival.precedence {
        Some(reason) => format!(
            "This member serves no clients, because {reason}. If that cluster is gone for good, \
             restart this member"
        ),
        None => "This cluster has precedence, and the other one has to give way".to_owned(),
    };
    format!(
        "{found}. {effect}. Both keep their data, and each may have writes that the other lacks. \
         Correct the list; or choose the cluster to give up, stop its members, move their data \
         directories away, and start them again"
    )
}
