//! Outgoing connections by URL: `http`, `https`, `unix` and `unixs`.

use std::{
    io,
    net::IpAddr,
    path::PathBuf,
    pin::Pin,
    sync::Arc,
    task::{Context, Poll},
    time::Duration,
};

use http::Uri;
use hyper_util::{
    client::legacy::connect::{Connected, Connection},
    rt::TokioIo,
};
use tokio::{io::AsyncReadExt, net::UnixStream};
use tokio_rustls::TlsConnector;
use tower_service::Service;

use super::{
    client::ClientTls,
    handshake_error::{handshake_failed, is_rejection},
    stream::{Socket, Stream},
};
use crate::{
    host_names,
    tcp::{TcpDialer, host_of},
};

/// The error of a step that has exceeded its [time limit](Connector::with_step_timeout).
pub const NO_ANSWER: &str = "no answer in time";
/// Server name for connections to a Unix socket.
const LOCAL_NAME: &str = "localhost";

/// Why a URL cannot be used.
#[derive(Clone, Debug, thiserror::Error, PartialEq, Eq)]
pub enum UrlRefused {
    #[error("{0:?} is not an address such as http://127.0.0.1:2379")]
    Malformed(String),
    /// The URL needs TLS, but there is no TLS configuration.
    #[error("{0} needs TLS, which is not set up here")]
    NeedsTls(String),
}

/// Connects to one URL. Cheap to clone.
#[derive(Clone, Debug)]
pub struct Connector {
    target: Target,
    /// TLS configuration and host name.
    tls: Option<(Arc<ClientTls>, String)>,
    tcp: TcpDialer,
    /// The time limit for the socket, and then again for the TLS handshake.
    step_timeout: Option<Duration>,
    offers_http_2: bool,
}

#[derive(Clone, Debug)]
enum Target {
    Tcp(Uri),
    Unix(PathBuf),
}

impl Connector {
    /// Creates a connector for `url`. `tls` is used if the URL asks for it.
    ///
    /// # Errors
    /// If the URL is malformed, or needs TLS and `tls` is `None`.
    pub fn new(url: &str, tls: Option<&Arc<ClientTls>>) -> Result<Self, UrlRefused> {
        let malformed = || UrlRefused::Malformed(url.to_owned());
        let (scheme, rest) = url.split_once(':').ok_or_else(malformed)?;
        let scheme = &*scheme.to_ascii_lowercase();
        let is_tls = matches!(scheme, "https" | "unixs");
        let (target, host) = match scheme {
            "unix" | "unixs" => {
                let path = rest.strip_prefix("//").unwrap_or(rest);
                if path.is_empty() {
                    return Err(malformed());
                }
                (Target::Unix(path.into()), LOCAL_NAME.to_owned())
            }
            "http" | "https" => {
                let uri: Uri = url.parse().map_err(|_| malformed())?;
                // A certificate names an address without its zone.
                let host = host_of(&uri)
                    .split('%')
                    .next()
                    .unwrap_or_default()
                    .to_owned();
                if host.is_empty() {
                    return Err(malformed());
                }
                (Target::Tcp(uri), host)
            }
            _ => return Err(malformed()),
        };
        let tls = if is_tls {
            let tls = tls.ok_or_else(|| UrlRefused::NeedsTls(url.to_owned()))?;
            Some((Arc::clone(tls), host))
        } else {
            None
        };
        Ok(Self {
            target,
            tls,
            tcp: TcpDialer {
                may_use_proxy: is_tls,
                ..TcpDialer::default()
            },
            step_timeout: None,
            offers_http_2: true,
        })
    }

    /// Limits the TCP handshake with each address, but not the TLS handshake after it.
    pub fn with_tcp_timeout(mut self, timeout: Duration) -> Self {
        self.tcp.timeout = Some(timeout);
        self
    }

    /// Limits the time until the socket is connected. The TLS handshake then has as much again.
    pub fn with_step_timeout(mut self, timeout: Duration) -> Self {
        self.step_timeout = Some(timeout);
        self
    }

    /// Tries the proxy in `HTTPS_PROXY` also for a URL without TLS, as Go's gRPC client does.
    pub fn with_proxy_for_any_scheme(mut self) -> Self {
        self.tcp.may_use_proxy = true;
        self
    }

    /// Does not offer HTTP/2 in the TLS handshake. etcd's peer port would choose it, and then fail.
    pub fn with_http_1(self) -> Self {
        Self {
            offers_http_2: false,
            ..self
        }
    }

    /// Sets the local address of TCP connections; `None` lets the system choose.
    pub fn with_source(mut self, source: Option<IpAddr>) -> Self {
        self.tcp.source = source;
        self
    }

    /// Returns the URI for requests over this connection.
    pub fn uri(&self) -> Uri {
        match &self.target {
            Target::Tcp(uri) => uri.clone(),
            Target::Unix(_) if self.tls.is_some() => Uri::from_static("https://localhost"),
            Target::Unix(_) => Uri::from_static("http://localhost"),
        }
    }

    /// Looks up the host and caches its addresses, so that the next attempt to connect does not
    /// wait for DNS.
    ///
    /// # Errors
    /// If the host has no address, or the resolver does not answer in time.
    pub async fn look_up(&self) -> io::Result<()> {
        if let Target::Tcp(uri) = &self.target {
            host_names::look_up(&host_of(uri)).await?;
        }
        Ok(())
    }

    /// Checks that the host can be looked up now, without the cache.
    ///
    /// # Errors
    /// If the host has no address, or the resolver is slow.
    pub async fn check_host(&self) -> io::Result<()> {
        match &self.target {
            Target::Tcp(uri) => host_names::check(&host_of(uri)).await,
            Target::Unix(_) => Ok(()),
        }
    }

    /// Connects and completes the TLS handshake.
    ///
    /// # Errors
    /// If the connection or the handshake fails; the text says why.
    pub async fn connect(&self) -> io::Result<Stream> {
        let socket = match &self.target {
            Target::Unix(path) => Socket::Unix(UnixStream::connect(path).await?),
            Target::Tcp(uri) => Socket::Tcp(self.in_time(self.tcp.connect(uri)).await??),
        };
        socket.set_nodelay()?;
        socket.set_keepalive()?;
        let Some((tls, host)) = &self.tls else {
            return Ok(Stream::Plain(socket));
        };
        let (mut config, name) = tls.config_for(host);
        if !self.offers_http_2 {
            Arc::make_mut(&mut config).alpn_protocols.clear();
        }
        let handshake = TlsConnector::from(config).connect(name, socket);
        match self.in_time(handshake).await? {
            Ok(stream) => Ok(Stream::secured(stream.into(), tls.revocations.clone())),
            Err(error) => Err(handshake_failed(&error)),
        }
    }

    /// Runs a step of [`Self::connect`] within its time limit, if there is one.
    async fn in_time<T>(&self, step: impl Future<Output = T>) -> io::Result<T> {
        let Some(limit) = self.step_timeout else {
            return Ok(step.await);
        };
        let timed_out = |_| io::Error::new(io::ErrorKind::TimedOut, NO_ANSWER);
        tokio::time::timeout(limit, step).await.map_err(timed_out)
    }

    /// Returns the reason if one side rejects the other's certificate. It connects, sends nothing,
    /// and waits for the server's verdict. If there is none, it waits until the server hangs up.
    ///
    /// In TLS 1.3, a server checks the certificate after the client's handshake has ended. A client
    /// that has begun to write often sees only a broken connection then.
    pub async fn find_rejection(&self) -> Option<String> {
        self.tls.as_ref()?;
        let verdict = async { self.connect().await?.read(&mut [0]).await };
        match verdict.await {
            // A server that has crashed sends no `close_notify`.
            Ok(0) => Some(
                "tls: the other side has refused this certificate; its log says why. Or a proxy \
                 ends TLS there, and cannot reach its member"
                    .into(),
            ),
            Err(error) if is_rejection(&error) => Some(error.to_string()),
            _ => None,
        }
    }
}

/// Returns the root cause of a failed connection. The outer errors only report "transport error".
pub fn root_cause<'e>(
    mut error: &'e (dyn std::error::Error + 'static),
) -> &'e (dyn std::error::Error + 'static) {
    while let Some(source) = error.source() {
        error = source;
    }
    error
}

impl Connection for Stream {
    fn connected(&self) -> Connected {
        Connected::new()
    }
}

impl Service<Uri> for Connector {
    type Response = TokioIo<Stream>;
    type Error = io::Error;
    type Future = Pin<Box<dyn Future<Output = io::Result<TokioIo<Stream>>> + Send>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, _: Uri) -> Self::Future {
        let connector = self.clone();
        Box::pin(async move { connector.connect().await.map(TokioIo::new) })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn mangled_urls_are_usable_or_refused() {
        let good = [
            "http://127.0.0.1:2379",
            "https://[::1]:1",
            "unix:///run/s",
            "unixs://s",
            "http://a.example",
        ];
        quorate_testing::mangle::never_panics_on_text(&good, |url| {
            if let Ok(connector) = Connector::new(url, None) {
                assert!(
                    !url.starts_with("https") && !url.starts_with("unixs"),
                    "no TLS is set up here: {url}"
                );
                assert!(connector.uri().host().is_some(), "{url}");
            }
        });
    }
}
