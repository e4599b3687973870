//! Accepts the connections of a proxy.

use std::{net::SocketAddr, sync::Arc, time::Duration};

use anyhow::Context;
use futures_util::future::BoxFuture;
use quorate_net::tls::Socket;
use rustix::process::{Resource, getrlimit};
use tokio::{
    net::TcpListener,
    sync::{Notify, Semaphore},
    time::timeout,
};

/// Limit of connections. It is lower if file descriptors are scarce. Further clients wait.
const CONNECTIONS_MAX: u64 = 1 << 20;
/// File descriptors that are not used for connections.
const RESERVED_FILES: u64 = 32;
/// Pause after a failure to accept, and while the port is full.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

/// Notified when a port has reached its limit of connections, so that idle ones can close.
pub(crate) static PORT_IS_FULL: Notify = Notify::const_new();

/// The work of serving one connection.
pub(crate) type Serving = BoxFuture<'static, anyhow::Result<()>>;

/// An open port.
pub(crate) struct Listener {
    socket: TcpListener,
    pub address: SocketAddr,
}

impl Listener {
    /// Opens `host:port`, or `:port` on all interfaces.
    pub(crate) async fn bind(address: &str) -> anyhow::Result<Self> {
        let complete = if address.starts_with(':') {
            format!("0.0.0.0{address}")
        } else {
            address.to_owned()
        };
        let socket = TcpListener::bind(complete)
            .await
            .with_context(|| format!("cannot listen on {address}"))?;
        Ok(Self {
            address: socket.local_addr()?,
            socket,
        })
    }

    /// Serves each connection in a separate task.
    pub(crate) async fn run(self, serve: &dyn Fn(Socket) -> Serving) -> anyhow::Result<()> {
        let files = getrlimit(Resource::Nofile)
            .current
            .unwrap_or(u64::MAX)
            .saturating_sub(RESERVED_FILES);
        // A client may need a second connection, to a member.
        let slots = Arc::new(Semaphore::new(
            (files / 2).clamp(1, CONNECTIONS_MAX) as usize
        ));
        loop {
            if slots.available_permits() == 0 {
                PORT_IS_FULL.notify_waiters();
            }
            // The notification is repeated for connections that have sent their first request
            // since.
            let Ok(slot) = timeout(ACCEPT_PAUSE, Arc::clone(&slots).acquire_owned()).await else {
                continue;
            };
            let slot = slot?;
            match self.accept().await {
                Ok((socket, client)) => {
                    let serving = serve(socket);
                    tokio::spawn(async move {
                        if let Err(error) = serving.await {
                            tracing::debug!(%client, %error, "a connection has failed");
                        }
                        drop(slot);
                    });
                }
                Err(error) => {
                    tracing::warn!(%error, "cannot accept a connection");
                    tokio::time::sleep(ACCEPT_PAUSE).await;
                }
            }
        }
    }

    async fn accept(&self) -> std::io::Result<(Socket, SocketAddr)> {
        let (stream, client) = self.socket.accept().await?;
        let socket = Socket::Tcp(stream);
        socket.set_nodelay()?;
        socket.set_keepalive()?;
        Ok((socket, client))
    }
}
