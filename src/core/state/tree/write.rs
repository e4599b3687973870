//! Checks a write against the tree, and plans its changes. The rules are those of etcd 3.4.
//! etcd 3.7 still has the v2 store, in `server/etcdserver/api/v2store/store.go`.

use bytes::Bytes;
use prost::Message;
use quorate_storage::backend::BackendError;

use super::{
    Action, Event, Node, Problem, Reader, Scope, TreeRefusal, path,
    records::{DIRECTORY, EXPIRY, Expiry, LAST_WRITE, LastWrite},
};
use crate::{
    auth::{AuthStore, Author},
    refusal::AuthRefusal,
};

/// The replicated command for a write.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct TreeWrite {
    #[prost(enumeration = "Action", tag = "1")]
    pub action: i32,
    #[prost(bytes = "bytes", tag = "2")]
    pub path: Bytes,
    #[prost(bytes = "bytes", tag = "3")]
    pub value: Bytes,
    #[prost(bool, tag = "4")]
    pub directory: bool,
    #[prost(bool, tag = "5")]
    pub recursive: bool,
    /// Creates a node below `path`, with the index as its name.
    #[prost(bool, tag = "6")]
    pub in_order: bool,
    /// Keeps the value, and causes no event.
    #[prost(bool, tag = "7")]
    pub refresh: bool,
    /// Milliseconds since 1970. [`Action::Expire`] has an effect only if the node still has this
    /// time.
    #[prost(uint64, optional, tag = "8")]
    pub expires_millis: Option<u64>,
    /// Empty for no condition.
    #[prost(bytes = "bytes", tag = "9")]
    pub previous_value: Bytes,
    /// 0 for no condition.
    #[prost(uint64, tag = "10")]
    pub previous_index: u64,
}

impl TreeWrite {
    /// Returns what the author may change. Conditions and refreshes reveal the value, so they also
    /// need the permission to read it.
    ///
    /// # Errors
    /// The refusals of [`AuthStore::check_range`], if the author may not write the path, or may not
    /// read a value that the write reveals. For [`Action::Advance`], those of
    /// [`AuthStore::check_root`].
    pub fn scope(&self, auth: &AuthStore, author: &Author) -> Result<Scope, AuthRefusal> {
        match self.action() {
            // Only the leader proposes it.
            Action::Expire => Ok(Scope::ALL),
            Action::Advance => auth.check_root(author).map(|()| Scope::ALL),
            action => {
                let scope = Scope::for_writing(auth, author, &self.path)?;
                let reveals = self.refresh
                    || matches!(action, Action::CompareAndSwap | Action::CompareAndDelete);
                if reveals && scope.has_file(&self.path) {
                    auth.check_range(author, &self.path, &Bytes::new())?;
                }
                Ok(scope)
            }
        }
    }
}

/// The reply to a [`TreeWrite`].
#[derive(Debug, PartialEq, Eq)]
pub struct TreeReply {
    /// The revision of the store afterwards.
    pub revision: i64,
    pub result: Result<Event, TreeRefusal>,
    /// Values are missing from the result, because there was no memory for responses.
    pub is_incomplete: bool,
}

/// A change of keys or of records.
pub enum KeyChange {
    Put(Bytes, Bytes),
    Delete(Bytes),
    DeleteBelow(Bytes),
}

/// The changes that carry out a write, and the event for its reply.
pub struct Plan {
    pub event: Event,
    pub changes: Vec<KeyChange>,
}

/// Plans a write at the revision after that of `tree`.
///
/// # Errors
/// The inner error is a [`TreeRefusal`], whose [`Problem`] gives the reason:
/// - `NotFound` or `Exists`: the node is missing, or a node to create exists already.
/// - `NotFile` or `NotDirectory`: the node or a parent is of the wrong kind.
/// - `CompareFailed`: a condition does not hold, or the time of expiry has changed.
/// - `NotEmpty`: a directory with children is deleted without `recursive`.
/// - `RootReadOnly` or `Denied`: the path is the root, or the user may not change the node.
///
/// The outer error is a fault: the state file cannot be read, or is damaged.
pub fn plan(
    tree: Reader<'_>,
    write: &TreeWrite,
) -> Result<Result<Plan, TreeRefusal>, BackendError> {
    let index = tree.view.upper().main + 1;
    let path = if write.in_order {
        path::in_order(&write.path, index)
    } else {
        write.path.clone()
    };
    let planner = Planner {
        tree,
        write,
        path,
        index,
        changes: Vec::new(),
    };
    match planner.run() {
        Ok(plan) => Ok(Ok(plan)),
        Err(Failure::Refused(refusal)) => Ok(Err(refusal)),
        Err(Failure::Fault(fault)) => Err(fault),
    }
}

enum Failure {
    Refused(TreeRefusal),
    Fault(BackendError),
}

impl From<BackendError> for Failure {
    fn from(fault: BackendError) -> Self {
        Self::Fault(fault)
    }
}

struct Planner<'a> {
    tree: Reader<'a>,
    write: &'a TreeWrite,
    path: Bytes,
    index: i64,
    changes: Vec<KeyChange>,
}

impl Planner<'_> {
    /// Plans the key changes and the event of the write, without applying them.
    fn run(mut self) -> Result<Plan, Failure> {
        let action = self.write.action();
        if self.path.is_empty() && (action.stores() || action == Action::Delete) {
            return Err(Failure::Refused(Problem::RootReadOnly.at(b"/")));
        }
        let event = match action {
            Action::Set | Action::Create => self.set()?,
            Action::Update | Action::CompareAndSwap => self.update()?,
            Action::Delete | Action::CompareAndDelete => self.delete()?,
            Action::Expire => self.expire()?,
            Action::Get | Action::Advance => no_event(),
        };
        let is_event = event.action.deletes() || (event.action.stores() && !self.write.refresh);
        let last = LastWrite {
            action: event.action.into(),
            path: self.path,
            is_directory: event.node.is_directory,
            is_event,
        };
        self.changes.push(KeyChange::Put(
            LAST_WRITE.into(),
            last.encode_to_vec().into(),
        ));
        Ok(Plan {
            event,
            changes: self.changes,
        })
    }

    fn set(&mut self) -> Result<Event, Failure> {
        self.refuse_if(
            !self.tree.scope.permits(&self.path, self.write.directory),
            Problem::Denied,
        )?;
        let previous = if self.write.refresh {
            Some(self.existing()?)
        } else {
            self.tree.node(&self.path)?
        };
        match &previous {
            Some(previous) => {
                self.refuse_if(self.write.action() == Action::Create, Problem::Exists)?;
                self.refuse_if(previous.is_directory, Problem::NotFile)?;
                if self.write.directory {
                    self.changes.push(KeyChange::Delete(self.path.clone()));
                }
            }
            None => self.make_parents()?,
        }
        self.store(self.write.directory, previous)
    }

    fn update(&mut self) -> Result<Event, Failure> {
        let previous = self.existing()?;
        if self.write.action() == Action::CompareAndSwap {
            self.compare(&previous)?;
        }
        self.refuse_if(
            previous.is_directory && !self.write.value.is_empty(),
            Problem::NotFile,
        )?;
        self.store(previous.is_directory, Some(previous))
    }

    fn delete(&mut self) -> Result<Event, Failure> {
        let previous = self.existing()?;
        if self.write.action() == Action::CompareAndDelete {
            self.compare(&previous)?;
        }
        if previous.is_directory && !self.write.recursive {
            self.refuse_if(!self.write.directory, Problem::NotFile)?;
            self.refuse_if(
                self.tree.first_below(&self.path)?.is_some(),
                Problem::NotEmpty,
            )?;
        }
        Ok(self.remove(previous))
    }

    /// Removes the node, unless its time of expiry has changed since the leader proposed this.
    fn expire(&mut self) -> Result<Event, Failure> {
        let recorded = self.tree.expiry(&self.path).map(|expiry| expiry.at_millis);
        self.refuse_if(
            recorded != self.write.expires_millis,
            Problem::CompareFailed,
        )?;
        let nodes = [
            self.tree.file(&self.path)?,
            self.tree.directory(&self.path)?,
        ];
        if let Some(expired) = nodes
            .into_iter()
            .flatten()
            .find(|node| node.expires_millis.is_some())
        {
            return Ok(self.remove(expired));
        }
        // A v3 client has replaced or deleted the file.
        self.changes
            .push(KeyChange::Delete(path::concat(EXPIRY, &self.path)));
        Ok(no_event())
    }

    fn existing(&self) -> Result<Node, Failure> {
        match self.tree.node(&self.path)? {
            Some(node) => Ok(node),
            None => Err(Failure::Refused(self.tree.why_missing(&self.path)?)),
        }
    }

    /// Checks the conditions of the write. The refusal lists those that fail, in etcd's words.
    fn compare(&self, node: &Node) -> Result<(), Failure> {
        self.refuse_if(node.is_directory, Problem::NotFile)?;
        let TreeWrite {
            previous_value,
            previous_index,
            ..
        } = self.write;
        let value = node.value.as_deref().unwrap_or_default();
        let mut failed = Vec::new();
        if !previous_value.is_empty() && previous_value != value {
            failed.push([b"[".as_slice(), previous_value, b" != ", value, b"]"].concat());
        }
        if *previous_index != 0 && *previous_index != node.modified.cast_unsigned() {
            failed.push(format!("[{previous_index} != {}]", node.modified).into_bytes());
        }
        if failed.is_empty() {
            Ok(())
        } else {
            Err(Failure::Refused(
                Problem::CompareFailed.at(&failed.join(&b' ')),
            ))
        }
    }

    /// Adds the missing records of parents. Parents that the user may not write are only implied.
    fn make_parents(&mut self) -> Result<(), Failure> {
        for parent in path::parents(&self.path) {
            if self.tree.scope.has_directory(&parent)
                && self.tree.directory_created(&parent).is_none()
            {
                if self.tree.file(&parent)?.is_some() {
                    return Err(Failure::Refused(Problem::NotDirectory.at(&parent)));
                }
                self.changes.push(KeyChange::Put(
                    path::concat(DIRECTORY, &parent),
                    Bytes::new(),
                ));
            }
        }
        Ok(())
    }

    /// Refuses to hide a node of the other kind at this path, or to replace its TTL, unless the
    /// user
    /// may write that node too.
    fn check_other_kind(&self, is_directory: bool, previous: Option<&Node>) -> Result<(), Failure> {
        if self.tree.scope.permits(&self.path, !is_directory) {
            return Ok(());
        }
        let all = Reader {
            scope: Scope::ALL,
            ..self.tree
        };
        let other = if is_directory {
            all.file(&self.path)?
        } else {
            all.directory(&self.path)?
        };
        let affects_other = previous.is_none() || self.write.expires_millis.is_some();
        self.refuse_if(other.is_some() && affects_other, Problem::Denied)
    }

    /// Plans to store a file or a directory with its TTL, in the place of `previous`.
    fn store(&mut self, is_directory: bool, previous: Option<Node>) -> Result<Event, Failure> {
        self.check_other_kind(is_directory, previous.as_ref())?;
        let expires_millis = self.write.expires_millis;

        let mut node = Node {
            is_directory,
            expires_millis,
            ..Node::directory(self.path.clone(), self.index)
        };
        if !is_directory {
            let value = match &previous {
                Some(Node {
                    value: Some(kept), ..
                }) if self.write.refresh => kept,
                _ => &self.write.value,
            };
            node.value = Some(value.clone());
            self.changes
                .push(KeyChange::Put(self.path.clone(), value.clone()));
            node.created = previous
                .as_ref()
                .map_or(self.index, |previous| previous.created);
        } else if let Some(created) = self.tree.directory_created(&self.path) {
            node.created = created;
        } else {
            self.changes.push(KeyChange::Put(
                path::concat(DIRECTORY, &self.path),
                Bytes::new(),
            ));
        }
        // A directory keeps its index. Only the event shows the new one.
        let modified = if is_directory {
            node.created
        } else {
            node.modified
        };
        let key = path::concat(EXPIRY, &self.path);
        match expires_millis {
            Some(at_millis) => self.changes.push(KeyChange::Put(
                key,
                Expiry {
                    at_millis,
                    modified,
                }
                .encode_to_vec()
                .into(),
            )),
            None => self.remove_expiry(previous.as_ref()),
        }
        Ok(Event {
            action: self.write.action(),
            node,
            previous,
        })
    }

    fn remove(&mut self, previous: Node) -> Event {
        if previous.is_directory {
            // A directory contains keys, records of directories, and TTLs.
            let contents = [b"", DIRECTORY, EXPIRY]
                .map(|prefix| KeyChange::DeleteBelow(path::concat(prefix, &self.path)));
            self.changes.extend(contents);
            self.changes
                .push(KeyChange::Delete(path::concat(DIRECTORY, &self.path)));
        } else {
            self.changes.push(KeyChange::Delete(self.path.clone()));
        }
        self.remove_expiry(Some(&previous));
        Event {
            action: self.write.action(),
            node: previous.deleted(self.index),
            previous: Some(previous),
        }
    }

    fn remove_expiry(&mut self, node: Option<&Node>) {
        if node.is_some_and(|node| node.expires_millis.is_some()) {
            self.changes
                .push(KeyChange::Delete(path::concat(EXPIRY, &self.path)));
        }
    }

    fn refuse_if(&self, condition: bool, problem: Problem) -> Result<(), Failure> {
        if condition {
            Err(Failure::Refused(problem.at(&self.path)))
        } else {
            Ok(())
        }
    }
}

fn no_event() -> Event {
    Event {
        action: Action::Advance,
        node: Node::default(),
        previous: None,
    }
}
