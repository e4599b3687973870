//! The Auth service: users, roles, permissions and login.
//!
//! Changes are replicated, and the caller's permissions are checked when they are applied. Reads
//! are served by this member, after it has applied all acknowledged writes.
//!
//! Each method fails with the [`AuthRefusal`] that etcd has for it, or without a quorum.

use base64::{Engine, prelude::BASE64_STANDARD};
use quorate_proto::{
    authpb::{Permission, permission::Type},
    etcdserverpb::{
        AuthDisableRequest, AuthDisableResponse, AuthEnableRequest, AuthEnableResponse,
        AuthRoleAddRequest, AuthRoleAddResponse, AuthRoleDeleteRequest, AuthRoleDeleteResponse,
        AuthRoleGetRequest, AuthRoleGetResponse, AuthRoleGrantPermissionRequest,
        AuthRoleGrantPermissionResponse, AuthRoleListRequest, AuthRoleListResponse,
        AuthRoleRevokePermissionRequest, AuthRoleRevokePermissionResponse, AuthStatusRequest,
        AuthStatusResponse, AuthUserAddRequest, AuthUserAddResponse, AuthUserChangePasswordRequest,
        AuthUserChangePasswordResponse, AuthUserDeleteRequest, AuthUserDeleteResponse,
        AuthUserGetRequest, AuthUserGetResponse, AuthUserGrantRoleRequest,
        AuthUserGrantRoleResponse, AuthUserListRequest, AuthUserListResponse,
        AuthUserRevokeRoleRequest, AuthUserRevokeRoleResponse, AuthenticateRequest,
        AuthenticateResponse, ResponseHeader,
    },
};
use quorate_security::{audit::Change, users::passwords::Passwords};
use quorate_server::{
    ServerHandle,
    api_error::{ApiError, unexpected_reply},
    login::{IssuedToken, LoginError, authenticate, hash_password},
};
use quorate_state::{
    apply::{Command, Reply},
    auth::{AuthCommand, AuthStore, Author, ROOT},
    refusal::AuthRefusal,
};
use tonic::Status;

use super::grpc::{audited, credentials::RequestCredentials};

/// Serves `etcdserverpb.Auth`.
#[derive(Clone)]
pub struct AuthService {
    server: ServerHandle,
}

impl AuthService {
    pub fn new(server: ServerHandle) -> Self {
        Self { server }
    }

    /// Replicates a change and returns the response header.
    async fn change(
        &self,
        credentials: &RequestCredentials,
        command: AuthCommand,
    ) -> Result<Option<ResponseHeader>, Status> {
        let command = Command::Auth(command);
        let caller = credentials.caller(&self.server);
        match audited::check_and_propose(&self.server, credentials, caller, command).await? {
            Reply::UsersChanged { revision, .. } => Ok(self.server.header_at(revision)),
            reply => Err(unexpected_reply(&reply)),
        }
    }

    /// Reads users and roles with `read` if `check` allows it. Waits first until this member has
    /// applied all acknowledged writes.
    async fn read_store<T>(
        &self,
        credentials: &RequestCredentials,
        check: impl FnOnce(&AuthStore, &Author) -> Result<(), AuthRefusal>,
        read: impl FnOnce(&AuthStore) -> Result<T, AuthRefusal>,
    ) -> Result<(Option<ResponseHeader>, T), Status> {
        let caller = credentials.caller(&self.server).await?;
        self.server.linearizable().await?;
        let store = self.server.state.auth.read();
        check(&store, &caller.author).map_err(ApiError::from)?;
        let found = read(&store).map_err(ApiError::from)?;
        drop(store);
        Ok((self.server.header_at(0), found))
    }

    /// Hashes a password for a request that changes users.
    ///
    /// Only root can make this member hash a password. As in etcd, the length is checked before the
    /// permission.
    async fn hash_new_password(
        &self,
        credentials: &RequestCredentials,
        password: &str,
        change: impl FnOnce() -> Change,
    ) -> Result<String, Status> {
        let hash = async {
            Passwords::check_length(password).map_err(LoginError::from)?;
            credentials.require_root(&self.server).await?;
            Ok(BASE64_STANDARD.encode(hash_password(&self.server, password).await?))
        };
        audited::check(&self.server, credentials, change, hash).await
    }
}

/// Defines the handlers that only replicate their request, as this variant of [`AuthCommand`].
macro_rules! changes {
    ($($handler:ident($request:ty) => $command:ident => $response:ident;)*) => {
        impl AuthService {$(
            /// # Errors
            /// The refusal of the change, and [those of all writes](crate::kv#errors).
            pub async fn $handler(
                &self,
                credentials: &RequestCredentials,
                request: $request,
            ) -> Result<$response, Status> {
                let header = self.change(credentials, AuthCommand::$command(request)).await?;
                Ok($response { header })
            }
        )*}
    };
}

changes! {
    auth_enable(AuthEnableRequest) => Enable => AuthEnableResponse;
    auth_disable(AuthDisableRequest) => Disable => AuthDisableResponse;
    user_delete(AuthUserDeleteRequest) => UserDelete => AuthUserDeleteResponse;
    user_grant_role(AuthUserGrantRoleRequest) => UserGrantRole => AuthUserGrantRoleResponse;
    user_revoke_role(AuthUserRevokeRoleRequest) => UserRevokeRole => AuthUserRevokeRoleResponse;
    role_add(AuthRoleAddRequest) => RoleAdd => AuthRoleAddResponse;
    role_delete(AuthRoleDeleteRequest) => RoleDelete => AuthRoleDeleteResponse;
    role_grant_permission(AuthRoleGrantPermissionRequest) => RoleGrantPermission => AuthRoleGrantPermissionResponse;
    role_revoke_permission(AuthRoleRevokePermissionRequest) => RoleRevokePermission => AuthRoleRevokePermissionResponse;
}

#[expect(clippy::missing_errors_doc, reason = "see the head of this file")]
impl AuthService {
    pub async fn auth_status(
        &self,
        credentials: &RequestCredentials,
        _: AuthStatusRequest,
    ) -> Result<AuthStatusResponse, Status> {
        let read = |store: &AuthStore| Ok((store.is_enabled(), store.revision()));
        let needs_root = self.server.state.etcd_mode().auth_status_needs_root;
        let check = |store: &AuthStore, author: &Author| {
            if needs_root {
                store.check_root(author)
            } else {
                Ok(())
            }
        };
        let (header, (enabled, auth_revision)) = self.read_store(credentials, check, read).await?;
        Ok(AuthStatusResponse {
            header,
            enabled,
            auth_revision,
        })
    }

    pub async fn authenticate(
        &self,
        credentials: &RequestCredentials,
        request: AuthenticateRequest,
    ) -> Result<AuthenticateResponse, Status> {
        let AuthenticateRequest { name, password } = request;
        let caller = async { Ok(credentials.anonymous_caller(&self.server)) };
        let change = match self.server.auth.audit() {
            Some(_) => Change::login(&name),
            None => Change::default(),
        };
        let server = self.server.clone();
        let login = credentials.login(name, password);
        let logging_in =
            |_| async move { authenticate(&server, login).await.map_err(Status::from) };
        let IssuedToken { token, revision } = audited::run(
            &self.server,
            credentials,
            || change.clone(),
            caller,
            logging_in,
        )
        .await?;
        Ok(AuthenticateResponse {
            header: self.server.header_at(revision),
            token,
        })
    }

    pub async fn user_add(
        &self,
        credentials: &RequestCredentials,
        mut request: AuthUserAddRequest,
    ) -> Result<AuthUserAddResponse, Status> {
        if !request.options.is_some_and(|options| options.no_password) {
            let change = || Change::user_add(&request.name);
            request.hashed_password = self
                .hash_new_password(credentials, &request.password, change)
                .await?;
        }
        request.password = String::new();
        let header = self
            .change(credentials, AuthCommand::UserAdd(request))
            .await?;
        Ok(AuthUserAddResponse { header })
    }

    pub async fn user_get(
        &self,
        credentials: &RequestCredentials,
        AuthUserGetRequest { name }: AuthUserGetRequest,
    ) -> Result<AuthUserGetResponse, Status> {
        let check = |store: &AuthStore, author: &Author| store.check_user_get(author, &name);
        let read = |store: &AuthStore| {
            Ok(store
                .user(&name)
                .ok_or(AuthRefusal::UserNotFound)?
                .roles()
                .to_vec())
        };
        let (header, roles) = self.read_store(credentials, check, read).await?;
        Ok(AuthUserGetResponse { header, roles })
    }

    pub async fn user_list(
        &self,
        credentials: &RequestCredentials,
        _: AuthUserListRequest,
    ) -> Result<AuthUserListResponse, Status> {
        let read =
            |store: &AuthStore| Ok(store.users().map(|user| user.name().to_owned()).collect());
        let (header, users) = self
            .read_store(credentials, AuthStore::check_root, read)
            .await?;
        Ok(AuthUserListResponse { header, users })
    }

    pub async fn user_change_password(
        &self,
        credentials: &RequestCredentials,
        mut request: AuthUserChangePasswordRequest,
    ) -> Result<AuthUserChangePasswordResponse, Status> {
        // Without a password, the request contains its hash. Source: etcd 3.7,
        // `server/etcdserver/v3_server.go`.
        if !request.password.is_empty() {
            let change = || Change::user_change_password(&request.name);
            request.hashed_password = self
                .hash_new_password(credentials, &request.password, change)
                .await?;
            request.password = String::new();
        }
        let header = self
            .change(credentials, AuthCommand::UserChangePassword(request))
            .await?;
        Ok(AuthUserChangePasswordResponse { header })
    }

    pub async fn role_get(
        &self,
        credentials: &RequestCredentials,
        AuthRoleGetRequest { role: name }: AuthRoleGetRequest,
    ) -> Result<AuthRoleGetResponse, Status> {
        let check = |store: &AuthStore, author: &Author| store.check_role_get(author, &name);
        let shows_full_access = name == ROOT && !self.server.state.etcd_mode().shows_grants_of_root;
        let read = |store: &AuthStore| {
            let role = store.role(&name).ok_or(AuthRefusal::RoleNotFound)?;
            Ok(if shows_full_access {
                vec![full_access()]
            } else {
                role.key_permission.clone()
            })
        };
        let (header, perm) = self.read_store(credentials, check, read).await?;
        Ok(AuthRoleGetResponse { header, perm })
    }

    pub async fn role_list(
        &self,
        credentials: &RequestCredentials,
        _: AuthRoleListRequest,
    ) -> Result<AuthRoleListResponse, Status> {
        let read = |store: &AuthStore| Ok(store.role_names().map(str::to_owned).collect());
        let (header, roles) = self
            .read_store(credentials, AuthStore::check_root, read)
            .await?;
        Ok(AuthRoleListResponse { header, roles })
    }
}

/// The permission shown for the role root: all keys.
fn full_access() -> Permission {
    Permission {
        perm_type: Type::Readwrite.into(),
        key: Default::default(),
        range_end: vec![0].into(),
    }
}
