//! Leaves out the records that a compaction makes unreadable, while a database is written.
//!
//! A server would delete them only after its start. Until then they count for its quota, and etcd's
//! file does not shrink afterwards. Source of the rule: etcd 3.7,
//! `server/storage/mvcc/key_index.go`.

use std::{
    collections::{HashMap, HashSet},
    io,
};

use quorate_storage::{bbolt::Buckets, revision::Revision};

use super::{buckets::KEY, error::Result};
use crate::mvcc::key_in;

/// The records of a database that remain after a compaction.
pub struct Survivors {
    compact_revision: i64,
    /// The records below the compact revision that are the value of a key at that revision.
    older: HashSet<Revision>,
}

impl Survivors {
    /// Searches the rows that `fill` adds. Memory holds the names of the keys that exist at the
    /// compact revision.
    ///
    /// # Errors
    /// Those of `fill`.
    pub fn find(
        compact_revision: i64,
        fill: impl FnOnce(&mut dyn Buckets) -> Result<()>,
    ) -> Result<Self> {
        let mut search = Search {
            compact_revision,
            has_records: false,
            newest: HashMap::new(),
        };
        fill(&mut search)?;
        Ok(Self {
            compact_revision,
            older: search.newest.into_values().collect(),
        })
    }

    /// Returns a filter that passes all rows on to `file`, except for the unreadable records.
    pub fn filter<'a>(&'a self, file: &'a mut dyn Buckets) -> impl Buckets + 'a {
        Filter {
            survivors: self,
            has_records: false,
            file,
        }
    }

    fn contains(&self, revision: Revision) -> bool {
        revision.main >= self.compact_revision || self.older.contains(&revision)
    }
}

struct Search {
    compact_revision: i64,
    /// Whether the open bucket is that of the records.
    has_records: bool,
    newest: HashMap<Box<[u8]>, Revision>,
}

impl Buckets for Search {
    fn bucket(&mut self, name: &[u8]) -> io::Result<()> {
        self.has_records = name == KEY;
        Ok(())
    }

    fn row(&mut self, key: &[u8], value: &[u8]) -> io::Result<()> {
        if !self.has_records {
            return Ok(());
        }
        let (revision, is_tombstone) = Revision::from_record_key(key).ok_or_else(malformed)?;
        if revision.main > self.compact_revision {
            return Ok(());
        }
        let name = key_in(value).ok_or_else(malformed)?;
        if is_tombstone {
            self.newest.remove(name);
        } else {
            self.newest.insert(name.into(), revision);
        }
        Ok(())
    }
}

struct Filter<'a> {
    survivors: &'a Survivors,
    has_records: bool,
    file: &'a mut dyn Buckets,
}

impl Buckets for Filter<'_> {
    fn bucket(&mut self, name: &[u8]) -> io::Result<()> {
        self.has_records = name == KEY;
        self.file.bucket(name)
    }

    fn row(&mut self, key: &[u8], value: &[u8]) -> io::Result<()> {
        if self.has_records {
            let (revision, _) = Revision::from_record_key(key).ok_or_else(malformed)?;
            if !self.survivors.contains(revision) {
                return Ok(());
            }
        }
        self.file.row(key, value)
    }
}

fn malformed() -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, "a record is malformed")
}
