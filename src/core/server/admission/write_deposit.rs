//! The capacity that a write holds while it is in progress.
//!
//! An entry cannot be withdrawn from the log, and a small one may compare a million keys. So the
//! scans of a write get a short trial run first. The result decides only how many writes are in
//! progress together. It refuses no write, and the [queue](super::write_queue) charges the measured
//! cost instead.

use quorate_proto::etcdserverpb::{
    DeleteRangeRequest, PutRequest, RequestOp, TxnRequest, request_op::Request,
};
use quorate_state::{
    apply::{Command, range_options},
    key_range::KeyRange,
    mvcc::{MvccStore, RangeBudget, RangeOptions, run_range_within},
    tree::{Action, path},
};

/// An amount of work, in nanoseconds of the apply thread.
pub(super) type Work = u64;

/// The work that may be in progress. A write whose turn has come waits about this long at most.
pub(super) const CAPACITY: Work = 200_000_000;
/// The work to replicate and store a byte. 33 MB fill the capacity.
pub(super) const WORK_PER_BYTE: Work = 6;
/// An entry counts as one more operation, so 4,000 small puts fill the capacity.
const WORK_PER_OPERATION: Work = CAPACITY / 8000;
const WORK_PER_SCANNED_KEY: Work = 250;
/// At most 16 writes with a long scan are in progress, however cheap the last ones were.
const WORK_OF_LONG_SCAN: Work = CAPACITY / 16;
/// The trial run ends here, and the scan counts as long.
const TRIAL: RangeBudget = RangeBudget {
    keys_max: 1024,
    bytes_max: 256 * 1024,
    memory_max: 0,
};

/// What is known about a write before it is applied.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Deposit {
    /// The least part of [`CAPACITY`] that it holds.
    pub work: Work,
    /// The size of the encoded command.
    pub bytes: usize,
    pub has_long_scan: bool,
}

impl Deposit {
    /// Holds all capacity.
    #[cfg(test)]
    pub(crate) const WHOLE: Self = Self {
        work: CAPACITY,
        bytes: 0,
        has_long_scan: false,
    };

    /// Returns the deposit of a command. `None` if it has priority and never waits.
    pub(crate) fn of(command: &Command, store: &MvccStore) -> Option<Self> {
        let mut trial = Trial {
            store,
            left: Some(TRIAL),
        };
        let operations = match command {
            Command::Put(put) => trial.put(put),
            Command::DeleteRange(delete) => trial.delete(delete),
            Command::Txn(txn) => trial.txn(txn),
            Command::TreeTxn(write) => {
                write.entries.len() + write.txn.as_ref().map_or(0, |txn| trial.txn(txn))
            }
            Command::LeaseGrant(_) => 1,
            Command::Tree(write) if write.action() != Action::Expire => {
                if write.refresh {
                    trial.scan(&RangeOptions::all(KeyRange::One(write.path.clone())));
                }
                1 + path::parents(&write.path).count()
            }
            _ => return None,
        };
        let bytes = command.body_len();
        let own_work =
            (1 + operations) as Work * WORK_PER_OPERATION + bytes as Work * WORK_PER_BYTE;
        let scan_work = trial.left.map_or(WORK_OF_LONG_SCAN, |left| {
            (TRIAL.keys_max - left.keys_max) as Work * WORK_PER_SCANNED_KEY
                + (TRIAL.bytes_max - left.bytes_max) as Work * WORK_PER_BYTE
        });
        Some(Self {
            work: own_work + scan_work,
            bytes,
            has_long_scan: trial.left.is_none(),
        })
    }
}

/// Reads the ranges of a write, and the values that it stores again. The methods for requests
/// return their number of operations.
struct Trial<'a> {
    store: &'a MvccStore,
    /// `None` if [`TRIAL`] was not enough.
    left: Option<RangeBudget>,
}

impl Trial<'_> {
    fn txn(&mut self, txn: &TxnRequest) -> usize {
        for compare in &txn.compare {
            if !compare.range_end.is_empty() {
                let range = KeyRange::new(&compare.key, &compare.range_end);
                self.scan(&RangeOptions::all(range));
            }
        }
        txn.compare.len() + self.branch(&txn.success).max(self.branch(&txn.failure))
    }

    fn branch(&mut self, ops: &[RequestOp]) -> usize {
        let mut operations = 0;
        for op in ops {
            operations += match &op.request {
                Some(Request::RequestPut(put)) => self.put(put),
                Some(Request::RequestDeleteRange(delete)) => self.delete(delete),
                Some(Request::RequestTxn(nested)) => 1 + self.txn(nested),
                Some(Request::RequestRange(range)) if !range.range_end.is_empty() => {
                    self.scan(&range_options(range));
                    1
                }
                Some(Request::RequestRange(_)) | None => 1,
            };
        }
        operations
    }

    fn put(&mut self, put: &PutRequest) -> usize {
        if put.ignore_value {
            self.scan(&RangeOptions::all(KeyRange::One(put.key.clone())));
        }
        1
    }

    fn delete(&mut self, delete: &DeleteRangeRequest) -> usize {
        if !delete.range_end.is_empty() {
            self.scan(&RangeOptions {
                keys_only: true,
                ..RangeOptions::all(KeyRange::new(&delete.key, &delete.range_end))
            });
        }
        1
    }

    fn scan(&mut self, options: &RangeOptions) {
        self.left = self.left.and_then(|mut left| {
            // An empty range takes a step too.
            left.keys_max = left.keys_max.checked_sub(1)?;
            // An error may come from a compaction. If it is damage, the apply thread reports it.
            let (view, _) = self.store.view_at(0).ok()?;
            let result = run_range_within(&view, options, &mut left).ok()?;
            result.map(|_| left)
        });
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
    fn scan_is_long_if_it_finds_much_data() {
        let server = isolated_server();
        let mut disk = WriterDisk::default();
        let mut txn = WriteTxn::begin(&server.state.store, &mut disk);
        for number in 0..2000 {
            txn.put(&format!("k{number:04}").into(), b"", 0, None);
        }
        txn.put(&"/large".into(), &vec![0; 1 << 20], 0, None);
        txn.end();
        let deposit = |command| Deposit::of(&command, &server.state.store);
        let is_long = |command| deposit(command).unwrap().has_long_scan;
        let put = |ignore_value| {
            Command::Put(PutRequest {
                key: "/large".into(),
                ignore_value,
                ..Default::default()
            })
        };
        assert_eq!([false, true].map(put).map(is_long), [false, true]);
        assert!(is_long(Command::Tree(Box::new(TreeWrite {
            path: "/large".into(),
            refresh: true,
            ..Default::default()
        }))));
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
        assert_eq!(["k0003", "l"].map(compare).map(is_long), [false, true]);
        assert!(deposit(Command::LeaseRevoke(LeaseRevokeRequest { id: 1 })).is_none());
    }
}
