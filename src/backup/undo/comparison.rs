//! Compares the saved keys with the cluster's, and makes a plan of the changes.

use std::collections::{BTreeMap, HashSet};

use bytes::Bytes;
use quorate_client::{Client, gotext::quote, keys::scan::after};
use quorate_proto::mvccpb::KeyValue;

use super::{
    change::{Change, Stage},
    directories::TreeUndo,
    hazards::Hazards,
    objects,
    past::Past,
    present::Present,
    reverted::Reverted,
    selection::{LaterChanges, Selection, Undo},
};
use crate::{
    error::{Error, Result},
    restore::SavedKeys,
};

/// A key that will be changed. A value is `None` where the key does not exist.
pub struct Difference {
    pub key: Bytes,
    pub present: Option<Bytes>,
    pub saved: Option<Bytes>,
}

/// What the list of differences does not show.
#[derive(Default)]
pub struct Remarks {
    /// Keys that were added since, and stay.
    pub added: u64,
    /// Saved keys whose TTL has ended. They are not written.
    pub expired: u64,
    /// Objects that have another uid now. They are deleted before the old ones return.
    pub replaced: u64,
    /// The quoted keys of volume claims that were created since, and stay.
    pub claims: Vec<String>,
    /// The keys and directories of a reverted revision that have changed again since.
    pub changed_since: Vec<Bytes>,
}

/// The changes that bring the saved keys back.
pub struct Plan {
    pub(super) changes: Vec<Change>,
    pub(super) keys: SavedKeys,
    pub(super) tree: TreeUndo,
    /// The TTLs of the saved leases, in seconds.
    pub(super) ttls: BTreeMap<i64, i64>,
    /// The objects that stay as they are: those in an unknown format, and services whose addresses
    /// others have taken.
    pub left_out_objects: u64,
    /// The saved keys that are not written, because their lease has ended and its TTL is unknown.
    pub without_lease: Vec<Bytes>,
    /// The part of a sentence that says how to repeat the command for the same state.
    pub rerun: String,
}

impl Plan {
    /// The number of keys to write or delete.
    pub fn key_count(&self) -> u64 {
        self.changes.len() as u64
    }

    /// The number of directories to write or remove.
    pub fn directory_count(&self) -> u64 {
        self.tree.directories()
    }
}

/// A comparison in progress. It changes nothing.
pub struct Comparison<'a> {
    client: &'a Client,
    undo: &'a Undo,
    present: Present<'a>,
    reverted: Option<Reverted>,
    lost_leases: HashSet<i64>,
    live_leases: HashSet<i64>,
    /// All keys below this one are compared.
    position: Bytes,
    plan: Plan,
    /// Is complete after the last difference.
    pub remarks: Remarks,
}

impl<'a> Comparison<'a> {
    /// Compares the directories, and begins to read the present keys.
    ///
    /// # Errors
    /// If the cluster cannot be read, or cannot keep a saved TTL.
    pub async fn start(client: &'a Client, undo: &'a Undo, past: Past) -> Result<Self> {
        let reverted = past.reverted.as_ref();
        let mut tree = match &undo.selection {
            Selection::Prefix(_) => {
                TreeUndo::compare(client, undo, past.tree, &past.keys, reverted).await?
            }
            Selection::Namespace(_) => TreeUndo::default(),
        };
        let remarks = Remarks {
            changed_since: std::mem::take(&mut tree.changed_since),
            ..Remarks::default()
        };
        let plan = Plan {
            changes: Vec::new(),
            keys: past.keys,
            tree,
            ttls: past.ttls,
            left_out_objects: 0,
            without_lease: Vec::new(),
            rerun: past.rerun,
        };
        Ok(Self {
            client,
            undo,
            present: Present::start(client, &undo.selection, reverted).await?,
            reverted: past.reverted,
            lost_leases: past.lost_leases,
            live_leases: past.live_leases,
            position: Bytes::new(),
            plan,
            remarks,
        })
    }

    /// Adds the next differing key to the plan, and returns it. Keys come in ascending order.
    ///
    /// # Errors
    /// [`Error::Cluster`] if the present keys cannot be read, or [`Error::Scratch`] if a saved
    /// value cannot be read. [`Error::OutsideRoot`] if a Kubernetes object outside the Kubernetes
    /// prefix would be deleted.
    pub async fn next_difference(&mut self) -> Result<Option<Difference>> {
        loop {
            let next_present = self.present.next_name().await?;
            let next_saved = self.plan.keys.first_from(&self.position);
            let Some(key) = next_present.iter().chain(next_saved).min().cloned() else {
                return Ok(None);
            };
            self.position = after(&key);
            let present = if next_present.as_ref() == Some(&key) {
                self.present.take().await?
            } else {
                None
            };
            if let Some((reverted, present)) = self.reverted.as_mut().zip(present.as_ref()) {
                reverted.examine(self.client, present).await?;
            }
            let saved = self.plan.keys.get(&key)?;
            if let Some(change) = self.decide(&key, present.as_ref(), saved.as_ref())? {
                self.plan.changes.push(change);
                return Ok(Some(Difference {
                    key,
                    present: present.map(|kv| kv.value),
                    saved: saved.map(|kv| kv.value),
                }));
            }
        }
    }

    /// Checks the differences that were returned, and puts them in the order for writing.
    ///
    /// # Errors
    /// If a deletion could delete a volume, or later changes stop the undo.
    pub async fn into_plan(self) -> Result<Plan> {
        if let Some(Reverted { revision, .. }) = self.reverted
            && self.undo.later_changes == LaterChanges::Stop
            && !self.remarks.changed_since.is_empty()
        {
            return Err(Error::refused(
                format!("keys of revision {revision} have changed since, so nothing was changed"),
                "`quorate log` shows these changes. Give --keep-changed to revert only the other \
                 keys, or --overwrite-changed to revert all.",
            ));
        }
        let Self {
            client,
            undo,
            mut plan,
            ..
        } = self;
        undo.selection
            .warn_of_longer_names(client, &plan.changes, &plan.keys)?;
        if let Selection::Namespace(namespace) = &undo.selection {
            namespace.warn_of_lost_volumes(client, &plan.keys).await?;
        }
        let hazards = Hazards {
            client,
            root: &undo.kubernetes_root,
        };
        plan.left_out_objects += hazards
            .leave_out_taken_services(&mut plan.changes, &plan.keys)
            .await?;
        hazards.check_claims(&plan.changes, &plan.rerun).await?;
        objects::sort_owners_first(&mut plan.changes, &plan.keys)?;
        Ok(plan)
    }

    /// Returns the change for a key, or `None` if it stays as it is.
    fn decide(
        &mut self,
        key: &Bytes,
        present: Option<&KeyValue>,
        saved: Option<&KeyValue>,
    ) -> Result<Option<Change>> {
        if saved.is_none() && !self.undo.deletes_added {
            self.remarks.added += 1;
            return Ok(None);
        }
        if saved.is_some() && self.plan.tree.has_expired(key) {
            self.remarks.expired += 1;
            return Ok(None);
        }
        let mut is_another_object = false;
        if let Some(present) = present
            && let Some(saved) = saved
        {
            let is_from_reverted = |it: &Reverted| it.revision == present.mod_revision;
            let has_wrong_lease = present.lease != saved.lease
                && (self.live_leases.contains(&saved.lease)
                    || self.reverted.as_ref().is_some_and(is_from_reverted));
            if have_same_contents(present, saved)
                && !has_wrong_lease
                && !self.plan.tree.differs(present)
            {
                return Ok(None);
            }
            is_another_object = objects::have_other_uids(present, saved);
        }

        if self.keeps_later_change(key, present) {
            return Ok(None);
        }
        if saved.is_some_and(|kv| self.lost_leases.contains(&kv.lease)) {
            self.plan.without_lease.push(Bytes::copy_from_slice(key));
            return Ok(None);
        }

        let root = &self.undo.kubernetes_root;
        let deletes = saved.is_none() || is_another_object;
        let deletes_object = deletes && present.is_some_and(|kv| objects::is_object(&kv.value));
        if deletes_object && key.starts_with(b"/") && !key.starts_with(root) {
            return Err(Error::OutsideRoot {
                key: quote(key),
                root: quote(root),
            });
        }
        // The key alone marks a claim, whatever the format of its value is.
        if (deletes_object || (deletes && key.starts_with(root))) && objects::is_volume_claim(key) {
            self.remarks.claims.push(quote(key));
            return Ok(None);
        }
        if present
            .iter()
            .chain(&saved)
            .any(|kv| self.is_unknown_object(kv))
        {
            self.client.warn(&format!(
                "Warning: {} is left out, because it is an object of Kubernetes in a format that \
                 this version cannot read; if it is the key of another program, give the real \
                 --kubernetes-prefix",
                quote(key)
            ));
            self.plan.left_out_objects += 1;
            return Ok(None);
        }
        if is_another_object {
            self.remarks.replaced += 1;
        }
        Ok(Some(Change {
            // A copy, so that the page of the scan is not kept.
            key: Bytes::copy_from_slice(key),
            revision: present.map_or(0, |kv| kv.mod_revision),
            deletes,
            writes: saved.is_some(),
            stage: Stage::default(),
        }))
    }

    /// Notes a key that has changed after the reverted revision. Returns whether it stays as it is.
    fn keeps_later_change(&mut self, key: &Bytes, present: Option<&KeyValue>) -> bool {
        let reverted = self.reverted.as_ref();
        if reverted.is_none_or(|reverted| reverted.has_left(key, present)) {
            return false;
        }
        self.remarks.changed_since.push(Bytes::copy_from_slice(key));
        self.undo.later_changes != LaterChanges::Overwrite
    }

    /// Whether a key is an object of Kubernetes whose format hides its owners and dependents.
    fn is_unknown_object(&self, kv: &KeyValue) -> bool {
        let is_in_namespace = matches!(self.undo.selection, Selection::Namespace(_));
        // Other programs may keep their text under the same prefix as Kubernetes.
        let is_binary_below_root =
            kv.key.starts_with(&self.undo.kubernetes_root) && str::from_utf8(&kv.value).is_err();
        let is_object = is_in_namespace || is_binary_below_root || objects::is_object(&kv.value);
        is_object && !objects::has_known_format(&kv.value)
    }
}

/// Compares the values, and whether there is a lease. A lease may have been replaced by another
/// one.
fn have_same_contents(one: &KeyValue, other: &KeyValue) -> bool {
    let has_lease = |kv: &KeyValue| kv.lease != 0;
    one.value == other.value && has_lease(one) == has_lease(other)
}
