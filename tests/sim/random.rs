//! Random numbers of a run. All of them follow from its seed.

use std::ops::Range;

use rand::{RngExt, SeedableRng, rngs::StdRng};

/// A seeded source of random numbers.
#[derive(Debug)]
pub(crate) struct Random(StdRng);

impl Random {
    pub(crate) fn new(seed: u64) -> Self {
        Self(StdRng::seed_from_u64(seed))
    }

    /// Creates a separate source. What one part of the simulator draws then does not change the
    /// numbers of another.
    pub(crate) fn fork(&mut self) -> Self {
        Self::new(self.number())
    }

    pub(crate) fn number(&mut self) -> u64 {
        self.0.random()
    }

    /// Returns a number in the range, which must not be empty.
    pub(crate) fn within(&mut self, range: Range<u64>) -> u64 {
        self.0.random_range(range)
    }

    pub(crate) fn below(&mut self, bound: usize) -> usize {
        self.0.random_range(0..bound)
    }

    /// Returns `true` with this probability in percent.
    pub(crate) fn percent(&mut self, percent: u32) -> bool {
        self.0.random_range(0..100) < percent
    }

    /// Returns `true` with this probability in thousandths.
    pub(crate) fn permille(&mut self, thousandths: u32) -> bool {
        self.0.random_range(0..1000) < thousandths
    }

    /// Returns one of the choices.
    pub(crate) fn pick<T: Copy>(&mut self, choices: &[T]) -> T {
        choices[self.below(choices.len())]
    }

    /// Returns one of the choices, each with a probability in proportion to its weight.
    pub(crate) fn weighted<T: Copy>(&mut self, choices: &[(u32, T)]) -> T {
        let total: u32 = choices.iter().map(|(weight, _)| weight).sum();
        let mut at = self.0.random_range(0..total);
        for &(weight, choice) in choices {
            if at < weight {
                return choice;
            }
            at -= weight;
        }
        unreachable!("the weights add up to the total")
    }

    /// Returns a number that is mostly near the lower end of the range, as waiting times are.
    pub(crate) fn skewed(&mut self, range: Range<u64>) -> u64 {
        let part: f64 = self.0.random();
        range.start + ((range.end - range.start) as f64 * part * part * part) as u64
    }
}
