//! Reads and encodes nested transactions, one level at a time.
//!
//! serde_json stops at 42 levels. prost-reflect needs much stack for each, and measures an operation
//! again for each level above it.

use std::mem;

use prost::{Message, encoding};
use prost_reflect::{
    DeserializeOptions, DynamicMessage, MessageDescriptor, ReflectMessage, Value as Field,
};
use serde::Deserialize;
use serde_json::{Deserializer, Value, json};

use crate::nested_txn::TXN_LEVELS_MAX;

const TXN: &str = "etcdserverpb.TxnRequest";
/// The names and numbers of the lists of operations, and of the transaction in an operation.
const BRANCHES: [(&str, u32); 2] = [("success", 2), ("failure", 3)];
const NESTED: (&str, u32) = ("request_txn", 4);
/// Each level of a transaction has an object, a list and an operation. One more level is read, so
/// that it gets etcd's error for too many.
const JSON_LEVELS_MAX: usize = 3 * (TXN_LEVELS_MAX + 1) + 1;

/// Parses the first value in `json`. Returns `None` if it is malformed or too deep.
pub(super) fn parse(json: &[u8]) -> Option<Value> {
    if depth(json) > JSON_LEVELS_MAX {
        return None;
    }
    let mut parser = Deserializer::from_slice(json);
    parser.disable_recursion_limit();
    Value::deserialize(&mut parser).ok()
}

/// Converts JSON to a message of the type `kind`.
pub(super) fn convert(
    kind: &MessageDescriptor,
    mut json: Value,
    options: &DeserializeOptions,
) -> Result<DynamicMessage, serde_json::Error> {
    let nested = if kind.full_name() == TXN {
        take_nested(&mut json)
    } else {
        Vec::new()
    };
    let mut message = DynamicMessage::deserialize_with_options(kind.clone(), json, options)?;
    for (branch, position, txn) in nested {
        let txn = Field::Message(convert(kind, txn, options)?);
        let operation = message
            .get_field_by_name_mut(branch)
            .and_then(|branch| branch.as_list_mut()?.get_mut(position)?.as_message_mut())
            .expect("the message has each operation of its JSON");
        operation.set_field_by_name(NESTED.0, txn);
    }
    Ok(message)
}

/// Appends the encoded message to `out`.
pub(super) fn encode(mut message: DynamicMessage, out: &mut Vec<u8>) {
    if message.descriptor().full_name() != TXN {
        return message.encode_raw(out);
    }
    let branches = BRANCHES.map(|(name, number)| (message.take_field_by_name(name), number));
    message.encode_raw(out);
    for (branch, number) in branches {
        let Some(Field::List(operations)) = branch else {
            continue;
        };
        for operation in operations {
            let Field::Message(mut operation) = operation else {
                unreachable!("a branch is a list of messages");
            };
            let mut encoded = Vec::new();
            if let Some(Field::Message(txn)) = operation.take_field_by_name(NESTED.0) {
                let mut nested = Vec::new();
                encode(txn, &mut nested);
                encoding::bytes::encode(NESTED.1, &nested, &mut encoded);
            } else {
                operation.encode_raw(&mut encoded);
            }
            encoding::bytes::encode(number, &encoded, out);
        }
    }
}

/// Replaces the transactions in the operations of `txn` by empty ones. Returns each with its branch
/// and its position there.
fn take_nested(txn: &mut Value) -> Vec<(&'static str, usize, Value)> {
    let mut taken = Vec::new();
    for (branch, _) in BRANCHES {
        let operations = txn.get_mut(branch).and_then(Value::as_array_mut);
        for (position, operation) in operations.into_iter().flatten().enumerate() {
            for name in [NESTED.0, "requestTxn"] {
                if let Some(nested @ Value::Object(_)) = operation.get_mut(name) {
                    taken.push((branch, position, mem::replace(nested, json!({}))));
                }
            }
        }
    }
    taken
}

/// Returns the largest number of objects and lists that are open at a time.
fn depth(json: &[u8]) -> usize {
    let mut open = 0_usize;
    let mut deepest = 0;
    let mut in_string = false;
    let mut bytes = json.iter();
    while let Some(byte) = bytes.next() {
        match byte {
            b'\\' => _ = bytes.next(),
            b'"' => in_string = !in_string,
            b'{' | b'[' if !in_string => open += 1,
            b'}' | b']' if !in_string => open = open.saturating_sub(1),
            _ => {}
        }
        deepest = deepest.max(open);
    }
    deepest
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn brackets_in_strings_do_not_hide_a_level() {
        let list = |levels| format!("{}0{}", r#"["\"]","#.repeat(levels), "]".repeat(levels));
        assert!(parse(list(JSON_LEVELS_MAX).as_bytes()).is_some());
        assert!(parse(list(JSON_LEVELS_MAX + 1).as_bytes()).is_none());
    }
}
