//! Checks a whole file, as far as its size permits.

use std::{fs::File, io, os::unix::fs::FileExt, path::Path};

use super::{
    layout::{
        BIG_VALUE, MAGIC, MetaPage, PAGE_HEAD, PAGE_SIZES, Result, TreeHeader, damage, newest,
        number, page_error,
    },
    walk::{RowAt, Walk, free_pages, read_at},
};
use crate::backend::{Table, table::meta};

/// In files above this size the leaves are not checked at the start, which would take too long.
/// Scans check them with [`super::check_leaf`].
const LEAVES_BYTES_MAX: u64 = 512 << 20;
/// In files above this size the branches are checked only after the start, by [`check_in_use`].
const BRANCHES_AT_START_BYTES_MAX: u64 = 2 << 30;

/// How much of a file a check reads.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum CheckExtent {
    /// The branches of a file of up to 2 GiB, and the leaves of one of up to 512 MiB.
    Start,
    /// The same, with the branches of a file of any size.
    AllBranches,
    /// Every page that is in use.
    AllPages,
}

/// Checks the trees of the newest commit. A missing or empty file is valid, because LMDB creates a
/// new one.
pub(crate) fn check(path: &Path, extent: CheckExtent) -> Result<()> {
    match File::open(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        file => check_file(&file?, extent, ()),
    }
}

/// Like [`check`], with [`CheckExtent::AllBranches`]. Drops `guard` when it has read the meta pages.
pub(crate) fn check_in_use<G>(file: &File, guard: G) -> Result<()> {
    check_file(file, CheckExtent::AllBranches, guard)
}

/// Whether a file has the tables of [`Table::LATE`]. A missing file has none, and neither has that of etcd,
/// which is still in place while it is converted.
pub(crate) fn has_late_tables(path: &Path) -> crate::backend::Result<bool> {
    let find = |file: File| {
        if !is_state_file(&file)? {
            return Ok(false);
        }
        let metas = read_meta_pages(&file)?;
        let head = newest(&metas)?;
        let tables = walk_of(&file, head, CheckExtent::Start)?.tables(&head.trees)?;
        Ok(tables.iter().any(|(name, _)| name == Table::LATE[0].name()))
    };
    let found = match File::open(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(false),
        file => file.map_err(Into::into).and_then(find),
    };
    found.map_err(|error| page_error(error, &path.display().to_string()))
}

/// Whether either of a file's first two pages is a meta page of LMDB.
///
/// # Errors
/// If the file cannot be read. A file that is too short is no error.
pub fn is_state_file(file: &File) -> io::Result<bool> {
    let mut magic = [0; 4];
    if (PAGE_HEAD + magic.len()) as u64 <= file.metadata()?.len() {
        file.read_exact_at(&mut magic, PAGE_HEAD as u64)?;
    }
    Ok(number(&magic) == u64::from(MAGIC) || page_bytes_of(file).is_some())
}

/// Returns the page size that a meta page of the file states. `None` if both are damaged or cannot
/// be read.
pub(super) fn page_bytes_of(file: &File) -> Option<usize> {
    if let Ok(first) = read_meta_page(file, 0, 0) {
        return Some(first.page_bytes);
    }
    // The second meta page begins at the size that it states.
    let states_size =
        |size: &usize| read_meta_page(file, 1, *size).is_ok_and(|meta| meta.page_bytes == *size);
    PAGE_SIZES.into_iter().find(states_size)
}

fn check_file<G>(file: &File, extent: CheckExtent, guard: G) -> Result<()> {
    if file.metadata()?.len() == 0 {
        return Ok(());
    }
    let metas = read_meta_pages(file)?;
    drop(guard);
    check_commit(file, newest(&metas)?, extent).map(drop)
}

pub(super) fn read_meta_pages(file: &File) -> Result<[MetaPage; 2]> {
    let first = read_meta_page(file, 0, 0)?;
    let second = read_meta_page(file, 1, first.page_bytes)?;
    Ok([first, second])
}

pub(super) fn read_meta_page(file: &File, page: u64, page_bytes: usize) -> Result<MetaPage> {
    let mut bytes = [0; 512];
    read_at(file, &mut bytes, page * page_bytes as u64)?;
    MetaPage::read(&bytes, page)
}

/// Begins a walk through one commit.
fn walk_of<'a>(file: &'a File, head: &MetaPage, extent: CheckExtent) -> Result<Walk<'a>> {
    let length = file.metadata()?.len();
    let page_bytes = head.page_bytes;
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
        whole_values: extent == CheckExtent::AllPages,
    };
    walk.take(0)?;
    walk.take(1)?;
    Ok(walk)
}

/// Like [`check`], for any commit. Returns the stored value of its row `applied`, if it has one.
pub(super) fn check_commit(
    file: &File,
    head: &MetaPage,
    extent: CheckExtent,
) -> Result<Option<Vec<u8>>> {
    let length = file.metadata()?.len();
    let mut walk = walk_of(file, head, extent)?;
    let trees = walk.tables(&head.trees)?;
    let reads_leaves = extent == CheckExtent::AllPages || length <= LEAVES_BYTES_MAX;
    let reads_branches = extent != CheckExtent::Start || length <= BRANCHES_AT_START_BYTES_MAX;
    let mut applied = None;
    for (name, tree) in &trees {
        let is_meta = name == Table::Meta.name();
        walk.leaves = is_meta || reads_leaves;
        if is_meta || reads_branches {
            check_table(&mut walk, name, tree, &mut |row| {
                if is_meta && row.key == meta::APPLIED {
                    applied = Some(row.value.to_vec());
                }
            })?;
        }
    }

    let mut free = Vec::new();
    walk.leaves = true;
    walk.tree(&head.free, "tree of free pages", &mut |row| {
        free_pages(row, &mut free)
    })?;
    // LMDB would extend the file to the counted size. It leaves only free pages unwritten.
    let (pages, held) = (walk.pages, walk.used.len());
    if pages - held > free.len() {
        return damage(format!(
            "its meta page counts {pages} pages, but it has {held}"
        ));
    }
    free.into_iter().try_for_each(|page| walk.take(page))?;
    Ok(applied)
}

fn check_table(
    walk: &mut Walk<'_>,
    name: &str,
    tree: &TreeHeader,
    each: &mut dyn FnMut(&RowAt<'_>),
) -> Result<()> {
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
        each(row);
        Ok(())
    })?;
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::backend::Lmdb;

    /// Regression: the system's page size was used, but LMDB's pages have at most 32 KiB.
    #[test]
    fn either_meta_page_gives_the_page_size() {
        const SIZE_AT: usize = PAGE_HEAD + 24;
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("db");
        drop(Lmdb::open(&path).unwrap());
        let own_size = page_bytes_of(&File::open(&path).unwrap()).unwrap();
        let original = std::fs::read(&path).unwrap();

        for size in PAGE_SIZES {
            for page in 0..2 {
                let mut meta = original[page * own_size..][..512].to_vec();
                meta[SIZE_AT..][..4].copy_from_slice(&(size as u32).to_le_bytes());
                let file = tempfile::tempfile().unwrap();
                file.write_all_at(&meta, (page * size) as u64).unwrap();
                assert_eq!(page_bytes_of(&file), Some(size), "page {page}");
                assert!(is_state_file(&file).unwrap());
            }
        }
    }
}
