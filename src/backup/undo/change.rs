//! What is done to one key, and when.

use bytes::Bytes;

/// A key that differs from the saved one.
pub(super) struct Change {
    pub key: Bytes,
    /// The revision of its last change in the cluster, or 0 if it does not exist there.
    pub revision: i64,
    /// Whether the present key is deleted.
    pub deletes: bool,
    /// Whether the saved key is written. All deletions come first.
    pub writes: bool,
    pub stage: Stage,
}

/// When a key is written. The variants are in that order.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Stage {
    /// An opaque object that is in neither list of resources, such as a custom resource.
    OpaqueOwner,
    /// An object with this many levels of owners to be written. Keys of other programs have 0.
    Depth(usize),
    /// An opaque object at this place in `objects::OWNED_OWNERS`.
    OpaqueOwnedOwner(usize),
    OpaqueDependent,
    Namespace,
}

impl Default for Stage {
    fn default() -> Self {
        Self::Depth(0)
    }
}
