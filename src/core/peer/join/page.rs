//! Both sides of the page `/join`.
//!
//! The secret is never sent. A body is an HMAC-SHA256 tag, followed by JSON. The tag of a query
//! covers a random number, and that of a report covers the whole query. So an old report cannot be
//! passed off as the answer to a new query.

use std::{net::IpAddr, sync::Arc};

use aws_lc_rs::{digest::SHA256_OUTPUT_LEN, hmac};
use http::{Method, Request, Response, StatusCode};
use http_body_util::{BodyExt, Full, Limited};
use quorate_config::Secret;
use quorate_net::{
    log_limiter::LogLimiter,
    tls::{ClientTls, accept::HANDSHAKE_TIMEOUT, connect::Connector},
};
use serde::{Serialize, de::DeserializeOwned};
use tonic::body::Body;

use super::report::{Query, Report};
use crate::etcd::client::HttpPeer;

pub(crate) const PATH: &str = "/join";
/// A query has at most one report. A longer one is refused.
const QUERY_BYTES_MAX: usize = 32 * 1024;
/// The context of the tag of a query.
const QUERY: &[u8] = b"query";

/// Asks other processes for their reports.
pub struct JoinClient {
    pub secret: Secret,
    pub tls: Option<Arc<ClientTls>>,
    pub source_address: Option<IpAddr>,
}

impl JoinClient {
    /// Sends a query on a new connection. The caller limits the time.
    ///
    /// # Errors
    /// If the URL cannot be used, the request fails, the process there does not run with `--join`,
    /// or it has another secret.
    pub async fn ask(&self, url: &str, query: &Query) -> Result<Report, String> {
        let connector =
            Connector::new(url, self.tls.as_ref()).map_err(|error| error.to_string())?;
        let peer = HttpPeer::new(connector.with_source(self.source_address));
        #[expect(clippy::disallowed_methods, reason = "no two queries may be equal")]
        let nonce: u64 = rand::random();
        let sent = sign(&self.secret, QUERY, &(nonce, query));
        let request = peer.request(Method::POST, PATH);
        let response = peer.call(request, sent.clone()).await?;
        match response.status() {
            StatusCode::OK => verify(&self.secret, &sent, response.body())
                .ok_or_else(|| "its answer is not signed with this member's secret".into()),
            StatusCode::FORBIDDEN => Err("it has another secret; check --join-secret-file".into()),
            StatusCode::NOT_FOUND => Err("it is no peer port of a member with --join".into()),
            status => Err(format!(
                "it answered {status}; check that this is a peer URL"
            )),
        }
    }
}

/// Answers queries.
pub struct JoinPage {
    secret: Secret,
    report: Box<dyn Fn(&Query) -> Report + Send + Sync>,
    warnings: LogLimiter<()>,
}

impl JoinPage {
    /// `report` is called for each query that is signed with `secret`.
    pub fn new(secret: Secret, report: impl Fn(&Query) -> Report + Send + Sync + 'static) -> Self {
        Self {
            secret,
            report: Box::new(report),
            warnings: LogLimiter::for_peers(),
        }
    }

    pub(crate) async fn answer(&self, request: Request<Body>) -> Response<Body> {
        let reading = Limited::new(request.into_body(), QUERY_BYTES_MAX).collect();
        let Ok(Ok(body)) = tokio::time::timeout(HANDSHAKE_TIMEOUT, reading).await else {
            return status_only(StatusCode::BAD_REQUEST);
        };
        let received = body.to_bytes();
        let Some((_nonce, query)) = verify::<(u64, Query)>(&self.secret, QUERY, &received) else {
            if self.warnings.is_due(()) {
                tracing::warn!("refused a caller that has another secret in --join-secret-file");
            }
            return status_only(StatusCode::FORBIDDEN);
        };
        let signed = sign(&self.secret, &received, &(self.report)(&query));
        Response::new(Body::new(Full::from(signed)))
    }
}

pub(super) fn status_only(status: StatusCode) -> Response<Body> {
    let mut response = Response::new(Body::empty());
    *response.status_mut() = status;
    response
}

/// Derives a separate key for each context.
fn key(secret: &Secret, context: &[u8]) -> hmac::Key {
    let root = hmac::Key::new(hmac::HMAC_SHA256, secret.0.as_bytes());
    hmac::Key::new(hmac::HMAC_SHA256, hmac::sign(&root, context).as_ref())
}

fn sign(secret: &Secret, context: &[u8], message: &impl Serialize) -> Vec<u8> {
    let json = serde_json::to_vec(message).expect("numbers and strings are JSON");
    [hmac::sign(&key(secret, context), &json).as_ref(), &json].concat()
}

fn verify<T: DeserializeOwned>(secret: &Secret, context: &[u8], body: &[u8]) -> Option<T> {
    let (tag, json) = body.split_at_checked(SHA256_OUTPUT_LEN)?;
    hmac::verify(&key(secret, context), json, tag).ok()?;
    serde_json::from_slice(json).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_unchanged_body_with_its_secret_and_context_is_accepted() {
        let secret = Secret("one".into());
        let body = sign(&secret, b"first", &1234);
        assert_eq!(verify(&secret, b"first", &body), Some(1234));
        assert_eq!(verify::<u64>(&secret, b"second", &body), None);
        assert_eq!(verify::<u64>(&Secret::default(), b"first", &body), None);
        for at in 0..body.len() {
            let mut changed = body.clone();
            changed[at] ^= 1;
            assert_eq!(verify::<u64>(&secret, b"first", &changed), None);
            assert_eq!(verify::<u64>(&secret, b"first", &body[..at]), None);
        }
    }
}
