//! The differences between the files and the cluster, as they are shown.

use bytes::Bytes;

/// What a plan has found.
#[derive(Debug, Default)]
pub struct Report {
    pub differences: Vec<Difference>,
    /// What was kept or not checked, and why.
    pub notes: Vec<String>,
}

/// An item that the cluster must change. It never has a password.
#[derive(Debug)]
pub struct Difference {
    pub change: Change,
    /// The kind of the item, such as `user`.
    pub kind: &'static str,
    pub name: Bytes,
    /// What changes within the item. It never has the value of a key.
    pub details: Vec<String>,
    /// For a key, its old and its new value.
    pub values: [Option<Bytes>; 2],
}

/// What happens to an item.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Change {
    Add,
    Update,
    Remove,
}

impl Report {
    pub(super) fn add(
        &mut self,
        change: Change,
        kind: &'static str,
        name: &(impl AsRef<[u8]> + ?Sized),
        details: Vec<String>,
    ) {
        self.differences.push(Difference {
            change,
            kind,
            name: Bytes::copy_from_slice(name.as_ref()),
            details,
            values: [None, None],
        });
    }
}

impl Change {
    /// Returns the change from whether the item exists before and after it.
    pub(super) fn between(existed: bool, will_exist: bool) -> Self {
        match (existed, will_exist) {
            (false, _) => Self::Add,
            (true, true) => Self::Update,
            (true, false) => Self::Remove,
        }
    }
}
