//! Reads the users and roles of a cluster, and checks passwords.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::{StreamExt, TryStreamExt, stream};
use quorate_client::{Client, Error, call};
use quorate_proto::etcdserverpb::{
    AuthRoleGetRequest, AuthRoleListRequest, AuthStatusRequest, AuthUserGetRequest,
    AuthUserListRequest, AuthenticateRequest,
};

use crate::apply::{
    READS_AT_ONCE,
    state::{Grants, KeyRange, ROOT, State},
};

/// Each check costs the server a hash. More of them would only wait, and delay other logins.
const CHECKS_AT_ONCE: usize = 4;
pub(super) const WRONG_PASSWORD: &str = "invalid user ID or password";
const NO_PASSWORD: &str = "password was given for no password user";

/// The users and roles of a cluster.
#[derive(Default)]
pub(in crate::apply) struct Access {
    pub is_enabled: bool,
    /// Each user has the names of its roles.
    pub users: BTreeMap<String, BTreeSet<String>>,
    /// All roles except root, which has no permissions to compare.
    pub roles: BTreeMap<String, Grants>,
}

/// How the password in the file compares with that in the cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Password {
    Equal,
    Differs,
    /// The user was created without a password. Servers accept one for it, but do not store it.
    Impossible,
    /// Servers check no password while authentication is off.
    Unknown,
}

impl Access {
    pub(in crate::apply) async fn read(client: &Client) -> Result<Self, Error> {
        let status = call!(client, Idempotent, auth.auth_status(AuthStatusRequest {})).await?;
        let users = call!(client, Idempotent, auth.user_list(AuthUserListRequest {})).await?;
        let roles = call!(client, Idempotent, auth.role_list(AuthRoleListRequest {})).await?;
        let users = stream::iter(users.users).map(|name| read_user(client, name));
        let roles = roles.roles.into_iter().filter(|name| name != ROOT);
        let roles = stream::iter(roles).map(|name| read_role(client, name));
        Ok(Self {
            is_enabled: status.enabled,
            users: users.buffer_unordered(READS_AT_ONCE).try_collect().await?,
            roles: roles.buffer_unordered(READS_AT_ONCE).try_collect().await?,
        })
    }

    /// Compares the stated password of each user that exists.
    pub(super) async fn check_passwords<'s>(
        &self,
        client: &Client,
        state: &'s State,
    ) -> Result<BTreeMap<&'s str, Password>, Error> {
        let names = state.users.items.keys().map(String::as_str);
        let existing = names.filter(|name| self.users.contains_key(*name));
        let stated = existing.filter_map(|name| Some((name, state.password_of(name)?)));
        if !self.is_enabled {
            return Ok(stated.map(|(name, _)| (name, Password::Unknown)).collect());
        }
        let checks = stream::iter(stated).map(|(name, password)| check(client, name, password));
        checks.buffer_unordered(CHECKS_AT_ONCE).try_collect().await
    }
}

async fn read_user(client: &Client, name: String) -> Result<(String, BTreeSet<String>), Error> {
    let request = AuthUserGetRequest { name: name.clone() };
    let user = call!(client, Idempotent, auth.user_get(request)).await?;
    Ok((name, user.roles.into_iter().collect()))
}

async fn read_role(client: &Client, name: String) -> Result<(String, Grants), Error> {
    let request = AuthRoleGetRequest { role: name.clone() };
    let role = call!(client, Idempotent, auth.role_get(request)).await?;
    let mut grants = Grants::default();
    for permission in role.perm {
        let kind = permission.perm_type();
        let (key, end) = (permission.key, permission.range_end);
        grants.add(KeyRange { key, end }, kind);
    }
    Ok((name, grants))
}

/// Logs in, which is the only check that etcd's API has. A login that is refused for another reason
/// than its password, such as the limit of failed logins, is an error.
async fn check<'n>(
    client: &Client,
    name: &'n str,
    password: &str,
) -> Result<(&'n str, Password), Error> {
    let request = AuthenticateRequest {
        name: name.to_owned(),
        password: password.to_owned(),
    };
    let verdict = match call!(client, Idempotent, auth.authenticate(request)).await {
        Ok(_) => Password::Equal,
        Err(Error::Status(it)) if it.message().ends_with(WRONG_PASSWORD) => Password::Differs,
        Err(Error::Status(it)) if it.message().ends_with(NO_PASSWORD) => Password::Impossible,
        Err(error) => {
            let text = format!("the password of {name} cannot be checked: {error}");
            return Err(Error::Other(text));
        }
    };
    Ok((name, verdict))
}
