//! Derives events from the history of the store, so they are equal on all members and after
//! restarts.
//!
//! A revision has at most one event for a wait, because clients continue with the next index.
//!
//! | revision | event |
//! |---|---|
//! | a write of the tree | as its [`LastWrite`] says |
//! | a v3 write of one matching key | `set` or `delete` |
//! | a v3 write of several matching keys | `update` of the watched directory, with these keys as children |

use std::collections::BTreeSet;

use bytes::Bytes;
use quorate_storage::{backend::Result, revision::Revision};

use super::{Action, Event, Node, Reader, Scope, path, records::LastWrite};
use crate::{
    key_range::KeyRange,
    mvcc::{View, key_in},
};

/// Limits for the children of an event. Above them it has none, and the client must read the
/// directory.
const CHILDREN_MAX: usize = 1000;
const CHILDREN_BYTES_MAX: usize = 4 * 1024 * 1024;

/// Selects the events for a wait.
#[derive(Clone)]
pub struct EventFilter {
    pub path: Bytes,
    pub recursive: bool,
    /// Hidden nodes, whose names begin with `_`, match up to this revision. etcd shows them only in
    /// events from before the wait began.
    pub hidden_until: i64,
    pub scope: Scope,
}

impl EventFilter {
    /// Returns the event of the reader's revision, if it matches. The reader must have this scope.
    ///
    /// # Errors
    /// If the state file cannot be read, its index is damaged, or a record is damaged or missing.
    pub fn event(&self, now: Reader<'_>) -> Result<Option<Event>> {
        match now.write_at(now.view.upper().main) {
            Some(write) => self.of_tree_write(now, &write),
            None => self.of_v3_write(now),
        }
    }

    /// Returns this watch's event for a write to the tree, or `None` if the watch gets no event.
    fn of_tree_write(&self, now: Reader<'_>, write: &LastWrite) -> Result<Option<Event>> {
        let action = write.action();
        let revision = now.view.upper().main;
        if !write.is_event {
            return Ok(None);
        }
        if self.matches(&write.path, revision) {
            // A directory can replace a file. A user who sees only the file sees a deletion.
            if !self.scope.permits(&write.path, write.is_directory) {
                return self.of_v3_write(now);
            }
            return describe(now, action, &write.path, write.is_directory).map(Some);
        }
        let deletes_parent =
            action.deletes() && write.is_directory && path::is_below(&self.path, &write.path);
        if !deletes_parent {
            return Ok(None);
        }
        if self.scope.has_directory(&write.path) {
            return describe(now, action, &write.path, true).map(Some);
        }
        // The user may not see the deleted parent, so the event names the watched node.
        match read_before(now, |tree| tree.node(&self.path))? {
            Some(node) => Ok(Some(Event {
                action,
                node: node.deleted(revision),
                previous: Some(node),
            })),
            None => self.of_v3_write(now),
        }
    }

    /// Returns one event for the watched files that a revision changed, or `None` if there are
    /// none. Several files become one update of the directory, which lists no children if they
    /// exceed `CHILDREN_MAX` or `CHILDREN_BYTES_MAX`.
    fn of_v3_write(&self, now: Reader<'_>) -> Result<Option<Event>> {
        let revision = now.view.upper().main;
        let paths = self.changed_files(now.view)?;
        let Some(first) = paths.first() else {
            return Ok(None);
        };
        if paths.len() == 1 {
            let action = if now.key(first)?.is_some() {
                Action::Set
            } else {
                Action::Delete
            };
            return describe(now, action, first, false).map(Some);
        }
        let mut node = Node::directory(self.path.clone(), revision);
        let mut bytes = 0;
        for path in paths {
            let file = now.file(&path)?;
            let child = file.unwrap_or(Node {
                path,
                modified: revision,
                ..Node::default()
            });
            bytes += child.json_bytes();
            if bytes > CHILDREN_BYTES_MAX || node.children.len() == CHILDREN_MAX {
                node.children.clear();
                break;
            }
            node.children.push(child);
        }
        Ok(Some(Event {
            action: Action::Update,
            node,
            previous: None,
        }))
    }

    /// Returns the matching files that the view's revision changed. Stops above [`CHILDREN_MAX`].
    fn changed_files(&self, view: &View) -> Result<BTreeSet<Bytes>> {
        let revision = view.upper().main;
        let matches = |key: &[u8]| {
            self.matches(key, revision) && path::is_valid(key) && self.scope.has_file(key)
        };
        let mut paths = BTreeSet::new();
        if self.recursive {
            view.records(Revision::new(revision, 0), |_, _, record| {
                if let Some(key) = key_in(record)
                    && matches(key)
                {
                    paths.insert(Bytes::copy_from_slice(key));
                }
                Ok(paths.len() <= CHILDREN_MAX)
            })?;
        } else if matches(&self.path) {
            let found = view.changes(&KeyRange::One(self.path.clone()), revision, usize::MAX)?;
            if found.is_some_and(|(changes, _)| !changes.is_empty()) {
                paths.insert(self.path.clone());
            }
        }
        Ok(paths)
    }

    fn matches(&self, changed: &[u8], revision: i64) -> bool {
        let is_shown = || revision <= self.hidden_until || !path::is_hidden(changed, &self.path);
        self.path == changed
            || (self.recursive && path::is_below(changed, &self.path) && is_shown())
    }
}

/// Builds the event for a node, from the tree at the reader's revision and at the one before.
fn describe(now: Reader<'_>, action: Action, path: &Bytes, is_directory: bool) -> Result<Event> {
    let find = |tree: Reader<'_>| {
        if is_directory {
            tree.directory(path)
        } else {
            tree.file(path)
        }
    };
    let previous = read_before(now, |tree| {
        if action == Action::Set {
            tree.file(path)
        } else {
            find(tree)
        }
    })?;
    let current = if action.deletes() { None } else { find(now)? };
    let created = previous.as_ref().map_or(0, |previous| previous.created);
    let node = current.unwrap_or_else(|| Node {
        path: path.clone(),
        is_directory,
        created,
        ..Node::default()
    });
    Ok(Event {
        action,
        node: Node {
            modified: now.view.upper().main,
            ..node
        },
        previous,
    })
}

/// Reads a node as it was one revision earlier. `None` also if that is compacted.
fn read_before(
    now: Reader<'_>,
    read: impl Fn(Reader<'_>) -> Result<Option<Node>>,
) -> Result<Option<Node>> {
    Ok(now
        .tree
        .read_at(now.view.upper().main - 1, now.scope, read)?
        .ok()
        .and_then(|(node, _)| node))
}
