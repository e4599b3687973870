//! Sorts versions by their values, without holding all values in memory.
//!
//! Each value is compared with one of them, the pivot. Only the place where it differs is kept, and
//! the next bytes. Those values that are equal in both are then sorted in the same way. So a value is
//! usually read once, however long the beginning is that it shares with the others.

use std::cmp::{Ordering, Reverse};

use quorate_storage::backend::{Found, Result};

use super::{record::value_of, view::View};

/// Bytes of all heads together.
const HEADS_BYTES: usize = 8 << 20;
/// Bytes that each head may have, however many there are.
const HEAD_BYTES_MIN: usize = 64;
/// Reading this many bytes of a value counts as one step of a scan.
const VALUE_BYTES_PER_STEP: usize = 256;

/// Where a value lies: on which side of the pivot, how many bytes it shares with that, and its
/// *head*, the bytes that follow.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Place {
    Below(usize, Box<[u8]>),
    Pivot,
    Above(Reverse<usize>, Box<[u8]>),
}

impl Place {
    fn of(value: &[u8], pivot: &[u8], head_bytes: usize) -> Self {
        let shared = value.iter().zip(pivot).take_while(|(a, b)| a == b).count();
        let rest = &value[shared..];
        let head = rest[..rest.len().min(head_bytes)].into();
        match rest.first().cmp(&pivot.get(shared)) {
            Ordering::Less => Self::Below(shared, head),
            Ordering::Equal => Self::Pivot,
            Ordering::Greater => Self::Above(Reverse(shared), head),
        }
    }

    /// Whether values with this place may differ.
    fn is_cut(&self, head_bytes: usize) -> bool {
        matches!(self, Self::Below(_, head) | Self::Above(_, head) if head.len() == head_bytes)
    }
}

/// Calls a function with the value at a position.
type Read<'a> = dyn FnMut(usize, &mut dyn FnMut(&[u8])) -> Result<()> + 'a;

/// Returns the positions of `versions` in the order of their values. Equal ones keep their order.
///
/// It subtracts the work from `steps_left`. If that reaches 0, the order is wrong.
pub(super) fn order_by_value(
    view: &View,
    versions: &[&Found],
    descend: bool,
    steps_left: &mut usize,
) -> Result<Vec<usize>> {
    order(versions.len(), descend, HEADS_BYTES, &mut |at, take| {
        let found = versions[at];
        let steps = found.version.value_bytes as usize / VALUE_BYTES_PER_STEP;
        *steps_left = steps_left.saturating_sub(1 + steps);
        if *steps_left == 0 {
            take(&[]);
        } else {
            take(value_of(&view.record_in_place(found)?, found.revision)?);
        }
        Ok(())
    })
}

fn order(
    count: usize,
    descend: bool,
    heads_bytes: usize,
    read: &mut Read<'_>,
) -> Result<Vec<usize>> {
    let mut order: Vec<usize> = (0..count).collect();
    let mut unsorted = Vec::from_iter((count > 1).then_some(0..count));
    while let Some(group) = unsorted.pop() {
        let head_bytes = (heads_bytes / group.len()).max(HEAD_BYTES_MIN);
        let mut places = places(&order[group.clone()], head_bytes, read)?;
        places.sort_by(|(a, _), (b, _)| if descend { b.cmp(a) } else { a.cmp(b) });
        let mut start = group.start;
        for alike in places.chunk_by(|(a, _), (b, _)| a == b) {
            if alike.len() > 1 && alike[0].0.is_cut(head_bytes) {
                unsorted.push(start..start + alike.len());
            }
            for (_, at) in alike {
                order[start] = *at;
                start += 1;
            }
        }
    }
    Ok(order)
}

/// Returns each position of a group with the place of its value.
fn places(group: &[usize], head_bytes: usize, read: &mut Read<'_>) -> Result<Vec<(Place, usize)>> {
    let middle = group[group.len() / 2];
    let mut pivot = Vec::new();
    read(middle, &mut |value| pivot = value.to_vec())?;
    let mut places = Vec::with_capacity(group.len());
    for &at in group {
        let mut place = Place::Pivot;
        if at != middle {
            read(at, &mut |value| {
                place = Place::of(value, &pivot, head_bytes);
            })?;
        }
        places.push((place, at));
    }
    Ok(places)
}

#[cfg(test)]
mod tests {
    use rand::{RngExt, SeedableRng, rngs::StdRng};

    use super::*;

    /// Returns the order with the shortest heads, and the number of reads.
    fn order_of(values: &[Vec<u8>], descend: bool) -> (Vec<usize>, usize) {
        let mut reads = 0;
        let found = order(values.len(), descend, 0, &mut |at, take| {
            reads += 1;
            take(&values[at]);
            Ok(())
        });
        (found.unwrap(), reads)
    }

    #[test]
    fn order_is_that_of_a_stable_sort() {
        let mut random = StdRng::seed_from_u64(1);
        for count in 0..200 {
            let mut value = || -> Vec<u8> {
                let runs = 0..random.random_range(0..6);
                let run =
                    |_| vec![random.random_range(0..2); [1, 63, 64][random.random_range(0..3)]];
                runs.flat_map(run).collect()
            };
            let values: Vec<_> = (0..count).map(|_| value()).collect();
            let mut expected: Vec<_> = (0..count).collect();
            expected.sort_by_key(|at| &values[*at]);
            assert_eq!(order_of(&values, false).0, expected);
            expected.sort_by_key(|at| Reverse(&values[*at]));
            assert_eq!(order_of(&values, true).0, expected);
        }
    }

    /// Regression: each comparison read both values.
    #[test]
    fn value_is_read_once_for_each_long_part_that_it_shares() {
        for kinds in [1, 5] {
            let value = |at: usize| format!("{:0500}{:0500}", at % kinds, at * 7919 % 1009).into();
            let values: Vec<_> = (0..1000).map(value).collect();
            assert!(order_of(&values, false).1 <= values.len() * kinds.min(2));
        }
        assert_eq!(order_of(&vec![vec![0; 500]; 100], false).1, 100);
    }
}
