//! Checks and measures single leaves, cheaply enough for each read.

use std::ops::Range;

use super::layout::{
    BIG_VALUE, KEY_LENGTH_AT, LEAF, NODE_KIND_AT, OVERFLOW, PAGE_HEAD, PAGE_KIND_AT, Page,
    ROW_HEAD, Result, damage, even, number, short,
};

/// Checks that the nodes of a leaf fill it, and that none is listed twice. It takes no copy and
/// compares no keys, so each scan can afford it.
pub(crate) fn check_leaf(bytes: &[u8]) -> Result<()> {
    Page::read(bytes, page_number(bytes), LEAF)?.check_nodes(|at| node_bytes(bytes, at))
}

/// Returns the size of the node whose header is at `at` in a leaf.
#[inline]
pub(super) fn node_bytes(leaf: &[u8], at: usize) -> usize {
    let head = &leaf[at..at + ROW_HEAD];
    let value_bytes = if short(head, NODE_KIND_AT) as u16 & BIG_VALUE == 0 {
        short(head, 0) | short(head, 2) << 16
    } else {
        8
    };
    even(ROW_HEAD + short(head, KEY_LENGTH_AT) + value_bytes)
}

/// Returns the overflow pages of each large value after `key` in a checked leaf.
pub(crate) fn large_values_after(leaf: &[u8], key: &[u8]) -> Result<Vec<Range<u64>>> {
    let page = Page::read(leaf, page_number(leaf), LEAF)?;
    let mut values = Vec::new();
    for row in 0..page.rows {
        let at = page.row(row)?;
        let head = &leaf[at..at + ROW_HEAD];
        let row_key = page.key(at)?;
        if short(head, NODE_KIND_AT) as u16 & BIG_VALUE != 0
            && row_key > key
            && let Some(link) = leaf[at + ROW_HEAD + row_key.len()..].get(..8)
        {
            let length = short(head, 0) | short(head, 2) << 16;
            let pages = (PAGE_HEAD + length).div_ceil(leaf.len()) as u64;
            values.push(number(link)..number(link).saturating_add(pages));
        }
    }
    Ok(values)
}

/// Returns the number that a page has in its header.
pub(crate) fn page_number(page: &[u8]) -> u64 {
    number(&page[..8])
}

/// Checks that `page` is the first of enough overflow pages to hold a value of `length` bytes.
pub(crate) fn check_large_value(page: &[u8], page_bytes: usize, length: usize) -> Result<()> {
    /// The flag of a page that the open write transaction has changed.
    const DIRTY: u16 = 0x10;
    let needed = (PAGE_HEAD + length).div_ceil(page_bytes) as u64;
    if short(page, PAGE_KIND_AT) as u16 & !DIRTY != OVERFLOW || number(&page[12..16]) < needed {
        return damage(format!(
            "page {} does not begin a value of {length} bytes",
            page_number(page)
        ));
    }
    Ok(())
}

/// Returns the bytes that a row takes in a leaf. If it would take more than half of the leaf, its
/// value is on overflow pages, and the leaf holds only a page number.
pub(crate) fn bytes_in_leaf(key_bytes: usize, value_bytes: usize, page_bytes: usize) -> usize {
    let with = |value_bytes| 2 + even(ROW_HEAD + key_bytes + value_bytes);
    if with(value_bytes) <= (page_bytes - PAGE_HEAD) / 2 {
        with(value_bytes)
    } else {
        with(8)
    }
}
