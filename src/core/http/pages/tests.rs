//! Tests of the pages and health probes, with made-up facts.

use futures_util::future::BoxFuture;
use http::header::{ALLOW, CONTENT_TYPE};
use http_body_util::BodyExt;
use parking_lot::Mutex;

use super::*;
use crate::health::facts::{AlarmKind, FactFuture, known};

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
    let (status, headers, body) = ask(&service(Facts::default()), Method::GET, "/version").await;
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
    let body = "{\"health\":\"false\",\"reason\":\"RANGE ERROR:etcdserver: request timed out\"}\n";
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
    let all = "[+]data_corruption ok\n[+]linearizable_read ok\n[+]non_learner \
        ok\n[+]serializable_read ok\nok\n";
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
    let excluded = "/readyz?exclude=data_corruption&exclude=linearizable_read&exclude=non_learner";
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
