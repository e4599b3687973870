//! The functions that run a benchmark. Each blocks, and drives its own runtime on the calling
//! thread.

use anyhow::Context;
use futures_util::future::LocalBoxFuture;

use crate::{
    error::Error,
    loads::load::Load,
    report::{comparison::Comparison, round::Report, suite::Suite},
    settings::run::Settings,
    suite::{plan::SuitePlan, run_loads},
    versus::{Rounds, alternate},
};

/// Runs a load once. After an interrupt, the report covers the requests so far.
///
/// # Errors
/// If a setting is out of range, or if connecting or preparing the load fails.
#[inline(never)]
pub fn run(load: &Load, settings: Settings) -> Result<Report, Error> {
    block_on(Box::pin(load.round(settings)))
}

/// Runs a load on the sides `a` and `b` in alternating rounds.
///
/// # Errors
/// Those of [`run`]. Also after an interrupt before both sides had a complete round.
#[inline(never)]
pub fn compare(
    load: &Load,
    a: &Settings,
    b: &Settings,
    rounds: Rounds,
) -> Result<Comparison, Error> {
    block_on(Box::pin(alternate(load, a, b, rounds)))
}

/// Starts two clusters and compares them under each load of `plan`.
///
/// # Errors
/// If the suite fails or is interrupted before the first load is complete. A later failure is noted
/// in [`Suite::incomplete`].
#[inline(never)]
pub fn run_suite(plan: &SuitePlan) -> Result<Suite, Error> {
    block_on(Box::pin(run_loads(plan)))
}

fn block_on<T>(work: LocalBoxFuture<'_, anyhow::Result<T>>) -> Result<T, Error> {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .context("cannot start the runtime")?;
    Ok(runtime.block_on(work)?)
}
