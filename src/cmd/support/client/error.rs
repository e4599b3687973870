//! The errors of a request, and their conversion to the errors of a command.

use tonic::{Code, Status};

use crate::cmd::support::{
    error::{CliError, Kind},
    rpc_error,
};

/// Why a request has no response.
#[derive(Debug, thiserror::Error)]
pub(crate) enum RpcError {
    /// The deadline has passed, or no endpoint is reachable and the command does not wait. `last`
    /// is the last connection error. If there is `advice`, it replaces etcdctl's text.
    #[error("{}", .advice.as_ref().map_or("context deadline exceeded", |advice| &advice.problem))]
    Deadline {
        last: Option<String>,
        advice: Option<Advice>,
    },
    /// The server refused the request, or the connection was lost.
    #[error("{}", rpc_error::text(.0))]
    Status(Box<Status>),
    /// The server refused the login.
    #[error("{}", rpc_error::text(.0))]
    Login(Box<Status>),
}

impl RpcError {
    /// The status code; `DeadlineExceeded` after the deadline.
    pub(crate) fn code(&self) -> Code {
        match self {
            Self::Deadline { .. } => Code::DeadlineExceeded,
            Self::Status(status) | Self::Login(status) => rpc_error::code(status),
        }
    }
}

impl From<RpcError> for CliError {
    fn from(error: RpcError) -> Self {
        // In etcdctl, a refused login means that no client is created.
        let kind = if matches!(error, RpcError::Login(_)) {
            Kind::Connection
        } else {
            Kind::General
        };
        let cli = CliError::new(kind, error.to_string());
        match error {
            RpcError::Deadline {
                advice: Some(advice),
                ..
            } => cli.hint(advice.remedy),
            RpcError::Deadline {
                last: Some(last), ..
            } => cli.hint(format!("Last connection error: {last}")),
            _ => cli,
        }
    }
}

/// A failure in the user's terms.
#[derive(Debug)]
pub(crate) struct Advice {
    pub problem: String,
    pub remedy: &'static str,
}

/// Converts the error of a call that etcd does not have.
pub(crate) fn own_call_error(error: RpcError) -> CliError {
    if error.code() == Code::Unimplemented {
        return CliError::new(
            Kind::Unsupported,
            "this command needs a current quorate server; etcd does not support it",
        );
    }
    error.into()
}
