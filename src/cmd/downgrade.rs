//! `downgrade`: prepares a cluster for members of the previous minor version.

use std::ffi::OsString;

use quorate_client::Retry;
use quorate_proto::etcdserverpb::{DowngradeRequest, downgrade_request::DowngradeAction};

use super::support::{
    args::unused_args::UnusedArgs, context::Context, error::CliError, key, output::Reply,
};

/// Prepare the cluster for members of the previous minor version
#[derive(Clone, Debug, clap::Subcommand)]
pub(crate) enum Verb {
    /// Check whether the cluster can be downgraded
    #[command(override_usage = "quorate downgrade validate <TARGET_VERSION>")]
    Validate(VersionArg),
    /// Start a downgrade; then replace the members one by one
    #[command(override_usage = "quorate downgrade enable <TARGET_VERSION>")]
    Enable(VersionArg),
    /// Cancel the downgrade in progress
    #[command(override_usage = "quorate downgrade cancel")]
    Cancel(UnusedArgs),
}

#[derive(Clone, Debug, clap::Args)]
pub(crate) struct VersionArg {
    /// Major and minor version, such as 3.6
    #[arg(value_name = "TARGET_VERSION", num_args = 0..)]
    args: Vec<OsString>,
}

impl Verb {
    pub(crate) async fn run(self, context: &Context) -> Result<(), CliError> {
        let (step, action) = match self {
            Self::Validate(_) => ("validate", DowngradeAction::Validate),
            Self::Enable(_) => ("enable", DowngradeAction::Enable),
            Self::Cancel(_) => ("cancel", DowngradeAction::Cancel),
        };
        let version = match &self {
            Self::Validate(target) | Self::Enable(target) => target.version()?,
            Self::Cancel(_) => String::new(),
        };
        let retry = match self {
            Self::Validate(_) => Retry::Idempotent,
            Self::Enable(_) | Self::Cancel(_) => Retry::AtMostOnce,
        };
        let session = context.session()?;
        let request = DowngradeRequest {
            action: action.into(),
            version,
        };
        let rpc = session
            .client
            .call(retry, request, async |connection, request| {
                connection.maintenance().downgrade(request).await
            });
        session.output.print(Reply::Downgrade {
            step,
            reply: &rpc.await?,
        })
    }
}

impl VersionArg {
    fn version(&self) -> Result<String, CliError> {
        match &self.args[..] {
            [] => Err(CliError::bad_args("TARGET_VERSION not provided")),
            [version] if version.is_empty() => {
                Err(CliError::bad_args("target version not provided"))
            }
            [version] => Ok(key::text(version)),
            _ => Err(CliError::bad_args("too many arguments")),
        }
    }
}
