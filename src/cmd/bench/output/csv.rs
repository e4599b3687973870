//! The results as CSV: a row for each round, and for each of its parts.

use quorate_bench::{Figures, Report};

use crate::cmd::bench::output::results::{Results, SIDE_NAMES};

const CSV_COLUMNS: &str = "load,side,round,part,endpoints,clients,connections,\
    requests,errors,seconds,requests_per_second,\
    p50_us,p90_us,p99_us,p999_us,max_us,mean_us,\
    generator_cpu_us_per_request,server_cpu_us_per_request,server_memory_bytes";

pub(crate) fn table(results: &Results) -> anyhow::Result<String> {
    let mut out = csv::Writer::from_writer(Vec::new());
    out.write_record(CSV_COLUMNS.split(','))?;
    for section in results.sections() {
        for (side, name) in section.sides.iter().zip(SIDE_NAMES) {
            for (index, run) in side.runs.iter().enumerate() {
                write_round(&mut out, &section.title, name, index + 1, run)?;
            }
        }
    }
    Ok(String::from_utf8(out.into_inner()?)?)
}

fn write_round(
    out: &mut csv::Writer<Vec<u8>>,
    load: &str,
    side: &str,
    round: usize,
    run: &Report,
) -> csv::Result<()> {
    // The writer makes a column of each value in these groups.
    let mut write_row = |part: &str, figures: Figures, usage: [Option<f64>; 3]| {
        let names = (load, side, round, part);
        let setup = (run.endpoints.join(","), run.clients, run.connections);
        let totals = (
            figures.requests,
            figures.errors,
            figures.seconds,
            figures.requests_per_second,
        );
        let latency = figures.latency_us;
        let latencies = [
            latency.p50,
            latency.p90,
            latency.p99,
            latency.p999,
            latency.max,
            latency.mean,
        ];
        out.serialize((names, setup, totals, latencies, usage))
    };

    let usage = [
        Some(run.generator_cpu_us_per_request),
        run.server_cpu_us_per_request,
        run.server_memory_bytes.map(|bytes| bytes as f64),
    ];
    write_row("", run.figures, usage)?;
    for part in &run.parts {
        write_row(part.name, part.figures, [None; 3])?;
    }
    Ok(())
}
