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
//!   by a shorter one within a transaction (LMDB 0.9.70, `mdb.c`, `_mdb_cursor_put`). See
//!   `findings/lmdb-free-list-spare-page.sh`.
//! - No page is used twice. Free pages count as used.
//! - The transaction numbers of the two meta pages are consecutive.
//!
//! ```text
//! page     number 8 | unused 2 | kind 2 | end of node table 2 | start of nodes 2 |
//!          node table 2 .. | free | nodes ..
//!          (overflow pages hold one large value: number 8 | unused 2 | kind 2 | count 4 | value)
//! node     length or page, low 2 | high 2 | kind, or page's highest 2 | key length 2 | key |
//!          value, or its page 8
//! tree     unused 4 | kind 2 | depth 2 | branches 8 | leaves 8 | overflow pages 8 | rows 8 |
//!          root 8
//! meta     (after a 16-byte page header) magic 4 | version 4 | unused 16 |
//!          tree of free pages, whose `unused` is the page size |
//!          tree of tables | last page 8 | transaction 8
//! ```
//!
//! All numbers are little-endian. Leaves are read in file order, which is fast on disks with
//! read-ahead.

mod branch;
pub(super) mod commits;
mod file;
mod gaps;
mod layout;
mod leaf;
pub(super) mod salvage;
mod walk;

pub(super) use branch::{Border, LeafFinder};
pub(crate) use file::has_late_tables;
pub use file::{CheckExtent, is_state_file};
pub(super) use file::{check, check_in_use};
pub(super) use gaps::surplus_leaves;
pub(super) use layout::{PAGE_HEAD, new_page_bytes, page_error};
pub(super) use leaf::{
    bytes_in_leaf, check_large_value, check_leaf, large_values_after, page_number,
};
