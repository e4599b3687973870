//! Tests of the formats around protobuf, and of kinds that the table lacks.

use quorate_testing::kubernetes::{compressed, frame, protobuf};
use serde_json::json;

use super::*;

#[test]
fn compressed_object_equals_the_plain_one() {
    let claim = protobuf("v1", "PersistentVolumeClaim", "claim", None);
    let decoded = decode(&claim).unwrap();
    assert_eq!(decoded["metadata"]["uid"], "claim");
    assert_eq!(decode(&compressed(&claim)), Some(decoded.clone()));
    assert_eq!(decode(&frame(0, &claim)), Some(decoded));

    let custom = json!({"metadata": {"uid": "site"}});
    let stored = compressed(custom.to_string().as_bytes());
    assert_eq!(decode(&stored), Some(custom));
}

#[test]
fn damaged_frame_and_unknown_algorithm_are_binary_but_not_decoded() {
    let claim = protobuf("v1", "PersistentVolumeClaim", "claim", None);
    let mut damaged = frame(0, &claim);
    *damaged.last_mut().unwrap() ^= 1;
    for value in [damaged, frame(2, &claim)] {
        assert!(is_binary(&value) && decode(&value).is_none());
    }
    quorate_testing::mangle::never_panics(&[compressed(&claim)], |value| {
        drop(decode(value));
        drop(decode(&frame(1, value.get(9..).unwrap_or_default())));
    });
}

#[test]
fn kind_that_the_table_lacks_has_its_metadata() {
    for (version, kind) in [
        ("resource.k8s.io/v1beta2", "ResourceClaim"),
        ("new/v1", "Thing"),
    ] {
        let decoded = decode(&protobuf(version, kind, "part", Some("whole"))).unwrap();
        assert_eq!(decoded["metadata"]["ownerReferences"][0]["uid"], "whole");
    }
}

#[test]
fn cbor_with_texts_as_bytes_is_decoded() {
    let stored = b"\xd9\xd9\xf7\xa2\x48metadata\xa1\x43uid\x44site\x44spec\x82\x07\xf5";
    let expected = json!({"metadata": {"uid": "site"}, "spec": [7, true]});
    assert_eq!(decode(stored), Some(expected.clone()));
    assert_eq!(decode(&compressed(stored)), Some(expected));
    quorate_testing::mangle::never_panics(&[stored.to_vec()], |value| drop(decode(value)));
}
