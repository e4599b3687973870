//! One server process: started, paused, killed and restarted with the same flags.

use std::{
    env,
    fs::{self, File},
    os::unix::process::ExitStatusExt,
    path::{Path, PathBuf},
    process::{Child, Command, ExitStatus, Stdio},
    thread,
};

use rustix::process::Signal;

use super::{blocking, signals, wait::wait_for};

/// The log lines of a member and of a witness that have published themselves.
const READY: [&str; 2] = [
    "ready to serve client requests",
    "ready to vote as a witness",
];
/// Number of log lines that a failing test prints.
const LOG_LINES_SHOWN: usize = 60;

/// The server program, with the arguments before its flags.
#[derive(Clone, Debug)]
pub struct ServerCommand(Vec<String>);

impl ServerCommand {
    /// The program under test: the built binary, or the command line in `QUORATE_TEST_SERVER`.
    pub fn under_test() -> Self {
        Self::from_env("QUORATE_TEST_SERVER")
            .unwrap_or_else(|| Self(vec![env!("CARGO_BIN_EXE_quorate").into(), "serve".into()]))
    }

    /// Like [`Self::under_test`], but the built binary runs under the name `etcd`.
    pub fn under_test_as_etcd() -> Self {
        Self::from_env("QUORATE_TEST_SERVER")
            .unwrap_or_else(|| Self(vec![env!("CARGO_BIN_EXE_quorate").into(), "etcd".into()]))
    }

    /// Reads a command line from an environment variable. Words are separated by white space.
    pub fn from_env(variable: &str) -> Option<Self> {
        Some(Self::from_line(
            &env::var(variable)
                .ok()
                .filter(|line| !line.trim().is_empty())?,
        ))
    }

    /// Parses a command line. Words are separated by white space.
    pub fn from_line(line: &str) -> Self {
        Self(line.split_whitespace().map(str::to_owned).collect())
    }

    /// Whether `QUORATE_TEST_SERVER` names another server than the one that this package builds.
    pub fn is_reference_server() -> bool {
        Self::from_env("QUORATE_TEST_SERVER").is_some()
    }

    /// Wraps the command: `words` are a program and arguments that end by executing the command
    /// after them.
    pub fn behind(&self, words: Vec<String>) -> Self {
        Self(words.into_iter().chain(self.0.iter().cloned()).collect())
    }

    /// Appends flags that only this program gets.
    pub fn and(&self, flags: &[&str]) -> Self {
        Self(
            self.0
                .iter()
                .cloned()
                .chain(flags.iter().map(|&flag| flag.to_owned()))
                .collect(),
        )
    }

    /// Builds the process command with `flags` added.
    pub fn with(&self, flags: &[String]) -> Command {
        let mut command = Command::new(&self.0[0]);
        command.args(&self.0[1..]).args(flags);
        command
    }
}

/// The ports of a member.
#[derive(Clone, Copy, Debug)]
pub(super) struct Ports {
    pub client: u16,
    pub peer: u16,
    /// The port that other members connect to: `peer`, or that of a proxy in front of it.
    pub advertised_peer_port: u16,
}

/// A member process. Dropping it kills the process.
pub struct Member {
    pub name: String,
    pub client_port: u16,
    pub peer_port: u16,
    pub data_dir: PathBuf,
    command: ServerCommand,
    flags: Vec<String>,
    log: PathBuf,
    /// Length of the log when the current process was started.
    log_start: usize,
    child: Option<Child>,
    paused: bool,
}

impl Member {
    pub(super) fn new(
        command: ServerCommand,
        dir: &Path,
        name: &str,
        ports: Ports,
        more: &[String],
    ) -> Self {
        let data_dir = dir.join(name);
        let Ports {
            client: client_port,
            peer: peer_port,
            advertised_peer_port,
        } = ports;
        let client = format!("http://127.0.0.1:{client_port}");
        let peer = format!("http://127.0.0.1:{peer_port}");
        let mut flags = vec![
            format!("--name={name}"),
            format!("--data-dir={}", data_dir.display()),
            format!("--listen-client-urls={client}"),
            format!("--advertise-client-urls={client}"),
            format!("--listen-peer-urls={peer}"),
            format!("--initial-advertise-peer-urls=http://127.0.0.1:{advertised_peer_port}"),
        ];
        flags.extend_from_slice(more);
        let log = dir.join(format!("{name}.log"));
        let name = name.to_owned();
        Self {
            name,
            client_port,
            peer_port,
            data_dir,
            command,
            flags,
            log,
            log_start: 0,
            child: None,
            paused: false,
        }
    }

    /// Appends the flags that name the member, its cluster and its directory, for a command that
    /// makes the directory.
    pub fn creation_flags(&self, command: &[&str]) -> Vec<String> {
        let names = [
            "name",
            "data-dir",
            "initial-cluster",
            "initial-cluster-token",
            "initial-advertise-peer-urls",
        ];
        let is_for_creation = |flag: &&String| {
            names
                .iter()
                .any(|name| flag.starts_with(&format!("--{name}=")))
        };
        let flags = self.flags.iter().filter(is_for_creation).cloned();
        command
            .iter()
            .map(|&word| word.to_owned())
            .chain(flags)
            .collect()
    }

    /// Adds flags for the next start. If a flag is given twice, the last one counts.
    pub fn add_flags(&mut self, flags: &[&str]) {
        // A second directory is refused if it would hide the data of the first.
        let is_directory = |flag: &str| flag.starts_with("--data-dir=");
        if flags.iter().any(|flag| is_directory(flag)) {
            self.flags.retain(|flag| !is_directory(flag));
        }
        self.flags.extend(flags.iter().map(|&flag| flag.to_owned()));
    }

    /// Sets the cluster for the next start: `name=url,…`, and `new` or `existing`.
    pub fn set_initial_cluster(&mut self, initial_cluster: &str, state: &str) {
        self.flags.extend([
            format!("--initial-cluster={initial_cluster}"),
            format!("--initial-cluster-state={state}"),
        ]);
    }

    /// The peer URL, `http://127.0.0.1:PORT`.
    pub fn peer_url(&self) -> String {
        format!("http://127.0.0.1:{}", self.peer_port)
    }

    /// Replaces the server program for the next start.
    pub fn set_command(&mut self, command: ServerCommand) {
        self.command = command;
    }

    /// Whether the program is the one that this package builds.
    pub fn runs_quorate(&self) -> bool {
        self.command
            .0
            .iter()
            .any(|word| word == env!("CARGO_BIN_EXE_quorate"))
    }

    /// Makes a stopped member run `etcd` instead of `quorate` at its next start, or the reverse.
    pub fn swap(&mut self, etcd: &ServerCommand, quorate: &ServerCommand) {
        if self.runs_quorate() {
            let data = self.data_dir.display().to_string();
            let wal = self
                .flags
                .iter()
                .filter(|flag| flag.starts_with("--wal-dir"))
                .map(String::as_str);
            blocking::quorate(
                &["migrate", "export", "--in-place", &data]
                    .into_iter()
                    .chain(wal)
                    .collect::<Vec<_>>(),
            );
        }
        self.command = if self.runs_quorate() { etcd } else { quorate }.clone();
    }

    /// Wraps the server's command for the next start; see [`ServerCommand::behind`].
    pub fn wrap_command(&mut self, words: Vec<String>) {
        self.command = self.command.behind(words);
    }

    /// Starts the process without waiting. Its output is appended to the member's log.
    pub fn start(&mut self) {
        assert!(self.child.is_none(), "{} is already running", self.name);
        self.log_start = self.log_text().len();
        let log = File::options()
            .create(true)
            .append(true)
            .open(&self.log)
            .expect("the log file opens");
        // Many tests begin again on an emptied directory, so each run has another default marker.
        let state = self
            .log
            .with_file_name(format!(".state/{}", self.log_start));
        let child = self
            .command
            .with(&self.flags)
            .env("XDG_STATE_HOME", state)
            .stdin(Stdio::null())
            .stdout(log.try_clone().expect("the log file can be shared"))
            .stderr(log)
            // These variables would configure the server.
            .env_remove("ETCD_NAME")
            .env_remove("ETCD_DATA_DIR")
            .spawn()
            .unwrap_or_else(|error| panic!("cannot start {:?}: {error}", self.command));
        self.child = Some(child);
    }

    /// Waits until the current process is ready. If it exited instead, the error is its log.
    pub async fn ready(&mut self) -> Result<(), String> {
        let what = format!("{} is ready", self.name);
        wait_for(&what, async || {
            if self.is_ready() {
                return Some(Ok(()));
            }
            if let Some(status) = self.exited() {
                return Some(Err(format!(
                    "{} ended with {status}:\n{}",
                    self.name,
                    self.log_of_this_run()
                )));
            }
            None
        })
        .await
    }

    /// Whether the current process has logged that it is ready.
    pub fn is_ready(&self) -> bool {
        let log = self.log_of_this_run();
        READY.iter().any(|line| log.contains(line))
    }

    /// Starts the process and waits until it is ready.
    pub async fn restart(&mut self) {
        self.start();
        if let Err(text) = self.ready().await {
            panic!("{text}");
        }
    }

    /// Returns the exit status if the process has ended.
    pub fn exited(&mut self) -> Option<ExitStatus> {
        let status = self
            .child
            .as_mut()?
            .try_wait()
            .expect("a child can be waited for")?;
        self.child = None;
        Some(status)
    }

    /// Sends SIGKILL and waits for the end. Panics if the process had ended before.
    pub fn kill(&mut self) {
        if let Some(mut child) = self.child.take() {
            child.kill().expect("a child can be killed");
            let status = child.wait().expect("a child can be waited for");
            assert_eq!(
                status.signal(),
                Some(Signal::KILL.as_raw()),
                "{} had exited before it was killed: {status}",
                self.name
            );
        }
        self.paused = false;
    }

    /// Sends SIGTERM and waits for the end.
    pub async fn terminate(&mut self) -> ExitStatus {
        self.signal(Signal::TERM);
        let what = format!("{} exits after SIGTERM", self.name);
        wait_for(&what, async || self.exited()).await
    }

    /// Suspends the process until [`Member::resume`].
    pub fn pause(&mut self) {
        self.signal(Signal::STOP);
        self.paused = true;
    }

    pub fn resume(&mut self) {
        self.signal(Signal::CONT);
        self.paused = false;
    }

    pub fn is_running(&self) -> bool {
        self.child.is_some() && !self.paused
    }

    pub fn pid(&self) -> u32 {
        self.child
            .as_ref()
            .unwrap_or_else(|| panic!("{} is not running", self.name))
            .id()
    }

    /// The client address, `127.0.0.1:PORT`.
    pub fn endpoint(&self) -> String {
        format!("127.0.0.1:{}", self.client_port)
    }

    /// The flags of the server process.
    pub fn flags(&self) -> &[String] {
        &self.flags
    }

    /// The processor time that the process has used, in clock ticks. Other processes do not affect
    /// it.
    pub fn cpu_ticks(&self) -> u64 {
        let stat = fs::read_to_string(format!("/proc/{}/stat", self.pid()))
            .expect("the process has a status");
        let (_, after_name) = stat.rsplit_once(") ").expect("the name is in brackets");
        // The fields `utime` and `stime`.
        after_name
            .split(' ')
            .skip(11)
            .take(2)
            .map(|ticks| ticks.parse::<u64>().expect("a number"))
            .sum()
    }

    /// The log of all runs of this member.
    pub fn log_text(&self) -> String {
        fs::read(&self.log).map_or_default(|bytes| String::from_utf8_lossy(&bytes).into_owned())
    }

    /// Resident anonymous memory in bytes (`RssAnon` in `/proc`), without file pages.
    pub fn anonymous_bytes(&self) -> u64 {
        let status = fs::read_to_string(format!("/proc/{}/status", self.pid()))
            .expect("the process has a status");
        let line = status
            .lines()
            .find(|line| line.starts_with("RssAnon:"))
            .expect("a running process has memory");
        let kib: u64 = line
            .split_whitespace()
            .nth(1)
            .and_then(|word| word.parse().ok())
            .expect("a number of kilobytes");
        kib * 1024
    }

    pub fn log_of_this_run(&self) -> String {
        self.log_text()
            .get(self.log_start..)
            .unwrap_or_default()
            .to_owned()
    }

    pub fn signal(&self, signal: Signal) {
        signals::send(self.pid(), signal);
    }
}

impl Drop for Member {
    fn drop(&mut self) {
        if let Some(mut child) = self.child.take() {
            // Errors do not matter here: the process is a child that was not waited for.
            let _ = child.kill();
            let _ = child.wait();
        }
        if thread::panicking() {
            let text = self.log_text();
            let lines: Vec<&str> = text.lines().collect();
            eprintln!(
                "--- last lines in the log of {} ({} lines in total)",
                self.name,
                lines.len()
            );
            for line in &lines[lines.len().saturating_sub(LOG_LINES_SHOWN)..] {
                eprintln!("{}", line.chars().take(600).collect::<String>());
            }
        }
    }
}
