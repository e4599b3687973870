//! Sorts versions by their values, without holding all values in memory.
//!
//! Only the head of each value is kept. Two values with equal heads are read again when they are
//! compared. So `n` values cost at most about `n log n` comparisons, and `n` if all are equal.

use std::cmp::Ordering;

use quorate_storage::backend::{Found, Result};

use super::{record::value_of, view::View};

/// Bytes of all heads together.
const HEADS_BYTES: usize = 8 << 20;
/// Bytes that each head may have, however many there are.
const HEAD_BYTES_MIN: usize = 64;
/// Reading this many bytes of a value counts as one step of a scan.
const VALUE_BYTES_PER_STEP: usize = 256;

/// Returns the positions of `versions` in the order of their values. Equal ones keep their order.
///
/// It subtracts the work from `steps_left`. If that reaches 0, the order is wrong.
pub(super) fn order_by_value(
    view: &View,
    versions: &[&Found],
    descend: bool,
    steps_left: &mut usize,
) -> Result<Vec<usize>> {
    let mut read = |found: &Found, bytes_max: usize| -> Result<Vec<u8>> {
        let steps = found.version.value_bytes as usize / VALUE_BYTES_PER_STEP;
        *steps_left = steps_left.saturating_sub(1 + steps);
        if *steps_left == 0 {
            return Ok(Vec::new());
        }
        let record = view.record_in_place(found)?;
        let value = value_of(&record, found.revision)?;
        Ok(value[..value.len().min(bytes_max)].to_vec())
    };
    let head_bytes = (HEADS_BYTES / versions.len().max(1)).max(HEAD_BYTES_MIN);
    let heads = versions.iter().map(|found| read(found, head_bytes));
    let heads = heads.collect::<Result<Vec<_>>>()?;

    let mut order: Vec<usize> = (0..versions.len()).collect();
    merge_sort(&mut order, &mut |a, b| {
        let mut order = heads[a].cmp(&heads[b]);
        if order.is_eq() && heads[a].len() == head_bytes {
            order = read(versions[a], usize::MAX)?.cmp(&read(versions[b], usize::MAX)?);
        }
        Ok(if descend { order.reverse() } else { order })
    })?;
    Ok(order)
}

/// A stable sort whose comparison may fail, which those of the standard library do not allow.
fn merge_sort(
    items: &mut [usize],
    compare: &mut impl FnMut(usize, usize) -> Result<Ordering>,
) -> Result<()> {
    if items.len() < 2 {
        return Ok(());
    }
    let mut right = items.len() / 2;
    let mut left = items[..right].to_vec();
    merge_sort(&mut left, compare)?;
    merge_sort(&mut items[right..], compare)?;
    if compare(items[right], left[right - 1])?.is_ge() {
        items[..right].copy_from_slice(&left);
        return Ok(());
    }
    let mut merged = 0;
    for item in left {
        while right < items.len() && compare(items[right], item)?.is_lt() {
            items[merged] = items[right];
            merged += 1;
            right += 1;
        }
        items[merged] = item;
        merged += 1;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn equal_items_are_compared_once() {
        let mut items: Vec<usize> = (0..100).collect();
        let mut comparisons = 0;
        merge_sort(&mut items, &mut |_, _| {
            comparisons += 1;
            Ok(Ordering::Equal)
        })
        .unwrap();
        assert_eq!(comparisons, 99);
        assert!(items.into_iter().eq(0..100));
    }
}
