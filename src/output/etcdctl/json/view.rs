//! Replies whose JSON differs from that of their protocol message.
//!
//! The Go client library has its own structures for leases and watches, and wraps the operations
//! of a transaction. Parts that are plain messages are written by [`JsonMessage`].

use std::io::Write;

use base64::{Engine, prelude::BASE64_STANDARD};
use quorate_proto::{
    etcdserverpb::{self as pb, response_op::Response},
    json::JsonMessage,
};
use serde::Serialize;

use super::encode::{self, plain};
use crate::{PrintError, etcdctl::columns};

#[derive(Serialize)]
pub(crate) struct Txn {
    /// The reply without its operations.
    #[serde(flatten)]
    head: JsonMessage,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    responses: Vec<Op>,
}

#[derive(Serialize)]
struct Op {
    #[serde(rename = "Response")]
    response: OpReply,
}

#[derive(Serialize)]
#[serde(untagged)]
enum OpReply {
    Txn { response_txn: Txn },
    Other(JsonMessage),
}

impl Txn {
    pub(crate) fn of(reply: &pb::TxnResponse) -> Self {
        let responses = reply.responses.iter().map(|op| Op {
            response: match &op.response {
                Some(Response::ResponseTxn(txn)) => OpReply::Txn {
                    response_txn: Self::of(txn),
                },
                _ => OpReply::Other(plain(op)),
            },
        });
        let responses = responses.collect();
        Self {
            head: plain(&pb::TxnResponse {
                responses: Vec::new(),
                ..*reply
            }),
            responses,
        }
    }
}

#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct Watch<'r> {
    header: Option<JsonMessage>,
    /// `null` when there are none.
    events: Option<Vec<JsonMessage>>,
    compact_revision: i64,
    canceled: bool,
    created: bool,
    cancel_reason: &'r str,
}

impl<'r> Watch<'r> {
    pub(crate) fn of(reply: &'r pb::WatchResponse) -> Self {
        Self {
            header: reply.header.as_ref().map(plain),
            events: (!reply.events.is_empty()).then(|| reply.events.iter().map(plain).collect()),
            compact_revision: reply.compact_revision,
            canceled: reply.canceled,
            created: reply.created,
            cancel_reason: &reply.cancel_reason,
        }
    }
}

/// A reply about leases: the fields of the header stand among its own.
#[derive(Serialize)]
pub(crate) struct Lease<T> {
    #[serde(flatten)]
    header: JsonMessage,
    #[serde(flatten)]
    fields: T,
}

impl<T: Serialize> Lease<T> {
    pub(crate) fn new(header: &Option<pb::ResponseHeader>, fields: T) -> Self {
        Self {
            header: plain(&header.unwrap_or_default()),
            fields,
        }
    }
}

#[derive(Serialize)]
pub(crate) struct Grant<'r> {
    #[serde(rename = "ID")]
    pub id: i64,
    #[serde(rename = "TTL")]
    pub ttl: i64,
    /// Missing in the reply to a keep-alive.
    #[serde(rename = "Error", skip_serializing_if = "Option::is_none")]
    pub error: Option<&'r str>,
}

#[derive(Serialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) struct TimeToLive {
    id: i64,
    ttl: i64,
    granted_ttl: i64,
    /// `null` if no keys are attached or requested.
    keys: Option<Vec<String>>,
}

impl TimeToLive {
    pub(crate) fn of(reply: &pb::LeaseTimeToLiveResponse) -> Self {
        let keys = (!reply.keys.is_empty()).then(|| {
            reply
                .keys
                .iter()
                .map(|key| BASE64_STANDARD.encode(key))
                .collect()
        });
        Self {
            id: reply.id,
            ttl: reply.ttl,
            granted_ttl: reply.granted_ttl,
            keys,
        }
    }
}

/// A header whose ids can be hexadecimal.
#[derive(Serialize)]
pub(crate) struct Header {
    #[serde(skip_serializing_if = "Option::is_none")]
    cluster_id: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    member_id: Option<String>,
    #[serde(flatten)]
    rest: JsonMessage,
}

/// A member whose id can be hexadecimal.
#[derive(Serialize)]
pub(crate) struct Member {
    #[serde(rename = "ID", skip_serializing_if = "Option::is_none")]
    id: Option<String>,
    #[serde(flatten)]
    rest: JsonMessage,
}

#[derive(Serialize)]
struct Members {
    #[serde(skip_serializing_if = "Option::is_none")]
    header: Option<Header>,
    #[serde(skip_serializing_if = "Option::is_none")]
    member: Option<Member>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    members: Vec<Member>,
}

pub(crate) struct Json {
    /// Print ids of members and clusters as hexadecimal strings.
    pub hex: bool,
}

impl Json {
    /// Prints a reply with a list of members. `added` is the new member, if there is one.
    pub(super) fn members(
        &self,
        out: &mut dyn Write,
        header: &Option<pb::ResponseHeader>,
        added: Option<&pb::Member>,
        members: &[pb::Member],
    ) -> Result<(), PrintError> {
        let view = Members {
            header: header.map(|header| self.header(header)),
            member: added.map(|member| self.member(member)),
            members: members.iter().map(|member| self.member(member)).collect(),
        };
        encode::line(out, &view)
    }

    fn header(&self, header: pb::ResponseHeader) -> Header {
        if !self.hex {
            return Header {
                cluster_id: None,
                member_id: None,
                rest: plain(&header),
            };
        }
        let rest = plain(&pb::ResponseHeader {
            cluster_id: 0,
            member_id: 0,
            ..header
        });
        Header {
            cluster_id: Some(format!("{:x}", header.cluster_id)),
            member_id: Some(format!("{:x}", header.member_id)),
            rest,
        }
    }

    fn member(&self, member: &pb::Member) -> Member {
        if !self.hex {
            return Member {
                id: None,
                rest: plain(member),
            };
        }
        Member {
            id: Some(format!("{:x}", member.id)),
            rest: plain(&pb::Member {
                id: 0,
                ..member.clone()
            }),
        }
    }
}

#[derive(Serialize)]
pub(crate) struct Health<'r> {
    endpoint: &'r str,
    health: bool,
    took: &'r str,
    #[serde(skip_serializing_if = "Option::is_none")]
    error: Option<&'r str>,
}

impl<'r> Health<'r> {
    pub(crate) fn of(health: &'r columns::Health) -> Self {
        let error = health.error.as_deref();
        Self {
            endpoint: &health.endpoint,
            health: error.is_none(),
            took: &health.took,
            error,
        }
    }
}

#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct Status<'r> {
    pub endpoint: &'r str,
    pub status: JsonMessage,
}

#[derive(Serialize)]
pub(crate) struct HashKv<'r> {
    #[serde(rename = "Endpoint")]
    pub endpoint: &'r str,
    #[serde(rename = "HashKV")]
    pub reply: JsonMessage,
}
