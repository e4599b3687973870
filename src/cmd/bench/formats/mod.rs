//! The results of a command in each output format.
//!
//! - Text and JSON belong to the types of the results.
//! - CSV has a row for each round, and for each of its parts.
//! - [`etcd`] is the output of etcd's `benchmark`.
//! - [`html`] is one page without scripts or links. [`plot`] draws its plots.

mod etcd;
mod html;
mod plot;
mod results;

use std::{fs, path::Path};

use anyhow::Context;
pub(crate) use results::Results;
use results::SIDE_NAMES;

use super::{
    figures::{Figures, LatencyUs},
    flags::{ReportFormat, Shared},
    report::Report,
};
use crate::cmd::support::error::note;

const CSV_COLUMNS: &str = "load,side,round,part,endpoints,clients,connections,requests,errors,seconds,requests_per_second,\
    p50_us,p90_us,p99_us,p999_us,max_us,mean_us,generator_cpu_us_per_request,server_cpu_us_per_request,server_memory_bytes";

impl Results {
    /// Returns all rounds.
    pub(crate) fn reports(&self) -> Vec<&Report> {
        self.sections()
            .into_iter()
            .flat_map(|section| section.sides)
            .flat_map(|side| &side.runs)
            .collect()
    }

    /// Returns the text for standard output. Writes the files for perfdash, which that text names.
    pub(crate) fn render(&self, flags: &Shared) -> anyhow::Result<String> {
        if flags.report_perfdash && flags.output() != ReportFormat::Benchmark {
            for report in self.reports() {
                note(etcd::write_perfdash(report)?.trim_end());
            }
        }
        Ok(match (flags.output(), self) {
            (ReportFormat::Text, Self::Single(side)) => side.runs[0].text(),
            (ReportFormat::Text, Self::Comparison(comparison)) => comparison.text(),
            (ReportFormat::Text, Self::Suite(suite)) => suite.text(),
            (ReportFormat::Json, Self::Single(side)) => {
                serde_json::to_string(&side.runs[0])? + "\n"
            }
            (ReportFormat::Json, Self::Comparison(comparison)) => {
                serde_json::to_string(comparison)? + "\n"
            }
            (ReportFormat::Json, Self::Suite(suite)) => serde_json::to_string(suite)? + "\n",
            (ReportFormat::Csv, _) => self.csv()?,
            (ReportFormat::Html, _) => html::page(self),
            (ReportFormat::Benchmark, _) => self
                .reports()
                .into_iter()
                .map(|report| etcd::text(report, flags))
                .collect::<anyhow::Result<_>>()?,
        })
    }

    pub(crate) fn write_html(&self, path: &Path) -> anyhow::Result<()> {
        fs::write(path, html::page(self))
            .with_context(|| format!("cannot write {}", path.display()))?;
        note(format_args!("Report written to {}", path.display()));
        Ok(())
    }

    fn csv(&self) -> anyhow::Result<String> {
        let mut out = csv::Writer::from_writer(Vec::new());
        out.write_record(CSV_COLUMNS.split(','))?;
        for section in self.sections() {
            for (side, name) in section.sides.iter().zip(SIDE_NAMES) {
                for (round, run) in side.runs.iter().enumerate() {
                    let mut row = |part: &str, figures: Figures, usage: [Option<f64>; 3]| {
                        let Figures {
                            requests,
                            errors,
                            seconds,
                            requests_per_second,
                            latency_us,
                        } = figures;
                        let LatencyUs {
                            p50,
                            p90,
                            p99,
                            p999,
                            max,
                            mean,
                        } = latency_us;
                        let setup = (
                            &section.title,
                            name,
                            round + 1,
                            part,
                            run.endpoints.join(","),
                            run.clients,
                            run.connections,
                        );
                        out.serialize((
                            setup,
                            requests,
                            errors,
                            [seconds, requests_per_second, p50, p90, p99, p999, max, mean],
                            usage,
                        ))
                    };
                    let memory = run.server_memory_bytes.map(|bytes| bytes as f64);
                    row(
                        "",
                        run.figures,
                        [
                            Some(run.generator_cpu_us_per_request),
                            run.server_cpu_us_per_request,
                            memory,
                        ],
                    )?;
                    run.parts
                        .iter()
                        .try_for_each(|part| row(part.name, part.figures, [None; 3]))?;
                }
            }
        }
        Ok(String::from_utf8(out.into_inner()?)?)
    }
}

/// Checks that a new file can be created at `path`, so that a typing error does not waste a run.
pub(crate) fn check_directory(path: &Path) -> anyhow::Result<()> {
    if !path.exists() {
        tempfile::tempfile_in(Path::new(".").join(path).with_file_name(""))
            .with_context(|| format!("cannot write {}", path.display()))?;
    }
    Ok(())
}
