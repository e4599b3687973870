//! Encodes and decodes records. A record is an encoded `mvccpb.KeyValue`, which is stored, hashed
//! and sent unchanged.
//!
//! The encoding is canonical: fields in the order of their numbers, without zero values. HashKV
//! covers these bytes.

use bytes::{BufMut, Bytes, BytesMut};
use prost::{
    Message,
    encoding::{
        DecodeContext, WireType, decode_key, decode_varint, encode_varint, encoded_len_varint,
        skip_field,
    },
};
use quorate_proto::{mvccpb::KeyValue, put_payload};
use quorate_storage::{
    backend::{BackendError, Table, Version},
    revision::Revision,
};

// The field numbers of `KeyValue`.
const KEY_FIELD: u8 = 1;
const CREATE_FIELD: u8 = 2;
const MOD_FIELD: u8 = 3;
const VERSION_FIELD: u8 = 4;
const VALUE_FIELD: u8 = 5;
const LEASE_FIELD: u8 = 6;

/// Returns the byte with which protobuf begins a field of bytes.
const fn bytes_tag(field: u8) -> u8 {
    field << 3 | WireType::LengthDelimited as u8
}

/// Returns the byte with which protobuf begins a number.
const fn number_tag(field: u8) -> u8 {
    field << 3
}

/// Encodes a record in a single allocation. [`key_of`] returns its key without a copy.
pub(crate) fn encode_record(
    key: &[u8],
    value: &[u8],
    revision: Revision,
    version: &Version,
) -> Bytes {
    let mut out = Vec::with_capacity(record_len(key.len(), value.len(), revision, version));
    write_record(&mut out, key, value, revision, version);
    out.into()
}

/// Returns the length of a record.
pub(super) fn record_len(
    key_len: usize,
    value_len: usize,
    revision: Revision,
    version: &Version,
) -> usize {
    let int_len = |int: i64| {
        if int == 0 {
            0
        } else {
            1 + encoded_len_varint(int.cast_unsigned())
        }
    };
    let numbers = int_len(version.create)
        + int_len(revision.main)
        + int_len(version.version)
        + int_len(version.lease);
    field_len(key_len) + field_len(value_len) + numbers
}

/// Appends a record to `out`.
pub(super) fn write_record<B: BufMut>(
    out: &mut B,
    key: &[u8],
    value: &[u8],
    revision: Revision,
    version: &Version,
) {
    let put_bytes = |out: &mut B, field: u8, data: &[u8]| {
        if !data.is_empty() {
            out.put_u8(bytes_tag(field));
            encode_varint(data.len() as u64, out);
            put_payload(out, data);
        }
    };
    let put_int = |out: &mut B, field: u8, int: i64| {
        if int != 0 {
            out.put_u8(number_tag(field));
            encode_varint(int.cast_unsigned(), out);
        }
    };
    put_bytes(out, KEY_FIELD, key);
    put_int(out, CREATE_FIELD, version.create);
    put_int(out, MOD_FIELD, revision.main);
    put_int(out, VERSION_FIELD, version.version);
    put_bytes(out, VALUE_FIELD, value);
    put_int(out, LEASE_FIELD, version.lease);
}

/// The records of a large delete share buffers of this many bytes.
const DELETES_BUFFER_BYTES: usize = 4096;
/// A delete counts as large after this many keys.
const LARGE_DELETE_KEYS: usize = 16;

/// Encodes the records of deletes. They share buffers, which is much cheaper than one for each.
#[derive(Default)]
pub(crate) struct DeleteEncoder {
    buffer: BytesMut,
    /// Number of records so far.
    count: usize,
}

impl DeleteEncoder {
    /// Returns the key and the record for watchers, which share their buffer. See
    /// [`delete_event_record`].
    pub(crate) fn encode(&mut self, key: &[u8], main: i64) -> (Bytes, Bytes) {
        let key_field = field_len(key.len());
        let len = key_field + 1 + encoded_len_varint(main.cast_unsigned());
        if self.buffer.capacity() < len {
            // Small deletes do not keep more memory than they need.
            let more = if self.count < LARGE_DELETE_KEYS {
                0
            } else {
                DELETES_BUFFER_BYTES
            };
            self.buffer = BytesMut::with_capacity(len.max(more));
        }
        self.count += 1;
        if !key.is_empty() {
            self.buffer.put_u8(bytes_tag(KEY_FIELD));
            encode_varint(key.len() as u64, &mut self.buffer);
            self.buffer.put_slice(key);
        }
        self.buffer.put_u8(number_tag(MOD_FIELD));
        encode_varint(main.cast_unsigned(), &mut self.buffer);
        let event = self.buffer.split().freeze();
        (key_of(&event, key.len()), event)
    }
}

/// Returns the stored record of a delete from its record for watchers. As in etcd it has only the
/// key.
pub(crate) fn tombstone_of(event: &Bytes, key: &[u8]) -> Bytes {
    event.slice(..field_len(key.len()))
}

/// Returns the length of a field of bytes.
fn field_len(bytes: usize) -> usize {
    if bytes == 0 {
        0
    } else {
        1 + encoded_len_varint(bytes as u64) + bytes
    }
}

/// Returns the key of a record that this program has written. It shares the record's buffer.
pub(crate) fn key_of(record: &Bytes, key_len: usize) -> Bytes {
    let start = if key_len == 0 {
        0
    } else {
        1 + encoded_len_varint(key_len as u64)
    };
    record.slice(start..start + key_len)
}

/// Returns the key of any record without decoding the rest. `None` if the record is invalid.
pub fn key_in(record: &[u8]) -> Option<&[u8]> {
    // The key is the first field. It is absent if it is empty.
    let Some(mut rest) = record.strip_prefix(&[bytes_tag(KEY_FIELD)]) else {
        return Some(&[]);
    };
    let key_len = usize::try_from(decode_varint(&mut rest).ok()?).ok()?;
    rest.get(..key_len)
}

/// Encodes the key and revision of a delete, for watchers.
pub(crate) fn delete_event_record(key: &[u8], main: i64) -> Bytes {
    encode_record(key, &[], Revision::new(main, 0), &Version::default())
}

/// Decodes a record. Fails with [`BackendError::Damaged`] if it is not a `KeyValue`.
pub(crate) fn decode_record(record: Bytes, revision: Revision) -> Result<KeyValue, BackendError> {
    KeyValue::decode(record).map_err(|_| damaged(revision))
}

/// Returns the value of a record without a copy.
///
/// # Errors
/// [`BackendError::Damaged`] if the record is malformed up to the end of its value. `revision`
/// names the record in that error.
pub fn value_of(record: &[u8], revision: Revision) -> Result<&[u8], BackendError> {
    let read = || {
        let mut rest = record;
        while !rest.is_empty() {
            let (tag, wire_type) = decode_key(&mut rest).ok()?;
            if tag == u32::from(VALUE_FIELD) {
                let length = usize::try_from(decode_varint(&mut rest).ok()?).ok()?;
                return rest.get(..length);
            }
            skip_field(wire_type, tag, &mut rest, DecodeContext::default()).ok()?;
        }
        Some(&[][..])
    };
    read().ok_or_else(|| damaged(revision))
}

fn damaged(revision: Revision) -> BackendError {
    BackendError::Damaged {
        table: Table::Record.name(),
        key: revision.record_key(false).as_ref().to_vec(),
    }
}

/// Returns the bytes that a record of this length takes as a field of a response.
pub(super) fn frame_len(length: usize) -> usize {
    1 + prost::length_delimiter_len(length) + length
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Deleting a million keys blocked all writes for 3 seconds, mostly to allocate memory.
    #[test]
    fn records_of_large_deletes_share_buffers() {
        let mut encoder = DeleteEncoder::default();
        let records: Vec<_> = (0..10_000)
            .map(|at| encoder.encode(format!("{at:08}").as_bytes(), 7))
            .collect();
        let is_adjacent =
            |pair: &&[(Bytes, Bytes)]| pair[0].1.as_ptr_range().end == pair[1].1.as_ptr();
        let buffers = records.len() - records.windows(2).filter(is_adjacent).count();
        assert!(buffers < 100, "{buffers} buffers");
    }

    #[test]
    fn the_encoding_equals_that_of_the_protobuf_library() {
        for (key, value, lease) in [
            (&b"k"[..], &b"v"[..], 0),
            (b"", b"", 7),
            (&[7; 300], &[0; 20_000], -1),
        ] {
            let version = Version {
                create: 3,
                version: 2,
                lease,
                ..Version::default()
            };
            let ours = encode_record(key, value, Revision::new(300, 4), &version);
            let theirs = KeyValue {
                key: Bytes::copy_from_slice(key),
                value: Bytes::copy_from_slice(value),
                create_revision: 3,
                mod_revision: 300,
                version: 2,
                lease,
            };
            assert_eq!(ours, theirs.encode_to_vec());
            assert_eq!(
                ours.len(),
                record_len(key.len(), value.len(), Revision::new(300, 4), &version)
            );
            assert_eq!(key_of(&ours, key.len()), key);
            assert_eq!(value_of(&ours, Revision::new(300, 4)).unwrap(), value);
            assert_eq!(key_in(&ours), Some(key));
            let mut encoder = DeleteEncoder::default();
            for main in [1, 300, 300, i64::MAX] {
                let (deleted, event) = encoder.encode(key, main);
                let tombstone = tombstone_of(&event, key);
                assert_eq!((&*deleted, key_in(&tombstone)), (key, Some(key)));
                assert_eq!(event, delete_event_record(key, main));
                assert_eq!(
                    tombstone,
                    KeyValue {
                        key: Bytes::copy_from_slice(key),
                        ..KeyValue::default()
                    }
                    .encode_to_vec()
                );
            }
        }
    }
}
