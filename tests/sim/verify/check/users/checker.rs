//! Checks each operation against the permissions at the time when it was executed.

use std::collections::BTreeSet;

use super::{
    super::{
        super::{
            history::{Answer, Call, History, Moment, Operation, Outcome},
            model::{
                refusal::{
                    COMPACTED, FUTURE_REVISION, KEY_NOT_FOUND, LEASE_EXISTS, LEASE_NOT_FOUND,
                },
                users::{Users, refusal},
            },
            users::{
                AuthAnswer, AuthCall, AuthResult, LoggedCommand, ObservedUsers, RequestContext,
                UsersHistory,
            },
        },
        Options,
        content::{Role, is_linearizable, role},
        finding::{self, Finding, Findings},
    },
    CHANGED, DENIED, LOGIN, RENEWED, SAME, SERVED, TOKEN,
    age::{TokenAge, token_of},
    timeline::{ExpiredToken, StateAfter, Timeline},
};

/// How long a member waits for the log entry that issued an unknown token, by its own clock.
const TOKEN_WAIT: Moment = 990_000_000;
/// Refusals that reveal the state of the store. Clients without permission must not receive them.
const STORE_REFUSALS: [&str; 5] = [
    COMPACTED,
    FUTURE_REVISION,
    KEY_NOT_FOUND,
    LEASE_NOT_FOUND,
    LEASE_EXISTS,
];

/// Checks the operations of a history. See the module.
pub(crate) struct Checker<'a> {
    history: &'a History,
    recorded: &'a UsersHistory,
    timeline: &'a Timeline<'a>,
    age: TokenAge<'a>,
    findings: Findings,
    judged: usize,
}

/// An operation, and the part of the log in which it was executed.
struct LocatedOperation<'a> {
    index: usize,
    operation: &'a Operation,
    shown: &'a RequestContext,
    /// The log entry that issued its token.
    token: Option<u64>,
    /// `low`: the last entry that its member had applied when the request arrived. `high`: the last
    /// entry that any member had applied when the response arrived.
    low: u64,
    high: u64,
    /// The last entry that any member had applied when the operation began. Linearizable operations
    /// are executed after it.
    floor: u64,
    /// The users that the member may have identified. `None` stands for a request without a user.
    identities: BTreeSet<Option<&'a str>>,
}

impl<'a> Checker<'a> {
    pub(crate) fn new(
        history: &'a History,
        recorded: &'a UsersHistory,
        timeline: &'a Timeline<'a>,
        options: &Options,
    ) -> Self {
        let age = TokenAge::new(history, recorded, timeline, options.clock_error_permille);
        Self {
            history,
            recorded,
            timeline,
            age,
            findings: Findings::default(),
            judged: 0,
        }
    }

    pub(crate) fn finish(self) -> (Vec<Finding>, usize) {
        (self.findings.into_vec(), self.judged)
    }

    /// Checks that tokens removed as expired were old enough.
    pub(crate) fn check_expired_tokens(&mut self) {
        for ExpiredToken {
            token,
            renewed,
            removed,
        } in &self.timeline.expired_tokens
        {
            let at = self
                .timeline
                .entry(*removed)
                .map_or(0, |(entry, _)| entry.applied);
            if !self.age.may_be_expired(*renewed, at) {
                self.findings.add(TOKEN, || {
                    format!("{token}, renewed by {renewed}, was removed by {removed}")
                });
            }
        }
    }

    /// Checks that every recorded member has the users that follow from the log.
    pub(crate) fn check_members(&mut self) {
        for seen in &self.recorded.seen {
            let expected = self.expected_users(seen.member, seen.applied);
            if *seen != expected {
                self.findings
                    .add(SAME, || format!("{seen:?}; expected: {expected:?}"));
            }
        }
    }

    pub(crate) fn expected_users(&self, member: u64, applied: u64) -> ObservedUsers {
        let Users {
            enabled,
            revision,
            users,
            roles,
            tokens,
        } = self.timeline.state_after(applied).users.clone();
        let users = users
            .into_iter()
            .map(|(name, user)| (name, (user.password, user.roles)))
            .collect();
        let roles = roles
            .into_iter()
            .map(|(name, role)| {
                let granted = role
                    .into_iter()
                    .map(|((key, end), kind)| (key.to_vec(), end.to_vec(), kind));
                (name, granted.collect())
            })
            .collect();
        ObservedUsers {
            member,
            applied,
            enabled,
            revision,
            users,
            roles,
            tokens,
        }
    }

    pub(crate) fn check_operations(&mut self) {
        for (index, shown) in &self.recorded.contexts {
            let operation = &self.history.operations[*index];
            let is_known = !matches!(operation.outcome, Outcome::Unknown(_) | Outcome::Failed(_));
            if !is_known
                || self
                    .recorded
                    .log_incomplete_since
                    .is_some_and(|from| operation.ended >= from)
            {
                continue;
            }
            let located = self.locate(*index, operation, shown);
            self.judged += 1;
            match (&operation.call, &operation.outcome) {
                (Call::Auth(call), Outcome::Answered(Answer::Auth(answer))) => {
                    self.check_auth_answer(&located, call, answer);
                }
                (Call::Auth(call), Outcome::Refused(text)) => {
                    self.check_auth_refusal(&located, call, text);
                }
                (_, Outcome::Answered(answer)) => self.check_answer(&located, answer),
                (_, Outcome::Refused(text)) => self.check_refusal(&located, text),
                (_, Outcome::Unknown(_) | Outcome::Failed(_)) => {}
            }
        }
    }

    fn locate(
        &self,
        index: usize,
        operation: &'a Operation,
        shown: &'a RequestContext,
    ) -> LocatedOperation<'a> {
        let token = token_of(shown);
        let low = shown.applied;
        let high = self.timeline.applied_until(operation.ended);
        let floor = self.timeline.applied_before(operation.begun);
        let mut located = LocatedOperation {
            index,
            operation,
            shown,
            token,
            low,
            high,
            floor,
            identities: BTreeSet::new(),
        };
        located.identities = self
            .states(low, high)
            .filter_map(|state| located.identity(state.users, &self.age).ok())
            .collect();
        located
    }

    fn show(&self, located: &LocatedOperation<'_>) -> String {
        let LocatedOperation {
            shown,
            low,
            high,
            floor,
            ..
        } = located;
        let token = shown.token.as_deref().unwrap_or("no token");
        format!(
            "{}, with {token}, within {low}..={high} of the log, {floor} at its beginning",
            finding::operation(self.history, located.index)
        )
    }

    /// Returns the states after the entries `low` to `high`. Equal states are returned once.
    fn states(&self, low: u64, high: u64) -> impl Iterator<Item = StateAfter<'a>> + use<'a> {
        let timeline = self.timeline;
        let mut last = None;
        (low..=high)
            .map(move |index| timeline.state_after(index))
            .filter(move |state| {
                let this = (std::ptr::from_ref(state.users), state.revision);
                last.replace(this) != Some(this)
            })
    }

    /// Returns the verdict of the model if this user sends the request in this state.
    fn may(
        &self,
        located: &LocatedOperation<'_>,
        user: Option<&str>,
        state: StateAfter<'_>,
    ) -> Result<(), &'static str> {
        let attached = |lease| self.timeline.attached(state.revision, lease);
        state
            .users
            .may(&state.users.by(user), &located.operation.call, &attached)
    }

    /// Whether the sender of the request has permission in this state.
    fn is_allowed(&self, located: &LocatedOperation<'_>, state: StateAfter<'_>) -> bool {
        if matches!(located.operation.call, Call::LeaseRevoke(_)) {
            // For a lease without keys it is enough that the request has a user. That user may have
            // been deleted since.
            return located
                .identities
                .iter()
                .any(|user| self.may(located, *user, state).is_ok());
        }
        located
            .identity(state.users, &self.age)
            .is_ok_and(|user| self.may(located, user, state).is_ok())
    }

    /// Returns the first entry after which permissions may have been checked. It depends on whether
    /// the operation waits for earlier entries.
    fn checked_from(located: &LocatedOperation<'_>) -> u64 {
        let waits = match &located.operation.call {
            // These are proposed as new log entries, or wait for a linearizable read.
            Call::Range(_) | Call::Put(_) | Call::DeleteRange(_) | Call::Txn(_) => {
                is_linearizable(&located.operation.call)
            }
            Call::LeaseRevoke(_) => true,
            Call::Compact(_)
            | Call::LeaseGrant(_)
            | Call::LeaseKeepAlive(_)
            | Call::LeaseTimeToLive(_) => false,
            // These change users, or read them linearizably.
            Call::Auth(_) => true,
        };
        if waits {
            located.low.max(located.floor)
        } else {
            located.low
        }
    }

    /// Checks that an answered request had permission in one of the possible states.
    fn check_answer(&mut self, located: &LocatedOperation<'_>, answer: &Answer) {
        let revision = answer.header().map_or(0, |header| header.revision);
        let place = match role(located.operation) {
            // The state just before the revision that it created.
            Role::Made(revision) => self
                .timeline
                .window(revision)
                .map(|(first, _)| (first - 1, first - 1)),
            Role::Read(_) => self.timeline.window(revision),
            Role::Other => Some((0, u64::MAX)),
            Role::WrongKind => return,
        };
        let Some((first, last)) = place else { return };
        let low = Self::checked_from(located).max(first);
        let high = located.high.min(last);
        let served = if let (Call::LeaseTimeToLive(request), Answer::LeaseTimeToLive(answer)) =
            (&located.operation.call, answer)
            && request.keys
        {
            // The leader may know more keys than this member. The keys in the response count.
            self.states(low, high).any(|state| {
                let attached = |_| answer.keys.clone();
                let may = |user| {
                    state
                        .users
                        .may(&state.users.by(user), &located.operation.call, &attached)
                        .is_ok()
                };
                located.identity(state.users, &self.age).is_ok_and(may)
            })
        } else {
            self.states(low, high)
                .any(|state| self.is_allowed(located, state))
        };
        if !served {
            let shown = self.show(located);
            self.findings.add(SERVED, || shown);
        }
    }

    fn check_refusal(&mut self, located: &LocatedOperation<'_>, text: &str) {
        let low = Self::checked_from(located);
        let fits = if STORE_REFUSALS.contains(&text) {
            // Permissions are checked before the state of the store.
            self.states(low, located.high)
                .any(|state| self.is_allowed(located, state))
        } else {
            match text {
                refusal::INVALID_TOKEN => return self.check_token_refusal(located),
                refusal::OLD_REVISION => self.users_changed(located),
                refusal::PERMISSION_DENIED | refusal::USER_EMPTY | refusal::USER_NOT_FOUND => {
                    self.may_be_denied(located, low, text)
                }
                _ => true,
            }
        };
        if !fits {
            let shown = self.show(located);
            self.findings.add(DENIED, || shown);
        }
    }

    fn may_be_denied(&self, located: &LocatedOperation<'_>, low: u64, text: &str) -> bool {
        let leased = matches!(located.operation.call, Call::LeaseTimeToLive(_));
        let newest = self.timeline.state_after(located.high).revision;
        self.states(low, located.high).any(|state| {
            located.identities.iter().any(|user| {
                // The leader's answer about a lease may be ahead of this member's state.
                let newest = if leased { newest } else { state.revision };
                (state.revision..=newest).any(|revision| {
                    self.may(located, *user, StateAfter { revision, ..state }) == Err(text)
                })
            })
        })
    }

    /// Whether users changed while the operation was running.
    fn users_changed(&self, located: &LocatedOperation<'_>) -> bool {
        self.timeline.state_after(located.low).users.revision
            < self.timeline.state_after(located.high).users.revision
    }

    fn check_token_refusal(&mut self, located: &LocatedOperation<'_>) {
        let operation = located.operation;
        let Some(token) = located.token else {
            let shown = self.show(located);
            return self
                .findings
                .add(TOKEN, || format!("no token was sent: {shown}"));
        };
        let mut is_gone = false;
        let mut is_old = false;
        for state in (located.low..=located.high).map(|index| self.timeline.state_after(index)) {
            let Users {
                enabled, tokens, ..
            } = state.users;
            let waited = state.index >= token || operation.ended - operation.begun >= TOKEN_WAIT;
            if !(*enabled && waited) {
                continue;
            }
            match tokens.get(&token) {
                Some(token) => is_old |= self.age.may_be_expired(token.renewed, operation.ended),
                None if self
                    .timeline
                    .expired_tokens
                    .iter()
                    .any(|expired| expired.token == token) =>
                {
                    is_old = true;
                }
                None => is_gone = true,
            }
        }
        let broken = match (is_gone, is_old) {
            (true, _) => return,
            (false, false) => TOKEN,
            (false, true) if self.age.was_in_use(token, operation.begun, operation.ended) => {
                RENEWED
            }
            (false, true) => return,
        };
        let shown = self.show(located);
        self.findings.add(broken, || shown);
    }

    /// Checks a response of the Auth service.
    fn check_auth_answer(
        &mut self,
        located: &LocatedOperation<'_>,
        call: &AuthCall,
        answer: &AuthAnswer,
    ) {
        let low = located.low.max(located.floor);
        let (rule, fits) = match (call, &answer.result) {
            (AuthCall::Authenticate(request), AuthResult::Token(token)) => {
                let index = token
                    .split_once('.')
                    .and_then(|(_, index)| index.parse::<u64>().ok())
                    .unwrap_or(0);
                let entry = self
                    .timeline
                    .entry(index)
                    .filter(|_| low < index && index <= located.high);
                let fits = entry.is_some_and(|(entry, verdict)| {
                    let login = matches!(&entry.decision, LoggedCommand::Login { user, .. } if *user == request.name);
                    let known = self.timeline.state_after(index - 1).users.password(&request.name, &request.password);
                    login && verdict.is_ok() && known.is_ok()
                });
                (LOGIN, fits)
            }
            (_, AuthResult::Done) => (CHANGED, self.is_in_log(located, call, Ok(()))),
            (_, result) => {
                let same = |state: StateAfter<'_>, user: Option<&str>| {
                    let expected = state.users.read(&state.users.by(user), call);
                    expected.is_ok_and(|expected| sorted(expected) == sorted(result.clone()))
                };
                let fits = self
                    .states(low, located.high)
                    .any(|state| located.identities.iter().any(|user| same(state, *user)));
                (CHANGED, fits)
            }
        };
        if !fits {
            let shown = self.show(located);
            self.findings.add(rule, || shown);
        }
    }

    /// Whether the log contains an entry with this change and this verdict.
    fn is_in_log(
        &self,
        located: &LocatedOperation<'_>,
        call: &AuthCall,
        verdict: Result<(), &str>,
    ) -> bool {
        let from = located.low.max(located.floor) + 1;
        (from..=located.high).filter_map(|index| self.timeline.entry(index)).any(|(entry, found)| {
            let is_it = matches!(&entry.decision, LoggedCommand::Call(Call::Auth(change)) if change == call);
            is_it && found == verdict && located.identities.iter().any(|user| user.unwrap_or("") == entry.by.user)
        })
    }

    fn check_auth_refusal(&mut self, located: &LocatedOperation<'_>, call: &AuthCall, text: &str) {
        let low = located.low.max(located.floor);
        let (rule, fits) = match (call, text) {
            (_, refusal::INVALID_TOKEN) => return self.check_token_refusal(located),
            (AuthCall::Authenticate(request), refusal::LOGIN_FAILED | refusal::NOT_ENABLED) => {
                let refused = |state: StateAfter<'_>| {
                    state.users.password(&request.name, &request.password) == Err(text)
                };
                (LOGIN, self.states(low, located.high).any(refused))
            }
            (AuthCall::Authenticate(_), refusal::OLD_REVISION) => {
                (LOGIN, self.users_changed(located))
            }
            _ => {
                // A change can be refused on arrival (before its password is hashed), by its log
                // entry, or as a read.
                let on_arrival = self.may_be_denied(located, located.low, text);
                let in_the_log = self.is_in_log(located, call, Err(text));
                let read_refused = self.states(low, located.high).any(|state| {
                    let expected =
                        |user: Option<&str>| state.users.read(&state.users.by(user), call);
                    located
                        .identities
                        .iter()
                        .any(|user| expected(*user) == Err(text))
                });
                (CHANGED, on_arrival || in_the_log || read_refused)
            }
        };
        if !fits {
            let shown = self.show(located);
            self.findings.add(rule, || shown);
        }
    }
}

/// The token of the request is not valid.
struct InvalidToken;

impl LocatedOperation<'_> {
    /// Returns the user that the member identifies in this state. `None` without a token, or while
    /// authentication is disabled.
    fn identity<'u>(
        &self,
        users: &'u Users,
        age: &TokenAge<'_>,
    ) -> Result<Option<&'u str>, InvalidToken> {
        if !users.enabled || self.shown.token.is_none() {
            return Ok(None);
        }
        let token = self
            .token
            .and_then(|token| users.tokens.get(&token))
            .ok_or(InvalidToken)?;
        if age.is_expired(token, self.shown) {
            Err(InvalidToken)
        } else {
            Ok(Some(&token.user))
        }
    }
}

/// Sorts the permissions of a role. Their order in the response does not matter.
fn sorted(result: AuthResult) -> AuthResult {
    match result {
        AuthResult::Permissions(mut permissions) => {
            permissions.sort_unstable_by(|a, b| {
                (&a.key, &a.range_end, a.perm_type).cmp(&(&b.key, &b.range_end, b.perm_type))
            });
            AuthResult::Permissions(permissions)
        }
        result => result,
    }
}
