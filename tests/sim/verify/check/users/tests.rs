//! Tests with a correct history of users, and with one mistake at a time.

use std::collections::BTreeSet;

use quorate_proto::{
    authpb::{Permission, permission::Type},
    etcdserverpb::{
        AuthRoleAddRequest, AuthRoleGrantPermissionRequest, AuthRoleRevokePermissionRequest,
        AuthUserAddRequest, AuthUserChangePasswordRequest, AuthUserDeleteRequest,
        AuthUserGetRequest, AuthUserGrantRoleRequest, AuthenticateRequest, LeaseKeepAliveRequest,
    },
};

use super::{
    super::{
        super::{
            history::{Answer, Call, LedgerRevision, Moment, Operation, Outcome},
            model::{
                Model,
                users::{Users, refusal},
            },
            users::{
                AppliedEntry, AuthAnswer, AuthCall, AuthResult, EntryAuthor, LoggedCommand,
                ObservedUsers, RequestContext, TokenClock, UsersHistory,
            },
        },
        testing::{STEP, bytes, delete, get, grant, leased, put},
    },
    *,
};

/// The time a token stays valid at least without use, and at most.
const TTL: Moment = 10_000_000_000;
const LIFETIME: Moment = 5 * TTL / 4;

/// A run under construction. The models answer one request after another.
struct Scenario {
    model: Model,
    users: Users,
    history: History,
    recorded: UsersHistory,
    options: Options,
    clock: Moment,
}

impl Scenario {
    /// Creates root, and alice with read and write permission for `[a, c)`. Both have tokens.
    fn new() -> Self {
        let history = History::default();
        // A member that notices renewals at once.
        let token_clocks = vec![TokenClock::default()];
        let recorded = UsersHistory {
            token_ttl: TTL,
            token_clocks,
            ..UsersHistory::default()
        };
        let mut scenario = Self {
            model: Model::default(),
            users: Users::default(),
            history,
            recorded,
            options: Options::default(),
            clock: 0,
        };
        scenario.change_users("", add("root", "secret"));
        scenario.change_users("", grant_role("root", "root"));
        scenario.change_users("", add("alice", "wonder"));
        scenario.change_users(
            "",
            AuthCall::RoleAdd(AuthRoleAddRequest { name: "r".into() }),
        );
        scenario.change_users("", grant_role("alice", "r"));
        scenario.change_users("", grant_permission(Type::Readwrite, "a", "c"));
        scenario.change_users("", AuthCall::Enable);
        scenario.login("root", "secret");
        scenario.login("alice", "wonder");
        scenario
    }

    fn token(&self, user: &str) -> Option<String> {
        self.users
            .tokens
            .iter()
            .rfind(|(_, token)| token.user == user)
            .map(|(index, _)| format!("letters.{index}"))
    }

    /// Appends an entry to the log.
    fn append(&mut self, by: EntryAuthor, decision: LoggedCommand) -> u64 {
        let index = self.recorded.log.len() as u64 + 1;
        self.recorded.log.push(AppliedEntry {
            index,
            applied: self.clock,
            by,
            decision,
        });
        self.recorded.token_clocks[0].0.push((index, self.clock));
        index
    }

    fn record(
        &mut self,
        token: Option<String>,
        applied: u64,
        call: Call,
        outcome: Outcome,
    ) -> usize {
        let begun = self.clock - STEP;
        self.clock += STEP;
        self.history.operations.push(Operation {
            client: 1,
            member: 1,
            call,
            begun,
            ended: self.clock,
            outcome,
        });
        let index = self.history.operations.len() - 1;
        self.recorded.contexts.insert(
            index,
            RequestContext {
                token,
                applied,
                local: begun,
                life: 0,
            },
        );
        self.clock += STEP;
        index
    }

    fn begin(&mut self) -> u64 {
        self.clock += 2 * STEP;
        self.recorded.log.len() as u64
    }

    /// Records a change of users, requested by `user`.
    fn change_users(&mut self, user: &str, call: AuthCall) -> usize {
        let applied = self.begin();
        let token = self.token(user);
        let by = self.users.by(token.as_ref().map(|_| user));
        self.append(by.clone(), LoggedCommand::Call(Call::Auth(call.clone())));
        let outcome = match self.users.change(&by, &call) {
            Ok(()) => Outcome::Answered(self.answer(AuthResult::Done)),
            Err(text) => Outcome::Refused(text.into()),
        };
        self.record(token, applied, Call::Auth(call), outcome)
    }

    fn answer(&self, result: AuthResult) -> Answer {
        let header = Some(quorate_proto::etcdserverpb::ResponseHeader {
            revision: self.model.revision(),
            ..Default::default()
        });
        Answer::Auth(AuthAnswer { header, result })
    }

    fn login(&mut self, user: &str, password: &str) -> usize {
        let applied = self.begin();
        let call = Call::Auth(AuthCall::Authenticate(AuthenticateRequest {
            name: user.into(),
            password: password.into(),
        }));
        let outcome = match self.users.password(user, password) {
            Err(text) => Outcome::Refused(text.into()),
            Ok(()) => {
                let revision = self.users.revision;
                let login = LoggedCommand::Login {
                    user: user.into(),
                    revision,
                    over: Vec::new(),
                };
                let index = self.append(EntryAuthor::default(), login);
                self.users.login(index, user, revision, &[]).unwrap();
                Outcome::Answered(self.answer(AuthResult::Token(format!("letters.{index}"))))
            }
        };
        self.record(None, applied, call, outcome)
    }

    /// Records a request about keys or leases.
    fn request(&mut self, user: &str, call: Call) -> usize {
        let applied = self.begin();
        let token = self.token(user);
        let by = self.users.by(token.as_ref().map(|_| user));
        let verdict = self.users.may(&by, &call, &|lease| {
            if lease == 0 {
                Vec::new()
            } else {
                self.model.attached(lease)
            }
        });
        if !matches!(call, Call::Range(_) | Call::LeaseKeepAlive(_)) {
            self.append(by, LoggedCommand::Call(call.clone()));
        }
        let outcome = match verdict.and_then(|()| self.model.apply(&call)) {
            Ok(answer) => Outcome::Answered(answer),
            Err(text) => Outcome::Refused(text.into()),
        };
        self.record(token, applied, call, outcome)
    }

    /// Records a request that is refused with this text, whatever the model says.
    fn refused(&mut self, user: &str, call: Call, text: &str) -> usize {
        let applied = self.begin();
        let token = self.token(user);
        self.record(token, applied, call, Outcome::Refused(text.into()))
    }

    fn rules(mut self) -> BTreeSet<&'static str> {
        self.history.ledger.revisions = self.model.past().revisions().to_vec();
        self.check_as_recorded()
    }

    fn check_as_recorded(mut self) -> BTreeSet<&'static str> {
        self.history.users = Some(self.recorded);
        let checked = check(&self.history, &self.options);
        println!("{:?}", checked.findings);
        checked
            .findings
            .iter()
            .map(|finding| finding.rule)
            .collect()
    }
}

fn add(name: &str, password: &str) -> AuthCall {
    AuthCall::UserAdd(AuthUserAddRequest {
        name: name.into(),
        password: password.into(),
        ..Default::default()
    })
}

fn grant_role(user: &str, role: &str) -> AuthCall {
    AuthCall::UserGrantRole(AuthUserGrantRoleRequest {
        user: user.into(),
        role: role.into(),
    })
}

fn grant_permission(kind: Type, key: &str, end: &str) -> AuthCall {
    let perm = Some(Permission {
        perm_type: kind.into(),
        key: bytes(key),
        range_end: bytes(end),
    });
    AuthCall::RoleGrantPermission(AuthRoleGrantPermissionRequest {
        name: "r".into(),
        perm,
    })
}

fn revoke() -> AuthCall {
    AuthCall::RoleRevokePermission(AuthRoleRevokePermissionRequest {
        role: "r".into(),
        key: bytes("a"),
        range_end: bytes("c"),
    })
}

fn password(name: &str, password: &str) -> AuthCall {
    let change = AuthUserChangePasswordRequest {
        name: name.into(),
        password: password.into(),
        ..Default::default()
    };
    AuthCall::UserChangePassword(change)
}

fn only(rule: &'static str) -> BTreeSet<&'static str> {
    BTreeSet::from([rule])
}

#[test]
fn correct_history_has_no_findings() {
    let mut scenario = Scenario::new();
    scenario.request("alice", put("a", "1"));
    scenario.request("alice", get("a", "c"));
    scenario.request("alice", put("c", "1"));
    scenario.request("alice", get("a", "d"));
    scenario.request("anonymous", get("a", ""));
    scenario.request("alice", grant(7, 60));
    scenario.request("root", leased("z", "1", 7));
    scenario.request(
        "alice",
        Call::LeaseKeepAlive(LeaseKeepAliveRequest { id: 7 }),
    );
    scenario.change_users("alice", add("mallory", "m"));
    scenario.login("alice", "guess");
    scenario.change_users("root", revoke());
    scenario.request("alice", get("a", ""));
    scenario.change_users("root", password("alice", "new"));
    scenario.login("alice", "new");
    scenario.change_users(
        "root",
        AuthCall::UserDelete(AuthUserDeleteRequest {
            name: "alice".into(),
        }),
    );
    scenario.change_users("root", AuthCall::Disable);
    scenario.request("anonymous", delete("a", "z"));
    assert_eq!(scenario.rules(), BTreeSet::new());
}

#[test]
fn write_without_permission_is_found() {
    let mut scenario = Scenario::new();
    scenario.request("alice", put("x", "1"));
    // The store executed the write nevertheless.
    let mut done = scenario.model.clone();
    done.apply(&put("x", "1")).unwrap();
    scenario.history.ledger.revisions = done.past().revisions().to_vec();
    assert_eq!(scenario.check_as_recorded(), only(UNALLOWED));
}

#[test]
fn missing_write_is_found() {
    let mut scenario = Scenario::new();
    scenario.request("alice", put("a", "1"));
    let last: Option<LedgerRevision> = scenario.history.ledger.revisions.pop();
    assert!(last.is_none());
    assert_eq!(scenario.check_as_recorded(), only(LOG));
}

#[test]
fn read_without_permission_is_found() {
    let mut scenario = Scenario::new();
    scenario.request("root", put("x", "1"));
    let read = scenario.request("root", get("x", ""));
    let token = scenario.token("alice");
    scenario.recorded.contexts.get_mut(&read).unwrap().token = token;
    assert_eq!(scenario.rules(), only(SERVED));
}

#[test]
fn read_after_a_revocation_is_found() {
    let mut scenario = Scenario::new();
    scenario.request("alice", put("a", "1"));
    let read = scenario.request("alice", get("a", ""));
    let call = scenario.history.operations[read].call.clone();
    let outcome = scenario.history.operations[read].outcome.clone();
    scenario.change_users("root", revoke());
    let token = scenario.token("alice");
    // The request arrives at a member that is behind. A linearizable read must not be answered from
    // its old state.
    let behind = scenario.begin() - 1;
    let late = scenario.record(token.clone(), behind, call, outcome.clone());
    assert_eq!(scenario.rules(), only(SERVED));

    let mut scenario = Scenario::new();
    scenario.request("alice", put("a", "1"));
    scenario.change_users("root", revoke());
    let behind = scenario.begin() - 1;
    let Call::Range(range) = get("a", "") else {
        unreachable!()
    };
    let old = Call::Range(quorate_proto::etcdserverpb::RangeRequest {
        serializable: true,
        ..range
    });
    let again = scenario.record(token, behind, old, outcome);
    assert_eq!((late, again), (late, late - 1));
    assert_eq!(scenario.rules(), BTreeSet::new(), "a serializable one may");
}

#[test]
fn a_refusal_without_reason_is_found() {
    for text in [
        refusal::PERMISSION_DENIED,
        refusal::OLD_REVISION,
        refusal::USER_EMPTY,
    ] {
        let mut scenario = Scenario::new();
        scenario.refused("alice", put("a", "1"), text);
        assert_eq!(scenario.rules(), only(DENIED), "{text}");
    }
}

#[test]
fn refusal_that_reveals_the_store_is_found() {
    let mut scenario = Scenario::new();
    scenario.refused(
        "alice",
        get("x", ""),
        "etcdserver: mvcc: required revision has been compacted",
    );
    assert_eq!(scenario.rules(), only(DENIED));
}

#[test]
fn refusal_of_a_valid_token_is_found() {
    let mut scenario = Scenario::new();
    scenario.refused("alice", get("a", ""), refusal::INVALID_TOKEN);
    assert_eq!(scenario.rules(), only(TOKEN));
    let mut scenario = Scenario::new();
    let token = scenario.token("alice");
    scenario.change_users("root", password("alice", "new"));
    let applied = scenario.begin();
    scenario.record(
        token,
        applied,
        get("a", ""),
        Outcome::Refused(refusal::INVALID_TOKEN.into()),
    );
    assert_eq!(
        scenario.rules(),
        BTreeSet::new(),
        "the password was changed"
    );
}

impl Scenario {
    fn renew(&mut self) {
        let tokens: Vec<u64> = self.users.tokens.keys().copied().collect();
        self.begin();
        let index = self.append(
            EntryAuthor::default(),
            LoggedCommand::Renewal {
                tokens: tokens.clone(),
                over: Vec::new(),
            },
        );
        self.users.renew(index, &tokens);
    }

    /// Appends a login that names alice's token as expired.
    fn forget(&mut self) {
        let (index, token) = self
            .users
            .tokens
            .iter()
            .find(|(_, token)| token.user == "alice")
            .unwrap();
        let over = vec![(*index, token.renewed)];
        let revision = self.users.revision;
        self.begin();
        let login = LoggedCommand::Login {
            user: "root".into(),
            revision,
            over: over.clone(),
        };
        let index = self.append(EntryAuthor::default(), login);
        self.users.login(index, "root", revision, &over).unwrap();
    }
}

#[test]
fn token_expires_after_its_lifetime() {
    let served = |at: Moment, renewed: bool, clock_error_permille: u64, text: Option<&str>| {
        let mut scenario = Scenario::new();
        scenario.options.clock_error_permille = clock_error_permille;
        scenario.clock = LIFETIME / 2;
        if renewed {
            scenario.renew();
        }
        scenario.clock = at;
        match text {
            None => scenario.request("alice", get("a", "")),
            Some(text) => scenario.refused("alice", get("a", ""), text),
        };
        scenario.rules()
    };
    let before = LIFETIME * 3 / 4;
    let after = LIFETIME * 5 / 4;
    let refused = Some(refusal::INVALID_TOKEN);
    assert_eq!(served(before, false, 0, None), BTreeSet::new());
    assert_eq!(served(before, false, 0, refused), only(TOKEN));
    assert_eq!(
        served(before, false, 300, refused),
        BTreeSet::new(),
        "by a clock that is too fast"
    );
    assert_eq!(served(after, false, 0, None), only(SERVED));
    assert_eq!(served(after, false, 0, refused), BTreeSet::new());
    assert_eq!(served(after, true, 0, None), BTreeSet::new());
    assert_eq!(served(after, true, 0, refused), only(TOKEN));
}

#[test]
fn token_age_counts_from_when_the_member_noticed_it() {
    let served = |looked: Option<Moment>| {
        let mut scenario = Scenario::new();
        let all = scenario.recorded.log.len() as u64;
        scenario
            .recorded
            .token_clocks
            .push(TokenClock(looked.map(|at| (all, at)).into_iter().collect()));
        scenario.clock = LIFETIME * 3 / 2;
        let read = scenario.request("alice", get("a", ""));
        scenario.recorded.contexts.get_mut(&read).unwrap().life = 1;
        scenario.rules()
    };
    assert_eq!(served(Some(LIFETIME / 4)), only(SERVED));
    assert_eq!(served(Some(LIFETIME)), BTreeSet::new());
    assert_eq!(served(None), BTreeSet::new());
}

#[test]
fn token_removed_too_early_is_found() {
    for (at, due) in [
        (LIFETIME / 2, only(TOKEN)),
        (LIFETIME + TTL / 10, BTreeSet::new()),
    ] {
        let mut scenario = Scenario::new();
        let token = scenario.token("alice");
        scenario.clock = at;
        scenario.forget();
        let applied = scenario.begin();
        scenario.record(
            token,
            applied,
            get("a", ""),
            Outcome::Refused(refusal::INVALID_TOKEN.into()),
        );
        assert_eq!(scenario.rules(), due, "{at}");
    }
}

#[test]
fn missing_renewal_of_a_used_token_is_found() {
    for (calm, last_use, due) in [
        (true, LIFETIME - TTL / 2, only(RENEWED)),
        (true, LIFETIME, BTreeSet::new()),
        (true, TTL / 8, BTreeSet::new()),
        (false, LIFETIME - TTL / 2, BTreeSet::new()),
    ] {
        let mut scenario = Scenario::new();
        scenario.recorded.fault_free_since = calm.then_some(0);
        scenario.clock = last_use;
        scenario.request("alice", get("a", ""));
        scenario.clock = LIFETIME + TTL / 20;
        scenario.refused("alice", get("a", ""), refusal::INVALID_TOKEN);
        assert_eq!(scenario.rules(), due, "{calm}, used at {last_use}");
    }
}

#[test]
fn accepted_invalid_token_is_found() {
    let mut scenario = Scenario::new();
    let token = scenario.token("alice");
    scenario.change_users("root", password("alice", "new"));
    scenario.login("alice", "new");
    let read = scenario.request("alice", get("a", ""));
    scenario.recorded.contexts.get_mut(&read).unwrap().token = token;
    assert_eq!(scenario.rules(), only(SERVED));
}

#[test]
fn login_with_an_old_password_is_found() {
    let mut scenario = Scenario::new();
    scenario.change_users("root", password("alice", "new"));
    let login = scenario.login("alice", "new");
    let Call::Auth(AuthCall::Authenticate(request)) = &mut scenario.history.operations[login].call
    else {
        unreachable!()
    };
    request.password = "wonder".into();
    assert_eq!(scenario.rules(), only(LOGIN));
    let mut scenario = Scenario::new();
    let name = AuthCall::Authenticate(AuthenticateRequest {
        name: "alice".into(),
        password: "wonder".into(),
    });
    scenario.refused("anonymous", Call::Auth(name), refusal::LOGIN_FAILED);
    assert_eq!(scenario.rules(), only(LOGIN), "the right one refused");
}

#[test]
fn confirmed_change_that_is_not_in_the_log_is_found() {
    let mut scenario = Scenario::new();
    let applied = scenario.begin();
    let answer = scenario.answer(AuthResult::Done);
    let token = scenario.token("root");
    scenario.record(
        token,
        applied,
        Call::Auth(revoke()),
        Outcome::Answered(answer),
    );
    assert_eq!(scenario.rules(), only(CHANGED));
}

#[test]
fn wrong_answer_about_users_is_found() {
    for (names, wrong) in [(vec!["r".to_owned()], false), (vec![], true)] {
        let mut scenario = Scenario::new();
        let applied = scenario.begin();
        let answer = scenario.answer(AuthResult::Names(names));
        let call = Call::Auth(AuthCall::UserGet(AuthUserGetRequest {
            name: "alice".into(),
        }));
        let token = scenario.token("alice");
        scenario.record(token, applied, call, Outcome::Answered(answer));
        assert_eq!(
            scenario.rules(),
            if wrong {
                only(CHANGED)
            } else {
                BTreeSet::new()
            }
        );
    }
}

#[test]
fn member_with_different_users_is_found() {
    let scenario = Scenario::new();
    let timeline = Timeline::of(&scenario.history, &scenario.recorded);
    let applied = scenario.recorded.log.len() as u64;
    let right = Checker::new(
        &scenario.history,
        &scenario.recorded,
        &timeline,
        &scenario.options,
    )
    .expected_users(1, applied);
    let mistakes: [fn(&mut ObservedUsers); 6] = [
        |_| {},
        |seen| seen.enabled = false,
        |seen| seen.revision += 1,
        |seen| seen.users.get_mut("alice").unwrap().1.clear(),
        |seen| seen.roles.get_mut("r").unwrap().clear(),
        |seen| seen.tokens.clear(),
    ];
    for (at, make_mistake) in mistakes.into_iter().enumerate() {
        let mut seen = right.clone();
        make_mistake(&mut seen);
        let mut scenario = Scenario::new();
        scenario.recorded.seen.push(seen);
        assert_eq!(
            scenario.rules(),
            if at == 0 { BTreeSet::new() } else { only(SAME) },
            "{at}"
        );
    }
}
