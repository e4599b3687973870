//! Finds nodes and lists directories.

use std::collections::BTreeSet;

use bytes::Bytes;

use super::{
    Node, Problem, Scope, TreeRefusal, path,
    records::{self, DIRECTORY, EXPIRY, Expiry},
};
use crate::{
    key_range::KeyRange,
    mvcc::{Found, View, decode_record},
};
use quorate_storage::backend::Result;

/// The prefixes of the keys that imply their parent directories: files, and records of directories.
const NODE_PREFIXES: [&[u8]; 2] = [b"", DIRECTORY];

/// Reads the tree at one revision, as one user sees it.
#[derive(Clone, Copy)]
pub struct Reader<'a> {
    pub view: &'a View,
    pub scope: Scope,
}

impl Reader<'_> {
    /// Returns the node at a path. If v3 clients have made both a file and a directory, returns the
    /// file.
    pub fn node(self, path: &Bytes) -> Result<Option<Node>> {
        match self.file(path)? {
            Some(file) => Ok(Some(file)),
            None => self.directory(path),
        }
    }

    /// Returns the file at a path.
    pub fn file(self, path: &Bytes) -> Result<Option<Node>> {
        if path.is_empty() || !self.scope.has_file(path) {
            return Ok(None);
        }
        records::find(self.view, path)?.map(|found| self.file_of(path.clone(), &found)).transpose()
    }

    /// Returns the directory at a path, without its children.
    pub fn directory(self, path: &Bytes) -> Result<Option<Node>> {
        if !self.scope.has_directory(path) {
            return Ok(None);
        }
        if path.is_empty() {
            return Ok(Some(Node::directory(Bytes::new(), 0)));
        }
        let node = |found: Found| Node::directory(path.clone(), found.version.create);
        match self.directory_record(path)? {
            Some(found) => self.with_expiry(node(found)).map(Some),
            None => Ok(self.first_below(path)?.map(node)),
        }
    }

    /// Explains why there is no node at a path.
    pub fn why_missing(self, path: &Bytes) -> Result<TreeRefusal> {
        for parent in path::parents(path).filter(|parent| self.scope.has_directory(parent)) {
            if self.directory(&parent)?.is_none() {
                let problem = if self.file(&parent)?.is_some() { Problem::NotDirectory } else { Problem::NotFound };
                return Ok(problem.at(&parent));
            }
        }
        Ok(Problem::NotFound.at(path))
    }

    /// Adds the children to a directory, sorted and without hidden ones. Subtracts their size from
    /// `bytes_left`. If that reaches 0, the result is incomplete.
    pub fn list(self, directory: &mut Node, recursive: bool, bytes_left: &mut usize) -> Result<()> {
        let mut subdirectories = BTreeSet::new();
        for prefix in NODE_PREFIXES {
            self.scan_children(prefix, &directory.path, |path, file| {
                let child = match file {
                    Some(found) => Some(self.file_of(path, found)?),
                    None if subdirectories.insert(path.clone()) => self.directory(&path)?,
                    None => None,
                };
                *bytes_left = bytes_left.saturating_sub(child.as_ref().map_or(0, Node::json_bytes));
                directory.children.extend(child);
                Ok(*bytes_left > 0)
            })?;
        }
        directory.children.sort_by(|a, b| a.path.cmp(&b.path));
        directory.children.shrink_to_fit();
        for child in &mut directory.children {
            if recursive && child.is_directory && *bytes_left > 0 {
                self.list(child, true, bytes_left)?;
            }
        }
        Ok(())
    }

    /// Calls `each` with the path of every child, and the version of a file, until it returns false.
    /// The contents of subdirectories are skipped.
    fn scan_children(
        self,
        prefix: &[u8],
        directory: &[u8],
        mut each: impl FnMut(Bytes, Option<&Found>) -> Result<bool>,
    ) -> Result<()> {
        let (start, end) = path::range_below(&path::concat(prefix, directory));
        let mut scan = self.view.scan(&KeyRange::Between(start.clone(), end))?;
        while let Some((key, found)) = scan.next_key(self.view.upper())? {
            let slash = (start.len()..key.len()).find(|at| key[*at] == b'/');
            let child = key.slice(prefix.len()..slash.unwrap_or(key.len()));
            let file = (prefix.is_empty() && slash.is_none()).then_some(&found);
            if path::is_valid(&child) && !path::is_hidden(&child, directory) && !each(child, file)? {
                break;
            }
            if let Some(slash) = slash {
                let (_, after_contents) = path::range_below(&key[..slash]);
                scan.skip_to(after_contents)?;
            }
        }
        Ok(())
    }

    /// Returns a key in a directory, or `None` if the directory is empty.
    pub(super) fn first_below(self, path: &[u8]) -> Result<Option<Found>> {
        for prefix in NODE_PREFIXES {
            let (start, end) = path::range_below(&path::concat(prefix, path));
            if let Some((_, found)) = self.view.scan(&KeyRange::Between(start, end))?.next_key(self.view.upper())? {
                return Ok(Some(found));
            }
        }
        Ok(None)
    }

    pub(super) fn directory_record(self, path: &[u8]) -> Result<Option<Found>> {
        records::find(self.view, &path::concat(DIRECTORY, path))
    }

    pub(super) fn expiry(self, path: &[u8]) -> Result<Option<Expiry>> {
        records::find(self.view, &path::concat(EXPIRY, path))?.map_or(Ok(None), |found| records::decode(self.view, &found))
    }

    fn file_of(self, path: Bytes, found: &Found) -> Result<Node> {
        let value = Some(decode_record(self.view.record(found)?, found.revision)?.value);
        self.with_expiry(Node { path, value, modified: found.revision.main, created: found.version.create, ..Node::default() })
    }

    fn with_expiry(self, node: Node) -> Result<Node> {
        let expiry = self.expiry(&node.path)?.filter(|expiry| expiry.modified == node.modified);
        Ok(Node { expires_millis: expiry.map(|expiry| expiry.at_millis), ..node })
    }
}
