//! Trace of a run: a hash of all events, to compare two runs of a seed, and their text on request.

use std::{collections::BTreeMap, fmt::Write as _};

use super::network::Nanos;

/// Hash, counts and text of the events.
#[derive(Debug, Default)]
pub(crate) struct Trace {
    hash: u64,
    /// Number of events of each kind.
    counts: BTreeMap<&'static str, u64>,
    events: u64,
    lines: Option<String>,
}

impl Trace {
    /// `lines` keeps the text of each event.
    pub(crate) fn new(lines: bool) -> Self {
        Self {
            hash: 0xcbf2_9ce4_8422_2325,
            counts: BTreeMap::new(),
            events: 0,
            lines: lines.then(String::new),
        }
    }

    /// Records an event.
    pub(crate) fn record(&mut self, now: Nanos, what: &'static str, numbers: &[u64]) {
        self.events += 1;
        *self.counts.entry(what).or_default() += 1;
        self.fold(now);
        what.bytes().for_each(|byte| self.fold(u64::from(byte)));
        numbers.iter().for_each(|&number| self.fold(number));
        if let Some(lines) = &mut self.lines {
            let _infallible = writeln!(lines, "{:>12.6} {what} {numbers:?}", now as f64 / 1e9);
        }
    }

    /// Adds a line to the text. It changes neither the hash nor the counts.
    pub(crate) fn log(&mut self, now: Nanos, what: impl FnOnce() -> String) {
        if let Some(lines) = &mut self.lines {
            let _infallible = writeln!(lines, "{:>12.6} {}", now as f64 / 1e9, what());
        }
    }

    pub(crate) fn fold(&mut self, number: u64) {
        self.hash = (self.hash ^ number)
            .wrapping_mul(0x0000_0100_0000_01b3)
            .rotate_left(23);
    }

    pub(crate) fn hash(&self) -> u64 {
        self.hash
    }

    pub(crate) fn events(&self) -> u64 {
        self.events
    }

    pub(crate) fn counts(&self) -> &BTreeMap<&'static str, u64> {
        &self.counts
    }

    pub(crate) fn into_text(self) -> Option<String> {
        self.lines
    }
}
