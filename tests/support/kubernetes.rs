//! Builds objects as the API server of Kubernetes stores them.

use std::io::Write;

use flate2::{Compression, write::DeflateEncoder};
use prost::encoding::encode_varint;

/// Returns an object as protobuf. It has only metadata: its uid, and that of its owner.
pub fn protobuf(api_version: &str, kind: &str, uid: &str, owner: Option<&str>) -> Vec<u8> {
    let mut metadata = field(5, uid.as_bytes());
    if let Some(owner) = owner {
        metadata.extend(field(13, &field(4, owner.as_bytes())));
    }
    let names = [field(1, api_version.as_bytes()), field(2, kind.as_bytes())].concat();
    let object = field(1, &metadata);
    [b"k8s\0".to_vec(), field(1, &names), field(2, &object)].concat()
}

/// Returns an object as Kubernetes 1.38 stores it with `--storage-compression-config`.
pub fn compressed(object: &[u8]) -> Vec<u8> {
    let mut length = Vec::new();
    encode_varint(object.len() as u64, &mut length);
    let mut body = DeflateEncoder::new(length, Compression::fast());
    body.write_all(object).expect("memory accepts all writes");
    frame(1, &body.finish().expect("memory accepts all writes"))
}

/// Returns the frame of that compression, with any algorithm.
pub fn frame(algorithm: u8, body: &[u8]) -> Vec<u8> {
    let head = [0, b'k', b'8', b's', algorithm];
    let checksum = crc32c::crc32c(&[&head[..], body].concat());
    [&head[..], &checksum.to_le_bytes(), body].concat()
}

fn field(number: u8, content: &[u8]) -> Vec<u8> {
    let mut field = vec![number << 3 | 2];
    encode_varint(content.len() as u64, &mut field);
    field.extend(content);
    field
}
