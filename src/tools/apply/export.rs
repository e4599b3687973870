//! Writes the file that describes a running cluster. Servers do not give out passwords, so it has
//! none.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use quorate_client::{Client, Error};

use super::{
    access::Access,
    emit::{self, entry, list, mapping},
    file::{FILE_BYTES_MAX, FIRST_LINE, LAST_LINE},
    keys::read_prefix,
    members::{kind_name, read_preferred, read_view},
    quotas::Quotas,
    state::{Grants, Limits},
};
use crate::keys::tree::is_like_etcd;

/// A file, and what it leaves out.
#[derive(Default)]
pub struct Export {
    pub text: String,
    pub notes: Vec<String>,
}

/// Describes a cluster, with the keys that begin with one of the `prefixes`.
///
/// # Errors
/// A request has failed, or the file would be too large to apply. It needs the role root.
pub async fn export(client: &Client, prefixes: &[Bytes]) -> Result<Export, Error> {
    let mut export = Export {
        text: format!("{FIRST_LINE}\n"),
        notes: Vec::new(),
    };
    export.add_access(&Box::pin(Access::read(client)).await?);
    let has_extensions = !is_like_etcd(client).await?;
    if has_extensions {
        export.add_quotas(&Quotas::read(client).await?);
    }
    Box::pin(export.add_keys(client, prefixes)).await?;
    Box::pin(export.add_members(client)).await?;
    if has_extensions {
        let names = read_preferred(client).await?;
        if !names.is_empty() {
            export.text += &entry(0, "preferred_leaders", &list(names));
        }
    }
    export.text += LAST_LINE;
    if export.text.len() >= FILE_BYTES_MAX {
        return Err(Error::Other(format!(
            "the file would have more than {} MiB; name fewer keys, or use `quorate export`",
            FILE_BYTES_MAX >> 20
        )));
    }
    Ok(export)
}

impl Export {
    /// Adds a part, unless it is empty.
    fn add_part(&mut self, name: &str, entries: impl IntoIterator<Item = String>) {
        let entries: String = entries.into_iter().collect();
        if !entries.is_empty() {
            self.text += &entry(0, name, &mapping(&entries));
        }
    }

    fn add_access(&mut self, access: &Access) {
        self.text += &entry(0, "auth", &access.is_enabled.to_string());
        let user = |(name, roles)| entry(1, name, &format!("{{roles: {}}}", list(roles)));
        self.add_part("users", access.users.iter().map(user));
        let role = |(name, grants)| entry(1, name, &mapping(&permissions(grants)));
        self.add_part("roles", access.roles.iter().map(role));
    }

    fn add_quotas(&mut self, quotas: &Quotas) {
        let quota = |(prefix, quota)| entry(1, prefix, &limits(quota));
        self.add_part("quotas", quotas.prefixes.iter().map(quota));
        let rates = quotas.rates.iter();
        let rates = rates.map(|(user, rate)| entry(1, user, &rate.to_string()));
        self.add_part("rates", rates);
    }

    async fn add_keys(&mut self, client: &Client, prefixes: &[Bytes]) -> Result<(), Error> {
        let mut keys = BTreeMap::new();
        let mut expiring = BTreeSet::new();
        for prefix in prefixes {
            for found in read_prefix(client, prefix).await? {
                if found.expires {
                    expiring.insert(found.kv.key);
                } else {
                    keys.insert(found.kv.key, found.kv.value);
                }
            }
        }
        if !expiring.is_empty() {
            let count = expiring.len();
            let note = format!("Keys with a lease or a TTL are left out: {count}.");
            self.notes.push(note);
        }
        self.add_part("keys", key_entries(&keys, prefixes));
        Ok(())
    }

    async fn add_members(&mut self, client: &Client) -> Result<(), Error> {
        let mut entries = Vec::new();
        for member in read_view(client).await?.members {
            if !member.is_started() {
                let id = member.id;
                let note =
                    format!("The member {id:x} is left out: it has no name until it starts.");
                self.notes.push(note);
                continue;
            }
            let urls = list(&member.peer_urls);
            let kind = kind_name(member.kind(), !member.is_learner);
            let fields = format!("{{peer_urls: {urls}, kind: {kind}}}");
            entries.push(entry(1, &member.name, &fields));
        }
        entries.sort();
        self.add_part("members", entries);
        Ok(())
    }
}

pub(super) fn permissions(grants: &Grants) -> String {
    let mut fields = BTreeMap::<_, Vec<_>>::new();
    for (range, kind) in &grants.0 {
        let (field, item) = emit::permission(range, *kind);
        fields.entry(field).or_default().extend(item);
    }
    let field = |(name, items): (&str, Vec<String>)| match items[..] {
        [] => entry(2, name, "true"),
        _ => entry(2, name, &format!("[{}]", items.join(", "))),
    };
    fields.into_iter().map(field).collect()
}

fn limits(limits: &Limits) -> String {
    let fields = [("keys", limits.keys), ("bytes", limits.bytes)].into_iter();
    let set = fields.filter(|(_, limit)| *limit != 0);
    let set: Vec<_> = set
        .map(|(name, limit)| format!("{name}: {limit}"))
        .collect();
    format!("{{{}}}", set.join(", "))
}

/// Returns the entries of the part `keys`. Each prefix that ends with a slash groups its keys.
pub(super) fn key_entries(keys: &BTreeMap<Bytes, Bytes>, prefixes: &[Bytes]) -> Vec<String> {
    let named = prefixes.iter().filter(|prefix| prefix.ends_with(b"/"));
    let mut groups: BTreeMap<_, _> = named.clone().map(|it| (it, String::new())).collect();
    let mut entries = Vec::new();
    for (key, value) in keys {
        // A key that ends with a slash would be read as a prefix, so it needs a group too.
        let own = key.ends_with(b"/").then_some(key);
        let prefix = named.clone().find(|prefix| key.starts_with(prefix));
        match prefix.or(own) {
            Some(prefix) => {
                let line = entry(2, &key[prefix.len()..], &emit::value(2, value));
                groups.entry(prefix).or_default().push_str(&line);
            }
            None => entries.push(entry(1, key, &emit::value(1, value))),
        }
    }
    let groups = groups.into_iter();
    entries.extend(groups.map(|(prefix, lines)| entry(1, prefix, &mapping(&lines))));
    entries
}
