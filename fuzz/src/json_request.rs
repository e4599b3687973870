//! Splits a body into JSON objects and converts them to protobuf, as the JSON gateway does.
//!
//! The first byte of the input selects the type of request. The second is the size of the pieces in
//! which the body arrives.

use quorate_core::internals::ObjectScanner;
use quorate_proto::json::{MessageType, Style};
use serde::de::IgnoredAny;

/// Types of requests that together have every kind of field, each with a valid body.
const REQUESTS: [(&str, &str); 7] = [
    (
        "PutRequest",
        r#"{"key":"Zm9v","value":"_-8","lease":"7","prevKv":true,"unknown":[1.5e3,null,{"}":"\"{"}]}"#,
    ),
    (
        "RangeRequest",
        r#"{"key":"AA==","range_end":"AA==","limit":5,"sort_order":"DESCEND","sortTarget":2}"#,
    ),
    (
        "TxnRequest",
        r#"{"compare":[{"key":"YQ==","target":"MOD","mod_revision":"0"}],"success":[{"request_put":{"key":"YQ=="}}],
            "failure":[{"request_txn":{"success":[{"requestDeleteRange":{"key":"YQ=="}}]}}]}"#,
    ),
    (
        "WatchRequest",
        r#"{"create_request":{"key":"YQ==","filters":["NOPUT",1]}} {"progress_request":{}}"#,
    ),
    (
        "LeaseGrantRequest",
        r#"{"TTL":60,"ID":"-9223372036854775808"}"#,
    ),
    (
        "MemberUpdateRequest",
        r#"{"ID":"18446744073709551615","peerURLs":["http://a:1","\u00e9\n"]}"#,
    ),
    (
        "AuthRoleGrantPermissionRequest",
        r#"{"name":"r","perm":{"permType":"READWRITE","key":"YQ=="}}"#,
    ),
];

pub(crate) fn seeds() -> Vec<Vec<u8>> {
    (0..)
        .zip(REQUESTS)
        .map(|(number, (_, body))| [&[number, 7], body.as_bytes()].concat())
        .collect()
}

pub(crate) fn check(input: &[u8]) -> bool {
    let [number, piece_bytes, body @ ..] = input else {
        return false;
    };
    let request = MessageType::named(&format!(
        "etcdserverpb.{}",
        REQUESTS[usize::from(*number) % REQUESTS.len()].0
    ));
    let mut rest = body.trim_ascii_start();
    let mut scanner = ObjectScanner::default();
    let mut is_valid = true;
    while rest.starts_with(b"{") {
        let mut arrived = (0..rest.len())
            .step_by(usize::from(*piece_bytes) + 1)
            .skip(1)
            .chain([rest.len()]);
        let end = arrived.find_map(|arrived| scanner.find_end(&rest[..arrived]));
        assert_eq!(
            end,
            ObjectScanner::default().find_end(rest),
            "the size of the pieces does not matter"
        );
        let mut parser = serde_json::Deserializer::from_slice(rest).into_iter::<IgnoredAny>();
        if let Some(Ok(_)) = parser.next() {
            assert_eq!(
                end,
                Some(parser.byte_offset()),
                "the scanner and the parser find the same end"
            );
        }
        let (object, after) = rest.split_at(end.unwrap_or(rest.len()));
        is_valid &= convert(&request, object);
        rest = after.trim_ascii_start();
    }
    is_valid && rest.is_empty()
}

/// Converts an object to protobuf. If it is accepted, converts it to JSON and back again.
fn convert(request: &MessageType, json: &[u8]) -> bool {
    let mut encoded = Vec::new();
    if request.read(json, &mut encoded).is_err() {
        return false;
    }
    for style in [Style::Gateway, Style::Etcdctl] {
        let message = request.json(encoded.clone().into(), style);
        let mut again = Vec::new();
        request
            .read(&serde_json::to_vec(&message).unwrap(), &mut again)
            .expect("written JSON can be read");
        assert_eq!(again, encoded);
    }
    true
}
