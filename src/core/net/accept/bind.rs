//! Opens a TCP port as Go's `net.Listen` does.

use std::{
    io,
    net::{Ipv4Addr, Ipv6Addr, SocketAddr},
};

use socket2::SockRef;
use tokio::net::{TcpListener, TcpSocket};

/// The kernel lowers this to its own limit of connections that wait to be accepted.
const BACKLOG: u32 = i32::MAX as u32;

/// Listens on an address. Must run in a tokio runtime.
///
/// `0.0.0.0` and `[::]` both accept IPv4 and IPv6, or only IPv4 on a machine without IPv6.
///
/// # Errors
/// That of the system, such as `AddrInUse`.
pub fn bind_tcp(address: SocketAddr, reuses_port: bool) -> io::Result<TcpListener> {
    let (socket, address) = match address {
        _ if address.ip().is_unspecified() => match socket_for_both_families() {
            Ok(socket) => (socket, (Ipv6Addr::UNSPECIFIED, address.port()).into()),
            Err(_) => (
                TcpSocket::new_v4()?,
                (Ipv4Addr::UNSPECIFIED, address.port()).into(),
            ),
        },
        SocketAddr::V4(_) => (TcpSocket::new_v4()?, address),
        SocketAddr::V6(_) => (TcpSocket::new_v6()?, address),
    };
    // Without this option, a restart would fail while old connections are in TIME_WAIT. A port with
    // another listener is still refused.
    socket.set_reuseaddr(true)?;
    socket.set_reuseport(reuses_port)?;
    socket.bind(address)?;
    socket.listen(BACKLOG)
}

fn socket_for_both_families() -> io::Result<TcpSocket> {
    let socket = TcpSocket::new_v6()?;
    SockRef::from(&socket).set_only_v6(false)?;
    Ok(socket)
}
