//! Records that belong to a reply, and are read only while that is sent.
//!
//! The index has the size of each record. So the length of a reply is known without reading any.

use std::collections::VecDeque;

use bytes::Bytes;
use prost::Message;
use quorate_storage::{
    backend::{Found, Result, Version},
    revision::Revision,
};

use super::{
    kv_list::KvList,
    record::{decode_record, record_len},
    view::View,
};

/// A read of keys without their values ends after this many bytes of records. Its result is small,
/// so the size of that does not limit the work.
const RECORD_BYTES_FOR_KEYS: usize = 4 << 20;

/// What a reply shows of each version.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Shown {
    Record,
    /// The record without its value.
    Key {
        with_lease: bool,
    },
}

impl Shown {
    /// Returns the bytes that a version takes in the response.
    pub(super) fn framed_bytes(self, key_len: usize, found: &Found) -> usize {
        let (value_len, lease) = match self {
            Self::Record => (found.version.value_bytes as usize, found.version.lease),
            Self::Key { with_lease: true } => (0, found.version.lease),
            Self::Key { with_lease: false } => (0, 0),
        };
        let version = Version {
            lease,
            ..found.version
        };
        KvList::frame_len(record_len(key_len, value_len, found.revision, &version))
    }
}

/// The locations of records, in the order of the reply.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Located {
    shown: Shown,
    locations: VecDeque<Location>,
    bytes: usize,
}

/// A revision, and the bytes of its record in the response. With a [`Revision`] inside, it would
/// take 24 bytes instead of 16.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Location {
    main: i64,
    sub: u32,
    bytes: u32,
}

impl Located {
    pub(super) fn new(shown: Shown) -> Self {
        Self {
            shown,
            locations: VecDeque::new(),
            bytes: 0,
        }
    }

    pub(super) fn push(&mut self, Revision { main, sub }: Revision, bytes: usize) {
        self.bytes += bytes;
        let bytes = bytes as u32;
        self.locations.push_back(Location { main, sub, bytes });
    }

    /// The bytes that the remaining records take in the response.
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// The bytes of the next record in the response, or 0 at the end.
    pub fn next_bytes(&self) -> usize {
        self.locations.front().map_or(0, |next| next.bytes as usize)
    }

    /// The approximate memory of the locations, in bytes.
    pub fn memory_bytes(&self) -> usize {
        size_of::<Self>() + self.locations.len() * size_of::<Location>()
    }

    /// Whether the reply leaves out the values. They must be read nevertheless.
    pub fn is_keys_only(&self) -> bool {
        self.shown != Shown::Record
    }

    /// Removes and reads as many records as fit into `bytes_max`, or fewer if it leaves out large
    /// values. The revision of `view` does not matter.
    ///
    /// # Errors
    /// [`Missing`](quorate_storage::backend::BackendError::Missing) if a sweep has deleted one of
    /// them, and those of the disk.
    pub fn read(&mut self, view: &View, mut bytes_max: usize) -> Result<KvList> {
        let mut list = KvList::default();
        let Shown::Key { with_lease } = self.shown else {
            let mut records = Vec::new();
            while let Some(revision) = self.take_next(&mut bytes_max) {
                records.push((revision, None));
            }
            view.copy_records(&records, &mut list)?;
            return Ok(list);
        };
        let mut record_bytes = 0;
        while record_bytes < RECORD_BYTES_FOR_KEYS
            && let Some(revision) = self.take_next(&mut bytes_max)
        {
            let record = view.record_at(revision, false)?.into_owned();
            record_bytes += record.len();
            let mut kv = decode_record(record.into(), revision)?;
            kv.value = Bytes::new();
            if !with_lease {
                kv.lease = 0;
            }
            list.push(&kv.encode_to_vec());
        }
        Ok(list)
    }

    /// Removes the next location if its record fits into `bytes_left`, and subtracts its size.
    fn take_next(&mut self, bytes_left: &mut usize) -> Option<Revision> {
        let Location { main, sub, bytes } = *self.locations.front()?;
        *bytes_left = bytes_left.checked_sub(bytes as usize)?;
        self.locations.pop_front();
        self.bytes -= bytes as usize;
        Some(Revision::new(main, sub))
    }
}
