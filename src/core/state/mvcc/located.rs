//! Records that belong to a reply, and are read only while that is sent.
//!
//! The index has the size of each record. So the length of a reply is known without reading any.

use std::collections::VecDeque;

use quorate_storage::{
    backend::{Found, Version},
    revision::Revision,
};

use super::record::{frame_len, record_len};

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
        frame_len(record_len(key_len, value_len, found.revision, &version))
    }
}

/// The locations of records, in the order of the reply.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Located {
    pub(super) shown: Shown,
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

    /// Removes the next location if its record fits into `bytes_left`, and subtracts its size.
    pub(super) fn take_next(&mut self, bytes_left: &mut usize) -> Option<Revision> {
        let Location { main, sub, bytes } = *self.locations.front()?;
        *bytes_left = bytes_left.checked_sub(bytes as usize)?;
        self.locations.pop_front();
        self.bytes -= bytes as usize;
        Some(Revision::new(main, sub))
    }
}
