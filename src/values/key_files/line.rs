//! What a file of keys consists of.

use quorate_proto::etcdserverpb::PutRequest;

/// A key or a directory.
#[derive(prost::Message)]
pub struct Line {
    /// For a directory, only the key is set. It ends with a slash.
    #[prost(message, required, tag = "1")]
    pub put: PutRequest,
    #[prost(bool, tag = "2")]
    pub is_directory: bool,
    /// Whether it is a directory above the exported prefix, so that the input lacks some of its
    /// nodes.
    #[prost(bool, tag = "3")]
    pub is_partial: bool,
    /// When it expires, in milliseconds since 1970.
    #[prost(uint64, optional, tag = "4")]
    pub ttl: Option<u64>,
}
