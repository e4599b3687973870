//! Calls whose messages are plain bytes, so that one code path forwards all methods.

use bytes::Bytes;
use futures_util::stream::BoxStream;
use prost::Message;
use tonic::{Status, metadata::MetadataMap};

pub(crate) const RANGE: &str = "/etcdserverpb.KV/Range";
pub(crate) const MEMBER_LIST: &str = "/etcdserverpb.Cluster/MemberList";
/// Metadata that may identify a user.
const CREDENTIALS: [&str; 2] = ["token", "authorization"];
/// Metadata with which a call fails while the member has no leader.
pub(crate) const REQUIRE_LEADER: &str = "hasleader";

/// The responses of a call.
pub(crate) type Responses = BoxStream<'static, Result<Bytes, Status>>;

/// A call without its messages.
#[derive(Clone)]
pub(crate) struct Call {
    /// The method's path: `/package.Service/Method`.
    pub path: String,
    pub metadata: MetadataMap,
}

/// The metadata that can change a response. Calls share responses only if this metadata is equal.
#[derive(Clone, Default, PartialEq, Eq, Hash)]
pub(crate) struct CallerMetadata([Option<Vec<u8>>; 3]);

impl Call {
    /// Creates a call of the proxy itself.
    pub(crate) fn new(path: &str) -> Self {
        Self {
            path: path.to_owned(),
            metadata: MetadataMap::new(),
        }
    }

    /// Returns the method's name, which is unique among etcd's services.
    pub(crate) fn method(&self) -> &str {
        self.path.rsplit('/').next().unwrap_or_default()
    }

    pub(crate) fn caller(&self) -> CallerMetadata {
        CallerMetadata(
            [CREDENTIALS[0], CREDENTIALS[1], REQUIRE_LEADER]
                .map(|name| Some(self.metadata.get(name)?.as_bytes().to_vec())),
        )
    }
}

pub(crate) fn encode(message: &impl Message) -> Bytes {
    message.encode_to_vec().into()
}

pub(crate) fn decode<M: Message + Default>(message: &Bytes) -> Result<M, Status> {
    M::decode(message.clone()).map_err(|error| Status::internal(error.to_string()))
}
