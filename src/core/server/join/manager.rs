//! What a running member with `--join` does for its cluster.
//!
//! A complete and healthy cluster sends no queries.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Instant,
};

use futures_util::{
    FutureExt,
    future::{join, join_all},
};
use parking_lot::Mutex;
use quorate_peer::join::{KnownMember, MemberReport, Query, Report, Standing, Stopping};
use quorate_proto::storage::{JoinList, JoinStatus, WaitingProcess};
use quorate_raft::LogStore;
use quorate_state::membership::{Feature, Member, MemberChange, Operation};

use super::{
    callers::Callers,
    link::{PATIENCE_ELECTIONS, Participant, Repetition, SURVEY_PAUSE},
    rules::{
        leaderless::{Diagnosis, diagnose},
        leading::{Change, Leader},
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
    proposals::Initiator,
    waiting::Waiting,
};

/// Newcomers that the leader considers in one round. Further ones are ignored, and ask again.
const APPLICANTS_MAX: usize = 16;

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
    /// The same for `status`, also on a member that does not lead.
    callers: Callers,
    /// Why newcomers were not added in the last round, by their ids.
    obstacles: BTreeMap<u64, String>,
    /// Since when members have been silent in each survey of this leader.
    silent_since: BTreeMap<u64, Instant>,
    /// Since when this member has had no leader.
    leaderless_since: Option<Instant>,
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

    /// Answers a query, and notes a caller that wants to be added.
    pub fn answer(&self, query: &Query) -> Report {
        if let Some(url) = &query.applicant_url {
            self.note_applicant(url.clone());
        }
        self.report_for(query.from)
    }

    /// Lets the member answer `DescribeJoin`, for as long as this manager exists.
    pub fn serve_descriptions(self: &Arc<Self>) {
        let manager = Arc::downgrade(self);
        let describe = move |with_lists| {
            let manager = manager.upgrade()?;
            Some(async move { manager.describe(with_lists).await }.boxed())
        };
        let slot = &self.server.quorum.describe_join;
        slot.get_or_init(|| Box::new(describe));
    }

    /// Asks the recent callers whether they still wait, and on request the members for their lists.
    async fn describe(&self, with_lists: bool) -> JoinStatus {
        let own = self.report_for(self.server.identity.member_id);
        let callers = self.state.lock().callers.recent(self.server.clock.now());
        let members = self.server.members().into_iter().filter(|_| with_lists);
        let member_urls: Vec<_> = members.flat_map(|member| member.peer_urls).collect();
        let ask = |urls| self.participant.ask_each(&own, urls);
        let (of_callers, of_members) = join(ask(&callers), ask(&member_urls)).await;

        let answers = callers.into_iter().zip(of_callers);
        let waiting = answers.filter_map(|(url, answer)| self.waiting_process(url, answer));
        let reports = of_members.into_iter().flatten();
        let lists: BTreeMap<_, _> = reports.map(|it| (it.id, it.listed)).collect();
        let keeps_removed_out = self.server.state.members.read().has(Feature::Retirement);
        JoinStatus {
            has_join: true,
            keeps_removed_out,
            waiting: waiting.collect(),
            lists: lists
                .into_iter()
                .map(|(member, urls)| JoinList { member, urls })
                .collect(),
        }
    }

    /// Describes a recent caller, unless it has become a member.
    fn waiting_process(
        &self,
        peer_url: String,
        answer: Result<Report, String>,
    ) -> Option<WaitingProcess> {
        let (name, reason) = match answer {
            Ok(report) => {
                report.newcomer()?;
                let obstacle = self.state.lock().obstacles.get(&report.id).cloned();
                let reason = match obstacle {
                    Some(obstacle) => obstacle,
                    None if self.leader() == 0 => "the cluster has no leader".to_owned(),
                    None => "the leader is about to add it".to_owned(),
                };
                (report.name, reason)
            }
            Err(error) => {
                let has_joined =
                    |it: &Member| !it.name.is_empty() && it.peer_urls.contains(&peer_url);
                if self.server.members().iter().any(has_joined) {
                    return None;
                }
                let name = &self.participant.name;
                (
                    String::new(),
                    format!("{name} cannot reach it there: {error}"),
                )
            }
        };
        Some(WaitingProcess {
            name,
            peer_url,
            reason,
        })
    }

    /// Waits until this member, which has caught up, may serve clients.
    ///
    /// It must vote or be a standby. A cluster that has never served must have all listed members.
    /// Otherwise its first writes would be on the founder's disk alone.
    pub async fn wait_until_established(&self, waiting: &Waiting) {
        self.state.lock().has_caught_up = true;
        let mut repetition = Repetition::default();
        while let Some(reason) = self.reason_not_to_serve() {
            if repetition.is_due(&reason, self.server.clock.now()) {
                tracing::info!(reason, "this member does not serve clients yet");
            }
            let _reason = waiting.because(reason);
            self.server.clock.sleep(SURVEY_PAUSE / 5).await;
        }
    }

    /// While this member leads, it calls the URLs to which it has no link. A new witness or standby
    /// there may be unable to connect to the cluster. Never returns.
    pub async fn invite_newcomers(&self) -> ! {
        loop {
            self.pause().await;
            if !self.server.is_leader() {
                continue;
            }
            let mut urls = BTreeSet::from_iter(self.participant.link.listed());
            let members = self.server.members();
            let (linked, unlinked): (Vec<_>, Vec<_>) = members
                .into_iter()
                .partition(|member| self.server.is_connected_to(member.id));
            urls.extend(unlinked.into_iter().flat_map(|member| member.peer_urls));
            urls.retain(|url| !linked.iter().any(|member| member.peer_urls.contains(url)));
            join_all(urls.into_iter().map(|url| self.invite(url))).await;
        }
    }

    async fn invite(&self, url: String) {
        if self
            .participant
            .invite(&url, |id| self.report_for(id))
            .await
        {
            self.note_applicant(url);
        }
    }

    fn note_applicant(&self, url: String) {
        let is_leader = self.server.is_leader();
        let mut state = self.state.lock();
        state.callers.record(url.clone(), self.server.clock.now());
        if is_leader && state.applicants.len() < APPLICANTS_MAX {
            state.applicants.insert(url);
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
        diagnose(&self.participant.survey_listed(own).await)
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

    fn reason_not_to_serve(&self) -> Option<String> {
        if self.server.is_learner() && !self.server.is_standby() {
            return Some("it waits for its promotion".into());
        }
        let listed = self.participant.link.listed().len();
        let members = self.server.state.members.read();
        let standbys = members.iter().filter(|it| it.is_standby()).count();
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
            let awaits_promotion = member.is_learner && !member.is_standby();
            awaits_promotion || (self.participant.is_list_complete && !is_listed)
        };
        self.server.members().iter().any(needs_step) || !self.state.lock().applicants.is_empty()
    }

    /// Makes at most one change. The next one needs a new survey.
    async fn lead(&self) {
        let applicants = std::mem::take(&mut self.state.lock().applicants);
        let survey = self.survey(applicants.into_iter().collect()).await;
        let down = self.update_silent(&survey);
        let membership = self.server.state.members.read().clone();
        let leader = Leader::new(&survey, &down, &membership);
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
        if operation == Operation::Remove {
            check_remaining_voters(&self.server, member.id).await?;
        }
        if operation == Operation::Promote {
            promote_member_here(&self.server, member.id, Initiator::Own).await
        } else {
            let change = MemberChange::new(operation, member);
            change_members(&self.server, change, Initiator::Own).await
        }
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
            is_switched: member.is_switched,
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
