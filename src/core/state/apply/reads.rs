//! Reads for the reply to a command.
//!
//! No write depends on them. So a member reads only if one of its own clients waits for the reply,
//! and only up to a limit. Other members, and all members after a restart, apply the same entry
//! without these reads. etcd does the same, without the limit (`server/etcdserver/txn/txn.go`).
//!
//! Only the first records of a reply are copied. The others are located, and read when it is sent.

use std::sync::{
    Arc,
    atomic::{AtomicBool, Ordering::Relaxed},
};

use quorate_storage::backend::Result;

use super::super::mvcc::{
    Collector, Found, KvList, RangeBudget, RangeOptions, RangeResult, Shown, View, run_range_within,
};

/// What may still be read for one reply.
#[derive(Clone, Debug)]
pub struct Reads {
    /// `None` if nothing may be read, or the limit was exceeded.
    left: Option<RangeBudget>,
    is_incomplete: bool,
    is_cancelled: Option<Arc<AtomicBool>>,
    /// Bytes of memory that the reply holds.
    bytes: usize,
    /// See [`RangeOptions::keys_have_leases`].
    pub(super) keys_have_leases: bool,
}

impl Reads {
    /// Reads nothing, because no client of this member waits.
    pub const NONE: Self = Self {
        left: None,
        is_cancelled: None,
        is_incomplete: false,
        bytes: 0,
        keys_have_leases: false,
    };
    /// Reads everything that the command requests.
    pub const ALL: Self = Self::within(RangeBudget::UNLIMITED);

    /// Reads up to this limit. After that nothing more is read, and [`Self::is_incomplete`] returns
    /// true.
    pub const fn within(budget: RangeBudget) -> Self {
        Self {
            left: Some(budget),
            is_cancelled: None,
            is_incomplete: false,
            bytes: 0,
            keys_have_leases: false,
        }
    }

    /// Begins no further range once `is_cancelled` is set, as if the limit were exceeded.
    pub fn until(mut self, is_cancelled: Arc<AtomicBool>) -> Self {
        self.is_cancelled = Some(is_cancelled);
        self
    }

    /// Whether requested data is missing because the limit was exceeded.
    pub fn is_incomplete(&self) -> bool {
        self.is_incomplete
    }

    /// Bytes that the reads added to the reply.
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// Runs a range. The result is empty if no client waits or the limit is exceeded.
    ///
    /// # Errors
    /// If the state file cannot be read, its index is damaged, or a record is damaged or missing.
    pub fn range(&mut self, view: &View, options: &RangeOptions) -> Result<RangeResult> {
        if self
            .is_cancelled
            .as_ref()
            .is_some_and(|flag| flag.load(Relaxed))
        {
            self.give_up();
        }
        let Some(budget) = &mut self.left else {
            return Ok(RangeResult::default());
        };
        match run_range_within(view, options, budget)? {
            Some(found) => {
                self.count(&found.kvs);
                Ok(found)
            }
            None => {
                self.give_up();
                Ok(RangeResult::default())
            }
        }
    }

    /// Returns the version that a put replaces. The list is empty if no client waits.
    pub(super) fn replaced(&mut self, view: &View, key: &[u8], found: &Found) -> Result<KvList> {
        let Some(budget) = &mut self.left else {
            return Ok(KvList::default());
        };
        Collector::one(view, Shown::Record, key, found, budget).inspect(|list| self.count(list))
    }

    /// Adds a deleted version to `deleted`, if a client waits. There is no limit, because a
    /// location takes much less memory than the delete itself.
    pub(super) fn deleted(&mut self, deleted: &mut Collector, key: &[u8], found: &Found) {
        if let Some(budget) = &mut self.left {
            deleted.push(key, key.len(), found, budget);
        }
    }

    /// Counts the memory of a list in the reply.
    pub(super) fn count(&mut self, list: &KvList) {
        self.bytes += list.frames().len() + list.location_bytes();
    }

    /// Returns whether the reply may keep `bytes` that were read for the write itself.
    pub fn admit(&mut self, bytes: usize) -> bool {
        let Some(budget) = &mut self.left else {
            return false;
        };
        if budget.take_memory(bytes) {
            self.bytes += bytes;
            return true;
        }
        self.give_up();
        false
    }

    /// Ends all reads for this reply, because the limit is exceeded.
    fn give_up(&mut self) {
        self.left = None;
        self.is_incomplete = true;
    }
}
