//! The results of operations on the tree: nodes, events and refusals.

use bytes::Bytes;

/// Approximate bytes of a node besides its path and value, in memory or as JSON.
const NODE_BYTES: usize = 160;

/// A file or a directory.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Node {
    pub path: Bytes,
    pub is_directory: bool,
    /// `None` for directories and deleted files.
    pub value: Option<Bytes>,
    /// Milliseconds since 1970.
    pub expires_millis: Option<u64>,
    pub children: Vec<Node>,
    pub modified: i64,
    pub created: i64,
}

impl Node {
    /// Creates a directory that was made at `index`.
    pub fn directory(path: Bytes, index: i64) -> Self {
        Self {
            path,
            is_directory: true,
            modified: index,
            created: index,
            ..Self::default()
        }
    }

    /// Returns what an event shows of this node when it is deleted at `index`.
    pub fn deleted(&self, index: i64) -> Self {
        Self {
            value: None,
            expires_millis: None,
            modified: index,
            ..self.clone()
        }
    }

    /// Returns an upper bound for its bytes as JSON, without children.
    pub fn json_bytes(&self) -> usize {
        NODE_BYTES + escaped_bytes(&self.path) + self.value.as_deref().map_or(0, escaped_bytes)
    }
}

/// Returns an upper bound for the bytes of a text in JSON, where invalid UTF-8 is replaced.
pub fn escaped_bytes(text: &[u8]) -> usize {
    let escaped = |byte: &u8| match byte {
        0..0x20 => 6,
        b'"' | b'\\' => 2,
        0x80.. => 3,
        _ => 1,
    };
    text.iter().map(escaped).sum()
}

/// An operation on the tree. The numbers are stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq, prost::Enumeration)]
#[repr(i32)]
pub enum Action {
    Get = 0,
    Set = 1,
    Create = 2,
    Update = 3,
    CompareAndSwap = 4,
    Delete = 5,
    CompareAndDelete = 6,
    Expire = 7,
    /// Uses up an index and changes no node. It imitates etcd, where changes of users do that.
    Advance = 8,
}

impl Action {
    /// The name in responses.
    pub fn name(self) -> &'static str {
        match self {
            Self::Get => "get",
            Self::Set => "set",
            Self::Create => "create",
            Self::Update => "update",
            Self::CompareAndSwap => "compareAndSwap",
            Self::Delete => "delete",
            Self::CompareAndDelete => "compareAndDelete",
            Self::Expire => "expire",
            Self::Advance => "advance",
        }
    }

    /// Whether it stores a node.
    pub fn stores(self) -> bool {
        matches!(
            self,
            Self::Set | Self::Create | Self::Update | Self::CompareAndSwap
        )
    }

    /// Whether it deletes a node.
    pub fn deletes(self) -> bool {
        matches!(self, Self::Delete | Self::CompareAndDelete | Self::Expire)
    }
}

/// The result of an operation: the node after it, and the node before it if there was one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Event {
    pub action: Action,
    pub node: Node,
    pub previous: Option<Node>,
}

/// Why the tree does not allow an operation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TreeRefusal {
    pub problem: Problem,
    /// A path, or the comparison that failed.
    pub cause: Bytes,
}

/// The kinds of [`TreeRefusal`], with etcd's error codes and texts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Problem {
    #[error("Key not found")]
    NotFound = 100,
    #[error("Compare failed")]
    CompareFailed = 101,
    #[error("Not a file")]
    NotFile = 102,
    #[error("Not a directory")]
    NotDirectory = 104,
    #[error("Key already exists")]
    Exists = 105,
    #[error("Root is read only")]
    RootReadOnly = 107,
    #[error("Directory not empty")]
    NotEmpty = 108,
    #[error("The request requires user authentication")]
    Denied = 110,
}

impl Problem {
    /// Creates a refusal with its cause.
    pub fn at(self, cause: &[u8]) -> TreeRefusal {
        TreeRefusal {
            problem: self,
            cause: Bytes::copy_from_slice(cause),
        }
    }
}
