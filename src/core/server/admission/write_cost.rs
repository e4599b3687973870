//! Estimates the work that a write causes on every member.
//!
//! A small request can cause much work: it may compare a million keys, or write a stored value
//! again. So the estimate reads the store for such operations, up to a small limit.

use bytes::Bytes;
use quorate_proto::etcdserverpb::{PutRequest, RequestOp, TxnRequest, request_op::Request};
use quorate_state::{
    apply::Command,
    key_range::KeyRange,
    mvcc::{MvccStore, RangeBudget, fits_in_budget},
    tree::{Action, path},
};

/// The sum of the costs of all writes in progress: 4,096 small puts, or 32 MiB.
pub(super) const CAPACITY: usize = 8192;
/// An operation costs one unit. So do these numbers of bytes and of scanned keys.
const BYTES_PER_UNIT: usize = 4096;
const KEYS_PER_UNIT: usize = 16;
/// What the estimate reads at most.
const ESTIMATE_BUDGET: RangeBudget = RangeBudget {
    keys_max: 1024,
    bytes_max: 2 << 20,
};
/// The highest cost of a write, which is also that of writes above [`ESTIMATE_BUDGET`]. Two such
/// writes still leave a fifth of the capacity for others.
const UNITS_MAX: usize = CAPACITY * 2 / 5;

/// The cost of a write.
#[derive(Clone, Copy, Debug)]
pub struct WriteCost {
    /// Its part of [`CAPACITY`].
    pub units: u32,
    /// The size of the request.
    pub bytes: usize,
}

/// Returns the cost of a command. `None` if it has priority and never waits.
pub(crate) fn cost_of(command: &Command, store: &MvccStore) -> Option<WriteCost> {
    let mut reads = StoreReads::default();
    let operations = match command {
        Command::Put(put) => reads.add_put(put),
        Command::Txn(txn) => reads.add_txn(txn),
        Command::TreeTxn(write) => {
            write.entries.len() + write.txn.as_ref().map_or(0, |txn| reads.add_txn(txn))
        }
        // Each key can be deleted only once, so repeated deletes are cheap.
        Command::DeleteRange(_) | Command::LeaseGrant(_) => 1,
        Command::Tree(write) if write.action() != Action::Expire => {
            if write.refresh {
                reads.ranges.push(KeyRange::One(write.path.clone()));
            }
            1 + path::parents(&write.path).count()
        }
        _ => return None,
    };
    let bytes = command.body_len();
    let units = 1 + operations + bytes / BYTES_PER_UNIT + reads.units(store).unwrap_or(UNITS_MAX);
    Some(WriteCost {
        units: units.min(UNITS_MAX) as u32,
        bytes,
    })
}

/// The ranges that a write scans, and the keys whose values it writes again.
#[derive(Default)]
struct StoreReads {
    ranges: Vec<KeyRange>,
}

impl StoreReads {
    /// Adds the reads of both branches. Returns the number of operations with the larger one.
    fn add_txn(&mut self, txn: &TxnRequest) -> usize {
        for compare in &txn.compare {
            self.add_range(&compare.key, &compare.range_end);
        }
        let success = self.add_branch(&txn.success);
        let failure = self.add_branch(&txn.failure);
        txn.compare.len() + success.max(failure)
    }

    /// Adds the reads of one branch of a transaction. Returns the number of its operations.
    fn add_branch(&mut self, ops: &[RequestOp]) -> usize {
        let mut operations = 0;
        for op in ops {
            operations += match &op.request {
                Some(Request::RequestPut(put)) => self.add_put(put),
                Some(Request::RequestRange(range)) => self.add_range(&range.key, &range.range_end),
                Some(Request::RequestTxn(nested)) => self.add_txn(nested),
                Some(Request::RequestDeleteRange(_)) | None => 1,
            };
        }
        operations
    }

    /// Adds the key of a put that keeps its stored value. Returns the number of operations.
    fn add_put(&mut self, put: &PutRequest) -> usize {
        if put.ignore_value {
            self.ranges.push(KeyRange::One(put.key.clone()));
        }
        1
    }

    /// Adds a range unless it is a single key. Returns the number of operations.
    fn add_range(&mut self, key: &Bytes, end: &Bytes) -> usize {
        if !end.is_empty() {
            self.ranges.push(KeyRange::new(key, end));
        }
        1
    }

    /// Returns the cost of these reads, or `None` if they exceed [`ESTIMATE_BUDGET`].
    fn units(&self, store: &MvccStore) -> Option<usize> {
        if self.ranges.is_empty() {
            return Some(0);
        }
        let (view, _) = store.view_at(0).ok()?;
        if self.ranges.len() >= ESTIMATE_BUDGET.keys_max {
            return None;
        }
        let mut left = ESTIMATE_BUDGET;
        for range in &self.ranges {
            // An error may come from a compaction. If it is damage, the apply thread reports it.
            let fits = fits_in_budget(&view, range, &mut left).ok()?;
            if !fits {
                return None;
            }
        }
        let keys = ESTIMATE_BUDGET.keys_max - left.keys_max;
        let bytes = ESTIMATE_BUDGET.bytes_max - left.bytes_max;
        Some(keys / KEYS_PER_UNIT + bytes / BYTES_PER_UNIT)
    }
}

#[cfg(test)]
mod tests {
    use quorate_proto::etcdserverpb::{Compare, LeaseRevokeRequest};
    use quorate_state::{
        mvcc::{WriteTxn, WriterDisk},
        tree::TreeWrite,
    };

    use super::*;
    use crate::server::testing::isolated_server;

    #[test]
    fn small_requests_cost_what_they_read() {
        let server = isolated_server();
        let mut disk = WriterDisk::default();
        let mut txn = WriteTxn::begin(&server.state.store, &mut disk);
        for number in 0..2000 {
            txn.put(&format!("k{number:04}").into(), b"", 0, None);
        }
        txn.put(&"/large".into(), &vec![0; 1 << 20], 0, None);
        txn.end();
        let units =
            |command| cost_of(&command, &server.state.store).map(|cost| cost.units as usize);
        let put = |ignore_value| {
            Command::Put(PutRequest {
                key: "/large".into(),
                ignore_value,
                ..Default::default()
            })
        };
        assert_eq!([false, true].map(put).map(units), [Some(2), Some(258)]);
        let refresh = TreeWrite {
            path: "/large".into(),
            refresh: true,
            ..Default::default()
        };
        assert_eq!(units(Command::Tree(Box::new(refresh))), Some(258));
        let compare = |end: &'static str| {
            let compare = vec![Compare {
                key: "k".into(),
                range_end: end.into(),
                ..Default::default()
            }];
            Command::Txn(TxnRequest {
                compare,
                ..Default::default()
            })
        };
        assert_eq!(
            ["k0003", "l"].map(compare).map(units),
            [Some(4), Some(UNITS_MAX)]
        );
        assert_eq!(
            units(Command::LeaseRevoke(LeaseRevokeRequest { id: 1 })),
            None
        );
    }
}
