//! The results as CSV: a row for each round, and for each of its parts.

use std::fmt::Display;

use quorate_bench::{Figures, Report};
use quorate_values::csv;

use crate::cmd::bench::output::results::{Results, SIDE_NAMES};

const CSV_COLUMNS: &str = "load,side,round,part,endpoints,clients,connections,\
    requests,errors,seconds,requests_per_second,\
    p50_us,p90_us,p99_us,p999_us,max_us,mean_us,\
    generator_cpu_us_per_request,server_cpu_us_per_request,server_memory_bytes";

pub(crate) fn table(results: &Results) -> String {
    let mut table = csv::row(CSV_COLUMNS.split(','));
    for section in results.sections() {
        for (side, name) in section.sides.iter().zip(SIDE_NAMES) {
            for (index, run) in side.runs.iter().enumerate() {
                table += &round_rows(&section.title, name, index + 1, run);
            }
        }
    }
    table
}

fn round_rows(load: &str, side: &str, round: usize, run: &Report) -> String {
    let row = |part: &str, figures: Figures, usage: [Option<f64>; 3]| {
        let latency = figures.latency_us;
        let cells: [&dyn Display; _] = [
            &load,
            &side,
            &round,
            &part,
            &run.endpoints.join(","),
            &run.clients,
            &run.connections,
            &figures.requests,
            &figures.errors,
            &figures.seconds,
            &figures.requests_per_second,
            &latency.p50,
            &latency.p90,
            &latency.p99,
            &latency.p999,
            &latency.max,
            &latency.mean,
        ];
        let usage = usage.map(|figure| figure.map_or_default(|it| it.to_string()));
        csv::row(cells.iter().map(ToString::to_string).chain(usage))
    };

    let usage = [
        Some(run.generator_cpu_us_per_request),
        run.server_cpu_us_per_request,
        run.server_memory_bytes.map(|bytes| bytes as f64),
    ];
    let mut rows = row("", run.figures, usage);
    for part in &run.parts {
        rows += &row(part.name, part.figures, [None; 3]);
    }
    rows
}
