//! A file system behind FUSE that mirrors a folder, with the faults that `mirror.py` describes.

use std::{
    fs,
    path::{Path, PathBuf},
    process::Stdio,
};

use tokio::process::Command;

use crate::common::{faults::mounts::Mounts, migration::text, wait_until};

const SCRIPT: &str = concat!(
    env!("CARGO_MANIFEST_DIR"),
    "/tests/external/file_systems/mirror.py"
);

/// Returns the folder that has the files of the file system at `disk`.
pub(super) fn mirrored_folder(disk: &Path) -> PathBuf {
    disk.with_extension("files")
}

/// Mounts the file system at `disk`. It is served until the result is dropped.
pub(super) async fn mount(mounts: &Mounts, disk: &Path, unset: &str) -> tokio::process::Child {
    let folder = mirrored_folder(disk);
    fs::create_dir(disk).unwrap();
    fs::create_dir(&folder).unwrap();
    fs::write(folder.join("mounted"), "").unwrap();
    let mut server = Command::from(mounts.command("/usr/bin/python3"))
        .args([SCRIPT, text(&folder), text(disk)])
        .args(unset.split_whitespace())
        .stdin(Stdio::null())
        .kill_on_drop(true)
        .spawn()
        .unwrap();
    wait_until("the file system is mounted", async || {
        let ended = server.try_wait().unwrap();
        assert!(ended.is_none(), "install python3-fusepy, and allow FUSE");
        mounts.inside(&disk.join("mounted")).exists()
    })
    .await;
    server
}
