//! What Kubernetes needs when its objects are written to the store, and not through its API.
//!
//! | rule | reason |
//! |---|---|
//! | An object with another uid is deleted before the old one returns. | If a put changes the uid of an owner, the garbage collector of Kubernetes 1.34.3 does not delete its dependents. |
//! | Owners are written a second before their dependents. | The garbage collector deletes an object whose owner does not exist. |
//! | A namespace is written last. | Until it exists, the API server refuses the objects that controllers would add to it. |
//!
//! The contents of an object are unknown if it is encrypted at rest. Such an object is *opaque*, and
//! its key decides. An object in a format that we do not know is never deleted or written.

use std::collections::{HashMap, HashSet};

use bytes::Bytes;
use jiff::Timestamp;
use quorate_proto::mvccpb::KeyValue;
use quorate_values::kubernetes;
use serde_json::Value;

use super::change::{Change, Stage};
use crate::{error::Result, names::Millis, restore::SavedKeys};

/// Resources whose objects usually have an owner, and own others.
const OWNED_OWNERS: [&[u8]; 5] = [
    b"daemonsets",
    b"deployments",
    b"statefulsets",
    b"jobs",
    b"replicasets",
];
/// Resources whose objects often have an owner, and seldom own others. `specs` is the folder of
/// services.
const DEPENDENTS: [&[u8]; 8] = [
    b"controllerrevisions",
    b"pods",
    b"specs",
    b"endpoints",
    b"endpointslices",
    b"configmaps",
    b"secrets",
    VOLUME_CLAIMS,
];
const VOLUME_CLAIMS: &[u8] = b"persistentvolumeclaims";
/// Longer chains of owners, and circles, are written in the order of their keys.
const DEPTH_MAX: usize = 32;

/// An object whose contents can be read.
pub(super) struct Object(Value);

impl Object {
    /// Returns `None` for an opaque object, and for a value that is no object of Kubernetes.
    pub(super) fn decode(value: &[u8]) -> Option<Self> {
        let contents = contents(value)?;
        contents["metadata"]["uid"]
            .is_string()
            .then_some(Self(contents))
    }

    /// The time at which its deletion was requested, on the clock of the API server.
    pub(super) fn deleted_at(&self) -> Option<Millis> {
        let time: Timestamp = self.0["metadata"]["deletionTimestamp"]
            .as_str()?
            .parse()
            .ok()?;
        Some(time.as_millisecond())
    }

    /// The persistent volume to which a claim is bound.
    pub(super) fn volume_name(&self) -> Option<&str> {
        self.0["spec"]["volumeName"].as_str()
    }

    /// What a service holds that no other one may have, such as `address 10.0.0.7` and
    /// `node port 30080`.
    pub(super) fn addresses(&self) -> Vec<String> {
        let spec = &self.0["spec"];
        let ips = elements(&spec["clusterIPs"])
            .filter_map(Value::as_str)
            .filter(|ip| *ip != "None");
        let ports = elements(&spec["ports"])
            .map(|port| &port["nodePort"])
            .chain([&spec["healthCheckNodePort"]]);
        let ports = ports.filter_map(Value::as_i64).filter(|port| *port != 0);
        ips.map(|ip| format!("address {ip}"))
            .chain(ports.map(|port| format!("node port {port}")))
            .collect()
    }

    pub(super) fn owned(&self, key: Bytes) -> Owned {
        let owner_uids = elements(&self.0["metadata"]["ownerReferences"])
            .map(|owner| owner["uid"].to_string())
            .collect();
        Owned {
            key,
            uid: self.uid(),
            owner_uids,
        }
    }

    fn uid(&self) -> String {
        self.0["metadata"]["uid"].to_string()
    }
}

/// A readable object with its owners.
pub(super) struct Owned {
    pub key: Bytes,
    pub uid: String,
    pub owner_uids: Vec<String>,
}

fn elements(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

/// Whether a value is an object of Kubernetes, also an opaque one.
pub(super) fn is_object(value: &[u8]) -> bool {
    kubernetes::is_binary(value) || Object::decode(value).is_some()
}

/// Whether a value has one of the formats that we know Kubernetes to use.
pub(super) fn has_known_format(value: &[u8]) -> bool {
    kubernetes::is_encrypted(value) || contents(value).is_some()
}

fn contents(value: &[u8]) -> Option<Value> {
    kubernetes::decode(value).or_else(|| serde_json::from_slice(value).ok())
}

pub(super) fn is_volume_claim(key: &[u8]) -> bool {
    resource_of(key) == VOLUME_CLAIMS
}

/// Whether the resource of an opaque object is one that often owns others. A pod owns the claims of
/// its ephemeral volumes.
pub(super) fn may_own_others(key: &[u8]) -> bool {
    opaque_stage(key) != Stage::OpaqueDependent || resource_of(key) == b"pods"
}

/// Whether two versions of a key are different objects. An opaque one counts as different if its
/// key was created again.
pub(super) fn have_other_uids(one: &KeyValue, other: &KeyValue) -> bool {
    if let Some(one) = Object::decode(&one.value)
        && let Some(other) = Object::decode(&other.value)
    {
        return one.uid() != other.uid();
    }
    let are_objects = is_object(&one.value) && is_object(&other.value);
    are_objects && one.create_revision != other.create_revision
}

/// Sets the stages of the changes, and sorts them so that each owner precedes its dependents. Keys
/// of other programs keep their order.
pub(super) fn sort_owners_first(changes: &mut [Change], keys: &SavedKeys) -> Result<()> {
    let mut stages = HashMap::new();
    let mut readable = Vec::new();
    for change in &*changes {
        let Some(saved) = keys
            .get(&change.key)?
            .filter(|saved| is_object(&saved.value))
        else {
            continue;
        };
        if namespace_of(&saved.key) == b"namespaces" {
            stages.insert(saved.key, Stage::Namespace);
        } else if let Some(object) = Object::decode(&saved.value) {
            readable.push(object.owned(saved.key));
        } else {
            stages.insert(saved.key, opaque_stage(&change.key));
        }
    }
    stages.extend(
        depths(readable)
            .into_iter()
            .map(|(key, depth)| (key, Stage::Depth(depth))),
    );
    for change in &mut *changes {
        change.stage = stages.get(&change.key).copied().unwrap_or_default();
    }
    changes.sort_by_key(|change| change.stage);
    Ok(())
}

/// Returns for each object the length of its longest chain of owners among the objects.
fn depths(mut waiting: Vec<Owned>) -> Vec<(Bytes, usize)> {
    let mut depths = Vec::new();
    for depth in 0..=DEPTH_MAX {
        let uids: HashSet<_> = waiting.iter().map(|object| object.uid.clone()).collect();
        let is_ready = |object: &mut Owned| {
            depth == DEPTH_MAX || !object.owner_uids.iter().any(|owner| uids.contains(owner))
        };
        depths.extend(
            waiting
                .extract_if(.., is_ready)
                .map(|object| (object.key, depth)),
        );
    }
    depths
}

fn opaque_stage(key: &[u8]) -> Stage {
    let resource = resource_of(key);
    match OWNED_OWNERS.iter().position(|name| *name == resource) {
        Some(place) => Stage::OpaqueOwnedOwner(place),
        None if DEPENDENTS.contains(&resource) => Stage::OpaqueDependent,
        None => Stage::OpaqueOwner,
    }
}

/// Returns the part of a key before the object's name. Outside of namespaces, that is its resource.
pub(super) fn namespace_of(key: &[u8]) -> &[u8] {
    key.rsplit(|byte| *byte == b'/').nth(1).unwrap_or_default()
}

/// The key of an object in a namespace ends with `RESOURCE/NAMESPACE/NAME`.
fn resource_of(key: &[u8]) -> &[u8] {
    key.rsplit(|byte| *byte == b'/').nth(2).unwrap_or_default()
}
