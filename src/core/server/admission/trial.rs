//! The trial run of a write: reads the present data as the write will, before it is proposed.
//!
//! An entry cannot be withdrawn from the log, all other writes wait while it is applied, and a small
//! one may visit a million keys. So each write first runs with a [short budget](SHORT), on the
//! thread of its request. That measures its [`Deposit`], which decides how many writes are in
//! progress together. A plain put reads nothing.
//!
//! If that leaves open whether a transaction fits its limits, the run is repeated with those limits,
//! in a turn. The transaction is then refused, or the memory for its reply is reserved.

use std::sync::Arc;

use bytes::Bytes;
use quorate_config::Share;
use quorate_proto::etcdserverpb::{
    PutRequest, RangeRequest, RequestOp, TxnRequest, compare::CompareTarget, request_op::Request,
};
use quorate_state::{
    apply::{Command, range_options},
    auth::Author,
    key_range::KeyRange,
    lease::Lessor,
    mvcc::{MvccStore, RangeBudget, RangeOptions, fits_in_budget, run_range_within},
    tree::{Action, Scope, TreeWrite, escaped_bytes, path},
};

use super::{
    memory::{Charge, Phase},
    turns,
    write_queue::{CAPACITY, Deposit, WORK_PER_BYTE, Work, Writer},
};
use crate::{handle::ServerHandle, unavailable::Unavailable};

/// An entry counts as one more operation, so 4,000 small puts fill the capacity.
const WORK_PER_OPERATION: Work = CAPACITY / 8000;
const WORK_PER_SCANNED_KEY: Work = 250;
/// About 16 long scans are in progress at most, however cheap the last ones were.
const WORK_OF_LONG_SCAN: Work = CAPACITY / 16;
/// The work for a value whose size is not known. About 128 of them are in progress at most.
const WORK_OF_UNKNOWN_VALUE: Work = CAPACITY / 128;
/// The steps for counting the keys of a long scan. The index needs few, however many keys it has.
const COUNT_STEPS_MAX: usize = 4096;
/// The first run ends here, and the scan counts as long.
const SHORT: RangeBudget = RangeBudget {
    keys_max: 1024,
    bytes_max: 256 * 1024,
    memory_max: 0,
    ..RangeBudget::UNLIMITED
};
/// The reply to this many ranges of single keys needs no reservation.
const SINGLE_KEYS_MAX: usize = 128;
/// The size of the largest gRPC message.
const RESPONSE_BYTES_MAX: usize = i32::MAX as usize;
/// The memory for the location of one record in a reply.
const LOCATION_BYTES: usize = 16;

/// What the first run has found.
#[derive(Clone, Copy, Default)]
pub(crate) struct Estimate {
    /// `None` if the command has priority, and never waits.
    pub deposit: Option<Deposit>,
    pub deletes_range: bool,
    /// Whether its ranges may exceed a limit.
    has_large_reply: bool,
    /// The number of values that it stores again, because of `ignore_value`.
    kept_values: usize,
}

impl Estimate {
    /// Runs a command with the short budget.
    pub(crate) fn of(command: &Command, store: &MvccStore) -> Self {
        let mut trial = Trial::new(store, Some(SHORT));
        let operations = match command {
            Command::Put(put) => trial.put(put),
            Command::DeleteRange(delete) => trial.delete(&delete.key, &delete.range_end),
            Command::Txn(txn) => trial.txn(txn),
            Command::TreeTxn(write) => {
                write.entries.len() + write.txn.as_ref().map_or(0, |txn| trial.txn(txn))
            }
            Command::LeaseGrant(_) => 1,
            Command::Tree(write) if write.action() != Action::Expire => {
                if write.refresh {
                    trial.keep_value(&write.path);
                }
                1 + path::parents(&write.path).count()
            }
            _ => return Self::default(),
        };
        let bytes = command.body_len();
        let own_work =
            (1 + operations) as Work * WORK_PER_OPERATION + bytes as Work * WORK_PER_BYTE;
        let scan_work = trial.left.map_or(WORK_OF_LONG_SCAN, |Left { ranges, .. }| {
            (SHORT.keys_max - ranges.keys_max) as Work * WORK_PER_SCANNED_KEY
                + (SHORT.bytes_max - ranges.bytes_max) as Work * WORK_PER_BYTE
        });
        // Each range may also find the keys of all puts before it.
        let may_find_much = trial.left.is_none() || trial.ranges * operations > SHORT.keys_max;
        Self {
            deposit: Some(Deposit {
                work: own_work + scan_work.max(trial.unknown_work).min(CAPACITY),
                bytes,
                has_long_scan: trial.left.is_none(),
            }),
            has_large_reply: (trial.has_scan && may_find_much) || trial.ranges > SINGLE_KEYS_MAX,
            deletes_range: trial.deletes_range,
            kept_values: trial.kept_values,
        }
    }
}

impl ServerHandle {
    /// Returns the bytes of JSON in the response to a write of the v2 API, for the present value.
    pub fn tree_response_bytes(&self, write: &TreeWrite) -> usize {
        let tree = &self.state.tree;
        let read = tree.read_at(0, Scope::ALL, |it| it.file(&write.path));
        // The write meets the same fault when it is applied, and reports it.
        let previous = match read {
            Ok(Ok((Some(file), _))) => file.json_bytes(),
            _ => 0,
        };
        let new = if write.refresh {
            previous
        } else {
            escaped_bytes(&write.value)
        };
        previous + new
    }

    /// Whether a transaction must [run with its limits](Self::try_with_limits).
    pub(crate) fn may_exceed_limits(&self, estimate: Estimate) -> bool {
        let kept_bytes = estimate.kept_values * self.config.max_request_bytes;
        // A single value is always allowed.
        estimate.has_large_reply || (estimate.kept_values > 1 && kept_bytes > self.kept_bytes_max())
    }

    /// Returns the limit for the values that a transaction stores again: the most that one without
    /// nested ones can write. Until it is flushed, such a write was measured at four times its values.
    fn kept_bytes_max(&self) -> usize {
        let config = &self.config;
        let allowed_by_flags = config.max_request_bytes.saturating_mul(config.max_txn_ops);
        allowed_by_flags.min(self.shares().get(Share::LargeWrite) / 4)
    }

    /// Runs each branch of a transaction with its limits, and reserves the memory for the largest
    /// reply.
    ///
    /// # Errors
    /// [`Unavailable::TooManyKeys`] for its ranges, and [`Unavailable::TooLarge`] for its values.
    pub(crate) async fn try_with_limits(
        &self,
        author: &Author,
        writer: Writer<'_>,
        txn: &TxnRequest,
    ) -> Result<Charge, Unavailable> {
        // The state machine refuses such a caller. Its ranges would show it how many keys there are.
        let auth = &self.state.auth;
        let may_read =
            !auth.is_enabled() || (auth.read().check_txn(author, txn, &Lessor::default())).is_ok();
        let memory = writer.memory.unwrap_or(self.memory());
        let limits = memory
            .budget
            .range_budget_for_trial(self.disk.flush.stored_keys());
        let work = turns::Work::of_ranges(operations(txn).filter_map(|op| match op {
            Request::RequestRange(range) => Some(range),
            _ => None,
        }));

        let store = Arc::clone(&self.state.store);
        let kept_bytes_max = self.kept_bytes_max();
        let txn = txn.clone();
        let run = move |bytes_max: usize| {
            let limits = RangeBudget {
                sort_bytes_max: bytes_max.min(limits.sort_bytes_max),
                ..limits
            };
            let mut trial = Trial::with_limits(&store, &txn, may_read.then_some(limits));
            trial.kept.bytes_max = kept_bytes_max;
            trial.txn(&txn);
            Ok(match trial.left {
                _ if trial.keeps_too_much => Some(Err(Unavailable::TooLarge)),
                Some(left) => Some(Ok(limits.memory_max - left.ranges.memory_max)),
                None if may_read => None,
                None => Some(Ok(0)),
            })
        };
        match writer.unless_gone(self.scan(memory, work, run)).await {
            Some(Ok(Some((reply_bytes, _turn)))) => Ok(memory.charge(Phase::Result, reply_bytes?)),
            Some(Ok(None)) => Err(Unavailable::TooManyKeys),
            // It has got no turn, or no thread.
            Some(Err(_)) => Err(Unavailable::TooManyRequests),
            None => Err(Unavailable::ClientGone),
        }
    }
}

/// What further reads may use.
#[derive(Clone, Copy)]
struct Left {
    ranges: RangeBudget,
    response_bytes: usize,
}

impl Left {
    /// Returns what is left whichever of two branches runs.
    fn least(mut self, other: Self) -> Self {
        self.ranges.keys_max = self.ranges.keys_max.min(other.ranges.keys_max);
        self.ranges.bytes_max = self.ranges.bytes_max.min(other.ranges.bytes_max);
        self.ranges.memory_max = self.ranges.memory_max.min(other.ranges.memory_max);
        self.response_bytes = self.response_bytes.min(other.response_bytes);
        self
    }
}

/// One run. The methods for requests return their number of operations.
struct Trial<'a> {
    store: &'a MvccStore,
    /// `None` if the budget was not enough.
    left: Option<Left>,
    /// With limits, only what is returned counts. Otherwise, only what may take long.
    has_limits: bool,
    /// The work for the ranges and values that the run could not measure.
    unknown_work: Work,
    ranges: usize,
    /// Whether one of them has several keys.
    has_scan: bool,
    deletes_range: bool,
    kept_values: usize,
    /// With limits: what is left for kept values, and whether that was too little.
    kept: RangeBudget,
    keeps_too_much: bool,
    /// With limits: the keys of the puts, in order. The ranges may find them too.
    put_keys: Vec<&'a Bytes>,
}

impl<'a> Trial<'a> {
    fn new(store: &'a MvccStore, budget: Option<RangeBudget>) -> Self {
        Self {
            store,
            left: budget.map(|ranges| Left {
                ranges,
                response_bytes: RESPONSE_BYTES_MAX,
            }),
            has_limits: false,
            unknown_work: 0,
            ranges: 0,
            has_scan: false,
            deletes_range: false,
            kept_values: 0,
            kept: RangeBudget::UNLIMITED,
            keeps_too_much: false,
            put_keys: Vec::new(),
        }
    }

    fn with_limits(store: &'a MvccStore, txn: &'a TxnRequest, limits: Option<RangeBudget>) -> Self {
        let puts = operations(txn).filter_map(|op| match op {
            Request::RequestPut(put) => Some(&put.key),
            _ => None,
        });
        let mut put_keys: Vec<_> = puts.collect();
        put_keys.sort_unstable();
        Self {
            has_limits: true,
            put_keys,
            ..Self::new(store, limits)
        }
    }

    fn txn(&mut self, txn: &TxnRequest) -> usize {
        for compare in &txn.compare {
            if !compare.range_end.is_empty() || compare.target() == CompareTarget::Value {
                let range = KeyRange::new(&compare.key, &compare.range_end);
                self.measure(&RangeOptions::all(range), 0);
            }
        }
        let before = self.left;
        let of_success = self.branch(&txn.success);
        let after_success = std::mem::replace(&mut self.left, before);
        let of_failure = self.branch(&txn.failure);
        self.left = self.left.zip(after_success).map(|(a, b)| a.least(b));
        txn.compare.len() + of_success.max(of_failure)
    }

    fn branch(&mut self, ops: &[RequestOp]) -> usize {
        let of_op = |op: &RequestOp| match &op.request {
            Some(Request::RequestPut(put)) => self.put(put),
            Some(Request::RequestDeleteRange(it)) => self.delete(&it.key, &it.range_end),
            Some(Request::RequestTxn(nested)) => 1 + self.txn(nested),
            Some(Request::RequestRange(range)) => self.range(range),
            None => 1,
        };
        ops.iter().map(of_op).sum()
    }

    fn put(&mut self, put: &PutRequest) -> usize {
        if put.ignore_value {
            self.keep_value(&put.key);
        }
        1
    }

    fn delete(&mut self, key: &Bytes, range_end: &Bytes) -> usize {
        if !range_end.is_empty() {
            let mut options = RangeOptions::all(KeyRange::new(key, range_end));
            options.keys_only = true;
            self.deletes_range = true;
            self.measure(&options, 0);
        }
        1
    }

    fn range(&mut self, range: &RangeRequest) -> usize {
        self.ranges += 1;
        if self.has_limits {
            self.read(&range_options(range), range.revision);
        } else if !range.range_end.is_empty() {
            self.has_scan = true;
            self.measure(&range_options(range), range.revision);
        }
        1
    }

    /// Reads a value that is stored again. It may grow before the write is applied.
    fn keep_value(&mut self, key: &Bytes) {
        let key = KeyRange::One(key.clone());
        self.kept_values += 1;
        if self.has_limits {
            let kept = &mut self.kept;
            let fits = self.store.read_at(0, |it| fits_in_budget(it, &key, kept));
            self.keeps_too_much |= matches!(fits, Ok(Ok((false, _))));
        }
        self.measure(&RangeOptions::all(key), 0);
        if self.left.is_some() {
            self.unknown_work += WORK_OF_UNKNOWN_VALUE;
        }
    }

    /// Measures the work for a range, or estimates it if the short budget is used up.
    fn measure(&mut self, options: &RangeOptions, revision: i64) {
        if self.has_limits {
            return;
        }
        self.read(options, revision);
        if self.left.is_none() && self.unknown_work < CAPACITY {
            self.unknown_work += if matches!(options.range, KeyRange::One(_)) {
                WORK_OF_UNKNOWN_VALUE
            } else {
                WORK_OF_LONG_SCAN + self.visited_keys(options).unwrap_or(0) * WORK_PER_SCANNED_KEY
            };
        }
    }

    /// Runs a range, and subtracts what it has used.
    fn read(&mut self, options: &RangeOptions, revision: i64) {
        let Some(left) = self.left else { return };
        // This member may not have applied the requested revision yet.
        let revision = revision.min(self.store.current_revision());
        let read = self.store.read_at(revision, |view| {
            let mut ranges = left.ranges;
            let found = run_range_within(view, options, &mut ranges)?;
            Ok(found.map(|found| (ranges, found.kvs.response_bytes())))
        });
        // The apply thread meets a compacted revision or damage too, and reports it.
        let Ok(Ok((found, _))) = read else { return };
        let new_keys = options.visited_of(self.puts_in(&options.range) as i64) as usize;
        self.left = found.and_then(|(mut ranges, response_bytes)| {
            // An empty range takes a step too.
            ranges.keys_max = ranges.keys_max.checked_sub(1 + new_keys)?;
            ranges.memory_max = ranges.memory_max.checked_sub(new_keys * LOCATION_BYTES)?;
            Some(Left {
                ranges,
                response_bytes: left.response_bytes.checked_sub(response_bytes)?,
            })
        });
    }

    fn puts_in(&self, range: &KeyRange) -> usize {
        let first = self.put_keys.partition_point(|key| *key < range.start());
        self.put_keys[first..].partition_point(|key| range.contains(key))
    }

    /// Estimates the keys that a range visits. It may miss those that are not on disk yet. `None`
    /// after an error, as in [`Self::read`].
    fn visited_keys(&self, options: &RangeOptions) -> Option<u64> {
        let (view, _) = self.store.view_at(0).ok()?;
        let mut steps_left = COUNT_STEPS_MAX;
        let keys = view.count(&options.range, &mut steps_left).ok()?;
        u64::try_from(options.visited_of(keys)).ok()
    }
}

/// Returns the operations of all branches, also those of nested transactions.
fn operations(txn: &TxnRequest) -> impl Iterator<Item = &Request> {
    let mut waiting: Vec<_> = txn.success.iter().chain(&txn.failure).collect();
    let next = std::iter::from_fn(move || {
        let request = waiting.pop()?.request.as_ref();
        if let Some(Request::RequestTxn(nested)) = request {
            waiting.extend(nested.success.iter().chain(&nested.failure));
        }
        Some(request)
    });
    next.flatten()
}

#[cfg(test)]
mod tests {
    use quorate_proto::etcdserverpb::{Compare, LeaseRevokeRequest};
    use quorate_state::{
        mvcc::{WriteTxn, WriterDisk},
        tree::TreeWrite,
    };

    use super::*;
    use crate::testing::isolated_server;

    #[tokio::test]
    async fn kept_values_must_fit_the_limit() {
        // Its flags allow 1,000 bytes.
        let server = isolated_server();
        let mut disk = WriterDisk::default();
        let mut write = WriteTxn::begin(&server.state.store, &mut disk);
        write.put(&"k".into(), &[0; 250], 0, None);
        write.end();
        let keep = Some(Request::RequestPut(PutRequest {
            key: "k".into(),
            ignore_value: true,
            ..Default::default()
        }));
        for (count, refusal) in [(3, None), (4, Some(Unavailable::TooLarge))] {
            let request = keep.clone();
            let txn = TxnRequest {
                success: vec![RequestOp { request }; count],
                ..Default::default()
            };
            let estimate = Estimate::of(&Command::Txn(txn.clone()), &server.state.store);
            assert!(server.may_exceed_limits(estimate));
            let author = Author::default();
            let tried = server.try_with_limits(&author, Writer::default(), &txn);
            assert_eq!(tried.await.err(), refusal);
        }
    }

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
        let deposit = |command| Estimate::of(&command, &server.state.store).deposit;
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
        assert_eq!([0, 1].map(read_at).map(is_long), [false, false]);
        assert!(deposit(Command::LeaseRevoke(LeaseRevokeRequest { id: 1 })).is_none());
    }

    #[test]
    fn deposit_grows_with_the_work_that_the_trial_cannot_measure() {
        let server = isolated_server();
        let mut disk = WriterDisk::default();
        let mut txn = WriteTxn::begin(&server.state.store, &mut disk);
        txn.put(&"k".into(), &vec![0; 1 << 20], 0, None);
        txn.end();
        let work = |command| {
            let estimate = Estimate::of(&command, &server.state.store);
            estimate.deposit.unwrap().work
        };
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
