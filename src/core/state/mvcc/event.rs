//! Changes for watchers.

use bytes::Bytes;

/// What a change does to its key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ChangeKind {
    Put,
    Delete,
}

/// One change of a key. `record` is an encoded `mvccpb.KeyValue`, which watch responses contain
/// unchanged.
#[derive(Clone, Debug)]
pub struct Change {
    pub kind: ChangeKind,
    pub key: Bytes,
    pub record: Bytes,
    /// The put created the key, so there is no previous value.
    pub creates: bool,
}

/// All changes of one main revision, in sub-revision order.
#[derive(Clone, Debug)]
pub struct RevisionChanges {
    pub revision: i64,
    pub changes: Vec<Change>,
}
