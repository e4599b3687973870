//! Checks that a transaction writes no key twice.
//!
//! Two writes are compared in the innermost list of operations that contains both. They may be in
//! nested transactions of that list. Source: etcd 3.7, `server/etcdserver/api/v3rpc/key.go`.
//!
//! - Two puts of the same key conflict.
//! - A put and a delete of its key conflict if one of them is directly in that list, or if the
//!   nested transaction with the delete comes first (a quirk of etcd).
//! - Two deletes never conflict.
//!
//! Writes in `success` never conflict with writes in `failure`, since only one branch runs.
//!
//! A request may contain 100,000 writes, too many to compare each pair. Instead, every write gets a
//! position in two orders. In both, the deletes of a list come first, then its nested transactions,
//! then its puts. The first order has `success` before `failure`, the second one `failure` before
//! `success`. Therefore:
//!
//! - A delete conflicts with a put of its key if it comes first in both orders.
//! - Two puts of a key conflict if they have the same order in both.

use quorate_proto::etcdserverpb::{DeleteRangeRequest, RequestOp, TxnRequest, request_op::Request};

/// Whether any path through the transaction may write a key twice, by etcd's rules.
pub fn has_duplicate_key(request: &TxnRequest) -> bool {
    let mut writes = Writes::default();
    writes.add_branches(request);
    writes.have_conflict()
}

#[derive(Clone, Copy)]
enum Write<'a> {
    Put(&'a [u8]),
    Delete(&'a DeleteRangeRequest),
}

/// The writes of a transaction, in the first order.
#[derive(Default)]
struct Writes<'a> {
    list: Vec<Write<'a>>,
    /// Position in the second order minus position in the first, stored as the difference from the
    /// previous write.
    shifts: Vec<isize>,
}

/// A put. Sorted by key, then by position in the first order.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Put<'a> {
    key: &'a [u8],
    first: usize,
    second: usize,
}

impl<'a> Writes<'a> {
    fn add_branches(&mut self, txn: &'a TxnRequest) {
        let start = self.list.len();
        self.add(&txn.success);
        let middle = self.list.len();
        self.add(&txn.failure);
        let end = self.list.len();
        if start < middle && middle < end {
            // In the second order, the two branches are swapped.
            self.shift(start, (end - middle).cast_signed());
            self.shift(middle, -(end - start).cast_signed());
            self.shift(end, (middle - start).cast_signed());
        }
    }

    /// Adds the writes of one list: deletes, then nested transactions, then puts.
    fn add(&mut self, ops: &'a [RequestOp]) {
        for op in ops {
            if let Some(Request::RequestDeleteRange(delete)) = &op.request {
                self.list.push(Write::Delete(delete));
            }
        }
        for op in ops {
            if let Some(Request::RequestTxn(nested)) = &op.request {
                self.add_branches(nested);
            }
        }
        for op in ops {
            if let Some(Request::RequestPut(put)) = &op.request {
                self.list.push(Write::Put(&put.key));
            }
        }
    }

    /// Moves all writes from position `at` on by this distance in the second order.
    fn shift(&mut self, at: usize, by: isize) {
        if self.shifts.len() <= at {
            self.shifts.resize(at + 1, 0);
        }
        self.shifts[at] += by;
    }

    fn have_conflict(&self) -> bool {
        if self.list.len() < 2 {
            return false;
        }
        let second_order = self.second_order();
        let puts = self.sorted_puts(&second_order);
        // If any two puts of a key have the same order in both, then so have two adjacent ones.
        let puts_conflict = puts
            .windows(2)
            .any(|pair| pair[0].key == pair[1].key && pair[0].second < pair[1].second);
        puts_conflict || self.delete_conflicts(&puts, &second_order)
    }

    /// Returns the position of each write in the second order.
    fn second_order(&self) -> Vec<usize> {
        let mut second_order = Vec::with_capacity(self.list.len());
        let mut shift = 0;
        for first in 0..self.list.len() {
            shift += self.shifts.get(first).copied().unwrap_or(0);
            second_order.push(
                first
                    .checked_add_signed(shift)
                    .expect("the second order has the same places"),
            );
        }
        second_order
    }

    fn sorted_puts(&self, second_order: &[usize]) -> Vec<Put<'a>> {
        let mut puts = Vec::new();
        for (first, write) in self.list.iter().enumerate() {
            if let Write::Put(key) = write {
                puts.push(Put {
                    key,
                    first,
                    second: second_order[first],
                });
            }
        }
        puts.sort_unstable();
        puts
    }

    /// Whether a delete comes before a put of one of its keys in both orders.
    fn delete_conflicts(&self, puts: &[Put<'_>], second_order: &[usize]) -> bool {
        let has_deletes = puts.len() < self.list.len();
        if !has_deletes {
            return false;
        }
        let mut index_in_puts = vec![0; self.list.len()];
        for (at, put) in puts.iter().enumerate() {
            index_in_puts[put.first] = at;
        }
        let mut earliest = Earliest::new(puts.len());
        for (first, write) in self.list.iter().enumerate() {
            match write {
                Write::Delete(delete) => {
                    let start = puts.partition_point(|put| *put.key < *delete.key);
                    let end = puts.partition_point(|put| ends_behind(delete, put.key));
                    earliest.lower(start, end, second_order[first]);
                }
                Write::Put(_) if earliest.of(index_in_puts[first]) < second_order[first] => {
                    return true;
                }
                Write::Put(_) => {}
            }
        }
        false
    }
}

/// Whether the range of a delete ends after the key. As in etcd, an open end is taken as the key
/// `"\0"`, so such a delete conflicts with no put.
fn ends_behind(delete: &DeleteRangeRequest, key: &[u8]) -> bool {
    if delete.range_end.is_empty() {
        *key <= *delete.key
    } else {
        *key < *delete.range_end
    }
}

/// A segment tree over the puts, sorted by key. For each put, it returns the earliest delete of its
/// key: the position in the second order.
struct Earliest {
    tree: Vec<usize>,
}

impl Earliest {
    fn new(puts: usize) -> Self {
        Self {
            tree: vec![usize::MAX; 2 * puts],
        }
    }

    /// Records a delete at `place` for the puts `start..end`.
    fn lower(&mut self, start: usize, end: usize, place: usize) {
        let puts = self.tree.len() / 2;
        let mut start = start + puts;
        let mut end = end + puts;
        while start < end {
            if start % 2 == 1 {
                self.tree[start] = self.tree[start].min(place);
                start += 1;
            }
            if end % 2 == 1 {
                end -= 1;
                self.tree[end] = self.tree[end].min(place);
            }
            start /= 2;
            end /= 2;
        }
    }

    /// Returns the position of the earliest delete that covers a put, or `usize::MAX`.
    fn of(&self, put: usize) -> usize {
        let leaf = put + self.tree.len() / 2;
        let above = std::iter::successors(Some(leaf), |at| Some(at / 2).filter(|at| *at > 0));
        above
            .map(|at| self.tree[at])
            .min()
            .expect("a leaf is above itself")
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use bytes::Bytes;
    use quorate_proto::etcdserverpb::PutRequest;

    use super::*;

    fn op(request: Request) -> RequestOp {
        RequestOp {
            request: Some(request),
        }
    }

    fn put(key: impl Into<Bytes>) -> RequestOp {
        op(Request::RequestPut(PutRequest {
            key: key.into(),
            ..PutRequest::default()
        }))
    }

    fn delete(key: impl Into<Bytes>, range_end: impl Into<Bytes>) -> RequestOp {
        let delete = DeleteRangeRequest {
            key: key.into(),
            range_end: range_end.into(),
            prev_kv: false,
        };
        op(Request::RequestDeleteRange(delete))
    }

    fn txn(success: Vec<RequestOp>, failure: Vec<RequestOp>) -> RequestOp {
        op(Request::RequestTxn(TxnRequest {
            compare: vec![],
            success,
            failure,
        }))
    }

    fn clash(success: Vec<RequestOp>) -> bool {
        has_duplicate_key(&TxnRequest {
            compare: vec![],
            success,
            failure: vec![],
        })
    }

    #[test]
    fn one_key_is_put_once() {
        assert!(!clash(vec![put("a"), put("b")]));
        assert!(clash(vec![put("a"), put("a")]));
        assert!(clash(vec![put("a"), txn(vec![put("a")], vec![])]));
        assert!(!clash(vec![txn(vec![put("a")], vec![put("a")])]));
        assert!(clash(vec![
            txn(vec![put("a")], vec![]),
            txn(vec![], vec![put("a")])
        ]));
    }

    #[test]
    fn a_deleted_range_holds_no_put() {
        assert!(clash(vec![put("b"), delete("a", "c")]));
        assert!(!clash(vec![put("c"), delete("a", "c")]));
        assert!(clash(vec![put("a"), delete("a", "")]));
        assert!(!clash(vec![delete("a", "c"), delete("b", "d")]));
        assert!(
            !clash(vec![put("b"), delete("c", "a")]),
            "an inverted range has no key"
        );
    }

    #[test]
    fn an_open_ended_delete_overlaps_nothing() {
        assert!(!clash(vec![put("b"), delete("a", "\0")]));
    }

    #[test]
    fn of_siblings_only_earlier_deletes_meet_later_puts() {
        assert!(clash(vec![
            txn(vec![delete("a", "c")], vec![]),
            txn(vec![put("b")], vec![])
        ]));
        assert!(!clash(vec![
            txn(vec![put("b")], vec![]),
            txn(vec![delete("a", "c")], vec![])
        ]));
    }

    /// etcd's algorithm: collects the puts and deletes of each list and compares all pairs.
    fn written(ops: &[RequestOp]) -> Option<(BTreeSet<Bytes>, Vec<DeleteRangeRequest>)> {
        let mut puts = BTreeSet::new();
        let mut deletes = Vec::new();
        let hit = |deletes: &[DeleteRangeRequest], key: &Bytes| {
            deletes
                .iter()
                .any(|delete| delete.key <= *key && ends_behind(delete, key))
        };
        for op in ops {
            if let Some(Request::RequestDeleteRange(delete)) = &op.request {
                deletes.push(delete.clone());
            }
        }
        for op in ops {
            if let Some(Request::RequestTxn(nested)) = &op.request {
                let success = written(&nested.success)?;
                let failure = written(&nested.failure)?;
                let taken = puts.clone();
                let both = success.0.union(&failure.0);
                for key in both {
                    if taken.contains(key) || hit(&deletes, key) {
                        return None;
                    }
                    puts.insert(key.clone());
                }
                deletes.extend(success.1);
                deletes.extend(failure.1);
            }
        }
        for op in ops {
            if let Some(Request::RequestPut(put)) = &op.request
                && (hit(&deletes, &put.key) || !puts.insert(put.key.clone()))
            {
                return None;
            }
        }
        Some((puts, deletes))
    }

    /// A simple pseudorandom number generator.
    struct Draw(u64);

    impl Draw {
        fn below(&mut self, bound: u64) -> u64 {
            self.0 = self
                .0
                .wrapping_mul(6_364_136_223_846_793_005)
                .wrapping_add(1_442_695_040_888_963_407);
            (self.0 >> 33) % bound
        }

        fn key(&mut self, keys: u64) -> Bytes {
            Bytes::from(self.below(keys).to_string())
        }

        fn ops(&mut self, depth: u64, keys: u64) -> Vec<RequestOp> {
            (0..self.below(4))
                .map(|_| match self.below(6) {
                    0 => delete(self.key(keys), ""),
                    1 => delete(self.key(keys), self.key(keys)),
                    2 | 3 if depth > 0 => txn(self.ops(depth - 1, keys), self.ops(depth - 1, keys)),
                    _ => put(self.key(keys)),
                })
                .collect()
        }
    }

    #[test]
    fn result_equals_pairwise_comparison() {
        let mut draw = Draw(7);
        let mut refused = 0;
        for _ in 0..20_000 {
            let depth = draw.below(4);
            let keys = 3 + draw.below(60);
            let request = TxnRequest {
                compare: vec![],
                success: draw.ops(depth, keys),
                failure: draw.ops(depth, keys),
            };
            let expected =
                written(&request.success).is_none() || written(&request.failure).is_none();
            assert_eq!(has_duplicate_key(&request), expected, "{request:?}");
            refused += u32::from(expected);
        }
        assert!(
            (2_000..18_000).contains(&refused),
            "{refused} of the requests were refused"
        );
    }

    /// Comparing each pair would take five billion comparisons, several minutes.
    #[test]
    fn many_writes_are_checked_quickly() {
        let key = |at: u32| Bytes::from(format!("{at:05}"));
        let deletes = (0..74_000).map(|at| delete(key(at), ""));
        let puts = (0..74_000).map(|at| put([&key(at)[..], b"+"].concat()));
        assert!(!clash(deletes.chain(puts).collect()));
    }
}
