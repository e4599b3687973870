//! Copies of index nodes, for lookups of single keys.
//!
//! A stored node must be found in LMDB, verified, and searched from its start. A copy is verified
//! once, and is cut into short parts for a binary search. The readers of one commit share the
//! copies without a lock.

use std::sync::OnceLock;

use super::error::Result;

/// The number of copies, each of at most 6 KiB. Further nodes are read from the disk until the next
/// commit.
const SLOTS: usize = 1024;
/// A node may be in this many consecutive slots.
const SLOTS_PER_NODE: usize = 8;

/// The copies for one commit.
#[derive(Default)]
pub struct NodeCache(OnceLock<Box<[Slot]>>);

/// A node's id and its copy, or `None` if the node is too large.
type Slot = OnceLock<(u64, Option<SplitNode>)>;

/// The pairs of a node, as a sequence of short nodes.
pub(super) struct SplitNode {
    pub bytes: Vec<u8>,
    /// What all keys begin with.
    pub prefix: Vec<u8>,
    /// For each short node but the first: the four bytes of its first key after the prefix, and
    /// where it begins.
    pub starts: Vec<(u32, u16)>,
}

impl NodeCache {
    /// Returns the copy of a node. If there is none yet, and a slot is free, `copy` makes it.
    pub(super) fn get(
        &self,
        id: u64,
        copy: impl Fn() -> Result<Option<SplitNode>>,
    ) -> Result<Option<&SplitNode>> {
        let slots = self.0.get_or_init(|| {
            (0..SLOTS + SLOTS_PER_NODE)
                .map(|_| OnceLock::new())
                .collect()
        });
        // Ids come in runs. The factor leaves free slots between them.
        let first = id.wrapping_mul(633) as usize % SLOTS;
        for slot in &slots[first..][..SLOTS_PER_NODE] {
            if slot.get().is_none() {
                // Another thread may have been faster.
                let _ = slot.set((id, copy()?));
            }
            if let Some((_, node)) = slot.get().filter(|(found, _)| *found == id) {
                return Ok(node.as_ref());
            }
        }
        Ok(None)
    }
}
