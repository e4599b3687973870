//! Random numbers and values that a seed determines.

use bytes::Bytes;
use rand::{RngExt, SeedableRng, rngs::SmallRng};

/// Returns random number `step` of the series that belongs to `seed`.
pub(crate) fn draw(seed: u64, step: u64) -> u64 {
    mix(mix(seed).wrapping_add(step.wrapping_add(1).wrapping_mul(0x9e37_79b9_7f4a_7c15)))
}

/// Like [`draw`], in `[0, 1)`.
pub(crate) fn fraction(seed: u64, step: u64) -> f64 {
    // An `f64` holds 53 bits exactly.
    (draw(seed, step) >> 11) as f64 / (1u64 << 53) as f64
}

/// An incompressible value, determined by the seed.
pub(crate) fn random_value(value_bytes: usize, seed: u64) -> Bytes {
    let mut value = vec![0; value_bytes];
    SmallRng::seed_from_u64(mix(seed ^ 0x0076_616c)).fill(&mut value[..]);
    value.into()
}

/// A permutation of `[0, count)` without a table. A Feistel network permutes the numbers below the
/// next even power of two. It is applied repeatedly until the result is below `count`, at most four
/// times on average.
pub(crate) fn shuffle(number: u64, count: u64, seed: u64) -> u64 {
    let half_bits = (count - 1).bit_width().div_ceil(2).max(1);
    let mask = (1u64 << half_bits) - 1;
    let mut walk = number;
    loop {
        let mut left = walk >> half_bits;
        let mut right = walk & mask;
        for round in 0..4 {
            let mixed = mix(right ^ seed.rotate_left(round * 16) ^ (u64::from(round) << 56));
            left ^= mixed & mask;
            std::mem::swap(&mut left, &mut right);
        }
        walk = left << half_bits | right;
        if walk < count {
            return walk;
        }
    }
}

/// The finalizer of SplitMix64: each bit of the result depends on all bits of `x`.
fn mix(x: u64) -> u64 {
    let x = (x ^ x >> 30).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    let x = (x ^ x >> 27).wrapping_mul(0x94d0_49bb_1331_11eb);
    x ^ x >> 31
}
