//! The capacity that a write holds while it is in progress.
//!
//! An entry cannot be withdrawn from the log, and a small one may compare a million keys. So the
//! scans of a write get a short trial run first. The result decides only how many writes are in
//! progress together. It refuses no write, and the [queue](super::write_queue) charges the measured
//! cost instead.

use quorate_proto::etcdserverpb::{
    DeleteRangeRequest, PutRequest, RequestOp, TxnRequest, compare::CompareTarget,
    request_op::Request,
};
use quorate_state::{
    apply::{Command, range_options},
    key_range::KeyRange,
    mvcc::{MvccStore, RangeBudget, RangeOptions, run_range_within},
    tree::{Action, path},
};

/// An amount of work, in nanoseconds of the apply thread.
pub(crate) type Work = u64;

/// The work that may be in progress. A write whose turn has come waits about this long at most.
pub(super) const CAPACITY: Work = 200_000_000;
/// The work to replicate and store a byte. 33 MB fill the capacity.
pub(super) const WORK_PER_BYTE: Work = 6;
/// An entry counts as one more operation, so 4,000 small puts fill the capacity.
const WORK_PER_OPERATION: Work = CAPACITY / 8000;
const WORK_PER_SCANNED_KEY: Work = 250;
/// About 16 long scans are in progress at most, however cheap the last ones were.
const WORK_OF_LONG_SCAN: Work = CAPACITY / 16;
/// The work for a value whose size is not known. About 128 of them are in progress at most.
const WORK_OF_UNKNOWN_VALUE: Work = CAPACITY / 128;
/// The steps for counting the keys of a long scan. The index needs few, however many keys it has.
const COUNT_STEPS_MAX: usize = 4096;
/// The trial run ends here, and the scan counts as long.
const TRIAL: RangeBudget = RangeBudget {
    keys_max: 1024,
    bytes_max: 256 * 1024,
    memory_max: 0,
    ..RangeBudget::UNLIMITED
};

/// What is known about a write before it is applied.
#[derive(Clone, Copy, Debug)]
pub struct Deposit {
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
    pub fn of(command: &Command, store: &MvccStore) -> Option<Self> {
        let mut trial = Trial {
            store,
            left: Some(TRIAL),
            unknown_work: 0,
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
                    trial.keep_value(KeyRange::One(write.path.clone()));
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
            work: own_work + scan_work.max(trial.unknown_work).min(CAPACITY),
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
    /// The work for the ranges and values that the trial could not measure.
    unknown_work: Work,
}

impl Trial<'_> {
    fn txn(&mut self, txn: &TxnRequest) -> usize {
        for compare in &txn.compare {
            if !compare.range_end.is_empty() || compare.target() == CompareTarget::Value {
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
                    if range.revision > 0 {
                        // The trial reads the current revision, whose data may be far smaller.
                        self.left = None;
                    }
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
            self.keep_value(KeyRange::One(put.key.clone()));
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

    /// Reads a value that is stored again. It may grow before the write is applied.
    fn keep_value(&mut self, key: KeyRange) {
        self.scan(&RangeOptions::all(key));
        if self.left.is_some() {
            self.unknown_work += WORK_OF_UNKNOWN_VALUE;
        }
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
        if self.left.is_none() && self.unknown_work < CAPACITY {
            self.unknown_work += if matches!(options.range, KeyRange::One(_)) {
                WORK_OF_UNKNOWN_VALUE
            } else {
                WORK_OF_LONG_SCAN + self.visited_keys(options).unwrap_or(0) * WORK_PER_SCANNED_KEY
            };
        }
    }

    /// Estimates the keys that a range visits. It may miss those that are not on disk yet. `None`
    /// after an error, as in [`Self::scan`].
    fn visited_keys(&self, options: &RangeOptions) -> Option<u64> {
        let (view, _) = self.store.view_at(0).ok()?;
        let mut steps_left = COUNT_STEPS_MAX;
        let keys = view.count(&options.range, &mut steps_left).ok()?;
        u64::try_from(options.visited_of(keys)).ok()
    }
}

#[cfg(test)]
mod tests {
    use quorate_proto::etcdserverpb::{Compare, LeaseRevokeRequest, RangeRequest};
    use quorate_state::{
        mvcc::{WriteTxn, WriterDisk},
        tree::TreeWrite,
    };

    use super::*;
    use crate::testing::isolated_server;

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
        let [shorter, longer] = ["k1500", "l"].map(|end| deposit(compare(end)).unwrap().work);
        assert!(longer > shorter + 400 * WORK_PER_SCANNED_KEY);
        let read_at = |revision| {
            let range = RangeRequest {
                key: "k".into(),
                range_end: "k0003".into(),
                revision,
                ..Default::default()
            };
            let request = Some(Request::RequestRange(range));
            Command::Txn(TxnRequest {
                success: vec![RequestOp { request }],
                ..Default::default()
            })
        };
        assert_eq!([0, 1].map(read_at).map(is_long), [false, true]);
        assert!(deposit(Command::LeaseRevoke(LeaseRevokeRequest { id: 1 })).is_none());
    }

    #[test]
    fn deposit_grows_with_the_work_that_the_trial_cannot_measure() {
        let server = isolated_server();
        let mut disk = WriterDisk::default();
        let mut txn = WriteTxn::begin(&server.state.store, &mut disk);
        txn.put(&"k".into(), &vec![0; 1 << 20], 0, None);
        txn.end();
        let work = |command| Deposit::of(&command, &server.state.store).unwrap().work;
        let compares = |count, target: CompareTarget, end: &'static str| {
            let compare = Compare {
                key: "k".into(),
                range_end: end.into(),
                target: target.into(),
                ..Default::default()
            };
            work(Command::Txn(TxnRequest {
                compare: vec![compare; count],
                ..Default::default()
            }))
        };
        assert!(compares(1, CompareTarget::Mod, "") < CAPACITY / 1000);
        assert!(compares(1, CompareTarget::Value, "l") < CAPACITY / 15);
        assert!(compares(16, CompareTarget::Value, "l") >= CAPACITY);
        assert!(compares(128, CompareTarget::Value, "") >= CAPACITY);
        let keep = PutRequest {
            key: "not written yet".into(),
            ignore_value: true,
            ..Default::default()
        };
        assert!(work(Command::Put(keep)) >= WORK_OF_UNKNOWN_VALUE);
    }
}
