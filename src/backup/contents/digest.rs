//! The digest of the events of a segment, which is part of its name.

use aws_lc_rs::digest::{SHA256, digest};
use prost::Message;
use quorate_proto::mvccpb::Event;

use super::encryption::PublicKeys;

/// A digest of events. It shows whether a cluster still has the events of a segment.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct EventDigest(u32);

impl EventDigest {
    pub(crate) fn add(&mut self, event: &Event) {
        self.0 = crc32c::crc32c_append(self.0, &event.encode_to_vec());
    }

    /// Returns the [witness](crate::names::Object::witness) for the events of one revision. `origin`
    /// is the random id of a cluster of Quorate, and 0 for etcd.
    pub(crate) fn witness(self, origin: u64, keys: &PublicKeys) -> u32 {
        let with_origin = Self(crc32c::crc32c_append(self.0, &origin.to_le_bytes()));
        (with_origin.finish(keys) as u32).max(1)
    }

    /// Returns the number for the name of a segment. It depends on the keys, so that a reader of
    /// names cannot test guesses of the events.
    pub(crate) fn finish(self, keys: &PublicKeys) -> u64 {
        let hash = digest(
            &SHA256,
            &[keys.text().as_bytes(), &self.0.to_le_bytes()].concat(),
        );
        u64::from_be_bytes(*hash.as_ref().first_chunk().expect("SHA-256 has 32 bytes"))
    }
}
