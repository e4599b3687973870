//! The port of a proxy: its address, and its limit of connections.

use std::{io, net::SocketAddr, sync::Arc, time::Duration};

use anyhow::Context;
use futures_util::future::BoxFuture;
use quorate_net::{
    accept::{self, Accepted, Acceptor, ConnectionTask, Slots, remote_name},
    tls::{ServerTls, Socket},
};
use rustix::process::{Resource, getrlimit};
use tokio::{
    net::{TcpListener, lookup_host},
    sync::Notify,
    task::JoinSet,
};

use crate::freezes::Freezes;

/// Limit of connections. It is lower if file descriptors are scarce. Further clients wait.
const CONNECTIONS_MAX: u64 = 1 << 20;
/// File descriptors that are not used for connections.
const RESERVED_FILES: u64 = 32;
/// Interval at which [`Listener::is_full`] is repeated, for connections that became idle since.
const FULL_INTERVAL: Duration = Duration::from_millis(100);

/// The work of serving one connection.
pub type Serving = BoxFuture<'static, anyhow::Result<()>>;

/// An open port.
pub struct Listener {
    socket: TcpListener,
    /// The address that the port is bound to.
    pub address: SocketAddr,
    /// Notified when the port has reached its limit of connections, so that idle ones can close.
    pub(crate) is_full: Arc<Notify>,
}

impl Listener {
    /// Opens `host:port`, or `:port` on all interfaces.
    ///
    /// # Errors
    /// If the address is malformed or does not resolve, or the port cannot be bound, for example
    /// because it is in use.
    pub async fn bind(address: &str) -> anyhow::Result<Self> {
        let complete = if address.starts_with(':') {
            format!("0.0.0.0{address}")
        } else {
            address.to_owned()
        };
        let bind = async {
            // Like Go, it prefers IPv4 if a name has several addresses.
            let found = lookup_host(complete).await?.min_by_key(SocketAddr::is_ipv6);
            accept::bind_tcp(found.ok_or(io::ErrorKind::AddrNotAvailable)?, false)
        };
        let socket = bind
            .await
            .with_context(|| format!("cannot listen on {address}"))?;
        Ok(Self {
            address: socket.local_addr()?,
            socket,
            is_full: Arc::default(),
        })
    }

    /// Serves each connection in a separate task.
    ///
    /// # Errors
    /// If a thread cannot be started. Otherwise it never returns. A failed connection is only logged.
    pub async fn run(self, serve: &dyn Fn(Socket) -> Serving) -> anyhow::Result<()> {
        self.run_with_tls(None, &|accepted| serve(accepted.socket))
            .await
    }

    /// Like [`Self::run`], for a port that may have TLS. `serve` does the handshake.
    pub(crate) async fn run_with_tls(
        self,
        tls: Option<Arc<ServerTls>>,
        serve: &dyn Fn(Accepted) -> Serving,
    ) -> anyhow::Result<()> {
        let mut listener = accept::Listener::from(self.socket);
        listener.tls = tls;
        let slots = Slots::new(connections_max())
            .closing_idle(FULL_INTERVAL, move || self.is_full.notify_waiters());
        let freezes = Freezes::watch().context("cannot start a thread")?;
        let task_for = |accepted: Accepted| {
            let client = remote_name(accepted.remote);
            let serving = accepted.prepare().map(serve);
            let freezes = Arc::clone(&freezes);
            ConnectionTask::on_this_runtime(async move {
                let ended = match serving {
                    Ok(serving) => freezes.serve_until_frozen(serving).await,
                    Err(error) => Err(error.into()),
                };
                if let Err(error) = ended {
                    tracing::debug!(%client, %error, "a connection has failed");
                }
            })
        };
        let acceptor = Acceptor::new(vec![listener]);
        match acceptor.serve(&slots, &mut JoinSet::new(), task_for).await {}
    }
}

fn connections_max() -> usize {
    let files_max = getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX);
    let files = files_max.saturating_sub(RESERVED_FILES);
    // A client may need a second connection, to a member.
    (files / 2).clamp(1, CONNECTIONS_MAX) as usize
}
