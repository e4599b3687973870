//! A list of records, encoded as part of a range response.

use std::fmt;

use prost::encoding::{WireType, decode_key, decode_varint, encode_key, encode_varint};
use quorate_proto::put_payload;
use quorate_storage::{
    backend::{DurableRead, Found, Result, Version, unpack_record_to, unpacked_len},
    revision::Revision,
};

use super::{
    located::{Located, Shown},
    record::{frame_len, record_len, write_record},
    view::View,
};

/// The field number of `kvs` in etcd's `RangeResponse`.
pub const KVS_FIELD: u32 = 2;

/// Encoded `mvccpb.KeyValue`s, each already framed as a field of the response. So a large listing
/// is a single buffer.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct KvList {
    frames: Vec<u8>,
    len: usize,
    /// Further records, which exceeded the [`RangeBudget`](super::RangeBudget) for copies. The
    /// methods of the list leave them out, unless they say otherwise.
    pub located: Option<Box<Located>>,
}

impl KvList {
    /// Reserves capacity for frames of this size.
    pub(super) fn reserve(&mut self, framed_bytes: usize) {
        self.frames.reserve_exact(framed_bytes);
    }

    /// The bytes of all records in the response, including the located ones.
    pub fn response_bytes(&self) -> usize {
        self.frames.len() + self.located.as_deref().map_or(0, Located::bytes)
    }

    /// The memory that the locations take, in bytes.
    pub fn location_bytes(&self) -> usize {
        self.located.as_deref().map_or(0, Located::memory_bytes)
    }

    /// Appends what a reply shows of a version.
    pub(super) fn push_version(
        &mut self,
        view: &View,
        shown: Shown,
        key: &[u8],
        found: &Found,
    ) -> Result<()> {
        match shown {
            Shown::Record => self.push(&view.record_in_place(found)?),
            Shown::Key { with_lease } => self.push_key(key, found, with_lease),
        }
        Ok(())
    }

    pub fn push(&mut self, record: &[u8]) {
        put_payload(self.begin(record.len()), record);
    }

    /// Appends a record that may be compressed.
    pub(super) fn push_stored(
        &mut self,
        disk: &dyn DurableRead,
        revision: Revision,
        stored: &[u8],
    ) -> Result<()> {
        unpack_record_to(
            disk,
            revision.record_key(false).as_ref(),
            stored,
            self.begin(unpacked_len(stored)),
        )
    }

    /// Appends the record for `keys_only`, made from the index alone. It has no value.
    pub(super) fn push_key(&mut self, key: &[u8], found: &Found, with_lease: bool) {
        let version = if with_lease {
            found.version
        } else {
            Version {
                lease: 0,
                ..found.version
            }
        };
        write_record(
            self.begin(record_len(key.len(), 0, found.revision, &version)),
            key,
            &[],
            found.revision,
            &version,
        );
    }

    /// Begins the frame of a record with this length, which the caller must append.
    fn begin(&mut self, length: usize) -> &mut Vec<u8> {
        self.frames.reserve(frame_len(length));
        encode_key(KVS_FIELD, WireType::LengthDelimited, &mut self.frames);
        encode_varint(length as u64, &mut self.frames);
        self.len += 1;
        &mut self.frames
    }

    /// The number of records.
    pub fn len(&self) -> usize {
        self.len
    }

    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// Returns the encoded fields for a response.
    pub fn frames(&self) -> &[u8] {
        &self.frames
    }

    /// Returns the records as fields with this number, without a copy. It must be below 16, so
    /// that its tag is one byte.
    pub fn into_frames(mut self, field: u32) -> Vec<u8> {
        let mut rest = self.frames.as_mut_slice();
        while field != KVS_FIELD && !rest.is_empty() {
            let mut tag = &mut rest[..1];
            encode_key(field, WireType::LengthDelimited, &mut tag);
            let length = decode_varint(&mut &rest[1..]).expect("each frame has a length");
            rest = &mut rest[frame_len(length as usize)..];
        }
        self.frames
    }

    /// Returns the records in order.
    pub fn iter(&self) -> impl Iterator<Item = &[u8]> {
        let mut rest = self.frames.as_slice();
        std::iter::from_fn(move || {
            decode_key(&mut rest).ok()?;
            let length = usize::try_from(decode_varint(&mut rest).ok()?).ok()?;
            let (record, behind) = rest.split_at_checked(length)?;
            rest = behind;
            Some(record)
        })
    }
}

impl<T: AsRef<[u8]>> FromIterator<T> for KvList {
    fn from_iter<I: IntoIterator<Item = T>>(records: I) -> Self {
        let mut list = Self::default();
        for record in records {
            list.push(record.as_ref());
        }
        list
    }
}

impl fmt::Debug for KvList {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list()
            .entries(self.iter().map(bytes::Bytes::copy_from_slice))
            .entries(&self.located)
            .finish()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn records_read_back_in_order() {
        let records: [&[u8]; 4] = [b"a", b"", &[7; 300], b"z"];
        let list: KvList = records.into_iter().collect();
        assert_eq!(list.len(), 4);
        assert_eq!(list.iter().collect::<Vec<_>>(), records);
    }

    #[test]
    fn framed_bytes_are_exact() {
        let records: [&[u8]; 3] = [b"a", &[7; 127], &[7; 128]];
        let list: KvList = records.into_iter().collect();
        assert_eq!(
            list.frames().len(),
            records
                .iter()
                .map(|record| frame_len(record.len()))
                .sum::<usize>()
        );
    }
}
