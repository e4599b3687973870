//! `quorate apply` under interruptions, concurrent changes and changes of members. Its output is in
//! the transcript `apply.txt`.

mod kills;
mod members;

use std::{collections::BTreeSet, fs, path::Path};

use bytes::Bytes;
use http_body_util::Empty;
use quorate_client::{Client, Error, Options, call};
use quorate_proto::etcdserverpb::{
    AuthRoleGetRequest, AuthUserGetRequest, AuthUserListRequest, StatusRequest,
};
use quorate_tools::apply::{Plan, Prune, Reader};

use crate::common::{
    Cluster, DEADLINE,
    certificate_users::World,
    command::{output, quorate, stdout},
    http,
    remedies::refused_step,
};

fn client(cluster: &Cluster) -> Client {
    let mut options = Options::new(cluster.endpoints());
    options.request_timeout = DEADLINE;
    Client::new(options).unwrap()
}

async fn plan(client: &Client, text: &str) -> Plan {
    let mut reader = Reader::new(|_| None);
    let name = Path::new("file");
    reader.add_stream(name, name, text.as_bytes()).unwrap();
    let state = reader.finish();
    let planned = Plan::new(client.clone(), &state, Prune::UnlessEmpty);
    planned.await.unwrap()
}

async fn execute(plan: Plan) -> Result<(), Error> {
    let mut client = plan.client;
    for step in plan.steps {
        step.run(&mut client).await?;
    }
    Ok(())
}

/// Writes a file, and returns the flag that names it.
fn file_flag(cluster: &Cluster, text: &str) -> String {
    let path = cluster.dir().join("cluster.yaml");
    fs::write(&path, text).unwrap();
    format!("--file={}", path.display())
}

/// Returns each user except root with each of its permissions, as its type and first key.
async fn permissions(client: &Client) -> BTreeSet<(String, i32, Bytes)> {
    let mut all = BTreeSet::new();
    let listed = call!(client, Idempotent, auth.user_list(AuthUserListRequest {})).await;
    for name in listed.unwrap().users.into_iter().filter(|it| it != "root") {
        let request = AuthUserGetRequest { name: name.clone() };
        let user = call!(client, Idempotent, auth.user_get(request)).await;
        for role in user.unwrap().roles {
            let request = AuthRoleGetRequest { role };
            let role = call!(client, Idempotent, auth.role_get(request)).await;
            let granted = role.unwrap().perm.into_iter();
            all.extend(granted.map(|it| (name.clone(), it.perm_type, it.key)));
        }
    }
    all
}

#[tokio::test]
async fn no_step_grants_more_than_before_or_after() {
    let cluster = Cluster::single().await;
    let client = client(&cluster);
    let old = "users: {a: {roles: [x]}, b: {roles: [y]}, c: {roles: [x, z]}}
roles: {x: {write: [1, 2]}, y: {read: [3]}, z: {read: [4]}}";
    let new = "users: {a: {roles: [y]}, b: {roles: [x]}, d: {write: [7]}}
roles: {x: {read: [1, 5]}, y: {write: [6]}}";
    execute(plan(&client, old).await).await.unwrap();
    let mut moments = vec![permissions(&client).await];
    for step in plan(&client, new).await.steps {
        step.run(&mut client.clone()).await.unwrap();
        moments.push(permissions(&client).await);
    }
    let (before, after) = (&moments[0], moments.last().unwrap());
    assert_eq!((before.len(), after.len()), (6, 4));
    for moment in &moments {
        let is_safe = moment.is_subset(before) || moment.is_subset(after);
        assert!(is_safe, "{moment:?}");
    }
}

#[tokio::test]
async fn key_that_changes_after_the_plan_is_kept() {
    let cluster = Cluster::single().await;
    let client = client(&cluster);
    for key in ["/a/changed", "/a/added", "/a/pruned"] {
        client.delete("/a/added").await.unwrap();
        client.put("/a/changed", "old").await.unwrap();
        client.put("/a/pruned", "old").await.unwrap();
        let plan = plan(&client, "keys: {/a/: {changed: new, added: new}}").await;
        client.put(key, "theirs").await.unwrap();
        assert!(matches!(execute(plan).await, Err(Error::Conflict(_))));
        assert_eq!(client.get(key).await.unwrap().unwrap().value, "theirs");
    }
}

#[tokio::test]
async fn value_at_the_size_limit_changes_all_or_nothing() {
    let cluster = Cluster::start(1, &["--max-request-bytes=20000"]).await;
    let client = client(&cluster);
    let mut outcomes = BTreeSet::new();
    for bytes in (19_900..20_000).step_by(5) {
        let value = "v".repeat(bytes);
        let text = format!("keys: {{/a: {bytes}, /b: {value}}}");
        let file = file_flag(&cluster, &text);
        let applied = output(&mut quorate(&cluster.endpoints(), &["apply", &file])).await;
        let first = client.get("/a").await.unwrap().unwrap().value;
        let is_changed = first == bytes.to_string();
        assert_eq!(is_changed, applied.status.success(), "{bytes}");
        outcomes.insert(is_changed);
    }
    assert_eq!(outcomes.len(), 2);
}

#[tokio::test]
async fn only_a_name_can_be_a_merge() {
    let cluster = Cluster::single().await;
    let client = client(&cluster);
    execute(plan(&client, "keys: {/a: <<}").await)
        .await
        .unwrap();
    assert_eq!(client.get("/a").await.unwrap().unwrap().value, "<<");
}

#[tokio::test]
async fn new_key_in_a_directory_with_a_ttl_is_refused() {
    let cluster = Cluster::single().await;
    let request = ::http::Request::put("/v2/keys/app?dir=true&ttl=900");
    let request = request.body(Empty::<Bytes>::new()).unwrap();
    let created = http::send(&cluster.members[0].endpoint(), request).await;
    assert_eq!(created.status(), 201);

    let file = file_flag(&cluster, "keys: {/app/: {colour: blue}}");
    refused_step(&cluster, &["apply", &file], "its directory has a TTL").await;
    assert_eq!(client(&cluster).get("/app/colour").await.unwrap(), None);
}

#[tokio::test]
async fn second_run_adds_no_entry_to_the_log() {
    let cluster = Cluster::single().await;
    let client = client(&cluster);
    let exported = stdout(&mut quorate(&cluster.endpoints(), &["apply", "--export"])).await;
    assert!(exported.contains(&cluster.members[0].peer_url()));
    let text = exported.replace(
        "# end",
        "users: {a: {write: [/a/]}}\nquotas: {/a/: {keys: 5}}\nrates: {a: 9}\nkeys: {/a/: {b: c}}\n# end",
    );
    let index = async || {
        let status = call!(client, Idempotent, maintenance.status(StatusRequest {})).await;
        status.unwrap().raft_index
    };
    execute(plan(&client, &text).await).await.unwrap();
    let before = index().await;
    let second = plan(&client, &text).await;
    assert!(second.steps.is_empty() && second.members.is_empty());
    assert_eq!(index().await, before);
}

#[tokio::test]
async fn caller_by_certificate_survives_a_prune() {
    let world = World::new(&[]).await;
    let promote = ["user", "grant-role", "alice", "root"];
    stdout(&mut world.command("root", &promote)).await;
    let file = file_flag(&world.cluster, "users: {dave: {read: [a]}}");
    stdout(&mut world.command("alice", &["apply", &file, "--prune"])).await;
    let users = stdout(&mut world.command("alice", &["user", "list"])).await;
    assert_eq!(users, "alice\ndave\nroot\n");
    let denied = output(&mut world.command("dave", &["apply", &file])).await;
    assert!(String::from_utf8_lossy(&denied.stderr).contains("permission denied"));

    // Without the role root, it logs in with the password in the file.
    let file = file_flag(&world.cluster, "users: {root: {password: r}}");
    stdout(&mut world.command("root", &["apply", &file])).await;
    stdout(&mut world.command("dave", &["apply", &file, "--prune"])).await;
    let users = stdout(&mut world.command("root", &["user", "list"])).await;
    assert_eq!(users, "dave\nroot\n");
}
