//! Reads for the reply to a command.
//!
//! No write depends on them. So a member reads only if one of its own clients waits for the reply,
//! and only up to a limit. Other members, and all members after a restart, apply the same entry
//! without these reads. etcd does the same, without the limit (`server/etcdserver/txn/txn.go`).

use bytes::Bytes;
use quorate_storage::backend::Result;

use super::super::mvcc::{Found, RangeBudget, RangeOptions, RangeResult, View, run_range_within};

/// What may still be read for one reply.
#[derive(Debug)]
pub struct Reads {
    /// `None` if nothing may be read, or the limit was exceeded.
    left: Option<RangeBudget>,
    is_incomplete: bool,
    /// Bytes of records that were read.
    bytes: usize,
    /// See [`RangeOptions::keys_have_leases`].
    pub(super) keys_have_leases: bool,
}

impl Reads {
    /// Reads nothing, because no client of this member waits.
    pub const NONE: Self = Self {
        left: None,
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
            is_incomplete: false,
            bytes: 0,
            keys_have_leases: false,
        }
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
    pub fn range(&mut self, view: &View, options: &RangeOptions) -> Result<RangeResult> {
        let Some(budget) = &mut self.left else {
            return Ok(RangeResult::default());
        };
        match run_range_within(view, options, budget)? {
            Some(found) => {
                self.bytes += found.kvs.frames().len();
                Ok(found)
            }
            None => {
                self.give_up();
                Ok(RangeResult::default())
            }
        }
    }

    /// Returns the record of a version. `None` if no client waits or the limit is exceeded.
    pub fn record(&mut self, view: &View, found: &Found) -> Result<Option<Bytes>> {
        let Some(budget) = &mut self.left else {
            return Ok(None);
        };
        let record = view.record(found)?;
        if budget.take_bytes(record.len()) {
            self.bytes += record.len();
            return Ok(Some(record));
        }
        self.give_up();
        Ok(None)
    }

    /// Returns whether the reply may keep `bytes` that were read for the write itself.
    pub fn admit(&mut self, bytes: usize) -> bool {
        let Some(budget) = &mut self.left else {
            return false;
        };
        if budget.take_bytes(bytes) {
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
