//! Converts messages to JSON and removes what may differ between two servers: ids, terms, and the
//! exact remaining TTL of a lease.

use std::{collections::BTreeMap, sync::LazyLock};

use prost::Message;
use prost_reflect::{DescriptorPool, DynamicMessage, SerializeOptions};
use quorate_proto::mvccpb::{Event, KeyValue, event::EventType};
use serde_json::{Value, json};
use tonic::{Code, Status};

static MESSAGES: LazyLock<DescriptorPool> = LazyLock::new(|| {
    DescriptorPool::decode(quorate_proto::PUBLIC_DESCRIPTORS).expect("the descriptors are valid")
});

/// Beginning of the members' URLs. Ports differ.
const LOOPBACK: &str = "http://127.0.0.1:";

/// Names for lease ids that the server chose, numbered in the order of grants.
pub type AssignedLeases = BTreeMap<i64, String>;

/// Converts a message of type `etcdserverpb.NAME` to normalized JSON.
pub fn message(name: &str, message: &impl Message, assigned_leases: &AssignedLeases) -> Value {
    let descriptor = MESSAGES
        .get_message_by_name(&format!("etcdserverpb.{name}"))
        .unwrap_or_else(|| panic!("no message {name}"));
    let dynamic = DynamicMessage::decode(descriptor, message.encode_to_vec().as_slice())
        .expect("an encoded message can be decoded");
    let options = SerializeOptions::new()
        .use_proto_field_name(true)
        .skip_default_fields(true);
    let mut value = dynamic
        .serialize_with_options(serde_json::value::Serializer, &options)
        .expect("a message has a JSON form");
    remove_varying_fields(&mut value, assigned_leases);
    if let Some(token) = value.get_mut("token") {
        *token = json!("some");
    }
    match name {
        "LeaseTimeToLiveResponse" => normalize_time_to_live(&mut value),
        "StatusResponse" | "MemberListResponse" => remove_ids_and_sizes(&mut value),
        _ => {}
    }
    value
}

/// Converts an error to JSON.
pub fn refusal(status: &Status) -> Value {
    json!({"code": code_name(status.code()), "error": status.message()})
}

fn remove_varying_fields(value: &mut Value, assigned_leases: &AssignedLeases) {
    match value {
        Value::Object(fields) => {
            for id in ["cluster_id", "member_id", "raft_term"] {
                fields.remove(id);
            }
            fields
                .values_mut()
                .for_each(|field| remove_varying_fields(field, assigned_leases));
        }
        Value::Array(items) => items
            .iter_mut()
            .for_each(|item| remove_varying_fields(item, assigned_leases)),
        Value::String(text) => {
            if let Some(name) = text
                .parse()
                .ok()
                .and_then(|id: i64| assigned_leases.get(&id))
            {
                name.clone_into(text);
            } else if text.starts_with(LOOPBACK) {
                *text = format!("{LOOPBACK}port");
            }
        }
        _ => {}
    }
}

/// What two servers need not have in common.
const OF_SERVER: [&str; 10] = [
    "ID",
    "leader",
    "raftIndex",
    "raftAppliedIndex",
    "raftTerm",
    "dbSize",
    "dbSizeInUse",
    "dbSizeQuota",
    "version",
    "storageVersion",
];

fn remove_ids_and_sizes(value: &mut Value) {
    match value {
        Value::Object(fields) => {
            fields.retain(|name, _| !OF_SERVER.contains(&name.as_str()));
            fields.values_mut().for_each(remove_ids_and_sizes);
        }
        Value::Array(items) => items.iter_mut().for_each(remove_ids_and_sizes),
        _ => {}
    }
}

/// Keys are returned in no fixed order, and the remaining TTL changes.
fn normalize_time_to_live(value: &mut Value) {
    let number = |field: &str| {
        value[field]
            .as_str()
            .and_then(|text| text.parse::<i64>().ok())
            .unwrap_or(0)
    };
    let left = number("TTL");
    let granted = number("grantedTTL");
    // The grant may be some time ago on a slow machine.
    if left > 1 && (granted - left < 30 || left > granted / 10 * 9) {
        value["TTL"] = json!("about granted");
    }
    if let Some(Value::Array(keys)) = value.get_mut("keys") {
        keys.sort_by_key(|key| base64_bytes(key.as_str().expect("bytes are base64 text")));
    }
}

fn base64_bytes(text: &str) -> Vec<u8> {
    use base64::{Engine, prelude::BASE64_STANDARD};
    BASE64_STANDARD.decode(text).expect("bytes are base64 text")
}

/// Go's name of a status code.
fn code_name(code: Code) -> String {
    match code {
        Code::Ok => "OK".into(),
        Code::Cancelled => "Canceled".into(),
        other => format!("{other:?}"),
    }
}

/// Formats an event as the recorder did.
pub fn event(event: &Event) -> String {
    let kind = match EventType::try_from(event.r#type) {
        Ok(EventType::Put) => "PUT".to_owned(),
        Ok(EventType::Delete) => "DELETE".to_owned(),
        Err(_) => event.r#type.to_string(),
    };
    format!(
        "{kind} {} prev {}",
        key_value(event.kv.as_ref()),
        key_value(event.prev_kv.as_ref())
    )
}

fn key_value(kv: Option<&KeyValue>) -> String {
    let Some(kv) = kv else { return "none".into() };
    let key = if kv.key.len() > 20 {
        let mut short = kv.key[..10].to_vec();
        short.extend(format!("…{}", kv.key.len()).into_bytes());
        quote(&short, usize::MAX)
    } else {
        quote(&kv.key, usize::MAX)
    };
    let value = quote(&kv.value, 40);
    format!(
        "{key}={value} c{} m{} v{} l{}",
        kv.create_revision, kv.mod_revision, kv.version, kv.lease
    )
}

/// Quotes at most `limit` characters of `bytes` like Go. An invalid byte counts as one character.
pub fn quote(bytes: &[u8], limit: usize) -> String {
    let mut out = String::from("\"");
    let mut count = 0;
    for chunk in bytes.utf8_chunks() {
        for c in chunk.valid().chars() {
            if count == limit {
                break;
            }
            count += 1;
            match c {
                '"' | '\\' => out.extend(['\\', c]),
                '\x07' => out.push_str("\\a"),
                '\x08' => out.push_str("\\b"),
                '\x0c' => out.push_str("\\f"),
                '\n' => out.push_str("\\n"),
                '\r' => out.push_str("\\r"),
                '\t' => out.push_str("\\t"),
                '\x0b' => out.push_str("\\v"),
                c if c < ' ' || c == '\x7f' => out.push_str(&format!("\\x{:02x}", c as u32)),
                c => out.push(c),
            }
        }
        for byte in chunk.invalid() {
            if count == limit {
                break;
            }
            count += 1;
            out.push_str(&format!("\\x{byte:02x}"));
        }
    }
    out.push('"');
    out
}

#[test]
fn quotes_bytes_like_go() {
    assert_eq!(quote(b"a\x00\xff\n\"\x7f", 99), r#""a\x00\xff\n\"\x7f""#);
    assert_eq!(quote(&[b'v'; 50], 40), format!("\"{}\"", "v".repeat(40)));
    assert_eq!(quote("L…600".as_bytes(), 99), "\"L…600\"");
}
