//! The everyday loads from which the profile is recorded. All members listen on loopback.

use std::{
    net::TcpListener,
    path::{Path, PathBuf},
    process::{Child, Command},
};

use anyhow::{Context, Result, ensure};
use rustix::process::{Pid, Signal, kill_process};

use crate::commands::run;

/// Arguments of `quorate bench` for the most frequent requests. Each load sends 30,000.
const FREQUENT_LOADS: &[&str] = &[
    "load --val-size 256 --clients 100 --overwrite",
    "put --val-size 256 --key-space-size 1000000 --clients 300 --overwrite",
    "txn --txn-ops 10 --val-size 256 --key-space-size 10000 --clients 100 --overwrite",
    "range --key-space-size 1000 --clients 300",
    "range --key-space-size 1000 --consistency s --clients 300",
    "lease --clients 300",
    "kubernetes --clients 100",
];
/// Each of these loads sends 4,000 requests.
const OTHER_LOADS: &[&str] = &[
    "put",
    "range --prefix --limit 100 --clients 10",
    "stm --keys 1000 --clients 10",
    "watch --streams 3 --watchers-per-stream 30 --clients 10",
];
/// The loads of `quorate bench objects`. The first one writes the objects for the others.
const OBJECT_LOADS: &[&str] = &[
    "create",
    "count",
    "page",
    "folder",
    "keys",
    "key-history",
    "folder-history",
    "hash",
    "compact",
    "deleted",
];
const MAINTENANCE: &[&str] = &[
    "member list",
    "endpoint status",
    "endpoint health",
    "get --prefix /quorate-bench/",
    "defrag",
];
const ENABLE_USERS: &[&str] = &[
    "user add root:secret",
    "role add root",
    "user grant-role root root",
    "auth enable",
];

/// Runs the loads on three members without TLS, and on one member with TLS and users.
///
/// All files are written below `dir`. Returns the directory with the counts of all processes.
pub(crate) fn record(program: &Path, dir: &Path) -> Result<PathBuf> {
    let quorate = Quorate { program, dir };

    let plain = Cluster::start(quorate, "http", 3)?;
    plain.send_loads("")?;
    plain.stop()?;

    let secure = Cluster::start(quorate, "https", 1)?;
    for command in ENABLE_USERS {
        secure.client(&format!("{command} --command-timeout 1m"))?;
    }
    secure.send_loads("--user root:secret")?;
    secure.client("snapshot save backup.db --user root:secret")?;
    secure.stop()?;

    Ok(quorate.counts_dir())
}

/// The binary that counts its branches, and the directory in which it runs.
#[derive(Clone, Copy)]
struct Quorate<'a> {
    program: &'a Path,
    dir: &'a Path,
}

impl Quorate<'_> {
    fn counts_dir(self) -> PathBuf {
        self.dir.join("counts")
    }

    /// Returns a command with these arguments, which are separated by spaces.
    fn command(self, arguments: &str) -> Command {
        let mut command = Command::new(self.program);
        command
            .args(arguments.split_whitespace())
            .current_dir(self.dir)
            // Variables such as ETCDCTL_ENDPOINTS could name a real cluster.
            .env_clear()
            .env("LLVM_PROFILE_FILE", self.counts_dir().join("%m.profraw"));
        command
    }
}

/// Running members. Dropping this kills them.
struct Cluster<'a> {
    quorate: Quorate<'a>,
    members: Vec<Child>,
    /// The flags with which a client reaches the members.
    connection_flags: String,
}

impl<'a> Cluster<'a> {
    /// Starts the members, and waits until each of them serves.
    fn start(quorate: Quorate<'a>, scheme: &str, size: usize) -> Result<Self> {
        let urls = free_urls(scheme, 2 * size)?;
        let (client_urls, peer_urls) = urls.split_at(size);
        let name_of = |index: usize| format!("{scheme}-{index}");
        let founders: Vec<String> = (0..size)
            .map(|index| format!("{}={}", name_of(index), peer_urls[index]))
            .collect();

        let mut flags = String::from("--dial-timeout 1m");
        if scheme == "https" {
            flags += " --insecure-skip-tls-verify";
        }
        let mut cluster = Self {
            quorate,
            members: Vec::new(),
            connection_flags: format!("{flags} --endpoints {}", client_urls.join(",")),
        };
        for index in 0..size {
            let member = quorate
                .command("serve --auto-tls --peer-auto-tls --bcrypt-cost 4")
                .args(["--election-timeout", "3000", "--log-level", "error"])
                .args(["--name", &name_of(index)])
                .args(["--initial-cluster", &founders.join(",")])
                .args(["--listen-client-urls", &client_urls[index]])
                .args(["--advertise-client-urls", &client_urls[index]])
                .args(["--listen-peer-urls", &peer_urls[index]])
                .args(["--initial-advertise-peer-urls", &peer_urls[index]])
                .spawn()
                .context("cannot start a member")?;
            cluster.members.push(member);
        }
        for url in client_urls {
            let read = format!("get key --command-timeout 1m {flags} --endpoints {url}");
            run(&mut quorate.command(&read))?;
        }
        Ok(cluster)
    }

    /// Sends all loads. `login` has the flags that name the user, if there is one.
    fn send_loads(&self, login: &str) -> Result<()> {
        let bench = |load: String| self.client(&format!("bench {load} --timeout 1m {login}"));
        for load in FREQUENT_LOADS {
            bench(format!("{load} --conns 12 --total 30000"))?;
        }
        for load in OTHER_LOADS {
            bench(format!("{load} --total 4000"))?;
        }
        for load in OBJECT_LOADS {
            bench(format!(
                "objects {load} --overwrite --compact-all --objects 4000 --clients 4 --total 12"
            ))?;
        }
        for command in MAINTENANCE {
            self.client(&format!("{command} --command-timeout 1m {login}"))?;
        }
        Ok(())
    }

    /// Runs a client command against all members, and discards its output.
    fn client(&self, arguments: &str) -> Result<()> {
        let arguments = format!("{arguments} {}", self.connection_flags);
        run(&mut self.quorate.command(&arguments))?;
        Ok(())
    }

    /// Stops the members normally. A killed process would not write its counts.
    fn stop(mut self) -> Result<()> {
        for member in &mut self.members {
            kill_process(Pid::from_child(member), Signal::TERM)?;
            let status = member.wait()?;
            ensure!(status.success(), "a member ended with {status}");
        }
        Ok(())
    }
}

impl Drop for Cluster<'_> {
    fn drop(&mut self) {
        for member in &mut self.members {
            if let Err(error) = member.kill().and_then(|()| member.wait()) {
                eprintln!("cannot end the process {}: {error}", member.id());
            }
        }
    }
}

/// Returns URLs with different ports that are free at this moment.
fn free_urls(scheme: &str, count: usize) -> Result<Vec<String>> {
    // The listeners stay open until the end, so that no port is chosen twice.
    let mut listeners = Vec::new();
    for _ in 0..count {
        listeners.push(TcpListener::bind("127.0.0.1:0")?);
    }
    listeners
        .iter()
        .map(|listener| Ok(format!("{scheme}://{}", listener.local_addr()?)))
        .collect()
}
