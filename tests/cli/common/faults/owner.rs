//! Finds the process at the other end of a local connection.
//!
//! All members connect to the same address of a member, because its id is derived from that
//! address. So a proxy cannot identify callers by port. The kernel names the socket of a connection,
//! and `/proc/PID/fd` the process that owns the socket.

use std::{
    fs,
    io::{Read, Write},
};

use socket2::{Socket, Type};

// The numbers and layouts are those of the manual page sock_diag(7).
const AF_NETLINK: i32 = 16;
const NETLINK_SOCK_DIAG: i32 = 4;
const SOCK_DIAG_BY_FAMILY: u16 = 20;
const NLM_F_REQUEST: u16 = 1;
const REQUEST_BYTES: u32 = 72;
const INODE_OFFSET: usize = 84;

/// Returns the index in `pids` of the process that owns the connection from `127.0.0.1:local` to
/// `127.0.0.1:remote`, or `None` if the connection is closed.
pub fn owner(local: u16, remote: u16, pids: &[Option<u32>]) -> Option<usize> {
    let socket = format!("socket:[{}]", inode(local, remote)?);
    pids.iter()
        .position(|pid| pid.is_some_and(|pid| holds(pid, &socket)))
}

/// Asks for the one socket. Reading `/proc/net/tcp` takes seconds while many tests run.
fn inode(local: u16, remote: u16) -> Option<u32> {
    let loopback = [127, 0, 0, 1, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0];
    let request: [&[u8]; 12] = [
        &REQUEST_BYTES.to_ne_bytes(),
        &SOCK_DIAG_BY_FAMILY.to_ne_bytes(),
        &NLM_F_REQUEST.to_ne_bytes(),
        // The sequence number and the sender.
        &[0; 8],
        // IPv4 and TCP, without extensions, and in any state.
        &[2, 6, 0, 0],
        &[0xff; 4],
        &local.to_be_bytes(),
        &remote.to_be_bytes(),
        &loopback,
        &loopback,
        // Any interface, and no cookie.
        &[0; 4],
        &[0xff; 8],
    ];
    let protocol = Some(NETLINK_SOCK_DIAG.into());
    let mut kernel = Socket::new(AF_NETLINK.into(), Type::DGRAM, protocol).unwrap();
    let mut response = [0; 512];
    kernel.write_all(&request.concat()).unwrap();
    assert!(kernel.read(&mut response).unwrap() > 0);
    let is_found = response[4..6] == SOCK_DIAG_BY_FAMILY.to_ne_bytes();
    is_found.then(|| u32::from_ne_bytes(*response[INODE_OFFSET..].first_chunk().unwrap()))
}

fn holds(pid: u32, socket: &str) -> bool {
    let Ok(files) = fs::read_dir(format!("/proc/{pid}/fd")) else {
        return false;
    };
    files
        .flatten()
        .any(|file| fs::read_link(file.path()).is_ok_and(|target| target.as_os_str() == socket))
}
