//! Checks the page structure of an LMDB file before LMDB maps it.
//!
//! LMDB does not verify its pages. Our checksums protect rows, but not the links between them.
//! After a changed bit in a page header, a node table or a branch, LMDB may skip rows silently,
//! read outside the file, or end the process.
//!
//! So the trees of the newest commit are walked once when a file is opened:
//!
//! - Each page has the number and kind that the link to it expects.
//! - The nodes of a page fill it without gaps. Their keys are in order and within the bounds given
//!   by the branch above.
//! - The number of rows matches that in the record of the tree. Its numbers of pages are only
//!   statistics, so they are not checked.
//! - A large value has enough pages. It may have more: LMDB keeps them all when it replaces a value
//!   by a shorter one within a transaction (LMDB 0.9.70, `mdb.c`, `_mdb_cursor_put`).
//! - No page is used twice. Free pages count as used.
//! - The transaction numbers of the two meta pages are consecutive.
//!
//! ```text
//! page     number 8 | unused 2 | kind 2 | end of node table 2 | start of nodes 2 | node table 2 .. | free | nodes ..
//!          (overflow pages hold one large value: number 8 | unused 2 | kind 2 | count 4 | value)
//! node     length or page, low 2 | high 2 | kind, or page's highest 2 | key length 2 | key | value, or its page 8
//! tree     unused 4 | kind 2 | depth 2 | branches 8 | leaves 8 | overflow pages 8 | rows 8 | root 8
//! meta     (after a 16-byte page header) magic 4 | version 4 | unused 16 | tree of free pages, whose `unused` is the page size |
//!          tree of tables | last page 8 | transaction 8
//! ```
//!
//! All numbers are little-endian. Leaves are read in file order, which is fast on disks with
//! read-ahead.

pub(super) mod salvage;

use std::{cmp::Ordering, fs::File, io, os::unix::fs::FileExt, path::Path};

use super::{
    Row, Table,
    table::{ETCD_SIZE_TREE, OLD_LAYOUT_TREE, SECOND_RECORD_TREE},
};

/// In files above this size the leaves are not checked at the start, which would take too long.
/// Scans check them with [`check_leaf`].
const LEAVES_BYTES_MAX: u64 = 512 << 20;
/// In files above this size the branches are checked only after the start, by [`check_in_use`].
const BRANCHES_AT_START_BYTES_MAX: u64 = 2 << 30;
/// Maximum number of adjacent pages that are read at once.
const RUN_PAGES: usize = 64;

pub(super) const PAGE_HEAD: usize = 16;
const ROW_HEAD: usize = 8;
/// Offsets in the header of a page.
const PAGE_KIND_AT: usize = 10;
const TABLE_END_AT: usize = 12;
const NODES_START_AT: usize = 14;
/// Offsets in the header of a node.
const NODE_KIND_AT: usize = 4;
const KEY_LENGTH_AT: usize = 6;
const TREE_BYTES: usize = 48;
const MAGIC: u32 = 0xBEEF_C0DE;
const VERSION: u32 = 1;
const NO_PAGE: u64 = u64::MAX;
/// Kinds of pages.
const BRANCH: u16 = 1;
const LEAF: u16 = 2;
const OVERFLOW: u16 = 4;
const META: u16 = 8;
/// Kinds of nodes: the value is on overflow pages, or the node describes a tree.
const BIG_VALUE: u16 = 1;
const SUB_TREE: u16 = 2;
/// Kinds of trees: keys are integers. The second flag belongs to the file and says nothing about
/// the tree.
const INTEGER_KEYS: u16 = 8;
const NO_SUB_DIR: u16 = 0x4000;
/// A tree that claims to be deeper than this is damaged.
const DEPTH_MAX: u16 = 32;

/// The file is damaged, is too old, or cannot be read.
#[derive(Debug)]
pub(super) enum PageError {
    Damage(String),
    OlderLayout,
    Io(io::Error),
}

impl From<io::Error> for PageError {
    fn from(error: io::Error) -> Self {
        Self::Io(error)
    }
}

type Result<T> = std::result::Result<T, PageError>;

fn damage<T>(text: String) -> Result<T> {
    Err(PageError::Damage(text))
}

/// Checks the trees of the newest commit. A missing or empty file is valid, because LMDB creates a
/// new one.
pub(super) fn check(path: &Path) -> Result<()> {
    check_path(path, LEAVES_BYTES_MAX, BRANCHES_AT_START_BYTES_MAX)
}

/// Like [`check`], with the branches of files of any size. Drops `guard` when it has read the meta
/// pages.
pub(super) fn check_in_use<G>(file: &File, guard: G) -> Result<()> {
    check_file(file, LEAVES_BYTES_MAX, u64::MAX, guard)
}

/// Like [`check`], but includes the leaves of files of any size.
pub(super) fn check_all(path: &Path) -> Result<()> {
    check_path(path, u64::MAX, u64::MAX)
}

/// Checks that the nodes of a leaf fill it, and that none is listed twice. It takes no copy and
/// compares no keys, so each search can afford it.
pub(super) fn check_leaf(bytes: &[u8]) -> Result<()> {
    let page = Page::read(bytes, number(&bytes[..8]), LEAF)?;
    // If the nodes fill the page, each one ends where another one starts, or at the end of the
    // page. Then every offset occurs twice, and the exclusive or of all of them is 0.
    let mut borders = short(bytes, 14) ^ bytes.len();
    for row in 0..page.rows {
        let at = page.row(row)?;
        let head = &bytes[at..at + ROW_HEAD];
        let value_bytes = if short(head, 4) as u16 & BIG_VALUE == 0 {
            short(head, 0) | short(head, 2) << 16
        } else {
            8
        };
        borders ^= at ^ (at + even(ROW_HEAD + short(head, 6) + value_bytes));
    }
    if borders == 0 {
        Ok(())
    } else {
        damage(format!("the rows of page {} do not fill it", page.number))
    }
}

/// Checks that `page` is the first of enough overflow pages to hold a value of `length` bytes.
pub(super) fn check_large_value(page: &[u8], page_bytes: usize, length: usize) -> Result<()> {
    /// The flag of a page that the open write transaction has changed.
    const DIRTY: u16 = 0x10;
    let needed = (PAGE_HEAD + length).div_ceil(page_bytes) as u64;
    if short(page, 10) as u16 & !DIRTY != OVERFLOW || number(&page[12..16]) < needed {
        return damage(format!(
            "page {} does not begin a value of {length} bytes",
            number(&page[..8])
        ));
    }
    Ok(())
}

/// Returns the row before `key`, which is a part of a checked leaf. `None` unless all of that row
/// is in this leaf.
pub(super) fn row_before<'a>(leaf: &'a [u8], key: &[u8]) -> Option<Row<'a>> {
    let node = u16::try_from(
        key.as_ptr()
            .addr()
            .checked_sub(leaf.as_ptr().addr() + ROW_HEAD)?,
    )
    .ok()?;
    let (nodes, _) = leaf
        .get(PAGE_HEAD..short(leaf.get(..PAGE_HEAD)?, 12))?
        .as_chunks::<2>();
    let row = nodes
        .iter()
        .position(|at| *at == node.to_le_bytes())?
        .checked_sub(1)?;
    let (head, rest) = leaf
        .get(short(&nodes[row], 0)..)?
        .split_at_checked(ROW_HEAD)?;
    let (key, rest) = rest.split_at_checked(short(head, 6))?;
    (short(head, 4) == 0).then_some((key, rest.get(..short(head, 0))?))
}

/// Returns the bytes that a row takes in a leaf. If it would take more than half of the leaf, its
/// value is on overflow pages, and the leaf holds only a page number.
pub(super) fn bytes_in_leaf(key_bytes: usize, value_bytes: usize, page_bytes: usize) -> usize {
    let with = |value_bytes| 2 + even(ROW_HEAD + key_bytes + value_bytes);
    if with(value_bytes) <= (page_bytes - PAGE_HEAD) / 2 {
        with(value_bytes)
    } else {
        with(8)
    }
}

/// Whether a file begins as an LMDB file.
pub fn is_state_file(file: &File) -> io::Result<bool> {
    let mut head = [0; PAGE_HEAD + 4];
    if file.metadata()?.len() < head.len() as u64 {
        return Ok(false);
    }
    file.read_exact_at(&mut head, 0)?;
    Ok(number(&head[PAGE_HEAD..]) == u64::from(MAGIC))
}

fn check_path(path: &Path, leaves_bytes_max: u64, branches_bytes_max: u64) -> Result<()> {
    match File::open(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        file => check_file(&file?, leaves_bytes_max, branches_bytes_max, ()),
    }
}

/// Checks a file. Its leaves and its branches are left out if it is larger than their limits.
fn check_file<G>(
    file: &File,
    leaves_bytes_max: u64,
    branches_bytes_max: u64,
    guard: G,
) -> Result<()> {
    let length = file.metadata()?.len();
    if length == 0 {
        return Ok(());
    }
    let mut first = vec![0; 512];
    read_at(file, &mut first, 0)?;
    let page_bytes = MetaPage::read(&first, 0)?.page_bytes;
    let mut second = vec![0; 512];
    read_at(file, &mut second, page_bytes as u64)?;
    let metas = [MetaPage::read(&first, 0)?, MetaPage::read(&second, 1)?];
    drop(guard);
    let head = newest(&metas)?;
    let pages = usize::try_from(head.last_page)
        .ok()
        .and_then(|last| last.checked_add(1))
        .filter(|pages| *pages < 1 << 40);
    let Some(pages) = pages else {
        return damage(format!("its meta page counts {} pages", head.last_page));
    };
    // Pages behind the end of the file were never written. If they are in use, they are missing.
    let held = usize::try_from(length)
        .unwrap_or(usize::MAX)
        .div_ceil(page_bytes);
    let mut walk = Walk {
        file,
        page_bytes,
        pages,
        used: vec![false; pages.min(held)],
        leaves: true,
    };
    walk.take(0)?;
    walk.take(1)?;
    let trees = walk.tables(&head.trees)?;
    walk.leaves = length <= leaves_bytes_max;
    if length <= branches_bytes_max {
        for (name, tree) in &trees {
            check_table(&mut walk, name, tree)?;
        }
    }

    let mut free = Vec::new();
    walk.leaves = true;
    walk.tree(&head.free, "tree of free pages", &mut |row| {
        free_pages(row, &mut free)
    })?;
    free.into_iter().try_for_each(|page| walk.take(page))
}

fn check_table(walk: &mut Walk<'_>, name: &str, tree: &Tree) -> Result<()> {
    if tree.kind != 0 {
        return damage(format!(
            "table {name} is of an unknown kind, {:#x}",
            tree.kind
        ));
    }
    walk.tree(tree, &format!("table {name}"), &mut |row| {
        if row.kind & !BIG_VALUE != 0 {
            return damage(format!(
                "table {name} has a row of an unknown kind, {:#x}",
                row.kind
            ));
        }
        Ok(())
    })?;
    Ok(())
}

/// Returns the meta page of the last commit. Commits write to the two meta pages in turn.
fn newest(metas: &[MetaPage; 2]) -> Result<&MetaPage> {
    let even = metas[0].transaction;
    let odd = metas[1].transaction;
    // A compacted copy has transactions 0 and 1 from the start.
    let neighbours = even.abs_diff(odd) == 1 && even % 2 == 0;
    let is_new = even == 0 && odd == 0;
    if !neighbours && !is_new {
        return damage(format!(
            "its meta pages belong to the transactions {even} and {odd}, which do not follow each other"
        ));
    }
    if metas[0].page_bytes != metas[1].page_bytes {
        return damage("its meta pages have different page sizes".into());
    }
    Ok(if odd > even { &metas[1] } else { &metas[0] })
}

/// Collects the pages that a row in the tree of free pages lists.
fn free_pages(row: &RowAt<'_>, free: &mut Vec<u64>) -> Result<()> {
    let (words, rest) = row.value.as_chunks::<8>();
    let listed = words
        .split_first()
        .filter(|(count, _)| rest.is_empty() && number(*count) < words.len() as u64);
    let Some((count, pages)) = listed else {
        return damage("its tree of free pages has a row that is not a list".into());
    };
    free.extend(
        pages[..number(count) as usize]
            .iter()
            .map(|page| number(page)),
    );
    Ok(())
}

fn read_at(file: &File, buffer: &mut [u8], place: u64) -> io::Result<()> {
    let mut done = 0;
    while done < buffer.len() {
        match file.read_at(&mut buffer[done..], place + done as u64) {
            Ok(0) => break,
            Ok(count) => done += count,
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            Err(error) => return Err(error),
        }
    }
    // Behind the end of the file there are zeros, as in LMDB's map.
    buffer[done..].fill(0);
    Ok(())
}

/// Decodes a little-endian number of up to eight bytes.
fn number(bytes: &[u8]) -> u64 {
    bytes
        .iter()
        .rev()
        .fold(0, |number, &byte| number << 8 | u64::from(byte))
}

/// Decodes the little-endian number of two bytes at `at`.
fn short(bytes: &[u8], at: usize) -> usize {
    usize::from(u16::from_le_bytes([bytes[at], bytes[at + 1]]))
}

struct MetaPage {
    page_bytes: usize,
    free: Tree,
    trees: Tree,
    last_page: u64,
    transaction: u64,
}

impl MetaPage {
    fn read(page: &[u8], number_of: u64) -> Result<Self> {
        let body = &page[PAGE_HEAD..];
        let has_header = number(&page[..8]) == number_of && short(page, 10) == usize::from(META);
        if !has_header || number(&body[..4]) != u64::from(MAGIC) {
            return damage(format!("page {number_of} is not an LMDB meta page"));
        }
        if number(&body[4..8]) != u64::from(VERSION) {
            return damage(format!(
                "its meta page {number_of} has version {}",
                number(&body[4..8])
            ));
        }
        let free = Tree::read(&body[24..24 + TREE_BYTES]);
        let trees = Tree::read(&body[72..72 + TREE_BYTES]);
        let page_bytes = number(&body[24..28]) as usize;
        let has_valid_size = page_bytes.is_power_of_two() && (512..=65_536).contains(&page_bytes);
        let has_valid_trees = free.kind & !NO_SUB_DIR == INTEGER_KEYS && trees.kind == 0;
        if !has_valid_size || !has_valid_trees {
            return damage(format!("its meta page {number_of} is invalid"));
        }
        Ok(Self {
            page_bytes,
            free,
            trees,
            last_page: number(&body[120..128]),
            transaction: number(&body[128..136]),
        })
    }
}

struct Tree {
    kind: u16,
    depth: u16,
    rows: u64,
    root: u64,
}

impl Tree {
    fn read(bytes: &[u8]) -> Self {
        Self {
            kind: short(bytes, 4) as u16,
            depth: short(bytes, 6) as u16,
            rows: number(&bytes[32..40]),
            root: number(&bytes[40..48]),
        }
    }
}

/// A row of a leaf. Its value may come from overflow pages.
struct RowAt<'a> {
    kind: u16,
    key: &'a [u8],
    value: &'a [u8],
}

/// A page to visit, and the bounds of its keys as positions in [`Level::keys`].
struct Visit {
    page: u64,
    low: (usize, usize),
    /// `None` if there is no upper bound.
    high: Option<(usize, usize)>,
}

/// The pages at one depth of a tree.
#[derive(Default)]
struct Level {
    visits: Vec<Visit>,
    keys: Vec<u8>,
}

impl Level {
    fn keep(&mut self, key: &[u8]) -> (usize, usize) {
        self.keys.extend_from_slice(key);
        (self.keys.len() - key.len(), self.keys.len())
    }

    fn key(&self, (from, to): (usize, usize)) -> &[u8] {
        &self.keys[from..to]
    }
}

/// Checks trees level by level, and remembers which pages they use.
struct Walk<'a> {
    file: &'a File,
    page_bytes: usize,
    /// The number of pages according to the meta page.
    pages: usize,
    /// For each page in the file, whether it was reached.
    used: Vec<bool>,
    /// Whether leaves are read, or only marked as used.
    leaves: bool,
}

struct Page<'a> {
    number: u64,
    bytes: &'a [u8],
    /// Number of nodes.
    rows: usize,
}

impl Walk<'_> {
    /// Marks a page as used. Fails if it was used before.
    pub(super) fn take(&mut self, page: u64) -> Result<()> {
        let at = usize::try_from(page).unwrap_or(usize::MAX);
        if at >= self.pages {
            return damage(format!("page {page} is used and not counted"));
        }
        // A page that is not in the file reads as zeros. No page in use does, so it is reported as
        // damaged when it is visited.
        let Some(used) = self.used.get_mut(at) else {
            return Ok(());
        };
        if *used {
            return damage(format!("page {page} is used twice"));
        }
        *used = true;
        Ok(())
    }

    /// Returns the name and the tree of each table.
    pub(super) fn tables(&mut self, tables: &Tree) -> Result<Vec<(String, Tree)>> {
        let mut trees = Vec::new();
        self.tree(tables, "tree of tables", &mut |row| {
            if row.kind != SUB_TREE || row.value.len() != TREE_BYTES {
                return damage("its tree of tables has a row that is not a table".into());
            }
            let name = String::from_utf8_lossy(row.key).into_owned();
            if name == OLD_LAYOUT_TREE {
                return Err(PageError::OlderLayout);
            }
            // A table with a damaged name would be created again, empty.
            if Table::from_name(&name).is_none()
                && ![SECOND_RECORD_TREE, ETCD_SIZE_TREE].contains(&name.as_str())
            {
                return damage(format!("it has an unknown table, {name:?}"));
            }
            trees.push((name, Tree::read(row.value)));
            Ok(())
        })?;
        Ok(trees)
    }

    /// Checks a tree, and calls `each` with its rows. Errors begin with `name`.
    pub(super) fn tree(
        &mut self,
        tree: &Tree,
        name: &str,
        each: &mut dyn FnMut(&RowAt<'_>) -> Result<()>,
    ) -> Result<()> {
        let in_tree = |error| match error {
            PageError::Damage(text) => PageError::Damage(format!("{name}: {text}")),
            other => other,
        };
        self.levels(tree, each).map_err(in_tree)
    }

    fn levels(
        &mut self,
        tree: &Tree,
        each: &mut dyn FnMut(&RowAt<'_>) -> Result<()>,
    ) -> Result<()> {
        if tree.root == NO_PAGE {
            return if tree.rows == 0 && tree.depth == 0 {
                Ok(())
            } else {
                damage("it has no root, and is not empty".into())
            };
        }
        if tree.depth == 0 || tree.depth > DEPTH_MAX {
            return damage(format!("its depth is {}", tree.depth));
        }
        let numbers = tree.kind & INTEGER_KEYS != 0;
        let mut level = Level::default();
        level.visits.push(Visit {
            page: tree.root,
            low: (0, 0),
            high: None,
        });
        for _ in 1..tree.depth {
            level = self.branch_level(level, numbers)?;
        }
        if !self.leaves {
            return level
                .visits
                .iter()
                .try_for_each(|visit| self.take(visit.page));
        }
        let rows = self.leaf_level(level, numbers, each)?;
        if rows != tree.rows {
            return damage(format!("it has {rows} rows, and counts {}", tree.rows));
        }
        Ok(())
    }

    /// Checks one level of branches, and returns the level below it.
    fn branch_level(&mut self, level: Level, numbers: bool) -> Result<Level> {
        let mut below = Level::default();
        self.each_page(&level, BRANCH, |_, visit, page| {
            if page.rows < 2 {
                return damage(format!(
                    "the branch at page {} has {} rows",
                    page.number, page.rows
                ));
            }
            let high = visit.high.map(|high| below.keep(level.key(high)));
            let mut low = below.keep(level.key(visit.low));
            let mut packed = 0;
            for row in 0..page.rows {
                let at = page.row(row)?;
                let head = &page.bytes[at..at + ROW_HEAD];
                let key = page.key(at)?;
                packed += even(ROW_HEAD + key.len());
                // The key of the first node is not used: that node covers all keys below the second
                // one.
                if row > 0 {
                    let next = below.keep(key);
                    if compare(below.key(low), key, numbers).is_ge() {
                        return damage(format!("keys of page {} are not in order", page.number));
                    }
                    below.visits.last_mut().expect("the row before").high = Some(next);
                    low = next;
                }
                let child = number(&head[..6]);
                below.visits.push(Visit {
                    page: child,
                    low,
                    high: None,
                });
            }
            let last = below.visits.last_mut().expect("two rows at least");
            last.high = high;
            if let Some(high) = high
                && compare(below.key(low), below.key(high), numbers).is_ge()
            {
                return damage(format!("keys of page {} are not in order", page.number));
            }
            page.check_filled(packed)
        })?;
        Ok(below)
    }

    /// Checks the leaves and their large values, and returns the number of rows.
    fn leaf_level(
        &mut self,
        level: Level,
        numbers: bool,
        each: &mut dyn FnMut(&RowAt<'_>) -> Result<()>,
    ) -> Result<u64> {
        let mut overflow = Vec::new();
        let mut rows = 0;
        let page_bytes = self.page_bytes;
        let pages_in_file = self.used.len();
        self.each_page(&level, LEAF, |file, visit, page| {
            if page.rows == 0 {
                return damage(format!("the leaf at page {} is empty", page.number));
            }
            let mut packed = 0;
            let mut before = None::<&[u8]>;
            for row in 0..page.rows {
                let at = page.row(row)?;
                let key = page.key(at)?;
                let kind = short(page.bytes, at + 4) as u16;
                let length = number(&page.bytes[at..at + 4]) as usize;
                let is_big = kind & BIG_VALUE != 0;
                let here = if is_big { 8 } else { length };
                let from = at + ROW_HEAD + key.len();
                let Some(value) = page.bytes.get(from..from.saturating_add(here)) else {
                    return damage(format!(
                        "a row of page {} extends beyond the page",
                        page.number
                    ));
                };
                packed += even(ROW_HEAD + key.len() + here);
                let low = before.unwrap_or(level.key(visit.low));
                let ordered = compare(low, key, numbers);
                let is_repeated = before.is_some() && ordered.is_eq();
                if ordered.is_gt() || is_repeated {
                    return damage(format!("keys of page {} are not in order", page.number));
                }
                before = Some(key);
                rows += 1;
                if is_big {
                    let first = number(value);
                    let pages = (PAGE_HEAD + length).div_ceil(page_bytes);
                    if pages > pages_in_file {
                        return damage(format!(
                            "a value of page {} is larger than the file",
                            page.number
                        ));
                    }
                    overflow.push((first, pages as u64));
                    // Only the tree of free pages has such keys, and its values are needed.
                    if numbers {
                        let mut value = vec![0; length];
                        read_at(
                            file,
                            &mut value,
                            (first.saturating_mul(page_bytes as u64))
                                .saturating_add(PAGE_HEAD as u64),
                        )?;
                        each(&RowAt {
                            kind,
                            key,
                            value: &value,
                        })?;
                        continue;
                    }
                }
                each(&RowAt { kind, key, value })?;
            }
            if let (Some(high), Some(last)) = (visit.high, before)
                && compare(last, level.key(high), numbers).is_ge()
            {
                return damage(format!("keys of page {} are not in order", page.number));
            }
            page.check_filled(packed)
        })?;
        self.large_values(overflow)?;
        Ok(rows)
    }

    /// Checks large values, each given as its first page and the number of pages that it needs.
    fn large_values(&mut self, mut overflow: Vec<(u64, u64)>) -> Result<()> {
        let page_bytes = self.page_bytes;
        overflow.sort_unstable();
        for (first, needed) in overflow {
            let mut head = [0; PAGE_HEAD];
            read_at(
                self.file,
                &mut head,
                first.saturating_mul(page_bytes as u64),
            )?;
            let pages = number(&head[12..16]);
            let is_first = number(&head[..8]) == first && short(&head, 10) == usize::from(OVERFLOW);
            if !is_first || pages < needed {
                return damage(format!(
                    "page {first} is not the first of {needed} of a large value"
                ));
            }
            (first..first + pages).try_for_each(|page| self.take(page))?;
        }
        Ok(())
    }

    /// Reads all pages of a level: branches in key order, leaves in file order.
    fn each_page(
        &mut self,
        level: &Level,
        kind: u16,
        mut each: impl FnMut(&File, &Visit, Page<'_>) -> Result<()>,
    ) -> Result<()> {
        let mut order: Vec<&Visit> = level.visits.iter().collect();
        if kind == LEAF {
            order.sort_unstable_by_key(|visit| visit.page);
        }
        let mut buffer = vec![0; self.page_bytes * RUN_PAGES];
        let mut rest = order.as_slice();
        while let Some(first) = rest.first().map(|visit| visit.page) {
            let together = rest
                .iter()
                .zip(0..RUN_PAGES as u64)
                .take_while(|(visit, at)| visit.page == first.wrapping_add(*at));
            let run = together.count();
            rest[..run]
                .iter()
                .try_for_each(|visit| self.take(visit.page))?;
            let bytes = &mut buffer[..self.page_bytes * run];
            read_at(self.file, bytes, first * self.page_bytes as u64)?;
            for (visit, bytes) in rest[..run].iter().zip(bytes.chunks(self.page_bytes)) {
                each(self.file, visit, Page::read(bytes, visit.page, kind)?)?;
            }
            rest = &rest[run..];
        }
        Ok(())
    }
}

impl<'a> Page<'a> {
    fn read(bytes: &'a [u8], page: u64, kind: u16) -> Result<Self> {
        if number(&bytes[..8]) != page || short(bytes, 10) != usize::from(kind) {
            return damage(format!("page {page} has an unexpected number or type"));
        }
        let lower = short(bytes, 12);
        let upper = short(bytes, 14);
        let is_ordered = [PAGE_HEAD, lower, upper, bytes.len()].is_sorted();
        if !is_ordered || !lower.is_multiple_of(2) {
            return damage(format!("the header of page {page} is invalid"));
        }
        Ok(Self {
            number: page,
            bytes,
            rows: (lower - PAGE_HEAD) / 2,
        })
    }

    /// Returns where a node begins. Its header is inside the page.
    #[inline]
    fn row(&self, row: usize) -> Result<usize> {
        let at = short(self.bytes, PAGE_HEAD + 2 * row);
        let is_inside = at >= short(self.bytes, 14) && at + ROW_HEAD <= self.bytes.len();
        if !is_inside || !at.is_multiple_of(2) {
            return damage(format!(
                "row {row} of page {} lies outside of it",
                self.number
            ));
        }
        Ok(at)
    }

    fn key(&self, at: usize) -> Result<&'a [u8]> {
        let key = self
            .bytes
            .get(at + ROW_HEAD..at + ROW_HEAD + short(self.bytes, at + 6));
        match key {
            Some(key) => Ok(key),
            None => damage(format!(
                "a key of page {} extends beyond the page",
                self.number
            )),
        }
    }

    /// Checks that the nodes fill the page up to its end.
    fn check_filled(&self, bytes: usize) -> Result<()> {
        if short(self.bytes, 14) + bytes != self.bytes.len() {
            return damage(format!("the rows of page {} do not fill it", self.number));
        }
        Ok(())
    }
}

/// Rounds up to an even number, because nodes begin at even offsets.
fn even(bytes: usize) -> usize {
    bytes + bytes % 2
}

fn compare(left: &[u8], right: &[u8], numbers: bool) -> Ordering {
    // The empty key sorts before all others.
    if numbers {
        (left.len(), number(left)).cmp(&(right.len(), number(right)))
    } else {
        left.cmp(right)
    }
}
