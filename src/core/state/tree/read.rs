//! Finds nodes and lists directories.

use std::collections::BTreeSet;

use bytes::Bytes;
use prost::Message;
use quorate_storage::backend::Result;

use super::{
    Node, Problem, Scope, Tree, TreeRefusal, path,
    records::{DIRECTORY, Expiry, LAST_WRITE, LastWrite},
};
use crate::{
    key_range::{KeyRange, successor},
    mvcc::{Found, View, decode_record},
};

/// Reads the tree at one revision, as one user sees it.
#[derive(Clone, Copy)]
pub struct Reader<'a> {
    pub tree: &'a Tree,
    pub view: &'a View,
    pub scope: Scope,
}

impl Reader<'_> {
    /// Returns the node at a path. If v3 clients have made both a file and a directory, returns the
    /// file.
    ///
    /// # Errors
    /// If the state file cannot be read, its index is damaged, or a record is damaged or missing.
    pub fn node(self, path: &Bytes) -> Result<Option<Node>> {
        match self.file(path)? {
            Some(file) => Ok(Some(file)),
            None => self.directory(path),
        }
    }

    /// Returns the file at a path.
    ///
    /// # Errors
    /// If the state file cannot be read, its index is damaged, or a record is damaged or missing.
    pub fn file(self, path: &Bytes) -> Result<Option<Node>> {
        if path.is_empty() || !self.scope.has_file(path) {
            return Ok(None);
        }
        self.key(path)?
            .map(|found| self.file_of(path.clone(), &found))
            .transpose()
    }

    /// Returns the directory at a path, without its children.
    ///
    /// # Errors
    /// If the state file cannot be read, or its index is damaged.
    pub fn directory(self, path: &Bytes) -> Result<Option<Node>> {
        if !self.scope.has_directory(path) {
            return Ok(None);
        }
        if path.is_empty() {
            return Ok(Some(Node::directory(Bytes::new(), 0)));
        }
        let node = |created| Node::directory(path.clone(), created);
        match self.directory_created(path) {
            Some(created) => Ok(Some(self.with_expiry(node(created)))),
            None => Ok(self.first_below(path)?.map(node)),
        }
    }

    /// Explains why there is no node at a path.
    ///
    /// # Errors
    /// If the state file cannot be read, its index is damaged, or a record is damaged or missing.
    pub fn why_missing(self, path: &Bytes) -> Result<TreeRefusal> {
        for parent in path::parents(path).filter(|parent| self.scope.has_directory(parent)) {
            if self.directory(&parent)?.is_none() {
                let problem = if self.file(&parent)?.is_some() {
                    Problem::NotDirectory
                } else {
                    Problem::NotFound
                };
                return Ok(problem.at(&parent));
            }
        }
        Ok(Problem::NotFound.at(path))
    }

    /// Adds the children to a directory, sorted and without hidden ones. Subtracts their size from
    /// `bytes_left`. If that reaches 0, the result is incomplete.
    ///
    /// # Errors
    /// If the state file cannot be read, its index is damaged, or a record is damaged or missing.
    pub fn list(self, directory: &mut Node, recursive: bool, bytes_left: &mut usize) -> Result<()> {
        let mut subdirectories = BTreeSet::new();
        let mut add = |path: Bytes, file: Option<&Found>| {
            let child = match file {
                _ if !path::is_valid(&path) || path::is_hidden(&path, &directory.path) => None,
                Some(found) => Some(self.file_of(path, found)?),
                None if subdirectories.insert(path.clone()) => self.directory(&path)?,
                None => None,
            };
            *bytes_left = bytes_left.saturating_sub(child.as_ref().map_or(0, Node::json_bytes));
            directory.children.extend(child);
            Ok(*bytes_left > 0)
        };
        self.scan_keys(&directory.path, &mut add)?;
        self.scan_directories(&directory.path, |path| add(path, None))?;
        directory.children.sort_by(|a, b| a.path.cmp(&b.path));
        directory.children.shrink_to_fit();
        for child in &mut directory.children {
            if recursive && child.is_directory && *bytes_left > 0 {
                self.list(child, true, bytes_left)?;
            }
        }
        Ok(())
    }

    /// Calls `each` with the path of every child that keys make, and the version of a file, until
    /// it returns false. The contents of subdirectories are skipped.
    fn scan_keys(
        self,
        directory: &[u8],
        mut each: impl FnMut(Bytes, Option<&Found>) -> Result<bool>,
    ) -> Result<()> {
        let (start, end) = path::range_below(directory);
        let mut scan = self.view.scan(&KeyRange::Between(start.clone(), end))?;
        while let Some((key, found)) = scan.next_key()? {
            let Some(slash) = (start.len()..key.len()).find(|at| key[*at] == b'/') else {
                if each(Bytes::copy_from_slice(key), Some(found))? {
                    continue;
                }
                break;
            };
            let subdirectory = &key[..slash];
            if !each(Bytes::copy_from_slice(subdirectory), None)? {
                break;
            }
            let (_, after_contents) = path::range_below(subdirectory);
            scan.skip_to(&after_contents)?;
        }
        Ok(())
    }

    /// Like [`Self::scan_keys`], for the children that records of directories make.
    fn scan_directories(
        self,
        directory: &[u8],
        mut each: impl FnMut(Bytes) -> Result<bool>,
    ) -> Result<()> {
        let (start, end) = path::range_below(&path::concat(DIRECTORY, directory));
        let mut next = start.clone();
        while let Some((name, _)) = self.first_record(&next, &end) {
            let slash = (start.len()..name.len()).find(|at| name[*at] == b'/');
            if !each(name.slice(DIRECTORY.len()..slash.unwrap_or(name.len())))? {
                break;
            }
            next = match slash {
                Some(slash) => path::range_below(&name[..slash]).1,
                None => successor(&name),
            };
        }
        Ok(())
    }

    /// Returns the index that created the first node in a directory. `None` if the directory is
    /// empty.
    pub(super) fn first_below(self, path: &[u8]) -> Result<Option<i64>> {
        let (start, end) = path::range_below(path);
        if let Some((_, found)) = self.view.scan(&KeyRange::Between(start, end))?.next_key()? {
            return Ok(Some(found.version.create));
        }
        let (start, end) = path::range_below(&path::concat(DIRECTORY, path));
        Ok(self.first_record(&start, &end).map(|(_, created)| created))
    }

    /// Returns the write of the tree that created this revision, if there is one.
    pub fn write_at(self, main: i64) -> Option<LastWrite> {
        let records = self.tree.records.read();
        let (_, record) = records
            .get(LAST_WRITE, main)
            .filter(|(changed, _)| *changed == main)?;
        LastWrite::decode(record.value.clone()).ok()
    }

    /// Returns the index that created the record of a directory.
    pub(super) fn directory_created(self, path: &[u8]) -> Option<i64> {
        self.tree
            .records
            .read()
            .directory_created(path, self.view.upper().main)
    }

    pub(super) fn expiry(self, path: &[u8]) -> Option<Expiry> {
        let records = self.tree.records.read();
        records.expiry(path, self.view.upper().main)
    }

    /// Returns the version of a key, if the key exists.
    pub(super) fn key(self, key: &Bytes) -> Result<Option<Found>> {
        self.view.get(key)
    }

    /// Returns the name of the first record in `[start, end)`, and the index that created it.
    fn first_record(self, start: &[u8], end: &[u8]) -> Option<(Bytes, i64)> {
        let records = self.tree.records.read();
        records
            .scan(start, self.view.upper().main, |name| name < end)
            .next()
            .map(|record| (record.name.clone(), record.created))
    }

    fn file_of(self, path: Bytes, found: &Found) -> Result<Node> {
        let value = Some(decode_record(self.view.record(found)?, found.revision)?.value);
        Ok(self.with_expiry(Node {
            path,
            value,
            modified: found.revision.main,
            created: found.version.create,
            ..Node::default()
        }))
    }

    fn with_expiry(self, node: Node) -> Node {
        Node {
            expires_millis: self.expires(&node.path, node.modified),
            ..node
        }
    }

    /// Returns when the node with this path and index expires.
    fn expires(self, path: &[u8], modified: i64) -> Option<u64> {
        self.expiry(path)
            .filter(|expiry| expiry.modified == modified)
            .map(|expiry| expiry.at_millis)
    }
}
