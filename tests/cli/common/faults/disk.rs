//! Small disks: one tmpfs for each member, in a separate mount namespace.
//!
//! A helper process holds the namespace. Members are started in it with `nsenter`, which executes
//! the server. Other processes reach the disks through the helper's `/proc/PID/root`. No privileges
//! are needed if the kernel allows user namespaces.

use std::{
    fs,
    io::{self, Read, Write},
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
};

const FILLER: &str = "filler";

/// Flags of `unshare`: without privileges, and for root if user namespaces are disabled.
const UNSHARE_FLAGS: [&[&str]; 2] = [&["--user", "--mount"], &["--mount"]];

pub struct SmallDisks {
    helper: Child,
    unshare_flags: &'static [&'static str],
}

impl SmallDisks {
    /// Mounts a small disk at each of `dirs`. Panics if this machine does not allow it.
    pub fn mount(dirs: &[PathBuf], disk_mib: u32) -> Self {
        dirs.iter().for_each(|dir| fs::create_dir_all(dir).unwrap());
        let [unprivileged, privileged] = UNSHARE_FLAGS;
        let mounted = Self::start_helper(unprivileged, dirs, disk_mib)
            .or_else(|_| Self::start_helper(privileged, dirs, disk_mib));
        mounted.unwrap_or_else(|error| {
            panic!("cannot mount a small disk: {error}; install util-linux, and allow user namespaces or run as root")
        })
    }

    fn start_helper(
        unshare_flags: &'static [&'static str],
        dirs: &[PathBuf],
        disk_mib: u32,
    ) -> io::Result<Self> {
        let script = format!(
            "set -e; for dir in \"$@\"; do mount -t tmpfs -o size={disk_mib}m,mode=700 none \"$dir\"; done; echo mounted; exec cat"
        );
        let mut unshare = Command::new("unshare");
        unshare.args(unshare_flags);
        if unshare_flags.contains(&"--user") {
            unshare.arg("--map-root-user");
        }
        let mut helper = unshare
            .args(["sh", "-c", &script, "sh"])
            .args(dirs)
            .stdin(Stdio::piped()) // closed when this process ends, which ends the helper and removes the disks
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()?;
        let mut output = [0; 8];
        let read = helper
            .stdout
            .as_mut()
            .expect("standard output is a pipe")
            .read_exact(&mut output);
        if read.is_err() {
            helper.wait()?;
            let mut text = String::new();
            helper
                .stderr
                .take()
                .expect("standard error is a pipe")
                .read_to_string(&mut text)?;
            return Err(io::Error::other(text.trim().to_owned()));
        }
        Ok(Self {
            helper,
            unshare_flags,
        })
    }

    /// The command that runs its arguments in the namespace.
    pub fn command_prefix(&self) -> Vec<String> {
        let mut words = vec!["nsenter"];
        words.extend(self.unshare_flags);
        if self.unshare_flags.contains(&"--user") {
            words.push("--preserve-credentials");
        }
        let target = self.helper.id().to_string();
        words.extend(["--target", &target, "--"]);
        words.into_iter().map(str::to_owned).collect()
    }

    /// Fills the disk at `dir` until at most `left_bytes` are free.
    pub fn fill(&self, dir: &Path, left_bytes: u64) -> io::Result<()> {
        let inside = self.inside(dir);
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
        fs::remove_file(self.inside(dir).join(FILLER))
    }

    /// Copies `dir` to `target`, which is not on the small disk.
    pub fn save(&self, dir: &Path, target: &Path) -> io::Result<()> {
        let status = Command::new("cp")
            .arg("-r")
            .arg(self.inside(dir))
            .arg(target)
            .status()?;
        if status.success() {
            Ok(())
        } else {
            Err(io::Error::other(format!("cp ended with {status}")))
        }
    }

    fn inside(&self, dir: &Path) -> PathBuf {
        Path::new("/proc")
            .join(self.helper.id().to_string())
            .join("root")
            .join(dir.strip_prefix("/").unwrap_or(dir))
    }
}

impl Drop for SmallDisks {
    fn drop(&mut self) {
        // Errors do not matter here: the process is a child that was not waited for.
        let _ = self.helper.kill();
        let _ = self.helper.wait();
    }
}
