//! The disk cannot read one page in the middle of a large value.

use std::{fs, os::unix::fs::MetadataExt, path::PathBuf};

use super::{
    mirror::{mirrored_folder, mount},
    noise,
};
use crate::common::{
    Clients, Cluster, Member, ServerCommand, faults::mounts::Mounts, forbid_core_dumps,
    migration::text, put, range_all, storage::compact_all, wait_for, wait_until,
};

/// Regression: the member crashed without a word after each start, and was never repaired.
#[tokio::test]
async fn member_is_repaired() {
    let mut damaged = Damaged::crash(&["--auto-repair"]).await;
    let member = &mut damaged.cluster.members[0];
    member.restart().await;
    assert!(member.log_of_this_run().contains("this member is repaired"));
    assert!(read_value(member).await == value());
}

/// After an outage of shared storage, no member may be left from which to repair the others.
#[tokio::test]
async fn member_needs_no_repair_if_the_disk_recovers() {
    let mut damaged = Damaged::crash(&[]).await;
    for other in &mut damaged.cluster.members[1..] {
        other.kill();
    }
    let member = &mut damaged.cluster.members[0];
    member.start();
    wait_until("the member waits for its repair", async || {
        member.log_of_this_run().contains("until it is repaired")
    })
    .await;
    assert!(member.log_of_this_run().contains("the disk cannot read"));
    member.kill();

    fs::remove_file(&damaged.fault).unwrap();
    damaged.cluster.members[1].start();
    let member = &mut damaged.cluster.members[0];
    member.restart().await;
    assert!(read_value(member).await == value());
}

/// Three members, of which the first has the faulty disk.
struct Damaged {
    cluster: Cluster,
    /// The page is unreadable while this file exists.
    fault: PathBuf,
    _server: tokio::process::Child,
    _mounts: Mounts,
}

impl Damaged {
    /// Returns when the first member has crashed.
    async fn crash(flags: &[&str]) -> Self {
        forbid_core_dumps();
        let mut cluster = Cluster::prepare(&ServerCommand::under_test(), 3, flags);
        let mounts = Mounts::privileged();
        let disk = cluster.dir().join("disk");
        let server = mount(&mounts, &disk, "").await;
        cluster.members[0].add_flags(&[&format!("--data-dir={}", text(&disk))]);
        cluster.members[0].wrap_command(mounts.command_prefix());
        cluster.members.iter_mut().for_each(Member::start);
        let member = &mut cluster.members[0];
        member.ready().await.unwrap();
        let mut clients = Clients::to(&member.endpoint()).await;
        put(&mut clients, "key", value()).await;
        compact_all(&mut clients).await;
        // The stop makes a further commit. So the member cannot return to one without the value.
        put(&mut clients, "other", "").await;
        assert!(member.terminate().await.success());

        let state = mirrored_folder(&disk).join("member/snap/db");
        let middle = &value()[500_000..][..16];
        let bytes = fs::read(&state).unwrap();
        let at = bytes.windows(middle.len()).position(|it| it == middle);
        let fault = mirrored_folder(&disk).join("unreadable");
        let inode = state.metadata().unwrap().ino();
        fs::write(&fault, format!("{inode} {}", at.unwrap())).unwrap();

        // A start reads the last revisions, to compare their hash with the other members.
        member.start();
        wait_for("the member has crashed", async || member.exited()).await;
        assert!(member.log_of_this_run().contains("crashed with SIGBUS"));
        Self {
            cluster,
            fault,
            _server: server,
            _mounts: mounts,
        }
    }
}

async fn read_value(member: &Member) -> Vec<u8> {
    let mut clients = Clients::to(&member.endpoint()).await;
    let kvs = range_all(&mut clients).await.unwrap().kvs;
    kvs[0].value.to_vec()
}

fn value() -> Vec<u8> {
    noise(1, 1 << 20)
}
