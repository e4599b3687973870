//! The results as text for a terminal.

use std::time::Duration;

use quorate_bench::{
    Comparison, Figures, HashCheck, LatencyUs, LoadResult, Medians, Part, Report, Suite,
};
use quorate_client::gotext::{format_duration, human_bytes};

/// Returns the results of one run.
pub(crate) fn of_report(report: &Report) -> String {
    let mut out = format!(
        "{} on {}: clients {}, connections {}, {}\n",
        report.title(),
        report.endpoints.join(","),
        report.clients,
        report.connections,
        report.pace()
    );
    if !report.parts.is_empty() {
        out += &parts_table(&report.parts);
    }
    out += &summary(report);
    out += &resource_use(report);
    if let Some(hashkv) = &report.hashkv {
        out += &format!("\n{}", of_hash_check(hashkv));
    }
    if !report.error_distribution.is_empty() {
        out += "\nErrors:\n";
        for (text, count) in &report.error_distribution {
            out += &format!("  [{count}]\t{text}\n");
        }
    }
    out
}

/// Returns the medians of both sides as a table.
pub(crate) fn of_comparison(comparison: &Comparison) -> String {
    let mut out = format!(
        "{}: {} rounds on each side, alternating; medians\n",
        comparison.a.runs[0].title(),
        comparison.rounds
    );
    for (name, side) in [("A", &comparison.a), ("B", &comparison.b)] {
        let rates: Vec<String> = side
            .runs
            .iter()
            .map(|run| format!("{:.0}", run.figures.requests_per_second))
            .collect();
        out += &format!(
            "  {name} = {} (requests/sec by round: {})\n",
            side.endpoints.join(","),
            rates.join(" ")
        );
    }

    let cell = |figure: Option<f64>, digits: usize| match figure {
        Some(figure) => format!("{figure:.digits$}"),
        None => "-".to_owned(),
    };
    let row = |name: &str, figure: fn(&Medians) -> Option<f64>, ratio: Option<f64>| {
        let a = cell(figure(&comparison.a.median), 1);
        let b = cell(figure(&comparison.b.median), 1);
        format!("{name:<24}{a:>12}{b:>12}{:>8}\n", cell(ratio, 2))
    };
    let ratio = &comparison.ratio;
    out += &format!("\n{:<24}{:>12}{:>12}{:>8}\n", "", "A", "B", "A/B");
    out += &row(
        "Requests/sec",
        |side| Some(side.requests_per_second),
        ratio.requests_per_second,
    );
    out += &row("Latency p50 (µs)", |side| Some(side.p50_us), ratio.p50);
    out += &row("Latency p99 (µs)", |side| Some(side.p99_us), ratio.p99);
    out += &row("Latency max (µs)", |side| Some(side.max_us), None);
    out += &row(
        "Server CPU (µs/req)",
        |side| side.server_cpu_us_per_request,
        ratio.server_cpu,
    );
    out += &row(
        "Server memory (MB)",
        |side| side.server_memory_mb,
        ratio.server_memory,
    );
    out += &row(
        "Generator CPU (µs/req)",
        |side| Some(side.generator_cpu_us_per_request),
        None,
    );
    out += &row("Errors", |side| Some(side.errors as f64), None);
    out
}

/// Returns the medians as a table.
pub(crate) fn of_suite(suite: &Suite) -> String {
    let mut out = format!(
        "A = {}\nB = {}\nMedians of alternating rounds; members on each side: {}\n\n",
        suite.a, suite.b, suite.members
    );
    out +=
        "Load                      per second    A/B   p99 (ms)  CPU (µs)  memory (MB)  errors\n";
    let cell = |figure: Option<f64>, digits| {
        figure.map_or(String::new(), |figure| format!("{figure:.digits$}"))
    };
    for LoadResult {
        name,
        comparison: Comparison { a, b, ratio, .. },
        ..
    } in &suite.loads
    {
        for (name, side, median, ratio) in [
            (*name, 'A', &a.median, ratio.requests_per_second),
            ("", 'B', &b.median, None),
        ] {
            out += &format!(
                "{name:<23}{side}{:>12.0}{:>7}{:>11.2}{:>10}{:>13}{:>8}\n",
                median.requests_per_second,
                cell(ratio, 2),
                median.p99_us / 1e3,
                cell(median.server_cpu_us_per_request, 1),
                cell(median.server_memory_mb, 0),
                median.errors
            );
        }
    }
    out
}

pub(crate) fn of_hash_check(check: &HashCheck) -> String {
    let HashCheck { hash, endpoint, .. } = check;
    let took = format_duration(Duration::from_secs_f64(check.seconds));
    let size = human_bytes(check.db_bytes);
    format!(
        "HashKV Summary:\n\tHashKV: {hash}\n\tEndpoint: {endpoint}\n\tTime taken to get \
         hashkv: {took}\n\tDB size: {size}\n"
    )
}

fn parts_table(parts: &[Part]) -> String {
    let mut out = format!(
        "\n{:<20}{:>10}{:>8}{:>12}{:>12}{:>12}\n",
        "Parts:", "total", "failed", "per second", "p50 (µs)", "p99 (µs)"
    );
    for Part { name, figures, .. } in parts {
        out += &format!(
            "  {name:<18}{:>10}{:>8}{:>12.1}{:>12.1}{:>12.1}\n",
            figures.requests,
            figures.errors,
            figures.requests_per_second,
            figures.latency_us.p50,
            figures.latency_us.p99
        );
    }
    out
}

fn summary(report: &Report) -> String {
    let title = if report.counts_events {
        "Events"
    } else {
        "Summary"
    };
    let unit = if report.counts_events {
        "Events"
    } else {
        "Requests"
    };
    let Figures {
        requests,
        errors,
        seconds,
        requests_per_second,
        latency_us,
    } = report.figures;

    let mut out = format!("\n{title}:\n");
    out += &line(
        "Total",
        &format!(
            "{requests} {} in {seconds:.4} s, {errors} failed",
            unit.to_lowercase()
        ),
    );
    out += &line(&format!("{unit}/sec"), &format!("{requests_per_second:.1}"));
    out += &line("Latency (µs)", &latencies(&latency_us));
    if report.interrupted {
        out += &line("Interrupted", "the run was ended early");
    }
    if let Some(late) = &report.sent_late_us {
        out += &line("Late (µs)", &latencies(late));
    }
    if let Some(unsent) = report.unsent
        && unsent > 0
    {
        out += &line(
            "Unsent",
            &format!("{unsent}, due while all clients were waiting"),
        );
    }
    out
}

fn resource_use(report: &Report) -> String {
    let unit = if report.counts_events {
        "event"
    } else {
        "request"
    };
    let generator = report.generator_cpu_us_per_request;
    let mut out = line("Generator CPU", &format!("{generator:.2} µs/{unit}"));
    if let Some(server) = report.server_cpu_us_per_request {
        out += &line("Server CPU", &format!("{server:.2} µs/{unit}"));
    }
    if let Some(bytes) = report.server_memory_bytes {
        out += &line("Server memory", &format!("{:.1} MB", bytes as f64 / 1e6));
    }
    if let Some(reason) = &report.server_not_measured {
        out += &line("Server CPU", &format!("not measured: {reason}"));
    }
    out
}

fn latencies(latency: &LatencyUs) -> String {
    format!(
        "p50 {:.1}, p90 {:.1}, p99 {:.1}, p99.9 {:.1}, max {:.1}, mean {:.1}",
        latency.p50, latency.p90, latency.p99, latency.p999, latency.max, latency.mean
    )
}

/// Returns one aligned `name: text` line.
fn line(name: &str, text: &str) -> String {
    format!("  {:<15}{text}\n", format!("{name}:"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn run(endpoint: &str, requests_per_second: f64, server_cpu: Option<f64>) -> Report {
        let mut run = Report {
            operation: "put".to_owned(),
            endpoints: vec![endpoint.to_owned()],
            ..Report::default()
        };
        run.figures.requests_per_second = requests_per_second;
        run.server_cpu_us_per_request = server_cpu;
        run
    }

    #[test]
    fn a_comparison_divides_the_medians_of_a_by_those_of_b() {
        let a = vec![
            run("a:1", 300.0, Some(10.0)),
            run("a:1", 100.0, Some(14.0)),
            run("a:1", 200.0, Some(12.0)),
        ];
        let b = vec![
            run("b:1", 100.0, Some(24.0)),
            run("b:1", 90.0, Some(25.0)),
            run("b:1", 110.0, Some(20.0)),
        ];
        let comparison = Comparison::new(a, b);
        let json = serde_json::to_value(&comparison).unwrap();
        assert_eq!(json["ratio"]["requests_per_second"], 2.0);
        assert_eq!(json["ratio"]["server_cpu"], 0.5);
        assert_eq!(json["ratio"]["p50"], serde_json::Value::Null);
        assert_eq!(json["a"]["median"]["requests_per_second"], 200.0);
        assert_eq!(json["b"]["endpoints"][0], "b:1");
        assert_eq!(json["b"]["runs"].as_array().unwrap().len(), 3);
        let text = of_comparison(&comparison);
        assert!(
            text.contains("A = a:1 (requests/sec by round: 300 100 200)"),
            "{text}"
        );
        assert!(
            text.contains("Requests/sec                   200.0       100.0    2.00"),
            "{text}"
        );
    }

    #[test]
    fn the_text_report_reads_well() {
        let latency_us = LatencyUs {
            p50: 500_170.8,
            p90: 900_202.5,
            p99: 990_380.0,
            p999: 999_292.9,
            max: 1_000_341.5,
            mean: 500_500.3,
        };
        let report = Report {
            clients: 10,
            connections: 2,
            figures: Figures {
                requests: 1003,
                errors: 3,
                seconds: 2.0,
                requests_per_second: 500.0,
                latency_us,
            },
            generator_cpu_us_per_request: 1000.0,
            error_distribution: [
                ("UNAVAILABLE: a".to_owned(), 2),
                ("UNAVAILABLE: b".to_owned(), 1),
            ]
            .into(),
            ..run("127.0.0.1:2379", 500.0, None)
        };
        insta::assert_snapshot!(of_report(&report), @"
        put on 127.0.0.1:2379: clients 10, connections 2, closed loop

        Summary:
          Total:         1003 requests in 2.0000 s, 3 failed
          Requests/sec:  500.0
          Latency (µs):  p50 500170.8, p90 900202.5, p99 990380.0, p99.9 999292.9, max 1000341.5, mean 500500.3
          Generator CPU: 1000.00 µs/request

        Errors:
          [2]	UNAVAILABLE: a
          [1]	UNAVAILABLE: b
        ");
    }
}
