//! Backups whose objects are damaged or deleted, whose store fails, or whose process is killed.

use std::{fs, os::unix::fs::MetadataExt, path::Path};

use rustix::process::Signal;

use super::{hash, restored};
use crate::common::{
    Cluster, ServerCommand,
    backup::{Backup, objects},
    command, free_ports, http, put,
    remedies::refusal,
    wait_until,
};

#[tokio::test]
#[ignore = "a long search, which `.ci/run --full` runs"]
async fn damage_is_named_with_the_nearest_point() {
    for backup in [Backup::local(), Backup::local().encrypted()] {
        let cluster = Cluster::single().await;
        let mut clients = cluster.clients().await;
        let process = backup.follow(&cluster.endpoints(), &[]).await;
        for i in 2..5 {
            // age has chunks of 64 KiB. So a cut object begins with a valid one.
            backup
                .reaches(
                    put(
                        &mut clients,
                        format!("k{i}"),
                        (0..200_000).map(|_| rand::random()).collect::<Vec<u8>>(),
                    )
                    .await,
                )
                .await;
        }
        process.kill().await;
        let [other, segment, snapshot] = ["_segment_2_2_", "_segment_3_3_", "_snapshot_"]
            .map(|part| objects(&backup.url, part).remove(0));
        for (file, nearest) in [
            (&segment, "is revision 2 "),
            (&snapshot, "no restore point can be restored"),
        ] {
            let good = fs::read(file).unwrap();
            let flipped = |at: usize| {
                good.iter()
                    .enumerate()
                    .map(|(i, byte)| byte ^ u8::from(i == at))
                    .collect()
            };
            let mut foreign = fs::read(&other).unwrap();
            foreign.resize(good.len(), 0);
            let changed = [
                good[..good.len() / 2].to_vec(),
                Vec::new(),
                flipped(3),
                flipped(good.len() / 2),
                flipped(good.len() - 1),
                foreign,
            ];
            for bytes in changed.into_iter().map(Some).chain([None]) {
                let name = file.file_name().unwrap().to_str().unwrap();
                let name = if bytes.is_some() { name } else { &name[..25] };
                bytes
                    .map_or_else(|| fs::remove_file(file), |bytes| fs::write(file, bytes))
                    .unwrap();
                let error = backup
                    .run("restore", &["--data-dir=new"])
                    .await
                    .unwrap_err();
                assert!(
                    error.contains(name) && error.contains(nearest) && !backup.path("new").exists(),
                    "{error}"
                );
                assert!(backup.run("verify", &[]).await.unwrap_err().contains(name));
                assert_eq!(backup.hash(&["--rev=2"]).await.is_ok(), *file == segment);
            }
            fs::write(file, good).unwrap();
        }
        assert_eq!(restored(&backup, &[]).await, hash(&mut clients, 0).await);
        if backup.recipient.is_some() {
            let error = backup.encrypted().hash(&[]).await.unwrap_err();
            assert!(
                error.contains(".db.age is encrypted to another key")
                    && error.contains("no restore point"),
                "{error}"
            );
        }
    }
}

#[tokio::test]
async fn two_processes_that_prune_and_are_killed_keep_the_newest_points() {
    let cluster = Cluster::single().await;
    let backup = Backup::local();
    let mut clients = cluster.clients().await;
    let flags = ["--keep=2s", "--snapshot-every=1s"];
    let mut processes = [(); 2].map(|()| backup.start(&cluster.endpoints(), &flags));
    for process in &mut processes {
        process.logs("saved a snapshot").await;
    }
    fs::write(Path::new(&backup.url).join("notes.txt"), "not ours").unwrap();
    let oldest = objects(&backup.url, "_snapshot_").remove(0);
    for round in 0..4 {
        backup
            .reaches(put(&mut clients, "k", round.to_string()).await)
            .await;
        std::mem::replace(
            &mut processes[round % 2],
            backup.follow(&cluster.endpoints(), &flags).await,
        )
        .kill()
        .await;
    }
    wait_until("old objects are pruned", async || !oldest.exists()).await;
    backup.reaches(put(&mut clients, "k", "last").await).await;
    let [killed, stopped] = processes;
    killed.kill().await;
    stopped.stop(&backup).await;
    assert_eq!(restored(&backup, &[]).await, hash(&mut clients, 0).await);
    backup.run("verify", &[]).await.unwrap();
    assert_eq!(objects(&backup.url, "notes.txt").len(), 1);
}

#[tokio::test]
async fn deleted_snapshot_is_noticed_and_replaced() {
    let cluster = Cluster::single().await;
    let backup = Backup::local();
    let mut process = backup.follow(&cluster.endpoints(), &["--keep=2s"]).await;
    let snapshot = objects(&backup.url, "_snapshot_").remove(0);
    assert_eq!(snapshot.metadata().unwrap().mode() & 0o777, 0o600);
    fs::remove_file(snapshot).unwrap();
    process.logs("objects of the backup are missing").await;
    wait_until("a restore point can be restored again", async || {
        backup.hash(&[]).await.is_ok()
    })
    .await;
}

#[tokio::test]
async fn changes_wait_while_the_store_fails_and_metrics_show_it() {
    let cluster = Cluster::single().await;
    let backup = Backup::local();
    let metrics = format!("127.0.0.1:{}", free_ports(1)[0]);
    let mut clients = cluster.clients().await;
    let mut process = backup
        .follow(&cluster.endpoints(), &["--metrics-addr", &metrics])
        .await;
    let metric = async |name: &str| {
        let request = ::http::Request::get("/metrics")
            .header("host", "localhost")
            .body(String::new())
            .unwrap();
        let page = http_body_util::BodyExt::collect(http::send(&metrics, request).await)
            .await
            .unwrap()
            .to_bytes();
        let page = String::from_utf8(page.into()).unwrap();
        page.lines()
            .find_map(|line| {
                line.strip_prefix(&format!("quorate_backup_{name} "))?
                    .parse::<f64>()
                    .ok()
            })
            .unwrap()
    };
    // The process is stopped for the exchange, because it would make the folder again.
    process.signal(Signal::STOP);
    wait_until("a file replaces the folder", async || {
        fs::rename(
            &backup.url,
            backup.path(&format!("away{}", objects(backup.path(""), "away").len())),
        )
        .unwrap();
        fs::write(&backup.url, "").is_ok()
    })
    .await;
    process.signal(Signal::CONT);
    process.logs("an upload has failed").await;
    let missed = put(&mut clients, "a", "1").await;
    assert!(metric("failures_total").await > 0.0 && metric("revision").await < 2.0);

    process.signal(Signal::STOP);
    fs::remove_file(&backup.url).unwrap();
    objects(backup.path("away0"), "").iter().for_each(|file| {
        fs::create_dir_all(&backup.url).unwrap();
        fs::rename(file, Path::new(&backup.url).join(file.file_name().unwrap())).unwrap();
    });
    process.signal(Signal::CONT);
    wait_until("the metric advances", async || {
        metric("revision").await as i64 == missed
    })
    .await;
    assert!(
        metric("last_upload_timestamp_seconds").await
            > metric("last_snapshot_timestamp_seconds").await
    );
    assert_eq!(
        restored(&backup, &[&format!("--rev={missed}")]).await,
        hash(&mut clients, 0).await
    );
}

/// Regression: a member with data started with such a URL, and showed it on a public page.
#[tokio::test]
async fn url_with_a_secret_is_refused_and_never_shown() {
    let mut cluster = Cluster::unjoined(&ServerCommand::under_test(), 1, &[]);
    let secret = cluster.dir().join("secret");
    fs::write(&secret, "0123456789abcdef").unwrap();
    let member = &mut cluster.members[0];
    let join = format!("--join={}", member.peer_url());
    member.add_flags(&[&join, &format!("--join-secret-file={}", secret.display())]);
    member.restart().await;
    member.kill();
    for url in [
        "az://backups/db?sig=TOKEN",
        "az://backups/db?sig=a/TOKEN@b",
        "s3://key:TOKEN@backups/db",
        "s3://key:1/TOKEN@backups/db",
        "s3://TOKEN@backups/db",
        "s3://key:/TOKEN@backups/db",
        "file:///backups/db#TOKEN",
        "https://backups.example/db?sig=TOKEN",
    ] {
        let member = &mut cluster.members[0];
        member.add_flags(&[&format!("--initial-restore={url}")]);
        let mut printed = vec![refusal(member).await];
        assert!(!member.log_text().contains("TOKEN"));
        for command in [
            ["backup", "list"],
            ["snapshot", "status"],
            ["snapshot", "save"],
        ] {
            let args = [command[0], command[1], url];
            let output = command::output(&mut command::quorate(&cluster.endpoints(), &args)).await;
            printed.push(String::from_utf8(output.stderr).unwrap());
        }
        for text in printed {
            let is_refused = text.contains("is not a place for backups");
            assert!(is_refused && !text.contains("TOKEN"), "{url}: {text}");
        }
    }
}

/// Regression: a member with data started with these, and the errors of the library showed secrets.
#[tokio::test]
async fn mistyped_places_and_variables_are_refused_without_their_secrets() {
    let list = |place: &str| command::quorate(&[], &["backup", "list", place]);
    let places = [
        "s3//key:TOKEN@backups/db",
        "account.blob.core.windows.net/backups?sig=TOKEN",
        "AccountName=backups;AccountKey=TOKEN",
        "az://TOKEN@backups.example/db",
        "s3://backups/empty//folder",
        "s3://key:TOKEN/backups",
        "az://backups/db&sig=TOKEN",
        "az://AccountName=backups;AccountKey=TOKEN",
        "key:TOKEN@backups/db",
    ];
    let mut commands = Vec::from(places.map(|place| (list(place), "is not a place for backups")));
    for (place, variable, value) in [
        (
            "gs://backups",
            "GOOGLE_SERVICE_ACCOUNT",
            r#"{"private_key":"TOKEN"}"#,
        ),
        (
            "s3://backups",
            "AWS_ENDPOINT_URL",
            "http://user:TOKEN@127.0.0.1:1",
        ),
    ] {
        let mut command = list(place);
        command.env(variable, value);
        commands.push((command, variable));
    }
    for (mut command, expected) in commands {
        let errors = String::from_utf8(command::output(&mut command).await.stderr).unwrap();
        assert!(
            errors.contains(expected) && !errors.contains("TOKEN"),
            "{errors}"
        );
    }
}
