//! The bytes of the rows in [`Table::Node`]. A row's key is its id, as a big-endian u64.
//!
//! ```text
//! header   next id(8) main(8) sub(4)                     has id 0; see `Header`
//! node     tree(1) level(1) pair*                        level 0 is a leaf
//! pair     shared, suffix length, value length, suffix, value
//! ```
//!
//! The lengths are varints. A key consists of the first `shared` bytes of the key before it, and
//! the suffix. `shared` is always as large as possible.
//!
//! The values of a leaf are entries. Those of a branch are children. A child has the keys from its
//! own key up to that of the next child.

use bytes::Buf;

use super::{
    super::{BackendError, Result, Table, node_cache::SplitNode},
    entry::{ChildValue, Entry, HISTORY_SUFFIX_BYTES, IndexTree, REVISION_BYTES, Summary, count},
    varint::{push_varint, take_varint},
};
use crate::revision::Revision;

/// A node of this size fills a page of 4 KiB, together with LMDB's header and the row's checksum.
pub(super) const NODE_BYTES: usize = 4096 - 16 - 4;
pub(super) const HEADER_ID: u64 = 0;
/// Bytes of a node before its first pair.
const HEAD_BYTES: usize = 2;
/// A part of a [`SplitNode`] ends after this many bytes, besides its first key.
const PART_BYTES: usize = 128;

/// A new value for a key, or `None` to remove it.
pub(super) type Change<'a> = (&'a [u8], Option<&'a [u8]>);

/// A pair as it is stored: the number of shared bytes, the suffix, and the value.
type Pair<'a> = (usize, &'a [u8], &'a [u8]);

/// The first row. The table is either empty, or has this row and both roots.
#[derive(Clone, Copy)]
pub(super) struct Header {
    /// The id of the next new node. Ids are not reused.
    pub next_id: u64,
    /// The index has all changes up to this revision, and none after it.
    pub newest: Revision,
}

impl Header {
    const BYTES: usize = 8 + REVISION_BYTES;

    pub(super) fn encode(&self) -> Vec<u8> {
        [
            &self.next_id.to_le_bytes()[..],
            &self.newest.main.to_le_bytes(),
            &self.newest.sub.to_le_bytes(),
        ]
        .concat()
    }

    pub(super) fn decode(mut row: &[u8]) -> Result<Self> {
        if row.len() != Self::BYTES {
            return Err(damaged(HEADER_ID));
        }
        let next_id = row.get_u64_le();
        let newest = Revision::new(row.get_i64_le(), row.get_u32_le());
        Ok(Self { next_id, newest })
    }
}

/// A position in a node. Its functions return `None` if the bytes are invalid.
pub(super) struct Reader<'a> {
    pub tree: IndexTree,
    pub level: u8,
    pub key: Vec<u8>,
    /// `None` after the last pair.
    pub value: Option<&'a [u8]>,
    /// Whether this pair of a history leaf is another version of the key before it.
    pub repeats_key: bool,
    /// The pairs after this one.
    rest: &'a [u8],
}

/// The pairs that [`Reader::seek`] has passed.
pub(super) struct Passed<'a> {
    /// All but the first, as they are stored.
    bytes: &'a [u8],
    /// The number of bytes that the last one's key shares with the wanted key.
    pub shared: usize,
    /// The value of the last one.
    pub value: &'a [u8],
}

impl<'a> Reader<'a> {
    /// Returns the position of the first pair.
    pub(super) fn new(node: &'a [u8]) -> Option<Self> {
        let (&[tree, level], rest) = node.split_first_chunk()?;
        let tree = [IndexTree::Current, IndexTree::History]
            .into_iter()
            .find(|known| *known as u8 == tree)?;
        let mut reader = Self {
            tree,
            level,
            key: Vec::with_capacity(128),
            value: None,
            repeats_key: false,
            rest,
        };
        reader.advance()?;
        Some(reader)
    }

    /// Returns the position before the first pair of a patch, whose leaf has `key` in its branch.
    pub(super) fn before_patch(tree: IndexTree, key: &[u8], patch: &'a [u8]) -> Self {
        Self {
            tree,
            level: 0,
            key: key.to_vec(),
            value: Some(&[]),
            repeats_key: false,
            rest: patch,
        }
    }

    /// Moves to the next pair.
    #[expect(
        clippy::inline_always,
        reason = "scans would spend their time on copies of results"
    )]
    #[inline(always)]
    pub(super) fn advance(&mut self) -> Option<()> {
        self.value = None;
        if !self.rest.is_empty() {
            let (shared, suffix, value) =
                take_pair(&mut self.rest).filter(|(shared, ..)| *shared <= self.key.len())?;
            let differs_only_in_revision = shared > 0 && shared + REVISION_BYTES >= self.key.len();
            self.repeats_key = self.tree == IndexTree::History && differs_only_in_revision;
            self.key.truncate(shared);
            self.key.extend_from_slice(suffix);
            self.value = Some(value);
        }
        Some(())
    }

    /// Whether there is a pair here, and its key is less than `key`.
    pub(super) fn is_before(&self, key: &[u8]) -> bool {
        self.value.is_some() && *self.key < *key
    }

    /// Returns the value here, if it is that of `key`.
    pub(super) fn value_of(&self, key: &[u8]) -> Option<&'a [u8]> {
        if self.key == key { self.value } else { None }
    }

    /// Moves to the first pair at or after `key`. The position must be [before](Self::is_before)
    /// it.
    pub(super) fn seek(&mut self, key: &[u8]) -> Option<Passed<'a>> {
        let (passed, next) = pass(
            &mut self.rest,
            key,
            common_prefix(&self.key, key),
            self.value.take()?,
        )?;
        if let Some((shared, suffix, value)) = next {
            self.key.clear();
            self.key.extend_from_slice(&key[..shared]);
            self.key.extend_from_slice(suffix);
            self.value = Some(value);
        }
        self.repeats_key = false;
        Some(passed)
    }

    /// Returns the summary of the pairs from here on.
    pub(super) fn summarize(mut self) -> Option<Summary> {
        let mut sum = Summary::EMPTY;
        let mut last = Summary::EMPTY;
        while let Some(value) = self.value {
            last = match self.level {
                // A long key is examined only once, however many versions it has.
                0 if self.repeats_key => Summary {
                    key_bytes: last.key_bytes,
                    ..Summary::of(&[], &Entry::decode(value)?)
                },
                0 => summarize_entry(self.tree, &self.key, value)?,
                _ => ChildValue::decode(value)?.summary,
            };
            sum.add(&last);
            self.advance()?;
        }
        Some(sum)
    }

    /// Returns a node with the pairs from here on and these changes, which must ascend. Calls
    /// `replaced` with the index of each change whose key had a value, and that value.
    ///
    /// Pairs between changes are copied without decoding them.
    pub(super) fn change(
        self,
        changes: &[Change<'_>],
        replaced: impl FnMut(usize, &[u8]),
    ) -> Option<Vec<u8>> {
        let new = Builder::new(self.tree, self.level);
        self.change_into(new, changes, replaced)
    }

    /// Like [`Self::change`], but appends the pairs to `new`.
    pub(super) fn change_into(
        mut self,
        mut new: Builder,
        changes: &[Change<'_>],
        mut replaced: impl FnMut(usize, &[u8]),
    ) -> Option<Vec<u8>> {
        for (at, &(key, value)) in changes.iter().enumerate() {
            if self.is_before(key) {
                new.push(&self.key, self.value?);
                let passed = self.seek(key)?;
                new.bytes.extend_from_slice(passed.bytes);
                // No later key shares more than this with the last one that was passed.
                key[..passed.shared].clone_into(&mut new.last_key);
            }
            if let Some(old) = self.value_of(key) {
                replaced(at, old);
                self.advance()?;
            }
            if let Some(value) = value {
                new.push(key, value);
            }
        }
        if let Some(value) = self.value {
            new.push(&self.key, value);
            new.bytes.extend_from_slice(self.rest);
        }
        Some(new.bytes)
    }
}

/// The last pair of a node that is not after a key.
pub(super) enum Floor<'a> {
    /// The value of the key itself.
    Exact(&'a [u8]),
    /// The value of the greatest key before it, and the number of bytes that both keys share.
    Before(&'a [u8], usize),
    /// The key is before all pairs.
    None,
}

/// Searches a node for `key`. Returns `None` if the node is invalid.
pub(super) fn find<'a>(node: &'a [u8], key: &[u8]) -> Option<Floor<'a>> {
    let pairs = node
        .get(HEAD_BYTES..)
        .filter(|pairs| pairs.first().is_none_or(|shared| *shared == 0))?;
    find_in_pairs(pairs, key, 0)
}

/// Like [`find`], for pairs that follow a key which shares `matched` bytes with `key`.
pub(super) fn find_in_pairs<'a>(
    mut pairs: &'a [u8],
    key: &[u8],
    matched: usize,
) -> Option<Floor<'a>> {
    let (passed, next) = pass(&mut pairs, key, matched, &[])?;
    Some(match next {
        Some((shared, suffix, value)) if key[shared..] == *suffix => Floor::Exact(value),
        _ if passed.bytes.is_empty() => Floor::None,
        _ => Floor::Before(passed.value, passed.shared),
    })
}

/// Takes the pairs before `key` from `pairs`, and the pair after those. The pair before `pairs` has
/// the value `last`, and its key shares `matched` bytes with `key`.
///
/// It does not assemble the keys. A key that shares more bytes with its predecessor than that
/// shares with `key` is also less than `key`. One that shares fewer is greater.
#[inline]
fn pass<'a>(
    pairs: &mut &'a [u8],
    key: &[u8],
    mut matched: usize,
    mut last: &'a [u8],
) -> Option<(Passed<'a>, Option<Pair<'a>>)> {
    let start = *pairs;
    let mut rest = *pairs;
    loop {
        // Most pairs are passed in this loop, which needs a third of the instructions. It
        // handles those whose three lengths have one byte each.
        while let [shared, suffix, value, ref tail @ ..] = *rest
            && (shared | suffix | value) < 0x80
            && usize::from(shared) > matched
        {
            let (pair, after) = tail.split_at_checked(usize::from(suffix) + usize::from(value))?;
            last = &pair[suffix.into()..];
            rest = after;
        }
        let passed = Passed {
            bytes: &start[..start.len() - rest.len()],
            shared: matched,
            value: last,
        };
        if rest.is_empty() {
            *pairs = rest;
            return Some((passed, None));
        }
        let (shared, suffix, value) = take_pair(&mut rest)?;
        let more = if shared == matched {
            common_prefix(suffix, &key[matched..])
        } else {
            0
        };
        let is_before_key = if shared == matched {
            suffix.get(more) < key.get(matched + more)
        } else {
            shared > matched
        };
        if !is_before_key {
            *pairs = rest;
            return Some((passed, Some((shared, suffix, value))));
        }
        matched += more;
        last = value;
    }
}

impl SplitNode {
    /// Cuts a node into parts. Returns `None` if it is larger than a page, or invalid.
    pub(super) fn new(node: &[u8]) -> Option<Self> {
        if node.len() > NODE_BYTES {
            return None;
        }
        let mut reader = Reader::new(node)?;
        let mut new = Builder {
            bytes: Vec::with_capacity(node.len() / 4 * 5),
            last_key: Vec::new(),
        };
        let mut starts = Vec::with_capacity(node.len() / PART_BYTES);
        let mut uncopied = node;
        while !reader.rest.is_empty() {
            let passed = &uncopied[..uncopied.len() - reader.rest.len()];
            reader.advance()?;
            // The first key of a part is stored in full, so long keys need longer parts.
            if passed.len() >= PART_BYTES.max(4 * reader.key.len()) {
                new.bytes.extend_from_slice(passed);
                starts.push(u16::try_from(new.bytes.len()).ok()?);
                new.bytes.extend_from_slice(&node[..HEAD_BYTES]);
                new.last_key.clear();
                new.push(&reader.key, reader.value?);
                uncopied = reader.rest;
            }
        }
        new.bytes.extend_from_slice(uncopied);
        let prefix = reader.key[..common_prefix(first_key(node), &reader.key)].to_vec();
        let with_head = |start: u16| {
            Some((
                head(first_key(&new.bytes[start.into()..]).get(prefix.len()..)?),
                start,
            ))
        };
        Some(Self {
            starts: starts.into_iter().map(with_head).collect::<Option<_>>()?,
            prefix,
            bytes: new.bytes,
        })
    }

    /// Returns the part with the last pair at or before `key`, or else the first part.
    pub(super) fn part_for(&self, key: &[u8]) -> &[u8] {
        // `strip_prefix` would call glibc, which is slow for an empty vector on AMD's processors.
        let wanted = if common_prefix(key, &self.prefix) == self.prefix.len() {
            head(&key[self.prefix.len()..])
        } else if *key < *self.prefix {
            0
        } else {
            u32::MAX
        };
        let passed = self.starts.partition_point(|&(head, start)| {
            if head == wanted {
                first_key(&self.bytes[start.into()..]) <= key
            } else {
                head < wanted
            }
        });
        let (before, after) = self.starts.split_at(passed);
        let start = before.last().map_or(0, |&(_, start)| start.into());
        let end = after
            .first()
            .map_or(self.bytes.len(), |&(_, start)| start.into());
        &self.bytes[start..end]
    }
}

/// Returns the first four bytes as a number. Where these differ, they have the order of the whole.
fn head(bytes: &[u8]) -> u32 {
    u32::from_be_bytes(std::array::from_fn(|at| {
        bytes.get(at).copied().unwrap_or(0)
    }))
}

/// Returns the summary of one pair of a leaf.
pub(super) fn summarize_entry(tree: IndexTree, key: &[u8], value: &[u8]) -> Option<Summary> {
    let entry = Entry::decode(value)?;
    if tree == IndexTree::Current {
        return Some(Summary::of(key, &entry));
    }
    let escaped = &key[..key.len().checked_sub(HISTORY_SUFFIX_BYTES)?];
    Some(Summary {
        // Each zero byte of the client's key takes two bytes here.
        key_bytes: escaped.len() as u64 - count(escaped, 0),
        ..Summary::of(escaped, &entry)
    })
}

/// Writes a node.
pub(super) struct Builder {
    pub bytes: Vec<u8>,
    pub last_key: Vec<u8>,
}

impl Builder {
    pub(super) fn new(tree: IndexTree, level: u8) -> Self {
        let mut bytes = Vec::with_capacity(NODE_BYTES);
        bytes.extend([tree as u8, level]);
        Self {
            bytes,
            last_key: Vec::new(),
        }
    }

    /// Appends a pair. Keys must ascend.
    pub(super) fn push(&mut self, key: &[u8], value: &[u8]) {
        let shared = common_prefix(&self.last_key, key);
        for length in [shared, key.len() - shared, value.len()] {
            push_varint(length as u64, &mut self.bytes);
        }
        self.bytes.extend_from_slice(&key[shared..]);
        self.bytes.extend_from_slice(value);
        self.last_key.truncate(shared);
        self.last_key.extend_from_slice(&key[shared..]);
    }
}

/// Whether a node has no pairs.
pub(super) fn is_empty(node: &[u8]) -> bool {
    node.len() <= HEAD_BYTES
}

/// Returns a node's first key, which shares nothing.
pub(super) fn first_key(node: &[u8]) -> &[u8] {
    take_pair(&mut &node[HEAD_BYTES..]).map_or(&[], |(_, key, _)| key)
}

/// Returns the number of bytes at the start of `a` and `b` that are equal.
#[inline]
pub(crate) fn common_prefix(a: &[u8], b: &[u8]) -> usize {
    // Words of eight bytes are compared first, because that is faster.
    let (words_of_a, _) = a.as_chunks::<8>();
    let (words_of_b, _) = b.as_chunks::<8>();
    let words = words_of_a.iter().zip(words_of_b);
    let equal = 8 * words.take_while(|(a, b)| a == b).count();
    let rest = a[equal..].iter().zip(&b[equal..]);
    equal + rest.take_while(|(a, b)| a == b).count()
}

/// Removes the first pair from `bytes`. Lengths below 128, which have one byte, take a short cut.
#[inline]
fn take_pair<'a>(bytes: &mut &'a [u8]) -> Option<Pair<'a>> {
    let (shared, suffix, value) = match **bytes {
        [shared, suffix, value, ref rest @ ..] if (shared | suffix | value) < 0x80 => {
            *bytes = rest;
            (shared.into(), suffix.into(), value.into())
        }
        _ => (
            take_varint(bytes)?,
            take_varint(bytes)?,
            take_varint(bytes)?,
        ),
    };
    Some((
        shared as usize,
        bytes.split_off(..suffix as usize)?,
        bytes.split_off(..value as usize)?,
    ))
}

/// Returns the error for a node that is missing, invalid, or not what its parent describes.
pub(super) fn damaged(id: u64) -> BackendError {
    BackendError::Damaged {
        table: Table::Node.name(),
        key: id.to_be_bytes().to_vec(),
    }
}
