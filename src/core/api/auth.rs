//! The Auth service: users, roles, permissions and login.
//!
//! Changes are replicated, and the caller's permissions are checked when they are applied. Reads
//! are served by this member, after it has applied all acknowledged writes.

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
        AuthenticateResponse, ResponseHeader, auth_server,
    },
};
use quorate_security::{audit::Change, users::passwords::Passwords};
use quorate_server::{
    ServerHandle,
    api_error::{ApiError, unexpected_reply},
    login::{IssuedToken, Login, LoginError, authenticate, hash_password},
};
use quorate_state::{
    apply::{Command, Reply},
    auth::{AuthCommand, AuthStore, Author, ROOT},
    refusal::AuthRefusal,
};
use tonic::{Request, Response, Status};

use super::grpc::{
    audited,
    credentials::{RequestCredentials, accept_request, check_metadata},
};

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
        let change = || Change::of_command(&command);
        let caller = audited::check(
            &self.server,
            credentials,
            change,
            credentials.caller(&self.server),
        )
        .await?;
        match audited::propose(&self.server, credentials, caller, command).await? {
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

#[tonic::async_trait]
impl auth_server::Auth for AuthService {
    async fn auth_enable(
        &self,
        request: Request<AuthEnableRequest>,
    ) -> Result<Response<AuthEnableResponse>, Status> {
        let (credentials, request) = accept_request(&self.server, request)?;
        let header = self
            .change(&credentials, AuthCommand::Enable(request))
            .await?;
        Ok(Response::new(AuthEnableResponse { header }))
    }

    async fn auth_disable(
        &self,
        request: Request<AuthDisableRequest>,
    ) -> Result<Response<AuthDisableResponse>, Status> {
        let (credentials, request) = accept_request(&self.server, request)?;
        let header = self
            .change(&credentials, AuthCommand::Disable(request))
            .await?;
        Ok(Response::new(AuthDisableResponse { header }))
    }

    async fn auth_status(
        &self,
        request: Request<AuthStatusRequest>,
    ) -> Result<Response<AuthStatusResponse>, Status> {
        let (credentials, AuthStatusRequest {}) = accept_request(&self.server, request)?;
        let read = |store: &AuthStore| Ok((store.is_enabled(), store.revision()));
        let needs_root = self.server.state.etcd_mode().auth_status_needs_root;
        let check = |store: &AuthStore, author: &Author| {
            if needs_root {
                store.check_root(author)
            } else {
                Ok(())
            }
        };
        let (header, (enabled, auth_revision)) = self.read_store(&credentials, check, read).await?;
        Ok(Response::new(AuthStatusResponse {
            header,
            enabled,
            auth_revision,
        }))
    }

    async fn authenticate(
        &self,
        request: Request<AuthenticateRequest>,
    ) -> Result<Response<AuthenticateResponse>, Status> {
        check_metadata(&self.server, request.metadata().as_ref())?;
        let credentials =
            RequestCredentials::of_stream(request.metadata().as_ref(), request.extensions());
        let AuthenticateRequest { name, password } = request.into_inner();
        let caller = async { Ok(credentials.anonymous_caller(&self.server)) };
        let change = match self.server.auth.audit() {
            Some(_) => Change::login(&name),
            None => Change::default(),
        };
        let server = self.server.clone();
        let login = Login {
            name,
            password,
            source: credentials.source(),
        };
        let logging_in = async move { authenticate(&server, login).await.map_err(Status::from) };
        let IssuedToken { token, revision } = audited::run(
            &self.server,
            &credentials,
            || change.clone(),
            caller,
            logging_in,
        )
        .await?;
        Ok(Response::new(AuthenticateResponse {
            header: self.server.header_at(revision),
            token,
        }))
    }

    async fn user_add(
        &self,
        request: Request<AuthUserAddRequest>,
    ) -> Result<Response<AuthUserAddResponse>, Status> {
        let (credentials, mut request) = accept_request(&self.server, request)?;
        if !request.options.is_some_and(|options| options.no_password) {
            let change = || Change::user_add(&request.name);
            request.hashed_password = self
                .hash_new_password(&credentials, &request.password, change)
                .await?;
        }
        request.password = String::new();
        let header = self
            .change(&credentials, AuthCommand::UserAdd(request))
            .await?;
        Ok(Response::new(AuthUserAddResponse { header }))
    }

    async fn user_get(
        &self,
        request: Request<AuthUserGetRequest>,
    ) -> Result<Response<AuthUserGetResponse>, Status> {
        let (credentials, AuthUserGetRequest { name }) = accept_request(&self.server, request)?;
        let check = |store: &AuthStore, author: &Author| store.check_user_get(author, &name);
        let read = |store: &AuthStore| {
            Ok(store
                .user(&name)
                .ok_or(AuthRefusal::UserNotFound)?
                .roles()
                .to_vec())
        };
        let (header, roles) = self.read_store(&credentials, check, read).await?;
        Ok(Response::new(AuthUserGetResponse { header, roles }))
    }

    async fn user_list(
        &self,
        request: Request<AuthUserListRequest>,
    ) -> Result<Response<AuthUserListResponse>, Status> {
        let (credentials, AuthUserListRequest {}) = accept_request(&self.server, request)?;
        let read =
            |store: &AuthStore| Ok(store.users().map(|user| user.name().to_owned()).collect());
        let (header, users) = self
            .read_store(&credentials, AuthStore::check_root, read)
            .await?;
        Ok(Response::new(AuthUserListResponse { header, users }))
    }

    async fn user_delete(
        &self,
        request: Request<AuthUserDeleteRequest>,
    ) -> Result<Response<AuthUserDeleteResponse>, Status> {
        let (credentials, request) = accept_request(&self.server, request)?;
        let header = self
            .change(&credentials, AuthCommand::UserDelete(request))
            .await?;
        Ok(Response::new(AuthUserDeleteResponse { header }))
    }

    async fn user_change_password(
        &self,
        request: Request<AuthUserChangePasswordRequest>,
    ) -> Result<Response<AuthUserChangePasswordResponse>, Status> {
        let (credentials, mut request) = accept_request(&self.server, request)?;
        // Without a password, the request contains its hash. Source: etcd 3.7,
        // `server/etcdserver/v3_server.go`.
        if !request.password.is_empty() {
            let change = || Change::user_change_password(&request.name);
            request.hashed_password = self
                .hash_new_password(&credentials, &request.password, change)
                .await?;
            request.password = String::new();
        }
        let header = self
            .change(&credentials, AuthCommand::UserChangePassword(request))
            .await?;
        Ok(Response::new(AuthUserChangePasswordResponse { header }))
    }

    async fn user_grant_role(
        &self,
        request: Request<AuthUserGrantRoleRequest>,
    ) -> Result<Response<AuthUserGrantRoleResponse>, Status> {
        let (credentials, request) = accept_request(&self.server, request)?;
        let header = self
            .change(&credentials, AuthCommand::UserGrantRole(request))
            .await?;
        Ok(Response::new(AuthUserGrantRoleResponse { header }))
    }

    async fn user_revoke_role(
        &self,
        request: Request<AuthUserRevokeRoleRequest>,
    ) -> Result<Response<AuthUserRevokeRoleResponse>, Status> {
        let (credentials, request) = accept_request(&self.server, request)?;
        let header = self
            .change(&credentials, AuthCommand::UserRevokeRole(request))
            .await?;
        Ok(Response::new(AuthUserRevokeRoleResponse { header }))
    }

    async fn role_add(
        &self,
        request: Request<AuthRoleAddRequest>,
    ) -> Result<Response<AuthRoleAddResponse>, Status> {
        let (credentials, request) = accept_request(&self.server, request)?;
        let header = self
            .change(&credentials, AuthCommand::RoleAdd(request))
            .await?;
        Ok(Response::new(AuthRoleAddResponse { header }))
    }

    async fn role_get(
        &self,
        request: Request<AuthRoleGetRequest>,
    ) -> Result<Response<AuthRoleGetResponse>, Status> {
        let (credentials, AuthRoleGetRequest { role: name }) =
            accept_request(&self.server, request)?;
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
        let (header, perm) = self.read_store(&credentials, check, read).await?;
        Ok(Response::new(AuthRoleGetResponse { header, perm }))
    }

    async fn role_list(
        &self,
        request: Request<AuthRoleListRequest>,
    ) -> Result<Response<AuthRoleListResponse>, Status> {
        let (credentials, AuthRoleListRequest {}) = accept_request(&self.server, request)?;
        let read = |store: &AuthStore| Ok(store.role_names().map(str::to_owned).collect());
        let (header, roles) = self
            .read_store(&credentials, AuthStore::check_root, read)
            .await?;
        Ok(Response::new(AuthRoleListResponse { header, roles }))
    }

    async fn role_delete(
        &self,
        request: Request<AuthRoleDeleteRequest>,
    ) -> Result<Response<AuthRoleDeleteResponse>, Status> {
        let (credentials, request) = accept_request(&self.server, request)?;
        let header = self
            .change(&credentials, AuthCommand::RoleDelete(request))
            .await?;
        Ok(Response::new(AuthRoleDeleteResponse { header }))
    }

    async fn role_grant_permission(
        &self,
        request: Request<AuthRoleGrantPermissionRequest>,
    ) -> Result<Response<AuthRoleGrantPermissionResponse>, Status> {
        let (credentials, request) = accept_request(&self.server, request)?;
        let header = self
            .change(&credentials, AuthCommand::RoleGrantPermission(request))
            .await?;
        Ok(Response::new(AuthRoleGrantPermissionResponse { header }))
    }

    async fn role_revoke_permission(
        &self,
        request: Request<AuthRoleRevokePermissionRequest>,
    ) -> Result<Response<AuthRoleRevokePermissionResponse>, Status> {
        let (credentials, request) = accept_request(&self.server, request)?;
        let header = self
            .change(&credentials, AuthCommand::RoleRevokePermission(request))
            .await?;
        Ok(Response::new(AuthRoleRevokePermissionResponse { header }))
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
