//! Election timeouts, drawn from a seed, so that equal inputs give a node equal effects.

/// A generator of election timeouts (Marsaglia's xorshift).
pub(super) struct ElectionTimeouts(u64);

impl ElectionTimeouts {
    /// Creates a generator. The seed 0, from which xorshift would never change, counts as 1.
    pub(crate) fn new(seed: u64) -> Self {
        Self(seed.max(1))
    }

    /// Returns a timeout in `[ticks, 2 * ticks)`. Source: the Raft paper, section 5.2.
    pub(crate) fn draw(&mut self, ticks: usize) -> usize {
        self.0 ^= self.0 << 13;
        self.0 ^= self.0 >> 7;
        self.0 ^= self.0 << 17;
        ticks + (self.0 >> 33) as usize % ticks
    }
}
