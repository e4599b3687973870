//! Small disks: one tmpfs for each member, in a separate mount namespace.

use std::{
    fs,
    io::{self, Write},
    path::{Path, PathBuf},
    process::Command,
};

use super::mounts::Mounts;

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
