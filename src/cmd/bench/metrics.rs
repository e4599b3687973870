//! Reads the processor time and memory of a server from its `/metrics` page.

use std::{sync::Arc, time::Duration};

use anyhow::{Context, ensure};
use http::{Request, header::HOST};
use http_body_util::{BodyExt, Limited};
use hyper::client::conn::{http1, http2};
use hyper_util::rt::{TokioExecutor, TokioIo};

use super::usage::ServerUsage;
use crate::core::security::tls::{ClientTls, Stream, connect::Connector};

/// A longer page is an error. etcd's has about 200 kB.
const PAGE_BYTES_MAX: usize = 16 << 20;

/// Returns what the server at `url` has used since its start.
pub async fn read(url: &str, tls: Option<&Arc<ClientTls>>, time_limit: Duration) -> anyhow::Result<ServerUsage> {
    let context = || format!("cannot read {url}/metrics");
    let page = tokio::time::timeout(time_limit, fetch(url, tls)).await.with_context(context)?.with_context(context)?;
    let value = |name: &str| {
        let found = page.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' ')?.parse::<f64>().ok());
        found.with_context(|| format!("{url}/metrics has no {name}"))
    };
    let cpu = Duration::try_from_secs_f64(value("process_cpu_seconds_total")?).with_context(context)?;
    Ok(ServerUsage { cpu, memory_bytes: value("process_resident_memory_bytes")? as u64 })
}

async fn fetch(url: &str, tls: Option<&Arc<ClientTls>>) -> anyhow::Result<String> {
    let connector = Connector::new(url, tls)?;
    let uri = connector.uri();
    let host = uri.authority().context("the URL has no host")?.as_str();
    let stream = connector.connect().await?;
    // Our TLS handshake agrees on HTTP/2. Without TLS, etcd takes all HTTP/2 for gRPC.
    // An error of the connection's task also fails the request.
    let response = if matches!(stream, Stream::Tls(_)) {
        let (mut sender, connection) = http2::handshake(TokioExecutor::new(), TokioIo::new(stream)).await?;
        tokio::spawn(connection);
        sender.send_request(Request::get(format!("https://{host}/metrics")).body(String::new())?).await?
    } else {
        let (mut sender, connection) = http1::handshake(TokioIo::new(stream)).await?;
        tokio::spawn(connection);
        sender.send_request(Request::get("/metrics").header(HOST, host).body(String::new())?).await?
    };
    ensure!(response.status().is_success(), "HTTP status {}", response.status());
    let body = Limited::new(response.into_body(), PAGE_BYTES_MAX).collect().await.map_err(anyhow::Error::from_boxed)?;
    Ok(String::from_utf8_lossy(&body.to_bytes()).into_owned())
}
