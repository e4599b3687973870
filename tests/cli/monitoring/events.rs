//! `events` lists what has happened to the cluster, with time and author.

use std::fs;

use serde_json::Value;

use super::rows;
use crate::{
    common::{
        Cluster,
        auth::{self, PASSWORD},
        command::{Running, add_member, etcdctl, output, quorate},
        put,
        storage::run,
        wait_for, wait_until,
    },
    compatibility::unpack_release,
};

/// Returns the selected events as lines of `kind author event`.
async fn events(cluster: &Cluster, flags: &str) -> Vec<String> {
    let line = |row: &Value| {
        let cells = ["kind", "author", "event"].map(|it| row[it].as_str().unwrap());
        cells.join(" ")
    };
    let rows = rows(cluster, format!("events {flags}").trim_end()).await;
    rows.iter().map(line).collect()
}

/// Waits for an event whose line begins with `start`, and returns all lines.
async fn events_with(cluster: &Cluster, start: &str) -> Vec<String> {
    wait_for(start, async || {
        let lines = events(cluster, "").await;
        lines
            .iter()
            .any(|it| it.starts_with(start))
            .then_some(lines)
    })
    .await
}

#[tokio::test]
async fn root_sees_who_has_changed_users_quotas_and_history() {
    let cluster = auth::cluster(1, &[], &[]).await;
    let root = format!("--user=root:{PASSWORD}");
    for line in [
        "user add \u{1b}[2Jeve:secret-of-eve",
        "role grant-permission r read /a/ --prefix",
        "quota set /a/ --keys=5",
        "put a 1",
        "compaction 2",
    ] {
        run(&cluster, &format!("{line} {root}")).await.unwrap();
    }
    assert_eq!(
        events(&cluster, &format!("--author=root --since=1h {root}")).await,
        [
            "user root@127.0.0.1 user add \u{1b}[2Jeve",
            "role root@127.0.0.1 role grant permission r: READ [/a/, /a0)",
            "quota root@127.0.0.1 quota /a/: keys 5, bytes 0",
            "compaction root@127.0.0.1 compact 2",
        ]
    );
    let last = events(&cluster, &format!("--kind=auth,user -n 2 {root}")).await;
    assert_eq!(last[0], "auth 127.0.0.1 auth enable");
    let old = events(&cluster, &format!("--until=1h {root}")).await;
    assert!(old.is_empty(), "{old:?}");
    for layout in ["table", "plain", "csv", "yaml", "json"] {
        let line = format!("events -o {layout} {root}");
        let page = run(&cluster, &line).await.unwrap();
        assert!(page.contains("compact 2"), "{page}");
        for hidden in ["secret-of-eve", PASSWORD, "$2", "\u{1b}"] {
            assert!(!page.contains(hidden), "{page}");
        }
    }
    for (flags, error) in [
        (format!("--user=bob:{PASSWORD}"), "permission denied"),
        (format!("--since=1m --until=1h {root}"), "later than"),
        (format!("--kind=users {root}"), "users"),
    ] {
        let refusal = run(&cluster, &format!("events {flags}")).await.unwrap_err();
        assert!(refusal.contains(error), "{refusal}");
    }
}

#[tokio::test]
async fn members_have_the_same_events_and_answer_without_a_quorum() {
    let mut cluster = Cluster::stable(2, &[]).await;
    let follower = 1 - cluster.leader().await;
    let name = cluster.members[follower].name.clone();
    cluster.move_leader(follower).await;
    events_with(&cluster, &format!("election cluster elect {name} (")).await;
    events_with(
        &cluster,
        &format!("maintenance 127.0.0.1 move leader {name}"),
    )
    .await;

    // A follower passes the promotion on to the leader, with its author.
    let mut learner = add_member(&cluster, "learner", true).await;
    learner.restart().await;
    let members = rows(&cluster, "events --kind=member").await;
    let id = members[0]["event"].as_str().unwrap();
    let id = id.split([' ', ':']).nth(2).unwrap().to_owned();
    let at_follower = [cluster.members[1 - follower].endpoint()];
    wait_until("the learner is promoted", async || {
        let mut promotion = etcdctl(&at_follower, &["member", "promote", &id]);
        output(&mut promotion).await.status.success()
    })
    .await;
    let lines = events_with(&cluster, "member 127.0.0.1 member promote learner").await;
    let added = format!("member 127.0.0.1 member add {id}: learner at http://");
    assert!(lines.iter().any(|it| it.starts_with(&added)), "{lines:?}");
    assert!(lines.contains(&format!("start cluster start learner ({id})")));

    let at = async |endpoint: String| {
        let listed = output(&mut quorate(&[endpoint], &["events", "-o", "json"])).await;
        assert!(listed.status.success(), "{listed:?}");
        (listed.stdout, String::from_utf8(listed.stderr).unwrap())
    };
    let (all, note) = at(learner.endpoint()).await;
    assert_eq!(note, "");
    for endpoint in cluster.endpoints() {
        assert_eq!(at(endpoint).await.0, all);
    }
    learner.kill();
    cluster.members[follower].kill();
    let (survived, note) = at(at_follower[0].clone()).await;
    assert_eq!(survived, all);
    assert!(note.contains("no quorum"), "{note}");

    cluster.members.remove(follower);
    cluster.members[0].kill();
    let source = format!("--source={}", cluster.members[0].data_dir.display());
    let saved = output(&mut quorate(&[], &["events", "-o", "json", &source])).await;
    assert_eq!(saved.stdout, all, "{saved:?}");
    cluster.members[0].add_flags(&["--force-new-cluster"]);
    cluster.members[0].restart().await;
    let lines = events_with(&cluster, "recovery cluster force new cluster: without").await;
    assert!(lines.iter().any(|it| it.starts_with(&added)), "{lines:?}");
}

#[tokio::test]
async fn events_are_followed_and_survive_a_native_restore() {
    let mut cluster = Cluster::single().await;
    events_with(&cluster, "election").await;
    let args = [
        "events",
        "--follow",
        "--kind=role,maintenance",
        "-o",
        "ndjson",
    ];
    let mut following = Running::start(&mut quorate(&cluster.endpoints(), &args));
    for role in ["first", "second"] {
        run(&cluster, &format!("role add {role}")).await.unwrap();
        let lines = following.lines(1).await;
        assert!(lines[0].contains(&format!("role add {role}")), "{lines:?}");
    }
    drop(following);
    put(&mut cluster.clients().await, "a", "1").await;
    let before = events(&cluster, "").await;

    let file = cluster.dir().join("saved");
    let save = format!("snapshot save --native {}", file.display());
    run(&cluster, &save).await.unwrap();
    let member = &mut cluster.members[0];
    member.kill();
    fs::remove_dir_all(&member.data_dir).unwrap();
    let restore = member.creation_flags(&["snapshot", "restore", file.to_str().unwrap()]);
    let restored = output(quorate(&[], &[]).args(restore)).await;
    assert!(restored.status.success(), "{restored:?}");
    member.restart().await;
    let restore = "recovery cluster restore: data of revision 2";
    assert_eq!(events_with(&cluster, restore).await[..before.len()], before);

    // The next leader does not announce the restore again.
    let has_elections =
        async |cluster: &Cluster, count| events(cluster, "--kind=election").await.len() == count;
    wait_until("the restored member leads", async || {
        has_elections(&cluster, 2).await
    })
    .await;
    cluster.members[0].kill();
    cluster.members[0].restart().await;
    wait_until("it leads again", async || has_elections(&cluster, 3).await).await;
    assert_eq!(events(&cluster, "--kind=recovery").await, [restore]);
}

#[tokio::test]
async fn events_begin_when_the_upgrade_is_finished() {
    let mut cluster = unpack_release("0.1.0");
    fs::rename(cluster.dir().join("killed"), &cluster.members[0].data_dir).unwrap();
    cluster.members[0].restart().await;
    let root = "--user=root:fixture";
    let refusal = run(&cluster, &format!("events {root}")).await.unwrap_err();
    assert!(refusal.contains("quorate upgrade finish"), "{refusal}");
    let finish = format!("upgrade finish {root}");
    run(&cluster, &finish).await.unwrap();
    let first = &events(&cluster, root).await[0];
    assert_eq!(first, "upgrade root@127.0.0.1 upgrade finish 13");
}
