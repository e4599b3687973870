//! Reads a document, and its parts for quotas, keys and members.

use std::collections::BTreeSet;

use bytes::Bytes;
use bytesize::ByteSize;
use quorate_planner::NewMember;
use quorate_proto::MemberKind;

use super::{
    users::{Form, add_roles, add_users},
    values::Sources,
    yaml::Node,
};
use crate::apply::{
    error::{Place, Result},
    state::{Limits, ROOT, State, Stated},
};

/// Limit for the names and values of all keys.
const KEY_BYTES_MAX: usize = 256 << 20;
/// The servers' limit for the prefix of a quota, and for the user of a rate.
const SUBJECT_BYTES_MAX: usize = 256;

/// The documents that have been read so far.
#[derive(Default)]
pub(super) struct Documents {
    pub state: State,
    /// The form of a document that has only users.
    pub form_of_users: Form,
    key_bytes: usize,
}

impl Documents {
    pub(super) fn add(&mut self, document: &Node, sources: Sources<'_>) -> Result<()> {
        let parts = document.entries()?;
        if parts.iter().any(|(name, _)| name.text().ok() == Some(ROOT)) {
            self.set_auth(&document.place, true)?;
            self.state.users.name_at(&document.place);
            return add_users(&mut self.state, document, self.form_of_users, sources);
        }
        for (name, part) in parts {
            self.add_part(name, part, sources)?;
        }
        Ok(())
    }

    fn add_part(&mut self, name: &Node, part: &Node, sources: Sources<'_>) -> Result<()> {
        let place = &name.place;
        match name.text()? {
            "auth" => self.set_auth(place, part.truth()?),
            "users" => {
                self.state.users.name_at(place);
                add_users(&mut self.state, part, Form::Full, sources)
            }
            "roles" => {
                self.state.roles.name_at(place);
                add_roles(&mut self.state, part)
            }
            "quotas" => self.add_quotas(place, part),
            "rates" => self.add_rates(place, part),
            "keys" => self.add_keys(place, part, sources),
            "members" => self.add_members(place, part),
            "preferred_leaders" => self.set_preferred_leaders(place, part),
            _ => Err(place.invalid(
                "expected auth, users, roles, quotas, rates, keys, members or preferred_leaders; \
                 if the file only lists users, it must have the user root",
            )),
        }
    }

    fn set_auth(&mut self, place: &Place, value: bool) -> Result<()> {
        set_once(&mut self.state.auth, place, value)
    }

    fn add_quotas(&mut self, place: &Place, part: &Node) -> Result<()> {
        self.state.quotas.name_at(place);
        for (name, node) in part.entries()? {
            let fields = node.fields(&["keys", "bytes"])?;
            let limits = Limits {
                keys: fields.get("keys").map_or(Ok(0), count)?,
                bytes: fields.get("bytes").map_or(Ok(0), size)?,
            };
            if limits == Limits::default() {
                return node.expected("keys, bytes or both");
            }
            let quotas = &mut self.state.quotas;
            quotas.add("quota", subject(name)?, &name.place, limits)?;
        }
        Ok(())
    }

    fn add_rates(&mut self, place: &Place, part: &Node) -> Result<()> {
        self.state.rates.name_at(place);
        for (name, node) in part.entries()? {
            subject(name)?;
            let user = name.text()?.to_owned();
            let rates = &mut self.state.rates;
            rates.add("rate of", user, &name.place, count(node)?)?;
        }
        Ok(())
    }

    /// A name that ends with a slash is a prefix. So `/app` cannot prune `/apple` by mistake.
    fn add_keys(&mut self, place: &Place, part: &Node, sources: Sources<'_>) -> Result<()> {
        self.state.keys.name_at(place);
        for (name, node) in part.entries()? {
            let prefix = name.bytes()?;
            if !prefix.ends_with(b"/") {
                self.add_key(&name.place, prefix, sources.value(node)?)?;
                continue;
            }
            for (rest, value) in node.entries()? {
                let key = [&prefix[..], &rest.bytes()?].concat();
                self.add_key(&rest.place, key.into(), sources.value(value)?)?;
            }
            self.state.prefixes.insert(prefix, name.place.clone());
        }
        Ok(())
    }

    fn add_key(&mut self, place: &Place, key: Bytes, value: Bytes) -> Result<()> {
        if key.is_empty() {
            return Err(place.invalid("this key is empty"));
        }
        self.key_bytes += key.len() + value.len();
        if self.key_bytes > KEY_BYTES_MAX {
            return Err(place.invalid(format_args!(
                "the keys have more than {} MiB; use `quorate import`",
                KEY_BYTES_MAX >> 20
            )));
        }
        self.state.keys.add("key", key, place, value)
    }

    fn add_members(&mut self, place: &Place, part: &Node) -> Result<()> {
        let members = &mut self.state.members;
        members.name_at(place);
        for (name, node) in part.entries()? {
            let member = member(name.name()?, node)?;
            members.add("member", member.name.clone(), &name.place, member)?;
        }
        Ok(())
    }

    fn set_preferred_leaders(&mut self, place: &Place, part: &Node) -> Result<()> {
        let names: BTreeSet<_> = names(part)?.into_iter().collect();
        set_once(&mut self.state.preferred_leaders, place, names)
    }
}

/// Sets a part that has one value. Other files may only repeat it.
fn set_once<T: PartialEq>(part: &mut Option<Stated<T>>, place: &Place, value: T) -> Result<()> {
    match part {
        Some(first) if first.value != value => {
            Err(place.invalid(format_args!("this contradicts {}; keep one", first.place)))
        }
        Some(_) => Ok(()),
        None => {
            let place = place.clone();
            *part = Some(Stated { place, value });
            Ok(())
        }
    }
}

fn member(name: &str, node: &Node) -> Result<NewMember> {
    let fields = node.fields(&["peer_urls", "kind"])?;
    let urls = fields.get("peer_urls").map_or(Ok(Vec::new()), names)?;
    if urls.is_empty() {
        return node.expected("peer_urls, such as [https://10.0.0.1:2380]");
    }
    let (kind, votes) = match fields.get("kind") {
        None => (MemberKind::Full, true),
        Some(kind) => match kind.text()? {
            "voter" => (MemberKind::Full, true),
            "learner" => (MemberKind::Full, false),
            "witness" => (MemberKind::Witness, true),
            "standby" => (MemberKind::Standby, false),
            _ => return kind.expected("voter, learner, witness or standby"),
        },
    };
    Ok(NewMember::new(name.to_owned(), urls, votes).of_kind(kind))
}

fn names(list: &Node) -> Result<Vec<String>> {
    let items = list.list()?.iter();
    items.map(|item| Ok(item.name()?.to_owned())).collect()
}

/// Returns the prefix of a quota, or the user of a rate.
fn subject(node: &Node) -> Result<Bytes> {
    let name = node.bytes()?;
    if !(1..=SUBJECT_BYTES_MAX).contains(&name.len()) {
        return node.expected(&format!("a name of 1 to {SUBJECT_BYTES_MAX} bytes"));
    }
    Ok(name)
}

fn count<N: TryFrom<u64>>(node: &Node) -> Result<N> {
    let number = above_zero(node.text()?.parse().ok());
    number.map_or_else(|| node.expected("a whole number above 0"), Ok)
}

fn size(node: &Node) -> Result<i64> {
    let size = node.text()?.parse::<ByteSize>().ok();
    let bytes = above_zero(size.map(|size| size.as_u64()));
    bytes.map_or_else(|| node.expected("a size above 0, such as 500MB"), Ok)
}

fn above_zero<N: TryFrom<u64>>(number: Option<u64>) -> Option<N> {
    number.filter(|number| *number > 0)?.try_into().ok()
}
