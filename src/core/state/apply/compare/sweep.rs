//! Evaluates all compares of a request in one pass over the keys.

use std::{borrow::Cow, collections::HashMap, ptr};

use bytes::Bytes;
use quorate_proto::etcdserverpb::{
    Compare,
    compare::{CompareResult, CompareTarget},
};
use quorate_storage::backend::Result;

use super::operands::{holds_without_keys, wanted, with_value};
use crate::{key_range::KeyRange, mvcc::View};

const TARGETS: [CompareTarget; 5] = [
    CompareTarget::Version,
    CompareTarget::Create,
    CompareTarget::Mod,
    CompareTarget::Value,
    CompareTarget::Lease,
];

/// Evaluates many compares together and reads each key once.
///
/// The bounds of all ranges divide the keys into segments, so that every range consists of whole
/// segments. For each segment and target it records the lowest and highest value of its keys, and
/// which wanted values occur. That is enough to evaluate every compare.
pub(super) fn sweep(view: &View, compares: &[&Compare]) -> Result<HashMap<*const Compare, bool>> {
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
