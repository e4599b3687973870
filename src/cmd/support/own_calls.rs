//! Commands about prefixes that need a quorate server: their size, their activity and their quotas.

use super::{
    client::RpcError,
    error::{CliError, Kind},
};
use tonic::Code;

/// Converts the error of a call that etcd does not have.
pub fn own_call_error(error: RpcError) -> CliError {
    if error.code() == Code::Unimplemented {
        return CliError::new(Kind::Unsupported, "this command needs a current quorate server; etcd does not support it");
    }
    error.into()
}
