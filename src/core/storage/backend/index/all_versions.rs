//! Reads both trees as one list.

use super::{
    super::{DurableRead, Result},
    entry::{Entry, IndexTree},
    read::Cursor,
};

/// Iterates over all versions with their keys: by key, then from newest to oldest.
pub struct AllVersions<'a> {
    /// The current tree and the history, each with its next entry.
    trees: [(Cursor<'a>, Option<Entry>); 2],
}

impl<'a> AllVersions<'a> {
    /// Begins at the first key.
    ///
    /// # Errors
    /// If a node of the index cannot be read, or is damaged or missing.
    pub fn new(disk: &'a dyn DurableRead) -> Result<Self> {
        let open = |tree| -> Result<_> {
            let mut cursor = Cursor::new(disk, tree, &[], None)?;
            let first = cursor.next_entry(|_| true)?;
            Ok((cursor, first))
        };
        Ok(Self {
            trees: [open(IndexTree::Current)?, open(IndexTree::History)?],
        })
    }
}

impl Iterator for AllVersions<'_> {
    type Item = Result<(Vec<u8>, Entry)>;

    fn next(&mut self) -> Option<Self::Item> {
        // Of equal keys this takes the first, which is the current version.
        let (cursor, next) = self
            .trees
            .iter_mut()
            .filter(|(_, next)| next.is_some())
            .min_by(|(a, _), (b, _)| a.key().cmp(b.key()))?;
        let found = (cursor.key().to_vec(), next.take()?);
        match cursor.next_entry(|_| true) {
            Ok(following) => *next = following,
            Err(error) => return Some(Err(error)),
        }
        Some(Ok(found))
    }
}
