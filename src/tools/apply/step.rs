//! The requests of a plan. Each is sent at most once: the next plan shows whether it took effect.

use quorate_client::{Client, Error, call};
use quorate_proto::{
    authpb::{Permission, UserAddOptions},
    etcdserverpb::{
        AuthDisableRequest, AuthEnableRequest, AuthRoleAddRequest, AuthRoleDeleteRequest,
        AuthRoleGrantPermissionRequest, AuthRoleRevokePermissionRequest, AuthUserAddRequest,
        AuthUserChangePasswordRequest, AuthUserDeleteRequest, AuthUserGrantRoleRequest,
        AuthUserRevokeRoleRequest,
    },
    storage::{PreferredLeaders, Quota},
};

use super::state::KeyRange;
use crate::keys::write::{KeyWriter, Write};

/// One change of the cluster. It has no `Debug`, because of the passwords.
#[derive(Clone)]
pub enum Step {
    AddRole(String),
    RemoveRole(String),
    Grant(String, Permission),
    Revoke(String, KeyRange),
    AddUser {
        name: String,
        password: Option<String>,
    },
    RemoveUser(String),
    SetPassword {
        name: String,
        password: String,
    },
    GrantRole {
        user: String,
        role: String,
    },
    RevokeRole {
        user: String,
        role: String,
    },
    EnableAuth,
    DisableAuth,
    /// The later steps use this login.
    LogIn {
        name: String,
        password: String,
    },
    SetQuota(Quota),
    WriteKeys(Vec<Write>),
    PreferLeaders(Vec<String>),
}

impl Step {
    /// Takes the step. It may replace the client by one with another login.
    ///
    /// # Errors
    /// The error of the request, or [`Error::Conflict`] if a key has changed since it was read.
    pub async fn run(self, client: &mut Client) -> Result<(), Error> {
        /// Sends a request whose response has no news.
        macro_rules! send {
            ($service:ident.$method:ident($request:expr)) => {{
                Box::pin(call!(client, AtMostOnce, $service.$method($request))).await?;
            }};
        }
        match self {
            Self::AddRole(name) => send!(auth.role_add(AuthRoleAddRequest { name })),
            Self::RemoveRole(role) => send!(auth.role_delete(AuthRoleDeleteRequest { role })),
            Self::Grant(name, permission) => {
                let perm = Some(permission);
                send!(auth.role_grant_permission(AuthRoleGrantPermissionRequest { name, perm }));
            }
            Self::Revoke(role, range) => {
                let request = AuthRoleRevokePermissionRequest {
                    role,
                    key: range.key,
                    range_end: range.end,
                };
                send!(auth.role_revoke_permission(request));
            }
            Self::AddUser { name, password } => {
                let no_password = password.is_none();
                let request = AuthUserAddRequest {
                    name,
                    password: password.unwrap_or_default(),
                    options: Some(UserAddOptions { no_password }),
                    ..Default::default()
                };
                send!(auth.user_add(request));
            }
            Self::RemoveUser(name) => send!(auth.user_delete(AuthUserDeleteRequest { name })),
            Self::SetPassword { name, password } => {
                let request = AuthUserChangePasswordRequest {
                    name,
                    password,
                    ..Default::default()
                };
                send!(auth.user_change_password(request));
            }
            Self::GrantRole { user, role } => {
                send!(auth.user_grant_role(AuthUserGrantRoleRequest { user, role }));
            }
            Self::RevokeRole { user: name, role } => {
                send!(auth.user_revoke_role(AuthUserRevokeRoleRequest { name, role }));
            }
            Self::EnableAuth => send!(auth.auth_enable(AuthEnableRequest {})),
            Self::DisableAuth => send!(auth.auth_disable(AuthDisableRequest {})),
            Self::LogIn { name, password } => {
                *client = Client::new(client.options().clone().with_user(name, password))?;
            }
            Self::SetQuota(quota) => send!(storage.set_quota(quota)),
            Self::WriteKeys(writes) => {
                let writer = KeyWriter::new(client, &writes);
                Box::pin(writer.send_all(&mut |_| ())).await?;
            }
            Self::PreferLeaders(names) => {
                send!(storage.set_preferred_leaders(PreferredLeaders { names }));
            }
        }
        Ok(())
    }
}
