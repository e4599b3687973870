//! Compares two servers under the same load, in alternating rounds.
//!
//! The speed of a machine changes from minute to minute. So rounds alternate, A B A B …, and the
//! medians of both sides are compared. Only results of the same run may be compared.

use std::time::Duration;

use anyhow::bail;

use crate::{
    driver::interrupt,
    loads::load::Load,
    report::comparison::Comparison,
    settings::{place::Usage, run::Settings},
};

/// The rounds of a comparison.
#[derive(Clone, Copy, Debug)]
pub struct Rounds {
    /// Rounds on each side, at least 1.
    pub count: u32,
    /// The pause between rounds, so that background work of one server does not slow the other.
    pub pause: Duration,
}

/// Runs the rounds. After an interrupt, the complete rounds are compared.
pub(crate) async fn alternate(
    load: &Load,
    a: &Settings,
    b: &Settings,
    rounds: Rounds,
) -> anyhow::Result<Comparison> {
    if matches!(load, Load::Mvcc(_)) {
        bail!("this benchmark uses no endpoints: remove --vs");
    }
    let mut reports_a = Vec::new();
    let mut reports_b = Vec::new();
    'rounds: for round in 0..rounds.count {
        for (name, side, reports) in [("A", a, &mut reports_a), ("B", b, &mut reports_b)] {
            let is_first = round == 0 && name == "A";
            if !is_first {
                tokio::select! {
                    () = tokio::time::sleep(rounds.pause) => {}
                    // The first round has installed a signal handler, so the signal no longer ends
                    // the process.
                    Ok(()) = interrupt::next() => break 'rounds,
                }
            }
            let mut settings = Settings {
                // Each round has another seed, the same on both sides.
                seed: side.seed.wrapping_add(u64::from(round)),
                title: format!("{name} {}/{}", round + 1, rounds.count),
                ..side.clone()
            };
            // The keys that a later round finds are those of the first.
            if round > 0 && settings.place.usage == Usage::Kept {
                settings.place.usage = Usage::Shared;
            }
            let report = load.round(settings).await?;
            if report.interrupted {
                break 'rounds;
            }
            reports.push(report);
        }
    }
    if reports_b.is_empty() {
        bail!("interrupted before both sides had a round");
    }
    Ok(Comparison::new(reports_a, reports_b))
}
