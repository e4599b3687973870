//! Free loopback ports for servers.
//!
//! The ports lie below the kernel's range for outgoing connections, for two reasons:
//!
//! - A restarted member must find its port free.
//! - A client that dials a closed port must not connect to itself.
//!
//! `QUORATE_TEST_PORTS=LOW-HIGH` narrows the range. Each process begins at a different port, so
//! that parallel runs rarely collide. If a server still finds its port taken, the cluster restarts
//! with new ports.

use std::{
    env,
    net::Ipv4Addr,
    process,
    sync::{
        LazyLock,
        atomic::{AtomicU32, Ordering},
    },
};

use tokio::net::TcpSocket;

/// The range `[low, high)`.
static RANGE: LazyLock<(u32, u32)> = LazyLock::new(|| match env::var("QUORATE_TEST_PORTS") {
    Ok(text) => {
        let (low, high) = text
            .split_once('-')
            .expect("QUORATE_TEST_PORTS is LOW-HIGH");
        (
            low.parse().expect("a port"),
            high.parse::<u32>().expect("a port") + 1,
        )
    }
    Err(_) => (23_000, 32_000),
});

static NEXT: LazyLock<AtomicU32> = LazyLock::new(|| AtomicU32::new(process::id().wrapping_mul(37)));

/// Returns `count` different ports on which no process listens now. A port is not returned again
/// before the range is exhausted.
pub fn free_ports(count: usize) -> Vec<u16> {
    let (low, high) = *RANGE;
    let mut found = Vec::with_capacity(count);
    for _ in low..high {
        let port = low + NEXT.fetch_add(1, Ordering::Relaxed) % (high - low);
        let port = u16::try_from(port).expect("the range holds ports");
        if is_free(port) {
            found.push(port);
            if found.len() == count {
                return found;
            }
        }
    }
    panic!("no {count} free ports in {low}-{high}");
}

/// Probes without listening. A child of another test has a copy of the socket until its `exec`, and
/// a listening one would block the port.
fn is_free(port: u16) -> bool {
    let socket = TcpSocket::new_v4().expect("a socket can be made");
    socket.set_reuseaddr(true).expect("the option exists");
    socket.bind((Ipv4Addr::LOCALHOST, port).into()).is_ok()
}
