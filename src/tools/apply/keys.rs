//! Compares keys.
//!
//! A key with a lease or a TTL belongs to a running program. It is never changed, pruned or
//! exported.

use std::{collections::BTreeMap, ops::Bound};

use bytes::Bytes;
use futures_util::{StreamExt, TryStreamExt, stream};
use quorate_client::{
    Client, Error,
    gotext::quote,
    keys::{
        requests::{BATCH_KEYS_MAX, modified_at, with_prefix},
        scan::Scan,
    },
};
use quorate_proto::{etcdserverpb::PutRequest, mvccpb::KeyValue};

use super::{
    READS_AT_ONCE,
    error::Result,
    report::{Change, Difference, Report},
    state::{Prune, State},
};
use crate::keys::{preflight::read_keys, tree::TreeEntries, write::Write};

/// A key that is to be put or deleted.
pub(super) struct KeyChange {
    pub key: Bytes,
    old: Option<KeyValue>,
    new: Option<Bytes>,
}

/// A key of the cluster.
pub(super) struct Found {
    pub kv: KeyValue,
    /// Whether it has a lease or a TTL.
    pub expires: bool,
}

/// Returns the changes. Those that free space come first, so that a quota is never exceeded on the
/// way to a state that fits.
pub(super) async fn plan(
    client: &Client,
    state: &State,
    prune: Prune,
    report: &mut Report,
) -> Result<Vec<KeyChange>> {
    let mut changes = puts(client, state).await?;
    if prune != Prune::No {
        changes.extend(deletes(client, state, prune, report).await?);
    }
    changes.sort_by(|a, b| a.key.cmp(&b.key));
    report
        .differences
        .extend(changes.iter().map(KeyChange::difference));
    changes.sort_by_key(|change| (change.added_keys(), change.added_bytes().signum()));
    Ok(changes)
}

async fn puts(client: &Client, state: &State) -> Result<Vec<KeyChange>> {
    let keys: Vec<_> = state.keys.items.keys().cloned().collect();
    let reads = stream::iter(keys.chunks(BATCH_KEYS_MAX)).map(|keys| read_exactly(client, keys));
    let present: Vec<_> = reads.buffered(READS_AT_ONCE).try_concat().await?;
    let mut changes = Vec::new();
    for ((key, stated), found) in state.keys.items.iter().zip(present) {
        if found.expires {
            return Err(stated.place.refused(format_args!(
                "{} has a lease or a TTL, or its directory has a TTL, so a program may own it; \
                 delete that first, or remove the key from the file",
                quote(key)
            )));
        }
        let old = Some(found.kv).filter(|kv| kv.version != 0);
        if old.as_ref().map(|kv| &kv.value) != Some(&stated.value) {
            let (key, new) = (key.clone(), Some(stated.value.clone()));
            changes.push(KeyChange { key, old, new });
        }
    }
    Ok(changes)
}

async fn deletes(
    client: &Client,
    state: &State,
    prune: Prune,
    report: &mut Report,
) -> Result<Vec<KeyChange>> {
    let stated = &state.keys.items;
    let reads = stream::iter(state.prefixes.keys()).map(|prefix| read_prefix(client, prefix));
    let present: Vec<_> = reads.buffered(READS_AT_ONCE).try_collect().await?;
    // Prefixes may overlap.
    let mut surplus = BTreeMap::new();
    for ((prefix, place), mut found) in state.prefixes.iter().zip(present) {
        found.retain(|found| !stated.contains_key(&found.kv.key));
        let mut following = stated.range::<Bytes, _>((Bound::Included(prefix), Bound::Unbounded));
        let has_keys = following.next().is_some_and(|it| it.0.starts_with(prefix));
        if !has_keys {
            prune.allow_emptying(place, found.iter().filter(|it| !it.expires).count())?;
        }
        surplus.extend(found.into_iter().map(|it| (it.kv.key.clone(), it)));
    }

    let kept = surplus.values().filter(|found| found.expires).count();
    if kept > 0 {
        let note = format!("Keys with a lease or a TTL are not pruned: {kept}.");
        report.notes.push(note);
    }
    let permanent = surplus.into_iter().filter(|(_, found)| !found.expires);
    let delete = |(key, found): (Bytes, Found)| KeyChange {
        key,
        old: Some(found.kv),
        new: None,
    };
    Ok(permanent.map(delete).collect())
}

/// A missing key has the version 0. It would expire too if its directory does.
async fn read_exactly(client: &Client, keys: &[Bytes]) -> Result<Vec<Found>, Error> {
    let present = read_keys(client, keys, 0).await?;
    let tree = TreeEntries::of_keys(client, keys.to_vec(), 0).await?;
    let missing = |key: &Bytes| KeyValue {
        key: key.clone(),
        ..KeyValue::default()
    };
    let all = keys.iter().zip(present);
    let found = all.map(|(key, kv)| Found::new(kv.unwrap_or_else(|| missing(key)), &tree));
    Ok(found.collect())
}

/// Reads all keys with a prefix, at one revision.
pub(super) async fn read_prefix(client: &Client, prefix: &Bytes) -> Result<Vec<Found>, Error> {
    let mut scan = Scan::start(client, with_prefix(prefix, 0)).await?;
    let tree = TreeEntries::of_prefix(client, prefix, scan.revision()).await?;
    let mut found = Vec::new();
    while let Some(page) = scan.page().await? {
        found.extend(page.into_iter().map(|kv| Found::new(kv, &tree)));
    }
    Ok(found)
}

impl Found {
    fn new(kv: KeyValue, tree: &TreeEntries) -> Self {
        let has_ttl = |directory: &[u8]| matches!(tree.directories.get(directory), Some(Some(_)));
        let mut slashes = memchr::memchr_iter(b'/', &kv.key);
        let is_in_expiring_directory = slashes.any(|at| has_ttl(&kv.key[..=at]));
        let expires = kv.lease != 0 || tree.ttl(&kv).is_some() || is_in_expiring_directory;
        Self { kv, expires }
    }
}

impl KeyChange {
    /// Returns the write, which fails if the key has changed since it was read.
    pub(super) fn write(&self) -> Write {
        let key = self.key.clone();
        let unchanged = modified_at(&key, self.old.as_ref().map_or(0, |kv| kv.mod_revision));
        let Some(value) = self.new.clone() else {
            return Write::delete(key).only_if(unchanged);
        };
        let put = PutRequest {
            key,
            value,
            ..PutRequest::default()
        };
        Write::put(put, None).only_if(unchanged)
    }

    pub(super) fn added_keys(&self) -> i64 {
        i64::from(self.new.is_some()) - i64::from(self.old.is_some())
    }

    pub(super) fn added_bytes(&self) -> i64 {
        let size = |value: &Bytes| (self.key.len() + value.len()) as i64;
        self.new.as_ref().map_or(0, size) - self.old.as_ref().map_or(0, |kv| size(&kv.value))
    }

    fn difference(&self) -> Difference {
        let old = self.old.as_ref().map(|kv| kv.value.clone());
        Difference {
            change: Change::between(old.is_some(), self.new.is_some()),
            kind: "key",
            name: self.key.clone(),
            details: Vec::new(),
            values: [old, self.new.clone()],
        }
    }
}
