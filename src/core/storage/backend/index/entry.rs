//! What the index knows about one version, and about all versions in a subtree.
//!
//! ```text
//! entry     flags(1) main [sub] [until - main] [main - create, version] size [lease(8)]
//! summary   the fields of `Summary`, in their order
//! child     id summary patch                  the patch may be empty; see `patch`
//! ```
//!
//! Numbers are varints. The flags say which parts follow. A tombstone ends after `until`.

use bytes::Buf;

use super::varint::{push_varint, take_varint};
use crate::revision::Revision;

const TOMBSTONE: u8 = 1;
const HAS_LEASE: u8 = 2;
const HAS_SUB: u8 = 4;
const HAS_UNTIL: u8 = 8;
const IS_DELETED: u8 = 16;
const IS_FIRST: u8 = 32;

/// Bytes of the revision at the end of a history key.
pub(super) const REVISION_BYTES: usize = 8 + 4;
/// Bytes of a history key after the escaped key: the terminator and the revision.
pub(super) const HISTORY_SUFFIX_BYTES: usize = 2 + REVISION_BYTES;

/// One of the two trees of the index. Its number is the id of its root.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum IndexTree {
    /// The newest version of each existing key, by key.
    Current = 1,
    /// All other versions, by key and then from newest to oldest.
    History = 2,
}

impl IndexTree {
    /// Returns the trees that a read at main revision `main` needs, if the index ends at `newest`.
    pub fn needed_at(main: i64, newest: Revision) -> &'static [Self] {
        if main < newest.main {
            &[Self::Current, Self::History]
        } else {
            &[Self::Current]
        }
    }
}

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
    /// Size of the value; 0 for a tombstone.
    pub value_bytes: u32,
}

impl Version {
    /// The version that a delete creates.
    pub const TOMBSTONE: Self = Self {
        create: 0,
        version: 0,
        lease: 0,
        tombstone: true,
        value_bytes: 0,
    };
}

/// A version in the index.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Entry {
    pub revision: Revision,
    pub version: Version,
    /// The first main revision that does not need this version, so that a compaction at it removes
    /// the version. `None` in [`IndexTree::Current`].
    ///
    /// For a put it is the revision of the key's next change. A tombstone is needed only by watches
    /// from its own revision. Source: etcd 3.7, `server/storage/mvcc/key_index.go`.
    pub until: Option<i64>,
    /// Whether this is a put and the key's next change is a delete.
    is_deleted: bool,
}

impl Entry {
    /// Returns the entry of a version. `next` is the following version of the same key, if there is
    /// one.
    pub(super) fn new(
        revision: Revision,
        version: Version,
        next: Option<(Revision, Version)>,
    ) -> Self {
        let replaced = next.map(|(next, _)| next.main);
        let until = if version.tombstone {
            Some(
                replaced
                    .unwrap_or(i64::MAX)
                    .min(revision.main.saturating_add(1)),
            )
        } else {
            replaced
        };
        Self {
            revision,
            version,
            until,
            is_deleted: !version.tombstone && next.is_some_and(|(_, next)| next.tombstone),
        }
    }

    /// Whether a read at this main revision returns this version.
    #[inline]
    pub fn is_visible_at(&self, main: i64) -> bool {
        !self.version.tombstone
            && self.revision.main <= main
            && self.until.is_none_or(|until| main < until)
    }

    /// Whether this entry stands for a key that exists at this main revision.
    ///
    /// Of all puts from the creation of a key to its delete, only the last one does. So an update
    /// of a key changes no count, and a count at an older revision need not read the updates since
    /// then.
    #[inline]
    pub fn counts_at(&self, main: i64) -> bool {
        self.created().is_some_and(|created| created <= main)
            && self.until.is_none_or(|until| main < until)
    }

    /// The main revision that created the key, if this is its last put.
    #[inline]
    fn created(&self) -> Option<i64> {
        (self.until.is_none() || self.is_deleted)
            .then(|| self.version.create.clamp(0, self.revision.main))
    }

    pub(super) fn encode(&self, out: &mut Vec<u8>) {
        let Revision { main, sub } = self.revision;
        let Version {
            create,
            version,
            lease,
            tombstone,
            value_bytes,
        } = self.version;
        let is_first = create == main && version == 1;
        let flag = |flag: u8, is_set: bool| if is_set { flag } else { 0 };
        out.push(
            flag(TOMBSTONE, tombstone)
                | flag(HAS_LEASE, lease != 0)
                | flag(HAS_SUB, sub != 0)
                | flag(HAS_UNTIL, self.until.is_some())
                | flag(IS_DELETED, self.is_deleted)
                | flag(IS_FIRST, is_first),
        );
        let mut push = |number: i64| push_varint(number.cast_unsigned(), out);
        push(main);
        if sub != 0 {
            push(sub.into());
        }
        if let Some(until) = self.until {
            push(until.wrapping_sub(main));
        }
        if tombstone {
            return;
        }
        if !is_first {
            push(main.wrapping_sub(create));
            push(version);
        }
        push(value_bytes.into());
        if lease != 0 {
            out.extend_from_slice(&lease.to_le_bytes());
        }
    }

    /// Decodes an entry. Returns `None` if the bytes are invalid.
    #[expect(
        clippy::inline_always,
        reason = "scans would spend their time on copies of results"
    )]
    #[inline(always)]
    pub(super) fn decode(bytes: &[u8]) -> Option<Self> {
        let (&flags, mut rest) = bytes.split_first()?;
        let has = |flag: u8| flags & flag != 0;
        let mut take = || take_varint(&mut rest).map(u64::cast_signed);
        let main = take().filter(|main| *main >= 0)?;
        let revision = Revision::new(main, if has(HAS_SUB) { take()? as u32 } else { 0 });
        let until = if has(HAS_UNTIL) {
            Some(main.wrapping_add(take()?))
        } else {
            None
        };
        let mut version = Version::TOMBSTONE;
        if !has(TOMBSTONE) {
            let mut create = main;
            let mut number = 1;
            if !has(IS_FIRST) {
                create = main.wrapping_sub(take()?);
                number = take()?;
            }
            let value_bytes = take()? as u32;
            let lease = if has(HAS_LEASE) {
                rest.try_get_i64_le().ok()?
            } else {
                0
            };
            version = Version {
                create,
                version: number,
                lease,
                tombstone: false,
                value_bytes,
            };
        }
        Some(Self {
            revision,
            version,
            until,
            is_deleted: has(IS_DELETED),
        })
    }
}

/// Describes all entries of a subtree.
///
/// The first three fields are exact. The others are bounds, which may be wider than needed after
/// entries were removed from [`IndexTree::Current`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Summary {
    pub entries: u64,
    pub key_bytes: u64,
    pub value_bytes: u64,
    /// No key has more slashes. It shows whether all keys of a subtree are in the same directory.
    pub slashes: u64,
    /// No entry is visible or [counts](Entry::counts_at) below this main revision, and none was
    /// written before it.
    pub oldest: i64,
    /// No entry was written or replaced after this main revision.
    pub newest: i64,
    /// From this main revision on, all entries of [`IndexTree::Current`] count, and none of
    /// [`IndexTree::History`].
    pub settled: i64,
    /// The lowest [`Entry::until`], or `i64::MAX`.
    pub until: i64,
}

impl Summary {
    /// The summary of no entries.
    pub const EMPTY: Self = Self {
        entries: 0,
        key_bytes: 0,
        value_bytes: 0,
        slashes: 0,
        oldest: i64::MAX,
        newest: 0,
        settled: 0,
        until: i64::MAX,
    };

    /// Returns the summary of one version of `key`.
    pub fn of(key: &[u8], entry: &Entry) -> Self {
        let main = entry.revision.main;
        Self {
            entries: 1,
            key_bytes: key.len() as u64,
            value_bytes: entry.version.value_bytes.into(),
            slashes: count(key, b'/'),
            oldest: entry.created().unwrap_or(main),
            newest: match entry.until {
                Some(replaced) if !entry.version.tombstone => replaced,
                _ => main,
            },
            settled: entry
                .created()
                .map_or(0, |created| entry.until.unwrap_or(created)),
            until: entry.until.unwrap_or(i64::MAX),
        }
    }

    /// Adds the entries of another summary.
    pub fn add(&mut self, other: &Self) {
        self.entries += other.entries;
        self.key_bytes += other.key_bytes;
        self.value_bytes += other.value_bytes;
        self.slashes = self.slashes.max(other.slashes);
        self.oldest = self.oldest.min(other.oldest);
        self.newest = self.newest.max(other.newest);
        self.settled = self.settled.max(other.settled);
        self.until = self.until.min(other.until);
    }

    /// Takes the entries of another summary out of the sums. The bounds stay. `None` if a sum is
    /// too small.
    pub(super) fn without(self, other: &Self) -> Option<Self> {
        Some(Self {
            entries: self.entries.checked_sub(other.entries)?,
            key_bytes: self.key_bytes.checked_sub(other.key_bytes)?,
            value_bytes: self.value_bytes.checked_sub(other.value_bytes)?,
            ..self
        })
    }

    /// Whether this stored summary is true of the entries that `found` was computed from.
    pub(super) fn describes(&self, found: &Self) -> bool {
        // The result equals `self` only if the sums are equal and no stored bound is too narrow.
        let mut joined = *found;
        joined.add(&Self {
            entries: 0,
            key_bytes: 0,
            value_bytes: 0,
            ..*self
        });
        joined == *self
    }
}

/// The value of a pair in a branch.
#[derive(Clone, Copy)]
pub(super) struct ChildValue<'a> {
    pub id: u64,
    pub summary: Summary,
    /// Empty unless the child is a leaf.
    pub patch: &'a [u8],
}

impl<'a> ChildValue<'a> {
    pub(super) fn encode(&self) -> Vec<u8> {
        let summary = &self.summary;
        // The distance to the maximum is 0 in the whole tree of current versions.
        let revisions = [
            summary.oldest,
            summary.newest,
            summary.settled,
            i64::MAX - summary.until,
        ]
        .map(i64::cast_unsigned);
        let mut out = Vec::with_capacity(48 + self.patch.len());
        let counts = [
            self.id,
            summary.entries,
            summary.key_bytes,
            summary.value_bytes,
            summary.slashes,
        ];
        for number in counts.into_iter().chain(revisions) {
            push_varint(number, &mut out);
        }
        out.extend_from_slice(self.patch);
        out
    }

    /// Decodes a value. Returns `None` if the bytes are invalid.
    #[inline]
    pub(super) fn decode(mut bytes: &'a [u8]) -> Option<Self> {
        let mut take = || take_varint(&mut bytes);
        let id = take()?;
        let entries = take()?;
        let key_bytes = take()?;
        let value_bytes = take()?;
        let slashes = take()?;
        let mut take = || i64::try_from(take()?).ok();
        let summary = Summary {
            entries,
            key_bytes,
            value_bytes,
            slashes,
            oldest: take()?,
            newest: take()?,
            settled: take()?,
            until: i64::MAX - take()?,
        };
        Some(Self {
            id,
            summary,
            patch: bytes,
        })
    }
}

/// Returns how often a byte occurs in a key.
pub(super) fn count(key: &[u8], byte: u8) -> u64 {
    memchr::memchr_iter(byte, key).count() as u64
}

/// Returns the key of a version in [`IndexTree::History`].
///
/// The bytewise order of these keys is by key, then from newest to oldest. For that, each zero byte
/// becomes `00 ff`, and `00 01` ends the key. The revision follows, big-endian and inverted.
pub(super) fn history_key(key: &[u8], revision: Revision) -> Vec<u8> {
    let mut out = Vec::with_capacity(2 * key.len() + HISTORY_SUFFIX_BYTES);
    write_history_key(key, revision, &mut out);
    out
}

/// Replaces `out` by the [`history_key`].
pub(super) fn write_history_key(key: &[u8], revision: Revision, out: &mut Vec<u8>) {
    out.clear();
    if key.contains(&0) {
        for &byte in key {
            if byte == 0 {
                out.extend([0, 0xff]);
            } else {
                out.push(byte);
            }
        }
    } else {
        out.extend_from_slice(key);
    }
    out.extend_from_slice(&[0, 1]);
    *out = with_revision(std::mem::take(out), revision);
}

/// Completes a history key.
pub(super) fn with_revision(mut key: Vec<u8>, revision: Revision) -> Vec<u8> {
    key.extend_from_slice(&(!revision.main.cast_unsigned()).to_be_bytes());
    key.extend_from_slice(&(!revision.sub).to_be_bytes());
    key
}

/// Returns the start of a history key. It sorts before those of `key` and after those of smaller
/// keys.
pub(super) fn escape(key: &[u8]) -> Vec<u8> {
    let mut out = history_key(key, Revision::default());
    out.truncate(out.len() - HISTORY_SUFFIX_BYTES);
    out
}

/// Replaces `out` by the key in a history key. From the start of a history key, it gets the start
/// of the key.
#[inline]
pub(super) fn unescape(mut escaped: &[u8], out: &mut Vec<u8>) {
    out.clear();
    while let Some(at) = memchr::memchr(0, escaped) {
        if escaped.get(at + 1) != Some(&0xff) {
            out.extend_from_slice(&escaped[..at]);
            return;
        }
        out.extend_from_slice(&escaped[..=at]);
        escaped = &escaped[at + 2..];
    }
    out.extend_from_slice(escaped);
}
