//! Checks a whole file, as far as its size permits.

use std::{fs::File, io, os::unix::fs::FileExt, path::Path};

use super::{
    layout::{BIG_VALUE, MAGIC, MetaPage, PAGE_HEAD, Result, Tree, damage, newest, number},
    walk::{Walk, free_pages, read_at},
};

/// In files above this size the leaves are not checked at the start, which would take too long.
/// Scans check them with [`super::check_leaf`].
const LEAVES_BYTES_MAX: u64 = 512 << 20;
/// In files above this size the branches are checked only after the start, by [`check_in_use`].
const BRANCHES_AT_START_BYTES_MAX: u64 = 2 << 30;
/// Checks the trees of the newest commit. A missing or empty file is valid, because LMDB creates a
/// new one.
pub(crate) fn check(path: &Path) -> Result<()> {
    check_path(path, LEAVES_BYTES_MAX, BRANCHES_AT_START_BYTES_MAX)
}

/// Like [`check`], with the branches of files of any size. Drops `guard` when it has read the meta
/// pages.
pub(crate) fn check_in_use<G>(file: &File, guard: G) -> Result<()> {
    check_file(file, LEAVES_BYTES_MAX, u64::MAX, guard)
}

/// Like [`check`], but includes the leaves of files of any size.
pub(crate) fn check_all(path: &Path) -> Result<()> {
    check_path(path, u64::MAX, u64::MAX)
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
