//! Runs range requests on a view.

use bytes::Bytes;
use quorate_proto::mvccpb::KeyValue;
use quorate_storage::{
    backend::{Found, Result},
    revision::Revision,
};

use super::{
    admission::{Admission, Admit, ResultSize},
    kv_list::KvList,
    record::{decode_record, value_of},
    view::{Records, View},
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
    pub fn show(&self, view: &View, key: &[u8], found: &Found, kvs: &mut KvList) -> Result<()> {
        if self.keys_only {
            kvs.push_key(key, found, self.keys_have_leases);
        } else {
            kvs.push(&view.record_in_place(found)?);
        }
        Ok(())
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

/// A limit for the work of ranges. Each range reduces it by what it used.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RangeBudget {
    /// Versions to step over.
    pub keys_max: usize,
    /// Bytes of records to read.
    pub bytes_max: usize,
}

impl RangeBudget {
    /// No limit.
    pub const UNLIMITED: Self = Self {
        keys_max: usize::MAX,
        bytes_max: usize::MAX,
    };

    /// Subtracts bytes of records. Returns `false` if they exceed the limit.
    pub(crate) fn take_bytes(&mut self, bytes: usize) -> bool {
        let left = self.bytes_max.checked_sub(bytes);
        self.bytes_max = left.unwrap_or(0);
        left.is_some()
    }
}

/// The result of a range.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RangeResult {
    pub kvs: KvList,
    /// The revisions of the records, which replace `kvs` after [`Admission::InParts`].
    pub found: Vec<Revision>,
    /// The limit has cut off further keys.
    pub more: bool,
    /// Number of keys in the range, regardless of limit and filters.
    pub count: i64,
}

/// A range reports [`ResultSize::ManyKeys`] after this many keys, a few milliseconds of reading.
const MANY_KEYS: i64 = 10_000;
/// A sorted range with a limit drops the keys beyond that limit in groups of at least this size.
const SORTED_AT_ONCE: usize = 64;

/// Runs a range on a view.
///
/// The count covers all keys in the range. Filters and sorting are applied to all of them before
/// the limit, unless no order was requested.
///
/// Source: etcd 3.7, `server/etcdserver/txn/range.go`.
pub fn run_range(view: &View, options: &RangeOptions) -> Result<RangeResult> {
    let mut any = RangeBudget::UNLIMITED;
    Ok(run_range_within(view, options, &mut any)?.expect("no range is more than that"))
}

/// Like [`run_range`], but returns `None` if the work exceeds `budget`. The caller should then run
/// it on a thread for long reads.
pub fn run_range_within(
    view: &View,
    options: &RangeOptions,
    budget: &mut RangeBudget,
) -> Result<Option<RangeResult>> {
    run_range_if(view, options, budget, &mut |_| Admission::Admitted)
}

/// Like [`run_range_within`], but also returns `None` if `admit` refuses the size of the result.
/// Nothing is copied before that.
pub fn run_range_if(
    view: &View,
    options: &RangeOptions,
    budget: &mut RangeBudget,
    admit: &mut Admit<'_>,
) -> Result<Option<RangeResult>> {
    if let KeyRange::One(key) = &options.range {
        return single_key(view, key, options, budget);
    }
    let limit = usize::try_from(options.limit)
        .ok()
        .filter(|limit| *limit > 0)
        .unwrap_or(usize::MAX);
    let Some(Selection { mut result, keys }) =
        select(view, options, limit, &mut budget.keys_max, admit)?
    else {
        return Ok(None);
    };
    if options.sort_by == SortBy::Value && !options.count_only {
        return by_value(view, options, &keys, limit, result, budget, admit);
    }
    if options.keys_only || options.count_only {
        for (key, found) in &keys {
            result.kvs.push_key(key, found, options.keys_have_leases);
        }
        let bytes = result.kvs.frames().len();
        if !budget.take_bytes(bytes) {
            return Ok(None);
        }
        let is_admitted = admit(ResultSize::Exactly(bytes)) != Admission::Refused;
        return Ok(is_admitted.then_some(result));
    }
    let versions: Vec<_> = keys.into_iter().map(|(_, found)| found).collect();
    match view.read_records(&versions, budget.bytes_max, admit)? {
        None => return Ok(None),
        Some(Records::Found(found)) => result.found = found,
        Some(Records::Copied(kvs)) => {
            budget.take_bytes(kvs.frames().len());
            result.kvs = kvs;
        }
    }
    Ok(Some(result))
}

/// What the index says about a range.
struct Selection {
    /// Has `count` and `more`. For `keys_only` in key order, it is complete.
    result: RangeResult,
    /// The versions to return, in order. If they are to be sorted by value, all that may be
    /// returned. Their keys are empty unless the reply is made from them.
    keys: Vec<(Bytes, Found)>,
}

/// Finds the versions that a range returns, and counts its keys. It reads only as many keys as it
/// returns, unless they must be filtered or sorted. `None` if it runs out of steps or is refused.
fn select(
    view: &View,
    options: &RangeOptions,
    limit: usize,
    steps_left: &mut usize,
    admit: &mut Admit<'_>,
) -> Result<Option<Selection>> {
    let mut result = RangeResult::default();
    let mut keys = Vec::new();
    if options.count_only {
        result.count = view.count(&options.range, steps_left)?;
        return Ok((*steps_left > 0).then_some(Selection { result, keys }));
    }

    let descends_by_key = options.sort_by == SortBy::Key && options.descend;
    let is_last_keys = descends_by_key && !options.is_filtered() && limit < usize::MAX;
    let scanned = if is_last_keys {
        view.end_of_range(&options.range, limit + 1, steps_left)?
    } else {
        options.range.clone()
    };
    // The part of the range that is not scanned, and so must be counted.
    let mut rest = (scanned != options.range)
        .then(|| KeyRange::Between(options.range.start().clone(), scanned.start().clone()));
    let stops_at_limit = options.natural_order() || (options.unordered && !options.is_filtered());
    // Such a reply needs neither records nor sorting, so it is written during the scan.
    let replies_at_once = options.keys_only && options.natural_order();

    let mut scan = view.scan_within(&scanned, *steps_left)?;
    let mut kept = 0;
    while let Some((key, found)) = scan.next_key()? {
        result.count += 1;
        if result.count == MANY_KEYS && admit(ResultSize::ManyKeys) == Admission::Refused {
            return Ok(None);
        }
        if !options.keeps(found) {
            continue;
        }
        kept += 1;
        if !replies_at_once {
            let shown_key = if options.keys_only {
                Bytes::copy_from_slice(key)
            } else {
                Bytes::new()
            };
            keys.push((shown_key, found.clone()));
        } else if kept <= limit {
            result.kvs.push_key(key, found, options.keys_have_leases);
        }
        if kept > limit && stops_at_limit {
            rest = Some(options.range.starting_at(successor(key)));
            break;
        }
        if keys.len() / 2 > limit.max(SORTED_AT_ONCE) {
            keep_first(options, &mut keys, limit);
        }
    }
    *steps_left = scan.steps_left();
    result.more = kept > limit;
    keep_first(options, &mut keys, limit);
    if let Some(rest) = rest {
        result.count += view.count(&rest, steps_left)?;
    }
    if descends_by_key {
        keys.reverse();
    }
    Ok((*steps_left > 0).then_some(Selection { result, keys }))
}

/// Whether the records of a range fit in `budget`. Nothing is copied.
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

/// Runs the range of a single key. `None` if its record exceeds the budget.
fn single_key(
    view: &View,
    key: &Bytes,
    options: &RangeOptions,
    budget: &mut RangeBudget,
) -> Result<Option<RangeResult>> {
    let Some(found) = view.get(key)? else {
        return Ok(Some(RangeResult::default()));
    };
    let mut result = RangeResult {
        count: 1,
        ..RangeResult::default()
    };
    if !options.count_only && options.keeps(&found) {
        // Sorted by value, `keys_only` reads the record and keeps the lease: see `by_value`.
        if options.sort_by == SortBy::Value {
            return by_value(
                view,
                options,
                &[(key.clone(), found)],
                usize::MAX,
                result,
                budget,
                &mut |_| Admission::Admitted,
            );
        }
        options.show(view, key, &found, &mut result.kvs)?;
    }
    Ok(budget
        .take_bytes(result.kvs.iter().map(<[u8]>::len).sum())
        .then_some(result))
}

/// Keeps the `limit` keys that come first in the reply. They are sorted, unless the order is by key
/// or by value. Equal ones stay in key order, also when descending.
fn keep_first(options: &RangeOptions, keys: &mut Vec<(Bytes, Found)>, limit: usize) {
    let rank: fn(&Found) -> i64 = match options.sort_by {
        SortBy::Key if options.descend => {
            keys.drain(..keys.len().saturating_sub(limit));
            return;
        }
        SortBy::Key => {
            keys.truncate(limit);
            return;
        }
        SortBy::Value => return,
        SortBy::Version => |found| found.version.version,
        SortBy::Create => |found| found.version.create,
        SortBy::Mod => |found| found.revision.main,
    };
    if options.descend {
        keys.sort_by_key(|(_, found)| std::cmp::Reverse(rank(found)));
    } else {
        keys.sort_by_key(|(_, found)| rank(found));
    }
    keys.truncate(limit);
}

/// Sorts by value, which reads all records even if only keys are returned. As in etcd, the lease is
/// then returned too. `None` if the records exceed the budget.
fn by_value(
    view: &View,
    options: &RangeOptions,
    keys: &[(Bytes, Found)],
    limit: usize,
    mut result: RangeResult,
    budget: &mut RangeBudget,
    admit: &mut Admit<'_>,
) -> Result<Option<RangeResult>> {
    let mut records = Vec::with_capacity(keys.len());
    for (_, found) in keys {
        let record = view.record_in_place(found)?;
        if !budget.take_bytes(record.len()) {
            return Ok(None);
        }
        records.push((record, found.revision));
    }
    let mut sorted = Vec::with_capacity(records.len());
    for (record, revision) in &records {
        sorted.push((value_of(record, *revision)?, &**record, *revision));
    }
    if options.descend {
        sorted.sort_by(|a, b| b.0.cmp(a.0));
    } else {
        sorted.sort_by(|a, b| a.0.cmp(b.0));
    }
    sorted.truncate(limit);
    let shown_bytes = |(value, record, _): &(&[u8], &[u8], _)| {
        record.len() - if options.keys_only { value.len() } else { 0 }
    };
    match admit(ResultSize::Exactly(KvList::framed_bytes(
        sorted.iter().map(shown_bytes),
    ))) {
        Admission::Admitted => {}
        Admission::InParts => {
            result.found = sorted.iter().map(|(_, _, revision)| *revision).collect();
            return Ok(Some(result));
        }
        Admission::Refused => return Ok(None),
    }
    for (_, record, revision) in sorted {
        if options.keys_only {
            let kv = decode_record(Bytes::copy_from_slice(record), revision)?;
            result.kvs.push(&prost::Message::encode_to_vec(&KeyValue {
                value: Bytes::new(),
                ..kv
            }));
        } else {
            result.kvs.push(record);
        }
    }
    Ok(Some(result))
}
