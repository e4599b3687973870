//! Encodes KV responses, whose records are copied as they are stored.
//!
//! The messages are those of `etcdserverpb`. The result is a list of [`Piece`]s, because the
//! records of a large response have not been read yet.

use std::{collections::VecDeque, mem};

use prost::encoding::{
    WireType, encode_key, encode_varint, encoded_len_varint, int64, key_len, message,
};
use quorate_proto::etcdserverpb::ResponseHeader;
use quorate_state::{
    apply::OpReply,
    mvcc::{KVS_FIELD, KvList, Located},
};

/// From this size on, sending records in a separate piece is cheaper than copying them once more.
pub(super) const SEPARATE_BYTES: usize = 64 * 1024;

// The field numbers in `rpc.proto`.
const HEADER: u32 = 1;
const RANGE_MORE: u32 = 3;
const RANGE_COUNT: u32 = 4;
const PUT_PREV_KV: u32 = 2;
const DELETE_DELETED: u32 = 2;
const DELETE_PREV_KVS: u32 = 3;
const TXN_SUCCEEDED: u32 = 2;
const TXN_RESPONSES: u32 = 3;

/// A section of an encoded response.
pub(super) enum Piece {
    Encoded(Vec<u8>),
    /// Records that are still to be read, and their field number.
    Records(Box<Located>, u32),
}

/// A response that is being encoded.
#[derive(Default)]
pub(super) struct Encoder {
    pub pieces: VecDeque<Piece>,
    /// The bytes after `pieces`. A small response has nothing else.
    pub tail: Vec<u8>,
}

/// Returns the length of the response for `reply`.
pub(super) fn response_len(header: Option<&ResponseHeader>, reply: &OpReply) -> usize {
    let fields = match reply {
        OpReply::Range(range) => {
            range.kvs.response_bytes()
                + number_len(RANGE_MORE, range.more.into())
                + number_len(RANGE_COUNT, range.count)
        }
        OpReply::Put(put) => put.previous.response_bytes(),
        OpReply::Delete(delete) => {
            number_len(DELETE_DELETED, delete.deleted) + delete.previous.response_bytes()
        }
        OpReply::Txn(txn) => {
            let of_op = |op| {
                let length = response_len(Some(&inner_header(op)), op);
                message_len(TXN_RESPONSES, message_len(op_field(op), length))
            };
            number_len(TXN_SUCCEEDED, txn.succeeded.into())
                + txn.replies.iter().map(of_op).sum::<usize>()
        }
    };
    header.map_or(0, |header| message::encoded_len(HEADER, header)) + fields
}

/// Encodes a response into one buffer. All of its records must have been copied.
pub fn encode_copied(header: Option<&ResponseHeader>, reply: OpReply) -> Vec<u8> {
    let mut encoded = Vec::with_capacity(response_len(header, &reply));
    let mut encoder = Encoder::default();
    encoder.response(header, reply);
    encoder.end_piece();
    for piece in encoder.pieces {
        match piece {
            Piece::Encoded(bytes) => encoded.extend(bytes),
            Piece::Records(..) => unreachable!("the read had no limit for copies"),
        }
    }
    encoded
}

impl Encoder {
    /// Appends the response for `reply`.
    pub(super) fn response(&mut self, header: Option<&ResponseHeader>, reply: OpReply) {
        if let Some(header) = header {
            message::encode(HEADER, header, &mut self.tail);
        }
        match reply {
            OpReply::Range(range) => {
                self.records(KVS_FIELD, range.kvs);
                self.number(RANGE_MORE, range.more.into());
                self.number(RANGE_COUNT, range.count);
            }
            OpReply::Put(put) => self.records(PUT_PREV_KV, put.previous),
            OpReply::Delete(delete) => {
                self.number(DELETE_DELETED, delete.deleted);
                self.records(DELETE_PREV_KVS, delete.previous);
            }
            OpReply::Txn(txn) => {
                self.number(TXN_SUCCEEDED, txn.succeeded.into());
                for op in txn.replies {
                    let header = inner_header(&op);
                    let length = response_len(Some(&header), &op);
                    self.begin_message(TXN_RESPONSES, message_len(op_field(&op), length));
                    self.begin_message(op_field(&op), length);
                    self.response(Some(&header), op);
                }
            }
        }
    }

    /// Moves the tail to the pieces.
    pub(super) fn end_piece(&mut self) {
        if !self.tail.is_empty() {
            self.pieces
                .push_back(Piece::Encoded(mem::take(&mut self.tail)));
        }
    }

    fn records(&mut self, field: u32, mut list: KvList) {
        let located = list.located.take();
        let frames = list.into_frames(field);
        if frames.len() < SEPARATE_BYTES {
            self.tail.extend_from_slice(&frames);
        } else {
            self.end_piece();
            self.pieces.push_back(Piece::Encoded(frames));
        }
        if let Some(located) = located {
            self.end_piece();
            self.pieces.push_back(Piece::Records(located, field));
        }
    }

    fn number(&mut self, field: u32, number: i64) {
        if number != 0 {
            int64::encode(field, &number, &mut self.tail);
        }
    }

    fn begin_message(&mut self, field: u32, length: usize) {
        encode_key(field, WireType::LengthDelimited, &mut self.tail);
        encode_varint(length as u64, &mut self.tail);
    }
}

/// Headers inside a transaction contain only the revision. That of a nested transaction is empty.
/// Source: etcd 3.7, `server/etcdserver/txn/txn.go`.
fn inner_header(op: &OpReply) -> ResponseHeader {
    ResponseHeader {
        revision: op.revision(),
        ..ResponseHeader::default()
    }
}

/// Returns the field number of an operation in `ResponseOp`.
fn op_field(op: &OpReply) -> u32 {
    match op {
        OpReply::Range(_) => 1,
        OpReply::Put(_) => 2,
        OpReply::Delete(_) => 3,
        OpReply::Txn(_) => 4,
    }
}

fn number_len(field: u32, number: i64) -> usize {
    if number == 0 {
        0
    } else {
        int64::encoded_len(field, &number)
    }
}

fn message_len(field: u32, length: usize) -> usize {
    key_len(field) + encoded_len_varint(length as u64) + length
}
