//! Where a run puts its keys, and whether they stay.

use bytes::Bytes;

/// The part of the store that a run uses.
#[derive(Clone, Debug)]
pub struct Place {
    /// The beginning of every key.
    pub prefix: String,
    /// What happens to the keys with that prefix.
    pub usage: Usage,
}

/// What a run does to the keys of its prefix.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Usage {
    /// It writes into a new directory below the prefix, and deletes that afterwards.
    Temporary,
    /// The prefix must have no keys. Those of the run stay.
    Kept,
    /// It uses the keys that it finds, and may overwrite them. They stay.
    Shared,
}

impl Place {
    /// Returns the whole store, as etcd's tool uses it.
    pub fn without_prefix() -> Self {
        Self {
            prefix: String::new(),
            usage: Usage::Shared,
        }
    }

    /// Returns the key for a name.
    pub(crate) fn key(&self, name: impl AsRef<[u8]>) -> Bytes {
        [self.prefix.as_bytes(), name.as_ref()].concat().into()
    }
}
