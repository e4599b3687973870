//! Users in a run: gives clients identities, adds administrators, and records what the checkers
//! need.

use std::{cell::RefCell, collections::VecDeque, rc::Rc};

use quorate_verify::{
    history::{Answer, Call, Moment, Outcome},
    model::users::refusal,
    users::{AuthAnswer, AuthCall, AuthResult, RequestContext, TokenClock},
};

use super::{
    super::{
        administrator::Administrator,
        plan::{Plan, SECONDS},
        random::Random,
        session::{KnownCredentials, Session},
        workload::Client,
    },
    Cluster,
};

/// What the current process of a member has applied, and by when it must have noticed token
/// renewals.
#[derive(Default)]
pub(super) struct TokenTracking {
    /// Incarnation of the process, and its index in `UsersHistory::token_clocks`.
    incarnation: u64,
    place: usize,
    /// Applied indexes that the member need not have checked yet, with the local time at which they
    /// were applied.
    unseen: VecDeque<(u64, Moment)>,
    applied: u64,
}

/// Gives each client a user session, and adds administrators.
pub(super) fn admit_users(clients: &mut Vec<Client>, plan: &Plan, random: &mut Random) {
    let credentials = Rc::<RefCell<KnownCredentials>>::default();
    for client in &mut *clients {
        client.session = Some(Session::changing_user(
            random.fork(),
            Rc::clone(&credentials),
            plan.users,
        ));
    }
    for number in 0..plan.administrators {
        let mut client = Client::new(clients.len() as u32, plan, random);
        client.session = Some(Session::root_user(
            random.fork(),
            Rc::clone(&credentials),
            plan.users,
        ));
        let administrator = Administrator::new(
            random.fork(),
            Rc::clone(&credentials),
            plan.users,
            plan.keys,
            number,
        );
        client.administrator = Some(administrator);
        clients.push(client);
    }
}

impl Cluster {
    /// Records the token of a request that has reached a running member.
    pub(super) fn record_token_use(&mut self, number: usize, member: usize) {
        let Some(process) = &self.members[member].process else {
            return;
        };
        let Some(users) = &mut self.history.users else {
            return;
        };
        let applied = process.assembly.server.progress.index();
        let token = self.calls.token(number);
        let elsewhere = token
            .as_deref()
            .and_then(|token| self.token_issuers.get(token))
            .is_some_and(|issuer| *issuer != member);
        let local = self.members[member].local(self.now);
        let life = self.token_tracking[member].place;
        users.contexts.insert(
            number,
            RequestContext {
                token,
                applied,
                local,
                life,
            },
        );
        if elsewhere {
            self.trace
                .record(self.now, "token of another member", &[number as u64]);
        }
    }

    /// Records what a member has applied. After its tasks have run, also records what it must have
    /// checked.
    pub(super) fn track_tokens(&mut self, at: usize, tasks_ran: bool) {
        let token_ttl = self.token_ttl();
        let member = &self.members[at];
        let Some(process) = &member.process else {
            return;
        };
        let Some(users) = &mut self.history.users else {
            return;
        };
        let tracking = &mut self.token_tracking[at];
        if tracking.incarnation != member.incarnation {
            *tracking = TokenTracking {
                incarnation: member.incarnation,
                place: users.token_clocks.len(),
                ..TokenTracking::default()
            };
            users.token_clocks.push(TokenClock::default());
        }
        let local = member.local(self.now);
        let applied = process.assembly.server.progress.index();
        if applied > tracking.applied {
            tracking.applied = applied;
            tracking.unseen.push_back((applied, local));
        }
        // A running member notes what it has applied four times per lifetime of a token.
        let interval = token_ttl / 4;
        while tasks_ran
            && let Some((index, _)) = tracking
                .unseen
                .pop_front_if(|(_, since)| *since + interval <= local)
        {
            users.token_clocks[tracking.place].0.push((index, local));
        }
    }

    /// Records outcomes that concern users.
    pub(super) fn note_users(&mut self, number: usize, outcome: &Outcome) {
        if self.history.users.is_none() {
            return;
        }
        match outcome {
            Outcome::Refused(text) if text == refusal::PERMISSION_DENIED => {
                self.trace.record(self.now, "denied", &[number as u64]);
            }
            Outcome::Refused(text) if text == refusal::OLD_REVISION => {
                self.trace
                    .record(self.now, "users changed", &[number as u64]);
            }
            Outcome::Answered(Answer::Auth(AuthAnswer {
                result: AuthResult::Token(token),
                ..
            })) => {
                self.token_issuers
                    .insert(token.clone(), self.calls.member(number));
            }
            _ => {}
        }
    }

    /// Copies the recorded data about users into the history.
    pub(super) fn export_user_history(&mut self) {
        let fault_free_since = self.healed_since();
        let token_ttl = self.token_ttl();
        let Some(applied_log) = self.recorder.applied_log.take() else {
            return;
        };
        let Some(users) = &mut self.history.users else {
            return;
        };
        users.log = applied_log.entries;
        users.log_incomplete_since = applied_log.ended;
        users.token_ttl = token_ttl;
        users.fault_free_since = Some(fault_free_since);
    }

    fn token_ttl(&self) -> Moment {
        self.plan.token_ttl_secs.unwrap_or(super::TOKEN_TTL_SECS) * SECONDS
    }
}

/// Returns whether a login was refused by the rate limit for its user name. That is not a fault of
/// the cluster.
pub(super) fn is_rate_limited(call: &Call, outcome: &Outcome) -> bool {
    let busy = matches!(outcome, Outcome::Failed(text) if text == "etcdserver: too many requests");
    busy && matches!(call, Call::Auth(AuthCall::Authenticate(_)))
}
