//! Decodes deeply nested transactions.
//!
//! etcd nests transactions as deep as `--max-txn-ops`, which is 128 by default. prost stops at 50.

use prost::{DecodeError, Message, bytes::Bytes};

use crate::etcdserverpb::{Compare, RequestOp, TxnRequest, request_op::Request};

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
    #[derive(Message)]
    struct Op {
        #[prost(bytes = "bytes", optional, tag = "4")]
        txn: Option<Bytes>,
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
