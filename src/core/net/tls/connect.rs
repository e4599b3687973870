//! Outgoing connections by URL: `http`, `https`, `unix` and `unixs`.

use std::{
    io,
    net::{IpAddr, SocketAddr},
    path::PathBuf,
    pin::Pin,
    sync::Arc,
    task::{Context, Poll},
    time::Duration,
};

use futures_util::{StreamExt, stream::FuturesUnordered};
use http::Uri;
use hyper_util::{
    client::legacy::connect::{Connected, Connection, HttpConnector, dns::Name},
    rt::TokioIo,
};
use tokio::net::UnixStream;
use tokio_rustls::TlsConnector;
use tower_service::Service;

use super::{
    client::ClientTls,
    handshake_error::handshake_failed,
    stream::{Socket, Stream},
};
use crate::host_names;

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
    tcp_timeout: Option<Duration>,
    offers_http_2: bool,
    source: Option<IpAddr>,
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
                let host = uri
                    .host()
                    .filter(|host| !host.is_empty())
                    .ok_or_else(malformed)?;
                let host = host
                    .trim_start_matches('[')
                    .trim_end_matches(']')
                    .to_owned();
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
            tcp_timeout: None,
            offers_http_2: true,
            source: None,
        })
    }

    /// Limits the TCP handshake, but not the TLS handshake after it. Within that time, up to
    /// [`ATTEMPTS_PER_TIMEOUT`] handshakes begin.
    pub fn with_tcp_timeout(self, timeout: Duration) -> Self {
        Self {
            tcp_timeout: Some(timeout),
            ..self
        }
    }

    /// Does not offer HTTP/2 in the TLS handshake. etcd's peer port would choose it, and then fail.
    pub fn with_http_1(self) -> Self {
        Self {
            offers_http_2: false,
            ..self
        }
    }

    /// Sets the local address of TCP connections; `None` lets the system choose.
    pub fn with_source(self, source: Option<IpAddr>) -> Self {
        Self { source, ..self }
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
            addresses_of(uri).await?;
        }
        Ok(())
    }

    /// Checks that the host can be looked up now, without the cache.
    ///
    /// # Errors
    /// If the host has no address, or the resolver is slow.
    pub async fn check_host(&self) -> io::Result<()> {
        match &self.target {
            Target::Tcp(uri) => host_names::check(host_of(uri)).await,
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
            Target::Tcp(uri) => {
                let addresses = addresses_of(uri).await?;
                // The connector divides its timeout among the addresses.
                let timeout = self
                    .tcp_timeout
                    .map(|timeout| timeout * addresses.len().min(TIMEOUTS_MAX) as u32);
                let mut connector = HttpConnector::new_with_resolver(Resolved(addresses));
                connector.enforce_http(false);
                connector.set_nodelay(true);
                connector.set_local_address(self.source);
                connector.set_connect_timeout(timeout);
                let connected = match self.tcp_timeout {
                    Some(limit) => {
                        let attempt = || connector.call(uri.clone());
                        first_of_attempts(attempt, limit / ATTEMPTS_PER_TIMEOUT).await
                    }
                    None => connector.call(uri.clone()).await,
                };
                Socket::Tcp(connected.map_err(innermost)?.into_inner())
            }
        };
        let Some((tls, host)) = &self.tls else {
            return Ok(Stream::Plain(socket));
        };
        let (mut config, name) = tls.config_for(host);
        if !self.offers_http_2 {
            Arc::make_mut(&mut config).alpn_protocols.clear();
        }
        match TlsConnector::from(config).connect(name, socket).await {
            Ok(stream) => Ok(Stream::Tls(Box::new(stream.into()))),
            Err(error) => Err(handshake_failed(&error)),
        }
    }
}

/// Up to this many addresses of a host get a whole TCP timeout each. More addresses share that
/// time.
const TIMEOUTS_MAX: usize = 3;

/// Linux repeats a lost SYN only after a second. Further attempts find the end of an outage sooner.
const ATTEMPTS_PER_TIMEOUT: u32 = 4;

/// Begins an attempt after each `pause`, until one of them has ended. Returns its result.
async fn first_of_attempts<F: Future>(
    mut attempt: impl FnMut() -> F,
    pause: Duration,
) -> F::Output {
    let mut attempts = FuturesUnordered::new();
    loop {
        attempts.push(attempt());
        if let Ok(Some(result)) = tokio::time::timeout(pause, attempts.next()).await {
            return result;
        }
    }
}

async fn addresses_of(uri: &Uri) -> io::Result<host_names::Addresses> {
    host_names::look_up(host_of(uri)).await
}

fn host_of(uri: &Uri) -> &str {
    let host = uri.host().unwrap_or_default();
    host.trim_start_matches('[').trim_end_matches(']')
}

/// A resolver that returns addresses which were looked up before.
#[derive(Clone)]
struct Resolved(host_names::Addresses);

impl Service<Name> for Resolved {
    type Response = std::vec::IntoIter<SocketAddr>;
    type Error = io::Error;
    type Future = Pin<Box<dyn Future<Output = io::Result<Self::Response>> + Send>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, _: Name) -> Self::Future {
        // The connector sets the port.
        let addresses: Vec<_> = self
            .0
            .iter()
            .map(|address| SocketAddr::new(*address, 0))
            .collect();
        Box::pin(async { Ok(addresses.into_iter()) })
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

/// Returns the innermost cause of the connector's error.
fn innermost(error: impl std::error::Error + 'static) -> io::Error {
    let cause = root_cause(&error);
    match cause.downcast_ref::<io::Error>() {
        Some(error) => match error.raw_os_error() {
            Some(code) => io::Error::from_raw_os_error(code),
            None => io::Error::new(error.kind(), error.to_string()),
        },
        None => io::Error::other(cause.to_string()),
    }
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

    #[tokio::test]
    async fn later_attempt_overtakes_those_without_an_answer() {
        let mut begun = 0;
        let attempt = || {
            begun += 1;
            let number = begun;
            async move {
                if number < 3 {
                    std::future::pending::<()>().await;
                }
                number
            }
        };
        assert_eq!(
            first_of_attempts(attempt, Duration::from_millis(1)).await,
            3
        );
    }
}
