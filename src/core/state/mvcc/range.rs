//! Runs range requests on a view.

use bytes::Bytes;
use quorate_proto::mvccpb::KeyValue;

use super::{
    admission::{Admission, Admit, ResultSize},
    kv_list::KvList,
    record::{decode_record, value_of, without_value},
    view::{Found, Records, View},
};
use crate::key_range::KeyRange;
use quorate_storage::{backend::Result, revision::Revision};

/// Approximate size of the numbers in a record.
const NUMBERS_BYTES: usize = 16;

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
            count_only: false,
            min_mod: 0,
            max_mod: 0,
            min_create: 0,
            max_create: 0,
        }
    }

    /// Returns the record of a version for the reply, without its value if only keys were
    /// requested.
    pub fn show(&self, view: &View, key: &Bytes, found: &Found) -> Result<Bytes> {
        if self.keys_only { Ok(without_value(key, found.revision, &found.version)) } else { view.record(found) }
    }

    fn keeps(&self, found: &Found) -> bool {
        let within = |value: i64, min: i64, max: i64| (min == 0 || value >= min) && (max == 0 || value <= max);
        within(found.revision.main, self.min_mod, self.max_mod) && within(found.version.create, self.min_create, self.max_create)
    }

    /// Whether the result is in key order, so that collecting can stop at the limit.
    pub fn natural_order(&self) -> bool {
        self.sort_by == SortBy::Key && !self.descend
    }

    fn is_filtered(&self) -> bool {
        [self.min_mod, self.max_mod, self.min_create, self.max_create].iter().any(|bound| *bound != 0)
    }
}

/// A limit for the work of ranges. Each range reduces it by what it used.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RangeBudget {
    /// Keys to step over, including deleted ones.
    pub keys_max: usize,
    /// Bytes of records to read.
    pub bytes_max: usize,
}

impl RangeBudget {
    /// No limit.
    pub const UNLIMITED: Self = Self { keys_max: usize::MAX, bytes_max: usize::MAX };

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
pub fn run_range_within(view: &View, options: &RangeOptions, budget: &mut RangeBudget) -> Result<Option<RangeResult>> {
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
        return one(view, key, options, budget);
    }
    let limit = usize::try_from(options.limit).ok().filter(|limit| *limit > 0).unwrap_or(usize::MAX);
    let natural_records = options.natural_order() && !options.keys_only;
    let collect_max = if options.natural_order() {
        limit
    } else if options.unordered && !options.is_filtered() {
        limit.saturating_add(1)
    } else {
        usize::MAX
    };
    let upper = view.upper();
    let mut scan = view.scan_within(&options.range, budget.keys_max)?;
    let mut result = RangeResult::default();
    let mut places = Vec::new();
    let mut found_keys = Vec::new();
    let mut kept = 0;
    while let Some((key, found)) = scan.next_key(upper)? {
        result.count += 1;
        if result.count == MANY_KEYS && admit(ResultSize::ManyKeys) == Admission::Refused {
            return Ok(None);
        }
        if options.count_only || !options.keeps(&found) {
            continue;
        }
        kept += 1;
        if kept > collect_max {
            continue;
        }
        if natural_records {
            places.push(found.location());
        } else {
            found_keys.push((key, found));
        }
    }
    budget.keys_max = scan.steps_left();
    if budget.keys_max == 0 {
        return Ok(None);
    }
    if options.count_only {
        return Ok(Some(result));
    }
    result.more = kept > limit;
    if options.sort_by == SortBy::Value {
        return by_value(view, options, &found_keys, limit, (result, budget), admit);
    }
    sort(options, &mut found_keys);
    found_keys.truncate(limit);
    if !options.keys_only {
        places.extend(found_keys.into_iter().map(|(_, found)| found.location()));
        match view.read_records(&places, budget.bytes_max, admit)? {
            None => return Ok(None),
            Some(Records::Found(found)) => result.found = found,
            Some(Records::Copied(kvs)) => {
                budget.take_bytes(kvs.frames().len());
                result.kvs = kvs;
            }
        }
        return Ok(Some(result));
    }
    let bytes = found_keys.iter().map(|(key, _)| key.len() + NUMBERS_BYTES).sum();
    if admit(ResultSize::Exactly(bytes)) == Admission::Refused {
        return Ok(None);
    }
    for (key, found) in &found_keys {
        let shown = options.show(view, key, found)?;
        if !budget.take_bytes(shown.len()) {
            return Ok(None);
        }
        result.kvs.push(&shown);
    }
    Ok(Some(result))
}

/// Whether the records of a range fit in `budget`. Nothing is copied.
pub fn fits_in_budget(view: &View, range: &KeyRange, budget: &mut RangeBudget) -> Result<bool> {
    if let KeyRange::One(key) = range {
        let found = view.newest(key)?.filter(|found| !found.version.tombstone);
        return found.map_or(Ok(true), |found| Ok(budget.take_bytes(view.record_bytes(&found)?)));
    }
    let mut scan = view.scan_within(range, budget.keys_max)?;
    while let Some((_, found)) = scan.next_key(view.upper())? {
        if !budget.take_bytes(view.record_bytes(&found)?) {
            return Ok(false);
        }
    }
    budget.keys_max = scan.steps_left();
    Ok(budget.keys_max > 0)
}

fn one(view: &View, key: &Bytes, options: &RangeOptions, budget: &mut RangeBudget) -> Result<Option<RangeResult>> {
    let Some(found) = view.newest(key)?.filter(|found| !found.version.tombstone) else {
        return Ok(Some(RangeResult::default()));
    };
    let mut result = RangeResult { count: 1, ..RangeResult::default() };
    if !options.count_only && options.keeps(&found) {
        // Sorted by value, `keys_only` reads the record and keeps the lease: see `by_value`.
        if options.sort_by == SortBy::Value {
            return by_value(view, options, &[(key.clone(), found)], usize::MAX, (result, budget), &mut |_| Admission::Admitted);
        }
        let shown = options.show(view, key, &found)?;
        if !budget.take_bytes(shown.len()) {
            return Ok(None);
        }
        result.kvs.push(&shown);
    }
    Ok(Some(result))
}

/// Sorts the keys. Equal ones stay in key order, also when descending.
fn sort(options: &RangeOptions, keys: &mut [(Bytes, Found)]) {
    let rank: fn(&Found) -> i64 = match options.sort_by {
        SortBy::Key | SortBy::Value if options.descend => return keys.reverse(),
        SortBy::Key | SortBy::Value => return,
        SortBy::Version => |found| found.version.version,
        SortBy::Create => |found| found.version.create,
        SortBy::Mod => |found| found.revision.main,
    };
    if options.descend {
        keys.sort_by_key(|(_, found)| std::cmp::Reverse(rank(found)));
    } else {
        keys.sort_by_key(|(_, found)| rank(found));
    }
}

/// Sorts by value, which reads all records even if only keys are returned. As in etcd, the lease is
/// then returned too. `None` if the records exceed the budget.
fn by_value(
    view: &View,
    options: &RangeOptions,
    keys: &[(Bytes, Found)],
    limit: usize,
    (mut result, budget): (RangeResult, &mut RangeBudget),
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
    let shown_bytes = |(value, record, _): &(&[u8], &[u8], _)| record.len() - if options.keys_only { value.len() } else { 0 };
    match admit(ResultSize::Exactly(KvList::framed_bytes(sorted.iter().map(shown_bytes)))) {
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
            result.kvs.push(&prost::Message::encode_to_vec(&KeyValue { value: Bytes::new(), ..kv }));
        } else {
            result.kvs.push(record);
        }
    }
    Ok(Some(result))
}
