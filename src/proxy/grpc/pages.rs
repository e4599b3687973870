//! The proxy's HTTP pages: health checks and metrics.

use std::sync::atomic::Ordering;

use http::{HeaderValue, Response, StatusCode, header::CONTENT_TYPE, request::Parts};
use http_body_util::Full;
use quorate_client::fetch_page;
use quorate_listener::client_port::{encode_page, redirect_to_clean, unescaped_path};
use quorate_proto::etcdserverpb::RangeRequest;
use serde_json::json;
use tonic::{Code, body::Body};

use super::{
    proxy::Proxy,
    wire::{Call, RANGE, encode},
};
use crate::endpoints::DIAL_TIMEOUT;

const TEXT: &str = "text/plain; version=0.0.4; charset=utf-8";
const JSON: &str = "application/json";

/// Answers a request that is no gRPC call.
pub(crate) async fn answer(proxy: &Proxy, request: &Parts) -> Response<Body> {
    if let Some(redirect) = redirect_to_clean(&request.uri, Body::empty()) {
        return redirect;
    }
    let path = &*unescaped_path(&request.uri);
    let (status, kind, text) = match path {
        "/health" | "/proxy/health" => match check_health(proxy).await {
            Ok(()) => (
                StatusCode::OK,
                JSON,
                json!({"health": "true", "reason": ""}).to_string(),
            ),
            Err(reason) => (
                StatusCode::SERVICE_UNAVAILABLE,
                JSON,
                json!({"health": "false", "reason": reason}).to_string(),
            ),
        },
        "/metrics" => {
            match fetch_page(
                &proxy.upstream.relay.current().connector,
                path,
                DIAL_TIMEOUT,
            )
            .await
            {
                Ok(page) => (StatusCode::OK, TEXT, page.into_body()),
                Err(error) => (
                    StatusCode::INTERNAL_SERVER_ERROR,
                    TEXT,
                    format!("{error:#}\n"),
                ),
            }
        }
        "/proxy/metrics" => (StatusCode::OK, TEXT, metrics(proxy)),
        _ => (
            StatusCode::NOT_FOUND,
            TEXT,
            "404 page not found\n".to_owned(),
        ),
    };
    let mut response = Response::new(());
    *response.status_mut() = status;
    response
        .headers_mut()
        .insert(CONTENT_TYPE, HeaderValue::from_static(kind));
    let page = if path.ends_with("/metrics") {
        encode_page(text, &request.headers, response.headers_mut())
    } else {
        text.into()
    };
    response.map(|()| Body::new(Full::new(page)))
}

/// Tries a linearizable read. A member that refuses it for a missing login counts as healthy.
async fn check_health(proxy: &Proxy) -> Result<(), String> {
    let request = encode(&RangeRequest {
        key: "health".into(),
        ..RangeRequest::default()
    });
    let call = Call::new(RANGE);
    let read = proxy.upstream.unary(&call, request);
    match tokio::time::timeout(DIAL_TIMEOUT, read).await {
        Ok(Ok(_)) => Ok(()),
        Ok(Err(status))
            if matches!(
                status.code(),
                Code::PermissionDenied | Code::InvalidArgument
            ) =>
        {
            Ok(())
        }
        Ok(Err(status)) => Err(format!("GET ERROR:{}", status.message())),
        Err(_) => Err("GET ERROR:context deadline exceeded".to_owned()),
    }
}

/// Returns the proxy's metrics, with etcd's names and types.
fn metrics(proxy: &Proxy) -> String {
    let savings = proxy.feeds.savings();
    let cache = proxy.cache.lock();
    let mut text = String::new();
    for (name, kind, help, value) in [
        (
            "cache_hits",
            "gauge",
            "Serializable reads that the cache has answered",
            cache.hits,
        ),
        (
            "cache_keys",
            "gauge",
            "Entries of the cache",
            cache.entry_count() as u64,
        ),
        (
            "cache_misses",
            "gauge",
            "Serializable reads that were forwarded",
            cache.misses,
        ),
        (
            "events_coalescing",
            "counter",
            "Watch responses that merging has saved the cluster",
            savings.responses,
        ),
        (
            "watchers_coalescing",
            "gauge",
            "Watches that merging saves the cluster",
            savings.watches,
        ),
    ] {
        let name = format!("etcd_grpc_proxy_{name}_total");
        text += &format!("# HELP {name} {help}\n# TYPE {name} {kind}\n{name} {value}\n");
    }
    let name = "quorate_client_connections_closed_total";
    let value = proxy.violations.load(Ordering::Relaxed);
    text += &format!("# HELP {name} Connections that the proxy closed\n# TYPE {name} counter\n");
    text + &format!("{name}{{reason=\"protocol\"}} {value}\n")
}
