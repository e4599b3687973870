//! The keys of a Kubernetes namespace, and the restore point before its deletion.
//!
//! | key below the API server's `--etcd-prefix` | object |
//! |---|---|
//! | `namespaces/NAMESPACE` | the namespace itself |
//! | `RESOURCE/NAMESPACE/NAME` | most built-in resources |
//! | `services/specs/NAMESPACE/NAME`, `services/endpoints/NAMESPACE/NAME` | services and their endpoints |
//! | `GROUP/RESOURCE/NAMESPACE/NAME` | custom resources; a group has a dot |
//!
//! The keys of objects outside all namespaces lack `NAMESPACE`. No name has a slash. Observed with
//! Kubernetes 1.34.3.

use std::ops::ControlFlow;

use bytes::Bytes;
use quorate_client::{Client, gotext::quote, keys::scan::after};
use quorate_proto::mvccpb::{Event, KeyValue, event::EventType};

use super::objects::{self, Object};
use crate::{
    catalog::RestorePoint,
    error::{Error, Result},
    names::{CLOCK_SKEW_MILLIS_MAX, Millis},
    restore::{Backup, SavedKeys},
};

const NAME_BYTES_MAX: usize = 63;
const NAME_A_MOMENT: &str =
    "Name a restore point with --at or --rev. `quorate backup list` shows what can be restored.";

/// A namespace of Kubernetes, as a set of keys.
pub struct Namespace {
    name: String,
    /// The prefix of all keys of Kubernetes. It ends with a slash.
    root: Bytes,
    /// The key of the namespace itself.
    key: Bytes,
}

/// Accepts a name that Kubernetes allows: a label of RFC 1123.
///
/// # Errors
/// If the name is empty or too long, or has characters other than lower-case letters, digits and
/// hyphens.
pub fn parse_name(name: &str) -> Result<String, String> {
    let is_allowed = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'-';
    if (1..=NAME_BYTES_MAX).contains(&name.len()) && name.bytes().all(is_allowed) {
        return Ok(name.into());
    }
    Err(format!(
        "the name of a namespace has 1 to {NAME_BYTES_MAX} lower-case letters, digits and hyphens"
    ))
}

/// Turns the API server's `--etcd-prefix` into the prefix of its keys. As there, slashes at its
/// ends do not matter.
pub fn parse_root(prefix: &str) -> Bytes {
    match prefix.trim_matches('/') {
        "" => "/".into(),
        folder => format!("/{folder}/").into(),
    }
}

impl Namespace {
    /// Takes the results of [`parse_name`] and [`parse_root`].
    pub fn new(name: String, root: Bytes) -> Self {
        let key = [&root[..], b"namespaces/", name.as_bytes()].concat().into();
        Self { name, root, key }
    }

    pub(super) fn root(&self) -> &Bytes {
        &self.root
    }

    pub(super) fn contains(&self, key: &[u8]) -> bool {
        key == self.key
            || self
                .folder_of(key)
                .is_some_and(|folder| key.starts_with(&self.objects_in(folder)))
    }

    /// Returns a key above `key`, such that no key in between belongs to the namespace. `key` must
    /// not belong to it.
    pub(super) fn next_candidate(&self, key: &[u8]) -> Bytes {
        let Some(folder) = self.folder_of(key) else {
            return after(key);
        };
        let first = if self.key.starts_with(folder) {
            self.key.clone()
        } else {
            self.objects_in(folder).into()
        };
        // The character after the slash is `0`.
        let end = [&folder[..folder.len() - 1], b"0"].concat();
        if key < &first[..] { first } else { end.into() }
    }

    /// Returns the beginning of a key that all objects of its resource share. It ends with a slash.
    fn folder_of<'k>(&self, key: &'k [u8]) -> Option<&'k [u8]> {
        let mut parts = key
            .strip_prefix(&self.root[..])?
            .split_inclusive(|byte| *byte == b'/');
        let first = parts.next()?;
        let has_two_levels = first == b"services/" || first.contains(&b'.');
        let length = if has_two_levels {
            first.len() + parts.next()?.len()
        } else {
            first.len()
        };
        Some(&key[..self.root.len() + length]).filter(|folder| folder.ends_with(b"/"))
    }

    /// The prefix of the namespace's objects in the folder of a resource.
    fn objects_in(&self, folder: &[u8]) -> Vec<u8> {
        [folder, self.name.as_bytes(), b"/"].concat()
    }

    /// Reads the namespace from the cluster.
    ///
    /// # Errors
    /// If Kubernetes is deleting it. It would delete the restored objects too.
    pub async fn read_present(&self, client: &Client) -> Result<Option<KeyValue>> {
        let present = client.get(self.key.clone()).await?;
        if present.as_ref().is_some_and(is_terminating) {
            let name = &self.name;
            return Err(Error::refused(
                format!("Kubernetes is still deleting the namespace {name}"),
                format!(
                    "Run the command again after `kubectl wait --for=delete namespace/{name}`."
                ),
            ));
        }
        Ok(present)
    }

    /// Refuses a restore point at which the namespace was not complete.
    pub(super) fn check_saved(&self, keys: &SavedKeys) -> Result<()> {
        let Some(saved) = keys.get(&self.key)? else {
            return Err(Error::refused(
                format!("that restore point has no key {}", quote(&self.key)),
                "Check the name and --kubernetes-prefix, or name an earlier restore point with --at or \
                 --rev.",
            ));
        };
        if is_terminating(&saved) {
            return Err(Error::refused(
                format!(
                    "the deletion of {} had begun before that restore point",
                    self.name
                ),
                "Name an earlier restore point. Without --at and --rev, the last one before the \
                 deletion is taken.",
            ));
        }
        Ok(())
    }

    /// Warns of the claims whose persistent volume no longer exists.
    pub(super) async fn warn_of_lost_volumes(
        &self,
        client: &Client,
        keys: &SavedKeys,
    ) -> Result<()> {
        for key in keys.names().filter(|key| objects::is_volume_claim(key)) {
            let claim = keys
                .get(key)?
                .and_then(|saved| Object::decode(&saved.value));
            let Some(volume) = claim.as_ref().and_then(Object::volume_name) else {
                continue;
            };
            let volume_key = [&self.root[..], b"persistentvolumes/", volume.as_bytes()].concat();
            if client.get(volume_key).await?.is_none() {
                client.warn(&format!(
                    "Warning: the volume {volume} of {} is gone; this backup does not have its \
                     files",
                    quote(key)
                ));
            }
        }
        Ok(())
    }

    /// Returns the last restore point before the last deletion of the namespace began. `present` is its
    /// key in the cluster.
    ///
    /// If the backup ends before that deletion, it is the newest restore point.
    ///
    /// # Errors
    /// If the namespace was not deleted, or the backup does not show when the deletion began.
    pub async fn point_before_deletion(
        &self,
        backup: &mut Backup<'_>,
        present: Option<&KeyValue>,
    ) -> Result<RestorePoint> {
        let timeline = backup.choose_only_timeline()?;
        let has_present =
            present.is_some_and(|present| present.create_revision <= timeline.revisions[1]);
        let mut search = DeletionSearch {
            has_present,
            first_revision: None,
            requested_at: None,
        };
        backup
            .search_backwards(&self.key, |began, events| search.visit(began, &events))
            .await?;
        let name = &self.name;
        let problem = match (search.first_revision, search.requested_at) {
            (Some(revision), Some(_)) => return Ok(RestorePoint::Revision(revision - 1)),
            (None, _) if !has_present => return Ok(RestorePoint::Newest),
            (None, _) => {
                format!("the namespace {name} exists, and the backup has no deletion of it")
            }
            (Some(revision), None) => {
                format!(
                    "the namespace {name} was deleted at revision {revision}, but its objects \
                     may have been deleted earlier"
                )
            }
        };
        Err(Error::refused(problem, NAME_A_MOMENT))
    }
}

/// Follows the changes of a namespace backwards.
///
/// Kubernetes first sets its `deletionTimestamp`. Then it deletes its objects, and at last the
/// namespace itself.
struct DeletionSearch {
    /// Whether the namespace in the cluster was created before the backup ends. Its changes are
    /// passed over.
    has_present: bool,
    /// The earliest revision so far that belongs to the deletion.
    first_revision: Option<i64>,
    requested_at: Option<Millis>,
}

impl DeletionSearch {
    /// Takes the events of a segment, newest first.
    fn visit(&mut self, segment_began: Millis, events: &[Event]) -> ControlFlow<()> {
        for event in events {
            let Some(kv) = &event.kv else { continue };
            let requested_at = deleted_at(kv);
            if event.r#type() == EventType::Delete || requested_at.is_some() {
                self.first_revision = Some(kv.mod_revision);
                self.requested_at = requested_at;
            } else if self.first_revision.is_some() || !self.has_present {
                return ControlFlow::Break(());
            }
        }
        // The last change before the deletion may be months old. The time of the request ends the
        // search earlier.
        let is_before_request = self
            .requested_at
            .is_some_and(|time| segment_began < time - CLOCK_SKEW_MILLIS_MAX);
        if is_before_request {
            ControlFlow::Break(())
        } else {
            ControlFlow::Continue(())
        }
    }
}

fn deleted_at(namespace: &KeyValue) -> Option<Millis> {
    Object::decode(&namespace.value)?.deleted_at()
}

fn is_terminating(namespace: &KeyValue) -> bool {
    deleted_at(namespace).is_some()
}
