//! Tests that both ways to evaluate compares agree.

use std::sync::Arc;

use bytes::Bytes;
use quorate_proto::etcdserverpb::compare::TargetUnion;
use quorate_storage::backend::Backend;
use quorate_testing::MemoryStore;

use super::*;
use crate::mvcc::{MvccStore, WriteTxn, WriterDisk};

const KEYS: [&str; 9] = ["a", "a\0", "b", "ba", "c", "d", "e", "f", "\u{fe}"];

/// A store in which some keys have several versions, and some are deleted.
fn store() -> MvccStore {
    let store = MvccStore::open(Arc::new(
        Backend::open(Arc::new(MemoryStore::default())).unwrap(),
    ))
    .unwrap();
    for (at, key) in KEYS.iter().chain(&["b", "c", "f", "b"]).enumerate() {
        let mut disk = WriterDisk::default();
        let mut txn = WriteTxn::begin(&store, &mut disk);
        let key = Bytes::from_static(key.as_bytes());
        let before = txn.get(&key).unwrap();
        if at % 5 == 4 {
            txn.put(&key, b"", 7, before.as_ref());
        } else {
            txn.put(&key, &[b'0' + at as u8 % 3], 0, before.as_ref());
        }
        if *key == *b"e" {
            txn.delete(&key);
        }
        txn.end();
    }
    store
}

fn compares() -> Vec<Compare> {
    let mut all = Vec::new();
    let ends = KEYS.iter().copied().chain(["", "\0"]);
    for (at, range_end) in ends.enumerate() {
        for key in KEYS {
            for target in 0..=5 {
                let union = match (target + at as i32) % 7 {
                    0 => Some(TargetUnion::Version(2)),
                    1 => Some(TargetUnion::CreateRevision(4)),
                    2 => Some(TargetUnion::ModRevision(11)),
                    3 => Some(TargetUnion::Value("1".into())),
                    4 => Some(TargetUnion::Lease(7)),
                    5 => Some(TargetUnion::Version(0)),
                    _ => None,
                };
                for result in 0..=4 {
                    let key = key.into();
                    let range_end = range_end.into();
                    all.push(Compare {
                        key,
                        range_end,
                        target,
                        result,
                        target_union: union.clone(),
                    });
                }
            }
        }
    }
    all
}

#[test]
fn a_sweep_gives_the_same_results_as_separate_compares() {
    let store = store();
    let all = compares();
    let mut disk = WriterDisk::default();
    let txn = WriteTxn::begin(&store, &mut disk);
    let request = TxnRequest {
        compare: all.clone(),
        ..TxnRequest::default()
    };
    let mut alone = Compares {
        budget: RangeBudget::UNLIMITED,
        ..Compares::new(&txn, &request)
    };
    let none = RangeBudget {
        keys_max: 0,
        bytes_max: 0,
        memory_max: 0,
        sort_bytes_max: 0,
    };
    let mut together = Compares {
        budget: none,
        ..Compares::new(&txn, &request)
    };
    let mut held = 0;
    for compare in &request.compare {
        let holds = alone.holds(compare).unwrap();
        assert_eq!(together.holds(compare).unwrap(), holds, "{compare:?}");
        held += usize::from(holds);
    }
    assert!(alone.swept.is_none() && together.swept.is_some());
    assert!(
        held > all.len() / 5 && held < all.len() * 4 / 5,
        "{held} of {}",
        all.len()
    );
}

/// One by one, these compares would take hundreds of millions of steps on every member.
#[test]
fn many_compares_of_many_keys_read_each_key_a_few_times() {
    const COMPARES: usize = 30_000;
    const KEYS: usize = 30_000;
    let store = MvccStore::open(Arc::new(
        Backend::open(Arc::new(MemoryStore::default())).unwrap(),
    ))
    .unwrap();
    let mut disk = WriterDisk::default();
    let mut txn = WriteTxn::begin(&store, &mut disk);
    for at in 0..KEYS {
        txn.put(&Bytes::from(format!("{at:05}")), b"v", 0, None);
    }
    txn.end();
    let mut all = Vec::new();
    for at in 0..COMPARES {
        let mut compare = Compare {
            key: format!("{at:05}").into(),
            range_end: "\0".into(),
            ..Compare::default()
        };
        compare.set_target(CompareTarget::Value);
        compare.target_union = Some(TargetUnion::Value("v".into()));
        all.push(compare);
    }
    let request = TxnRequest {
        compare: all,
        ..TxnRequest::default()
    };
    let mut disk = WriterDisk::default();
    let txn = WriteTxn::begin(&store, &mut disk);
    let mut compares = Compares::new(&txn, &request);
    assert!(compares.hold(&request.compare).unwrap());
    assert!(compares.swept.is_some());
}
