//! `/health`, `/livez` and `/readyz`.
//!
//! Bodies and headers are identical to those of etcd 3.7, since load balancers and scripts compare
//! them.

use std::borrow::Cow;

use http::{HeaderValue, Response, StatusCode, header::X_CONTENT_TYPE_OPTIONS};
use quorate_listener::http::handler::{Body, TEXT, complete, failure, quote};
use quorate_server::metrics::Metrics;

use super::facts::{AlarmKind, HealthFacts};

/// What a path asks for.
pub(crate) enum Probe {
    /// `/health`.
    Health,
    /// All checks of the `kind` `livez` or `readyz`, or one of them.
    Checks {
        kind: &'static str,
        checks: &'static [Check],
    },
}

impl Probe {
    /// Returns the probe at a path, if there is one.
    pub(crate) fn at(path: &str) -> Option<Self> {
        let path = path.strip_prefix('/')?;
        if path == "health" {
            return Some(Self::Health);
        }
        for (kind, all) in [("livez", Check::LIVE), ("readyz", Check::READY)] {
            if let Some(checks) = checks_of(path, kind, all) {
                return Some(Self::Checks { kind, checks });
            }
        }
        None
    }
}

/// A check of `/livez` or `/readyz`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Check {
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

/// Runs probes, and counts their results in the metrics.
pub(crate) struct Prober<'a> {
    pub facts: &'a dyn HealthFacts,
    pub metrics: &'a Metrics,
}

impl Prober<'_> {
    /// Answers with 200 if the member is healthy, and with 503 if not.
    pub(crate) async fn answer(&self, probe: Probe, query: &str) -> Response<Body> {
        match probe {
            Probe::Health => self.health(query).await,
            Probe::Checks { kind, checks } => self.run_checks(kind, checks, query).await,
        }
    }

    /// Fails with the reason that `/health` reports.
    async fn check_health(&self, query: &str) -> Result<(), String> {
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
        if let Some(alarm) = alarm {
            return Err(format!("ALARM {}", alarm.name()));
        }
        if !serializable && !self.facts.has_leader() {
            return Err("RAFT NO LEADER".to_owned());
        }
        let read = if serializable {
            self.facts.serializable_read()
        } else {
            self.facts.linearizable_read()
        };
        read.await.map_err(|error| format!("RANGE ERROR:{error}"))
    }

    async fn health(&self, query: &str) -> Response<Body> {
        match self.check_health(query).await {
            Ok(()) => {
                self.metrics.health_success.inc();
                complete(
                    StatusCode::OK,
                    TEXT,
                    r#"{"health":"true","reason":""}"#.to_owned(),
                )
            }
            Err(reason) => {
                self.metrics.health_failures.inc();
                failure(
                    StatusCode::SERVICE_UNAVAILABLE,
                    &format!(r#"{{"health":"false","reason":{}}}"#, quote(&reason)),
                )
            }
        }
    }

    /// Answers `/livez` or `/readyz`. The checks are listed if one fails, or with `?verbose`.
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
