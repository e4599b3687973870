//! A separate mount namespace, whose mounts end with the test.
//!
//! A helper process holds the namespace. Programs are started in it with `nsenter`, which executes
//! them. Other processes reach its files through the helper's `/proc/PID/root`.

use std::{
    ffi::OsStr,
    io::{self, Read},
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
};

pub struct Mounts {
    helper: Child,
    has_own_users: bool,
}

impl Mounts {
    /// Creates a namespace for file systems in memory. That needs no privileges if the kernel allows
    /// user namespaces.
    pub fn unprivileged() -> Self {
        let created = Self::create(true).or_else(|_| Self::create(false));
        created.unwrap_or_else(|error| {
            panic!("cannot create a mount namespace: {error}; install util-linux, and allow user namespaces or run as root")
        })
    }

    /// Creates a namespace for any file system.
    pub fn privileged() -> Self {
        Self::create(false).unwrap_or_else(|error| {
            panic!("cannot create a mount namespace: {error}; install util-linux, and run as root")
        })
    }

    fn create(has_own_users: bool) -> io::Result<Self> {
        let mut helper = Command::new("unshare")
            .args(has_own_users.then_some("--map-root-user"))
            .args(["--mount", "sh", "-c", "echo; exec cat"])
            .stdin(Stdio::piped()) // closed when this process ends, which ends the helper
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()?;
        let output = helper.stdout.as_mut().expect("standard output is a pipe");
        if output.read_exact(&mut [0]).is_err() {
            let errors = helper.wait_with_output()?.stderr;
            return Err(io::Error::other(String::from_utf8_lossy(&errors).trim()));
        }
        Ok(Self {
            helper,
            has_own_users,
        })
    }

    /// The command that runs its arguments in the namespace.
    pub fn command_prefix(&self) -> Vec<String> {
        let mut words = vec!["nsenter", "--mount"];
        if self.has_own_users {
            words.extend(["--user", "--preserve-credentials"]);
        }
        let target = self.helper.id().to_string();
        words.extend(["--target", &target, "--"]);
        words.into_iter().map(str::to_owned).collect()
    }

    /// Prepares to run a program in the namespace.
    pub fn command(&self, program: impl AsRef<OsStr>) -> Command {
        let prefix = self.command_prefix();
        let mut command = Command::new(&prefix[0]);
        command.args(&prefix[1..]).arg(program);
        command
    }

    /// Runs a program in the namespace, with `paths` as its last arguments. Panics if it fails.
    pub fn run(&self, line: &str, paths: &[&Path]) {
        let mut words = line.split(' ');
        let mut command = self.command(words.next().expect("a line has a word"));
        let output = command.args(words).args(paths).output().unwrap();
        let errors = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.success(), "{line}: {errors}");
    }

    /// Returns the path at which other processes find this file of the namespace.
    pub fn inside(&self, path: &Path) -> PathBuf {
        Path::new("/proc")
            .join(self.helper.id().to_string())
            .join("root")
            .join(path.strip_prefix("/").unwrap_or(path))
    }
}

impl Drop for Mounts {
    fn drop(&mut self) {
        // Errors do not matter here: the process is a child that was not waited for.
        let _ = self.helper.kill();
        let _ = self.helper.wait();
    }
}
