//! Evaluates the compares of a transaction against the state before it.
//!
//! The result must be the same on every member, so no compare is refused for its cost. But a
//! request can contain a hundred thousand compares, and each can cover all keys. So they are
//! evaluated one by one only up to a limit. Beyond it, a single [`sweep`] over the keys evaluates
//! all compares of the request.

use std::{borrow::Cow, cmp::Ordering, collections::HashMap, ptr};

use bytes::Bytes;
use quorate_proto::etcdserverpb::{
    Compare, RequestOp, TxnRequest,
    compare::{CompareResult, CompareTarget, TargetUnion},
    request_op::Request,
};
use quorate_storage::backend::Result;

use super::super::mvcc::{Found, RangeBudget, View, value_of};
use crate::key_range::KeyRange;

/// What may be read to evaluate compares one by one: a few milliseconds of work.
const SEPARATE_LIMIT: RangeBudget = RangeBudget {
    keys_max: 50_000,
    bytes_max: 16 * 1024 * 1024,
};

const TARGETS: [CompareTarget; 5] = [
    CompareTarget::Version,
    CompareTarget::Create,
    CompareTarget::Mod,
    CompareTarget::Value,
    CompareTarget::Lease,
];

/// Evaluates the compares of one request.
pub(crate) struct Compares<'a> {
    view: &'a View,
    request: &'a TxnRequest,
    budget: RangeBudget,
    /// The result of each compare, after a sweep.
    swept: Option<HashMap<*const Compare, bool>>,
}

impl<'a> Compares<'a> {
    pub(crate) fn new(view: &'a View, request: &'a TxnRequest) -> Self {
        Self {
            view,
            request,
            budget: SEPARATE_LIMIT,
            swept: None,
        }
    }

    /// Whether all these compares hold. They belong to the request or to a nested transaction.
    pub(crate) fn hold(&mut self, compares: &[Compare]) -> Result<bool> {
        for compare in compares {
            if !self.holds(compare)? {
                return Ok(false);
            }
        }
        Ok(true)
    }

    fn holds(&mut self, compare: &Compare) -> Result<bool> {
        let Ok(target) = CompareTarget::try_from(compare.target) else {
            // An unknown target counts as equal, for all keys. Source: etcd 3.7,
            // `server/etcdserver/txn/txn.go`.
            return Ok(result_holds(compare, Ordering::Equal));
        };
        if self.swept.is_none() {
            if let Some(holds) = holds_within(self.view, compare, target, &mut self.budget)? {
                return Ok(holds);
            }
            let mut all = Vec::new();
            add_all(self.request, &mut all);
            self.swept = Some(sweep(self.view, &all)?);
        }
        let swept = self.swept.as_ref().expect("set just above");
        Ok(*swept
            .get(&ptr::from_ref(compare))
            .expect("the sweep was over all compares of the request"))
    }
}

/// Collects the compares of a transaction and of all nested ones, in both branches.
fn add_all<'a>(request: &'a TxnRequest, all: &mut Vec<&'a Compare>) {
    all.extend(&request.compare);
    for RequestOp { request } in request.success.iter().chain(&request.failure) {
        if let Some(Request::RequestTxn(nested)) = request {
            add_all(nested, all);
        }
    }
}

/// Whether a compare holds for every key of its range. `None` if that exceeds the budget.
///
/// If there is no key, revisions, version and lease count as 0. A compare of values is false then,
/// even if it tests for inequality.
///
/// Source: etcd 3.7, `server/etcdserver/txn/txn.go`.
fn holds_within(
    view: &View,
    compare: &Compare,
    target: CompareTarget,
    budget: &mut RangeBudget,
) -> Result<Option<bool>> {
    let wanted = wanted(compare, target);
    let holds_for = |found: &Found, bytes_left: &mut RangeBudget| {
        let (holds, bytes) = with_value(view, found, target, |held| {
            (result_holds(compare, held.cmp(&wanted)), held.len())
        })?;
        Ok(bytes_left.take_bytes(bytes).then_some(holds))
    };
    let range = KeyRange::new(&compare.key, &compare.range_end);
    if let KeyRange::One(key) = &range {
        return match view.get(key)? {
            Some(found) => holds_for(&found, budget),
            None => Ok(Some(holds_without_keys(compare, target))),
        };
    }
    let mut scan = view.scan_within(&range, budget.keys_max)?;
    let mut has_keys = false;
    while let Some((_, found)) = scan.next_key()? {
        has_keys = true;
        let holds = holds_for(found, budget)?;
        if holds != Some(true) {
            budget.keys_max = scan.steps_left();
            return Ok(holds);
        }
    }
    budget.keys_max = scan.steps_left();
    if budget.keys_max == 0 {
        return Ok(None);
    }
    Ok(Some(has_keys || holds_without_keys(compare, target)))
}

fn holds_without_keys(compare: &Compare, target: CompareTarget) -> bool {
    target != CompareTarget::Value
        && result_holds(compare, sortable(0)[..].cmp(&wanted(compare, target)))
}

/// Whether the order of stored and wanted value satisfies a compare. An unknown operator is always
/// satisfied. Source: etcd 3.7, `server/etcdserver/txn/txn.go`.
fn result_holds(compare: &Compare, order: Ordering) -> bool {
    match CompareResult::try_from(compare.result) {
        Ok(CompareResult::Equal) => order.is_eq(),
        Ok(CompareResult::NotEqual) => order.is_ne(),
        Ok(CompareResult::Greater) => order.is_gt(),
        Ok(CompareResult::Less) => order.is_lt(),
        Err(_) => true,
    }
}

/// Encodes a number as bytes that have the same order.
fn sortable(int: i64) -> [u8; 8] {
    (int ^ i64::MIN).to_be_bytes()
}

/// Returns the wanted value of a compare as bytes with the same order. A value that does not belong
/// to the target counts as 0 or as empty.
fn wanted(compare: &Compare, target: CompareTarget) -> Cow<'_, [u8]> {
    let int = match (target, &compare.target_union) {
        (CompareTarget::Value, Some(TargetUnion::Value(value))) => return Cow::Borrowed(value),
        (CompareTarget::Value, _) => return Cow::Borrowed(&[]),
        (CompareTarget::Version, Some(TargetUnion::Version(int)))
        | (CompareTarget::Create, Some(TargetUnion::CreateRevision(int)))
        | (CompareTarget::Mod, Some(TargetUnion::ModRevision(int)))
        | (CompareTarget::Lease, Some(TargetUnion::Lease(int))) => *int,
        _ => 0,
    };
    Cow::Owned(sortable(int).to_vec())
}

/// Calls `take` with the key's value for this target, in the same encoding.
fn with_value<T>(
    view: &View,
    found: &Found,
    target: CompareTarget,
    take: impl FnOnce(&[u8]) -> T,
) -> Result<T> {
    let int = match target {
        CompareTarget::Value => {
            return Ok(take(value_of(
                &view.record_in_place(found)?,
                found.revision,
            )?));
        }
        CompareTarget::Version => found.version.version,
        CompareTarget::Create => found.version.create,
        CompareTarget::Mod => found.revision.main,
        CompareTarget::Lease => found.version.lease,
    };
    Ok(take(&sortable(int)))
}

/// Evaluates many compares together and reads each key once.
///
/// The bounds of all ranges divide the keys into segments, so that every range consists of whole
/// segments. For each segment and target it records the lowest and highest value of its keys, and
/// which wanted values occur. That is enough to evaluate every compare.
fn sweep(view: &View, compares: &[&Compare]) -> Result<HashMap<*const Compare, bool>> {
    let ranges: Vec<(Bytes, Option<Bytes>)> = compares
        .iter()
        .map(|compare| {
            let range = KeyRange::new(&compare.key, &compare.range_end);
            (range.start().clone(), range.end())
        })
        .collect();
    let mut starts: Vec<&Bytes> = ranges
        .iter()
        .flat_map(|(start, end)| std::iter::once(start).chain(end))
        .collect();
    starts.sort_unstable();
    starts.dedup();
    let place = |key: &Bytes| starts.partition_point(|start| *start < key);
    // Each compare covers the segments `[from, to)`.
    let spans: Vec<(usize, usize)> = ranges
        .iter()
        .map(|(start, end)| (place(start), end.as_ref().map_or(starts.len(), place)))
        .collect();

    let mut columns: Vec<Column<'_>> = Vec::new();
    for target in TARGETS {
        let of_target = compares
            .iter()
            .zip(&spans)
            .filter(|(compare, _)| compare.target == target as i32);
        columns.extend(Column::new(
            target,
            of_target.map(|(compare, span)| (*compare, *span)),
            starts.len(),
        ));
    }
    fill_columns(view, &starts, &mut columns)?;

    let mut verdicts = HashMap::with_capacity(compares.len());
    for column in &mut columns {
        column.join();
        for (compare, span) in compares
            .iter()
            .zip(&spans)
            .filter(|(compare, _)| compare.target == column.target as i32)
        {
            verdicts.insert(ptr::from_ref(*compare), column.holds(compare, *span));
        }
    }
    Ok(verdicts)
}

/// Adds the values of the keys to the columns. `starts` has the first key of each segment. Adjacent
/// segments that are needed share one scan.
fn fill_columns(view: &View, starts: &[&Bytes], columns: &mut [Column<'_>]) -> Result<()> {
    let is_needed = |segment: usize| columns.iter().any(|column| column.is_needed[segment]);
    let asked: Vec<bool> = (0..starts.len()).map(is_needed).collect();
    let mut segment = 0;
    while segment < starts.len() {
        if !asked[segment] {
            segment += 1;
            continue;
        }
        let behind = (segment..starts.len()).find(|at| !asked[*at]);
        let start = starts[segment].clone();
        let range = match behind {
            Some(end) => KeyRange::Between(start, starts[end].clone()),
            None => KeyRange::From(start),
        };
        let mut scan = view.scan(&range)?;
        while let Some((key, found)) = scan.next_key()? {
            while starts.get(segment + 1).is_some_and(|next| ***next <= *key) {
                segment += 1;
            }
            for column in columns
                .iter_mut()
                .filter(|column| column.is_needed[segment])
            {
                with_value(view, found, column.target, |held| column.add(segment, held))?;
            }
        }
        segment = behind.unwrap_or(starts.len());
    }

    Ok(())
}

/// The values of one target in each segment. A value is represented by its rank among the wanted
/// values, which determines how it compares with each of them.
struct Column<'a> {
    target: CompareTarget,
    wanted: Vec<Cow<'a, [u8]>>,
    is_needed: Vec<bool>,
    /// Lowest and highest rank of each segment, as a segment tree. The second half of the list are
    /// the segments themselves.
    extremes: Vec<(usize, usize)>,
    /// For each wanted value the segments, in order, in which a key has exactly that value.
    equal: Vec<Vec<usize>>,
}

impl<'a> Column<'a> {
    const NOTHING: (usize, usize) = (usize::MAX, 0);

    /// Returns `None` if no compare has this target.
    fn new(
        target: CompareTarget,
        compares: impl Iterator<Item = (&'a Compare, (usize, usize))>,
        segments: usize,
    ) -> Option<Self> {
        let mut wanted_ones = Vec::new();
        // By how much the number of covering compares changes at the start of each segment.
        let mut changes = vec![0_isize; segments + 1];
        for (compare, (from, to)) in compares {
            wanted_ones.push(wanted(compare, target));
            if from < to {
                changes[from] += 1;
                changes[to] -= 1;
            }
        }
        if wanted_ones.is_empty() {
            return None;
        }
        wanted_ones.sort_unstable();
        wanted_ones.dedup();
        let mut covering = 0;
        let mut is_needed = Vec::with_capacity(segments);
        for change in &changes[..segments] {
            covering += change;
            is_needed.push(covering > 0);
        }
        Some(Self {
            target,
            is_needed,
            extremes: vec![Self::NOTHING; 2 * segments],
            equal: vec![Vec::new(); wanted_ones.len()],
            wanted: wanted_ones,
        })
    }

    /// Returns an odd rank for a wanted value, and an even one for a value between two wanted ones.
    fn rank(&self, held: &[u8]) -> usize {
        match self.wanted.binary_search_by(|wanted| (**wanted).cmp(held)) {
            Ok(at) => 2 * at + 1,
            Err(at) => 2 * at,
        }
    }

    /// Adds the value of a key. Segments must come in order.
    fn add(&mut self, segment: usize, held: &[u8]) {
        let rank = self.rank(held);
        let leaf = segment + self.extremes.len() / 2;
        self.extremes[leaf] = Self::join_two(self.extremes[leaf], (rank, rank));
        if rank % 2 == 1 && self.equal[rank / 2].last() != Some(&segment) {
            self.equal[rank / 2].push(segment);
        }
    }

    fn join_two(one: (usize, usize), other: (usize, usize)) -> (usize, usize) {
        (one.0.min(other.0), one.1.max(other.1))
    }

    /// Completes the segment tree, after all keys were added.
    fn join(&mut self) {
        for at in (1..self.extremes.len() / 2).rev() {
            self.extremes[at] = Self::join_two(self.extremes[2 * at], self.extremes[2 * at + 1]);
        }
    }

    /// Whether a compare holds for all keys of the segments `[from, to)`.
    fn holds(&self, compare: &Compare, (from, to): (usize, usize)) -> bool {
        let mut left = from + self.extremes.len() / 2;
        let mut right = to.max(from) + self.extremes.len() / 2;
        let mut extremes = Self::NOTHING;
        while left < right {
            if left % 2 == 1 {
                extremes = Self::join_two(extremes, self.extremes[left]);
                left += 1;
            }
            if right % 2 == 1 {
                right -= 1;
                extremes = Self::join_two(extremes, self.extremes[right]);
            }
            left /= 2;
            right /= 2;
        }
        if extremes == Self::NOTHING {
            return holds_without_keys(compare, self.target);
        }
        let (lowest, highest) = extremes;
        let rank = self.rank(&wanted(compare, self.target));
        match CompareResult::try_from(compare.result) {
            Ok(CompareResult::Equal) => lowest == rank && highest == rank,
            Ok(CompareResult::NotEqual) => {
                let equal = &self.equal[rank / 2];
                equal
                    .get(equal.partition_point(|segment| *segment < from))
                    .is_none_or(|segment| *segment >= to)
            }
            Ok(CompareResult::Greater) => lowest > rank,
            Ok(CompareResult::Less) => highest < rank,
            Err(_) => true,
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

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
        let view = View::new(store.backend().state(), store.current_revision());
        let request = TxnRequest {
            compare: all.clone(),
            ..TxnRequest::default()
        };
        let mut alone = Compares {
            budget: RangeBudget::UNLIMITED,
            ..Compares::new(&view, &request)
        };
        let none = RangeBudget {
            keys_max: 0,
            bytes_max: 0,
        };
        let mut together = Compares {
            budget: none,
            ..Compares::new(&view, &request)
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
        let view = View::new(store.backend().state(), store.current_revision());
        let mut compares = Compares::new(&view, &request);
        assert!(compares.hold(&request.compare).unwrap());
        assert!(compares.swept.is_some());
    }
}
