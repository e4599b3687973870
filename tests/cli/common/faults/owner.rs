//! Finds the process at the other end of a local connection.
//!
//! All members connect to the same address of a member, because its id is derived from that
//! address. So a proxy cannot identify callers by port. `/proc/net/tcp` names the socket of a
//! connection, and `/proc/PID/fd` the process that owns the socket.

use std::{
    fs::{self, File},
    io::{BufRead, BufReader},
};

/// Returns the index in `pids` of the process that owns the connection from `127.0.0.1:local` to
/// `127.0.0.1:remote`, or `None` if the connection is closed.
pub fn owner(local: u16, remote: u16, pids: &[Option<u32>]) -> Option<usize> {
    let socket = format!("socket:[{}]", inode(local, remote)?);
    pids.iter()
        .position(|pid| pid.is_some_and(|pid| holds(pid, &socket)))
}

/// Reads no further than necessary, because the kernel is slow to list its sockets.
fn inode(local: u16, remote: u16) -> Option<String> {
    let addresses = format!(": 0100007F:{local:04X} 0100007F:{remote:04X} ");
    let table = BufReader::new(File::open("/proc/net/tcp").ok()?);
    let line = table
        .lines()
        .map_while(Result::ok)
        .find(|line| line.contains(&addresses))?;
    line.split_whitespace().nth(9).map(str::to_owned)
}

fn holds(pid: u32, socket: &str) -> bool {
    let Ok(files) = fs::read_dir(format!("/proc/{pid}/fd")) else {
        return false;
    };
    files
        .flatten()
        .any(|file| fs::read_link(file.path()).is_ok_and(|target| target.as_os_str() == socket))
}
