//! Decodes and encodes deeply nested transactions.
//!
//! etcd nests transactions as deep as `--max-txn-ops`, which is 128 by default. prost stops at 50.

use prost::{
    DecodeError, Message,
    bytes::Bytes,
    encoding::{WireType, encode_key, encode_varint, encoded_len_varint, message},
};

use crate::etcdserverpb::{
    Compare, RequestOp, ResponseHeader, ResponseOp, TxnRequest, TxnResponse, request_op::Request,
    response_op::Response,
};

/// The levels of a transaction that a member accepts. Each takes space on the stack. The decoder
/// reads 50 more, so a member can add a level to a request before it is replicated.
pub const TXN_LEVELS_MAX: usize = 256;

/// Decodes a transaction.
///
/// # Errors
/// It is malformed, or far deeper than [`TXN_LEVELS_MAX`].
pub fn decode_txn(body: Bytes) -> Result<TxnRequest, DecodeError> {
    TxnRequest::decode(body.clone()).or_else(|_| decode_deep_txn(body, TXN_LEVELS_MAX))
}

/// Decodes the response to a transaction.
///
/// # Errors
/// If it is malformed, or far deeper than [`TXN_LEVELS_MAX`].
pub fn decode_txn_response(body: Bytes) -> Result<TxnResponse, DecodeError> {
    TxnResponse::decode(body.clone()).or_else(|_| decode_deep_response(body, TXN_LEVELS_MAX))
}

/// Appends the same bytes as prost, in linear time. prost measures an operation again for each
/// level above it.
pub fn encode_txn(txn: &TxnRequest, out: &mut Vec<u8>) {
    let mut lengths = Vec::new();
    for nested in txn.success.iter().chain(&txn.failure).filter_map(as_txn) {
        measure(nested, &mut lengths);
    }
    encode_measured(txn, &mut lengths.into_iter(), out);
}

/// An operation or its response, with a nested transaction left encoded.
#[derive(Message)]
struct Op {
    #[prost(bytes = "bytes", optional, tag = "4")]
    txn: Option<Bytes>,
}

/// Decodes the outer `levels` of a transaction one at a time.
fn decode_deep_txn(body: Bytes, levels: usize) -> Result<TxnRequest, DecodeError> {
    #[derive(Message)]
    struct Txn {
        #[prost(message, repeated, tag = "1")]
        compare: Vec<Compare>,
        #[prost(bytes = "bytes", repeated, tag = "2")]
        success: Vec<Bytes>,
        #[prost(bytes = "bytes", repeated, tag = "3")]
        failure: Vec<Bytes>,
    }
    let decode = |op: Bytes| match Op::decode(op.clone())?.txn {
        Some(nested) if levels > 0 => Ok(RequestOp {
            request: Some(Request::RequestTxn(decode_deep_txn(nested, levels - 1)?)),
        }),
        _ => RequestOp::decode(op),
    };
    let Txn {
        compare,
        success,
        failure,
    } = Txn::decode(body)?;
    let decode_branch = |ops: Vec<Bytes>| ops.into_iter().map(decode).collect::<Result<_, _>>();
    Ok(TxnRequest {
        compare,
        success: decode_branch(success)?,
        failure: decode_branch(failure)?,
    })
}

/// Decodes the outer `levels` of a response one at a time.
fn decode_deep_response(body: Bytes, levels: usize) -> Result<TxnResponse, DecodeError> {
    #[derive(Message)]
    struct Txn {
        #[prost(message, optional, tag = "1")]
        header: Option<ResponseHeader>,
        #[prost(bool, tag = "2")]
        succeeded: bool,
        #[prost(bytes = "bytes", repeated, tag = "3")]
        responses: Vec<Bytes>,
    }
    let decode = |op: Bytes| match Op::decode(op.clone())?.txn {
        Some(nested) if levels > 0 => Ok(ResponseOp {
            response: Some(Response::ResponseTxn(decode_deep_response(
                nested,
                levels - 1,
            )?)),
        }),
        _ => ResponseOp::decode(op),
    };
    let txn = Txn::decode(body)?;
    let responses = txn.responses.into_iter().map(decode);
    Ok(TxnResponse {
        header: txn.header,
        succeeded: txn.succeeded,
        responses: responses.collect::<Result<_, _>>()?,
    })
}

fn as_txn(op: &RequestOp) -> Option<&TxnRequest> {
    match &op.request {
        Some(Request::RequestTxn(nested)) => Some(nested),
        _ => None,
    }
}

/// Returns the size of a field with `length` bytes of content and a number below 16.
fn field_len(length: usize) -> usize {
    1 + encoded_len_varint(length as u64) + length
}

/// Returns the encoded length of `txn`. Appends it to `lengths`, and then those of the nested ones.
fn measure(txn: &TxnRequest, lengths: &mut Vec<usize>) -> usize {
    let at = lengths.len();
    lengths.push(0);
    let mut length = message::encoded_len_repeated(1, &txn.compare);
    for op in txn.success.iter().chain(&txn.failure) {
        length += field_len(match as_txn(op) {
            Some(nested) => field_len(measure(nested, lengths)),
            None => op.encoded_len(),
        });
    }
    lengths[at] = length;
    length
}

/// Encodes a transaction whose nested ones have these `lengths`.
fn encode_measured(txn: &TxnRequest, lengths: &mut std::vec::IntoIter<usize>, out: &mut Vec<u8>) {
    message::encode_repeated(1, &txn.compare, out);
    for (tag, ops) in [(2, &txn.success), (3, &txn.failure)] {
        for op in ops {
            let Some(nested) = as_txn(op) else {
                message::encode(tag, op, out);
                continue;
            };
            let length = lengths.next().expect("all nested ones were measured");
            encode_key(tag, WireType::LengthDelimited, out);
            encode_varint(field_len(length) as u64, out);
            encode_key(4, WireType::LengthDelimited, out);
            encode_varint(length as u64, out);
            encode_measured(nested, lengths, out);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn encoding_equals_that_of_prost() {
        let op = |request| RequestOp {
            request: Some(request),
        };
        let mut txn = TxnRequest::default();
        for level in 0..10 {
            let mut sibling = txn.clone();
            sibling.compare.clear();
            txn = TxnRequest {
                compare: vec![Compare::default(); level],
                success: vec![
                    op(Request::RequestTxn(txn)),
                    op(Request::RequestPut(Default::default())),
                ],
                failure: vec![RequestOp::default(), op(Request::RequestTxn(sibling))],
            };
            let mut out = Vec::new();
            encode_txn(&txn, &mut out);
            assert_eq!(out, txn.encode_to_vec());
        }
    }
}
