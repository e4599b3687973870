//! The keys and the records together, and consistent reads of both.

use std::sync::Arc;

use parking_lot::RwLock;
use quorate_storage::backend::{Result, Table};

use super::{Reader, Records, Scope};
use crate::mvcc::{MvccStore, RevisionRefusal, View};

/// How often a read of the current revision is repeated because the records were replaced.
const READ_ATTEMPTS: usize = 3;

/// The tree, shared by the apply thread and readers.
pub struct Tree {
    store: Arc<MvccStore>,
    /// Apply changes them before it publishes a revision. Readers lock them for single lookups.
    pub records: RwLock<Records>,
}

impl Tree {
    /// Reads the records of a store that has no changes in memory.
    ///
    /// # Errors
    /// `BackendError::Damaged` if a row of the tree is malformed, or is newer than the store's
    /// revision. Also fails if the state file cannot be read.
    pub fn load(store: Arc<MvccStore>) -> Result<Self> {
        let view = View::new(store.backend().state(), store.current_revision());
        let stored = Records::from_rows(view.disk()?.scan(Table::Tree, &[])?, view.upper().main)?;
        Ok(Self {
            records: RwLock::new(stored),
            store,
        })
    }

    /// Like [`MvccStore::read_at`]. A revision whose records are forgotten counts as compacted.
    ///
    /// # Errors
    /// The inner error is [`RevisionRefusal::Compacted`] if the revision is compacted, and
    /// [`RevisionRefusal::Future`] if it does not exist yet. The outer error is that of `read`.
    pub fn read_at<T>(
        &self,
        revision: i64,
        scope: Scope,
        mut read: impl FnMut(Reader<'_>) -> Result<T>,
    ) -> Result<std::result::Result<(T, i64), RevisionRefusal>> {
        let attempts = if revision > 0 { 1 } else { READ_ATTEMPTS };
        for _ in 0..attempts {
            let checked = |view: &View| {
                let given = read(Reader {
                    tree: self,
                    view,
                    scope,
                })?;
                Ok((view.upper().main >= self.records.read().oldest()).then_some(given))
            };
            match self.store.read_at(revision, checked)? {
                Ok((Some(given), current)) => return Ok(Ok((given, current))),
                Ok((None, _)) => {}
                Err(refusal) => return Ok(Err(refusal)),
            }
        }
        Ok(Err(RevisionRefusal::Compacted))
    }
}
