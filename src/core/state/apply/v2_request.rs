//! The entries of etcd's v2 API. etcd 3.4 and 3.5 also use them for the attributes of members and
//! for the cluster version.
//!
//! Source: etcd 3.5, `api/etcdserverpb/etcdserver.proto` and `server/etcdserver/apply_v2.go`.

use bytes::Bytes;
use prost::Message;
use quorate_proto::membershippb::{
    Attributes, ClusterMemberAttrSetRequest, ClusterVersionSetRequest,
};

use super::Command;
use crate::membership::Member;

/// The fields of such an entry that matter here.
#[derive(Clone, PartialEq, Eq, Message)]
pub(crate) struct V2Request {
    #[prost(string, tag = "2")]
    pub method: String,
    #[prost(bytes = "bytes", tag = "3")]
    pub path: Bytes,
    #[prost(bytes = "bytes", tag = "4")]
    pub value: Bytes,
    #[prost(bool, tag = "5")]
    pub directory: bool,
    #[prost(bytes = "bytes", tag = "6")]
    pub previous_value: Bytes,
    #[prost(uint64, tag = "7")]
    pub previous_index: u64,
    #[prost(bool, tag = "12")]
    pub recursive: bool,
}

impl V2Request {
    /// Decodes the data of an entry. `None` for any other entry: only these begin with field 1,
    /// their id.
    pub(crate) fn of(data: &Bytes) -> Option<Self> {
        /// The first byte of field 1 with a varint.
        const ID_KEY: u8 = 0x08;
        if data.first() != Some(&ID_KEY) {
            return None;
        }
        Self::decode(data.clone())
            .ok()
            .filter(|found| !found.method.is_empty())
    }

    /// Returns the command with the same effect. Requests for keys have none: a directory with v2
    /// keys is not converted.
    pub(crate) fn command(&self) -> Command {
        let attributes = |path: &str| {
            let member_id = u64::from_str_radix(
                path.strip_prefix("/0/members/")?
                    .strip_suffix("/attributes")?,
                16,
            )
            .ok()?;
            let Member {
                name, client_urls, ..
            } = Member::from_json(&self.value)?;
            let member_attributes = Some(Attributes { name, client_urls });
            Some(Command::MemberAttributes(ClusterMemberAttrSetRequest {
                member_id,
                member_attributes,
            }))
        };
        match (self.method.as_str(), &*String::from_utf8_lossy(&self.path)) {
            ("PUT", "/0/version") => Command::ClusterVersion(ClusterVersionSetRequest {
                ver: String::from_utf8_lossy(&self.value).into_owned(),
            }),
            ("PUT", path) => attributes(path).unwrap_or(Command::Nothing),
            _ => Command::Nothing,
        }
    }
}
