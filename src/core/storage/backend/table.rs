//! The tables on disk: their names and the byte layout of keys and values.
//!
//! ```text
//! table    key                                    value                            notes
//! record   main(8) '_' sub(8) ['t']               encoded mvccpb.KeyValue          etcd's bucket "key"; see `compression`
//! index    escaped key, ff..-main(8) ff..-sub(4)  Version                          newest version of a key first
//! long     main(8) sub(4)                         Version                          like index, for keys too long for LMDB
//! lease    id(8)                                  granted(8) remaining(8)          in seconds
//! attach   lease id(8) main(8) sub(4)             key                              revision that attached the key
//! member   id(8)                                  encoded membershippb.Member      with id 0: a removed member
//! alarm    type(4) member(8)                      (empty)
//! user     name; if long, its start and a digest  encoded authpb.User
//! role     same as user                           encoded authpb.Role
//! token    SHA-256 of the token's letters(32)     index(8) renewed(8) user         issued and last renewed by these entries
//! dictionary  number(1)                           zstd dictionary                  never changed or removed
//! quota    prefix                                 encoded storage.Quota            prefix quotas
//! tree     main(8) sub(4)                         a version of a record            directories and TTLs of the v2 API
//! meta     name                                   see `meta`
//!
//! Version  flags(1) create(8) version(8) lease(8) size(varint), integers little-endian
//!          flags bit 0: tombstone, and no fields follow; bit 1: a lease follows
//! ```
//!
//! On disk, each value is followed by a checksum: see `lmdb`.
//!
//! Keys are escaped so that the bytewise order of index keys is (key ascending, revision
//! descending). Each zero byte becomes `00 ff`, and `00 01` ends the key. Integers in keys are
//! big-endian, so that they sort correctly.

use prost::encoding::{decode_varint, encode_varint};

use crate::revision::Revision;

/// A table of the backend.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[repr(usize)]
pub enum Table {
    Record,
    Index,
    Long,
    Lease,
    Attach,
    Member,
    Alarm,
    Meta,
    User,
    Role,
    Token,
    Dictionary,
    Quota,
    Tree,
}

impl Table {
    /// All tables, in the order in which a snapshot contains them.
    pub const ALL: [Self; 14] = [
        Self::Record,
        Self::Index,
        Self::Long,
        Self::Lease,
        Self::Attach,
        Self::Member,
        Self::Alarm,
        Self::Meta,
        Self::User,
        Self::Role,
        Self::Token,
        Self::Dictionary,
        Self::Quota,
        Self::Tree,
    ];

    /// The name on disk and in snapshots.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Record => "record",
            Self::Index => "index",
            Self::Long => "long",
            Self::Lease => "lease",
            Self::Attach => "attach",
            Self::Member => "member",
            Self::Alarm => "alarm",
            Self::Meta => "meta",
            Self::User => "user",
            Self::Role => "role",
            Self::Token => "token",
            Self::Dictionary => "dictionary",
            Self::Quota => "quota",
            Self::Tree => "tree",
        }
    }

    /// Returns the table with this name.
    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|table| table.name() == name)
    }
}

/// The name of the second LMDB tree of [`Table::Record`]. See `lmdb/records.rs`.
pub(crate) const SECOND_RECORD_TREE: &str = "record2";
/// The name of the LMDB tree with the size of the records. See `lmdb/etcd_size.rs`.
pub(crate) const ETCD_SIZE_TREE: &str = "etcd_size";
/// The key of the first row of [`Table::Tree`]. Its value is the oldest revision at which the table
/// can be read, as a little-endian i64.
pub const TREE_OLDEST_ROW: [u8; 12] = [0; 12];
/// Longest key that LMDB accepts in its default build.
pub const BACKEND_KEY_BYTES_MAX: usize = 511;
/// Bytes of an index key after the escaped key: the terminator and the inverted revision.
const INDEX_SUFFIX_BYTES: usize = 2 + 8 + 4;

/// Properties of one version of a key, without its value.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Version {
    /// Main revision of the put that created the key; 0 for a tombstone.
    pub create: i64,
    /// Number of puts since the key was created, starting at 1; 0 for a tombstone.
    pub version: i64,
    /// The lease that the key is attached to; 0 for none.
    pub lease: i64,
    pub tombstone: bool,
    /// Size of the value. `None` for a tombstone, and in rows that earlier builds wrote.
    pub value_bytes: Option<u32>,
}

impl Version {
    /// The version that a delete creates.
    pub const TOMBSTONE: Self = Self { create: 0, version: 0, lease: 0, tombstone: true, value_bytes: None };

    /// Appends the encoded version to `out`.
    pub fn encode(&self, out: &mut Vec<u8>) {
        out.push(u8::from(self.tombstone) | u8::from(self.lease != 0) << 1);
        if self.tombstone {
            return;
        }
        out.extend_from_slice(&self.create.to_le_bytes());
        out.extend_from_slice(&self.version.to_le_bytes());
        if self.lease != 0 {
            out.extend_from_slice(&self.lease.to_le_bytes());
        }
        if let Some(bytes) = self.value_bytes {
            encode_varint(bytes.into(), out);
        }
    }

    /// Decodes a version. Returns `None` if the bytes are invalid.
    #[inline]
    pub fn decode(bytes: &[u8]) -> Option<Self> {
        let int = |at: usize| Some(i64::from_le_bytes(bytes.get(at..at + 8)?.try_into().ok()?));
        let flags = *bytes.first()?;
        if flags & 1 != 0 {
            return Some(Self::TOMBSTONE);
        }
        let (lease, end) = if flags & 2 != 0 { (int(17)?, 25) } else { (0, 17) };
        let mut size = bytes.get(end..)?;
        let value_bytes = if size.is_empty() { None } else { Some(decode_varint(&mut size).ok()?.try_into().ok()?) };
        Some(Self { create: int(1)?, version: int(9)?, lease, tombstone: false, value_bytes })
    }
}

/// Returns whether the versions of `key` belong into [`Table::Long`], because the index key would
/// be too long.
#[expect(clippy::naive_bytecount, reason = "keys are short, and long ones seldom")]
pub fn is_long(key: &[u8]) -> bool {
    if key.len() * 2 + INDEX_SUFFIX_BYTES <= BACKEND_KEY_BYTES_MAX {
        return false;
    }
    key.len() + key.iter().filter(|byte| **byte == 0).count() + INDEX_SUFFIX_BYTES > BACKEND_KEY_BYTES_MAX
}

/// Appends the part of an index key that all versions of `key` share.
pub fn index_prefix(key: &[u8], out: &mut Vec<u8>) {
    escape(key, out);
    out.extend_from_slice(&[0, 1]);
}

/// Appends the escaped key without the terminator. It sorts at or before all index keys of `key`
/// and of greater keys.
pub fn escape(key: &[u8], out: &mut Vec<u8>) {
    out.reserve(key.len() + INDEX_SUFFIX_BYTES);
    for part in key.split_inclusive(|byte| *byte == 0) {
        out.extend_from_slice(part);
        if part.last() == Some(&0) {
            out.push(0xff);
        }
    }
}

/// Appends the index key of one version.
pub fn index_key(key: &[u8], revision: Revision, out: &mut Vec<u8>) {
    index_prefix(key, out);
    push_inverted(revision, out);
}

/// Appends a revision in inverted form, so that newer ones sort first.
pub fn push_inverted(revision: Revision, out: &mut Vec<u8>) {
    out.extend_from_slice(&(!revision.main.cast_unsigned()).to_be_bytes());
    out.extend_from_slice(&(!revision.sub).to_be_bytes());
}

/// Splits an index key into its shared prefix, including the terminator, and the revision.
pub fn split_index_key(bytes: &[u8]) -> Option<(&[u8], Revision)> {
    let at = bytes.len().checked_sub(12)?;
    let (prefix, tail) = bytes.split_at(at);
    let main = !u64::from_be_bytes(tail[..8].try_into().ok()?);
    let sub = !u32::from_be_bytes(tail[8..].try_into().ok()?);
    prefix.ends_with(&[0, 1]).then_some((prefix, Revision { main: main.cast_signed(), sub }))
}

/// Appends the original key of an index prefix.
pub fn unescape(prefix: &[u8], out: &mut Vec<u8>) {
    let body = &prefix[..prefix.len().saturating_sub(2)];
    let mut rest = body;
    while let Some(at) = memchr::memchr(0, rest) {
        out.extend_from_slice(&rest[..=at]);
        rest = rest.get(at + 2..).unwrap_or_default();
    }
    out.extend_from_slice(rest);
}

/// Like [`unescape`], but uses the buffer only for a key with zero bytes.
pub fn unescaped<'a>(prefix: &'a [u8], buffer: &'a mut Vec<u8>) -> &'a [u8] {
    let body = &prefix[..prefix.len().saturating_sub(2)];
    if memchr::memchr(0, body).is_none() {
        return body;
    }
    buffer.clear();
    unescape(prefix, buffer);
    buffer
}

/// Returns the key in [`Table::Long`]. Keys in [`Table::Attach`] end with the same bytes.
pub fn revision_key(revision: Revision) -> [u8; 12] {
    let mut key = [0; 12];
    key[..8].copy_from_slice(&revision.main.to_be_bytes());
    key[8..].copy_from_slice(&revision.sub.to_be_bytes());
    key
}

/// Decodes the result of [`revision_key`].
pub fn from_revision_key(bytes: &[u8]) -> Option<Revision> {
    let main = i64::from_be_bytes(bytes.get(..8)?.try_into().ok()?);
    let sub = u32::from_be_bytes(bytes.get(8..12)?.try_into().ok()?);
    (bytes.len() == 12).then_some(Revision { main, sub })
}

/// Returns the key in [`Table::Lease`]. Negative ids sort after positive ones; no reader depends on
/// the order.
pub fn lease_key(id: i64) -> [u8; 8] {
    id.to_be_bytes()
}

/// Returns the key in [`Table::Attach`].
pub fn attach_key(lease: i64, revision: Revision) -> [u8; 20] {
    let mut key = [0; 20];
    key[..8].copy_from_slice(&lease.to_be_bytes());
    key[8..].copy_from_slice(&revision_key(revision));
    key
}

/// Keys in [`Table::Meta`].
pub mod meta {
    /// Applied index, term and configuration, as an encoded `Snapshot` message of `peer.proto`.
    pub const APPLIED: &[u8] = b"applied";
    /// Newest main revision, little-endian i64.
    pub const CURRENT_REVISION: &[u8] = b"current_revision";
    /// Compact revision, little-endian i64; absent if the history was never compacted.
    pub const COMPACT_REVISION: &[u8] = b"compact_revision";
    /// Records below this main revision were removed by compaction, little-endian i64.
    pub const SWEPT_REVISION: &[u8] = b"swept_revision";
    /// Cluster version as text.
    pub const CLUSTER_VERSION: &[u8] = b"cluster_version";
    /// Target version of an enabled downgrade, as text.
    pub const DOWNGRADE: &[u8] = b"downgrade";
    /// Random id that the cluster got when it began, little-endian u64.
    pub const CLUSTER_ORIGIN: &[u8] = b"cluster_origin";
    /// Format of the cluster, little-endian u32; absent until an entry raises it.
    pub const FORMAT: &[u8] = b"format";
    /// Present from the conversion of etcd's directory until `quorate migrate finish`.
    pub const ETCD_MODE: &[u8] = b"etcd_mode";
    /// Present while authentication is enabled.
    pub const AUTH_ENABLED: &[u8] = b"auth_enabled";
    /// Revision of users and roles, little-endian u64; absent while it is 1.
    pub const AUTH_REVISION: &[u8] = b"auth_revision";
    /// State of a live migration from another cluster; absent if there was none.
    pub const MIGRATION: &[u8] = b"migration";
    /// Present while there are records above the current revision, which are not readable yet.
    pub const INCOMPLETE: &[u8] = b"incomplete";
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn index_keys_sort_by_key_then_newest_first() {
        let keys: [&[u8]; 8] = [b"", b"\0", b"\0\0", b"\0\x01", b"\x01", b"a", b"a\0", b"a\xff"];
        let mut encoded = Vec::new();
        for key in keys {
            for revision in [Revision::new(9, 1), Revision::new(9, 0), Revision::new(2, 5)] {
                let mut out = Vec::new();
                index_key(key, revision, &mut out);
                encoded.push(out);
            }
        }
        assert!(encoded.is_sorted());
    }

    #[test]
    fn index_key_reads_back() {
        for key in [b"".as_slice(), b"\0", b"a\0b\0", b"\xff\0\xff"] {
            let mut out = Vec::new();
            index_key(key, Revision::new(77, 3), &mut out);
            let (prefix, revision) = split_index_key(&out).unwrap();
            let mut back = Vec::new();
            unescape(prefix, &mut back);
            assert_eq!((back.as_slice(), revision), (key, Revision::new(77, 3)));
        }
    }

    #[test]
    fn version_reads_back() {
        for version in [
            Version::TOMBSTONE,
            Version { create: 3, version: 1, lease: 0, ..Version::default() },
            Version { create: 1 << 40, version: 7, lease: -5, tombstone: false, value_bytes: Some(300) },
        ] {
            let mut out = Vec::new();
            version.encode(&mut out);
            assert_eq!(Version::decode(&out), Some(version));
        }
        assert_eq!(Version::decode(&[]), None);
    }

    #[test]
    fn keys_are_long_by_their_escaped_length() {
        assert!(!is_long(&[b'k'; 497]));
        assert!(is_long(&[b'k'; 498]));
        assert!(!is_long(&[0; 248]));
        assert!(is_long(&[0; 249]));
    }

    #[test]
    fn mangled_row_is_refused_or_round_trips() {
        let version = Version { create: 3, version: 2, lease: 7, ..Version::default() };
        let mut good = vec![Vec::new(), Vec::new()];
        version.encode(&mut good[0]);
        Version::TOMBSTONE.encode(&mut good[1]);
        quorate_testing::mangle::never_panics(&good, |bytes| {
            if let Some(version) = Version::decode(bytes) {
                let mut again = Vec::new();
                version.encode(&mut again);
                assert_eq!(Version::decode(&again), Some(version));
            }
            _ = from_revision_key(bytes);
        });
    }
}
