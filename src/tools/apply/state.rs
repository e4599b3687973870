//! What the files describe. Each item keeps its line, for errors.

use std::collections::{BTreeMap, BTreeSet, btree_map::Entry};

use bytes::Bytes;
use quorate_client::keys::range::prefix_range;
use quorate_escape::escape_controls;
use quorate_planner::NewMember;
use quorate_proto::authpb::{Permission, permission::Type};

use super::error::{Place, Result};

/// The user that authentication needs, and the role that may do everything.
pub const ROOT: &str = "root";

/// The content of all files.
#[derive(Default)]
pub struct State {
    /// Whether authentication is on.
    pub auth: Option<Stated<bool>>,
    pub users: Part<String, User>,
    /// It includes the roles that users get for their own permissions.
    pub roles: Part<String, Grants>,
    pub(super) quotas: Part<Bytes, Limits>,
    pub(super) rates: Part<String, u32>,
    pub(super) keys: Part<Bytes, Bytes>,
    /// The prefixes within which keys are pruned.
    pub(super) prefixes: BTreeMap<Bytes, Place>,
    pub members: Part<String, NewMember>,
    pub(super) preferred_leaders: Option<Stated<BTreeSet<String>>>,
}

/// A value, and the line that states it.
pub struct Stated<T> {
    pub place: Place,
    pub value: T,
}

/// The items of one kind, by their names.
pub struct Part<N, T> {
    /// The first line that names the part. Without one, the part is never pruned.
    pub(super) place: Option<Place>,
    pub items: BTreeMap<N, Stated<T>>,
}

/// A user. It has no `Debug`, because of the password.
#[derive(Default)]
pub struct User {
    /// Without one, a user keeps its password, and a new user has none.
    pub password: Option<String>,
    pub roles: BTreeSet<String>,
    /// Whether the role of its name stands for its own permissions.
    pub has_own_role: bool,
}

/// The permissions of a role.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Grants(pub(super) BTreeMap<KeyRange, Type>);

/// The keys of a permission, in the form of etcd's API.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct KeyRange {
    pub(super) key: Bytes,
    /// Empty for a single key, and a zero byte for no end.
    pub(super) end: Bytes,
}

/// The limits of a prefix. 0 means no limit.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Limits {
    pub keys: i64,
    pub bytes: i64,
}

/// Whether to remove what the files lack.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Prune {
    No,
    /// It is refused for an empty part or prefix, which a template may have left by mistake.
    UnlessEmpty,
    EvenIfEmpty,
}

impl State {
    /// Returns the first line that states something other than authentication, users and roles.
    pub fn beyond_access(&self) -> Option<&Place> {
        let preferred = self.preferred_leaders.as_ref().map(|it| &it.place);
        let parts = [
            &self.quotas.place,
            &self.rates.place,
            &self.keys.place,
            &self.members.place,
        ];
        parts.into_iter().flatten().chain(preferred).next()
    }

    /// Returns the first line that states authentication, users or roles.
    pub(super) fn access(&self) -> Option<&Place> {
        let auth = self.auth.as_ref().map(|it| &it.place);
        let parts = [&self.users.place, &self.roles.place];
        parts.into_iter().flatten().chain(auth).next()
    }

    /// Whether it has a part that only root may read and change.
    pub(super) fn needs_root(&self) -> bool {
        self.access().is_some()
            || self.quotas.place.is_some()
            || self.rates.place.is_some()
            || self.members.place.is_some()
            || self.preferred_leaders.is_some()
    }

    pub(super) fn password_of(&self, user: &str) -> Option<&str> {
        self.users.items.get(user)?.value.password.as_deref()
    }
}

impl<N, T> Default for Part<N, T> {
    fn default() -> Self {
        Self {
            place: None,
            items: BTreeMap::new(),
        }
    }
}

impl<N: Ord + AsRef<[u8]>, T> Part<N, T> {
    /// Records that a file names this part.
    pub(super) fn name_at(&mut self, place: &Place) {
        self.place.get_or_insert_with(|| place.clone());
    }

    /// Adds an item of this `kind`, unless its name is taken.
    pub(super) fn add(&mut self, kind: &str, name: N, place: &Place, value: T) -> Result<()> {
        match self.items.entry(name) {
            Entry::Occupied(first) => Err(place.invalid(format_args!(
                "the files have the {kind} {} twice, also at {}; keep one",
                escape_controls(first.key()),
                first.get().place
            ))),
            Entry::Vacant(free) => {
                let place = place.clone();
                free.insert(Stated { place, value });
                Ok(())
            }
        }
    }

    /// Returns those of the `present` names that are to be removed.
    pub(super) fn surplus<'p>(
        &self,
        present: impl Iterator<Item = &'p N>,
        prune: Prune,
    ) -> Result<Vec<&'p N>> {
        let Some(place) = self.place.as_ref().filter(|_| prune != Prune::No) else {
            return Ok(Vec::new());
        };
        let surplus: Vec<_> = present.filter(|it| !self.items.contains_key(it)).collect();
        if self.items.is_empty() {
            prune.allow_emptying(place, surplus.len())?;
        }
        Ok(surplus)
    }
}

impl Prune {
    /// Checks the removal of `count` items because the part or prefix at `place` is empty.
    pub(super) fn allow_emptying(self, place: &Place, count: usize) -> Result<()> {
        if count == 0 || self == Self::EvenIfEmpty {
            return Ok(());
        }
        Err(place.refused(format_args!(
            "this is empty, so --prune would remove all that the cluster has of it ({count}); if \
             that is intended, add --allow-empty"
        )))
    }
}

impl Grants {
    /// Adds a permission to those that the range has.
    pub(super) fn add(&mut self, range: KeyRange, kind: Type) {
        let held = self.0.entry(range).or_insert(kind);
        if *held != kind {
            *held = Type::Readwrite;
        }
    }

    /// Returns them in the form of etcd's API.
    pub fn permissions(&self) -> Vec<Permission> {
        let grants = self.0.iter();
        grants.map(|(range, kind)| range.with(*kind)).collect()
    }
}

impl KeyRange {
    /// The end of a range that has all keys from its first one.
    pub(super) const NO_END: Bytes = Bytes::from_static(&[0]);

    pub(super) fn of_prefix(prefix: Bytes) -> Self {
        let (key, end) = prefix_range(prefix);
        Self { key, end }
    }

    pub(super) fn all() -> Self {
        Self::of_prefix(Bytes::new())
    }

    pub(super) fn with(&self, kind: Type) -> Permission {
        Permission {
            perm_type: kind.into(),
            key: self.key.clone(),
            range_end: self.end.clone(),
        }
    }
}
