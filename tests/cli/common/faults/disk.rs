//! Small disks: one tmpfs for each member, in a separate mount namespace.

use std::{
    fs,
    io::{self, Write},
    path::{Path, PathBuf},
    process::Command,
};

use super::mounts::Mounts;
use crate::common::{Cluster, ServerCommand};

/// More than an empty member needs, but quickly filled.
const DISK_MIB: u32 = 96;
/// Real etcd preallocates 64 MiB for each WAL file.
const REFERENCE_DISK_MIB: u32 = 512;

const FILLER: &str = "filler";

pub struct SmallDisks(Mounts);

impl SmallDisks {
    /// Mounts a small disk at each of `dirs`. Panics if this machine does not allow it.
    pub fn mount(dirs: &[PathBuf], disk_mib: u32) -> Self {
        let mounts = Mounts::unprivileged();
        let mount = format!("mount -t tmpfs -o size={disk_mib}m,mode=700 none");
        for dir in dirs {
            fs::create_dir_all(dir).unwrap();
            mounts.run(&mount, &[dir]);
        }
        Self(mounts)
    }

    /// The command that runs its arguments where the disks are mounted.
    pub fn command_prefix(&self) -> Vec<String> {
        self.0.command_prefix()
    }

    /// Fills the disk at `dir` until at most `left_bytes` are free.
    pub fn fill(&self, dir: &Path, left_bytes: u64) -> io::Result<()> {
        let inside = self.0.inside(dir);
        let mut filler = fs::File::options()
            .create(true)
            .append(true)
            .open(inside.join(FILLER))?;
        let chunk = vec![0; 64 << 10];
        loop {
            match filler.write_all(&chunk) {
                Ok(()) => {}
                Err(error) if error.kind() == io::ErrorKind::StorageFull => break,
                Err(error) => return Err(error),
            }
        }
        let len = filler.metadata()?.len();
        filler.set_len(len.saturating_sub(left_bytes))
    }

    /// Frees the space again.
    pub fn free(&self, dir: &Path) -> io::Result<()> {
        fs::remove_file(self.0.inside(dir).join(FILLER))
    }

    /// Copies `dir` to `target`, which is not on the small disk.
    pub fn save(&self, dir: &Path, target: &Path) -> io::Result<()> {
        let status = Command::new("cp")
            .arg("-r")
            .arg(self.0.inside(dir))
            .arg(target)
            .status()?;
        if status.success() {
            Ok(())
        } else {
            Err(io::Error::other(format!("cp ended with {status}")))
        }
    }
}

/// Puts each member on its own small disk.
pub(super) fn mount_small_disks(cluster: &mut Cluster) -> SmallDisks {
    let dirs: Vec<_> = cluster
        .members
        .iter()
        .map(|member| member.data_dir.clone())
        .collect();
    let disks = SmallDisks::mount(
        &dirs,
        if ServerCommand::is_reference_server() {
            REFERENCE_DISK_MIB
        } else {
            DISK_MIB
        },
    );
    cluster
        .members
        .iter_mut()
        .for_each(|member| member.wrap_command(disks.command_prefix()));
    disks
}

/// Kills the members and copies their data into the run's directory.
pub(super) fn save(disks: &SmallDisks, cluster: &mut Cluster) {
    for member in &mut cluster.members {
        if member.exited().is_none() {
            member.kill();
        }
        let target = member.data_dir.with_extension("saved");
        disks
            .save(&member.data_dir, &target)
            .unwrap_or_else(|error| println!("{} is not saved: {error}", target.display()));
    }
}
