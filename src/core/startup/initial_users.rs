//! Creates the users of `--initial-users-file` and enables authentication, before a member serves.
//!
//! Several members may do this at once, and each may be interrupted. All propose the same commands
//! in the same order, and enabling comes last. So the first to finish leaves everything complete.

use std::time::Duration;

use base64::{Engine, prelude::BASE64_STANDARD};
use quorate_config::{InitialUser, InitialUsers};
use quorate_proto::{
    authpb::UserAddOptions,
    etcdserverpb::{
        AuthEnableRequest, AuthRoleAddRequest, AuthRoleGrantPermissionRequest, AuthUserAddRequest,
        AuthUserGrantRoleRequest,
    },
};
use quorate_server::{ServerHandle, login::hash_password};
use quorate_state::{
    apply::Command,
    auth::AuthCommand,
    refusal::{AuthRefusal, Refusal},
};

/// Pause before a command without a result is proposed again.
const RETRY_PAUSE: Duration = Duration::from_millis(100);

/// Does nothing if there are no `initial` users, or authentication is enabled. Existing users keep their
/// passwords.
///
/// # Errors
/// The reason why the member must stop. It would otherwise serve without authentication.
pub(super) async fn create(
    server: &ServerHandle,
    initial: Option<&InitialUsers>,
) -> Result<(), String> {
    let Some(initial) = initial.filter(|_| !server.state.auth.is_enabled()) else {
        return Ok(());
    };
    check_root(server, initial)?;
    for (role, permissions) in &initial.roles {
        let name = || role.clone();
        let request = AuthRoleAddRequest { name: name() };
        propose(server, AuthCommand::RoleAdd(request)).await?;
        for permission in permissions {
            let perm = Some(permission.clone());
            let request = AuthRoleGrantPermissionRequest { name: name(), perm };
            propose(server, AuthCommand::RoleGrantPermission(request)).await?;
        }
    }
    for user in &initial.users {
        for command in commands_for(server, user).await? {
            propose(server, command).await?;
        }
    }
    propose(server, AuthCommand::Enable(AuthEnableRequest {})).await?;
    tracing::info!("created the initial users, and enabled authentication");
    Ok(())
}

/// Refuses to lock root out. A user that was created without a password cannot get one.
fn check_root(server: &ServerHandle, initial: &InitialUsers) -> Result<(), String> {
    let has_password = |user: &InitialUser| user.name == "root" && user.password.is_some();
    let auth = server.state.auth.read();
    let lacks_password = auth.user("root").is_some_and(|it| it.has_no_password());
    if lacks_password && initial.users.iter().any(has_password) {
        let text = "root exists without a password, so that of the file would not work; start \
                    without the file, and run `quorate user delete root`";
        return Err(text.to_owned());
    }
    Ok(())
}

async fn commands_for(
    server: &ServerHandle,
    user: &InitialUser,
) -> Result<Vec<AuthCommand>, String> {
    let name = || user.name.clone();
    let hash = match &user.password {
        Some(password) => hash_password(server, &password.0).await,
        None => Ok(Vec::new()),
    };
    let hash = hash.map_err(|error| format!("the password of {}: {error}", user.name))?;
    let mut commands = vec![AuthCommand::UserAdd(AuthUserAddRequest {
        name: name(),
        password: String::new(),
        options: Some(UserAddOptions {
            no_password: user.password.is_none(),
        }),
        hashed_password: BASE64_STANDARD.encode(hash),
    })];
    for role in &user.roles {
        let (user, role) = (name(), role.clone());
        commands.push(AuthCommand::UserGrantRole(AuthUserGrantRoleRequest {
            user,
            role,
        }));
    }
    Ok(commands)
}

/// Like the publishing of a member, it waits for as long as the cluster has no quorum.
async fn propose(server: &ServerHandle, command: AuthCommand) -> Result<(), String> {
    let command = Command::Auth(command);
    loop {
        match server.propose(command.clone()).await {
            Ok(Ok(_) | Err(Refusal::Auth(AuthRefusal::UserExists | AuthRefusal::RoleExists))) => {
                return Ok(());
            }
            // Another member has finished first.
            Ok(Err(_)) if server.state.auth.is_enabled() => return Ok(()),
            Ok(Err(refusal)) => return Err(refusal.to_string()),
            Err(error) => tracing::warn!(%error, "the initial users are not created yet"),
        }
        server.clock.sleep(RETRY_PAUSE).await;
    }
}
