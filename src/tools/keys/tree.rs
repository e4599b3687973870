//! Reads the directories and TTLs of the HTTP keys API.
//!
//! Both are [`TreeEntry`]s. The key of a directory ends with a slash, and a TTL is a fixed time in
//! milliseconds since 1970. etcd has neither, and a cluster in etcd mode behaves like etcd.

use std::collections::{BTreeMap, HashMap, VecDeque};

use bytes::Bytes;
use quorate_client::{
    Client, Error, call, gotext::quote, keys::requests, rpc_error::REQUIRED_COMPACTED,
};
use quorate_net::clock;
pub use quorate_proto::tree_path::{is_directory, is_path};
use quorate_proto::{
    etcdserverpb::RangeRequest,
    mvccpb::KeyValue,
    storage::{
        ReadTreeRequest, TreeChangesRequest, TreeChangesResponse, TreeEntry, TreeRevision,
        tree_entry::Action,
    },
};
use tonic::Code;

/// The directories and TTLs of some keys at one revision. It also has the directories above them
/// that have a TTL.
#[derive(Default)]
pub struct TreeEntries {
    /// The TTL of each directory. A directory comes before those in it.
    pub directories: BTreeMap<Bytes, Option<u64>>,
    /// The entries of the files, by their keys.
    pub files: HashMap<Bytes, TreeEntry>,
    /// Whether the cluster is etcd or in etcd mode.
    pub is_unsupported: bool,
}

impl TreeEntries {
    /// Reads the entries below a prefix at a revision, or the newest for 0.
    ///
    /// # Errors
    /// [`Error::TreeForgotten`] if the cluster no longer has the entries of the revision, or the
    /// error of a failed request. A server that lacks the call is no error: the tree is empty then.
    pub async fn of_prefix(client: &Client, prefix: &Bytes, revision: i64) -> Result<Self, Error> {
        let request = ReadTreeRequest {
            prefix: prefix.clone(),
            revision,
            ..Default::default()
        };
        Self::read(client, request).await
    }

    /// Reads the entries with exactly these keys at a revision, or the newest for 0.
    ///
    /// # Errors
    /// Those of [`Self::of_prefix`].
    pub async fn of_keys(client: &Client, keys: Vec<Bytes>, revision: i64) -> Result<Self, Error> {
        if keys.is_empty() {
            return Ok(Self::default());
        }
        let request = ReadTreeRequest {
            keys,
            revision,
            ..Default::default()
        };
        Self::read(client, request).await
    }

    /// Sorts entries into directories and files.
    pub fn add(&mut self, entries: Vec<TreeEntry>) {
        for entry in entries {
            if is_directory(&entry.key) {
                self.directories.insert(entry.key, entry.expires_millis);
            } else {
                self.files.insert(entry.key.clone(), entry);
            }
        }
    }

    /// Returns the TTL of a version of a key.
    pub fn ttl(&self, kv: &KeyValue) -> Option<u64> {
        self.files
            .get(&kv.key)
            .filter(|file| file.revision == kv.mod_revision)?
            .expires_millis
    }

    /// Whether a directory is in both trees or in neither, and has a TTL in both or in neither.
    pub fn agrees_on(&self, other: &Self, directory: &Bytes) -> bool {
        let has_ttl = |tree: &Self| tree.directories.get(directory).map(Option::is_some);
        has_ttl(self) == has_ttl(other)
    }

    /// Reads all pages at one revision. If the server does not support the call, returns an empty
    /// tree with `is_unsupported` set.
    async fn read(client: &Client, mut request: ReadTreeRequest) -> Result<Self, Error> {
        let mut tree = Self::default();
        loop {
            let reply = call!(client, Idempotent, storage.read_tree(request.clone())).await;
            let page = match reply {
                Err(error) if is_unsupported(&error) && request.page.is_empty() => {
                    return Ok(Self {
                        is_unsupported: true,
                        ..tree
                    });
                }
                Err(error) if is_forgotten(&error) => {
                    return Err(Error::TreeForgotten);
                }
                page => page?,
            };
            tree.add(page.entries);
            if page.next_page.is_empty() {
                return Ok(tree);
            }
            request.revision = page.revision;
            request.page = page.next_page;
        }
    }
}

/// The directories with a TTL that a command writes keys into. No such key may become permanent.
#[derive(Default)]
pub struct ExpiringDirectories {
    /// The target has these directories with their TTLs.
    copied: HashMap<Bytes, u64>,
    /// The target does not get these TTLs, so each copied node in the directory inherits it.
    inherited: HashMap<Bytes, u64>,
}

impl ExpiringDirectories {
    /// Records a directory that the target has with this TTL.
    pub fn add_copied(&mut self, directory: &Bytes, ttl: Option<u64>) {
        if let Some(ttl) = ttl {
            self.copied.insert(directory.clone(), ttl);
        }
    }

    /// Records a directory whose TTL each node in it must get instead.
    pub fn add_inherited(&mut self, directory: &Bytes, ttl: Option<u64>) {
        if let Some(ttl) = ttl {
            self.inherited.insert(directory.clone(), ttl);
        }
    }

    /// Returns the TTL for the copy of a node that has the TTL `own`.
    pub fn ttl(&self, key: &Bytes, own: Option<u64>) -> Option<u64> {
        above(&self.inherited, key)
            .map(|(_, ttl)| ttl)
            .chain(own)
            .min()
    }

    /// Whether a node with the TTL `own`, or a directory above it, has expired by this machine's
    /// clock.
    pub fn has_expired(&self, key: &Bytes, own: Option<u64>) -> bool {
        above(&self.copied, key)
            .map(|(_, ttl)| ttl)
            .chain(self.ttl(key, own))
            .any(has_passed)
    }

    /// Returns the entries to write together with these nodes. If a copied directory has expired
    /// meanwhile, they create it again, so that it takes the nodes with it.
    pub(super) fn guards<'k>(&self, keys: impl Iterator<Item = &'k Bytes>) -> Vec<TreeEntry> {
        let directories: BTreeMap<_, _> = keys.flat_map(|key| above(&self.copied, key)).collect();
        directories
            .into_iter()
            .map(|(key, ttl)| entry(Action::Keep, key, Some(ttl)))
            .collect()
    }
}

/// The changes of directories and TTLs, for a command that follows a watch.
pub struct TreeChanges {
    /// Its `after` is the last revision whose changes have arrived.
    request: TreeChangesRequest,
    /// At most one response.
    queue: VecDeque<TreeRevision>,
}

impl TreeChanges {
    /// Follows the changes after `request.after`.
    pub fn new(request: TreeChangesRequest) -> Self {
        Self {
            request,
            queue: VecDeque::new(),
        }
    }

    /// Returns the request that must be answered before [`Self::pop`] is called for this revision
    /// of the watch.
    pub fn request(&self, seen: i64) -> Option<TreeChangesRequest> {
        let is_behind = self.queue.is_empty() && self.request.after < seen;
        is_behind.then(|| TreeChangesRequest {
            seen,
            ..self.request.clone()
        })
    }

    /// Returns the last revision whose changes have arrived.
    pub fn read_to(&self) -> i64 {
        self.request.after
    }

    /// Queues the response to [`Self::request`].
    pub fn add(&mut self, response: TreeChangesResponse) {
        self.request.after = self.request.after.max(response.revision);
        self.queue.extend(response.revisions);
    }

    /// Returns the next revision with changes, unless it is after `last`.
    pub fn pop(&mut self, last: i64) -> Option<TreeRevision> {
        self.queue.pop_front_if(|changed| changed.revision <= last)
    }
}

/// Returns an entry to write. `expires_millis` counts from 1970.
pub fn entry(action: Action, key: Bytes, expires_millis: Option<u64>) -> TreeEntry {
    TreeEntry {
        key,
        expires_millis,
        action: action.into(),
        ..TreeEntry::default()
    }
}

/// Returns the entry that gives a file a TTL, if it is to have one.
pub(super) fn file_entry(key: &Bytes, ttl: Option<u64>) -> Option<TreeEntry> {
    ttl.map(|_| entry(Action::Set, key.clone(), ttl))
}

/// Whether a TTL has ended by this machine's clock.
pub fn has_passed(ttl: u64) -> bool {
    ttl <= clock::unix_millis()
}

/// Whether the server has no directories and TTLs.
pub fn is_unsupported(error: &Error) -> bool {
    error.code() == Code::Unimplemented
}

/// Whether the cluster is etcd or in etcd mode, and so has none of Quorate's extensions.
pub(crate) async fn is_like_etcd(client: &Client) -> Result<bool, Error> {
    let any_path = Bytes::from_static(b"/a");
    let tree = TreeEntries::of_keys(client, vec![any_path], 0).await?;
    Ok(tree.is_unsupported)
}

/// Whether the cluster no longer has the directories and TTLs of a revision.
pub fn is_forgotten(error: &Error) -> bool {
    error.to_string() == REQUIRED_COMPACTED
}

/// The error for a TTL that the cluster cannot keep.
pub fn unsupported(key: &[u8]) -> Error {
    let text = format!(
        "{} has a TTL of the HTTP keys API, which etcd and a cluster in etcd mode cannot keep",
        quote(key)
    );
    Error::Unsupported(text)
}

/// Returns whether a directory has a key. Then it exists, even without an entry.
///
/// # Errors
/// Those of [`requests::range`], which counts the keys.
pub async fn has_keys(client: &Client, directory: &Bytes) -> Result<bool, Error> {
    let request = RangeRequest {
        count_only: true,
        ..requests::with_prefix(directory, 0)
    };
    Ok(requests::range(client, request).await?.count > 0)
}

/// Returns those of `directories` that contain a key, or have that key.
fn above(directories: &HashMap<Bytes, u64>, key: &Bytes) -> impl Iterator<Item = (Bytes, u64)> {
    let ends = (0..key.len()).filter(|at| key[*at] == b'/');
    ends.filter_map(|at| directories.get_key_value(&key[..=at]))
        .map(|(directory, ttl)| (directory.clone(), *ttl))
}
