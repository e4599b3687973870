//! Compares the keys of a restore point with the cluster's, and makes a plan of the changes.

use std::collections::BTreeMap;

use bytes::Bytes;
use quorate_client::{
    Client,
    gotext::quote,
    keys::{
        requests::with_prefix,
        scan::{Scan, after},
    },
};
use quorate_proto::mvccpb::KeyValue;

use super::{
    change::{Change, Stage},
    directories::TreeUndo,
    hazards::Hazards,
    objects,
    selection::Selection,
};
use crate::{
    error::{Error, Result},
    restore::{Rebuilt, SavedKeys},
};

/// What to write back.
pub struct Undo {
    pub selection: Selection,
    /// The prefix of all keys of Kubernetes. It ends with a slash.
    pub kubernetes_root: Bytes,
    /// Whether selected keys that the restore point lacks are deleted.
    pub deletes_added: bool,
}

/// A key that will be changed. A value is `None` where the key does not exist.
pub struct Difference {
    pub key: Bytes,
    pub present: Option<Bytes>,
    pub saved: Option<Bytes>,
}

/// What the list of differences does not show.
#[derive(Default)]
pub struct Remarks {
    /// Keys that were added since the restore point, and stay.
    pub added: u64,
    /// Keys of the restore point whose TTL has ended. They are not written.
    pub expired: u64,
    /// Objects that have another uid now. They are deleted before the old ones return.
    pub replaced: u64,
    /// The quoted keys of volume claims that were created since, and stay.
    pub claims: Vec<String>,
}

/// The changes that bring the restore point back.
pub struct Plan {
    pub(super) changes: Vec<Change>,
    pub(super) keys: SavedKeys,
    pub(super) tree: TreeUndo,
    /// The TTLs of the restore point's leases, in seconds.
    pub(super) ttls: BTreeMap<i64, i64>,
    /// The objects that stay as they are: those in an unknown format, and services whose addresses
    /// others have taken.
    pub left_out_objects: u64,
    /// The part of a sentence that says how to repeat the command for the same restore point.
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
    present: Scan<'a>,
    /// All keys below this one are compared.
    position: Bytes,
    plan: Plan,
    /// Is complete after the last difference.
    pub remarks: Remarks,
}

impl<'a> Comparison<'a> {
    /// Reads the selected keys of the restore point, and compares the directories.
    ///
    /// # Errors
    /// If the restore point has nothing to write back, or a TTL that the cluster cannot keep.
    pub async fn start(client: &'a Client, undo: &'a Undo, rebuilt: Rebuilt) -> Result<Self> {
        let keys = rebuilt.keys(&|key| undo.selection.contains(key))?;
        let tree = match &undo.selection {
            Selection::Prefix(prefix) => {
                let tree =
                    TreeUndo::compare(client, &rebuilt, &keys, prefix, undo.deletes_added).await?;
                let is_empty = keys.names().next().is_none() && tree.is_empty();
                if is_empty && !undo.deletes_added {
                    return Err(Error::refused(
                        format!(
                            "no key of that restore point has the prefix {}",
                            quote(prefix)
                        ),
                        "Check --prefix, or name a restore point before the deletion with --at or --rev.",
                    ));
                }
                tree
            }
            Selection::Namespace(namespace) => {
                namespace.check_saved(&keys)?;
                // Kubernetes does not use the HTTP keys API.
                TreeUndo::default()
            }
        };
        // Without --rev, the next run might take another restore point, because the backup records these
        // changes too.
        let rerun = format!(
            "run the command again, with --rev {} as its restore point",
            rebuilt.revision
        );
        let plan = Plan {
            changes: Vec::new(),
            keys,
            tree,
            ttls: rebuilt.leases,
            left_out_objects: 0,
            rerun,
        };
        Ok(Self {
            client,
            undo,
            present: Scan::start(client, with_prefix(undo.selection.prefix(), 0)).await?,
            position: Bytes::new(),
            plan,
            remarks: Remarks::default(),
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
            let next_present = self.undo.selection.next_key(&mut self.present).await?;
            let next_saved = self.plan.keys.first_from(&self.position);
            let Some(key) = next_present.iter().chain(next_saved).min().cloned() else {
                return Ok(None);
            };
            self.position = after(&key);
            let present = if next_present.as_ref() == Some(&key) {
                self.present.next().await?
            } else {
                None
            };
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
    /// If a deletion could delete a volume.
    pub async fn into_plan(self) -> Result<Plan> {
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
            if have_same_contents(present, saved) && !self.plan.tree.differs(present) {
                return Ok(None);
            }
            is_another_object = objects::have_other_uids(present, saved);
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
