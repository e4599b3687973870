//! Counts the elements of a request's lists before it is decoded.
//!
//! An element takes one or two bytes in a message, and up to 150 times as much when it is decoded.
//! So the count decides whether a member has the memory to decode a request.
//!
//! A malformed message counts as if it had only elements. prost reads beyond the end of a nested
//! message before it notices the error, so it could decode lists that no count has seen.

use bytes::Bytes;
use prost::{
    Message,
    encoding::{DecodeContext, WireType, decode_key, decode_varint, skip_field, uint64},
};
use quorate_proto::{etcdserverpb::WatchCreateRequest, nested_txn::TXN_LEVELS_MAX};

/// The decoder of transactions fails before this depth.
const LEVELS_MAX: usize = 2 * TXN_LEVELS_MAX;
/// The smallest encoding of a message in a list: its field number, and a length of zero.
pub(super) const ELEMENT_BYTES_MIN: usize = 2;

/// Counts the fields of an encoded `Q`, and the numbers in its packed lists.
pub(super) fn count_values<Q: Message + Default>(message: &[u8]) -> usize {
    values_of::<Q>(message).unwrap_or(message.len())
}

/// Counts the values of an encoded `WatchRequest`. Only a creation, its field 1, has a list.
pub(crate) fn count_in_watch(message: &[u8]) -> usize {
    let count = |number, content: &[u8]| match number {
        1 => values_of::<WatchCreateRequest>(content),
        _ => Some(1),
    };
    sum_of_fields(message, count).unwrap_or(message.len())
}

/// Counts the compares and operations at all levels of an encoded transaction.
pub(super) fn count_in_txn(txn: &[u8]) -> usize {
    elements_of_txn(txn, LEVELS_MAX).unwrap_or(txn.len() / ELEMENT_BYTES_MIN)
}

/// Counts the elements of an encoded `WriteTreeRequest`, whose field 1 is a transaction.
pub(super) fn count_in_tree_write(message: &[u8]) -> usize {
    let count = |number, content: &[u8]| match number {
        1 => elements_of_txn(content, LEVELS_MAX),
        _ => Some(1),
    };
    sum_of_fields(message, count).unwrap_or(message.len() / ELEMENT_BYTES_MIN)
}

fn values_of<Q: Message + Default>(message: &[u8]) -> Option<usize> {
    sum_of_fields(message, |number, content| {
        if content.len() > 1 && takes_numbers::<Q>(number) {
            // Only the last byte of a number is below 128.
            Some(content.iter().filter(|byte| **byte < 128).count())
        } else {
            Some(1)
        }
    })
}

/// Whether a field of `Q` has numbers. Encoded, a packed list of them looks like a string. So this
/// decodes a single number there, which fails for a string, and is dropped for an unknown field.
fn takes_numbers<Q: Message + Default>(field: u32) -> bool {
    let mut single = Vec::new();
    uint64::encode(field, &1, &mut single);
    Q::decode(Bytes::from(single)).is_ok_and(|decoded| decoded.encoded_len() > 0)
}

/// The branches of a transaction are its fields 2 and 3. A nested one is field 4 of an operation.
fn elements_of_txn(txn: &[u8], levels: usize) -> Option<usize> {
    let in_operation = |number, content: &[u8]| match number {
        4 if levels > 0 => elements_of_txn(content, levels - 1),
        _ => Some(0),
    };
    sum_of_fields(txn, |number, content| match number {
        2 | 3 => Some(1 + sum_of_fields(content, in_operation)?),
        _ => Some(1),
    })
}

/// Adds up what `count` returns for the number and the content of each field. A field without a
/// length has no content. Returns `None` if the message is malformed, or if `count` does.
fn sum_of_fields(mut message: &[u8], count: impl Fn(u32, &[u8]) -> Option<usize>) -> Option<usize> {
    let mut sum = 0;
    while !message.is_empty() {
        let (number, wire_type) = decode_key(&mut message).ok()?;
        let content = if wire_type == WireType::LengthDelimited {
            let length = usize::try_from(decode_varint(&mut message).ok()?).ok()?;
            message.split_off(..length)?
        } else {
            skip_field(wire_type, number, &mut message, DecodeContext::default()).ok()?;
            &[]
        };
        sum += count(number, content)?;
    }
    Some(sum)
}

#[cfg(test)]
mod tests {
    use prost::encoding::{encode_key, encode_varint};
    use quorate_proto::{
        etcdserverpb::{
            Compare, PutRequest, RequestOp, TxnRequest, WatchRequest, request_op::Request,
            watch_request::RequestUnion,
        },
        storage::{AreCurrentRequest, WriteTreeRequest},
    };

    use super::*;

    fn op(request: Request) -> RequestOp {
        RequestOp {
            request: Some(request),
        }
    }

    #[test]
    fn elements_at_all_levels_of_a_transaction_count() {
        let mut txn = TxnRequest::default();
        let mut elements = 0;
        for level in 0..8 {
            let nested = op(Request::RequestTxn(txn));
            txn = TxnRequest {
                compare: vec![Compare::default(); level],
                success: vec![
                    nested.clone(),
                    op(Request::RequestPut(PutRequest::default())),
                ],
                failure: vec![RequestOp::default(), nested],
            };
            elements = level + 4 + 2 * elements;
            assert_eq!(count_in_txn(&txn.encode_to_vec()), elements);
        }
    }

    /// Regression: only the elements of `Txn` were counted, so one `WriteTree` ended a small member.
    #[test]
    fn all_lists_of_a_write_to_the_tree_count() {
        let request = WriteTreeRequest {
            txn: Some(TxnRequest {
                success: vec![RequestOp::default(); 20_000],
                ..Default::default()
            }),
            entries: vec![Default::default(); 20_000],
        };
        assert_eq!(count_in_tree_write(&request.encode_to_vec()), 40_000);
    }

    /// Regression: a packed list counted as one field, although it took 16 times its size.
    #[test]
    fn each_number_of_a_packed_list_counts_but_no_byte_of_a_string() {
        let list = AreCurrentRequest {
            members: (0..1000).collect(),
            needed: 2,
        };
        let list = list.encode_to_vec();
        assert_eq!(count_values::<AreCurrentRequest>(&list), 1001);
        assert_eq!(count_values::<PutRequest>(&list), 2);
        assert_eq!(count_values::<()>(&list), 2);

        let create = WatchCreateRequest {
            key: vec![1; 500].into(),
            filters: vec![1; 1000],
            ..Default::default()
        };
        let watch = WatchRequest {
            request_union: Some(RequestUnion::CreateRequest(create)),
        };
        assert_eq!(count_in_watch(&watch.encode_to_vec()), 1001);
    }

    /// Regression: the count ended at the malformed place, but the decoder did not.
    #[test]
    fn list_that_exceeds_its_message_counts() {
        let hidden = TxnRequest {
            compare: vec![Compare {
                key: vec![0; 100].into(),
                ..Default::default()
            }],
            success: vec![RequestOp::default(); 10_000],
            ..Default::default()
        };
        let mut message = Vec::new();
        // This length ends the operation inside the key.
        encode_key(2, WireType::LengthDelimited, &mut message);
        encode_varint(50, &mut message);
        op(Request::RequestTxn(hidden))
            .encode(&mut message)
            .unwrap();
        assert!(TxnRequest::decode(&message[..]).is_err());
        assert!(count_in_txn(&message) > 10_000);
    }
}
