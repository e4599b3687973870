//! HTTP endpoints of the client port: version, health, metrics and variables.
//!
//! | path | response |
//! |---|---|
//! | `/version` | versions of server, cluster and storage |
//! | `/health`, `/livez`, `/readyz` | health checks |
//! | `/metrics` | metrics for Prometheus |
//! | `/debug/vars` | command line and Raft status |
//! | other | 404 |
//!
//! Bodies and headers are identical to those of etcd 3.7, since load balancers and scripts compare
//! them.

use std::{borrow::Cow, fmt::Write, future::Future, sync::Arc};

use bytes::Bytes;
use futures_util::future::BoxFuture;
use http::{
    HeaderValue, Method, Request, Response, StatusCode, Uri,
    header::{ALLOW, CONTENT_TYPE, X_CONTENT_TYPE_OPTIONS},
};
use http_body_util::{Either, Full, combinators::UnsyncBoxBody};

use super::{body::BoxError, gzip::encode_page, paths::unescaped_path};
use crate::{listener::body::Incoming, peer::version_page, server::metrics::Metrics};

/// What the HTTP endpoints need to know about the member. Implemented by the server.
pub(crate) trait HealthFacts: Send + Sync + 'static {
    /// Reads one key from this member's own data. The response contains the error's text.
    fn serializable_read(&self) -> FactFuture<'_>;
    /// Reads one key with confirmation by the quorum, within the request timeout. The response
    /// contains the error's text.
    fn linearizable_read(&self) -> FactFuture<'_>;
    fn has_leader(&self) -> bool;
    fn is_learner(&self) -> bool;
    /// Active alarms of all members.
    fn alarms(&self) -> Vec<AlarmKind>;
    /// For example `3.7.0`. `None` before the cluster has decided on a version.
    fn cluster_version(&self) -> Option<String>;
    /// Raft status as a JSON object, for `/debug/vars`.
    fn raft_status(&self) -> String;
    /// Updates gauges just before they are rendered.
    fn refresh<'a>(&'a self, metrics: &'a Metrics) -> BoxFuture<'a, ()>;
}

/// Result of a read for a health check.
pub(crate) type FactFuture<'a> = BoxFuture<'a, Result<(), String>>;

/// Kind of an alarm.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum AlarmKind {
    NoSpace,
    Corrupt,
}

impl AlarmKind {
    fn name(self) -> &'static str {
        match self {
            AlarmKind::NoSpace => "NOSPACE",
            AlarmKind::Corrupt => "CORRUPT",
        }
    }
}

const TEXT: &str = "text/plain; charset=utf-8";
pub(crate) const JSON: &str = "application/json";

/// Body of an HTTP response: in one piece, or a stream.
pub(crate) type Body = Either<Full<Bytes>, UnsyncBoxBody<Bytes, BoxError>>;

/// Answers the HTTP requests of a listener that are not gRPC. It is cloned for each request.
pub(crate) trait HttpHandler: Clone + Send + 'static {
    fn handle(self, request: Request<Incoming>) -> impl Future<Output = Response<Body>> + Send;

    /// Whether a request may wait without a limit. It then ends as soon as its client stops
    /// sending.
    fn may_wait(_: &Uri) -> bool {
        false
    }
}

/// Serves the paths above.
#[derive(Clone)]
pub(crate) struct HttpService {
    facts: Arc<dyn HealthFacts>,
    metrics: Arc<Metrics>,
    /// The command line as JSON, for `/debug/vars`. The caller must remove passwords.
    command_line: Arc<str>,
    /// Scrapes run one at a time, and other tasks run between them.
    scrape: Arc<tokio::sync::Mutex<()>>,
}

/// A check of `/livez` or `/readyz`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Check {
    DataCorruption,
    LinearizableRead,
    NonLearner,
    SerializableRead,
}

impl Check {
    const LIVE: &[Check] = &[Check::SerializableRead];
    const READY: &[Check] = &[
        Check::DataCorruption,
        Check::LinearizableRead,
        Check::NonLearner,
        Check::SerializableRead,
    ];

    fn name(self) -> &'static str {
        match self {
            Check::DataCorruption => "data_corruption",
            Check::LinearizableRead => "linearizable_read",
            Check::NonLearner => "non_learner",
            Check::SerializableRead => "serializable_read",
        }
    }
}

impl HttpService {
    /// `command_line` is visible to everyone who can reach the port, so it must not contain
    /// secrets.
    pub(crate) fn new(
        facts: Arc<dyn HealthFacts>,
        metrics: Arc<Metrics>,
        command_line: &[String],
    ) -> Self {
        let quoted: Vec<String> = command_line.iter().map(|word| quote(word)).collect();
        Self {
            facts,
            metrics,
            command_line: format!("[{}]", quoted.join(",")).into(),
            scrape: Arc::default(),
        }
    }

    /// Handles a request. Its body is ignored.
    pub(crate) async fn answer<B>(&self, request: &Request<B>) -> Response<Body> {
        let method = request.method();
        let path = &*unescaped_path(request.uri());
        let query = request.uri().query().unwrap_or("");
        if path == "/metrics" {
            let _turn = self.scrape.lock().await;
            tokio::task::yield_now().await;
            self.facts.refresh(&self.metrics).await;
            let mut response = complete(StatusCode::OK, Metrics::CONTENT_TYPE, Bytes::new());
            let page = encode_page(
                self.metrics.render(),
                request.headers(),
                response.headers_mut(),
            );
            return response.map(|_| Either::Left(Full::new(page)));
        }
        let probes = [("livez", Check::LIVE), ("readyz", Check::READY)];
        let probe = probes
            .into_iter()
            .find_map(|(kind, all)| Some((kind, checks_of(path.strip_prefix('/')?, kind, all)?)));
        if probe.is_none() && !["/version", "/health", "/debug/vars"].contains(&path) {
            return failure(StatusCode::NOT_FOUND, "404 page not found");
        }
        if method != Method::GET {
            let mut response = failure(StatusCode::METHOD_NOT_ALLOWED, "Method Not Allowed");
            response
                .headers_mut()
                .insert(ALLOW, HeaderValue::from_static("GET"));
            return response;
        }
        match path {
            _ if let Some((kind, checks)) = probe => self.run_checks(kind, checks, query).await,
            "/version" => complete(
                StatusCode::OK,
                JSON,
                version_page(self.facts.cluster_version().as_deref()),
            ),
            "/health" => self.health(query).await,
            _ => complete(
                StatusCode::OK,
                "application/json; charset=utf-8",
                self.variables(),
            ),
        }
    }

    async fn health(&self, query: &str) -> Response<Body> {
        let excluded: Vec<_> = parameters(query)
            .filter(|(name, _)| name == "exclude")
            .map(|(_, value)| value)
            .collect();
        let serializable = parameters(query)
            .find(|(name, _)| name == "serializable")
            .is_some_and(|(_, value)| value == "true");
        let alarm = self
            .facts
            .alarms()
            .into_iter()
            .find(|alarm| !excluded.iter().any(|name| name == alarm.name()));
        let problem = if let Some(alarm) = alarm {
            Some(format!("ALARM {}", alarm.name()))
        } else if !serializable && !self.facts.has_leader() {
            Some("RAFT NO LEADER".to_owned())
        } else {
            let read = if serializable {
                self.facts.serializable_read()
            } else {
                self.facts.linearizable_read()
            };
            read.await.err().map(|error| format!("RANGE ERROR:{error}"))
        };
        match problem {
            None => {
                self.metrics.health_success.inc();
                complete(
                    StatusCode::OK,
                    TEXT,
                    r#"{"health":"true","reason":""}"#.to_owned(),
                )
            }
            Some(reason) => {
                self.metrics.health_failures.inc();
                failure(
                    StatusCode::SERVICE_UNAVAILABLE,
                    &format!(r#"{{"health":"false","reason":{}}}"#, quote(&reason)),
                )
            }
        }
    }

    async fn run_checks(&self, kind: &str, checks: &[Check], query: &str) -> Response<Body> {
        let verbose = parameters(query).any(|(name, _)| name == "verbose");
        let mut report = String::new();
        let mut healthy = true;
        for check in checks {
            let name = check.name();
            let line = if parameters(query).any(|(key, value)| key == "exclude" && value == name) {
                format!("[+]{name} excluded: ok\n")
            } else {
                let result = self.check(*check).await;
                self.count_check(kind, name, result.is_ok());
                healthy &= result.is_ok();
                match result {
                    Ok(()) => format!("[+]{name} ok\n"),
                    Err(error) => format!("[-]{name} failed: {error}\n"),
                }
            };
            report += &line;
        }
        if !healthy {
            return failure(StatusCode::SERVICE_UNAVAILABLE, &report);
        }
        if !verbose {
            report.clear();
        }
        let mut response = complete(StatusCode::OK, TEXT, report + "ok\n");
        response
            .headers_mut()
            .insert(X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
        response
    }

    async fn check(&self, check: Check) -> Result<(), String> {
        match check {
            Check::DataCorruption if self.facts.alarms().contains(&AlarmKind::Corrupt) => {
                Err("alarm activated: CORRUPT".to_owned())
            }
            Check::NonLearner if self.facts.is_learner() => {
                Err("not supported for learner".to_owned())
            }
            Check::DataCorruption | Check::NonLearner => Ok(()),
            Check::LinearizableRead => self
                .facts
                .linearizable_read()
                .await
                .map_err(|error| format!("range error: {error}")),
            Check::SerializableRead => self
                .facts
                .serializable_read()
                .await
                .map_err(|error| format!("range error: {error}")),
        }
    }

    fn count_check(&self, kind: &str, name: &str, ok: bool) {
        self.metrics
            .healthcheck
            .with_label_values(&[kind, name])
            .set(i64::from(ok));
        self.metrics
            .healthchecks
            .with_label_values(&[kind, name, if ok { "success" } else { "error" }])
            .inc();
    }

    fn variables(&self) -> String {
        format!(
            "{{\n\"cmdline\": {},\n\"file_descriptor_limit\": {},\n\"memstats\": {{}},\n\"raft.status\": {}\n}}\n",
            self.command_line,
            crate::server::metrics::fd_limit(),
            self.facts.raft_status(),
        )
    }
}

/// The checks that a path selects: all, or the one that it names.
fn checks_of(path: &str, base: &str, checks: &'static [Check]) -> Option<&'static [Check]> {
    match path.strip_prefix(base)? {
        "" => Some(checks),
        rest => {
            let name = rest.strip_prefix('/')?;
            let index = checks.iter().position(|check| check.name() == name)?;
            Some(&checks[index..=index])
        }
    }
}

/// Decoded names and values of a query string.
fn parameters(query: &str) -> impl Iterator<Item = (Cow<'_, str>, Cow<'_, str>)> {
    url::form_urlencoded::parse(query.as_bytes())
}

/// A response in one piece.
pub(crate) fn complete(
    status: StatusCode,
    content_type: &'static str,
    body: impl Into<Bytes>,
) -> Response<Body> {
    let mut response = Response::new(Either::Left(Full::new(body.into())));
    *response.status_mut() = status;
    response
        .headers_mut()
        .insert(CONTENT_TYPE, HeaderValue::from_static(content_type));
    response
}

/// An error in the format of Go's HTTP server: text, newline, and `nosniff`.
pub(crate) fn failure(status: StatusCode, text: &str) -> Response<Body> {
    let mut response = complete(status, TEXT, format!("{text}\n"));
    response
        .headers_mut()
        .insert(X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
    response
}

/// Formats a JSON string.
fn quote(text: &str) -> String {
    let mut quoted = String::from("\"");
    for c in text.chars() {
        match c {
            '"' | '\\' => quoted.extend(['\\', c]),
            '\n' => quoted += "\\n",
            c if c < ' ' => {
                write!(quoted, "\\u{:04x}", u32::from(c)).expect("a String takes every write")
            }
            c => quoted.push(c),
        }
    }
    quoted.push('"');
    quoted
}

/// A result that is available at once.
#[cfg(test)]
pub(crate) fn known<'a>(fact: Result<(), String>) -> FactFuture<'a> {
    Box::pin(std::future::ready(fact))
}

#[cfg(test)]
mod tests {
    use http::HeaderMap;
    use http_body_util::BodyExt;
    use parking_lot::Mutex;

    use super::*;

    /// Health facts for tests.
    #[derive(Default)]
    struct Facts {
        no_leader: bool,
        learner: bool,
        undecided: bool,
        alarms: Vec<AlarmKind>,
        local_error: Option<&'static str>,
        quorum_error: Option<&'static str>,
        reads: Mutex<Vec<&'static str>>,
    }

    impl HealthFacts for Facts {
        fn serializable_read(&self) -> FactFuture<'_> {
            self.reads.lock().push("local");
            known(
                self.local_error
                    .map_or(Ok(()), |error| Err(error.to_owned())),
            )
        }
        fn linearizable_read(&self) -> FactFuture<'_> {
            self.reads.lock().push("quorum");
            known(
                self.quorum_error
                    .map_or(Ok(()), |error| Err(error.to_owned())),
            )
        }
        fn has_leader(&self) -> bool {
            !self.no_leader
        }
        fn is_learner(&self) -> bool {
            self.learner
        }
        fn alarms(&self) -> Vec<AlarmKind> {
            self.alarms.clone()
        }
        fn cluster_version(&self) -> Option<String> {
            (!self.undecided).then(|| "3.7.0".to_owned())
        }
        fn raft_status(&self) -> String {
            r#"{"id":"1"}"#.to_owned()
        }
        fn refresh<'a>(&'a self, metrics: &'a Metrics) -> BoxFuture<'a, ()> {
            Box::pin(async { metrics.has_leader.set(i64::from(!self.no_leader)) })
        }
    }

    fn service(facts: Facts) -> HttpService {
        HttpService::new(
            Arc::new(facts),
            Arc::new(Metrics::new(&[], false)),
            &["quorate".to_owned(), "--name=\"a\"".to_owned()],
        )
    }

    async fn ask(service: &HttpService, method: Method, target: &str) -> (u16, HeaderMap, String) {
        let request = Request::builder()
            .method(method)
            .uri(target)
            .body(())
            .unwrap();
        let response = service.answer(&request).await;
        let (parts, body) = response.into_parts();
        let body = body.collect().await.unwrap().to_bytes();
        (
            parts.status.as_u16(),
            parts.headers,
            String::from_utf8(body.into()).unwrap(),
        )
    }

    async fn get(facts: Facts, target: &str) -> (u16, String) {
        let (status, _, body) = ask(&service(facts), Method::GET, target).await;
        (status, body)
    }

    #[tokio::test]
    async fn version_is_not_decided_before_the_cluster_decides() {
        let (status, headers, body) =
            ask(&service(Facts::default()), Method::GET, "/version").await;
        assert_eq!(
            (status, body.as_str()),
            (
                200,
                r#"{"etcdserver":"3.7.5","etcdcluster":"3.7.0","storage":"3.7.0"}"#
            )
        );
        assert_eq!(headers[CONTENT_TYPE], "application/json");
        let undecided = Facts {
            undecided: true,
            ..Facts::default()
        };
        let body = r#"{"etcdserver":"3.7.5","etcdcluster":"not_decided","storage":"unknown"}"#;
        assert_eq!(get(undecided, "/version").await, (200, body.to_owned()));
    }

    #[tokio::test]
    async fn health_is_linearizable_unless_serializable_is_requested() {
        let healthy = (200, r#"{"health":"true","reason":""}"#.to_owned());
        assert_eq!(get(Facts::default(), "/health").await, healthy);
        let alone = || Facts {
            no_leader: true,
            quorum_error: Some("etcdserver: no leader"),
            ..Facts::default()
        };
        assert_eq!(get(alone(), "/health?serializable=true").await, healthy);
        assert_eq!(
            get(alone(), "/health").await,
            (
                503,
                "{\"health\":\"false\",\"reason\":\"RAFT NO LEADER\"}\n".to_owned()
            )
        );
        let slow = Facts {
            quorum_error: Some("etcdserver: request timed out"),
            ..Facts::default()
        };
        let body =
            "{\"health\":\"false\",\"reason\":\"RANGE ERROR:etcdserver: request timed out\"}\n";
        assert_eq!(
            get(slow, "/health?serializable=false").await,
            (503, body.to_owned())
        );
    }

    #[tokio::test]
    async fn an_alarm_makes_unhealthy_unless_excluded() {
        let alarmed = || Facts {
            alarms: vec![AlarmKind::NoSpace, AlarmKind::Corrupt],
            ..Facts::default()
        };
        let body = |reason| format!("{{\"health\":\"false\",\"reason\":\"ALARM {reason}\"}}\n");
        assert_eq!(get(alarmed(), "/health").await, (503, body("NOSPACE")));
        assert_eq!(
            get(alarmed(), "/health?exclude=NOSPACE").await,
            (503, body("CORRUPT"))
        );
        assert_eq!(
            get(alarmed(), "/health?exclude=NOSPACE&exclude=CORRUPT")
                .await
                .0,
            200
        );
    }

    #[tokio::test]
    async fn livez_and_readyz_list_their_checks_when_verbose() {
        assert_eq!(
            get(Facts::default(), "/livez").await,
            (200, "ok\n".to_owned())
        );
        assert_eq!(
            get(Facts::default(), "/livez?verbose").await,
            (200, "[+]serializable_read ok\nok\n".to_owned())
        );
        assert_eq!(
            get(Facts::default(), "/readyz").await,
            (200, "ok\n".to_owned())
        );
        let all = "[+]data_corruption ok\n[+]linearizable_read ok\n[+]non_learner ok\n[+]serializable_read ok\nok\n";
        assert_eq!(
            get(Facts::default(), "/readyz?exclude=nosuch&verbose").await,
            (200, all.to_owned())
        );
        assert_eq!(
            get(Facts::default(), "/readyz/data_corruption").await,
            (200, "ok\n".to_owned())
        );
    }

    #[tokio::test]
    async fn a_failed_check_is_named_with_its_reason() {
        let broken = || Facts {
            learner: true,
            alarms: vec![AlarmKind::Corrupt],
            quorum_error: Some("etcdserver: no leader"),
            ..Facts::default()
        };
        let body = "[-]data_corruption failed: alarm activated: CORRUPT\n\
                    [-]linearizable_read failed: range error: etcdserver: no leader\n\
                    [-]non_learner failed: not supported for learner\n\
                    [+]serializable_read ok\n\n";
        assert_eq!(get(broken(), "/readyz").await, (503, body.to_owned()));
        assert_eq!(get(broken(), "/livez").await.0, 200);
        assert_eq!(get(broken(), "/readyz/serializable_read").await.0, 200);
        let excluded =
            "/readyz?exclude=data_corruption&exclude=linearizable_read&exclude=non_learner";
        assert_eq!(get(broken(), excluded).await.0, 200);
    }

    #[tokio::test]
    async fn only_requested_checks_run() {
        let facts = Arc::new(Facts::default());
        let service = HttpService::new(facts.clone(), Arc::new(Metrics::new(&[], false)), &[]);
        ask(&service, Method::GET, "/livez").await;
        ask(&service, Method::GET, "/readyz/linearizable_read").await;
        ask(&service, Method::GET, "/readyz/non_learner").await;
        assert_eq!(*facts.reads.lock(), ["local", "quorum"]);
    }

    #[tokio::test]
    async fn only_get_is_allowed_and_unknown_paths_are_not_found() {
        let service = service(Facts::default());
        for path in [
            "/version",
            "/health",
            "/livez",
            "/readyz/non_learner",
            "/debug/vars",
        ] {
            let (status, headers, body) = ask(&service, Method::POST, path).await;
            assert_eq!(
                (status, body.as_str()),
                (405, "Method Not Allowed\n"),
                "{path}"
            );
            assert_eq!(headers[ALLOW], "GET");
        }
        for path in [
            "/",
            "/nosuch",
            "/readyz/nosuch",
            "/livez/non_learner",
            "/livezx",
            "/v3alpha/kv/range",
            "/versions",
        ] {
            let (status, _, body) = ask(&service, Method::GET, path).await;
            assert_eq!(
                (status, body.as_str()),
                (404, "404 page not found\n"),
                "{path}"
            );
        }
    }

    #[tokio::test]
    async fn metrics_are_text_and_variables_are_json() {
        let service = service(Facts::default());
        ask(&service, Method::GET, "/health").await;
        let (_, headers, body) = ask(&service, Method::GET, "/metrics").await;
        assert_eq!(headers[CONTENT_TYPE], Metrics::CONTENT_TYPE);
        assert!(body.contains("\netcd_server_health_success 1\n"));
        assert!(
            body.contains("\netcd_server_has_leader 1\n"),
            "gauges are fetched when they are asked for"
        );
        let (_, _, body) = ask(&service, Method::GET, "/debug/vars").await;
        let variables: serde_json::Value = serde_json::from_str(&body).unwrap();
        assert_eq!(variables["cmdline"][1], "--name=\"a\"");
        assert_eq!(variables["raft.status"]["id"], "1");
        assert!(variables["file_descriptor_limit"].as_u64().unwrap() > 0);
    }
}
