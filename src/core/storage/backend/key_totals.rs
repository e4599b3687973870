//! The size of a set of keys.

use std::ops::{Add, AddAssign, SubAssign};

/// The number of some keys, and their length together. Both are negative for keys that are gone.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct KeyTotals {
    pub count: i64,
    pub bytes: i64,
}

impl KeyTotals {
    /// Returns the totals of one key.
    pub fn of(key: &[u8]) -> Self {
        Self {
            count: 1,
            bytes: key.len() as i64,
        }
    }
}

impl Add for KeyTotals {
    type Output = Self;

    fn add(self, other: Self) -> Self {
        Self {
            count: self.count + other.count,
            bytes: self.bytes + other.bytes,
        }
    }
}

impl AddAssign for KeyTotals {
    fn add_assign(&mut self, other: Self) {
        *self = *self + other;
    }
}

impl SubAssign for KeyTotals {
    fn sub_assign(&mut self, other: Self) {
        self.count -= other.count;
        self.bytes -= other.bytes;
    }
}
