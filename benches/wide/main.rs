//! The wide table: the CPU time and memory of each method and command. See `README.md`.
//!
//! ```text
//! rows/*.yaml ─► plan ─► runner ─┬─► calls      gRPC, JSON and v2, to a setup with `data`
//!                          │     └─► commands   under `process::measure`
//!                          └─► report
//! ```

#![expect(clippy::disallowed_methods, reason = "a benchmark reads the clock")]

mod calls;
mod commands;
mod data;
mod plan;
mod process;
mod report;
mod runner;
mod setup;

use std::{env, process::ExitCode};

use anyhow::{Context, Result};

use self::{report::Report, setup::Programs};

/// The keys of the larger store. The smaller one has a tenth.
const KEYS: usize = 200_000;

fn main() -> Result<ExitCode> {
    let words: Vec<_> = env::args().skip(1).collect();
    if let Some((first, rest)) = words.split_first()
        && first == process::MEASURE
    {
        return process::measure(rest);
    }

    let programs = Programs::from_environment()?;
    let keys = match env::var("KEYS") {
        Ok(text) => text.parse().context("KEYS must be a number")?,
        Err(_) => KEYS,
    };
    let runs = plan::runs(&words)?;
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()?;
    let mut report = Report::default();
    runtime.block_on(runner::measure_all(&programs, &runs, keys, &mut report))?;
    report.print();
    Ok(u8::from(report.has_failures()).into())
}
