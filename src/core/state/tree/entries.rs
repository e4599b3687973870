//! Directories and TTLs as [`TreeEntry`]s, with which commands copy them together with their keys.
//!
//! The key of an entry is the path of a file, or the path of a directory with a final slash. So a
//! prefix of keys selects the directories that hold only such keys, and both are renamed alike.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use prost::Message;
use quorate_proto::storage::{
    ReadTreeRequest, ReadTreeResponse, TreeChangesRequest, TreeChangesResponse, TreeEntry,
    TreeRevision, tree_entry::Action,
};
pub use quorate_proto::tree_path::is_entry_key;
use quorate_storage::backend::BackendError;

use super::{
    KeyChange, Reader, Records, path,
    records::{DIRECTORY, EXPIRY, Expiry},
};
use crate::{mvcc::RevisionRefusal, refusal::Refusal};

/// A response ends after about this many bytes of records, but never within a revision.
const PAGE_BYTES: usize = 512 * 1024;
/// The bytes that a record counts for a page, besides its name.
const RECORD_BYTES: usize = 64;

/// Returns the path of the directory that the key of an entry names. `None` for a file.
pub fn directory_path(key: &Bytes) -> Option<Bytes> {
    key.strip_suffix(b"/").map(|path| key.slice_ref(path))
}

impl Records {
    /// Returns a page of entries at `request.revision`, which the store must have.
    ///
    /// # Errors
    /// [`RevisionRefusal::Compacted`] if the records of that revision are no longer kept, and the
    /// requested keys or prefix can have entries.
    pub fn read(&self, request: &ReadTreeRequest) -> Result<ReadTreeResponse, RevisionRefusal> {
        let ReadTreeRequest {
            prefix,
            keys,
            revision,
            page,
        } = request;
        let mut response = ReadTreeResponse {
            revision: *revision,
            ..ReadTreeResponse::default()
        };
        let selected = if keys.is_empty() {
            std::slice::from_ref(prefix)
        } else {
            &keys[..]
        };
        if *revision < self.oldest() && selected.iter().any(|key| may_have_entries(key)) {
            return Err(RevisionRefusal::Compacted);
        }
        if page.is_empty() {
            let mut found = BTreeMap::new();
            let directories = selected
                .iter()
                .flat_map(|key| self.directories_of(key, *revision));
            let files = keys.iter().filter_map(|key| self.file(key, *revision));
            for entry in directories.chain(files) {
                found.insert(entry.key.clone(), entry);
            }
            response.entries.extend(found.into_values());
        }
        if keys.is_empty() {
            self.read_prefix(prefix, page, &mut response);
        }
        Ok(response)
    }

    /// Returns a page of the changes up to revision `last`, which must be applied completely.
    ///
    /// # Errors
    /// [`RevisionRefusal::Compacted`] if some changes after `request.after` are no longer kept, and
    /// the request could match them.
    pub fn read_changes(
        &self,
        request: &TreeChangesRequest,
        last: i64,
    ) -> Result<TreeChangesResponse, RevisionRefusal> {
        let mut response = TreeChangesResponse {
            revisions: Vec::new(),
            revision: last,
        };
        if !request.as_stored && !may_have_entries(&request.prefix) {
            return Ok(response);
        }
        if request.after < self.oldest() - 1 {
            return Err(RevisionRefusal::Compacted);
        }
        let mut changes = self
            .changes_after(request.after)
            .take_while(|(main, _)| *main <= last)
            .peekable();
        let mut bytes = 0;
        while let Some(&(main, _)) = changes.peek() {
            if bytes >= PAGE_BYTES {
                response.revision = main - 1;
                break;
            }
            let mut records = Vec::new();
            while let Some((_, record)) = changes.next_if(|(at, _)| *at == main) {
                bytes += RECORD_BYTES + record.name.len();
                records.push(record);
            }
            let mut changed = TreeRevision {
                revision: main,
                ..TreeRevision::default()
            };
            if request.as_stored {
                changed.records = records
                    .iter()
                    .map(|record| record.encode_to_vec().into())
                    .collect();
            } else {
                let paths: BTreeSet<_> = records
                    .iter()
                    .filter_map(|record| path_in(&record.name))
                    .collect();
                changed.entries = paths
                    .iter()
                    .flat_map(|path| self.changed_entries(path, main, &request.prefix))
                    .collect();
            }
            if !(changed.records.is_empty() && changed.entries.is_empty()) {
                response.revisions.push(changed);
            }
        }
        Ok(response)
    }

    /// Adds the entries whose paths begin with `prefix`, from the record with the name `page` on.
    fn read_prefix(&self, prefix: &[u8], page: &Bytes, response: &mut ReadTreeResponse) {
        let main = response.revision;
        let mut bytes = 0;
        for kind in [DIRECTORY, EXPIRY] {
            let first = path::concat(kind, prefix);
            for record in self.scan(page.max(&first), main, |name| name.starts_with(&first)) {
                if bytes >= PAGE_BYTES {
                    response.next_page = record.name.clone();
                    return;
                }
                bytes += RECORD_BYTES + record.name.len();
                let path = record.name.slice(kind.len()..);
                response.entries.extend(if kind == DIRECTORY {
                    self.directory(&path, main)
                } else {
                    self.file(&path, main)
                });
            }
        }
    }

    /// Returns the directory that `key` names, and those above it that have a TTL.
    fn directories_of(&self, key: &Bytes, main: i64) -> impl Iterator<Item = TreeEntry> {
        let directories = path::parents(key)
            .take(path::DEPTH_MAX)
            .filter_map(move |path| self.directory(&path, main));
        directories.filter(|directory| directory.key == *key || directory.expires_millis.is_some())
    }

    /// Returns what revision `main` has changed at a path, as far as it concerns the keys with
    /// `prefix`.
    fn changed_entries(
        &self,
        path: &Bytes,
        main: i64,
        prefix: &[u8],
    ) -> impl Iterator<Item = TreeEntry> + use<> {
        let file = self
            .file(path, main)
            .filter(|file| file.revision == main && file.key.starts_with(prefix));
        let before = self.directory(path, main - 1);
        let replaced_millis = before.as_ref().and_then(|before| before.expires_millis);
        let directory = match self.directory(path, main) {
            now if now == before => None,
            Some(now) => Some(TreeEntry {
                replaced_millis,
                ..now
            }),
            None => before.map(|before| TreeEntry {
                key: before.key,
                action: Action::Remove.into(),
                ..TreeEntry::default()
            }),
        };
        let is_selected = |directory: &TreeEntry| {
            let is_expiring_parent =
                prefix.starts_with(&directory.key) && directory.expires_millis.is_some();
            directory.key.starts_with(prefix) || is_expiring_parent
        };
        directory.filter(is_selected).into_iter().chain(file)
    }

    fn directory(&self, path: &[u8], main: i64) -> Option<TreeEntry> {
        let created = self.directory_created(path, main)?;
        let expires_millis = self
            .expiry(path, main)
            .filter(|expiry| expiry.modified == created)
            .map(|expiry| expiry.at_millis);
        Some(TreeEntry {
            key: path::concat(path, b"/"),
            expires_millis,
            revision: created,
            ..TreeEntry::default()
        })
    }

    /// Returns the entry for the TTL at a path, unless that TTL belongs to a directory.
    fn file(&self, path: &Bytes, main: i64) -> Option<TreeEntry> {
        let Expiry {
            at_millis,
            modified,
        } = self.expiry(path, main)?;
        let is_of_directory = self
            .directory(path, main)
            .is_some_and(|directory| directory.expires_millis.is_some());
        let entry = TreeEntry {
            key: path.clone(),
            expires_millis: Some(at_millis),
            revision: modified,
            ..TreeEntry::default()
        };
        (!is_of_directory).then_some(entry)
    }
}

/// Plans the changes of records for entries, at the revision after that of `tree`. `writes` has the
/// keys that this revision puts (`Some`) or deletes (`None`).
///
/// A path has one TTL, which names its node by a revision. So [`Refusal::SharedTtl`] is returned if
/// a file and a directory with the same path would both have a TTL, or would get the same revision.
pub(crate) fn plan<'a>(
    tree: Reader<'_>,
    entries: impl Iterator<Item = &'a TreeEntry>,
    writes: &BTreeMap<Bytes, Option<usize>>,
) -> Result<Result<Vec<KeyChange>, Refusal>, BackendError> {
    let records = tree.tree.records.read();
    let mut plan = EntryPlan {
        tree,
        records: &records,
        main: tree.view.upper().main,
        writes,
        changes: Vec::new(),
        ttls: BTreeMap::new(),
    };
    for entry in entries {
        let verdict = match directory_path(&entry.key) {
            Some(path) => plan.add_directory(path, entry)?,
            None => plan.add_file(entry)?,
        };
        if let Err(refusal) = verdict {
            return Ok(Err(refusal));
        }
    }
    let mut changes = plan.changes;
    for (path, expiry) in plan.ttls {
        changes.push(KeyChange::Put(
            path::concat(EXPIRY, &path),
            expiry.encode_to_vec().into(),
        ));
    }
    Ok(Ok(changes))
}

type Verdict = Result<(), Refusal>;

/// The changes for the entries so far.
struct EntryPlan<'a> {
    tree: Reader<'a>,
    records: &'a Records,
    /// The main revision before the changes.
    main: i64,
    writes: &'a BTreeMap<Bytes, Option<usize>>,
    changes: Vec<KeyChange>,
    /// The new TTLs by path. They are written after the other changes.
    ttls: BTreeMap<Bytes, Expiry>,
}

impl EntryPlan<'_> {
    fn add_directory(&mut self, path: Bytes, entry: &TreeEntry) -> Result<Verdict, BackendError> {
        let before = self.records.directory(&path, self.main);
        if entry.action() == Action::Remove {
            self.changes
                .push(KeyChange::Delete(path::concat(DIRECTORY, &path)));
        } else if before.is_none() {
            if self.is_put(&path) {
                return Ok(Err(Refusal::SharedTtl));
            }
            self.changes
                .push(KeyChange::Put(path::concat(DIRECTORY, &path), Bytes::new()));
        }

        let ttl_before = before.as_ref().and_then(|before| before.expires_millis);
        let ttl = match entry.action() {
            Action::Keep if before.is_some() => ttl_before,
            Action::Keep | Action::Set => entry.expires_millis,
            Action::Remove => None,
        };
        if ttl == ttl_before {
            return Ok(Ok(()));
        }
        let Some(at_millis) = ttl else {
            self.changes
                .push(KeyChange::Delete(path::concat(EXPIRY, &path)));
            return Ok(Ok(()));
        };
        let file_keeps_ttl = !self.writes.contains_key(&path) && self.ttl_of_file(&path)?.is_some();
        if file_keeps_ttl {
            return Ok(Err(Refusal::SharedTtl));
        }
        let created = before.map_or(self.main + 1, |before| before.revision);
        Ok(self.set_ttl(path, at_millis, created))
    }

    /// Gives a file its TTL. The entry has no effect unless this revision puts the file.
    fn add_file(&mut self, entry: &TreeEntry) -> Result<Verdict, BackendError> {
        if !self.is_put(&entry.key) {
            return Ok(Ok(()));
        }
        let ttl = if entry.action() == Action::Keep {
            self.ttl_of_file(&entry.key)?
        } else {
            entry.expires_millis
        };
        let Some(at_millis) = ttl else {
            return Ok(Ok(()));
        };
        let directory = self.records.directory(&entry.key, self.main);
        if directory.is_some_and(|directory| directory.expires_millis.is_some()) {
            return Ok(Err(Refusal::SharedTtl));
        }
        Ok(self.set_ttl(entry.key.clone(), at_millis, self.main + 1))
    }

    fn set_ttl(&mut self, path: Bytes, at_millis: u64, modified: i64) -> Verdict {
        let expiry = Expiry {
            at_millis,
            modified,
        };
        match self.ttls.insert(path, expiry) {
            Some(_) => Err(Refusal::SharedTtl),
            None => Ok(()),
        }
    }

    fn is_put(&self, path: &Bytes) -> bool {
        self.writes.get(path).is_some_and(Option::is_some)
    }

    /// Returns when a file expires. A TTL counts only for the version with which it was written.
    fn ttl_of_file(&self, path: &Bytes) -> Result<Option<u64>, BackendError> {
        let Some(file) = self.records.file(path, self.main) else {
            return Ok(None);
        };
        match self.tree.key(path)? {
            Some(found) if found.revision.main == file.revision => Ok(file.expires_millis),
            _ => Ok(None),
        }
    }
}

fn may_have_entries(prefix: &[u8]) -> bool {
    prefix.is_empty() || prefix.starts_with(b"/")
}

/// Returns the path in the name of a directory's record or of a TTL.
fn path_in(name: &Bytes) -> Option<Bytes> {
    name.strip_prefix(DIRECTORY)
        .or_else(|| name.strip_prefix(EXPIRY))
        .map(|path| name.slice_ref(path))
}
