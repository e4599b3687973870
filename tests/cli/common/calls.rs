//! Sends the requests of the reference models to a server.

use quorate_proto::etcdserverpb::{AuthDisableRequest, AuthEnableRequest, AuthenticateRequest};
use quorate_verify::{
    generator::PASSWORD,
    history::{Answer, Call},
    users::{AuthAnswer, AuthCall, AuthResult},
};
use tonic::Status;

use super::{Clients, auth::with_token};

/// Calls a method with a token, and returns the response.
macro_rules! ask {
    ($client:expr, $method:ident($token:expr, $request:expr)) => {
        $client
            .$method(with_token($token, $request))
            .await?
            .into_inner()
    };
}

/// Sends one request, with a token unless that is empty.
pub async fn send(clients: &mut Clients, token: &str, call: Call) -> Result<Answer, Status> {
    let Clients { kv, lease, .. } = clients;
    Ok(match call {
        Call::Range(request) => Answer::Range(ask!(kv, range(token, request))),
        Call::Put(request) => Answer::Put(ask!(kv, put(token, request))),
        Call::DeleteRange(request) => Answer::DeleteRange(ask!(kv, delete_range(token, request))),
        Call::Txn(request) => Answer::Txn(ask!(kv, txn(token, request))),
        Call::Compact(request) => Answer::Compact(ask!(kv, compact(token, request))),
        Call::LeaseGrant(request) => Answer::LeaseGrant(ask!(lease, lease_grant(token, request))),
        Call::LeaseRevoke(request) => {
            Answer::LeaseRevoke(ask!(lease, lease_revoke(token, request)))
        }
        Call::LeaseTimeToLive(request) => {
            Answer::LeaseTimeToLive(ask!(lease, lease_time_to_live(token, request)))
        }
        Call::LeaseKeepAlive(request) => {
            let mut answers = ask!(lease, lease_keep_alive(token, tokio_stream::once(request)));
            let answer = answers.message().await?;
            Answer::LeaseKeepAlive(
                answer.ok_or_else(|| Status::unknown("the stream ended without an answer"))?,
            )
        }
        Call::Auth(call) => Answer::Auth(change_users(clients, token, call).await?),
    })
}

/// Returns a token for a user of the generator, or an empty one if the login is refused.
pub async fn log_in(clients: &mut Clients, name: &str) -> String {
    let request = AuthenticateRequest {
        name: name.into(),
        password: PASSWORD.into(),
    };
    let answer = clients.auth.authenticate(request).await;
    answer.map_or_default(|answer| answer.into_inner().token)
}

async fn change_users(
    clients: &mut Clients,
    token: &str,
    call: AuthCall,
) -> Result<AuthAnswer, Status> {
    let auth = &mut clients.auth;
    let header = match call {
        AuthCall::Enable => ask!(auth, auth_enable(token, AuthEnableRequest {})).header,
        AuthCall::Disable => ask!(auth, auth_disable(token, AuthDisableRequest {})).header,
        AuthCall::UserAdd(request) => ask!(auth, user_add(token, request)).header,
        AuthCall::UserDelete(request) => ask!(auth, user_delete(token, request)).header,
        AuthCall::UserChangePassword(request) => {
            ask!(auth, user_change_password(token, request)).header
        }
        AuthCall::UserGrantRole(request) => ask!(auth, user_grant_role(token, request)).header,
        AuthCall::UserRevokeRole(request) => ask!(auth, user_revoke_role(token, request)).header,
        AuthCall::RoleAdd(request) => ask!(auth, role_add(token, request)).header,
        AuthCall::RoleDelete(request) => ask!(auth, role_delete(token, request)).header,
        AuthCall::RoleGrantPermission(request) => {
            ask!(auth, role_grant_permission(token, request)).header
        }
        AuthCall::RoleRevokePermission(request) => {
            ask!(auth, role_revoke_permission(token, request)).header
        }
        call => panic!("{call:?} changes no user"),
    };
    Ok(AuthAnswer {
        header,
        result: AuthResult::Done,
    })
}
