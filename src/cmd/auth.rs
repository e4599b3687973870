//! `auth`: enables and disables authentication, and shows whether it is enabled.

use quorate_client::call;
use quorate_proto::etcdserverpb::{
    AuthDisableRequest, AuthEnableRequest, AuthRoleAddRequest, AuthStatusRequest,
    AuthUserGrantRoleRequest,
};

use super::support::{
    args::unused_args::UnusedArgs,
    context::{Context, Session},
    error::CliError,
    output::{AuthReply, Reply, row},
};

/// Enable, disable or show authentication
#[derive(Clone, Debug, clap::Subcommand)]
pub(crate) enum Verb {
    /// Enable authentication; the user root must exist
    #[command(override_usage = "quorate auth enable")]
    Enable(UnusedArgs),
    /// Disable authentication
    #[command(override_usage = "quorate auth disable")]
    Disable(UnusedArgs),
    /// Show whether authentication is enabled
    #[command(override_usage = "quorate auth status")]
    Status(UnusedArgs),
}

impl Verb {
    pub(crate) async fn run(self, context: &Context) -> Result<(), CliError> {
        let (name, UnusedArgs { args }) = match &self {
            Self::Enable(args) => ("enable", args),
            Self::Disable(args) => ("disable", args),
            Self::Status(args) => ("status", args),
        };
        if !args.is_empty() {
            return Err(CliError::bad_args(format!(
                "auth {name} command does not accept any arguments"
            )));
        }
        let session = context.session()?;
        let client = &session.client;
        match self {
            Self::Enable(_) => {
                enable(&session).await?;
                session
                    .output
                    .line_or_row("Authentication Enabled", row!["enabled" => true])
            }
            Self::Disable(_) => {
                call!(client, AtMostOnce, auth.auth_disable(AuthDisableRequest {})).await?;
                session
                    .output
                    .line_or_row("Authentication Disabled", row!["enabled" => false])
            }
            Self::Status(_) => {
                let asked = call!(client, Idempotent, auth.auth_status(AuthStatusRequest {}));
                session
                    .output
                    .print(Reply::Auth(AuthReply::Status(&asked.await?)))
            }
        }
    }
}

/// Enables authentication. If only the role root is missing, it is created and granted to the user
/// root, as in etcdctl.
async fn enable(session: &Session) -> Result<(), CliError> {
    const ROLE_MISSING: &str = "etcdserver: root user does not have root role";
    const ROLE_EXISTS: &str = "etcdserver: role name already exists";
    let client = &session.client;
    let request_enable = || call!(client, AtMostOnce, auth.auth_enable(AuthEnableRequest {}));
    match request_enable().await {
        Err(error) if error.to_string() == ROLE_MISSING => {}
        Err(error) => return Err(error.into()),
        Ok(_) => return Ok(()),
    }
    let add = AuthRoleAddRequest {
        name: "root".into(),
    };
    match call!(client, AtMostOnce, auth.role_add(add)).await {
        Err(error) if error.to_string() != ROLE_EXISTS => return Err(error.into()),
        _ => {}
    }
    let grant = AuthUserGrantRoleRequest {
        user: "root".into(),
        role: "root".into(),
    };
    call!(client, AtMostOnce, auth.user_grant_role(grant)).await?;
    request_enable().await?;
    Ok(())
}
