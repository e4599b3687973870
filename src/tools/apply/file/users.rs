//! Reads users, roles and their permissions.

use bytes::Bytes;
use quorate_net::text::without_line_end;
use quorate_proto::authpb::permission::Type;

use super::{
    values::Sources,
    yaml::{Fields, Node, Value},
};
use crate::apply::{
    error::Result,
    state::{Grants, KeyRange, ROOT, State, User},
};

const USER_FIELDS: [&str; 7] = [
    "password",
    "roles",
    "read",
    "write",
    "write_only",
    "read_all",
    "write_all",
];
const ROLE_FIELDS: &[&str] = USER_FIELDS.split_at(2).1;
const ROOT_IS_FIXED: &str = "root may do everything, so it takes no permissions; remove them";

/// How a file states its users.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum Form {
    /// In the part `users`.
    Full,
    /// The file has only users. Each gets a role of its name.
    #[default]
    Short,
    /// Like `Short`, and a user or field may be left blank. Elsewhere that is the sign of a cut file.
    Initial,
}

pub(super) fn add_users(
    state: &mut State,
    users: &Node,
    form: Form,
    sources: Sources<'_>,
) -> Result<()> {
    for (name, node) in users.entries()? {
        let (place, name) = (&name.place, name.name()?);
        let (mut user, mut own_role) = read_user(node, form, sources)?;
        if name == ROOT {
            if form == Form::Full && own_role.is_some() {
                return Err(place.invalid(ROOT_IS_FIXED));
            }
            own_role = None;
        } else if form != Form::Full {
            own_role.get_or_insert_default();
        }
        user.has_own_role = own_role.is_some();
        if name == ROOT || user.has_own_role {
            user.roles.insert(name.to_owned());
        }
        state.users.add("user", name.to_owned(), place, user)?;
        if let Some(grants) = own_role {
            state.roles.add("role", name.to_owned(), place, grants)?;
        }
    }
    Ok(())
}

pub(super) fn add_roles(state: &mut State, roles: &Node) -> Result<()> {
    for (name, node) in roles.entries()? {
        let (place, name) = (&name.place, name.name()?);
        if name == ROOT {
            return Err(place.invalid(ROOT_IS_FIXED));
        }
        let grants = grants(&node.fields(ROLE_FIELDS)?)?;
        state.roles.add("role", name.to_owned(), place, grants)?;
    }
    Ok(())
}

/// Returns a user, and its own permissions if it has a field for them.
fn read_user(node: &Node, form: Form, sources: Sources<'_>) -> Result<(User, Option<Grants>)> {
    let fields = match form {
        Form::Initial if node.is_null() => return Ok((User::default(), None)),
        Form::Initial => node.fields(&USER_FIELDS)?.without_nulls(),
        Form::Full | Form::Short => node.fields(&USER_FIELDS)?,
    };
    let mut user = User::default();
    if let Some(password) = fields.get("password") {
        user.password = Some(sources.password(password)?);
    }
    if let Some(roles) = fields.get("roles") {
        for role in roles.list()? {
            user.roles.insert(role.name()?.to_owned());
        }
    }
    let has_own_role = ROLE_FIELDS.iter().any(|name| fields.get(name).is_some());
    let own_role = has_own_role.then(|| grants(&fields)).transpose()?;
    Ok((user, own_role))
}

fn grants(fields: &Fields<'_>) -> Result<Grants> {
    let mut grants = Grants::default();
    for (name, kind) in [
        ("read", Type::Read),
        ("write", Type::Readwrite),
        ("write_only", Type::Write),
    ] {
        for item in fields.get(name).map_or(Ok(&[][..]), Node::list)? {
            grants.add(key_range(item)?, kind);
        }
    }
    for (name, kind) in [("read_all", Type::Read), ("write_all", Type::Readwrite)] {
        if fields.get(name).map_or(Ok(false), Node::truth)? {
            grants.add(KeyRange::all(), kind);
        }
    }
    Ok(grants)
}

fn key_range(item: &Node) -> Result<KeyRange> {
    if !item.is_mapping() {
        return Ok(KeyRange::of_prefix(key(item, without_line_end)?));
    }
    let fields = item.fields(&["key", "from", "to"])?;
    let exact = |name| fields.get(name).map(|it| key(it, |text| text)).transpose();
    let (key, end) = match (exact("key")?, exact("from")?, exact("to")?) {
        (Some(key), None, None) => (key, Bytes::new()),
        (None, Some(from), None) => (from, KeyRange::NO_END),
        (None, Some(from), Some(to)) if from < to => (from, to),
        _ => return item.expected("a prefix, {key: KEY}, or {from: KEY, to: LATER_KEY}"),
    };
    Ok(KeyRange { key, end })
}

/// Returns a key or prefix of a permission. An empty one would grant all keys.
fn key(node: &Node, trim: fn(&str) -> &str) -> Result<Bytes> {
    let key = match &node.value {
        Value::Null => Bytes::new(),
        Value::Text(text) => Bytes::copy_from_slice(trim(text).as_bytes()),
        _ => node.bytes()?,
    };
    if key.is_empty() {
        return Err(node.place.invalid(
            "the list has an empty item; to grant all keys, write \"read_all: true\" or \
             \"write_all: true\"",
        ));
    }
    Ok(key)
}
