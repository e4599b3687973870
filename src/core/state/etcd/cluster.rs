//! The members and the version of an etcd cluster: in the database, and in the v2 store.
//!
//! etcd 3.4 and 3.5 take them from the v2 store, and their database may list other members. Later
//! versions take them from the database. The v2 store is a tree of JSON objects:
//!
//! ```text
//! /0/members/ID/raftAttributes   peer URLs, and whether it is a learner
//! /0/members/ID/attributes       name and client URLs
//! /0/removed_members/ID
//! /0/version
//! /1/...                         the keys of the v2 API
//! /2/users/...                   its users
//! ```
//!
//! Source: etcd 3.5, `server/etcdserver/api/membership/store.go`.

use std::collections::{BTreeMap, BTreeSet};

use quorate_storage::{
    backend::Generation,
    bbolt::{Database, ReadAt},
    etcd_log::{EtcdEntry, EtcdLog},
};
use serde::{Deserialize, Serialize};

use super::{
    buckets::{CLUSTER, CLUSTER_VERSION, DOWNGRADE, Downgrade, MEMBERS, MEMBERS_REMOVED},
    error::{EtcdFileError, Result, damaged},
    inspect::rows_of,
};
use crate::{
    apply::{Command, Proposal, V2Request},
    membership::{EtcdMode, Member, MemberChange, Membership},
};

/// A file or directory of the v2 store.
#[derive(Default, Serialize, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct Node {
    path: String,
    value: String,
    /// `None` for a file.
    children: Option<BTreeMap<String, Node>>,
}

#[derive(Default, Serialize, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct Store {
    root: Node,
    current_version: u32,
}

impl Node {
    /// Adds the files at and below this node, by path.
    fn list(self, files: &mut BTreeMap<String, String>) {
        match self.children {
            Some(children) => {
                for child in children.into_values() {
                    child.list(files);
                }
            }
            None => {
                files.insert(self.path, self.value);
            }
        }
    }

    /// Returns the node at a path, and creates it and its parents if needed.
    fn create(&mut self, path: &str) -> &mut Self {
        path.split('/').skip(1).fold(self, |node, name| {
            let path = format!("{}/{name}", node.path.trim_end_matches('/'));
            node.children
                .get_or_insert_default()
                .entry(name.to_owned())
                .or_insert(Self {
                    path,
                    ..Self::default()
                })
        })
    }
}

/// Returns the v2 store of a cluster without v2 keys.
pub fn v2_store(members: &Membership) -> Vec<u8> {
    let mut root = Node {
        path: "/".into(),
        ..Node::default()
    };
    root.create("/1").children = Some(BTreeMap::new());
    for member in members.iter() {
        for file in ["attributes", "raftAttributes"] {
            // etcd takes the fields that it needs from each file.
            root.create(&format!("/0/members/{:x}/{file}", member.id))
                .value = String::from_utf8_lossy(&member.to_json()).into_owned();
        }
    }
    for id in members.removed() {
        root.create(&format!("/0/removed_members/{id:x}"));
    }
    if let Some(version) = members.cluster_version() {
        version.clone_into(&mut root.create("/0/version").value);
    }
    serde_json::to_vec(&Store {
        root,
        current_version: 2,
    })
    .expect("numbers and strings are JSON")
}

/// Returns the members and versions at the start of `log`. `v2_store` is that of its last snapshot,
/// and is called only if the cluster still uses one.
///
/// # Errors
/// [`EtcdFileError::V2Keys`] if the v2 API has keys or users, or the log may add one.
/// [`EtcdFileError::ForeignLog`] if the log is that of another cluster.
pub fn read_cluster(
    file: &Database<impl ReadAt>,
    log: &EtcdLog,
    v2_store: impl FnOnce() -> Result<Vec<u8>>,
) -> Result<Membership> {
    let mut members = Membership::default();
    let unused = &Generation::default();
    let mut downgrade = None;
    for (key, value) in rows_of(file, CLUSTER)? {
        if key == CLUSTER_VERSION {
            members.set_cluster_version(String::from_utf8_lossy(&value).into_owned(), unused);
        } else if key == DOWNGRADE {
            let found: Downgrade = serde_json::from_slice(&value)
                .map_err(|_| damaged(CLUSTER, &key, "it is malformed"))?;
            downgrade = found.enabled.then_some(found.target_version);
        }
    }
    let mut v2 = BTreeMap::new();
    let uses_v2_store = EtcdMode::at(members.cluster_version()).has_members_in_v2_store;
    if uses_v2_store && log.snapshot.index > 0 {
        serde_json::from_slice::<Store>(&v2_store()?)
            .map_err(|_| EtcdFileError::V2Store)?
            .root
            .list(&mut v2);
    }
    check_no_v2_keys(v2.keys().cloned().collect(), log)?;
    // A restore by etcd 3.7 may leave the members out of the v2 store.
    let v2_has_members = v2.keys().any(|path| path.starts_with("/0/members/"));
    let log_is_whole = log.snapshot.index == 0;
    let rows = [rows_of(file, MEMBERS)?, rows_of(file, MEMBERS_REMOVED)?].concat();
    let ids = rows.into_iter().map(|(id, _)| id).collect();
    // A v2 store is found only beside the log that names its snapshot.
    if !v2_has_members && !shares_a_member(log, &ids) {
        return Err(EtcdFileError::ForeignLog(log.member_id));
    }
    if uses_v2_store && (log_is_whole || v2_has_members) {
        members_of_v2_store(&v2, log, &ids, &mut members).ok_or(EtcdFileError::V2Store)?;
    } else {
        members_of_database(file, &mut members)?;
    }
    members.set_downgrade(downgrade, unused);
    Ok(members)
}

/// Whether the log and a database with these members can be of one cluster. A new member may not
/// have applied its own addition yet, but has then applied that of others.
fn shares_a_member(log: &EtcdLog, ids: &BTreeSet<Vec<u8>>) -> bool {
    let is_known = |id: u64| ids.contains(format!("{id:x}").as_bytes());
    let mut changes = log
        .replayed
        .iter()
        .chain(&log.entries)
        .filter(|entry| entry.kind != EtcdEntry::REQUEST)
        .filter_map(|entry| MemberChange::from_etcd(entry.data.clone()));
    ids.is_empty() || is_known(log.member_id) || changes.any(|it| is_known(it.member().id))
}

/// Adds the present and the removed members that the database lists.
fn members_of_database(file: &Database<impl ReadAt>, members: &mut Membership) -> Result<()> {
    let unused = &Generation::default();
    for (key, value) in rows_of(file, MEMBERS)? {
        members.set(
            Member::from_json(&value)
                .ok_or_else(|| damaged(MEMBERS, &key, "its value is not a member"))?,
            unused,
        );
    }
    for (key, _) in rows_of(file, MEMBERS_REMOVED)? {
        let id = u64::from_str_radix(&String::from_utf8_lossy(&key), 16);
        members.remove(
            id.map_err(|_| damaged(MEMBERS_REMOVED, &key, "the key is not an id"))?,
            unused,
        );
    }
    Ok(())
}

/// Adds the members of the store, and applies the entries after it. `None` if one is malformed.
/// `ids` has all members that the database has ever had, in hex.
fn members_of_v2_store(
    files: &BTreeMap<String, String>,
    log: &EtcdLog,
    ids: &BTreeSet<Vec<u8>>,
    members: &mut Membership,
) -> Option<()> {
    let unused = &Generation::default();
    // A member's `attributes` come before its `raftAttributes`.
    for (path, value) in files {
        let id = |hex| u64::from_str_radix(hex, 16).ok();
        match path.split('/').collect::<Vec<_>>()[..] {
            ["", "0", "members", hex, "attributes"] => {
                members.set(
                    Member {
                        id: id(hex)?,
                        ..Member::from_json(value.as_bytes())?
                    },
                    unused,
                );
            }
            ["", "0", "members", hex, "raftAttributes"] => {
                let id = id(hex)?;
                let Member {
                    peer_urls,
                    is_learner,
                    ..
                } = Member::from_json(value.as_bytes())?;
                members.set(
                    Member {
                        id,
                        peer_urls,
                        is_learner,
                        ..members.get(id).cloned().unwrap_or_default()
                    },
                    unused,
                );
            }
            ["", "0", "removed_members", hex] => members.remove(id(hex)?, unused),
            _ => {}
        }
    }
    for entry in &log.replayed {
        if entry.kind != EtcdEntry::REQUEST {
            let mut change = MemberChange::from_etcd(entry.data.clone())?;
            // etcd 3.5 allows one learner. A later etcd may have allowed more, in a cluster that is
            // still of version 3.5.
            change.learners_max = if ids.contains(format!("{:x}", change.member().id).as_bytes()) {
                u64::MAX
            } else {
                1
            };
            // A refused change has had no effect in etcd either.
            let _ = members.apply(&change, unused);
        } else if let Ok(Command::MemberAttributes(set)) =
            Proposal::decode(entry.data.clone()).map(|entry| entry.command)
        {
            let own = set.member_attributes?;
            members.set_attributes(set.member_id, own.name, own.client_urls, unused);
        }
    }
    Some(())
}

/// Follows the v2 requests of the log. A key counts as deleted only if that is certain.
fn check_no_v2_keys(mut paths: BTreeSet<String>, log: &EtcdLog) -> Result<()> {
    for entry in log
        .replayed
        .iter()
        .chain(&log.entries)
        .filter(|entry| entry.kind == EtcdEntry::REQUEST)
    {
        let Some(request) = V2Request::of(&entry.data) else {
            continue;
        };
        let path = String::from_utf8_lossy(&request.path)
            .trim_end_matches('/')
            .to_owned();
        let is_unconditional = request.previous_value.is_empty() && request.previous_index == 0;
        let is_certain = is_unconditional && entry.index <= log.hard_state.commit;
        match request.method.as_str() {
            "PUT" if !request.directory => paths.extend([path]),
            "POST" => paths.extend([format!("{path}/")]),
            // `/1` is the root of the keys, which cannot be deleted.
            "DELETE" if is_certain && path != "/1" => {
                paths.remove(&path);
                if request.recursive {
                    let below = format!("{path}/");
                    paths.retain(|kept| !kept.starts_with(&below));
                }
            }
            _ => {}
        }
    }
    let first_below = |prefix: &str| paths.iter().find_map(|path| path.strip_prefix(prefix));
    if let Some(key) = first_below("/1/") {
        return Err(EtcdFileError::V2Keys(format!("the key /{key}")));
    }
    if let Some(user) = first_below("/2/users/") {
        return Err(EtcdFileError::V2Keys(format!("the user {user}")));
    }
    Ok(())
}
