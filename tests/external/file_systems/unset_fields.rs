//! File systems behind FUSE report 0 for each field of `stat` and `statfs` that they leave unset.
//! Nothing may be destroyed or refused because of that.

use std::{fs, path::Path};

use super::{mirror::mount, noise};
use crate::common::{
    Clients, Cluster, Member, ServerCommand,
    faults::mounts::Mounts,
    migration::text,
    put, range_all,
    storage::{self, compact_all},
};

const STAT: &str = "st_ino st_nlink st_uid st_gid st_blksize st_blocks st_atime st_mtime st_ctime";
/// With this many large values, an old state file is removed in steps.
const KEYS: usize = 18;

/// Regression: an orderly stop truncated the state file, because it seemed to have no name.
#[tokio::test]
async fn all_fields_are_unset() {
    let statfs = "f_bsize f_frsize f_blocks f_bfree f_bavail f_files f_ffree f_favail f_namemax";
    keeps_its_data(&format!("{STAT} {statfs}")).await;
}

#[tokio::test]
async fn free_blocks_are_unset() {
    keeps_its_data("f_bfree f_bavail").await;
}

#[tokio::test]
async fn free_inodes_are_unset() {
    keeps_its_data("f_ffree f_favail").await;
}

/// Takes a member through writes, defragmentation, restarts, a restore and a salvage.
async fn keeps_its_data(unset: &str) {
    let mut cluster = Cluster::prepare(&ServerCommand::under_test(), 1, &[]);
    let mounts = Mounts::privileged();
    let disk = cluster.dir().join("disk");
    let _server = mount(&mounts, &disk, unset).await;
    let data_dir = disk.join("data");
    let data_flag = format!("--data-dir={}", text(&data_dir));
    cluster.members[0].add_flags(&[&data_flag]);
    cluster.members[0].wrap_command(mounts.command_prefix());
    cluster.members[0].restart().await;

    let mut clients = cluster.clients().await;
    for key in 0..KEYS {
        put(&mut clients, format!("{key:02}"), value(key)).await;
    }
    compact_all(&mut clients).await;
    storage::run(&cluster, "defrag").await.unwrap();
    let quorate = |line: &str, path: &Path| {
        let line = format!("{} {line}", env!("CARGO_BIN_EXE_quorate"));
        mounts.run(&line, &[path]);
    };
    let backup = disk.join("backup.db");
    let endpoint = cluster.members[0].endpoint();
    quorate(&format!("--endpoints={endpoint} snapshot save"), &backup);

    assert!(cluster.members[0].terminate().await.success());
    starts_with_all_keys(&mut cluster.members[0]).await;
    starts_with_all_keys(&mut cluster.members[0]).await;

    let salvaged = disk.join("salvaged.db");
    quorate(&format!("recover salvage {data_flag}"), &salvaged);
    for file in [backup, salvaged] {
        fs::remove_dir_all(mounts.inside(&data_dir)).unwrap();
        quorate(&format!("snapshot restore {data_flag}"), &file);
        starts_with_all_keys(&mut cluster.members[0]).await;
    }
}

/// Starts the member, checks its keys, and kills it.
async fn starts_with_all_keys(member: &mut Member) {
    member.restart().await;
    let mut clients = Clients::to(&member.endpoint()).await;
    let kvs = range_all(&mut clients).await.unwrap().kvs.into_iter();
    assert!(kvs.map(|kv| kv.value).eq((0..KEYS).map(value)));
    member.kill();
}

fn value(key: usize) -> Vec<u8> {
    noise(key as u64, 1 << 20)
}
