//! Runs range requests on a view.

use bytes::Bytes;
use quorate_storage::backend::{Found, Result};

use super::{
    collect::{Collector, RangeBudget},
    kv_list::KvList,
    located::Shown,
    value_order::order_by_value,
    view::View,
};
use crate::key_range::{KeyRange, successor};

/// The order of the result.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum SortBy {
    #[default]
    Key,
    Version,
    Create,
    Mod,
    Value,
}

/// Options of a range request.
#[derive(Clone, Debug)]
pub struct RangeOptions {
    pub range: KeyRange,
    /// The maximum number of keys. 0 and below mean all.
    pub limit: i64,
    pub sort_by: SortBy,
    pub descend: bool,
    /// No order was requested. Then, without filters, the result is first limited to `limit + 1`
    /// keys in key order, and sorted after that. Source: etcd 3.7,
    /// `server/etcdserver/txn/range.go`.
    pub unordered: bool,
    pub keys_only: bool,
    /// With `keys_only`, each key has its lease. etcd 3.7 leaves it out, unless the keys are sorted
    /// by value.
    pub keys_have_leases: bool,
    pub count_only: bool,
    /// These four are inclusive bounds for the revisions of the returned keys. 0 means no bound.
    pub min_mod: i64,
    pub max_mod: i64,
    pub min_create: i64,
    pub max_create: i64,
}

impl RangeOptions {
    /// Returns options for all keys of `range`.
    pub fn all(range: KeyRange) -> Self {
        Self {
            range,
            limit: 0,
            sort_by: SortBy::Key,
            descend: false,
            unordered: true,
            keys_only: false,
            keys_have_leases: false,
            count_only: false,
            min_mod: 0,
            max_mod: 0,
            min_create: 0,
            max_create: 0,
        }
    }

    /// Appends the record of a version to a reply, without its value if only keys were requested.
    ///
    /// # Errors
    /// If the record cannot be read from the state file, is damaged, or is missing.
    pub fn show(&self, view: &View, key: &[u8], found: &Found, kvs: &mut KvList) -> Result<()> {
        kvs.push_version(view, self.shown(), key, found)
    }

    /// Estimates how many keys the request visits if its range has `keys` keys.
    pub fn visited_of(&self, keys: i64) -> i64 {
        let stops_at_limit = self.limit > 0 && self.sort_by == SortBy::Key && !self.is_filtered();
        if self.count_only {
            0
        } else if stops_at_limit {
            keys.min(self.limit)
        } else {
            keys
        }
    }

    /// Returns the least memory that sorting needs if the range has `keys` keys.
    pub fn sort_bytes_min(&self, keys: i64) -> usize {
        if self.count_only || self.natural_order() || self.is_filtered() {
            return 0;
        }
        let kept = if self.limit > 0 {
            keys.min(self.limit)
        } else {
            keys
        };
        kept as usize * Candidate::BYTES_MIN
    }

    fn shown(&self) -> Shown {
        if self.keys_only {
            let with_lease = self.keys_have_leases || self.sort_by == SortBy::Value;
            Shown::Key { with_lease }
        } else {
            Shown::Record
        }
    }

    /// Whether a version passes the filters for revisions.
    fn keeps(&self, found: &Found) -> bool {
        let within = |value: i64, min: i64, max: i64| {
            (min == 0 || value >= min) && (max == 0 || value <= max)
        };
        within(found.revision.main, self.min_mod, self.max_mod)
            && within(found.version.create, self.min_create, self.max_create)
    }

    /// Whether the result is in key order, so that collecting can stop at the limit.
    fn natural_order(&self) -> bool {
        self.sort_by == SortBy::Key && !self.descend
    }

    fn is_filtered(&self) -> bool {
        [self.min_mod, self.max_mod, self.min_create, self.max_create]
            .iter()
            .any(|bound| *bound != 0)
    }
}

/// The result of a range.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RangeResult {
    pub kvs: KvList,
    /// The limit has cut off further keys.
    pub more: bool,
    /// Number of keys in the range, regardless of limit and filters.
    pub count: i64,
}

/// A sorted range with a limit drops the keys beyond that limit in groups of at least this size.
const SORTED_AT_ONCE: usize = 64;

/// Runs a range on a view.
///
/// The count covers all keys in the range. Filters and sorting are applied to all of them before
/// the limit, unless no order was requested.
///
/// Source: etcd 3.7, `server/etcdserver/txn/range.go`.
///
/// # Errors
/// If the state file cannot be read, its index is damaged, or a record is damaged or missing.
pub fn run_range(view: &View, options: &RangeOptions) -> Result<RangeResult> {
    let mut any = RangeBudget::UNLIMITED;
    Ok(run_range_within(view, options, &mut any)?.expect("no range is more than that"))
}

/// Like [`run_range`], but copies only the records that `budget` allows, and locates the rest.
/// Returns `None` if it exceeds the steps or the memory of `budget`.
///
/// # Errors
/// If the state file cannot be read, its index is damaged, or a record is damaged or missing.
pub fn run_range_within(
    view: &View,
    options: &RangeOptions,
    budget: &mut RangeBudget,
) -> Result<Option<RangeResult>> {
    let result = match &options.range {
        KeyRange::One(key) => Some(single_key(view, key, options, budget)?),
        _ => many_keys(view, options, budget)?,
    };
    Ok(result.filter(|result| budget.take_memory(result.kvs.location_bytes())))
}

/// A version that waits to be sorted.
struct Candidate {
    /// Empty unless the reply is made from the keys.
    key: Box<[u8]>,
    key_len: usize,
    found: Found,
}

impl Candidate {
    /// Its memory, with as much again for the growth of the list and for the sort.
    const BYTES_MIN: usize = 2 * size_of::<Self>();

    fn bytes(&self) -> usize {
        Self::BYTES_MIN + self.key.len()
    }
}

/// Finds the versions that a range returns, and counts its keys. It reads only as many keys as it
/// returns, unless they must be filtered or sorted. `None` if it runs out of steps, or of memory.
fn many_keys(
    view: &View,
    options: &RangeOptions,
    budget: &mut RangeBudget,
) -> Result<Option<RangeResult>> {
    let mut result = RangeResult::default();
    if options.count_only {
        result.count = view.count(&options.range, &mut budget.keys_max)?;
        return Ok((budget.keys_max > 0).then_some(result));
    }

    let limit = usize::try_from(options.limit)
        .ok()
        .filter(|limit| *limit > 0)
        .unwrap_or(usize::MAX);
    let descends_by_key = options.sort_by == SortBy::Key && options.descend;
    let is_last_keys = descends_by_key && !options.is_filtered() && limit < usize::MAX;
    let scanned = if is_last_keys {
        view.end_of_range(&options.range, limit + 1, &mut budget.keys_max)?
    } else {
        options.range.clone()
    };
    // The part of the range that is not scanned, and so must be counted.
    let mut rest = (scanned != options.range)
        .then(|| KeyRange::Between(options.range.start().clone(), scanned.start().clone()));
    let stops_at_limit = options.natural_order() || (options.unordered && !options.is_filtered());

    let mut scan = view.scan_within(&scanned, budget.keys_max)?;
    let mut collector = Collector::new(options.shown());
    let mut unsorted = Vec::new();
    let mut sort_bytes = 0;
    let mut sort_steps_left = budget.keys_max;
    let mut kept = 0;
    while let Some((key, found)) = scan.next_key()? {
        result.count += 1;
        if !options.keeps(found) {
            continue;
        }
        kept += 1;
        if !options.natural_order() {
            let candidate = Candidate {
                key: if options.keys_only { key } else { &[] }.into(),
                key_len: key.len(),
                found: found.clone(),
            };
            sort_bytes += candidate.bytes();
            if sort_bytes > budget.sort_bytes_max {
                return Ok(None);
            }
            unsorted.push(candidate);
        } else if kept <= limit {
            collector.push(key, key.len(), found, budget);
            if collector.location_bytes() > budget.memory_max {
                budget.memory_max = 0;
                return Ok(None);
            }
        }
        if kept > limit && stops_at_limit {
            rest = Some(options.range.starting_at(successor(key)));
            break;
        }
        if unsorted.len() / 2 > limit.max(SORTED_AT_ONCE) {
            keep_first(view, options, &mut unsorted, limit, &mut sort_steps_left)?;
            sort_bytes = unsorted.iter().map(Candidate::bytes).sum();
        }
    }
    keep_first(view, options, &mut unsorted, limit, &mut sort_steps_left)?;
    let sort_steps = budget.keys_max - sort_steps_left;
    budget.keys_max = scan.steps_left().saturating_sub(sort_steps);
    result.more = kept > limit;
    if let Some(rest) = rest {
        result.count += view.count(&rest, &mut budget.keys_max)?;
    }
    if budget.keys_max == 0 {
        return Ok(None);
    }
    if descends_by_key {
        unsorted.reverse();
    }
    for next in &unsorted {
        collector.push(&next.key, next.key_len, &next.found, budget);
    }
    result.kvs = collector.finish(view)?;
    Ok(Some(result))
}

/// Whether the records of a range fit in `budget`. Nothing is copied.
///
/// # Errors
/// If the state file cannot be read or is damaged, or a record is missing.
pub fn fits_in_budget(view: &View, range: &KeyRange, budget: &mut RangeBudget) -> Result<bool> {
    if let KeyRange::One(key) = range {
        let Some(found) = view.get(key)? else {
            return Ok(true);
        };
        return Ok(budget.take_bytes(view.record_bytes(&found)?));
    }
    let mut scan = view.scan_within(range, budget.keys_max)?;
    while let Some((_, found)) = scan.next_key()? {
        if !budget.take_bytes(view.record_bytes(found)?) {
            return Ok(false);
        }
    }
    budget.keys_max = scan.steps_left();
    Ok(budget.keys_max > 0)
}

/// Runs the range of a single key.
fn single_key(
    view: &View,
    key: &Bytes,
    options: &RangeOptions,
    budget: &mut RangeBudget,
) -> Result<RangeResult> {
    let mut result = RangeResult::default();
    if let Some(found) = view.get(key)? {
        result.count = 1;
        if !options.count_only && options.keeps(&found) {
            result.kvs = Collector::one(view, options.shown(), key, &found, budget)?;
        }
    }
    Ok(result)
}

/// Keeps the `limit` keys that come first in the reply. They are sorted, unless the order is by
/// key. Equal ones stay in key order, also when descending. Reading values uses up `steps_left`.
fn keep_first(
    view: &View,
    options: &RangeOptions,
    keys: &mut Vec<Candidate>,
    limit: usize,
    steps_left: &mut usize,
) -> Result<()> {
    let rank: fn(&Found) -> i64 = match options.sort_by {
        SortBy::Key if options.descend => {
            keys.drain(..keys.len().saturating_sub(limit));
            return Ok(());
        }
        SortBy::Key => {
            keys.truncate(limit);
            return Ok(());
        }
        SortBy::Value => {
            let versions: Vec<_> = keys.iter().map(|key| &key.found).collect();
            let order = order_by_value(view, &versions, options.descend, steps_left)?;
            reorder(keys, &order);
            keys.truncate(limit);
            return Ok(());
        }
        SortBy::Version => |found| found.version.version,
        SortBy::Create => |found| found.version.create,
        SortBy::Mod => |found| found.revision.main,
    };
    if options.descend {
        keys.sort_by_key(|key| std::cmp::Reverse(rank(&key.found)));
    } else {
        keys.sort_by_key(|key| rank(&key.found));
    }
    keys.truncate(limit);
    Ok(())
}

/// Moves the item at `order[0]` to the front, and so on. It needs no second list of the items.
fn reorder<T>(items: &mut [T], order: &[usize]) {
    let mut targets = vec![0; order.len()];
    for (target, at) in order.iter().enumerate() {
        targets[*at] = target;
    }
    for at in 0..items.len() {
        while targets[at] != at {
            let target = targets[at];
            items.swap(at, target);
            targets.swap(at, target);
        }
    }
}
