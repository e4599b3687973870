//! HTTP endpoints of the client port: version, health, metrics and variables.
//!
//! | path | response |
//! |---|---|
//! | `/version` | versions of server, cluster and storage |
//! | `/health`, `/livez`, `/readyz` | [health probes](crate::health) |
//! | `/metrics` | metrics for Prometheus |
//! | `/debug/vars` | command line, open ports and Raft status |
//! | other | 404 |
//!
//! Bodies and headers are identical to those of etcd 3.7, since load balancers and scripts compare
//! them.

use std::sync::Arc;

use bytes::Bytes;
use http::{HeaderMap, Method, Request, Response, StatusCode};
use http_body_util::{Either, Full};
use quorate_config::ServerConfig;
use quorate_listener::http::{
    compression::encode_page,
    handler::{Body, JSON, complete, failure, method_not_allowed, quote},
    paths::unescaped_path,
};
use quorate_peer::version_page;
use quorate_server::metrics::Metrics;

use crate::health::{
    facts::HealthFacts,
    probes::{Probe, Prober},
};

/// Serves the paths above.
#[derive(Clone)]
pub struct HttpService {
    facts: Arc<dyn HealthFacts>,
    metrics: Arc<Metrics>,
    /// The command line as JSON, for `/debug/vars`. The caller must remove passwords.
    command_line: Arc<str>,
    /// The URLs of the open ports as JSON. Unlike the command line, they include settings from a
    /// file or from the environment.
    listen_urls: Arc<str>,
    /// Scrapes run one at a time, and other tasks run between them.
    scrape: Arc<tokio::sync::Mutex<()>>,
}

impl HttpService {
    /// `command_line` is visible to everyone who can reach the port, so it must not contain
    /// secrets.
    pub fn new(
        facts: Arc<dyn HealthFacts>,
        metrics: Arc<Metrics>,
        command_line: &[String],
    ) -> Self {
        let quoted: Vec<String> = command_line.iter().map(|word| quote(word)).collect();
        Self {
            facts,
            metrics,
            command_line: format!("[{}]", quoted.join(",")).into(),
            listen_urls: "{}".into(),
            scrape: Arc::default(),
        }
    }

    /// Adds the URLs on which the member listens for clients and for peers.
    pub fn with_listen_urls(self, config: &ServerConfig) -> Self {
        let clients = config
            .listen_client
            .iter()
            .chain(&config.listen_client_http);
        let listen_urls = serde_json::json!({
            "client": clients.map(|url| &url.text).collect::<Vec<_>>(),
            "peer": config.listen_peer.iter().map(|url| &url.text).collect::<Vec<_>>(),
        });
        Self {
            listen_urls: listen_urls.to_string().into(),
            ..self
        }
    }

    /// Handles a request. Its body is ignored.
    pub async fn answer<B>(&self, request: &Request<B>) -> Response<Body> {
        let path = &*unescaped_path(request.uri());
        let is_get = request.method() == Method::GET;
        if let Some(probe) = Probe::at(path) {
            if !is_get {
                return method_not_allowed("GET");
            }
            let prober = Prober {
                facts: &*self.facts,
                metrics: &self.metrics,
            };
            return prober
                .answer(probe, request.uri().query().unwrap_or(""))
                .await;
        }
        match path {
            "/metrics" => self.metrics_page(request.headers()).await,
            "/version" | "/debug/vars" if !is_get => method_not_allowed("GET"),
            "/version" => {
                let page = version_page(self.facts.cluster_version().as_deref());
                complete(StatusCode::OK, JSON, page)
            }
            "/debug/vars" => complete(
                StatusCode::OK,
                "application/json; charset=utf-8",
                self.variables(),
            ),
            _ => failure(StatusCode::NOT_FOUND, "404 page not found"),
        }
    }

    async fn metrics_page(&self, request: &HeaderMap) -> Response<Body> {
        let _turn = self.scrape.lock().await;
        tokio::task::yield_now().await;
        self.facts.refresh(&self.metrics).await;
        let mut response = complete(StatusCode::OK, Metrics::CONTENT_TYPE, Bytes::new());
        let page = encode_page(self.metrics.render(), request, response.headers_mut());
        response.map(|_| Either::Left(Full::new(page)))
    }

    fn variables(&self) -> String {
        format!(
            "{{\n\"cmdline\": {},\n\"file_descriptor_limit\": {},\n\"listen_urls\": {},\n\
             \"memstats\": {{}},\n\"raft.status\": {}\n}}\n",
            self.command_line,
            quorate_server::metrics::fd_limit(),
            self.listen_urls,
            self.facts.raft_status(),
        )
    }
}

#[cfg(test)]
mod tests;
