//! KV responses that contain stored records without decoding them.
//!
//! The messages are those of `etcdserverpb`, but each `KeyValue` is kept as the bytes in the store.
//! In protobuf, an embedded message and a bytes field have the same encoding, so records can be
//! copied as they are.

use bytes::{Buf, BufMut, Bytes};
use prost::{
    DecodeError, Message, Oneof,
    encoding::{DecodeContext, WireType, skip_field},
};
use quorate_proto::etcdserverpb::{CompactionResponse, ResponseHeader};
use quorate_state::{
    apply::{DeleteReply, OpReply, PutReply, RangeReply, TxnReply},
    mvcc::{KVS_FIELD, KvList},
};
use tonic::Status;

use crate::api::grpc::response_body::{
    PlainResponse, UnaryBody, UnaryResponse, body_from_pieces, encode_body,
};

/// From this size on, sending records in separate frames is cheaper than copying them once more.
const SEPARATE_FRAME_BYTES: usize = 64 * 1024;

/// Same as the generated message, but with the records as a [`KvList`].
#[derive(Clone, Debug, Default, PartialEq)]
pub struct RangeResponse {
    pub header: Option<ResponseHeader>,
    pub kvs: KvList,
    pub more: bool,
    pub count: i64,
}

/// The fields before and after the records.
#[derive(Clone, PartialEq, Message)]
struct RangeFrame {
    #[prost(message, optional, tag = "1")]
    header: Option<ResponseHeader>,
    #[prost(bool, tag = "3")]
    more: bool,
    #[prost(int64, tag = "4")]
    count: i64,
}

const _: () = assert!(
    KVS_FIELD == 2,
    "the records go between the header and `more`"
);

impl RangeResponse {
    fn fields_before_kvs(&self) -> RangeFrame {
        RangeFrame {
            header: self.header,
            more: false,
            count: 0,
        }
    }

    fn fields_after_kvs(&self) -> RangeFrame {
        RangeFrame {
            header: None,
            more: self.more,
            count: self.count,
        }
    }

    /// Returns the encoded message in three pieces, without copying the records.
    pub(crate) fn into_pieces(self) -> [Bytes; 3] {
        let before = self.fields_before_kvs().encode_to_vec();
        let behind = self.fields_after_kvs().encode_to_vec();
        [before.into(), self.kvs.into_frames().into(), behind.into()]
    }
}

impl Message for RangeResponse {
    fn encode_raw(&self, buf: &mut impl BufMut) {
        self.fields_before_kvs().encode_raw(buf);
        buf.put_slice(self.kvs.frames());
        self.fields_after_kvs().encode_raw(buf);
    }

    fn merge_field(
        &mut self,
        tag: u32,
        wire_type: WireType,
        buf: &mut impl Buf,
        ctx: DecodeContext,
    ) -> Result<(), DecodeError> {
        // Required by the trait, but these messages are never decoded.
        skip_field(wire_type, tag, buf, ctx)
    }

    fn encoded_len(&self) -> usize {
        self.fields_before_kvs().encoded_len()
            + self.kvs.frames().len()
            + self.fields_after_kvs().encoded_len()
    }

    fn clear(&mut self) {
        *self = Self::default();
    }
}

#[derive(Clone, PartialEq, Message)]
pub(crate) struct RangeStreamResponse {
    #[prost(message, optional, tag = "1")]
    pub range_response: Option<RangeResponse>,
}

#[derive(Clone, PartialEq, Message)]
pub struct PutResponse {
    #[prost(message, optional, tag = "1")]
    pub header: Option<ResponseHeader>,
    #[prost(bytes = "bytes", optional, tag = "2")]
    pub prev_kv: Option<Bytes>,
}

#[derive(Clone, PartialEq, Message)]
pub struct DeleteRangeResponse {
    #[prost(message, optional, tag = "1")]
    pub header: Option<ResponseHeader>,
    #[prost(int64, tag = "2")]
    pub deleted: i64,
    #[prost(bytes = "bytes", repeated, tag = "3")]
    pub prev_kvs: Vec<Bytes>,
}

#[derive(Clone, PartialEq, Message)]
pub struct TxnResponse {
    #[prost(message, optional, tag = "1")]
    pub header: Option<ResponseHeader>,
    #[prost(bool, tag = "2")]
    pub succeeded: bool,
    #[prost(message, repeated, tag = "3")]
    pub responses: Vec<ResponseOp>,
}

#[derive(Clone, PartialEq, Message)]
pub struct ResponseOp {
    #[prost(oneof = "Response", tags = "1, 2, 3, 4")]
    pub response: Option<Response>,
}

#[derive(Clone, PartialEq, Oneof)]
pub enum Response {
    #[prost(message, tag = "1")]
    Range(RangeResponse),
    #[prost(message, tag = "2")]
    Put(PutResponse),
    #[prost(message, tag = "3")]
    DeleteRange(DeleteRangeResponse),
    #[prost(message, tag = "4")]
    Txn(TxnResponse),
}

impl RangeResponse {
    pub fn new(header: Option<ResponseHeader>, reply: RangeReply) -> Self {
        Self {
            header,
            kvs: reply.kvs,
            more: reply.more,
            count: reply.count,
        }
    }
}

impl PutResponse {
    pub fn new(header: Option<ResponseHeader>, reply: PutReply) -> Self {
        Self {
            header,
            prev_kv: reply.previous,
        }
    }
}

impl DeleteRangeResponse {
    pub fn new(header: Option<ResponseHeader>, reply: DeleteReply) -> Self {
        Self {
            header,
            deleted: reply.deleted,
            prev_kvs: reply.previous,
        }
    }
}

impl TxnResponse {
    pub fn new(header: Option<ResponseHeader>, reply: TxnReply) -> Self {
        Self {
            header,
            succeeded: reply.succeeded,
            responses: reply.replies.into_iter().map(ResponseOp::from).collect(),
        }
    }
}

impl From<OpReply> for ResponseOp {
    /// Headers inside a transaction contain only the revision. That of a nested transaction is
    /// empty. Source: etcd 3.7, `server/etcdserver/txn/txn.go`.
    fn from(reply: OpReply) -> Self {
        let header = |revision| {
            Some(ResponseHeader {
                revision,
                ..ResponseHeader::default()
            })
        };
        let response = match reply {
            OpReply::Range(reply) => {
                Response::Range(RangeResponse::new(header(reply.revision), reply))
            }
            OpReply::Put(reply) => Response::Put(PutResponse::new(header(reply.revision), reply)),
            OpReply::Delete(reply) => {
                Response::DeleteRange(DeleteRangeResponse::new(header(reply.revision), reply))
            }
            OpReply::Txn(reply) => Response::Txn(TxnResponse::new(header(0), reply)),
        };
        Self {
            response: Some(response),
        }
    }
}

impl UnaryResponse for RangeResponse {
    fn into_body(self) -> Result<UnaryBody, Status> {
        if self.kvs.frames().len() < SEPARATE_FRAME_BYTES {
            encode_body(&self)
        } else {
            body_from_pieces(self.into_pieces())
        }
    }
}

impl PlainResponse for PutResponse {}
impl PlainResponse for DeleteRangeResponse {}
impl PlainResponse for TxnResponse {}
impl PlainResponse for CompactionResponse {}

#[cfg(test)]
mod tests {
    use quorate_proto::{etcdserverpb, mvccpb::KeyValue};

    use super::*;

    #[test]
    fn encoding_equals_that_of_the_generated_message() {
        let kv = KeyValue {
            key: "k".into(),
            value: "v".into(),
            mod_revision: 3,
            ..KeyValue::default()
        };
        let ours = RangeResponse {
            header: None,
            kvs: [kv.encode_to_vec()].into_iter().collect(),
            more: true,
            count: 2,
        };
        assert_eq!(ours.encoded_len(), ours.encode_to_vec().len());
        assert_eq!(ours.clone().into_pieces().concat(), ours.encode_to_vec());
        let theirs = etcdserverpb::RangeResponse {
            header: None,
            kvs: vec![kv],
            more: true,
            count: 2,
        };
        assert_eq!(ours.encode_to_vec(), theirs.encode_to_vec());
    }

    #[test]
    fn header_of_a_nested_transaction_is_present_and_empty() {
        let nested = TxnReply {
            revision: 0,
            succeeded: true,
            replies: vec![],
        };
        let bytes = ResponseOp::from(OpReply::Txn(nested)).encode_to_vec();
        let read = etcdserverpb::ResponseOp::decode(bytes.as_slice()).unwrap();
        let Some(etcdserverpb::response_op::Response::ResponseTxn(txn)) = read.response else {
            panic!("a txn")
        };
        assert_eq!(txn.header, Some(ResponseHeader::default()));
    }
}
