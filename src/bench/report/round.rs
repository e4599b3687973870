//! The result of a run, as text or as one JSON object.

use std::{collections::BTreeMap, time::Duration};

use serde::Serialize;

use crate::{
    connection::pool::Pool,
    measure::{
        distribution::Distribution,
        figures::{Figures, LatencyUs, rounded},
        hash_check::HashCheck,
        tally::{Run, Tally},
        usage::ResourceUse,
    },
    settings::run::Settings,
};

/// The results of one phase of a run, or of one kind of request in a mix.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Part {
    pub name: &'static str,
    #[serde(flatten)]
    pub figures: Figures,
    #[serde(skip)]
    pub distribution: Distribution,
}

impl Part {
    pub(crate) fn new(name: &'static str, tally: &Tally, elapsed: Duration) -> Part {
        Part {
            name,
            figures: tally.figures(elapsed),
            distribution: tally.distribution(elapsed),
        }
    }
}

/// The report of one run.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
pub struct Report {
    pub operation: String,
    /// The variant of the operation, if it has several.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub variant: Option<&'static str>,
    pub endpoints: Vec<String>,
    pub clients: usize,
    pub connections: usize,
    /// The requested rate in requests per second.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rate: Option<f64>,
    #[serde(flatten)]
    pub figures: Figures,
    /// Open loop: requests that were due but not sent before the end.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub unsent: Option<u64>,
    /// Open loop: how late requests were sent. The latencies include this time.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub sent_late_us: Option<LatencyUs>,
    /// Processor time of the load generator.
    pub generator_cpu_us_per_request: f64,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub server_cpu_us_per_request: Option<f64>,
    /// Resident memory of all server processes at the end of the run.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub server_memory_bytes: Option<u64>,
    /// Why the server's processor time and memory are unknown.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub server_not_measured: Option<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub parts: Vec<Part>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub hashkv: Option<HashCheck>,
    /// The figures count watch events instead of requests.
    #[serde(skip)]
    pub counts_events: bool,
    #[serde(skip)]
    pub distribution: Distribution,
    pub error_distribution: BTreeMap<String, u64>,
    /// The user has interrupted the run.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub interrupted: bool,
    /// The error that aborted the run, for the exit code. It is also in `error_distribution`.
    #[serde(skip)]
    pub lost: Option<String>,
}

impl Report {
    /// Creates the report of the operation `name`.
    pub(crate) fn new(
        name: &str,
        pool: &Pool,
        settings: &Settings,
        run: &Run,
        used: ResourceUse,
    ) -> Report {
        let mut report = Report {
            operation: name.to_owned(),
            endpoints: pool.endpoints().iter().map(ToString::to_string).collect(),
            clients: settings.clients,
            connections: settings.connections,
            rate: settings.pace.rate,
            figures: run.tally.figures(run.elapsed),
            distribution: run.tally.distribution(run.elapsed),
            unsent: settings.pace.is_open_loop().then_some(run.unsent),
            interrupted: run.interrupted,
            sent_late_us: run.sent_late.as_ref().map(Tally::latency_us),
            ..Report::default()
        };
        report.set_usage(used);
        report.add_errors(&run.tally);
        report
    }

    /// Creates a report of watch events. The puts that caused them are its part.
    pub(crate) fn of_events(
        name: &str,
        pool: &Pool,
        settings: &Settings,
        puts: Run,
        events: Run,
        used: ResourceUse,
    ) -> Report {
        let run = Run {
            tally: events.tally,
            elapsed: events.elapsed,
            ..puts
        };
        let mut report = Report {
            counts_events: true,
            ..Report::new(name, pool, settings, &run, used)
        };
        report
            .parts
            .push(Part::new("Puts", &puts.tally, puts.elapsed));
        report.add_errors(&puts.tally);
        report
    }

    /// Sets the processor time per request, and the memory.
    pub(crate) fn set_usage(&mut self, used: ResourceUse) {
        let requests = self.figures.requests.max(1) as f64;
        let per_request = |time: Duration| rounded(time.as_secs_f64() * 1e6 / requests, 2);
        self.generator_cpu_us_per_request = per_request(used.generator);
        self.server_cpu_us_per_request = used.server.map(|server| per_request(server.cpu));
        self.server_memory_bytes = used.server.map(|server| server.memory_bytes);
        self.server_not_measured = used.not_measured;
    }

    /// Adds the errors of `tally`, and the first lost connection.
    pub(crate) fn add_errors(&mut self, tally: &Tally) {
        for (text, count) in tally.errors() {
            *self.error_distribution.entry(text.clone()).or_default() += count;
        }
        if let Some(lost) = tally.lost() {
            self.lost.get_or_insert_with(|| lost.to_string());
        }
    }

    /// Returns whether no request has succeeded.
    pub fn all_failed(&self) -> bool {
        self.figures.errors >= self.figures.requests
    }

    /// The operation and its variant.
    pub fn title(&self) -> String {
        match self.variant {
            Some(variant) => format!("{} ({variant})", self.operation),
            None => self.operation.clone(),
        }
    }

    /// Describes when requests were sent.
    pub fn pace(&self) -> String {
        match self.rate {
            Some(rate) if self.unsent.is_none() => format!("closed loop up to {rate} requests/s"),
            Some(rate) => format!("open loop at {rate} requests/s"),
            None => "closed loop".to_owned(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{connection::failure::Failure, measure::tally::ERROR_TEXTS_MAX};

    fn status(message: &str) -> Failure {
        Failure::Status {
            code: 14,
            message: message.to_owned(),
        }
    }

    fn tally() -> Tally {
        let mut tally = Tally::default();
        for millis in 1..=1000 {
            tally.add(Duration::from_millis(millis), Ok(()));
        }
        tally.add(Duration::from_secs(99), Err(status("a")));
        tally.add(Duration::from_secs(99), Err(status("b")));
        tally.add(Duration::from_secs(99), Err(status("a")));
        tally
    }

    fn report() -> Report {
        let mut report = Report {
            operation: "put".to_owned(),
            endpoints: vec!["127.0.0.1:2379".to_owned()],
            clients: 10,
            connections: 2,
            figures: tally().figures(Duration::from_secs(2)),
            ..Report::default()
        };
        report.set_usage(ResourceUse {
            generator: Duration::from_millis(1003),
            ..ResourceUse::default()
        });
        report.add_errors(&tally());
        report
    }

    #[test]
    fn percentiles_cover_successful_requests() {
        let figures = tally().figures(Duration::from_secs(2));
        assert_eq!(
            (
                figures.requests,
                figures.errors,
                figures.requests_per_second
            ),
            (1003, 3, 500.0)
        );
        let latency = figures.latency_us;
        let recorded = LatencyUs {
            p50: 500_170.8,
            p90: 900_202.5,
            p99: 990_380.0,
            p999: 999_292.9,
            max: 1_000_341.5,
            mean: 500_500.3,
        };
        assert_eq!(latency, recorded);
        for (found, expected) in [
            (latency.p50, 500e3),
            (latency.p90, 900e3),
            (latency.p99, 990e3),
            (latency.p999, 999e3),
            (latency.max, 1000e3),
            (latency.mean, 500.5e3),
        ] {
            assert!(
                (found - expected).abs() / expected < 1e-3,
                "{found} for {expected}"
            );
        }
    }

    #[test]
    fn run_without_requests_has_failed() {
        assert_eq!(Tally::default().figures(Duration::ZERO), Figures::default());
        assert!(Report::default().all_failed());
        assert!(!report().all_failed());
    }

    #[test]
    fn error_texts_above_the_limit_are_counted_together() {
        let mut tally = Tally::default();
        for n in 0..100 {
            tally.add_error(status(&n.to_string()));
        }
        assert_eq!(tally.errors().len(), ERROR_TEXTS_MAX + 1);
        assert_eq!(tally.errors()["other errors"], 100 - ERROR_TEXTS_MAX as u64);
        assert_eq!(tally.failed(), 100);
    }

    #[test]
    fn the_json_report_is_one_object_with_the_agreed_fields() {
        let json = serde_json::to_value(report()).unwrap();
        assert_eq!(json["operation"], "put");
        assert_eq!(json["clients"], 10);
        assert_eq!(json["connections"], 2);
        assert_eq!(json["requests"], 1003);
        assert_eq!(json["errors"], 3);
        assert_eq!(json["seconds"], 2.0);
        assert_eq!(json["requests_per_second"], 500.0);
        assert_eq!(json["generator_cpu_us_per_request"], 1000.0);
        for percentile in ["p50", "p90", "p99", "p999", "max"] {
            assert!(
                json["latency_us"][percentile].as_f64().unwrap() >= 499e3,
                "{percentile}"
            );
        }
        assert_eq!(json["error_distribution"]["UNAVAILABLE: a"], 2);
        assert_eq!(json.get("server_cpu_us_per_request"), None);
    }
}
