//! Settings that several loads share.

use crate::{
    data::keys::{KeySpace, Order},
    settings::run::Settings,
};

/// Sizes of keys and values.
#[derive(Clone, Debug)]
pub struct Sizes {
    /// Size of each key in bytes.
    pub key_size: usize,
    /// Size of each value in bytes.
    pub value_size: usize,
}

/// Which keys are used.
#[derive(Clone, Debug)]
pub struct KeyChoice {
    /// Number of distinct keys.
    pub key_space_size: u64,
    /// Use the keys in sequence, not at random.
    pub sequential_keys: bool,
}

impl KeyChoice {
    /// The key space with keys of `key_bytes`.
    ///
    /// # Errors
    /// It is empty or does not fit the key size.
    pub(crate) fn space(&self, settings: &Settings, key_bytes: usize) -> anyhow::Result<KeySpace> {
        settings.key_space(self.key_space_size, key_bytes)
    }

    /// The order in which keys are used.
    pub(crate) fn order(&self, seed: u64) -> Order {
        if self.sequential_keys {
            Order::Sequential
        } else {
            Order::random(seed)
        }
    }
}

/// Whether a read must see every write that was acknowledged before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Consistency {
    /// Linearizable: a read sees all acknowledged writes.
    Linearizable,
    /// Serializable: the member answers from its local data, which may be stale.
    Serializable,
}

impl Consistency {
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Linearizable => "linearizable",
            Self::Serializable => "serializable",
        }
    }
}
