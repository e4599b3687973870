//! The health probes of a member that serves no clients yet: it lives, and says what it waits for.

use std::{future::ready, time::Duration};

use futures_util::{FutureExt, future::BoxFuture};
use http::{Request, Response, StatusCode};
use hyper::{body::Incoming, server::conn::http1, service::service_fn};
use hyper_util::rt::TokioIo;
use quorate_config::ServerConfig;
use quorate_net::tls::Stream;
use quorate_server::Waiting;
use tokio::time::timeout;

use crate::{
    connection::socket::ClientStream,
    http::{
        handler::{Body, TEXT, complete, failure, quote},
        host_whitelist::HostWhitelist,
    },
};

const LIVE: &str = "/livez";
const READY: &str = "/readyz";
const HEALTH: &str = "/health";
/// The query of a member that has this client URL in its `--join`. An error shows it the mistake.
const JOIN_QUERY: &[u8] = b"POST /join ";
/// The connection of a probe is closed after this time.
const CONNECTION_TIME: Duration = Duration::from_secs(2);

/// Returns whether these first bytes of a connection are those of a probe.
pub(super) fn is_probe(first: &[u8]) -> bool {
    let target = first.strip_prefix(b"GET ");
    let Some(target) = target.or_else(|| first.strip_prefix(b"HEAD ")) else {
        return first.starts_with(JOIN_QUERY);
    };
    [LIVE, READY, HEALTH].iter().any(|path| {
        let rest = target.strip_prefix(path.as_bytes());
        matches!(rest, Some([b' ' | b'/' | b'?', ..]))
    })
}

/// Answers probes.
pub(super) struct Probes {
    waiting: Waiting,
    hosts: HostWhitelist,
}

impl Probes {
    pub(super) fn new(config: &ServerConfig, waiting: Waiting) -> Self {
        Self {
            waiting,
            hosts: HostWhitelist::new(config),
        }
    }

    /// Answers the probe with which a connection begins, and closes the connection.
    pub(super) fn answer(&self, stream: ClientStream<Stream>) -> BoxFuture<'_, ()> {
        let is_plain = matches!(stream.get_ref(), Stream::Plain(_));
        let service = service_fn(move |request: Request<Incoming>| {
            ready(Ok::<_, !>(self.respond(&request, is_plain)))
        });
        let serving = http1::Builder::new()
            .keep_alive(false)
            .half_close(true)
            .serve_connection(TokioIo::new(stream), service);
        Box::pin(timeout(CONNECTION_TIME, serving).map(|served| {
            if let Ok(Err(error)) = served {
                tracing::debug!(%error, "a probe was not answered");
            }
        }))
    }

    fn respond<B>(&self, request: &Request<B>, is_plain: bool) -> Response<Body> {
        if is_plain && let Some(refusal) = self.hosts.refuse(request) {
            return refusal;
        }
        let path = request.uri().path();
        if path.starts_with(LIVE) {
            return complete(StatusCode::OK, TEXT, "ok\n");
        }
        let mut text = self.waiting.to_string();
        if path.starts_with(HEALTH) {
            text = format!(r#"{{"health":"false","reason":{}}}"#, quote(&text));
        }
        failure(StatusCode::SERVICE_UNAVAILABLE, &text)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn probes_are_told_from_requests_for_data() {
        for probe in ["GET /livez H", "HEAD /health?", "GET /readyz/non_learner"] {
            assert!(is_probe(probe.as_bytes()), "{probe}");
        }
        for other in [
            "",
            "GET /livez",
            "GET /healthy ",
            "POST /livez ",
            "GET /v2/",
        ] {
            assert!(!is_probe(other.as_bytes()), "{other}");
        }
    }
}
