//! Outgoing TCP connections, to any of a host's addresses or through a proxy.

use std::{
    io,
    net::{IpAddr, SocketAddr},
    sync::LazyLock,
    task::{Context, Poll},
    time::Duration,
};

use futures_util::{FutureExt, future::BoxFuture};
use http::Uri;
use hyper_util::{
    client::{
        legacy::connect::proxy::Tunnel,
        proxy::matcher::{Intercept, Matcher},
    },
    rt::TokioIo,
};
use tokio::{
    net::{TcpSocket, TcpStream},
    time::timeout,
};
use tower_service::Service;

use crate::{
    attempts::{first_result, first_success},
    host_names,
};

/// An attempt has this head start before the next address is tried too (RFC 8305, section 5).
const HEAD_START: Duration = Duration::from_millis(250);
/// Linux repeats a lost SYN only after a second. Further attempts find the end of an outage sooner.
/// They are at least [`HEAD_START`] apart.
const ATTEMPTS_PER_TIMEOUT: u32 = 20;

/// The variables of the environment that Go reads for HTTPS and for gRPC.
static PROXY: LazyLock<Matcher> = LazyLock::new(|| {
    let variable = |name: &str| {
        let values = [name.to_owned(), name.to_lowercase()].map(std::env::var);
        values
            .into_iter()
            .flatten()
            .find(|value| !value.is_empty())
            .unwrap_or_default()
    };
    Matcher::builder()
        .all(variable("HTTPS_PROXY"))
        .no(variable("NO_PROXY"))
        .build_lossy()
});

/// How TCP connections are made.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct TcpDialer {
    /// The time limit of a handshake with one address.
    pub timeout: Option<Duration>,
    /// The local address, for remote addresses of its family.
    pub source: Option<IpAddr>,
    /// Whether the proxy in `HTTPS_PROXY` is tried beside the direct way.
    pub may_use_proxy: bool,
}

impl TcpDialer {
    /// Connects to the host and the port of a URL.
    pub(crate) async fn connect(self, uri: &Uri) -> io::Result<TcpStream> {
        let direct = self.connect_directly(uri);
        match self.proxy_for(uri) {
            Some(proxy) => {
                let through_proxy = self.connect_through(proxy, uri);
                first_connection([direct.boxed(), through_proxy.boxed()]).await
            }
            None => direct.await,
        }
    }

    fn proxy_for(self, uri: &Uri) -> Option<Intercept> {
        let host = host_of(uri);
        let is_local = host == "localhost" || host.parse().is_ok_and(|ip: IpAddr| ip.is_loopback());
        if is_local || !self.may_use_proxy {
            return None;
        }
        PROXY.intercept(uri)
    }

    async fn connect_through(self, proxy: Intercept, uri: &Uri) -> io::Result<TcpStream> {
        let mut tunnel = Tunnel::new(proxy.uri().clone(), self);
        if let Some(login) = proxy.basic_auth() {
            tunnel = tunnel.with_auth(login.clone());
        }
        let connected = tunnel.call(uri.clone()).await;
        connected.map(TokioIo::into_inner).map_err(|error| {
            io::Error::other(format!("through the proxy {}: {error}", proxy.uri()))
        })
    }

    async fn connect_directly(self, uri: &Uri) -> io::Result<TcpStream> {
        let is_tls = uri.scheme_str() == Some("https");
        let port = uri.port_u16().unwrap_or(if is_tls { 443 } else { 80 });
        let mut addresses = host_names::look_up(&host_of(uri)).await?.to_vec();
        addresses
            .iter_mut()
            .for_each(|address| address.set_port(port));
        // If one family is cut off, the other is tried second.
        let is_of_other_family = |address: &SocketAddr| address.is_ipv4() != addresses[0].is_ipv4();
        if let Some(other) = addresses.iter().position(is_of_other_family) {
            addresses[1..=other].rotate_right(1);
        }
        let attempts: Vec<_> = addresses
            .into_iter()
            .map(|address| self.connect_to(address))
            .collect();
        first_connection(attempts).await
    }

    /// Connects to one address. Within the timeout, up to [`ATTEMPTS_PER_TIMEOUT`] handshakes begin.
    async fn connect_to(self, address: SocketAddr) -> io::Result<TcpStream> {
        let Some(limit) = self.timeout else {
            return self.handshake(address).await;
        };
        let pause = HEAD_START.max(limit / ATTEMPTS_PER_TIMEOUT);
        let handshakes = first_result(|| self.handshake(address), pause);
        timeout(limit, handshakes).await?
    }

    async fn handshake(self, address: SocketAddr) -> io::Result<TcpStream> {
        let socket = match address {
            SocketAddr::V4(_) => TcpSocket::new_v4()?,
            SocketAddr::V6(_) => TcpSocket::new_v6()?,
        };
        if let Some(source) = self
            .source
            .filter(|source| source.is_ipv4() == address.is_ipv4())
        {
            socket.bind((source, 0).into())?;
        }
        socket.connect(address).await
    }
}

/// [`Tunnel`] connects to its proxy with this.
impl Service<Uri> for TcpDialer {
    type Response = TokioIo<TcpStream>;
    type Error = io::Error;
    type Future = BoxFuture<'static, io::Result<Self::Response>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, proxy: Uri) -> Self::Future {
        let dialer = *self;
        Box::pin(async move { dialer.connect_directly(&proxy).await.map(TokioIo::new) })
    }
}

/// Returns the host of a URL, without brackets. The zone of an IPv6 address follows a `%`.
pub(crate) fn host_of(uri: &Uri) -> String {
    let host = uri.host().unwrap_or_default();
    host.trim_start_matches('[')
        .trim_end_matches(']')
        .replacen("%25", "%", 1)
}

/// Returns the first connection that an attempt makes, or the error of the first attempt. A timeout
/// outranks that, since the other side may still be there.
async fn first_connection<F: Future<Output = io::Result<TcpStream>>>(
    attempts: impl IntoIterator<Item = F>,
) -> io::Result<TcpStream> {
    first_success(attempts, HEAD_START).await.map_err(|errors| {
        let errors = errors.into_iter();
        let best = errors.min_by_key(|error| error.kind() != io::ErrorKind::TimedOut);
        best.expect("there is at least one attempt")
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn host_keeps_its_zone() {
        assert_eq!(
            host_of(&Uri::from_static("http://[fe80::1%25eth0]:1")),
            "fe80::1%eth0"
        );
    }
}
