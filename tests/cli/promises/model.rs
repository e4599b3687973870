//! Sends random requests as random users, and compares each answer with the reference models.

use std::collections::{BTreeMap, BTreeSet};

use quorate_proto::etcdserverpb::{
    AuthRoleGetRequest, AuthUserAddRequest, AuthUserGrantRoleRequest, RequestOp, TxnRequest,
    request_op::Request,
};
use quorate_verify::{
    generator::{Generator, PASSWORD, USERS},
    history::{Answer, Call},
    model::{Model, users::Users},
    users::AuthCall,
};

use crate::common::{
    Clients, Cluster,
    auth::with_token,
    calls::{log_in, send},
    factor,
};

const STEPS: usize = 6000;
const DUPLICATE_KEY: &str = "etcdserver: duplicate key given in txn request";

/// A server, and the models of what it must hold.
struct Run {
    clients: Clients,
    store: Model,
    users: Users,
    tokens: BTreeMap<&'static str, String>,
    /// The refusals and the kinds of answers that have occurred.
    seen: BTreeSet<String>,
    grants_max: usize,
}

#[tokio::test]
async fn answers_equal_those_of_the_models() {
    for seed in 0..factor() as u64 {
        let cluster = Cluster::start(1, &["--bcrypt-cost=4"]).await;
        let mut run = Run::begin(cluster.clients().await).await;
        let mut generator = Generator::new(seed);
        for step in 0..STEPS {
            generator.revision = run.store.revision();
            let context = format!("seed {seed}, step {step}");
            if step % 3 == 0 {
                run.change_users(generator.change_of_users(), &context)
                    .await;
            } else {
                let user = generator.pick(&["root", USERS[0], USERS[1], USERS[2]]);
                run.call(user, generator.call(), &context).await;
            }
        }
        for text in [
            "permission denied",
            "key not found",
            "has been compacted",
            "lease not found",
            "Txn",
            "LeaseKeepAlive",
        ] {
            assert!(run.seen.iter().any(|seen| seen.contains(text)), "{text}");
        }
        assert!(run.grants_max > 20, "{}", run.grants_max);
    }
}

impl Run {
    async fn begin(clients: Clients) -> Self {
        let mut run = Self {
            clients,
            store: Model::default(),
            users: Users::default(),
            tokens: BTreeMap::new(),
            seen: BTreeSet::new(),
            grants_max: 0,
        };
        let root = || "root".to_owned();
        let add = AuthUserAddRequest {
            name: root(),
            password: PASSWORD.into(),
            ..Default::default()
        };
        let grant = AuthUserGrantRoleRequest {
            user: root(),
            role: root(),
        };
        for call in [
            AuthCall::UserAdd(add),
            AuthCall::UserGrantRole(grant),
            AuthCall::Enable,
        ] {
            run.change_users(call, "the start").await;
        }
        run
    }

    async fn token(&mut self, user: &'static str) -> String {
        if !self.tokens.contains_key(user) {
            self.tokens
                .insert(user, log_in(&mut self.clients, user).await);
        }
        self.tokens[user].clone()
    }

    /// Makes a change as root, and then checks what `role get` shows.
    async fn change_users(&mut self, call: AuthCall, context: &str) {
        let token = self.token("root").await;
        let expected = self.users.change(&self.users.by(Some("root")), &call);
        let answer = send(&mut self.clients, &token, Call::Auth(call.clone())).await;
        let verdict = answer.as_ref().map(drop).map_err(|status| status.message());
        assert_eq!(verdict, expected, "{context}: {call:?}");
        match call {
            AuthCall::RoleGrantPermission(grant) if expected.is_ok() => {
                let request = with_token(
                    &token,
                    AuthRoleGetRequest {
                        role: grant.name.clone(),
                    },
                );
                let shown = self
                    .clients
                    .auth
                    .role_get(request)
                    .await
                    .unwrap()
                    .into_inner()
                    .perm;
                let mut shown: Vec<_> = shown
                    .into_iter()
                    .map(|it| ((it.key, it.range_end), it.perm_type))
                    .collect();
                let mut granted = self.users.roles[&grant.name].clone();
                shown.sort();
                granted.sort();
                assert_eq!(shown, granted, "{context}");
                self.grants_max = self.grants_max.max(shown.len());
            }
            AuthCall::Enable
            | AuthCall::Disable
            | AuthCall::UserAdd(_)
            | AuthCall::UserDelete(_)
            | AuthCall::UserChangePassword(_) => {
                self.tokens.clear();
            }
            _ => {}
        }
    }

    async fn call(&mut self, user: &'static str, call: Call, context: &str) {
        let token = self.token(user).await;
        let answer = send(&mut self.clients, &token, call.clone()).await;
        let answer = answer
            .map(without_facts_of_the_member)
            .map_err(|status| status.message().to_owned());
        if let (Call::Txn(txn), Err(DUPLICATE_KEY)) =
            (&call, answer.as_ref().map_err(String::as_str))
        {
            // The API may refuse writes that overlap. Which ones it refuses is etcd's choice.
            return assert!(count_writes(txn) > 1, "{context}: {call:?}");
        }
        let author = self.users.by((!token.is_empty()).then_some(user));
        let attached = |lease| {
            if lease == 0 {
                Vec::new()
            } else {
                self.store.attached(lease)
            }
        };
        let permitted = self.users.may(&author, &call, &attached);
        let expected = permitted.and_then(|()| self.store.apply(&call));
        let expected = expected
            .map(without_facts_of_the_member)
            .map_err(str::to_owned);
        assert_eq!(answer, expected, "{context}, as {user}: {call:?}");
        self.seen.insert(match answer {
            Ok(answer) => format!("{answer:?}").split('(').next().unwrap().to_owned(),
            Err(refusal) => refusal,
        });
    }
}

fn count_writes(txn: &TxnRequest) -> usize {
    let of_op = |op: &RequestOp| match &op.request {
        Some(Request::RequestTxn(nested)) => count_writes(nested),
        Some(Request::RequestRange(_)) => 0,
        _ => 1,
    };
    txn.success.iter().chain(&txn.failure).map(of_op).sum()
}

/// Removes what the model does not know: ids, terms, and the time that has passed.
fn without_facts_of_the_member(mut answer: Answer) -> Answer {
    let header = match &mut answer {
        Answer::Range(answer) => &mut answer.header,
        Answer::Put(answer) => &mut answer.header,
        Answer::DeleteRange(answer) => &mut answer.header,
        Answer::Txn(answer) => &mut answer.header,
        Answer::Compact(answer) => &mut answer.header,
        Answer::LeaseGrant(answer) => &mut answer.header,
        Answer::LeaseRevoke(answer) => &mut answer.header,
        Answer::LeaseKeepAlive(answer) => &mut answer.header,
        Answer::LeaseTimeToLive(answer) => {
            answer.ttl = answer.ttl.signum();
            &mut answer.header
        }
        Answer::Auth(answer) => &mut answer.header,
    };
    let header = header.as_mut().unwrap();
    (header.cluster_id, header.member_id, header.raft_term) = (0, 0, 0);
    answer
}
