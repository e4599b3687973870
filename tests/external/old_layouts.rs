//! Runs members on the directories of layout 8. Their peer URLs have fixed ports, so each test has a
//! network namespace.

use std::{
    fs::{self, File},
    io::Read,
    os::fd::AsFd,
    panic,
    process::{Command, Stdio},
    thread,
};

use quorate_storage::{
    backend::Lmdb,
    data_dir::{PREVIOUS_LAYOUT, paths::state_file, read_identity},
};
use rustix::thread::{LinkNameSpaceType, move_into_link_name_space};

use crate::{
    common::{
        Cluster,
        old_layouts::{ask, check_answers, with_directories},
        wait_until,
    },
    programs::require,
};

#[test]
fn killed_members_are_converted_one_after_another() {
    in_own_network(async || {
        let mut cluster = prepare(["killed/m1", "killed/m2", "killed/m3"]);
        cluster.members[0].start();
        cluster.members[1].restart().await;
        check_answers(&cluster, &cluster.members[1]);
        cluster.members[2].start();
        check_whole_cluster(&mut cluster).await;
    });
}

/// The others have applied entries that m3 lacks, so it gets a snapshot.
#[test]
fn member_that_is_behind_catches_up() {
    in_own_network(async || {
        let mut cluster = prepare(["stopped/m1", "stopped/m2", "killed/m3"]);
        for member in &mut cluster.members {
            member.start();
        }
        check_whole_cluster(&mut cluster).await;
    });
}

/// With an empty state, m3 applies its whole log, also the entries that set the old format.
#[test]
fn member_without_a_flush_is_converted() {
    in_own_network(async || {
        let mut cluster = prepare(["killed/m1", "killed/m2", "killed/m3"]);
        let state = state_file(&cluster.members[2].data_dir);
        fs::remove_file(&state).unwrap();
        drop(Lmdb::open(&state).unwrap());
        for member in &mut cluster.members {
            member.start();
        }
        check_whole_cluster(&mut cluster).await;
    });
}

fn prepare(directories: [&str; 3]) -> Cluster {
    let mut cluster = with_directories(&directories);
    let url = |number: usize| format!("http://127.0.0.1:{number}2380");
    let all = format!("m1={},m2={},m3={}", url(1), url(2), url(3));
    for (number, member) in (1..).zip(&mut cluster.members) {
        member.add_flags(&[
            &format!("--listen-peer-urls={}", url(number)),
            &format!("--initial-advertise-peer-urls={}", url(number)),
            &format!("--initial-cluster={all}"),
        ]);
    }
    cluster
}

/// Checks the data and the hashes, that a new write survives another kill, and that the upgrade can be
/// finished.
async fn check_whole_cluster(cluster: &mut Cluster) {
    cluster.all_ready().await.unwrap();
    check_answers(cluster, &cluster.members[2]);
    ask(&cluster.members[2], "put new value");
    wait_until("all members have the same hash", async || {
        let rows = ask(&cluster.members[0], "endpoint hashkv --cluster");
        let mut hashes = rows.lines().map(|row| row.split_once(", ").unwrap().1);
        let first = hashes.next();
        rows.lines().count() == 3 && hashes.all(|hash| Some(hash) == first)
    })
    .await;

    for member in &mut cluster.members {
        member.kill();
        let identity = read_identity(&member.data_dir).unwrap().unwrap();
        assert_eq!(identity.layout, PREVIOUS_LAYOUT);
        member.start();
    }
    cluster.all_ready().await.unwrap();
    assert_eq!(ask(&cluster.members[0], "get new"), "new\nvalue\n");
    ask(&cluster.members[0], "upgrade finish --timeout=60s");
}

/// Runs a test on a thread whose sockets and processes are in a new network namespace.
fn in_own_network(test: impl AsyncFnOnce() + Send + 'static) {
    ["unshare", "ip"].into_iter().for_each(require);
    let mut helper = Command::new("unshare")
        .args(["--net", "sh", "-c", "ip link set lo up && echo && exec cat"])
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let has_started = helper.stdout.take().unwrap().read_exact(&mut [0]);
    let namespace = has_started.and_then(|()| File::open(format!("/proc/{}/ns/net", helper.id())));
    // This closes the helper's input, which ends it.
    helper.wait().unwrap();
    let namespace = namespace.expect("a network namespace needs root");

    let inside = thread::spawn(move || {
        move_into_link_name_space(namespace.as_fd(), Some(LinkNameSpaceType::Network)).unwrap();
        let mut runtime = tokio::runtime::Builder::new_current_thread();
        runtime.enable_all().build().unwrap().block_on(test());
    });
    if let Err(panicked) = inside.join() {
        panic::resume_unwind(panicked);
    }
}
