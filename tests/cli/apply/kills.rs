//! A run that is killed and repeated reaches the state of its file.

use std::time::{Duration, Instant};

use quorate_client::{
    Client, call,
    keys::requests::{range, with_prefix},
};
use quorate_proto::{
    authpb::permission::Type, etcdserverpb::AuthStatusRequest, storage::ListQuotasRequest,
};
use tokio::time::sleep;

use super::{client, file_flag, permissions};
use crate::common::{
    Cluster,
    command::{Running, quorate, stdout},
};

const USERS: usize = 4;
const KEYS: usize = 200;

#[tokio::test]
async fn killed_runs_are_completed() {
    kill_and_repeat(4).await;
}

#[tokio::test]
#[ignore = "long search"]
async fn hundred_killed_runs_are_completed() {
    kill_and_repeat(100).await;
}

/// Each round changes all passwords, roles and values, and replaces a user and some keys.
fn file(round: usize) -> String {
    let mut text = format!("auth: {}\nusers:\n", has_auth(round));
    text += &format!("  root: {{password: p{round}}}\n");
    for user in round..round + USERS {
        text += &format!("  u{user}: {{password: p{round}, write: [/{round}/]}}\n");
    }
    text += &format!(
        "roles: {{}}\nquotas: {{/k/: {{keys: {}}}}}\n",
        keys(round).len()
    );
    text += "keys:\n  /k/:\n";
    for key in keys(round) {
        text += &format!("    {key}: {round}\n");
    }
    text
}

fn has_auth(round: usize) -> bool {
    !round.is_multiple_of(3)
}

/// The number of keys rises and falls, and their quota with it.
fn keys(round: usize) -> std::ops::Range<usize> {
    let first = 1000 + 10 * round;
    first..first + KEYS + 30 * (round % 2)
}

async fn kill_and_repeat(rounds: usize) {
    let cluster = Cluster::start(1, &["--bcrypt-cost=4"]).await;
    let mut duration = Duration::ZERO;
    let mut unfinished = 0;
    for round in 0..=rounds {
        let file = file_flag(&cluster, &file(round));
        let user = format!("--user=root:p{}", round.saturating_sub(1));
        let args = ["apply", &file, "--prune", &user, "--command-timeout=1m"];
        let command = || quorate(&cluster.endpoints(), &args);

        // The writes begin after the first line. The first round measures how long they take.
        let mut running = Running::start(&mut command());
        running.lines(1).await;
        if round == 0 {
            let began = Instant::now();
            assert_eq!(running.finish().await.1, Some(0));
            duration = began.elapsed();
        } else {
            sleep(duration.mul_f64(rand::random())).await;
            running.child.kill().await.unwrap();
            let rest = stdout(&mut command()).await;
            unfinished += usize::from(rest.lines().any(|line| !line.ends_with("not checked")));
        }
        assert_state(&cluster, round).await;
    }
    println!("{unfinished} of {rounds} runs were killed before their last change");
}

async fn assert_state(cluster: &Cluster, round: usize) {
    let login = |name: &str| {
        let options = client(cluster).options().clone();
        Client::new(options.with_user(name, format!("p{round}"))).unwrap()
    };
    let root = login("root");
    let status = call!(root, Idempotent, auth.auth_status(AuthStatusRequest {})).await;
    assert_eq!(status.unwrap().enabled, has_auth(round));

    let users = (round..round + USERS).map(|user| format!("u{user}"));
    let prefix = format!("/{round}/");
    let granted = |user| (user, Type::Readwrite.into(), prefix.clone().into());
    let expected = users.clone().map(granted).collect();
    assert_eq!(permissions(&root).await, expected);
    for user in users {
        login(&user).get(prefix.clone()).await.unwrap();
    }

    let found = range(&root, with_prefix(&"/k/".into(), 0)).await.unwrap();
    let found = found.kvs.into_iter().map(|kv| (kv.key, kv.value));
    let expected = keys(round).map(|key| (format!("/k/{key}").into(), round.to_string().into()));
    assert!(found.eq(expected), "the keys of round {round}");
    let listed = call!(root, Idempotent, storage.list_quotas(ListQuotasRequest {})).await;
    assert_eq!(listed.unwrap().quotas[0].keys_max, keys(round).len() as i64);
}
