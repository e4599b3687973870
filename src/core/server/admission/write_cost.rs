//! Estimates the work that a write causes on every member, for [`write_admission`](super::write_admission).
//!
//! A small request can cause much work: it may compare a million keys, or write a stored value again.
//! So the estimate reads the store for such operations, up to a small limit.

use bytes::Bytes;
use quorate_proto::etcdserverpb::{PutRequest, TxnRequest, request_op::Request};

use super::write_admission::CAPACITY;
use quorate_state::{
    apply::Command,
    key_range::KeyRange,
    mvcc::{MvccStore, RangeBudget, fits_in_budget},
    tree::{Action, path},
};

/// An operation costs one unit. So do these numbers of bytes and of scanned keys.
const BYTES_PER_UNIT: usize = 4096;
const KEYS_PER_UNIT: usize = 16;
/// What the estimate reads at most.
const ESTIMATE_BUDGET: RangeBudget = RangeBudget { keys_max: 1024, bytes_max: 2 << 20 };
/// The highest cost, also for writes above [`ESTIMATE_BUDGET`]. Two of them leave space for others.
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
        // Each key can be deleted only once, so repeated deletes are cheap.
        Command::DeleteRange(_) | Command::LeaseGrant(_) => 1,
        Command::Tree(write) if write.action() != Action::Expire => {
            reads.0.extend(write.refresh.then(|| KeyRange::One(write.path.clone())));
            1 + path::parents(&write.path).count()
        }
        _ => return None,
    };
    let bytes = command.body_len();
    let units = 1 + operations + bytes / BYTES_PER_UNIT + reads.units(store).unwrap_or(UNITS_MAX);
    Some(WriteCost { units: units.min(UNITS_MAX) as u32, bytes })
}

/// The ranges that a write scans, and the keys whose values it writes again.
#[derive(Default)]
struct StoreReads(Vec<KeyRange>);

impl StoreReads {
    /// Adds the reads of both branches. Returns the number of operations with the larger one.
    fn add_txn(&mut self, txn: &TxnRequest) -> usize {
        let compares: usize = txn.compare.iter().map(|compare| self.add_range(&compare.key, &compare.range_end)).sum();
        let [success, failure]: [usize; 2] = [&txn.success, &txn.failure].map(|ops| {
            let operations = ops.iter().map(|op| match &op.request {
                Some(Request::RequestPut(put)) => self.add_put(put),
                Some(Request::RequestRange(range)) => self.add_range(&range.key, &range.range_end),
                Some(Request::RequestTxn(nested)) => self.add_txn(nested),
                Some(Request::RequestDeleteRange(_)) | None => 1,
            });
            operations.sum()
        });
        compares + success.max(failure)
    }

    fn add_put(&mut self, put: &PutRequest) -> usize {
        self.0.extend(put.ignore_value.then(|| KeyRange::One(put.key.clone())));
        1
    }

    fn add_range(&mut self, key: &Bytes, end: &Bytes) -> usize {
        self.0.extend((!end.is_empty()).then(|| KeyRange::new(key, end)));
        1
    }

    /// `None` if they exceed [`ESTIMATE_BUDGET`].
    fn units(&self, store: &MvccStore) -> Option<usize> {
        if self.0.is_empty() {
            return Some(0);
        }
        let (view, _) = store.view_at(0).ok().filter(|_| self.0.len() < ESTIMATE_BUDGET.keys_max)?;
        let mut left = ESTIMATE_BUDGET;
        // An error may come from a compaction. If it is damage, the apply thread reports it.
        let fits = self.0.iter().all(|range| fits_in_budget(&view, range, &mut left).unwrap_or(false));
        let (keys, bytes) = (ESTIMATE_BUDGET.keys_max - left.keys_max, ESTIMATE_BUDGET.bytes_max - left.bytes_max);
        fits.then_some(keys / KEYS_PER_UNIT + bytes / BYTES_PER_UNIT)
    }
}

#[cfg(test)]
mod tests {
    use quorate_proto::etcdserverpb::{Compare, LeaseRevokeRequest};

    use super::*;
    use crate::server::isolated_server;
    use quorate_state::{
        mvcc::{WriteTxn, WriterDisk},
        tree::TreeWrite,
    };

    #[test]
    fn small_requests_cost_what_they_read() {
        let (server, mut disk) = (isolated_server(), WriterDisk::default());
        let mut txn = WriteTxn::begin(server.store(), &mut disk);
        for number in 0..2000 {
            txn.put(&format!("k{number:04}").into(), b"", 0, None);
        }
        txn.put(&"/large".into(), &vec![0; 1 << 20], 0, None);
        txn.end();
        let units = |command| cost_of(&command, server.store()).map(|cost| cost.units as usize);
        let put = |ignore_value| Command::Put(PutRequest { key: "/large".into(), ignore_value, ..Default::default() });
        assert_eq!([false, true].map(put).map(units), [Some(2), Some(258)]);
        let refresh = TreeWrite { path: "/large".into(), refresh: true, ..Default::default() };
        assert_eq!(units(Command::Tree(Box::new(refresh))), Some(258));
        let compare = |end: &'static str| {
            let compare = vec![Compare { key: "k".into(), range_end: end.into(), ..Default::default() }];
            Command::Txn(TxnRequest { compare, ..Default::default() })
        };
        assert_eq!(["k0003", "l"].map(compare).map(units), [Some(2), Some(UNITS_MAX)]);
        assert_eq!(units(Command::LeaseRevoke(LeaseRevokeRequest { id: 1 })), None);
    }
}
