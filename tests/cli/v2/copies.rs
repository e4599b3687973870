//! Directories and TTLs in the commands that copy or rewrite keys.

use std::{fmt::Write, fs};

use quorate_proto::{
    authpb::permission::Type,
    etcdserverpb::{PutRequest, RequestOp, TxnRequest, request_op::Request},
    storage::{
        ReadTreeRequest, TreeChangesRequest, TreeEntry, WriteTreeRequest,
        storage_client::StorageClient,
    },
};
use tonic::Code;

use super::{Client, SAMPLE};
use crate::common::{
    Cluster, ServerCommand,
    auth::{self, PASSWORD, with_token},
    command::{Running, output, quorate, stdout},
    proxy::{self, Proxy},
    put,
    storage::run,
    wait_until,
};

async fn with_sample() -> (Cluster, Client) {
    let cluster = Cluster::single().await;
    let client = Client::of(&cluster.members[0]);
    client.put_all(&SAMPLE).await;
    (cluster, client)
}

/// Writes a file, and returns its path.
fn file(cluster: &Cluster, text: &str) -> String {
    let path = cluster
        .dir()
        .join(format!("{}.ndjson", rand::random::<u64>()));
    fs::write(&path, text).unwrap();
    path.display().to_string()
}

async fn export(cluster: &Cluster, args: &str) -> String {
    file(
        cluster,
        &run(cluster, &format!("export {args}")).await.unwrap(),
    )
}

async fn expiration(client: &Client, key: &str) -> Option<String> {
    client
        .nodes(key)
        .await
        .remove("")
        .unwrap_or_else(|| panic!("{key} is missing"))
        .1
}

#[tokio::test]
async fn export_and_import_keep_directories_and_times_of_expiry() {
    let ((source, from), target) = tokio::join!(with_sample(), Cluster::single());
    let to = Client::of(&target.members[0]);
    from.put("/app/was", "ttl=1000").await;
    let revision = put(&mut source.clients().await, "/app/was", "permanent").await;
    let expected = from.nodes("").await;
    from.put("/app/lock", "value=later").await;
    from.ask("DELETE", "/app/empty?dir=true", "").await;
    let path = source.dir().join("keys").display().to_string();
    run(&source, &format!("export --rev={revision} --file {path}"))
        .await
        .unwrap();

    run(&target, &format!("import {path} --dry-run"))
        .await
        .unwrap();
    assert!(to.nodes("").await.is_empty());
    let report = run(&target, &format!("import {path}")).await.unwrap();
    assert_eq!(to.nodes("").await, expected);
    assert_eq!(
        report,
        "Wrote 5 keys and 5 directories; 0 unchanged, 0 skipped\n"
    );
    assert_eq!(
        run(&target, &format!("import {path}")).await.unwrap(),
        "Wrote 0 keys; 5 unchanged, 0 skipped\n"
    );

    for (key, form) in [
        ("/app/lock", "value=2"),
        ("/app/session", "dir=true&prevExist=true"),
    ] {
        to.put(key, form).await;
        assert!(
            run(&target, &format!("import {path}"))
                .await
                .unwrap_err()
                .contains("TTL"),
            "{key}"
        );
        run(&target, &format!("import {path} --existing=overwrite"))
            .await
            .unwrap();
        assert_eq!(to.nodes("").await, expected);
    }
}

#[tokio::test]
async fn expired_nodes_do_not_come_back_and_copies_expire() {
    let cluster = Cluster::single().await;
    let client = Client::of(&cluster.members[0]);
    client
        .put_all(&[
            ("/a/kept", ""),
            ("/a/dir/sub/key", ""),
            ("/a/lock", "ttl=1000"),
        ])
        .await;
    client
        .put("/a/dir", "dir=true&prevExist=true&ttl=1000")
        .await;
    // The same export, as it looks after its TTLs have ended.
    let times = regex::Regex::new(r#""expires_millis":\d+"#).unwrap();
    let mut files = Vec::new();
    for prefix in ["/a/", "/a/dir/sub/"] {
        let text = run(&cluster, &format!("export {prefix}")).await.unwrap();
        files.push(file(
            &cluster,
            &times.replace_all(&text, r#""expires_millis":1000"#),
        ));
    }
    client.ask("DELETE", "/a?recursive=true", "").await;
    for path in files {
        for flag in ["keep", "permanent"] {
            run(&cluster, &format!("import {path} --expiring={flag}"))
                .await
                .unwrap();
            assert_eq!(
                client.nodes("").await.into_keys().collect::<Vec<_>>(),
                ["/a", "/a/kept"]
            );
        }
    }

    let soon = jiff::Timestamp::now().as_millisecond() + 2000;
    let lines = format!(
        r#"{{"directory":"/d/","expires_millis":{soon}}}
        {{"key":"/d/key","value":""}}
        {{"key":"/lock","value":"","expires_millis":{soon}}}"#
    );
    run(&cluster, &format!("import {}", file(&cluster, &lines)))
        .await
        .unwrap();
    client.expires("/d").await;
    client.expires("/lock").await;
}

#[tokio::test]
async fn import_gives_no_ttl_to_a_directory_with_other_keys() {
    let ((source, from), target) = tokio::join!(with_sample(), Cluster::single());
    let to = Client::of(&target.members[0]);
    put(&mut target.clients().await, "/app/session/other", "kept").await;
    let path = export(&source, "/app/session/sub/").await;
    for existing in ["overwrite", "skip", "fail"] {
        run(&target, &format!("import {path} --existing={existing}"))
            .await
            .unwrap();
        assert_eq!(expiration(&to, "/app/session").await, None);
        assert_eq!(
            expiration(&to, "/app/session/sub/a").await,
            expiration(&from, "/app/session").await
        );
    }
}

#[tokio::test]
async fn malformed_directories_and_ttls_change_nothing() {
    let cluster = Cluster::single().await;
    for line in [
        r#"{"directory":"/a"}"#,
        r#"{"directory":"/"}"#,
        r#"{"directory":"/a//"}"#,
        r#"{"key":"/a","value":"","expires_millis":-1}"#,
        r#"{"key":"a","value":"","expires_millis":9999999999999}"#,
        r#"{"key":"/a","value":"","expires_millis":18446744073709551615}"#,
    ] {
        let path = file(
            &cluster,
            &format!("{}\n{line}", r#"{"key":"/first","value":""}"#),
        );
        run(&cluster, &format!("import {path}")).await.unwrap_err();
        assert!(
            Client::of(&cluster.members[0]).nodes("").await.is_empty(),
            "{line}"
        );
    }
}

#[tokio::test]
async fn more_directories_and_ttls_than_one_response_are_copied() {
    let cluster = Cluster::single().await;
    let name = "n".repeat(3000);
    let mut lines = String::new();
    for n in 100..300 {
        writeln!(lines, r#"{{"directory":"/a/{n}{name}/"}}"#).unwrap();
    }
    for n in 100..300 {
        writeln!(
            lines,
            r#"{{"expires_millis":9999999999{n},"key":"/a/{n}{name}/k","value":""}}"#
        )
        .unwrap();
    }
    run(&cluster, &format!("import {}", file(&cluster, &lines)))
        .await
        .unwrap();
    run(&cluster, "mv -r /a /b").await.unwrap();
    let exported = run(&cluster, "export").await.unwrap();
    assert!(exported.replace([' ', '\t'], "") == lines.replace("/a/", "/b/"));
}

#[tokio::test]
async fn cp_and_mv_keep_directories_and_times_of_expiry() {
    let (cluster, client) = with_sample().await;
    let expected = client.nodes("/app").await;
    run(&cluster, "cp -r /app /copy").await.unwrap();
    assert_eq!(client.nodes("/copy").await, expected);
    run(&cluster, "mv -r /copy /moved").await.unwrap();
    assert_eq!(client.nodes("/moved").await, expected);
    assert!(client.nodes("/copy").await.is_empty());

    for (line, target, like) in [
        ("mv /moved/lock /1", "/1", Some("/app/lock")),
        (
            "mv -r /moved/empty-expiring /2",
            "/2",
            Some("/app/empty-expiring"),
        ),
        ("mv /moved/session/sub/a /3", "/3", Some("/app/session")),
        ("cp /app/session/b /4", "/4", Some("/app/session")),
        ("cp -r /app/session/sub /5", "/5", Some("/app/session")),
        (
            "cp /app/session/sub/a /app/session/c",
            "/app/session/c",
            None,
        ),
        ("cp /app/lock /6 --permanent", "/6", None),
        ("cp /app/plain /1 --overwrite", "/1", None),
        ("cp /app/lock /1 --overwrite", "/1", Some("/app/lock")),
        // The target has other keys, which must not expire.
        ("cp -r /app/session /moved", "/moved", None),
        (
            "cp -r /app/session /moved --overwrite",
            "/moved/b",
            Some("/app/session"),
        ),
    ] {
        run(&cluster, line).await.unwrap();
        let expected = like.and_then(|like| expected[&like["/app".len()..]].1.clone());
        assert_eq!(expiration(&client, target).await, expected, "{line}");
    }
}

#[tokio::test]
async fn new_name_that_cannot_have_the_ttl_is_refused() {
    let (cluster, client) = with_sample().await;
    let before = client.nodes("").await;
    for line in [
        "mv /app/lock lock",
        "mv -r /app app",
        "mv /app/lock /a//b",
        "mv /app/lock /app/session",
    ] {
        assert!(
            run(&cluster, line).await.unwrap_err().contains("TTL"),
            "{line}"
        );
        assert_eq!(client.nodes("").await, before);
    }
    run(&cluster, "mv /app/lock lock --permanent")
        .await
        .unwrap();
}

#[tokio::test]
async fn edit_and_cas_keep_the_ttl() {
    let (cluster, client) = with_sample().await;
    let mut expected = client.nodes("/app").await;
    run(&cluster, "cas /app/lock 5 --if-value=2").await.unwrap();
    run(&cluster, "cas /app/lock 6 --if-value=2")
        .await
        .unwrap_err();
    run(&cluster, "cas /app/plain 7 --if-value=1")
        .await
        .unwrap();
    stdout(
        quorate(&cluster.endpoints(), &["edit", "/app/session/b"]).env("VISUAL", "sed -i s/4/8/"),
    )
    .await;
    for (key, value) in [("/lock", "5"), ("/plain", "7"), ("/session/b", "8")] {
        expected.get_mut(key).unwrap().0 = Some(value.into());
    }
    assert_eq!(client.nodes("/app").await, expected);
}

#[tokio::test]
async fn ttls_are_copied_while_records_are_keys_and_reach_a_later_member() {
    let mut cluster = Cluster::prepare(&ServerCommand::under_test(), 3, &[]);
    cluster.members[0].start();
    cluster.members[1].restart().await;
    cluster.members[0].ready().await.unwrap();
    let client = Client::of(&cluster.members[0]);
    client.put_all(&SAMPLE).await;
    let expected = client.nodes("/app").await;
    stdout(&mut quorate(
        &[cluster.members[0].endpoint()],
        &["mv", "-r", "/app", "/moved"],
    ))
    .await;
    cluster.members[2].restart().await;
    for member in &cluster.members {
        assert_eq!(Client::of(member).nodes("/moved").await, expected);
    }
}

#[tokio::test]
async fn proxy_with_a_namespace_keeps_ttls_inside_it() {
    let (cluster, client) = with_sample().await;
    let proxy = Proxy::start(&mut proxy::command(
        "grpc-proxy",
        &cluster.endpoints(),
        &["--namespace=/app"],
    ))
    .await;
    stdout(&mut quorate(
        &proxy.endpoints(),
        &["cp", "-r", "/session", "/copy"],
    ))
    .await;
    assert_eq!(
        client.nodes("/app/copy").await,
        client.nodes("/app/session").await
    );
    client.put("/outside", "dir=true&ttl=1000").await;
    let exported = stdout(&mut quorate(&proxy.endpoints(), &["export"])).await;
    assert!(
        exported.contains(r#"{"directory":"/empty/"}"#) && !exported.contains("outside"),
        "{exported}"
    );
}

#[tokio::test]
async fn mirror_keeps_directories_and_times_of_expiry() {
    let ((source, from), target) = tokio::join!(with_sample(), Cluster::single());
    let to = Client::of(&target.members[0]);
    let args = [
        "make-mirror",
        &target.endpoints()[0],
        "--prefix=/app/",
        "--dest-prefix=/copy/",
    ];
    let _mirror = Running::start(&mut quorate(&source.endpoints(), &args));
    let is_copied = async || {
        wait_until("the mirror is equal", async || {
            to.nodes("/copy").await == from.nodes("/app").await
        })
        .await;
    };
    is_copied().await;
    from.put_all(&[
        ("/app/lock", "refresh=true&ttl=5000"),
        ("/app/new/deep/key", "ttl=6000"),
        ("/app/session/b", "value=5"),
    ])
    .await;
    is_copied().await;
    from.put("/app/lock", "dir=true&ttl=7000").await;
    from.ask("DELETE", "/app/new?recursive=true", "").await;
    // These revisions have no event.
    from.put("/app/session", "dir=true&prevExist=true").await;
    from.ask("DELETE", "/app/empty?dir=true", "").await;
    is_copied().await;
}

#[tokio::test]
async fn mirror_copies_a_directory_again_if_its_refresh_comes_late() {
    let (source, target) = tokio::join!(Cluster::single(), Cluster::single());
    let from = Client::of(&source.members[0]);
    let to = Client::of(&target.members[0]);
    from.put("/dir/key", "value=1").await;
    from.put("/dir", "dir=true&prevExist=true&ttl=3").await;
    let refreshed = from.put("/dir", "dir=true&prevExist=true&ttl=1000").await;
    // This is what happens to the copy while no mirror runs.
    to.put("/dir", "dir=true&ttl=3").await;
    to.expires("/dir").await;
    let args = [
        "make-mirror",
        &target.endpoints()[0],
        &format!("--rev={refreshed}"),
    ];
    let _mirror = Running::start(&mut quorate(&source.endpoints(), &args));
    wait_until("the mirror is equal", async || {
        to.nodes("").await == from.nodes("").await
    })
    .await;
}

#[tokio::test]
async fn directories_count_for_prefix_quotas() {
    let (cluster, client) = with_sample().await;
    client.put("/limited/key", "").await;
    run(&cluster, "quota set /limited/ --keys=3").await.unwrap();
    assert!(
        run(&cluster, "cp -r /app /limited/app")
            .await
            .unwrap_err()
            .contains("quota")
    );
    assert!(client.nodes("/limited/app").await.is_empty());
}

#[tokio::test]
async fn permissions_hold_for_directories_and_ttls() {
    let grants = [
        (Type::Readwrite, "/app/session/sub/", "/app/session/sub0"),
        (Type::Readwrite, "/single", ""),
        (Type::Read, "/ro/", "/ro0"),
    ];
    let cluster = auth::cluster(1, &[], &grants).await;
    let root = Client::of(&cluster.members[0]).with_login("root", PASSWORD);
    root.put_all(&SAMPLE).await;
    root.put_all(&[("/app/session/sub/lock", "ttl=1000"), ("/ro/key", "")])
        .await;
    let user = format!("--user=alice:{PASSWORD}");
    let exported = run(&cluster, &format!("export /app/session/sub/ {user}"))
        .await
        .unwrap();
    assert_eq!(exported.matches("expires_millis").count(), 1, "{exported}");
    run(
        &cluster,
        &format!("cp /app/session/sub/lock /single {user}"),
    )
    .await
    .unwrap();
    assert_eq!(
        expiration(&root, "/single").await,
        expiration(&root, "/app/session/sub/lock").await
    );

    let before = root.nodes("").await;
    let token = auth::log_in(&mut cluster.clients().await, "alice").await;
    let mut storage = StorageClient::new(cluster.clients().await.channel);
    let expired = |key: &'static str| {
        vec![TreeEntry {
            key: key.into(),
            expires_millis: Some(1),
            ..Default::default()
        }]
    };
    let put = Request::RequestPut(PutRequest {
        key: "/ro/key".into(),
        ..Default::default()
    });
    let txn = TxnRequest {
        success: vec![RequestOp { request: Some(put) }],
        ..Default::default()
    };
    for (txn, key) in [
        (None, "/app/session/"),
        (None, "/single/"),
        (None, "/ro/"),
        (Some(txn), "/ro/key"),
    ] {
        let refused = storage
            .write_tree(with_token(
                &token,
                WriteTreeRequest {
                    txn,
                    entries: expired(key),
                },
            ))
            .await;
        assert_eq!(refused.unwrap_err().code(), Code::PermissionDenied, "{key}");
    }
    // Without a put, the entry of a file has no effect.
    storage
        .write_tree(with_token(
            &token,
            WriteTreeRequest {
                txn: None,
                entries: expired("/ro/key"),
            },
        ))
        .await
        .unwrap();
    assert_eq!(root.nodes("").await, before);
    for read in [
        ReadTreeRequest {
            prefix: "/app/".into(),
            ..Default::default()
        },
        ReadTreeRequest {
            keys: vec!["/single".into(), "/app/lock".into()],
            ..Default::default()
        },
    ] {
        assert_eq!(
            storage
                .read_tree(with_token(&token, read))
                .await
                .unwrap_err()
                .code(),
            Code::PermissionDenied
        );
    }
    for (prefix, as_stored) in [("/app/", false), ("/ro/", true)] {
        let read = TreeChangesRequest {
            prefix: prefix.into(),
            as_stored,
            ..Default::default()
        };
        assert_eq!(
            storage
                .read_tree_changes(with_token(&token, read))
                .await
                .unwrap_err()
                .code(),
            Code::PermissionDenied
        );
    }
    let anonymous = output(&mut quorate(
        &cluster.endpoints(),
        &["import", &file(&cluster, r#"{"directory":"/new/"}"#)],
    ))
    .await;
    assert!(!anonymous.status.success());
}
