//! Finds the changes that would harm what a Kubernetes cluster has got since the restore point.
//!
//! The API server guards against these, but the changes are written to its store directly.

use std::collections::{HashMap, HashSet};

use bytes::Bytes;
use quorate_client::{
    Client,
    gotext::quote,
    keys::{requests::with_prefix, scan::Scan},
};

use super::{
    change::Change,
    objects::{self, Object, Owned},
    selection::Selection,
};
use crate::{
    error::{Error, Result},
    restore::SavedKeys,
};

/// The present objects of a cluster, and the changes that are planned for them.
pub(super) struct Hazards<'a> {
    pub client: &'a Client,
    /// The prefix of all keys of Kubernetes. It ends with a slash.
    pub root: &'a Bytes,
}

impl Hazards<'_> {
    /// Refuses to delete an object that owns a volume claim, also through other objects. The
    /// garbage collector would delete the claim, and Kubernetes then deletes its volume. `rerun`
    /// says how to repeat the command.
    pub(super) async fn check_claims(&self, changes: &[Change], rerun: &str) -> Result<()> {
        let deleted = changes
            .iter()
            .filter(|change| change.deletes && change.key.starts_with(self.root));
        let deleted: HashSet<_> = deleted.map(|change| &change.key).collect();
        if deleted.is_empty() {
            return Ok(());
        }
        let (mut claims, opaque_claims) = self
            .read_objects(&Selection::Prefix(self.folder("persistentvolumeclaims/")))
            .await?;
        let namespaces = self.read_namespaces().await?;
        // The owners of an opaque claim are unknown, so any likely owner counts.
        for claim in &opaque_claims {
            let may_own_it =
                |key: &&&Bytes| namespaces.may_refer_to(claim, key) && objects::may_own_others(key);
            if let Some(owner) = deleted.iter().find(may_own_it) {
                return Err(volume_at_risk(claim, owner, rerun));
            }
        }
        let is_reachable = |claim: &Owned| {
            let may_own_it = |key: &&Bytes| namespaces.may_refer_to(&claim.key, key);
            !claim.owner_uids.is_empty() && deleted.iter().any(may_own_it)
        };
        claims.retain(is_reachable);
        if claims.is_empty() {
            return Ok(());
        }
        self.check_owners(&claims, &deleted, &namespaces, rerun)
            .await
    }

    /// Follows the owners of each claim upwards, and fails at one that is deleted.
    async fn check_owners(
        &self,
        claims: &[Owned],
        deleted: &HashSet<&Bytes>,
        namespaces: &Namespaces,
        rerun: &str,
    ) -> Result<()> {
        // An owner may be outside of the selection.
        let everything = Selection::Prefix(self.root.clone());
        let (present, unreadable) = self.read_objects(&everything).await?;
        let by_uid: HashMap<_, _> = present.iter().map(|object| (&object.uid, object)).collect();
        let unreadable: HashSet<_> = unreadable.into_iter().collect();

        for claim in claims {
            // An owner that is not found may be an unreadable object, or be owned through one.
            let is_near = |key: &Bytes| namespaces.may_refer_to(&claim.key, key);
            let has_hidden_owners = unreadable.iter().any(is_near);
            let hidden = deleted.iter().copied().find(|key| {
                let may_own = unreadable.contains(*key) || objects::may_own_others(key);
                has_hidden_owners && is_near(key) && may_own
            });

            let mut owners: Vec<_> = claim.owner_uids.iter().collect();
            let mut visited = HashSet::new();
            while let Some(uid) = owners.pop() {
                let deleted_owner = match by_uid.get(uid) {
                    Some(owner) if deleted.contains(&owner.key) => Some(&owner.key),
                    Some(owner) => {
                        for uid in &owner.owner_uids {
                            if visited.insert(uid) {
                                owners.push(uid);
                            }
                        }
                        None
                    }
                    None => hidden,
                };
                if let Some(owner) = deleted_owner {
                    return Err(volume_at_risk(&claim.key, owner, rerun));
                }
            }
        }
        Ok(())
    }

    /// Removes the services from `changes` whose address or node port another service has taken.
    /// Returns their number.
    pub(super) async fn leave_out_taken_services(
        &self,
        changes: &mut Vec<Change>,
        keys: &SavedKeys,
    ) -> Result<u64> {
        let folder = self.folder("services/specs/");
        let changed: HashSet<_> = changes
            .iter()
            .map(|change| change.key.clone())
            .filter(|key| key.starts_with(&folder))
            .collect();
        if changed.is_empty() {
            return Ok(0);
        }
        let mut holders = HashMap::new();
        let mut present = Scan::start(self.client, with_prefix(&folder, 0)).await?;
        while let Some(service) = present.next().await? {
            if !changed.contains(&service.key) {
                holders.extend(
                    addresses(&service.value)
                        .into_iter()
                        .map(|address| (address, quote(&service.key))),
                );
            }
        }
        let mut taken = HashSet::new();
        for key in changed {
            let Some(saved) = keys.get(&key)? else {
                continue;
            };
            let wanted = addresses(&saved.value);
            if let Some((address, holder)) = wanted
                .iter()
                .find_map(|address| holders.get_key_value(address))
            {
                self.client.warn(&format!(
                    "Warning: {} is left out, because {holder} now has its {address}",
                    quote(&key)
                ));
                taken.insert(key);
            }
        }
        changes.retain(|change| !taken.contains(&change.key));
        Ok(taken.len() as u64)
    }

    async fn read_namespaces(&self) -> Result<Namespaces> {
        let folder = self.folder("namespaces/");
        let (readable, opaque) = self
            .read_objects(&Selection::Prefix(folder.clone()))
            .await?;
        let keys = readable.into_iter().map(|it| it.key).chain(opaque);
        Ok(Namespaces(
            keys.map(|key| key.slice(folder.len()..)).collect(),
        ))
    }

    /// Reads the selected objects. Returns the readable ones with their owners, and the keys of the
    /// opaque ones.
    async fn read_objects(&self, selection: &Selection) -> Result<(Vec<Owned>, Vec<Bytes>)> {
        let mut scan = Scan::start(self.client, with_prefix(selection.prefix(), 0)).await?;
        let mut readable = Vec::new();
        let mut opaque = Vec::new();
        while selection.next_key(&mut scan).await?.is_some()
            && let Some(kv) = scan.next().await?
        {
            // A copy, so that the page of the scan is not kept.
            let key = Bytes::copy_from_slice(&kv.key);
            match Object::decode(&kv.value) {
                Some(object) => readable.push(object.owned(key)),
                None => opaque.push(key),
            }
        }
        Ok((readable, opaque))
    }

    fn folder(&self, name: &str) -> Bytes {
        [&self.root[..], name.as_bytes()].concat().into()
    }
}

fn addresses(service: &[u8]) -> Vec<String> {
    match Object::decode(service) {
        Some(service) => service.addresses(),
        None => Vec::new(),
    }
}

fn volume_at_risk(claim: &[u8], owner: &[u8], rerun: &str) -> Error {
    let text = format!(
        "the deletion of {} could delete {} and its volume, so nothing was changed",
        quote(owner),
        quote(claim)
    );
    let hint = format!(
        "Save the files of that volume if you need them, and delete its owner with kubectl. Then \
         {rerun}."
    );
    Error::refused(text, hint)
}

/// The names of the present namespaces.
struct Namespaces(HashSet<Bytes>);

impl Namespaces {
    /// Whether the key of `owner` is that of an object in the claim's namespace, or outside of all
    /// namespaces. A namespace itself does not count.
    fn may_refer_to(&self, claim: &[u8], owner: &[u8]) -> bool {
        let folder = objects::namespace_of(owner);
        let is_outside = !self.0.contains(folder) && folder != b"namespaces";
        folder == objects::namespace_of(claim) || is_outside
    }
}
