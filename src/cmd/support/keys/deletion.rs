//! Asks a person before many keys are deleted.

use quorate_client::{Client, Code, keys::requests};
use quorate_command_line::Personality;
use quorate_proto::etcdserverpb::{
    DeleteRangeRequest, RangeRequest, TxnRequest, request_op::Request,
};

use super::progress;
use crate::cmd::support::{context::Context, error::CliError, terminal};

/// The number of keys from which a delete asks.
const MANY_KEYS: u64 = 10;

/// Shows the count and asks, if a person is about to delete many keys. Returns whether it has asked.
///
/// # Errors
/// The keys cannot be counted, or the answer is not yes: exit code 7.
pub(crate) async fn confirm(
    context: &Context,
    client: &Client,
    delete: &DeleteRangeRequest,
) -> Result<bool, CliError> {
    if delete.range_end.is_empty() || !is_typed(context) {
        return Ok(false);
    }
    let request = RangeRequest {
        key: delete.key.clone(),
        range_end: delete.range_end.clone(),
        count_only: true,
        ..RangeRequest::default()
    };
    let what = match requests::range(client, request).await {
        Ok(reply) if reply.count.unsigned_abs() < MANY_KEYS => return Ok(false),
        Ok(reply) => progress::keys(reply.count.unsigned_abs()),
        Err(error) if error.code() == Code::PermissionDenied => {
            "a range whose keys this user may not count".to_owned()
        }
        Err(error) => return Err(error.into()),
    };
    terminal::confirm(&format!("Delete {what}?"))?;
    Ok(true)
}

/// Like [`confirm`], for each delete in both branches of a transaction.
///
/// # Errors
/// As [`confirm`].
pub(crate) async fn confirm_transaction(
    context: &Context,
    client: &Client,
    txn: &TxnRequest,
) -> Result<(), CliError> {
    for operation in txn.success.iter().chain(&txn.failure) {
        if let Some(Request::RequestDeleteRange(delete)) = &operation.request {
            confirm(context, client, delete).await?;
        }
    }
    Ok(())
}

/// Whether a person has typed the command. Scripts for etcdctl know no `--yes`, and a script for the
/// shell may run at a terminal too.
fn is_typed(context: &Context) -> bool {
    let is_in_script = context.shell.is_some() && terminal::SHELL_EDITOR.get().is_none();
    context.personality == Personality::Quorate && !is_in_script && terminal::can_ask()
}
