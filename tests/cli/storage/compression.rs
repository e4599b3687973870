//! Compression and defragmentation make the file smaller, and change nothing that clients see.

use std::fs;

use crate::common::{
    Clients, Cluster, ServerCommand,
    faults::network::Network,
    put, range_all,
    storage::{compact_all, delete_op, put_op, run, txn},
};

async fn write_objects(clients: &mut Clients, batches: std::ops::Range<usize>) {
    let template: Vec<_> = (0..80)
        .map(|field| format!("field{}: {}", field * 7919, field * field))
        .collect();
    for batch in batches {
        let object = |at| {
            put_op(
                format!(
                    "{}/{at}{}",
                    batch % 30,
                    "k".repeat(if at == 7 { 600 } else { 0 })
                ),
                format!("{batch}{}{at}", template.join("\n")),
            )
        };
        txn(clients, (0..100).map(object)).await.unwrap();
    }
}

#[tokio::test]
async fn compressed_member_answers_like_a_plain_one() {
    let mut results = Vec::new();
    for flag in ["--compression=false", "--compression=true"] {
        let mut cluster = Cluster::start(1, &[flag]).await;
        let mut clients = cluster.clients().await;
        write_objects(&mut clients, 0..30).await;
        compact_all(&mut clients).await;
        tokio::join!(write_objects(&mut clients, 30..50), run(&cluster, "defrag"))
            .1
            .unwrap();
        compact_all(&mut clients).await;
        let before = clients.status().await.unwrap().db_size;

        let offline = format!(
            "defrag --data-dir={}",
            cluster.members[0].data_dir.display()
        );
        assert!(
            run(&cluster, &offline)
                .await
                .unwrap_err()
                .contains("used by another process")
        );
        cluster.members[0].terminate().await;
        run(&cluster, &offline).await.unwrap();
        cluster.members[0].restart().await;
        let mut clients = cluster.clients().await;
        let size = clients.status().await.unwrap().db_size;
        assert!(size < before, "{before} bytes before, {size} after");

        let file = cluster.dir().join("backup.db");
        let hash = clients.hash_kv(0).await.unwrap().hash;
        run(&cluster, &format!("snapshot save {}", file.display()))
            .await
            .unwrap();
        assert!(
            run(&cluster, &format!("snapshot hashkv {}", file.display()))
                .await
                .unwrap()
                .contains(&hash.to_string())
        );
        results.push((size, (hash, range_all(&mut clients).await.unwrap().kvs)));
    }
    assert!(results[0].1 == results[1].1, "the answers differ");
    assert!(
        results[1].0 < results[0].0 / 3,
        "{} bytes plain, {} compressed",
        results[0].0,
        results[1].0
    );
}

/// Regression test: the dictionary kept pieces of deleted values for ever.
#[tokio::test]
async fn deleted_values_are_gone_after_compaction_and_defragmentation() {
    let cluster = Cluster::single().await;
    let mut clients = cluster.clients().await;
    let has_secret = || {
        let files = fs::read_dir(cluster.members[0].data_dir.join("member/snap")).unwrap();
        // The replaced file may vanish meanwhile.
        files
            .filter_map(|file| fs::read(file.unwrap().path()).ok())
            .any(|bytes| bytes.windows(7).any(|text| text == b"hunter2"))
    };
    // The first values fill a dictionary. The last ones stay behind as samples for the next one.
    for batch in 0..18 {
        let secret = |at| {
            put_op(
                format!("secret/{batch}/{at}"),
                format!("password {at} is hunter2, ").repeat(40),
            )
        };
        txn(&mut clients, (0..100).map(secret)).await.unwrap();
    }
    compact_all(&mut clients).await;
    assert!(has_secret());
    for batch in 0..18 {
        txn(
            &mut clients,
            (0..100).map(|at| delete_op(format!("secret/{batch}/{at}"))),
        )
        .await
        .unwrap();
    }
    put(&mut clients, "kept", "value").await;
    compact_all(&mut clients).await;
    run(&cluster, "defrag").await.unwrap();
    write_objects(&mut clients, 0..10).await;
    compact_all(&mut clients).await;
    assert!(!has_secret());
}

#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs /proc")]
async fn compression_between_members_can_be_turned_off() {
    for compresses in [true, false] {
        let flag = format!("--peer-compression={compresses}");
        let mut network = Network::new(2).await;
        let cluster = network
            .start_cluster(
                &ServerCommand::under_test(),
                &["--election-timeout=3000", &flag],
            )
            .await;
        let mut clients = cluster.clients().await;
        for _ in 0..20 {
            put(&mut clients, "key", vec![7_u8; 50_000]).await;
        }
        let bytes = network.carried_between_members();
        assert_eq!(bytes < 900_000, compresses, "{bytes} bytes");
    }
}
